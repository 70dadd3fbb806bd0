package shoal.verticles.models;

import io.vertx.core.Context;
import io.vertx.core.Future;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.member.Member;
import shoal.codec.models.DiskReport;
import shoal.codec.models.ModelList;
import shoal.codec.models.Survey;
import shoal.codec.residency.ResidencyInput;
import shoal.codec.residency.SwarmPicture;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.Peers;

/**
 * Spreads the list of models. Members compare theirs when they connect and after each change, and tell of their disks as they do.
 * Its methods may be called on any thread.
 */
final class ModelGossip {
    private static final Logger LOG = LoggerFactory.getLogger(ModelGossip.class);
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(30);

    private static final long PATIENCE_SECONDS = 3;

    private final Context context;
    private final Peers peers;
    private final CommandBus bus;
    private final SwarmBook book;
    private final Callable<DiskReport> own;
    private final Notes<Heard> heard;

    /** What a machine last said of its files, for while it is off. @param report in base64 */
    record Heard(String machine, String report) {}

    /** It blocks. */
    ModelGossip(Context context, Peers peers, CommandBus bus, SwarmBook book, Callable<DiskReport> own)
            throws IOException {
        this.bus = bus;
        this.context = context;
        this.peers = peers;
        this.book = book;
        this.own = own;
        heard = new Notes<>(book.models().folder().resolve("disks.json"), Heard[].class);
        for (Heard each : heard.all()) {
            bus.tell(
                    Addresses.PICTURE_NEWS,
                    new ResidencyInput.Disk(
                            NodeId.parse(each.machine),
                            DiskReport.parse(Base64.getDecoder().decode(each.report)),
                            false));
        }
    }

    /** On the context. */
    void start() {
        peers.onStream(
                StreamKind.MODELS,
                stream -> stream.onFrame(frame -> context.executeBlocking(
                                () -> news(stream.peer(), take(stream.peer(), frame)), false)
                        .onSuccess(answer -> stream.send(answer).onSuccess(_ -> stream.end()))
                        .onFailure(
                                failure -> stream.refuse(ErrorCode.MALFORMED, String.valueOf(failure.getMessage())))));
        peers.onPeer(peer -> {
            if (peer.welcome() != null) {
                exchange(peer, false);
            }
        });
        call();
    }

    /** Tells the connected machines, which tell theirs. */
    void spread() {
        context.runOnContext(_ -> peers.connected().onSuccess(all -> all.forEach(peer -> exchange(peer, false))));
    }

    /** Asks the members that are not known to be off, which also brings the lists into step. It blocks. */
    Survey survey() {
        ModelList list;
        do { // A report from before a change would lack the new model.
            list = book.models().list();
            bus.await(Future.<Void>future(done -> context.runOnContext(_ -> call().onComplete(_ -> done.complete()))));
        } while (!list.equals(book.models().list()));
        return bus.await(bus.picture(false)).survey(list);
    }

    /** What the other members have said last, without asking them. It blocks on the own disk. */
    Survey lastSurvey() throws Exception {
        ModelList list = book.models().list();
        tell(book.machine(), own.call());
        return bus.await(bus.picture(false)).survey(list);
    }

    private boolean tell(NodeId machine, DiskReport report) {
        bus.tell(Addresses.PICTURE_NEWS, new ResidencyInput.Disk(machine, report, true));
        return true;
    }

    /** The picture says for whom it is worth waiting. */
    private Future<?> call() {
        var asked = new HashMap<NodeId, Future<?>>();
        for (Member member : book.roster().members()) {
            NodeId id = member.id();
            asked.put(
                    id,
                    id.equals(book.machine())
                            ? context.executeBlocking(() -> tell(id, own.call()), false)
                            : peers.connect(id)
                                    .compose(peer -> exchange(peer, false))
                                    .timeout(PATIENCE_SECONDS, TimeUnit.SECONDS));
        }
        return bus.picture(true).compose(swarm -> {
            asked.keySet().removeIf(id -> swarm.presence(id) == SwarmPicture.Presence.OFF);
            return Future.join(List.copyOf(asked.values()));
        });
    }

    private Future<Void> exchange(PeerConnection peer, boolean withList) {
        if (!peer.has(Feature.MODELS)) {
            if (peer.role() != Role.CLIENT) {
                tell(peer.id(), DiskReport.NONE);
            }
            return Future.succeededFuture();
        }
        return context.executeBlocking(() -> news(peer, withList), false)
                .compose(question -> peer.ask(StreamKind.MODELS, question, ASK_TIMEOUT))
                .compose(answer -> context.executeBlocking(() -> take(peer, answer), false))
                .compose(differs -> differs && !withList ? exchange(peer, true) : Future.<Void>succeededFuture())
                .onFailure(failure -> LOG.debug("no models from {}: {}", peer, failure.getMessage()));
    }

    private Frame.Models news(PeerConnection peer, boolean withList) throws Exception {
        byte[] report = own.call().toBytes(); // First, so that a pull that it lacks is in the list.
        byte[] list = listFor(peer);
        return new Frame.Models(
                Hash256.sha256(list), ByteBuffer.wrap(withList ? list : new byte[0]), ByteBuffer.wrap(report));
    }

    private byte[] listFor(PeerConnection peer) {
        ModelList list = book.models().list();
        return (book.roster().charter().isPrivate() && !peer.id().equals(book.owner()) ? list.withoutTexts() : list)
                .toBytes();
    }

    /** Returns whether the peer's list still differs. */
    private boolean take(PeerConnection peer, Frame frame) {
        if (!(frame instanceof Frame.Models news)) {
            throw new MalformedException("frame " + frame.type() + " tells no models");
        }
        if (news.list().hasRemaining() && peer.right().includes(ModelList.TO_CHANGE)) {
            book.models().merge(ModelList.parse(Frame.copy(news.list())));
        }
        if (book.roster().member(peer.id()).isPresent()) {
            DiskReport report = DiskReport.parse(Frame.copy(news.disk()));
            tell(peer.id(), report);
            if (report.held().stream().allMatch(file -> file.owedBytes() == 0)) {
                String id = peer.id().toHex();
                heard.replace(
                        each -> each.machine.equals(id),
                        new Heard(
                                id,
                                Base64.getEncoder()
                                        .encodeToString(new DiskReport(0, 0, report.held(), List.of()).toBytes())));
            }
        }
        return !news.digest().equals(Hash256.sha256(listFor(peer)));
    }
}
