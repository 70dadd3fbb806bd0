package shoal.codec.pipeline;

import shoal.codec.wire.BatchFrame;

import shoal.codec.wire.SessionToken;

import shoal.codec.wire.StopReason;

import shoal.codec.wire.GenerationFrame;

import static shoal.codec.base.Bounds.requireRange;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.BooleanSupplier;
import java.util.function.LongToIntFunction;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.Machine;
import shoal.codec.base.PictureSpan;
import shoal.codec.base.TimeLeft;
import shoal.codec.draft.Proposal;
import shoal.codec.draft.Proposer;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.Slice;
import shoal.codec.wire.TokenLogprob;

/**
 * Schedules all generations of one model over its pipeline, by continuous batching (iteration-level scheduling: Yu et
 * al., Orca, OSDI 2022). Ready tokens go out in micro-batches, enough of them to keep each stage busy.
 *
 * <p>The token ids kept here are the source of truth for each sequence. After a failover, a new stage is refilled from
 * them or from the previous stage's replay log, and each generation continues where it stopped.
 */
public final class Scheduler implements Machine<Scheduler.Input, Scheduler.Effect> {
    /** Asking again cannot help while the layers have no machine. */
    static final String NO_SUCCESSOR =
            "Switch that machine on, or let another one join; shoal status says what is missing.";

    /** The most generations for which {@link Effect.Guess} is emitted at a time. */
    public static final int MOST_GUESSED_SEQUENCES = SpeculativeDecoding.MOST_SEQUENCES;

    /** The session id of the canary, the token that tests a new pipeline. */
    private static final long CANARY = 0;

    /** A micro-batch is overdue after this multiple of its expected time. */
    private static final int PATIENCE = 16;

    /** This margin is added to each micro-batch's deadline. */
    private static final long LEAST_PATIENCE_NANOS = Duration.ofSeconds(2).toNanos();

    /** Rows may take as long as on a link of 4 Mbit/s. A link that carries nothing is found by its heartbeats. */
    private static final long SLOWEST_LINK_NANOS_PER_BYTE = 2_000;

    /** A stage gives up on an expert within this time, and its error says more than a missed deadline. */
    private static final long EXPERT_PATIENCE_NANOS = Duration.ofSeconds(20).toNanos();

    /**
     * Times may have been measured at position 0, so a deadline allows that time again for every this many positions.
     */
    private static final double DEPTH_OF_DOUBLING = 256;

    /** The most micro-batches that are sent before the canary has returned. */
    private static final int MAX_AHEAD = 32;

    /**
     * One generation.
     *
     * @param session a unique id other than 0
     * @param tokens the prompt, followed by the generated tokens if the answer is resumed here
     * @param promptSize how many of the tokens belong to the prompt
     * @param state the sampler's state for the next token
     * @param maxTokens the limit on generated tokens, including those of a resumed answer
     * @param endTokens ids that end the generation; they are not emitted
     * @param maxRecoveries how many failovers the generation survives
     * @param user the fairness key: generations of one user share the capacity that other users leave
     * @param scorePrompt whether {@link Effect.PromptRead} carries the log probabilities of the prompt's tokens
     * @param drafts whether speculative decoding is allowed
     * @param pictures the prompt's images, in order
     */
    public record Request(
            long session,
            List<Integer> tokens,
            int promptSize,
            SamplingState state,
            int maxTokens,
            Set<Integer> endTokens,
            Sampling sampling,
            int maxRecoveries,
            String user,
            boolean scorePrompt,
            boolean drafts,
            List<PictureSpan> pictures) {
        public Request {
            requireRange("prompt tokens", promptSize, 1, tokens.size());
            requireRange("tokens", tokens.size(), promptSize, BatchFrame.Activation.MAX_POSITION);
            requireRange("max tokens", maxTokens, 1 + tokens.size() - promptSize, GenerationFrame.Generate.MAX_TOKENS);
            if (session == CANARY) {
                throw new IllegalArgumentException("session is 0, allowed is any other number");
            }
            if (scorePrompt && tokens.size() > promptSize) {
                throw new IllegalArgumentException("a prompt can be scored only before its first token is generated");
            }
            tokens = List.copyOf(tokens);
            endTokens = Set.copyOf(endTokens);
            pictures = List.copyOf(pictures);
        }

        /** Creates a request without images. */
        public Request(
                long session,
                List<Integer> tokens,
                int promptSize,
                SamplingState state,
                int maxTokens,
                Set<Integer> endTokens,
                Sampling sampling,
                int maxRecoveries,
                String user,
                boolean scorePrompt,
                boolean drafts) {
            this(
                    session,
                    tokens,
                    promptSize,
                    state,
                    maxTokens,
                    endTokens,
                    sampling,
                    maxRecoveries,
                    user,
                    scorePrompt,
                    drafts,
                    List.of());
        }

        /** Creates a request that allows speculative decoding. */
        public Request(
                long session,
                List<Integer> tokens,
                int promptSize,
                SamplingState state,
                int maxTokens,
                Set<Integer> endTokens,
                Sampling sampling,
                int maxRecoveries,
                String user,
                boolean scorePrompt) {
            this(
                    session,
                    tokens,
                    promptSize,
                    state,
                    maxTokens,
                    endTokens,
                    sampling,
                    maxRecoveries,
                    user,
                    scorePrompt,
                    true);
        }

        /** Creates a request whose prompt is not scored. */
        public Request(
                long session,
                List<Integer> tokens,
                int promptSize,
                SamplingState state,
                int maxTokens,
                Set<Integer> endTokens,
                Sampling sampling,
                int maxRecoveries,
                String user) {
            this(session, tokens, promptSize, state, maxTokens, endTokens, sampling, maxRecoveries, user, false);
        }
    }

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

    /** A chunk that had its micro-batch to itself, and its time in each stage. */
    public record Chunk(int tokens, List<Integer> busyMicros) {}

    /**
     * How far the stages are with a prompt.
     *
     * @param lastChunk null until these stages have computed one
     * @param sparePositions that the stages have room for beside this sequence, if they drop the prefix cache
     * @param snapshots that the stages hold
     * @param landmarks where later prompts are likely to need snapshots
     */
    public record Prompt(
            Request request,
            int computed,
            int dispatched,
            @Nullable Chunk lastChunk,
            long sparePositions,
            boolean hasStates,
            List<Integer> snapshots,
            List<Integer> landmarks) {
        public boolean isAtRest() {
            return computed == dispatched;
        }
    }

    /** A prompt leaves an earlier one, of so many tokens, at this position. */
    public record Divergence(int position, int earlierTokens) {}

    /** An event. */
    public sealed interface Input {
        record Submit(Request request) implements Input {}

        /**
         * A request for which the stages must see every row. It uses no KV backups, and shares a prefix only with
         * other such requests.
         */
        record SubmitTranscribed(Request request) implements Input {}

        /** A request that other stages have accepted. If it is too long for these, it waits for stages with more room. */
        record TakeOver(Request request, boolean transcribed) implements Input {}

        /** The work on the next pipeline has made progress. */
        record Advanced() implements Input {}

        /** A stage is still at work on a micro-batch. */
        record Computing() implements Input {}

        /** The prefix cache may hold wrong values, and must be dropped. */
        record DropKept() implements Input {}

        /**
         * The stages are ready under a newer epoch.
         *
         * @param pages the KV pages that the stage with the least room can hold
         * @param fresh the stages that know nothing of earlier sequences
         * @param copies the KV backups that the fresh stages hold
         * @param tried whether a canary has just passed; otherwise one is sent before any new work
         */
        record Ready(
                Epoch epoch,
                int stages,
                int pages,
                Set<Integer> fresh,
                Map<Integer, CopiedPages> copies,
                boolean tried,
                StageTraits traits)
                implements Input {
            public Ready(
                    Epoch epoch,
                    int stages,
                    int pages,
                    Set<Integer> fresh,
                    Map<Integer, CopiedPages> copies,
                    boolean tried) {
                this(epoch, stages, pages, fresh, copies, tried, StageTraits.PLAIN);
            }
        }

        /** A stage, or the link to it, is gone. */
        record Lost(String message) implements Input {}

        record Done(BatchFrame.TokensSampled result) implements Input {}

        record Failed(BatchFrame.StageFailed failure) implements Input {}

        /** The experts of a sequence that a stage has set aside have come. */
        record Resume(long session) implements Input {}

        /** The client has all it needs, because a stop string appeared. */
        record Enough(long session) implements Input {}

        /** The client has gone. */
        record Cancel(long session) implements Input {}

        /** The answer to an {@link Effect.Guess}; it may be empty. @param firstPosition the number of tokens that were given */
        record Guessed(long session, int line, int firstPosition, List<Integer> tokens) implements Input {}

        /** The same answer from a driver that knows each token's source and confidence. */
        record Proposed(long session, int line, List<Proposal> proposals) implements Input {}

        /** The stages have been given the pages of these positions of a paused prompt. */
        record ReadElsewhere(long session, int from, int to) implements Input {}

        /** The prefix cache must leave room for so many positions. */
        record MakeRoom(int positions) implements Input {}

        record Tick() implements Input {}
    }

    /** An action for the driver. */
    public sealed interface Effect {
        /** Send work or sampling parameters to the first stage. */
        record Send(Frame frame) implements Effect {}

        /** Ask the stage that the frame names to replay its log. */
        record SendAgain(BatchFrame.Replay replay) implements Effect {}

        /** Send a release to every stage. */
        record Release(BatchFrame.Release release) implements Effect {}

        /**
         * Comes once, before a generation's first token, if its prompt is scored or {@link #reportingCacheHits} applies.
         *
         * @param cached first tokens of the prompt whose keys and values were reused
         * @param scores of each token of the prompt but the first, if they were asked for
         */
        record PromptRead(long session, int cached, List<SessionToken> scores) implements Effect {}

        /**
         * Ask for draft tokens, if {@link #withDraftModel} or {@link #draftingFrom} applies. The driver must answer with
         * {@link Input.Proposed} or {@link Input.Guessed}.
         *
         * @param line a tag that the answer repeats
         * @param sure how many of the tokens are verified
         * @param most how many tokens the draft model is to add; 0 to ask only for those that a grammar forces
         */
        record Guess(long session, int line, List<Integer> tokens, int sure, int most, Sampling sampling)
                implements Effect {}

        /** Deliver one more token to the client. */
        record Emit(long session, int token, float logProbability, List<TokenLogprob> top, SamplingState state)
                implements Effect {}

        record Finish(long session, StopReason reason) implements Effect {}

        record Fail(long session, ErrorCode code, String message) implements Effect {}

        /** Stages of this epoch are ready, and a token has passed all of them. */
        record Proven(Epoch epoch) implements Effect {}

        /** The stages of this epoch misbehave, so a new pipeline is needed. */
        record Trouble(Epoch epoch, String message) implements Effect {}
    }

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
    private final SchedulerLoadView workload;
    private final StageLoad load = new StageLoad();
    private final Map<Long, Sequence> sequences = new HashMap<>();
    private final Map<Integer, MicroBatch> underWay = new LinkedHashMap<>();

    private final OversizedSequences outgrown;

    /** Effects for the stages. They go first, because the stages are waiting. */
    private final List<Effect> effects = new ArrayList<>();

    /** Effects for the clients. */
    private final List<Effect> news = new ArrayList<>();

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
    private long replayed;
    private long takenUp;
    private long drafted;
    private long accepted;

    /**
     * @param pipeline the pipeline's id in frames
     * @param drafting a source of draft tokens
     */
    public Scheduler(long pipeline, Settings settings, Drafting drafting) {
        this.frameBuilder = new BatchFrameBuilder(pipeline);
        this.settings = settings;
        this.outgrown = new OversizedSequences(settings.stall());
        this.admitted = new AdmittedSequences(settings.maxActive(), settings.maxKept());
        this.speculation = new SpeculativeDecoding(admitted, cost, drafting);
        this.batchBuilder = new MicroBatchBuilder(admitted, cost, speculation);
        this.precedence = new FairSharePreemption(admitted);
        this.workload = new SchedulerLoadView(admitted, sequences, cost, this::sequenceOf);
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

    private Sequence sequenceOf(Request request) {
        var sequence = new Sequence(request);
        sequence.user = turns.apply(request.user());
        sequence.scope = scopes.apply(request.user());
        return sequence;
    }

    /** Asks for {@link Effect.Guess} wherever a draft model pays. */
    public Scheduler withDraftModel() {
        speculation.useModel(() -> true);
        return this;
    }

    /** Replaces the constructor's source, and asks for {@link Effect.Guess} under a grammar, and while there is a draft model. */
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
    public @Nullable Prompt prompt(long session) {
        return state == State.RUNNING && sequences.get(session) instanceof Sequence it && it.isInPrefill()
                ? new Prompt(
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

    /** A request that goes on where this session is; null if it is over. */
    public @Nullable Request asItStands(long session) {
        if (!(sequences.get(session) instanceof Sequence sequence)) {
            return null;
        }
        Request asked = sequence.request;
        return new Request(
                session,
                sequence.tokens(0, sequence.size()),
                asked.promptSize(),
                sequence.samplingState,
                asked.maxTokens(),
                asked.endTokens(),
                asked.sampling(),
                asked.maxRecoveries() - sequence.recoveries,
                asked.user(),
                false,
                asked.drafts(),
                asked.pictures());
    }

    /** Where a user's prompt leaves the most similar one in the prefix cache; null if it continues that, or there is none. */
    public @Nullable Divergence divergence(String user, List<Integer> prompt) {
        return admitted.divergence(sequenceOf(
                new Request(1, prompt, prompt.size(), SamplingState.START, 1, Set.of(), Sampling.GREEDY, 0, user)));
    }

    /** Returns the number of running and queued generations. */
    public int size() {
        return sequences.size();
    }

    /** The most positions that a generation has, or will soon have. */
    public int neededContext() {
        return admitted.active().stream()
                .mapToInt(Sequence::neededContext)
                .reduce(Math.max(admitted.queue.neededContext(), outgrown.neededContext()), Math::max);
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
        return outgrown.size();
    }

    /** What answers wait for though the stages stand, as a sentence without a full stop; empty if they do not. */
    public String awaited() {
        if (outgrown.size() > 0) {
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
        return drafted;
    }

    /** Returns how many draft tokens were accepted. */
    public long acceptedTokens() {
        return accepted;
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
    public int cachedFor(Request request) {
        return admitted.cachedFor(sequenceOf(request));
    }

    /** Returns how many positions were replayed after failovers. */
    public long replayedPositions() {
        return replayed;
    }

    /** Returns how many positions were restored from KV backups after failovers. */
    public long takenUpPositions() {
        return takenUp;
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
    public List<Effect> handle(Input input, long nowNanos) {
        effects.clear();
        news.clear();
        speculation.at(nowNanos);
        switch (input) {
            case Input.Submit(Request request) -> submit(request, false, false, nowNanos);
            case Input.SubmitTranscribed(Request request) -> submit(request, true, false, nowNanos);
            case Input.TakeOver(Request request, boolean transcribed) -> submit(request, transcribed, true, nowNanos);
            case Input.Advanced() -> advanced(nowNanos);
            case Input.Computing() -> computing(nowNanos);
            case Input.DropKept() -> admitted.dropKept(_ -> true);
            case Input.Ready ready -> ready(ready, nowNanos);
            case Input.Lost(String message) -> lost(message, nowNanos);
            case Input.Done(BatchFrame.TokensSampled result) -> done(result, nowNanos);
            case Input.Failed(BatchFrame.StageFailed failure) -> failed(failure, nowNanos);
            case Input.Resume(long session) -> {
                Sequence sequence = sequences.get(session);
                if (sequence != null) {
                    sequence.asideUntilNanos = 0;
                }
            }
            case Input.Enough(long session) -> {
                Sequence sequence = sequences.get(session);
                if (sequence != null) {
                    finish(sequence, StopReason.STOP);
                }
            }
            case Input.Cancel(long session) -> {
                Sequence sequence = sequences.get(session);
                if (sequence != null) {
                    sequence.whole = true; // A client that gave up often asks the same again.
                    fail(sequence, ErrorCode.CANCELLED, ErrorCode.CANCELLED.sentence());
                }
            }
            case Input.Guessed(long session, int line, int _, List<Integer> tokens) ->
                proposed(new Input.Proposed(
                        session,
                        line,
                        tokens.stream()
                                .map(token -> new Proposal(token, Proposal.Source.MODEL))
                                .toList()));
            case Input.Proposed answer -> proposed(answer);
            case Input.ReadElsewhere(long session, int from, int to) -> {
                if (state == State.RUNNING) {
                    admitted.connector.appended(session, from, to);
                }
            }
            case Input.MakeRoom(int positions) -> admitted.connector.makeRoom(positions);
            case Input.Tick() -> tick(nowNanos);
        }
        switch (state) {
            case DOWN -> {}
            case TRYING -> refillAhead(nowNanos);
            case RUNNING -> schedule(nowNanos);
        }
        effects.addAll(news);
        return effects;
    }

    @Override
    public long deadlineNanos() {
        long deadline = state == State.RUNNING || sequences.isEmpty() ? Long.MAX_VALUE : waitUntilNanos();
        for (MicroBatch batch : underWay.values()) {
            deadline = Math.min(deadline, batch.deadlineNanos);
        }
        for (Sequence sequence : admitted.active()) {
            deadline = sequence.asideUntilNanos == 0 ? deadline : Math.min(deadline, sequence.asideUntilNanos);
        }
        deadline = Math.min(deadline, outgrown.deadlineNanos());
        return Math.min(deadline, speculation.wakeNanos());
    }

    // ---------------------------------------------------------------------------------------- generations

    private void submit(Request request, boolean transcribed, boolean takenOver, long nowNanos) {

        if (sequences.isEmpty() && state != State.RUNNING) {
            waitFrom(nowNanos);
        }
        Sequence sequence = sequenceOf(request);
        sequence.transcribed = transcribed;
        sequence.isForgotten = workload.isForgotten(sequence.id());

        sequences.put(request.session(), sequence);
        sequence.hadMoreRoom = takenOver || epoch != null;
        if (!takenOver && epoch != null && refuseIfTooLong(sequence)) {
            return;
        }
        admitted.queue.add(sequence);
        if (state == State.RUNNING && admitted.queue.size() > settings.maxQueued()) {
            setAsideWhatDoesNotFit(nowNanos);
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
            fail(
                    sequence,
                    ErrorCode.BUSY,
                    "the queue is full: " + settings.maxQueued()
                            + " requests may wait beside those that run. Ask again later, or raise coordinator.queue");
        }
    }

    private void proposed(Input.Proposed answer) {
        if (sequences.get(answer.session()) instanceof Sequence sequence) {
            speculation.guessed(sequence, answer);
        }
    }

    private void finish(Sequence sequence, StopReason reason) {
        sequence.whole = true;
        end(sequence);
        news.add(new Effect.Finish(sequence.id(), reason));
    }

    private void fail(Sequence sequence, ErrorCode code, String message) {
        end(sequence);
        news.add(new Effect.Fail(sequence.id(), code, message));
    }

    private void end(Sequence sequence) {
        sequences.remove(sequence.id());
        outgrown.remove(sequence);
        admitted.end(sequence);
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
                fail(sequence, ErrorCode.LOST, message + ". Ask again.");
            }
        }
    }

    private void advanced(long nowNanos) {
        outgrown.advanced(nowNanos);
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

    private void ready(Input.Ready ready, long nowNanos) {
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

        admitted.pool.setCapacity(ready.pages(), ready.traits().rooms());

        for (Sequence sequence : outgrown.all()) {
            if (sequence.size() <= room()) {
                outgrown.remove(sequence);
                admitted.queue.add(sequence);
            }
        }
        takeOver(fresh, ready.copies());
        admitted.shrink();
        state = ready.tried() ? State.RUNNING : State.TRYING;
        tellReleased(); // The stages now reject earlier epochs, so their releases are safe.
        if (ready.tried()) {
            news.add(new Effect.Proven(ready.epoch()));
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
        while (outgrown.overdue(nowNanos) instanceof Sequence sequence) {
            giveUp(sequence);
        }
        Epoch now = epoch;
        if (state != State.RUNNING && nowNanos >= waitUntilNanos()) {
            String message = lost
                    + (state == State.DOWN ? ", and no machine took over" : ", and those that took over do not answer")
                    + " within " + settings.stall().toSeconds() + " s. "
                    + (state == State.DOWN ? NO_SUCCESSOR : "Ask again.");
            for (Sequence sequence : List.copyOf(sequences.values())) {
                fail(sequence, ErrorCode.LOST, message);
            }
        }
        for (MicroBatch batch : underWay.values()) {
            if (nowNanos >= batch.deadlineNanos && now != null) {
                batch.deadlineNanos = Long.MAX_VALUE;
                long millis = (nowNanos - batch.sentNanos) / 1_000_000;
                news.add(new Effect.Trouble(now, "a step did not come back within " + millis + " ms"));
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
            news.add(new Effect.Proven(result.epoch()));
            frameBuilder.release(List.of(CANARY), nextNumber, effects);
            return;
        }
        learn(batch, result, nowNanos);
        Map<Long, List<SessionToken>> sampled = new HashMap<>();
        for (SessionToken token : result.tokens()) {
            sampled.computeIfAbsent(token.session(), _ -> new ArrayList<>()).add(token);
        }
        for (int i = 0; i < batch.slices.size(); i++) {
            Sequence sequence = batch.sequences.get(i);
            Slice slice = batch.slices.get(i);
            sequence.inFlight--;
            if (batch.refill != null) {
                refilled(sequence, slice);
            } else if (batch.runsAhead()) {
                ranAhead(batch, result.tokens());
            } else {
                List<SessionToken> tokens = sampled.getOrDefault(slice.session(), List.of());

                computed(sequence, slice, tokens);
                speculation.guessedByBlock(sequence, result.guesses());
            }
            isBack(sequence);
        }
    }

    /** Takes a speculative slice's result, which counts only if all earlier drafts have returned and were accepted. */
    private void ranAhead(MicroBatch batch, List<SessionToken> tokens) {
        Sequence sequence = batch.sequences.getFirst();
        Slice slice = batch.slices.getFirst();
        if (!sequence.ahead.isBack(batch.line) || sequence.over) {
            drafted += slice.tokenCount();
        } else if (slice.firstPosition() != sequence.computed) {
            sequence.ahead.drop();
        } else {
            drafted++;
            accepted++;
            computed(sequence, slice, tokens);
        }
    }

    /**
     * Notes that one of the sequence's micro-batches has returned. Whatever was sent after a failed chunk is sent
     * again.
     */
    private void isBack(Sequence sequence) {
        if (sequence.inFlight == 0) {
            if (sequence.states > 0
                    && sequence.dispatched != sequence.computed
                    && !sequence.snapshots.has(sequence.computed)) {
                sequence.rewind();
            }
            sequence.dispatched = sequence.computed;
            sequence.refillDispatched = sequence.refilled;
            sequence.setBack = false;
        }
        admitted.settle(sequence);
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

    private void refilled(Sequence sequence, Slice slice) {
        if (sequence.isRefilled() || slice.firstPosition() != sequence.refilled) {
            return;
        }
        replayed += slice.tokenCount();
        takenUp += slice.copied() ? slice.firstPosition() : 0;
        sequence.refilled = slice.end();
        if (sequence.refilled >= sequence.computed) {
            sequence.refill(sequence.refill.subList(1, sequence.refill.size()));
        }
    }

    private void computed(Sequence sequence, Slice slice, List<SessionToken> tokens) {
        if (slice.firstPosition() != sequence.computed) {
            return; // An earlier chunk has failed.
        }
        if (slice.parent() != 0) {
            admitted.detach(sequence);
        }
        boolean scores = slice.scores(sequence.request.promptSize());
        if (scores && !sequence.over) {
            scored(sequence, slice, tokens);
        }
        if (sequence.over || !slice.sample() || scores) {
            sequence.computed = slice.end() - slice.drafted().size();
            admitted.computed(sequence);
            return;
        }
        int right = rightlyDrafted(sequence, slice, tokens);
        if (right < 0) {
            retry(sequence, ErrorCode.INTERNAL, "the last stage left out a token");
            return;
        }
        if (!slice.drafted().isEmpty()) {

            drafted += slice.drafted().size();
            accepted += right;
        }
        for (int i = 0; i <= right && !sequence.over; i++) {
            sequence.computed = slice.end() - slice.drafted().size() + i;
            admitted.computed(sequence);
            take(sequence, tokens.get(i));
        }
    }

    private void scored(Sequence sequence, Slice slice, List<SessionToken> scores) {
        boolean fit = scores.size() == slice.tokenCount();
        for (int i = 0; fit && i < scores.size(); i++) {
            int position = slice.firstPosition() + 1 + i;
            fit = scores.get(i).position() == position && scores.get(i).token() == sequence.token(position);
        }
        if (fit) {
            scores.forEach(sequence.scores::add);
        } else {
            fail(
                    sequence,
                    ErrorCode.MALFORMED,
                    "the node with the last layers has scored other tokens than the prompt's");
        }
    }

    /** Returns how many draft tokens the last stage confirmed, or -1 if the token after them is missing. */
    private static int rightlyDrafted(Sequence sequence, Slice slice, List<SessionToken> tokens) {
        for (int i = 0; i < tokens.size(); i++) {
            if (tokens.get(i).position() != sequence.size() + i) {
                return -1;
            }
            if (i == slice.drafted().size()
                    || tokens.get(i).token() != slice.drafted().get(i)) {
                return i;
            }
        }
        return -1;
    }

    private void take(Sequence sequence, SessionToken sampled) {
        if (sequence.generated() == 0 && (sequence.cached > 0 || sequence.request.scorePrompt())) {
            news.add(new Effect.PromptRead(sequence.id(), sequence.cached, sequence.scores.all()));
        }
        if (sequence.request.endTokens().contains(sampled.token())) {
            finish(sequence, StopReason.EOS);
            return;
        }
        sequence.add(sampled.token());
        sequence.samplingState = sampled.state();
        news.add(new Effect.Emit(
                sequence.id(), sampled.token(), sampled.logProbability(), sampled.top(), sampled.state()));
        // A context that memory limits can grow again with other stages. One that is shorter than the pages cannot.
        boolean isAtEnd = sequence.size() >= traits.contextLength()
                && traits.contextLength() <= room() - KvPagePool.PAGE_POSITIONS;
        if (sequence.generated() == sequence.request.maxTokens() || isAtEnd) {
            finish(sequence, StopReason.LENGTH);
        }
    }

    private void failed(BatchFrame.StageFailed failure, long nowNanos) {
        Epoch now = epoch;
        if (now == null || !failure.epoch().equals(now) || state == State.DOWN) {
            return;
        }
        if (failure.code() == ErrorCode.LOST) {
            news.add(new Effect.Trouble(now, failure.message()));
            return;
        }
        MicroBatch batch = underWay.remove(failure.microBatch());
        if (batch == null) {
            return;
        }
        if (batch.isCanary()) {
            news.add(new Effect.Trouble(now, failure.message()));
            return;
        }
        Set<Long> named = Set.copyOf(failure.sessions());
        boolean setsBack =
                failure.code() == ErrorCode.WAITING || batch.sequences.stream().anyMatch(sequence -> sequence.setBack);
        for (int i = 0; i < batch.slices.size(); i++) {
            Sequence sequence = batch.sequences.get(i);
            Slice slice = batch.slices.get(i);
            sequence.inFlight--;
            if (!batch.runsAhead() || sequence.ahead.isBack(batch.line)) {
                sequence.ahead.drop();
            }
            // A draft token may fail for a reason that the real token will not have.
            boolean followsSetback = sequence.setBack && failure.code() == ErrorCode.NOT_FOUND;
            sequence.setBack = setsBack;
            if (!sequence.over && !batch.runsAhead() && named.contains(slice.session()) && !followsSetback) {
                switch (failure.code()) {
                    case WAITING ->
                        sequence.asideUntilNanos = nowNanos + settings.stall().toNanos();
                    case NOT_FOUND, BUSY -> {
                        if (slice.copied()) {
                            sequence.withoutCopies(); // The whole log is replayed instead.
                        } else if (batch.refill != null) {
                            admitted.recompute(sequence); // The log is gone, so the token ids are sent again.
                        } else {
                            retry(sequence, failure.code(), failure.message());
                        }
                    }
                    default -> fail(sequence, failure.code(), failure.message());
                }
            }
            isBack(sequence);
        }
    }

    /** Restarts the sequence from its first token, unless it has used up its recoveries. */
    private void retry(Sequence sequence, ErrorCode code, String message) {
        if (++sequence.recoveries > sequence.request.maxRecoveries()) {
            fail(sequence, code, message);
        } else {
            sequence.wasRetried = true;
            admitted.recompute(sequence);
        }
    }

    // ---------------------------------------------------------------------------------------------- dispatch

    private void schedule(long nowNanos) {
        Epoch now = epoch;
        if (now == null) {
            return;
        }
        setAsideWhatDoesNotFit(nowNanos);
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
        return (long) admitted.pool.capacity() * KvPagePool.PAGE_POSITIONS;
    }

    /** One that was accepted for stages with more room runs as far as these hold it, since most answers end before their limit. */
    private void setAsideWhatDoesNotFit(long nowNanos) {
        for (Sequence next = admitted.queue.peek(); next != null; next = admitted.queue.peek()) {
            if (next.hadMoreRoom && next.size() > room()) {
                admitted.queue.remove(next);
                outgrown.add(next, nowNanos);
            } else if (next.hadMoreRoom || !refuseIfTooLong(next)) {
                return;
            }
        }
    }

    private boolean refuseIfTooLong(Sequence sequence) {
        long positions = (long) sequence.request.promptSize() + sequence.request.maxTokens();
        if (positions > room()) {
            fail(
                    sequence,
                    ErrorCode.CONTEXT,
                    "the request may take " + positions + " positions, the stages have room for " + room()
                            + ". Ask for fewer tokens, or give the nodes more compute.memoryBytes");
        }
        return sequence.over;
    }

    private void giveUp(Sequence sequence) {
        if (sequence.generated() > 0 && sequence.size() == room() + 1) {
            finish(sequence, StopReason.LENGTH); // It has filled the context, as any answer may.
        } else {
            fail(
                    sequence,
                    ErrorCode.CONTEXT,
                    "the machines that are left hold a context of " + room() + " tokens, and this conversation has "
                            + sequence.size() + ". Add a machine, or begin a shorter conversation");
        }
    }

    private void dispatch(Epoch now, long nowNanos) {
        List<Slice> slices = batchBuilder.slices();
        MicroBatch batch = batchBuilder.batch(nextNumber++, nowNanos, patienceNanos(slices));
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

    private long patienceNanos(List<Slice> slices) {
        long stall = settings.stall().toNanos();
        int tokens = slices.stream().mapToInt(Slice::tokenCount).sum();
        long onLinks = SLOWEST_LINK_NANOS_PER_BYTE * tokens * traits.rowBytes() * (stages - 1);
        if (!cost.isKnown() || state == State.TRYING) {
            return stall + onLinks;
        }
        double nanos = PATIENCE * 1000 * (cost.micros(tokens) * (stages + underWay.size()) + cost.betweenMicros());
        double forDepth = Math.min(stall, nanos * MicroBatch.depth(slices) / DEPTH_OF_DOUBLING);
        return LEAST_PATIENCE_NANOS
                + onLinks
                + (long) (nanos + forDepth)
                + (pages.getAsBoolean() ? EXPERT_PATIENCE_NANOS : 0);
    }

    /** @param somePages whether a stage pages experts, so that a step may wait for their holders */
    public void withPaging(BooleanSupplier somePages) {
        pages = somePages;
    }

    private void tellReleased() {
        frameBuilder.release(admitted.takeReleased(), nextNumber, effects);
    }
}
