package shoal.verticles.models;

import io.vertx.core.Context;
import io.vertx.core.Future;
import java.io.IOException;
import java.time.Duration;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.internal.member.ControlPlane;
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
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.membership.GossipTargets;
import shoal.verticles.membership.LegacyRecordMessages;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/**
 * Asks the members what their disks hold. A report is about a list of models, so two machines with different lists first exchange their records.
 * Its methods may be called on any thread.
 */
final class DiskReportCollector {
    private static final Logger LOG = LoggerFactory.getLogger(DiskReportCollector.class);
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(30);

    private static final long PATIENCE_SECONDS = 3;

    private final Context context;
    private final PeerNetwork peers;
    private final CommandBus bus;
    private final LocalSwarmRecords book;
    private final Callable<DiskReport> own;
    private final PersistentJsonList<Heard> heard;
    private final LegacyRecordMessages older;
    private final AtomicReference<ModelList> toldList;

    /** What a machine last said of its files, for while it is off. @param report in base64 */
    record Heard(String machine, String report) {}

    /** It blocks. */
    DiskReportCollector(
            Context context, PeerNetwork peers, CommandBus bus, LocalSwarmRecords book, Callable<DiskReport> own)
            throws IOException {
        this.bus = bus;
        this.context = context;
        this.peers = peers;
        this.book = book;
        this.own = own;
        toldList = new AtomicReference<>(book.models().list());
        older = new LegacyRecordMessages(context, book);
        heard = notes(book);
        remembered(book)
                .forEach((machine, report) ->
                        bus.tell(BusAddresses.CLUSTER_STATE_UPDATES, new ResidencyInput.Disk(machine, report, false)));
    }

    private static PersistentJsonList<Heard> notes(LocalSwarmRecords book) throws IOException {
        return new PersistentJsonList<>(book.models().folder().resolve("disks.json"), Heard[].class);
    }

    static Map<NodeId, DiskReport> remembered(LocalSwarmRecords book) throws IOException {
        return notes(book).all().stream()
                .collect(Collectors.toMap(
                        each -> NodeId.parse(each.machine),
                        each -> DiskReport.parse(Base64.getDecoder().decode(each.report))));
    }

    /** On the context. */
    void start() {
        peers.onStream(
                StreamKind.MODELS,
                stream -> stream.onFrame(frame -> context.executeBlocking(
                                () -> news(stream.peer(), take(stream.peer(), frame, _ -> {})), false)
                        .onSuccess(answer -> stream.send(answer).onSuccess(_ -> stream.end()))
                        .onFailure(
                                failure -> stream.refuse(ErrorCode.MALFORMED, String.valueOf(failure.getMessage())))));
        peers.onPeer(peer -> {
            if (peer.welcome() != null
                    && (!isLarge()
                            || ControlPlane.of(book.roster(), _ -> false).includes(peer.id())
                            || book.isOwner())) {
                exchange(peer, false, _ -> {});
            }
        });
        if (isLarge()) {
            context.executeBlocking(this::ownReport, false);
            spread();
        } else {
            call(_ -> true, (_, _) -> {});
        }
    }

    private boolean isLarge() {
        return book.roster().members().size() > ControlPlane.SMALL_SWARM;
    }

    /** The models' listeners are also told of each new member, which changes no disk. */
    void spreadIfListChanged() {
        ModelList list = book.models().list();
        if (!list.equals(toldList.getAndSet(list)) || !isLarge()) {
            spread();
        }
    }

    void spread() {
        context.runOnContext(_ -> GossipTargets.audience(peers, book)
                .onSuccess(all -> all.forEach(peer -> exchange(peer, false, _ -> {}))));
    }

    /** Asks the members that are not known to be off, which also brings the lists into step. It blocks. */
    Survey survey() {
        return survey(_ -> true);
    }

    /** In a large swarm, the same among the controllers alone if they are enough: they usually have each model. */
    Survey surveyUntil(Predicate<Survey> isEnough) {
        if (isLarge()) {
            SwarmPicture swarm = bus.await(bus.clusterState(false));
            ControlPlane plane = ControlPlane.of(book.roster(), id -> swarm.presence(id) == SwarmPicture.Presence.OFF);
            Survey all = survey(plane::includes);
            var asked = new Survey(
                    all.list(),
                    all.machines().stream()
                            .filter(seen -> plane.includes(seen.member().id()))
                            .toList());
            if (isEnough.test(asked)) {
                return asked;
            }
        }
        return survey();
    }

    private Survey survey(Predicate<NodeId> whom) {
        while (true) {
            ModelList list = book.models().list();
            var replies = new ConcurrentHashMap<NodeId, DiskReport>();
            bus.await(Future.<Void>future(
                    done -> context.runOnContext(_ -> call(whom, replies::put).onComplete(_ -> done.complete()))));
            if (list.equals(book.models().list())) { // A report from before a change would lack the new model.
                return bus.await(bus.clusterState(false)).survey(list).withReplies(replies);
            }
        }
    }

    private void tell(NodeId machine, DiskReport report) {
        bus.tell(BusAddresses.CLUSTER_STATE_UPDATES, new ResidencyInput.Disk(machine, report, true));
    }

    /** The cluster state says for whom it is worth waiting. */
    private Future<?> call(Predicate<NodeId> whom, BiConsumer<NodeId, DiskReport> replied) {
        var asked = new HashMap<NodeId, Future<?>>();
        for (NodeId id :
                book.roster().members().stream().map(Member::id).filter(whom).toList()) {
            asked.put(
                    id,
                    id.equals(book.machine())
                            ? context.executeBlocking(this::ownReport, false)
                            : peers.connect(id)
                                    .compose(peer -> exchange(peer, false, report -> replied.accept(id, report)))
                                    .timeout(PATIENCE_SECONDS, TimeUnit.SECONDS));
        }
        return bus.clusterState(true).compose(swarm -> {
            asked.keySet().removeIf(id -> swarm.presence(id) == SwarmPicture.Presence.OFF);
            return Future.join(List.copyOf(asked.values()));
        });
    }

    private Future<Void> exchange(PeerConnection peer, boolean isSecond, Consumer<DiskReport> replied) {
        if (!peer.has(Feature.MODELS)) {
            if (peer.role() != Role.CLIENT) {
                tell(peer.id(), DiskReport.NONE);
            }
            return Future.succeededFuture();
        }
        return context.executeBlocking(() -> news(peer, isSecond), false)
                .compose(question -> peer.ask(StreamKind.MODELS, question, ASK_TIMEOUT))
                .compose(answer -> context.executeBlocking(() -> take(peer, answer, replied), false))
                .compose(differs -> differs && !isSecond
                        ? bus.ask(BusAddresses.EXCHANGE_RECORDS, peer.id())
                                .transform(_ -> exchange(peer, true, replied))
                        : Future.<Void>succeededFuture())
                .onFailure(failure -> LOG.debug("no models from {}: {}", peer, failure.getMessage()));
    }

    /** The report is made first, so that a pull that it lacks is in the list. */
    private Frame.Models news(PeerConnection peer, boolean differs) throws Exception {
        return older.models(peer, ownReport(), differs);
    }

    /** Returns whether the peer's list still differs. */
    private boolean take(PeerConnection peer, Frame frame, Consumer<DiskReport> taken) {
        if (!(frame instanceof Frame.Models news)) {
            throw new MalformedException("frame " + frame.type() + " tells no models");
        }
        boolean differs = older.hear(peer, news);
        if (book.roster().member(peer.id()).isPresent()) {
            taken.accept(note(peer.id(), DiskReport.parse(Frame.copy(news.disk()))));
        }
        return differs;
    }

    /** One at a time, or a slow report from before a pull would replace one from after it. */
    private synchronized DiskReport ownReport() throws Exception {
        return note(book.machine(), own.call());
    }

    /** It blocks. */
    private DiskReport note(NodeId machine, DiskReport report) {
        tell(machine, report);
        if (report.held().stream().allMatch(file -> file.owedBytes() == 0)) {
            String id = machine.toHex();
            heard.replace(
                    each -> each.machine.equals(id),
                    new Heard(
                            id,
                            Base64.getEncoder()
                                    .encodeToString(new DiskReport(0, 0, report.held(), List.of()).toBytes())));
        }
        return report;
    }
}
