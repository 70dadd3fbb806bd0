package shoal.verticles.inferencestage;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.VerticleBase;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.CacheLostException;
import shoal.bridge.kernel.StageLostException;
import shoal.codec.base.Bounds;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.CommandException;
import shoal.codec.command.Result;
import shoal.codec.gguf.GgmlType;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.EmbeddingFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.ExpertFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FromStage;
import shoal.codec.wire.KvCacheFrame;
import shoal.codec.wire.Overlays;
import shoal.codec.wire.Slice;
import shoal.codec.wire.StreamKind;
import shoal.codec.wire.TextBatchHead;
import shoal.codec.wire.ToStage;
import shoal.codec.wire.Urgency;
import shoal.core.serving.Terms;
import shoal.engine.model.ContextExceededException;
import shoal.engine.model.Stage;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.peer.PooledBuffer;
import shoal.verticles.trace.Tracer;

/**
 * Runs this node's layers. EXECUTE_TASK makes it a stage of a pipeline; after it, tokens or activations come by QUIC and the result goes
 * on, to the next stage or, sampled, to the coordinator. Computing has a thread of its own, which keeps frames in order.
 */
public final class InferenceStageVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(InferenceStageVerticle.class);
    private static final int MAX_MEMBERS = 64;

    /** How long closing a stage waits for the computing thread to finish its earlier work. */
    private static final int UNUSED_SECONDS = 60;

    private final PeerNetwork endpoint;
    private final CommandBus bus;
    private final Profile profile;
    private final StageRegistry host;
    private final Map<Key, Member> members = new HashMap<>();
    private final Map<Coming, Opening> coming = new HashMap<>();

    private final Set<FrameStream> inputs = new HashSet<>();
    private final Terms terms = new Terms();
    private final StageIoRecorder receipts = new StageIoRecorder();
    private final KvBackupStore shelf;
    private StageTraceSpans spans = new StageTraceSpans(Tracer.OFF);
    private ComputeThread compute;
    private IdleSpeedSampler slices;
    private StageProgressReporter reports;

    /** Layers that are being opened while they come. */
    private record Coming(Hash256 piecesRoot, Hash256 infoHash, LayerRange layers) {
        boolean isMeant(Command.ExecuteTask task) {
            return (task.infoHash().equals(piecesRoot) || task.infoHash().equals(infoHash))
                    && task.layers().equals(layers);
        }
    }

    /** @param usable completes when the first layers can take work */
    private record Opening(Future<?> usable, Future<?> whole) {}

    /** A place in a pipeline. */
    private record Key(long pipeline, int stage) {}

    /** This node's stage in a pipeline, with its neighbours in the present epoch. */
    private record Member(
            Command.ExecuteTask task,
            PipelineStage stage,
            KvBackupSender copies,
            StageOutputSink ways,
            @Nullable ExpertPagingReporter experts) {
        @Nullable FrameStream next() {
            return ways.next();
        }

        FrameStream coordinator() {
            return ways.coordinator();
        }
    }

    @SuppressWarnings("NullAway.Init") // the executor and what uses it are made when the verticle starts
    public InferenceStageVerticle(PeerNetwork endpoint, CommandBus bus, Profile profile, StageRegistry host) {
        this.endpoint = endpoint;
        this.bus = bus;
        this.profile = profile;
        this.host = host;
        this.shelf = new KvBackupStore(profile.compute().copyBytes());
    }

    /** Call it before the verticle is deployed. */
    public InferenceStageVerticle tracedBy(Tracer tracer) {
        spans = new StageTraceSpans(tracer);
        return this;
    }

    @Override
    public Future<?> start() {
        compute = new ComputeThread(vertx);
        slices = new IdleSpeedSampler(vertx, compute, host, bus);
        reports = new StageProgressReporter(vertx, compute::processorNanos);
        endpoint.onStream(StreamKind.STAGE, this::serve);
        endpoint.onPeerLost(this::dropSessionsOf);
        bus.answerLocally(
                BusAddresses.OPEN_STAGE,
                wish -> (wish.coming() == null ? compute.run(() -> host.open(wish)) : openComing(wish))
                        .onSuccess(_ -> slices.opened())
                        .onFailure(this::endIfLost)
                        .map(shard ->
                                new StageMessage.StageOpened(shard.layers(), shard.memoryBytes(), shard.kernels())));
        bus.listen(BusAddresses.FILE_DAMAGED, this::damaged);
        bus.listen(BusAddresses.CACHES_CLEARED, _ -> compute.execute(shelf::dropOrphans));
        followDraftModels();
        bus.answerLocally(BusAddresses.CLOSE_STAGE, this::closeStage);
        bus.answerLocally(BusAddresses.EXECUTE_TASK, this::executeTask);
        var sharing = new SharedStageAccess(compute, host);
        bus.answerLocally(BusAddresses.WHOLE_MODEL, sharing::whole);
        bus.answerLocally(BusAddresses.STAGE_SESSIONS, wish -> {
            Member member = members.get(new Key(wish.pipeline(), wish.stage()));
            return member == null || !member.task().coordinator().id().equals(wish.coordinator())
                    ? Future.failedFuture("this node is not that stage of the asker's pipeline")
                    : Future.succeededFuture(sharing.sessions(
                            member.stage(),
                            () -> context.runOnContext(_ -> member.copies().look(member.task()))));
        });
        bus.answerLocally(BusAddresses.SPARE_BACKUPS, _ -> Future.succeededFuture(shelf));
        var probe = new SpeedProbe(host);
        bus.answerLocally(
                BusAddresses.PROBE_SPEED, type -> compute.run(() -> probe.bytesPerSecond(GgmlType.valueOf(type))));
        var spareWarmUp = new SpareWarmUp(endpoint, host, compute, slices);
        bus.answerLocally(BusAddresses.STAND_BY, spareWarmUp::ready);
        var witnesses = new AuditTranscriptService(endpoint, profile, host, compute);
        bus.answerLocally(
                BusAddresses.TRANSCRIPT,
                wish -> witnesses.answer(
                        wish, members.values().stream().collect(Collectors.toMap(Member::task, Member::stage))));
        bus.answerLocally(BusAddresses.TRACE, wish -> {
            receipts.trace(wish.seconds(), System.nanoTime());
            return Future.succeededFuture(new Result.Receipts(receipts.all()));
        });
        bus.answerLocally(
                BusAddresses.LOADED, _ -> vertx.executeBlocking(() -> new StageMessage.Loaded(host.loaded())));
        return Future.succeededFuture();
    }

    private void followDraftModels() {
        var byCoordinator = new HashMap<Integer, Long>();
        bus.listenToAll(BusAddresses.DRAFT_BYTES, (coordinator, bytes) -> {
            byCoordinator.compute(coordinator, (_, _) -> bytes == 0 ? null : bytes);
            long all =
                    byCoordinator.values().stream().mapToLong(Long::longValue).sum();
            compute.run(() -> host.leaveToDrafts(all)).onSuccess(changed -> {
                if (changed) {
                    bus.tell(BusAddresses.ROOM_CHANGED, all);
                }
            });
        });
    }

    @Override
    public Future<?> stop() {
        // A sender keeps its stream, and only a new one reaches the verticle that replaces this one.
        List.copyOf(inputs).forEach(FrameStream::reset);
        bus.tell(BusAddresses.ANSWERING, false);
        List.copyOf(members.keySet()).forEach(this::drop);
        Future<?> closed = compute.run(() -> {
            shelf.close();
            host.close();
            return null;
        });
        compute.close();
        return closed;
    }

    /** Opening waits for the download, so it gets a thread of its own while sessions keep running. */
    private Future<StageMessage.LoadedShard> openComing(StageMessage.OpenStage wish) {
        Promise<StageMessage.LoadedShard> opened = Promise.promise();
        var early = new EarlyUse(vertx.getOrCreateContext());
        Thread.ofPlatform().daemon().name("open-" + wish.layers()).start(() -> {
            try {
                opened.complete(host.open(wish, early));
            } catch (IOException | RuntimeException | Error failure) {
                opened.fail(failure);
            }
        });
        var shard = new Coming(wish.stageRoot(), wish.stageInfoHash(), wish.layers());
        Promise<Void> usable = early.usable;
        var opening = new Opening(usable.future(), opened.future());
        coming.put(shard, opening);
        return opened.future()
                .onSuccess(_ -> usable.tryComplete())
                .onFailure(usable::tryFail)
                .onComplete(_ -> coming.remove(shard, opening));
    }

    /** What waits for a stage's layers goes on as they come. */
    private final class EarlyUse implements StageRegistry.Arriving {
        private final Context context;
        private final Promise<Void> usable = Promise.promise();

        EarlyUse(Context context) {
            this.context = context;
        }

        @Override
        public void layersCame(Stage stage) {
            context.runOnContext(_ -> {
                usable.tryComplete();
                members.forEach((key, member) -> {
                    if (member.stage().stage() == stage) {
                        goOn(key, member.stage());
                    }
                });
            });
        }

        @Override
        public void gone(Stage stage, String why) {
            var unused = new CountDownLatch(1);
            context.runOnContext(_ -> {
                dropUsersOf(stage, "layers " + stage.range() + " did not come: " + why);
                compute.execute(unused::countDown);
            });
            try {
                for (int waited = 1; !unused.await(1, TimeUnit.SECONDS) && !compute.hasEnded(); waited++) {
                    if (waited == UNUSED_SECONDS) {
                        throw new IllegalStateException("layers " + stage.range() + " are still computed");
                    }
                }
            } catch (InterruptedException interrupted) {
                Thread.currentThread().interrupt();
                throw new IllegalStateException("closing layers " + stage.range() + " was interrupted", interrupted);
            }
        }
    }

    /** Resumes one micro-batch at a time, so that the node's other work can run in between. */
    private void goOn(Key key, PipelineStage waits) {
        if (!(members.get(key) instanceof Member now)) {
            return;
        }
        compute(now, waits::goOn).onComplete(done -> {
            PipelineStage.Step step = done.result();
            Member member = members.get(key);
            if (step == null || member == null || member.stage() != waits) {
                return;
            }
            if (step.failure() == null) {
                spans.computed(step.task(), step.head(), step.made());
                handOn(member, step.made());
            } else if (step.task().epoch().equals(member.task().epoch())) {
                List<Long> all =
                        step.head().slices().stream().map(Slice::session).toList();
                tellFailure(member, step.head().number(), all, step.failure());
            }
            goOn(key, waits);
        });
    }

    private Predicate<Member> uses(@Nullable Stage stage) {
        return member -> host.sections().wholeOf(member.stage().stage()) == stage;
    }

    private void dropUsersOf(@Nullable Stage stage, String why) {
        Predicate<Member> uses = uses(stage);
        members.values().stream().filter(uses).forEach(member -> lost(member, why));
        dropIf(uses);
    }

    // ------------------------------------------------------------------------------------------- set-up

    private Future<Result.TaskAccepted> executeTask(Command.ExecuteTask task) {
        var key = new Key(task.pipeline(), task.stage());
        if (task.close()) {
            Member known = members.get(key);
            if (known != null && known.task().epoch().compareTo(task.epoch()) <= 0) {
                drop(key);
            }
            return Future.succeededFuture(Result.TaskAccepted.closed(task.pipeline(), task.stage()));
        }
        int outrankedBy = terms.outranks(task);
        if (outrankedBy != 0) {
            return Future.succeededFuture(Result.TaskAccepted.outranked(task.pipeline(), task.stage(), outrankedBy));
        }
        dropOutranked(task);
        LOG.info("[EXECUTE_TASK] Processing inference for shard {}", task.shardId());
        if (members.size() >= MAX_MEMBERS && !members.containsKey(key)) {
            return Future.failedFuture(new CommandException(
                    "this node is part of " + MAX_MEMBERS + " pipelines already; ask again when one has ended"));
        }
        if (task.section()) {
            return switchCache(task)
                    .compose(_ ->
                            compute.run(() -> Optional.ofNullable(host.openSection(task.infoHash(), task.layers()))))
                    .compose(section -> section.map(stage -> joinSection(key, task, stage))
                            .orElse(Future.succeededFuture(Result.TaskAccepted.closed(task.pipeline(), task.stage()))));
        }
        return stageOf(task)
                // A stage is replaced only once all its layers are here.
                .compose(stage -> host.hasCache(stage, task.int8Cache()) || !(comingFor(task) instanceof Opening load)
                        ? Future.succeededFuture()
                        : load.whole())
                .compose(_ -> switchCache(task))
                .map(_ -> found(task))
                .compose(stage -> StageOutputSink.open(endpoint, task).compose(ways -> join(key, task, stage, ways)));
    }

    /** Gives all of the file's stages the KV cache that the task asks for. What they hold in another one is lost. */
    private Future<?> switchCache(Command.ExecuteTask task) {
        List<Stage> stale = host.withOtherCache(task.infoHash(), task.int8Cache());
        if (stale.isEmpty()) {
            return Future.succeededFuture();
        }
        Runnable dropUsers =
                () -> stale.forEach(stage -> dropUsersOf(stage, "a stage changes the type of its KV cache"));
        dropUsers.run();
        return compute.run(() -> {
                    for (Stage stage : stale) {
                        shelf.drop(stage);
                        host.reopen(stage, task.int8Cache());
                    }
                    return null;
                })
                .onSuccess(_ -> dropUsers.run()); // An earlier task may have joined meanwhile.
    }

    private Future<Result.TaskAccepted> joinSection(Key key, Command.ExecuteTask task, Stage section) {
        return StageOutputSink.open(endpoint, task)
                .compose(ways -> join(key, task, section, ways))
                .onFailure(_ -> {
                    dropIf(member -> member.stage().stage() == section);
                    compute.execute(() -> host.sections().close(section));
                });
    }

    /** What the same stage held under an older epoch stays. */
    private Future<Result.TaskAccepted> join(Key key, Command.ExecuteTask task, Stage stage, StageOutputSink ways) {
        if (task.section()
                ? !host.isOpen(stage)
                : host.find(task.infoHash(), task.layers())
                        != stage) { // The layers were dropped while the streams opened.
            ways.end();
            return Future.failedFuture(CommandException.notLoaded());
        }
        Member known = members.get(key);
        if (known != null && known.task().epoch().compareTo(task.epoch()) > 0) {
            ways.end();
            return Future.failedFuture(new CommandException("stage " + task.stage() + " is in epoch "
                    + known.task().epoch().number() + " already, the task is of epoch "
                    + task.epoch().number()));
        }
        if (known != null && known.stage().stage() != stage) {
            drop(key);
            known = null;
        }
        if (known != null) {
            known.ways().end();
        }
        PipelineStage runs = known != null ? known.stage() : pipelineStage(task, stage);
        KvBackupSender copies = known != null ? known.copies() : new KvBackupSender(vertx, endpoint, compute, runs);
        members.put(
                key,
                new Member(
                        task,
                        runs,
                        copies,
                        ways,
                        ExpertPagingReporter.begin(context, runs.paging(), task, ways.coordinator())));
        // It may wait behind long micro-batches, of an earlier epoch or of another model.
        StageProgressReporter.Work work = reports.begin(task, ways.coordinator());
        return compute.run(() -> {
                    boolean fresh = runs.join(task.epoch());
                    KvCapacity room = host.room(stage);
                    return new Result.TaskAccepted(
                            task.pipeline(),
                            task.stage(),
                            true,
                            room.pages(),
                            fresh,
                            stage.arithmetic().text(),
                            0,
                            fresh ? shelf.held(task.pipeline(), stage, task::isCopiedStage) : Result.HeldCopies.NONE,
                            room.contextLength(),
                            room.snapshotPages(),
                            !task.section() && stage.draftBlock() != null);
                })
                .andThen(_ -> work.end());
    }

    /** Drops the stages that a coordinator of an earlier term set up for this model. */
    private void dropOutranked(Command.ExecuteTask task) {
        Predicate<Member> outranked = member -> Terms.isReplaced(member.task(), task);
        for (Member member : members.values()) {
            if (outranked.test(member)) {
                lost(
                        member,
                        "coordinator " + task.coordinator().id().toShortHex() + " works for the model now, under term "
                                + task.term().number());
            }
        }
        dropIf(outranked);
    }

    private PipelineStage pipelineStage(Command.ExecuteTask task, Stage stage) {
        if (task.section()) {
            return PipelineStage.section(stage);
        }
        return new PipelineStage(
                        stage,
                        () -> Objects.requireNonNull(host.tokenizer(task.infoHash(), task.layers())),
                        profile.compute().replayBytes(),
                        shelf,
                        nanos -> host.speedMeter().computed(stage, nanos))
                .paged(host.expertCache(stage), StageExpertPaging.TIMEOUT_NANOS);
    }

    private Future<Stage> stageOf(Command.ExecuteTask task) {
        Stage known = host.find(task.infoHash(), task.layers());
        if (known != null) {
            return Future.succeededFuture(known);
        }
        if (comingFor(task) instanceof Opening load) {
            return load.usable().map(_ -> found(task));
        }
        if (!profile.torrent().autoLoad()) {
            return Future.failedFuture(CommandException.notLoaded());
        }
        var load = new Command.LoadShard(
                task.shardId(),
                null,
                task.layers(),
                task.infoHash(),
                0,
                null,
                Urgency.NOW,
                Overlays.NONE,
                task.int8Cache());
        return bus.ask(BusAddresses.LOAD_SHARD, load).map(_ -> found(task));
    }

    private @Nullable Opening comingFor(Command.ExecuteTask task) {
        return coming.entrySet().stream()
                .filter(load -> load.getKey().isMeant(task))
                .map(Map.Entry::getValue)
                .findFirst()
                .orElse(null);
    }

    private Stage found(Command.ExecuteTask task) {
        Stage loaded = host.find(task.infoHash(), task.layers());
        if (loaded == null) {
            throw CommandException.notLoaded();
        }
        return loaded;
    }

    private Future<Boolean> closeStage(StageMessage.CloseStage wish) {
        Stage closing = host.find(wish.piecesRoot(), wish.layers());
        if (wish.damage() != null) {
            tellDamaged(member -> member.stage().stage() == closing, wish.damage());
        }
        dropUsersOf(closing, "node " + endpoint.nodeId().toShortHex() + " has dropped layers " + wish.layers());
        return compute.run(() -> {
            if (closing != null) {
                shelf.drop(closing);
            }
            return host.close(wish.piecesRoot(), wish.layers());
        });
    }

    /** Closing the stages takes a moment, in which an answer could end as if it were right. */
    private void damaged(TransferMessage.FileDamaged news) {
        if (news.wasInUse()) {
            tellDamaged(
                    member -> host.reads(member.stage().stage(), news.usedAs()),
                    Command.ShardDamaged.apology(news.file().name(), endpoint.nodeId()));
        }
    }

    /** It comes before the stage's loss, on the same stream, so that no spare goes on with a wrong answer. */
    private void tellDamaged(Predicate<Member> damaged, String message) {
        members.values().stream()
                .filter(damaged)
                .forEach(member -> member.coordinator()
                        .send(new BatchFrame.StageFailed(
                                member.task().pipeline(),
                                member.task().epoch(),
                                0,
                                List.of(),
                                ErrorCode.DAMAGED,
                                message)));
    }

    /** The coordinator may have a second connection, and would then wait for these stages in vain. */
    private void dropSessionsOf(PeerConnection gone) {
        Predicate<Member> orphaned = member -> member.task().isCoordinator(gone.id());
        members.values().stream()
                .filter(orphaned)
                .forEach(member -> lost(member, "a stage has lost its connection to the coordinator"));
        dropIf(orphaned);
    }

    private void dropIf(Predicate<Member> condition) {
        members.entrySet().stream()
                .filter(entry -> condition.test(entry.getValue()))
                .map(Map.Entry::getKey)
                .toList()
                .forEach(this::drop);
    }

    private void drop(Key key) {
        Member member = members.remove(key);
        if (member != null) {
            member.ways().end();
            member.copies().end();
            compute.run(() -> {
                member.stage().close();
                if (member.task().section()) {
                    host.sections().close(member.stage().stage());
                }
                return null;
            });
        }
    }

    // -------------------------------------------------------------------------------------------- frames

    private void serve(FrameStream stream) {
        var backups = new KvBackupReceiver(
                stream, host, compute, shelf, stage -> members.values().stream().anyMatch(uses(stage)));
        var sliced = new FrameReassembler(stream, (frame, lease) -> serve(stream, backups, frame, lease));
        inputs.add(stream);
        stream.onEnd(() -> {
            backups.end();
            stream.end();
        });
        stream.onClose(() -> {
            inputs.remove(stream);
            sliced.letGo();
            backups.end();
        });
        stream.lendBulk().onFrame(frame -> {
            if (frame instanceof KvCacheFrame.CopySlice slice) {
                sliced.take(slice);
            } else {
                serve(stream, backups, frame, stream.lease());
            }
        });
    }

    private void serve(FrameStream stream, KvBackupReceiver backups, Frame frame, @Nullable PooledBuffer lease) {
        if (lease != null) {
            lease.retain();
        }
        Runnable done = lease == null ? () -> {} : lease::release;
        NodeId sender = stream.peer().id();
        if (backups.take(frame, done)) {
            return;
        }
        if (!(frame instanceof ToStage work)) {
            done.run();
            stream.refuse(ErrorCode.UNSUPPORTED, "a stage takes tokens and activations, not " + frame.type());
        } else if (!maySend(sender, work)) {
            done.run();
            stream.refuse(
                    ErrorCode.NOT_ALLOWED, "this stage takes " + frame.type() + " from another node of its pipeline");
        } else {
            take(work, sender, done);
        }
    }

    /**
     * Every stage and spare knows its pipeline's number. It must not use that to feed another stage, to change how that samples, or to make
     * it hand out keys and values.
     */
    private boolean maySend(NodeId sender, ToStage frame) {
        return switch (frame) {
            case BatchFrame.TokenBatch batch -> isFrom(sender, Sender.COORDINATOR, batch.head());
            case BatchFrame.Replay(BatchHead head) -> isFrom(sender, Sender.COORDINATOR, head);
            case BatchFrame.Activation rows -> isFrom(sender, Sender.PREVIOUS_STAGE, rows.head());
            case EmbeddingFrame.Embed texts -> {
                TextBatchHead head = texts.head();
                yield isFrom(
                        sender,
                        head.stage() == 0 ? Sender.COORDINATOR : Sender.PREVIOUS_STAGE,
                        head.pipeline(),
                        head.epoch(),
                        head.stage());
            }
            case BatchFrame.OpenSequence open ->
                isFrom(sender, Sender.EITHER, open.pipeline(), open.epoch(), open.stage());
            case BatchFrame.SequenceTokens told ->
                isFrom(sender, Sender.EITHER, told.pipeline(), told.epoch(), told.stage());
            case EmbeddingFrame.PictureRows rows ->
                isFrom(sender, Sender.COORDINATOR, rows.pipeline(), rows.epoch(), 0);
            case ExpertFrame.ExpertWish wish ->
                isFrom(sender, Sender.COORDINATOR, wish.pipeline(), wish.epoch(), wish.stage());
            case BatchFrame.Barrier barrier ->
                isFrom(sender, Sender.COORDINATOR, barrier.pipeline(), barrier.epoch(), barrier.stage());
            case KvCacheFrame.CopyTo copies ->
                isFrom(sender, Sender.COORDINATOR, copies.pipeline(), copies.epoch(), copies.stage());
            // A spare has no task yet. It keeps each sender's copies apart, and its task will name whose count.
            case KvCacheFrame.KeyValues _, KvCacheFrame.SnapshotPart _ -> true;
            // These name no stage, and reach only what their sender has set up or sent.
            case BatchFrame.Release _, BatchFrame.ExportSpans _ -> true;
        };
    }

    private enum Sender {
        COORDINATOR,
        PREVIOUS_STAGE,
        EITHER
    }

    private boolean isFrom(NodeId sender, Sender allowed, BatchHead head) {
        return isFrom(sender, allowed, head.pipeline(), head.epoch(), head.stage());
    }

    /** A frame of another epoch passes here and is dropped later, since its sender may have been right then. */
    private boolean isFrom(NodeId sender, Sender allowed, long pipeline, Epoch epoch, int stage) {
        Member member = members.get(new Key(pipeline, stage));
        if (member == null || !member.task().epoch().equals(epoch)) {
            return true;
        }
        return allowed != Sender.PREVIOUS_STAGE && member.task().isCoordinator(sender)
                || allowed != Sender.COORDINATOR && member.task().isPreviousStage(sender);
    }

    /**
     * Handles a frame from the network, or from another stage of this node.
     *
     * @param done runs once the frame's bytes are not needed any more
     */
    private void take(ToStage frame, NodeId sender, Runnable done) {
        switch (frame) {
            case BatchFrame.TokenBatch batch ->
                work(
                        batch.head(),
                        batch.head().stage(),
                        done,
                        member -> receipts.after(
                                member.task(), batch, member.stage().run(member.task(), batch)));
            case BatchFrame.Activation batch ->
                work(
                        batch.head(),
                        batch.head().stage(),
                        done,
                        member -> receipts.after(
                                member.task(), batch, member.stage().run(member.task(), batch)));
            case BatchFrame.Replay(BatchHead head) ->
                work(head, head.stage(), done, member -> member.stage().replay(member.task(), head));
            case BatchFrame.OpenSequence open -> open(open);
            case BatchFrame.SequenceTokens tokens ->
                learn(tokens.pipeline(), tokens.epoch(), tokens.stage(), tokens.session(), member -> {
                    if (!member.stage().stage().isLast()) {
                        return tokens.next();
                    }
                    member.stage().learn(tokens);
                    return null;
                });
            case EmbeddingFrame.PictureRows rows ->
                learn(rows.pipeline(), rows.epoch(), 0, 0, member -> {
                    member.stage().expect(rows);
                    return null;
                });
            case EmbeddingFrame.Embed texts -> embed(texts, done);
            case BatchFrame.Release release -> release(release, sender);
            case KvCacheFrame.KeyValues _, KvCacheFrame.SnapshotPart _ ->
                done.run(); // The stream's KvBackupReceiver takes them.
            case BatchFrame.ExportSpans wish -> {
                done.run();
                spans.export(wish, sender);
            }
            case ExpertFrame.ExpertWish wish -> {
                Member member = member(wish.pipeline(), wish.epoch(), wish.stage());
                if (member != null && member.experts() != null) {
                    member.experts().take(wish);
                }
            }
            case BatchFrame.Barrier barrier -> {
                Member member = member(barrier.pipeline(), barrier.epoch(), barrier.stage());
                if (member != null) {
                    member.coordinator().send(barrier);
                }
            }
            case KvCacheFrame.CopyTo copies -> {
                Member member = member(copies.pipeline(), copies.epoch(), copies.stage());
                if (member != null) {
                    member.copies().to(copies.to(), member.task());
                }
            }
        }
    }

    /** A coordinator releases the sequences of its stages, and a stage the copies that it has sent. */
    private void release(BatchFrame.Release release, NodeId sender) {
        compute.execute(() -> shelf.release(release, sender::equals));
        members.forEach((key, member) -> {
            if (key.pipeline() == release.pipeline() && member.task().isCoordinator(sender)) {
                compute.execute(() -> shelf.release(release, _ -> true));
                spans.release(release);
                compute.run(() -> member.stage().release(release))
                        .onSuccess(_ -> member.copies().look(member.task()));
            }
        });
    }

    /** Runs on the computing thread, and returns a frame to send or null. */
    private interface Task {
        @Nullable Frame run(Member member);
    }

    private @Nullable Member member(long pipeline, Epoch epoch, int stage) {
        Member member = members.get(new Key(pipeline, stage));
        if (member == null || !member.task().epoch().equals(epoch)) {
            LOG.debug("a frame for stage {} of an epoch that is not here: {}", stage, epoch.number());
            return null;
        }
        return member;
    }

    /** Hands the computing thread work that a request waits for. */
    private <T> Future<T> compute(Member member, Callable<T> task) {
        slices.workBegins();
        StageProgressReporter.Work work = reports.begin(member.task(), member.coordinator());
        Stage stage = member.stage().stage();
        Callable<T> checked = () -> {
            host.requireSound(stage);
            return task.call();
        };
        return (stage.compiled().callsDriver() ? compute.runOnDevice(checked) : compute.run(checked)).andThen(_ -> {
            work.end();
            slices.workEnds();
        });
    }

    private void work(BatchHead head, int stage, Runnable done, Task task) {
        Member member = member(head.pipeline(), head.epoch(), stage);
        if (member == null) {
            done.run();
            return;
        }
        Callable<@Nullable Frame> step = () -> {
            compute.whileIdle(() -> !host.hasDraftModel() && member.stage().computeAhead());
            Frame made = task.run(member);
            if (!host.hasDraftModel()) {
                queueAhead(member);
            }
            return made;
        };
        compute(member, step).onComplete(result -> {
            done.run();
            if (result.succeeded()) {
                spans.computed(member.task(), head, result.result());
                handOn(member, result.result());
                member.copies().look(member.task());
                if (member.experts() != null) {
                    member.experts().sent(result.result());
                }
            } else {
                List<Long> all = head.slices().stream().map(Slice::session).toList();
                tellFailure(member, head.number(), all, result.cause());
            }
        });
    }

    /** A step that is prepared starts before the last one's tokens are told. One that may need a new graph does not hold them up. */
    private void queueAhead(Member member) {
        if (member.stage().isPrepared()) {
            member.stage().queueAhead();
        } else if (member.stage().stage().compiled().queues()) {
            compute.executeNextOnDevice(
                    member.stage()::queueAhead,
                    failure -> context.runOnContext(_ -> tellFailure(member, 0, List.of(), failure)));
        }
    }

    private void embed(EmbeddingFrame.Embed texts, Runnable done) {
        TextBatchHead head = texts.head();
        Member member = member(head.pipeline(), head.epoch(), head.stage());
        if (member == null) {
            done.run();
            return;
        }
        compute(member, () -> member.stage().embedding().run(texts)).onComplete(result -> {
            done.run();
            Throwable failure = result.cause();
            if (result.succeeded()) {
                handOn(member, result.result());
            } else if (failure instanceof StageLostException) {
                tellFailure(member, 0, List.of(), failure);
            } else {
                LOG.warn(
                        "stage {} of layers {}: {}", head.stage(), member.task().layers(), failure.toString());
                handOn(
                        member,
                        new EmbeddingFrame.EmbedFailed(
                                head.pipeline(), head.epoch(), head.number(), codeOf(failure), bounded(failure)));
            }
        });
    }

    private void open(BatchFrame.OpenSequence open) {
        if (!(member(open.pipeline(), open.epoch(), open.stage()) instanceof Member known)) {
            return;
        }
        Runnable heard = known.stage().announce();
        learn(open.pipeline(), open.epoch(), open.stage(), open.session(), member -> {
            heard.run();
            if (!member.stage().stage().isLast()) {
                return open.next();
            }
            member.stage().open(open);
            return null;
        });
    }

    private void learn(long pipeline, Epoch epoch, int stage, long session, Task task) {
        Member member = member(pipeline, epoch, stage);
        if (member != null) {
            compute.run(() -> task.run(member))
                    .onSuccess(result -> handOn(member, result))
                    .onFailure(failure ->
                            LOG.warn("session {} stage {}: {}", Long.toHexString(session), stage, failure.toString()));
        }
    }

    private void tellFailure(Member member, int microBatch, List<Long> sessions, Throwable failure) {
        Command.ExecuteTask task = member.task();
        LOG.warn("stage {} of layers {}: {}", task.stage(), task.layers(), failure.toString());
        member.coordinator()
                .send(new BatchFrame.StageFailed(
                        task.pipeline(), task.epoch(), microBatch, sessions, codeOf(failure), bounded(failure)))
                .onComplete(_ -> endIfLost(failure));
    }

    /** A process whose device is lost computes nothing any more; the launcher ends it, so that others take over for good. */
    private void endIfLost(Throwable failure) {
        if (failure instanceof StageLostException) {
            bus.tell(BusAddresses.DEVICE_LOST, new LifecycleMessage.DeviceLost(bounded(failure)));
        }
    }

    private static ErrorCode codeOf(Throwable failure) {
        return switch (failure) {
            case StageLostException _ -> ErrorCode.LOST;
            // A new epoch ends the prefix cache, which is lost too. Each sequence is then computed again.
            case CacheLostException lost -> lost.isNews() ? ErrorCode.LOST : ErrorCode.NOT_FOUND;
            case ContextExceededException _ -> ErrorCode.CONTEXT;
            case CommandException refusal when refusal.code() == ErrorCode.DAMAGED -> ErrorCode.DAMAGED;
            default -> ErrorCode.INTERNAL;
        };
    }

    private static String bounded(Throwable failure) {
        return Bounds.abridge(String.valueOf(failure.getMessage()), Frame.MAX_MESSAGE_CHARACTERS);
    }

    private void handOn(Member member, @Nullable Frame result) {
        if (result instanceof FromStage) {
            member.coordinator().send(result);
        } else if (result != null) {
            switch ((ToStage) result) {
                case BatchFrame.Activation activation -> passRows(member, activation, activation.values());
                case EmbeddingFrame.Embed texts -> passRows(member, texts, texts.input());
                case BatchFrame.OpenSequence open -> pass(member, open);
                case BatchFrame.SequenceTokens tokens -> pass(member, tokens);
                case BatchFrame.TokenBatch _,
                        BatchFrame.Replay _,
                        EmbeddingFrame.PictureRows _,
                        ExpertFrame.ExpertWish _,
                        BatchFrame.Barrier _,
                        KvCacheFrame.CopyTo _,
                        KvCacheFrame.KeyValues _,
                        KvCacheFrame.SnapshotPart _,
                        BatchFrame.Release _,
                        BatchFrame.ExportSpans _ ->
                    throw new IllegalStateException("no stage hands on " + result.type());
            }
        }
    }

    private <F extends Frame & ToStage> void passRows(Member member, F frame, ByteBuffer values) {
        Runnable sent = () -> member.stage().rows().giveBack(values);
        FrameStream next = member.next();
        if (next == null) {
            take(frame, endpoint.nodeId(), sent);
        } else {
            next.send(frame).onComplete(_ -> sent.run()).onFailure(failure -> lostNext(member, failure));
        }
    }

    private <F extends Frame & ToStage> void pass(Member member, F frame) {
        FrameStream next = member.next();
        if (next == null) {
            take(frame, endpoint.nodeId(), () -> {});
        } else {
            next.send(frame).onFailure(failure -> lostNext(member, failure));
        }
    }

    private static void lostNext(Member member, Throwable failure) {
        lost(
                member,
                "the next stage " + Objects.requireNonNull(member.task().next()) + " is gone: " + bounded(failure));
    }

    private static void lost(Member member, String message) {
        Command.ExecuteTask task = member.task();
        member.coordinator()
                .send(new BatchFrame.StageFailed(task.pipeline(), task.epoch(), 0, List.of(), ErrorCode.LOST, message));
    }
}
