package shoal.verticles.prefix;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import io.vertx.core.WorkerExecutor;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.StreamKind;
import shoal.core.prefix.KvMessage;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PageMessage;
import shoal.core.prefix.PrefixChoice;
import shoal.core.prefix.PrefixHeader;
import shoal.core.prefix.PrefixMessage;
import shoal.core.prefix.StateKind;
import shoal.engine.model.CacheSetting;
import shoal.engine.prefix.PrefixStates;
import shoal.engine.prefix.SharedStage;
import shoal.engine.prefix.StageSessions;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.ModelFileStore;

/** Stores, lends and restores kept prefixes at a coordinator's request. Files travel between nodes by the piece server and the fetcher. */
public final class PrefixVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(PrefixVerticle.class);

    private static final int MOST_JOBS = 256;

    /** Each holds the pages of its prompt in memory until it is written. */
    private static final int MOST_WRITES = 4;

    private final PeerNetwork peers;
    private final CommandBus bus;
    private final Profile profile;
    private final ModelFileStore store;
    private final PrefixStore shelf;

    /** The type of the pages whose order names none. */
    private final String cache;

    private KvFileExchange exchange;
    private KvMirrorWriter mirrors;
    private WorkerExecutor readers;
    private WorkerExecutor writer;
    private KvPageTransferHandler transfers;
    private int jobs;

    private int writes;

    private record Asker(NodeId coordinator, KvCacheOwner owner, KvProgressReporter progress) {}

    @SuppressWarnings("NullAway.Init") // The workers are made when the verticle starts.
    public PrefixVerticle(PeerNetwork peers, CommandBus bus, Profile profile, ModelFileStore store, PrefixStore shelf) {
        this.peers = peers;
        this.bus = bus;
        this.profile = profile;
        this.store = store;
        this.shelf = shelf;
        cache = CacheSetting.of(profile.compute().cache()).withoutChoice().label();
    }

    @Override
    public Future<?> start() {
        readers = vertx.createSharedWorkerExecutor("prefix-read", 4, 1, TimeUnit.HOURS);
        writer = vertx.createSharedWorkerExecutor("prefix-write", 1, 1, TimeUnit.HOURS);
        transfers = new KvPageTransferHandler(peers, readers);
        exchange = new KvFileExchange(context, peers, bus, store, shelf, readers);
        mirrors = new KvMirrorWriter(vertx, shelf, cache);
        peers.onStream(StreamKind.PREFIX, stream -> stream.onFrame(frame -> serve(stream, frame)));
        // They may stem from an earlier run, in which nobody noticed the damage.
        bus.listen(BusAddresses.FILE_DAMAGED, _ -> purge(_ -> true));
        return Future.succeededFuture();
    }

    @Override
    public Future<?> stop() {
        transfers.close();
        return exchange.endAll();
    }

    private static void refuse(FrameStream stream, Throwable failure) {
        stream.refuse(
                ErrorCode.NOT_FOUND,
                Bounds.abridge(String.valueOf(failure.getMessage()), Frame.MAX_MESSAGE_CHARACTERS));
    }

    private void serve(FrameStream stream, Frame frame) {
        try {
            if (KvMessage.isIn(frame) && KvMessage.of(frame) instanceof KvMessage.Scoped scoped) {
                serveCoordinator(stream, scoped.question(), scoped.scope());
            } else if (KvMessage.isIn(frame) && KvMessage.of(frame) instanceof KvMessage.TakeRest wish) {
                transfers.give(wish.ticket(), wish.from(), stream).onComplete(_ -> stream.end());
            } else if (PageMessage.isIn(frame) && PageMessage.of(frame) instanceof PageMessage.Take wish) {
                transfers.give(wish.ticket(), 0, stream).onComplete(_ -> stream.end());
            } else {
                serveCoordinator(stream, frame, "");
            }
        } catch (MalformedException wrong) {
            refuse(stream, wrong);
        }
    }

    private void serveCoordinator(FrameStream stream, Frame frame, String scope) {
        if (!stream.peer().isCoordinatorOf(profile.cluster().name())) {
            stream.refuse(ErrorCode.NOT_ALLOWED, "only this cluster's coordinators may ask for kept prefixes");
            return;
        }
        if (jobs >= MOST_JOBS) {
            stream.refuse(ErrorCode.BUSY, MOST_JOBS + " questions about prefixes are open already");
            return;
        }
        jobs++;
        var asker = new Asker(stream.peer().id(), shelf.owner(scope), new KvProgressReporter());
        Future<Frame> answered = Future.succeededFuture().compose(_ -> answer(frame, asker));
        asker.progress().tell(stream, answered);
        answered.onComplete(_ -> jobs--)
                .onSuccess(answer -> stream.send(answer).onComplete(_ -> stream.end()))
                .onFailure(failure -> refuse(stream, failure));
    }

    private Future<Frame> answer(Frame question, Asker asker) {
        if (KvMessage.isIn(question)) {
            return answer(KvMessage.of(question), asker);
        }
        return PageMessage.isIn(question)
                ? answer(PageMessage.of(question), asker).map(PageMessage::toFrame)
                : answer(PrefixMessage.of(question), asker).map(PrefixMessage::toFrame);
    }

    private Future<Frame> answer(KvMessage question, Asker asker) {
        Frame done = new PrefixMessage.Done().toFrame();
        return switch (question) {
            case KvMessage.MirrorBackup wish ->
                bus.ask(BusAddresses.SPARE_BACKUPS, true)
                        .compose(backups -> mirrors.mirror(wish, backups, asker.owner(), asker.progress()))
                        .map(done);
            case KvMessage.Seed seed ->
                bus.ask(BusAddresses.SPARE_BACKUPS, true)
                        .compose(backups -> append(
                                seed.append(), new LocalKvLookup(seed, kind(seed.subject()), backups, shelf), asker))
                        .map(PageMessage::toFrame);
            case KvMessage.Renew(Hash256 root) -> {
                exchange.renew(root);
                yield Future.succeededFuture(done);
            }
            case KvMessage.Scoped _,
                    KvMessage.Working _,
                    KvMessage.BeginBackup _,
                    KvMessage.Window _,
                    KvMessage.TakeRest _ -> Future.failedFuture("that is no question");
        };
    }

    private Future<PageMessage> answer(PageMessage question, Asker asker) {
        return switch (question) {
            case PageMessage.Offer offer ->
                sessions(offer.place(), asker.coordinator()).compose(stage -> transfers.offer(offer, stage));
            case PageMessage.Append append -> append(append, KvPageTransferHandler.Held.NOTHING, asker);
            case PageMessage.Take _, PageMessage.Bytes _, PageMessage.Done _ ->
                Future.failedFuture("that is no question");
        };
    }

    private Future<PageMessage> append(PageMessage.Append wish, KvPageTransferHandler.Held held, Asker asker) {
        return sessions(wish.place(), asker.coordinator())
                .compose(stage -> transfers.append(wish, stage, held, asker.progress()::advanced));
    }

    private Future<? extends PrefixMessage> answer(PrefixMessage question, Asker asker) {
        KvCacheOwner owner = asker.owner();
        if (question instanceof PrefixMessage.Keep
                || question instanceof PrefixMessage.Find
                || question instanceof PrefixMessage.FindMade
                || question instanceof PrefixMessage.Lend
                || question instanceof PrefixMessage.LendRest) {
            asker.progress().steady();
        }
        return switch (question) {
            case PrefixMessage.Find find ->
                mirrors.flush(find.subject())
                        .compose(_ -> readers.executeBlocking(() -> find(find.subject(), false), false));
            case PrefixMessage.FindMade find -> readers.executeBlocking(() -> find(find.subject(), true), false);
            case PrefixMessage.Lend(var subject, LayerRange layers) ->
                exchange.lend(kind(subject), subject.pages(), layers, 0, owner);
            case PrefixMessage.LendRest(var subject, LayerRange layers, int from) ->
                readers.executeBlocking(() -> longest(subject, layers), false)
                        .compose(length -> length > from
                                ? exchange.lend(kind(subject), subject.pages().upTo(length), layers, from, owner)
                                : Future.succeededFuture(new PrefixMessage.Done()));
            case PrefixMessage.Lacks(var subject, LayerRange layers) ->
                readers.executeBlocking(
                        () -> new PrefixMessage.Held(
                                !shelf.admits(subject.model(), layers)
                                        ? subject.pages().positions()
                                        : shelf.continuation(kind(subject), subject.pages(), layers)),
                        false);
            case PrefixMessage.Mirror(var subject, LayerRange layers, var loan) ->
                exchange.fetch(
                                loan,
                                new KvDiskCache.Wish(
                                        kind(subject), subject.pages(), layers, owner, KvDiskCache.Purpose.MIRROR),
                                asker.progress())
                        .onSuccess(_ -> LOG.info(
                                "layers {}: another node's prefix of {} tokens has its second copy here",
                                layers,
                                subject.pages().positions()))
                        .map(new PrefixMessage.Done());
            case PrefixMessage.Purge purge -> purge(purge.model()::equals);
            case PrefixMessage.Return back -> exchange.end(back.piecesRoot()).map(new PrefixMessage.Done());
            case PrefixMessage.Restore restore ->
                sessions(restore.place(), asker.coordinator())
                        .compose(stage -> restore(restore, stage, asker).compose(_ -> backupAfter(restore, stage)));
            case PrefixMessage.Keep keep ->
                sessions(keep.place(), asker.coordinator())
                        .compose(stage -> keep(keep, stage, owner))
                        .map(new PrefixMessage.Done());
            case PrefixMessage.Found _, PrefixMessage.Held _, PrefixMessage.Lent _, PrefixMessage.Done _ ->
                Future.failedFuture("that is no question");
        };
    }

    private StateKind kind(PrefixMessage.Subject subject) {
        return subject.kind(cache);
    }

    private Future<StageSessions> sessions(PrefixMessage.Place place, NodeId coordinator) {
        return bus.ask(
                BusAddresses.STAGE_SESSIONS,
                new StageMessage.StageOfPipeline(place.pipeline(), place.stage(), coordinator));
    }

    private PrefixMessage.Found find(PrefixMessage.Subject subject, boolean onlyMade) throws IOException {
        return new PrefixMessage.Found(
                kind(subject).cache(),
                shelf.sources(kind(subject), subject.pages()).stream()
                        .filter(source -> !onlyMade
                                || source.holder().getLast().file().toString().endsWith(PrefixStore.MADE))
                        .map(PrefixChoice.Source::coverage)
                        .toList());
    }

    /** It runs behind the writes that are under way, so that these are deleted too. */
    private Future<PrefixMessage.Done> purge(Predicate<Hash256> model) {
        return writer.executeBlocking(
                () -> {
                    shelf.kept.purge(model);
                    return new PrefixMessage.Done();
                },
                false);
    }

    private int longest(PrefixMessage.Subject subject, LayerRange layers) throws IOException {
        return PrefixChoice.longest(
                shelf.sources(kind(subject), subject.pages()),
                layers,
                subject.pages().positions());
    }

    private Future<?> restore(PrefixMessage.Restore restore, StageSessions stage, Asker asker) {
        PrefixMessage.Subject subject = restore.subject();
        LayerRange layers = stage.shared().stage().range();
        long begun = System.nanoTime();
        return Future.join(restore.loans().stream()
                        .map(loan -> exchange.fetch(
                                loan,
                                new KvDiskCache.Wish(
                                        kind(subject),
                                        subject.pages(),
                                        layers,
                                        asker.owner(),
                                        KvDiskCache.Purpose.FIRST_COPY),
                                asker.progress()))
                        .toList())
                .compose(_ -> onReader(() -> {
                    Bounds.requireRange(
                            "tokens of the prefix",
                            subject.pages().positions(),
                            1,
                            stage.shared().stage().contextLength());
                    stage.adopt(
                            restore.place().session(),
                            shelf.load(
                                    kind(subject),
                                    subject.pages(),
                                    stage.shared(),
                                    asker.progress().step(subject.pages().positions())::accept));
                }))
                .onSuccess(_ -> LOG.info(
                        "layers {}: {} tokens of a kept prefix came from {} in {} ms",
                        layers,
                        subject.pages().positions(),
                        restore.loans().isEmpty()
                                ? "this disk"
                                : "node " + restore.loans().getFirst().lender().toShortHex(),
                        (System.nanoTime() - begun) / 1_000_000));
    }

    /** How far this node's KV backup continues what it has restored. */
    private Future<PrefixMessage> backupAfter(PrefixMessage.Restore restore, StageSessions stage) {
        PrefixMessage.Place place = restore.place();
        return bus.ask(BusAddresses.SPARE_BACKUPS, true)
                .compose(backups -> readers.executeBlocking(
                        () -> new PrefixMessage.Held(backups.reach(
                                place.pipeline(),
                                stage.shared().stage().range(),
                                place.session(),
                                restore.subject().pages().positions())),
                        false));
    }

    /** The fork is made at once, because the session may end before the writer is free. */
    private Future<?> keep(PrefixMessage.Keep keep, StageSessions stage, KvCacheOwner owner) {
        if (!shelf.admits(keep.subject().model(), stage.shared().stage().range()) || writes >= MOST_WRITES) {
            return Future.succeededFuture();
        }
        writes++;
        return readers.executeBlocking(
                        () -> stage.fork(
                                keep.place().session(), keep.subject().pages().positions()),
                        false)
                .compose(fork -> writer.executeBlocking(
                        () -> {
                            fork.ifPresent(memory -> write(keep.subject(), stage.shared(), memory, owner));
                            return true;
                        },
                        false))
                .onComplete(_ -> writes--);
    }

    private void write(PrefixMessage.Subject subject, SharedStage stage, SequenceMemory memory, KvCacheOwner owner) {
        LayerRange layers = stage.stage().range();
        PageHashes pages = subject.pages().upTo(memory.length());
        try {
            int have = longest(subject.upTo(pages.positions()), layers);
            if (PrefixChoice.isWorthKeeping(
                    pages.positions(), have, profile.prefix().minTokens())) {
                PrefixHeader header = PrefixStates.describe(kind(subject), layers, pages, List.of(), memory);
                int from = Math.min(
                        shelf.continuation(kind(subject), pages, layers),
                        pages.positions() - PageHashes.PAGE_POSITIONS);
                shelf.keep(
                        header.from(from), pages, owner, false, file -> PrefixStates.save(stage, memory, from, file));
                LOG.info("layers {}: a prefix of {} tokens is kept on the disk", layers, pages.positions());
            }
        } catch (IOException noRoom) {
            LOG.warn("layers {}: a prefix is not kept: {}", layers, noRoom.getMessage());
        } finally {
            stage.close(memory);
        }
    }

    private interface Job {
        void run() throws IOException;
    }

    private Future<Boolean> onReader(Job job) {
        return readers.executeBlocking(
                () -> {
                    job.run();
                    return true;
                },
                false);
    }
}
