package shoal.core.scheduling;

import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.BooleanSupplier;
import java.util.function.LongToIntFunction;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.StateMachine;
import shoal.codec.base.TimeLeft;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Slice;
import shoal.core.draft.Proposer;
import shoal.core.placement.NodeSpeeds;
import shoal.core.placement.StageLoad;

/**
 * Schedules all generations of one model over its pipeline, by continuous batching (iteration-level scheduling: Yu et
 * al., Orca, OSDI 2022). Ready tokens go out in micro-batches, enough of them to keep each stage busy.
 *
 * <p>The token ids kept here are the source of truth for each sequence. After a failover, a new stage is refilled from
 * them or from the previous stage's replay log, and each generation continues where it stopped.
 */
public final class Scheduler implements StateMachine<SchedulerInput, SchedulerEffect> {
    /** Asking again cannot help while the layers have no machine. */
    static final String NO_SUCCESSOR =
            "Switch that machine on, or let another one join; shoal status says what is missing.";

    /** The most generations for which {@link SchedulerEffect.Draft} is emitted at a time. */
    public static final int MOST_GUESSED_SEQUENCES = SpeculativeDecoding.MOST_SEQUENCES;

    /** The session id of the canary, the token that tests a new pipeline. */
    static final long CANARY = 0;

    /** The most micro-batches that are sent before the canary has returned. */
    private static final int MAX_AHEAD = 32;

    /**
     * The limits of one model's scheduling.
     *
     * @param canaryToken the token that passes every new pipeline first
     * @param maxActive the most sequences that run at a time
     * @param maxQueued the most sequences that wait
     * @param maxKept the most finished sequences that stay in the prefix cache, while there is room
     * @param stall how long a failover, or a first micro-batch, may make no progress
     */
    public record Settings(int canaryToken, int maxActive, int maxQueued, int maxKept, Duration stall) {}

    /** A prompt leaves an earlier one, of so many tokens, at this position. */
    public record Divergence(int position, int earlierTokens) {}

    private enum State {
        DOWN,
        TRYING,
        RUNNING
    }

    private final BatchFrameBuilder frameBuilder;
    private final Settings settings;
    private final AdmittedSequences admitted;
    private final PipelineCostModel cost = new PipelineCostModel();
    private final MicroBatchBuilder batchBuilder;
    private final SpeculativeDecoding speculation;
    private final FairSharePreemption precedence;
    private final Generations generations;
    private final BatchResults results;
    private final StepTimeouts timeouts;
    private final SchedulerLoadView workload;
    private final StageLoad load = new StageLoad();

    private final Map<Integer, MicroBatch> underWay = new LinkedHashMap<>();

    /** Effects for the stages. They go first, because the stages are waiting. */
    private final List<SchedulerEffect> effects = new ArrayList<>();

    private final HopTimes hops = new HopTimes();
    private State state = State.DOWN;
    private UnaryOperator<String> turns = user -> user;
    private UnaryOperator<String> scopes = _ -> "";
    private @Nullable Epoch epoch;
    private int stages;
    private StageTraits traits = StageTraits.PLAIN;
    private int nextNumber;
    private String lost = "the swarm has no stages yet";
    private long downUntilNanos = Long.MAX_VALUE;
    private long patienceUntilNanos = Long.MAX_VALUE;
    private BooleanSupplier pages = () -> false;

    /**
     * @param pipeline the pipeline's id in frames
     * @param drafting a source of draft tokens
     */
    public Scheduler(long pipeline, Settings settings, Drafting drafting) {
        this.frameBuilder = new BatchFrameBuilder(pipeline);
        this.settings = settings;
        this.admitted = new AdmittedSequences(settings.maxActive(), settings.maxKept());
        this.speculation = new SpeculativeDecoding(admitted, cost, drafting);
        this.batchBuilder = new MicroBatchBuilder(admitted, cost, speculation);
        this.precedence = new FairSharePreemption(admitted);
        this.generations = new Generations(admitted, settings.stall());
        this.results = new BatchResults(admitted, generations, speculation);
        this.timeouts = new StepTimeouts(cost, settings.stall());
        this.workload = new SchedulerLoadView(admitted, generations.sequences, cost, this::sequenceOf);
    }

    /**
     * Tells what a request's user stands for. By default each user takes its own turns, and all share the prefix cache.
     *
     * @param who names whose turns it takes
     * @param scope is the same for users who may reuse each other's prefixes
     */
    public Scheduler knowingUsers(UnaryOperator<String> who, UnaryOperator<String> scope) {
        turns = who;
        scopes = scope;
        return this;
    }

    private Sequence sequenceOf(SchedulerRequest request) {
        var sequence = new Sequence(request);
        sequence.user = turns.apply(request.user());
        sequence.scope = scopes.apply(request.user());
        return sequence;
    }

    /** Asks for {@link SchedulerEffect.Draft} wherever a draft model pays. */
    public Scheduler withDraftModel() {
        speculation.useModel(() -> true);
        return this;
    }

    /** Replaces the constructor's source, and asks for {@link SchedulerEffect.Draft} under a grammar, and while there is a draft model. */
    public Scheduler draftingFrom(Proposer lookup, BooleanSupplier hasDraftModel) {
        speculation.useLookupAndGrammars(lookup);
        speculation.useModel(hasDraftModel);
        return this;
    }

    /** @param bounds gives the position up to which a session's prompt may be prefilled now */
    public void pausingPrompts(LongToIntFunction bounds) {
        batchBuilder.pauseAt(bounds);
    }

    /** @param mayPay whether each pass has a large cost of its own, so that longer chunks are worth a trial */
    public void growingChunks(BooleanSupplier mayPay) {
        batchBuilder.growIf(mayPay);
    }

    /** @param isSo whether a stage computes on a GPU */
    public void onDevices(BooleanSupplier isSo) {
        batchBuilder.onDevicesIf(isSo);
    }

    /** The entrance for pages from other stages and from disks. */
    public KvConnector connector() {
        return admitted.connector;
    }

    /** What this scheduler has to do. */
    public SchedulerLoad workload() {
        return workload;
    }

    /** Null unless the stages are prefilling this session's prompt. */
    public @Nullable PrefillProgress prompt(long session) {
        return state == State.RUNNING && generations.sequences.get(session) instanceof Sequence it && it.isInPrefill()
                ? new PrefillProgress(
                        it.request,
                        it.computed,
                        it.dispatched,
                        it.lastChunk,
                        room() - it.size(),
                        admitted.pool.hasStates(),
                        it.snapshots.upTo(it.computed),
                        it.snapshots.landmarks())
                : null;
    }

    /** Null once the generation is over. */
    @Nullable Sequence sequence(long session) {
        return generations.sequences.get(session);
    }

    /** Where a user's prompt leaves the most similar one in the prefix cache; null if it continues that, or there is none. */
    public @Nullable Divergence divergence(String user, List<Integer> prompt) {
        return admitted.divergence(sequenceOf(SchedulerRequest.probe(user, prompt)));
    }

    /** Returns the number of running and queued generations. */
    public int size() {
        return generations.sequences.size();
    }

    /** The most positions that a generation has, or will soon have. */
    public int neededContext() {
        return admitted.active().stream()
                .mapToInt(Sequence::neededContext)
                .reduce(Math.max(admitted.queue.neededContext(), generations.outgrown.neededContext()), Math::max);
    }

    /** The sessions that hold pages, in order of admission. They are few, however many wait. */
    public List<Long> runningSessions() {
        var sessions = new ArrayList<Long>(admitted.active().size());
        admitted.active().forEach(sequence -> sessions.add(sequence.id()));
        return sessions;
    }

    /** How long the slowest stage takes for so many tokens of a prompt; zero until that is measured. */
    public Duration promptTime(int tokens) {
        double micros =
                cost.isKnown() ? cost.micros(MicroBatchBuilder.MOST_CHUNK) / MicroBatchBuilder.MOST_CHUNK * tokens : 0;
        return Duration.ofNanos((long) (1000 * Math.max(0, micros)));
    }

    /** Returns how many generations wait for stages with more room. */
    public int outgrown() {
        return generations.outgrown.size();
    }

    /** What answers wait for though the stages stand, as a sentence without a full stop; empty if they do not. */
    public String awaited() {
        if (generations.outgrown.size() > 0) {
            return "the machines hold a context of " + room()
                    + " tokens now, and a longer answer waits for more memory";
        }
        int tokens = admitted.active().stream().mapToInt(Sequence::lost).sum();
        return tokens <= MicroBatchBuilder.MOST_CHUNK
                ? ""
                : "the machines that took over read " + tokens + " tokens again"
                        + (cost.isKnown()
                                ? ", " + TimeLeft.text(promptTime(tokens).toSeconds())
                                : "");
    }

    /** Returns the KV pages in use in each stage, including the prefix cache. */
    public int pagesUsed() {
        return admitted.pool.used();
    }

    /** Live states and snapshots that are counted for all sequences. */
    int statesUsed() {
        return admitted.pool.states();
    }

    /** Returns how many draft tokens the stages have verified. */
    public long draftedTokens() {
        return results.drafted;
    }

    /** Returns how many draft tokens were accepted. */
    public long acceptedTokens() {
        return results.accepted;
    }

    /** Returns the number of finished generations in the prefix cache. */
    public int kept() {
        return admitted.kept();
    }

    /** Returns how many prompt positions the prefix cache has supplied. */
    public long reusedPositions() {
        return admitted.reusedPositions();
    }

    /** Returns the length of the request's prefix that the stages have in memory. */
    public int cachedFor(SchedulerRequest request) {
        return admitted.cachedFor(sequenceOf(request));
    }

    /** Returns how many positions were replayed after failovers. */
    public long replayedPositions() {
        return results.replayed;
    }

    /** Returns how many positions were restored from KV backups after failovers. */
    public long takenUpPositions() {
        return results.takenUp;
    }

    /** Returns the stages' measured times since their number last changed. */
    public StageLoad load() {
        return load;
    }

    /** Returns the latency that a hop between two machines adds to a token. */
    public HopTimes hops() {
        return hops;
    }

    @Override
    public List<SchedulerEffect> handle(SchedulerInput input, long nowNanos) {
        effects.clear();
        generations.news.clear();
        speculation.at(nowNanos);
        switch (input) {
            case SchedulerInput.Submit(SchedulerRequest request) -> submit(request, false, false, nowNanos);
            case SchedulerInput.SubmitTranscribed(SchedulerRequest request) -> submit(request, true, false, nowNanos);
            case SchedulerInput.TakeOver(SchedulerRequest request, boolean transcribed) ->
                submit(request, transcribed, true, nowNanos);
            case SchedulerInput.Advanced() -> advanced(nowNanos);
            case SchedulerInput.Computing() -> computing(nowNanos);
            case SchedulerInput.DropKept() -> admitted.dropKept(_ -> true);
            case SchedulerInput.Ready ready -> ready(ready, nowNanos);
            case SchedulerInput.Lost(String message) -> lost(message, nowNanos);
            case SchedulerInput.Done(BatchFrame.TokensSampled result) -> done(result, nowNanos);
            case SchedulerInput.Failed(BatchFrame.StageFailed failure) -> failed(failure, nowNanos);
            case SchedulerInput.Resume(long session) -> {
                Sequence sequence = generations.sequences.get(session);
                if (sequence != null) {
                    sequence.asideUntilNanos = 0;
                }
            }
            case SchedulerInput.Cancel(long session) -> {
                Sequence sequence = generations.sequences.get(session);
                if (sequence != null) {
                    sequence.whole = true; // A client that gave up often asks the same again.
                    generations.fail(sequence, ErrorCode.CANCELLED, ErrorCode.CANCELLED.sentence());
                }
            }
            case SchedulerInput.Proposed answer -> proposed(answer);
            case SchedulerInput.Tick() -> tick(nowNanos);
        }
        switch (state) {
            case DOWN -> {}
            case TRYING -> refillAhead(nowNanos);
            case RUNNING -> schedule(nowNanos);
        }
        effects.addAll(generations.news);
        return effects;
    }

    @Override
    public long deadlineNanos() {
        long deadline = state == State.RUNNING || generations.sequences.isEmpty() ? Long.MAX_VALUE : waitUntilNanos();
        for (MicroBatch batch : underWay.values()) {
            deadline = Math.min(deadline, batch.deadlineNanos);
        }
        for (Sequence sequence : admitted.active()) {
            deadline = sequence.asideUntilNanos == 0 ? deadline : Math.min(deadline, sequence.asideUntilNanos);
        }
        deadline = Math.min(deadline, generations.outgrown.deadlineNanos());
        return Math.min(deadline, speculation.wakeNanos());
    }

    // ---------------------------------------------------------------------------------------- generations

    private void submit(SchedulerRequest request, boolean transcribed, boolean takenOver, long nowNanos) {

        if (generations.sequences.isEmpty() && state != State.RUNNING) {
            waitFrom(nowNanos);
        }
        Sequence sequence = sequenceOf(request);
        sequence.transcribed = transcribed;
        sequence.isForgotten = workload.isForgotten(sequence.id());

        generations.sequences.put(request.session(), sequence);
        sequence.hadMoreRoom = takenOver || epoch != null;
        if (!takenOver && epoch != null && generations.refuseIfTooLong(sequence)) {
            return;
        }
        admitted.queue.add(sequence);
        if (state == State.RUNNING && admitted.queue.size() > settings.maxQueued()) {
            generations.setAsideWhatDoesNotFit(nowNanos);
            admitted.admit(); // A request that can run at once needs no place in the queue.
        }
        // While the pipeline is down, the queue also holds the requests that will run first.
        int startsLater = state == State.RUNNING
                ? 0
                : settings.maxActive() - admitted.active().size();
        int excess = admitted.queue.size() - startsLater - settings.maxQueued();
        boolean hasReserve = excess > 0
                && excess <= QueueLimits.RESERVE
                && admitted.queue.waiting(sequence.user) <= QueueLimits.FEW
                && admitted.queue.isCrowded(sequence.user);
        if (!sequence.active && !sequence.over && excess > 0 && !hasReserve && !workload.hasMoved(sequence.id())) {
            generations.fail(
                    sequence,
                    ErrorCode.BUSY,
                    "the queue is full: " + settings.maxQueued()
                            + " requests may wait beside those that run. Ask again later, or raise coordinator.queue");
        }
    }

    private void proposed(SchedulerInput.Proposed answer) {
        if (generations.sequences.get(answer.session()) instanceof Sequence sequence) {
            speculation.guessed(sequence, answer);
        }
    }

    // --------------------------------------------------------------------------------------------- stages

    private void lost(String message, long nowNanos) {
        if (state == State.DOWN) {
            return;
        }
        boolean ran = state == State.RUNNING;
        interrupt();
        state = State.DOWN;
        lost = message;
        if (!ran) { // The requests have been waiting since the last working pipeline.
            downUntilNanos = Math.min(nowNanos + settings.stall().toNanos(), patienceUntilNanos);
            return;
        }
        waitFrom(nowNanos);
        for (Sequence sequence : List.copyOf(admitted.active())) {
            if (++sequence.recoveries > sequence.request.maxRecoveries()) {
                generations.fail(sequence, ErrorCode.LOST, message + ". Ask again.");
            }
        }
    }

    private void advanced(long nowNanos) {
        generations.outgrown.advanced(nowNanos);
        if (state != State.RUNNING) {
            computing(nowNanos);
        }
    }

    private void computing(long nowNanos) {
        waitFrom(nowNanos);
        for (MicroBatch batch : underWay.values()) {
            batch.deadlineNanos = Math.max(batch.deadlineNanos, nowNanos + batch.patienceNanos);
        }
    }

    /** Starts the failover timeout. However many pipelines are tried, clients get an error after twice that time without progress. */
    private void waitFrom(long nowNanos) {
        downUntilNanos = nowNanos + settings.stall().toNanos();
        patienceUntilNanos = downUntilNanos + settings.stall().toNanos();
    }

    private long waitUntilNanos() {
        return state == State.DOWN ? downUntilNanos : patienceUntilNanos;
    }

    private void interrupt() {
        underWay.clear();
        admitted.interrupt();
    }

    private void ready(SchedulerInput.Ready ready, long nowNanos) {
        if (epoch != null && ready.epoch().compareTo(epoch) <= 0) {
            return;
        }
        interrupt();
        var fresh = new TreeSet<>(ready.fresh());
        if (ready.stages() != stages) {
            for (int stage = 0; stage < ready.stages(); stage++) {
                fresh.add(stage);
            }
        }
        epoch = ready.epoch();
        stages = ready.stages();
        batchBuilder.setStages(stages, ready.traits());
        admitted.connector.setStages(stages);
        load.reset(stages, fresh);
        cost.forgetLinks();

        traits = ready.traits();
        results.setContextLength(traits.contextLength());

        admitted.pool.setCapacity(ready.pages(), ready.traits().rooms());

        for (Sequence sequence : generations.outgrown.all()) {
            if (sequence.size() <= room()) {
                generations.outgrown.remove(sequence);
                admitted.queue.add(sequence);
            }
        }
        takeOver(fresh, ready.copies());
        admitted.shrink();
        state = ready.tried() ? State.RUNNING : State.TRYING;
        tellReleased(); // The stages now reject earlier epochs, so their releases are safe.
        if (ready.tried()) {
            generations.news.add(new SchedulerEffect.Proven(ready.epoch()));
            return;
        }
        var canary = new MicroBatch(
                nextNumber++,
                List.of(new Slice(CANARY, 0, 1, true)),
                List.of(),
                null,
                nowNanos,
                settings.stall().toNanos());
        underWay.put(canary.number, canary);
        frameBuilder.canary(canary, settings.canaryToken(), ready.epoch(), stages, effects);
    }

    /** Plans how each sequence is restored on the fresh stages: from KV backups or disks, by replay, or from its first token. */
    private void takeOver(SortedSet<Integer> fresh, Map<Integer, CopiedPages> copies) {
        List<FailedOverStageRange> groups = FailedOverStageRange.of(fresh);
        for (Sequence sequence : List.copyOf(admitted.active()).reversed()) {
            if (sequence.computed == 0) {
                continue;
            }
            for (int stage : fresh) {
                CopiedPages sent = sequence.transcribed ? null : copies.get(stage);
                sequence.copied(
                        stage, sent == null ? 0 : sent.worthTaking(sequence.id(), cost), admitted.pool.hasState(stage));
            }
            // What an earlier stand-in lacked may name stages that a new cut does not have.
            sequence.refill(fresh.size() == stages ? groups : FailedOverStageRange.join(sequence.refill, groups));
            if (!sequence.isRefilled()) {
                admitted.connector.consider(sequence);
            }
        }
    }

    private void tick(long nowNanos) {
        for (Sequence sequence : admitted.active()) {
            sequence.asideUntilNanos = nowNanos >= sequence.asideUntilNanos ? 0 : sequence.asideUntilNanos;
        }
        while (generations.outgrown.overdue(nowNanos) instanceof Sequence sequence) {
            generations.giveUp(sequence);
        }
        Epoch now = epoch;
        if (state != State.RUNNING && nowNanos >= waitUntilNanos()) {
            String message = lost
                    + (state == State.DOWN ? ", and no machine took over" : ", and those that took over do not answer")
                    + " within " + settings.stall().toSeconds() + " s. "
                    + (state == State.DOWN ? NO_SUCCESSOR : "Ask again.");
            for (Sequence sequence : List.copyOf(generations.sequences.values())) {
                generations.fail(sequence, ErrorCode.LOST, message);
            }
        }
        for (MicroBatch batch : underWay.values()) {
            if (nowNanos >= batch.deadlineNanos && now != null) {
                batch.deadlineNanos = Long.MAX_VALUE;
                long millis = (nowNanos - batch.sentNanos) / 1_000_000;
                generations.news.add(
                        new SchedulerEffect.Trouble(now, "a step did not come back within " + millis + " ms"));
            }
        }
    }

    // ----------------------------------------------------------------------------------------------- results

    private void done(BatchFrame.TokensSampled result, long nowNanos) {
        MicroBatch batch = result.epoch().equals(epoch) ? underWay.remove(result.microBatch()) : null;
        if (batch == null) {
            return; // The result is a duplicate, or from an older epoch.
        }
        for (MicroBatch other : underWay.values()) {
            if (other.number - batch.number > 0) { // It has waited behind this one.
                other.deadlineNanos = Math.max(other.deadlineNanos, nowNanos + other.patienceNanos);
            }
        }
        if (batch.isCanary()) {
            state = State.RUNNING;
            generations.news.add(new SchedulerEffect.Proven(result.epoch()));
            frameBuilder.release(List.of(CANARY), nextNumber, effects);
            return;
        }
        learn(batch, result, nowNanos);
        results.succeeded(batch, result);
    }

    private void learn(MicroBatch batch, BatchFrame.TokensSampled result, long nowNanos) {
        if (batch.refill != null || result.busyMicros().size() != stages) {
            return;
        }
        long sum = result.busyMicros().stream().mapToLong(Integer::longValue).sum();
        // A stage that has begun a step early has computed for longer than the step was away.
        long between = Math.max(0, (nowNanos - batch.sentNanos) / 1000 - sum);
        cost.learn(batch.tokens, result.busyMicros(), between, (batch.hasPart || batch.runsAhead()) && !batch.alone);
        speculation.learn(batch, result.busyMicros(), sum, between);
        batchBuilder.learn(batch, result.busyMicros(), sum + (batch.alone ? between : cost.betweenMicros()));
        if (batch.alone && batch.tokens == 1) {
            hops.add(between, stages + 1);
        }
        int depth = MicroBatch.depth(batch.slices);
        cost.tellSpeeds(
                new NodeSpeeds.Batch(batch.tokens, result.tokens().size(), depth), result.busyMicros(), nowNanos);
        load.add(batch.tokens, depth, batch.scores(), result.busyMicros());
    }

    private void failed(BatchFrame.StageFailed failure, long nowNanos) {
        Epoch now = epoch;
        if (now == null || !failure.epoch().equals(now) || state == State.DOWN) {
            return;
        }
        if (failure.code() == ErrorCode.LOST) {
            generations.news.add(new SchedulerEffect.Trouble(now, failure.message()));
            return;
        }
        MicroBatch batch = underWay.remove(failure.microBatch());
        if (batch == null) {
            return;
        }
        if (batch.isCanary()) {
            generations.news.add(new SchedulerEffect.Trouble(now, failure.message()));
            return;
        }
        results.failed(batch, failure, nowNanos + settings.stall().toNanos());
    }

    // ---------------------------------------------------------------------------------------------- dispatch

    private void schedule(long nowNanos) {
        Epoch now = epoch;
        if (now == null) {
            return;
        }
        generations.setAsideWhatDoesNotFit(nowNanos);
        admitted.admit();
        precedence.review(nowNanos);
        tellReleased(); // Preempted sequences must be released before they are sent again.
        announceNewcomers(now);
        int limit = batchBuilder.limit();
        int waiting = admitted.queue.size();
        speculation.extend(batchBuilder.share(limit), pages.getAsBoolean(), effects);
        while (stepsUnderWay() < limit && batchBuilder.next(limit) || batchBuilder.nextGuesses()) {
            tellReleased(); // This micro-batch may need the released pages.
            dispatch(now, nowNanos);
        }
        tellReleased();
        if (underWay.isEmpty() && admitted.queue.size() > waiting) {
            // A sequence has outgrown the pages, and no result will come to give the queue its turn.
            schedule(nowNanos);
        }
    }

    /** A GPU with the whole model begins the next step by itself, unless it knows of a prompt that will join it. */
    private void announceNewcomers(Epoch now) {
        for (Sequence sequence : admitted.active()) {
            boolean isNew = !sequence.told && sequence.leader == null && !sequence.putBack;
            if (isNew && stages == 1 && sequence.mayGoOut() && sequence.isRefilled() && batchBuilder.isOnDevices()) {
                tell(sequence, now);
            }
        }
    }

    /** Speculative micro-batches do not count: they are paced by time, and never delay a real token. */
    private int stepsUnderWay() {
        int steps = 0;
        for (MicroBatch batch : underWay.values()) {
            steps += batch.runsAhead() ? 0 : 1;
        }
        return steps;
    }

    /**
     * Sends the replay right behind the canary. A new stage may still be downloading its last layers, and its first
     * layers can do their share in the meantime.
     */
    private void refillAhead(long nowNanos) {
        Epoch now = epoch;
        while (now != null
                && underWay.size() < (batchBuilder.refillYields() ? MAX_AHEAD / 4 : MAX_AHEAD)
                && batchBuilder.nextRefill()) {
            dispatch(now, nowNanos);
        }
    }

    /** The positions that one sequence can have if it is alone. */
    public long room() {
        return generations.room();
    }

    private void dispatch(Epoch now, long nowNanos) {
        List<Slice> slices = batchBuilder.slices();
        long linkBytes = (long) traits.rowBytes() * (stages - 1);
        long patience = state == State.TRYING
                ? timeouts.untriedNanos(slices, linkBytes)
                : timeouts.nanos(slices, linkBytes, stages + underWay.size(), pages.getAsBoolean());
        MicroBatch batch = batchBuilder.batch(nextNumber++, nowNanos, patience);
        batch.alone = underWay.isEmpty();
        speculation.sent(batch);
        for (MicroBatch ahead : underWay.values()) {
            ahead.alone = false;
            if (ahead.deadlineNanos != Long.MAX_VALUE) { // A short step cannot overtake a long chunk.
                batch.deadlineNanos = Math.max(batch.deadlineNanos, ahead.deadlineNanos);
            }
        }
        underWay.put(batch.number, batch);
        for (int i = 0; i < slices.size(); i++) {
            Sequence sequence = batch.sequences.get(i);
            sequence.inFlight++;
            if (batch.refill != null) {
                sequence.refillDispatched = slices.get(i).end();
            } else {
                sequence.dispatched = slices.get(i).end();
                if (slices.get(i).sample()) {
                    tell(sequence, now);
                }
            }
        }
        frameBuilder.work(batch, now, stages, effects);
    }

    private void tell(Sequence sequence, Epoch now) {
        if (!sequence.told) {
            sequence.told = true;
            frameBuilder.tell(sequence, now, effects);
        }
    }

    /** @param somePages whether a stage pages experts, so that a step may wait for their holders */
    public void withPaging(BooleanSupplier somePages) {
        pages = somePages;
    }

    private void tellReleased() {
        frameBuilder.release(admitted.takeReleased(), nextNumber, effects);
    }
}
