package shoal.core.scheduling;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.LongToIntFunction;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.PictureSpan;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.Slice;
import shoal.core.placement.PipelineSpeed;

/**
 * Forms micro-batches of similar length from the ready work. Decode tokens come first, divided evenly among the
 * micro-batches. A chunk of one prompt goes beside them, and {@link PrefillChunkSizer} keeps it short enough that the step
 * takes less than twice as long. A sequence is in one micro-batch at a time, except for prompt chunks and for drafts
 * that {@link PipelinedSpeculation run ahead}.
 */
final class MicroBatchBuilder {
    /** The chunk size before any time has been measured. */
    private static final int FIRST_CHUNK = 64;

    private static final int LEAST_CHUNK = 16;
    static final int MOST_CHUNK = 256;

    /** A GPU needs so many tokens to fill its cores. As in llama.cpp, a lone prompt's chunks keep this length at any depth. */
    private static final int DEVICE_CHUNK = 512;

    /** A GPU's chunk may take so long. It has several passes then, and the host prepares each while the one before it computes. */
    private static final double DEVICE_CHUNK_MICROS = 250_000;

    /** A pause between two chunks is negligible if a chunk takes this many times as long. */
    private static final int NEGLIGIBLE = 100;

    /** A refill of more positions takes turns with other work. */
    private static final int LONG_REFILL = 8 * MOST_CHUNK;

    /** Answers that are too short to be measured delay a prompt by at most this many steps. */
    private static final int MOST_UNMEASURED = 4;
    /** A prompt with at most so many tokens to compute is a short question, which goes before other prompts. */
    private static final int QUESTION = 64;
    /** Each decode step allows so many tokens of such questions, so that a stream of them starves no other request. */
    private static final int QUESTION_TOKENS_A_STEP = 2;

    /** A pipeline counts as several machines if they can work on so many micro-batches side by side. */
    private static final double LEAST_PARALLELISM = 1.67;

    /** A backlog of short prompts is spread over so many micro-batches for each machine, so that their lengths change slowly. */
    private static final int ROUNDS_OF_BACKLOG = 4;

    private static final int MOST_QUESTION_CREDIT = 2 * QUESTION;

    private final AdmittedSequences admitted;
    private final PipelineCostModel cost;
    private final SpeculativeDecoding speculation;
    private final StateSnapshotScheduler snapshots;

    private StageTraits traits = StageTraits.PLAIN;

    /** Tokens that the frame of this micro-batch still has room for. */
    private int room;

    private final List<Slice> slices = new ArrayList<>();
    private final List<Sequence> sequences = new ArrayList<>();
    private @Nullable FailedOverStageRange refill;
    private int stages = 1;
    private long turn;
    private LongToIntFunction bounds = _ -> Integer.MAX_VALUE;
    private BooleanSupplier mayGrow = () -> false;
    private BooleanSupplier usesDevices = () -> false;
    private PrefillChunkTuner growth = new PrefillChunkTuner();
    private boolean hasPart;
    private double stepMicros;

    private int unmeasured;
    private int questionCredit = MOST_QUESTION_CREDIT;
    private boolean refillYields;

    /** The time of the last chunk that had a micro-batch to itself. */
    private long partMicros = Long.MAX_VALUE;

    MicroBatchBuilder(AdmittedSequences admitted, PipelineCostModel cost, SpeculativeDecoding speculation) {
        this.speculation = speculation;
        this.admitted = admitted;
        this.cost = cost;

        this.snapshots = new StateSnapshotScheduler(admitted);
    }

    void setStages(int count, StageTraits theirs) {
        traits = theirs;
        speculation.setTraits(theirs);
        stages = count;
        growth = new PrefillChunkTuner();
    }

    void pauseAt(LongToIntFunction positions) {
        bounds = positions;
    }

    void growIf(BooleanSupplier mayPay) {
        mayGrow = mayPay;
    }

    void onDevicesIf(BooleanSupplier isSo) {
        usesDevices = isSo;
    }

    boolean isOnDevices() {
        return usesDevices.getAsBoolean();
    }

    List<Slice> slices() {
        return List.copyOf(slices);
    }

    /** Builds the micro-batch from the slices that were chosen last. */
    MicroBatch batch(int number, long nowNanos, long patienceNanos) {
        var batch = new MicroBatch(number, slices(), List.copyOf(sequences), refill, nowNanos, patienceNanos);
        batch.hasPart = hasPart;
        batch.line = sequences.getFirst().ahead.line;
        batch.shown = IntStream.range(0, slices.size())
                .mapToObj(i -> traits.hasStrangers() || sequences.get(i).ahead.runsAhead
                        ? slices.get(i).hidden()
                        : slices.get(i))
                .toList();
        batch.stepMicros = stepMicros;
        return batch;
    }

    /** @param micros its time through all stages, without waiting for other micro-batches */
    void learn(MicroBatch batch, List<Integer> busyMicros, double micros) {
        if (batch.runsAhead()) {
            return;
        }
        if (!batch.hasPart) {
            double plain = micros * speculation.plainShare(batch);
            batch.sequences.forEach(sequence -> sequence.step.measured(plain));
            return;
        }
        PrefillChunkSizer sizing = batch.sequences.getLast().sizing;
        int tokens = batch.slices.getLast().tokenCount();
        if (crowdedSpeed() instanceof PipelineSpeed speed) {
            sizing.tookInCrowd(
                    speed, batch.slices.stream().mapToInt(Slice::tokenCount).sum(), micros);
        }
        if (batch.slices.size() == 1 && batch.stepMicros == 0) {
            int slowest = Collections.max(busyMicros);
            sizing.tookAlone(tokens, slowest);
            growth.took(batch.sequences.getLast().id(), tokens, slowest);
            if (tokens > LEAST_CHUNK) {
                batch.sequences.getLast().lastChunk = new PrefillProgress.Chunk(tokens, busyMicros);
            }
            partMicros = tokens > LEAST_CHUNK ? slowest : partMicros;
        } else if (batch.stepMicros > 0) {
            sizing.tookBeside(tokens, micros - batch.stepMicros);
            batch.sequences.forEach(sequence -> sequence.step.sharedWithPart());
        }
    }

    /**
     * Returns how many micro-batches should be in flight: one per machine, plus one if the links take longer than another
     * micro-batch, or if only prompts are running. A single stage gets a second chunk only if that saves time, because
     * a new request would wait for both.
     */
    int limit() {
        int machines = cost.machines(stages);
        boolean oneMore = decoding() == 0
                ? stages > 1 || partMicros < NEGLIGIBLE * cost.betweenMicros()
                : cost.isKnown() && cost.fixedMicros() < cost.betweenMicros();
        return oneMore ? machines + 1 : machines;
    }

    /** Sequences whose next token is awaited. */
    private int decoding() {
        int count = 0;
        for (Sequence sequence : admitted.active()) {
            if (sequence.awaitsToken()) {
                count++;
            }
        }
        return count;
    }

    /**
     * Chooses slices that refill the stages after a failover.
     *
     * @return false if there is nothing to refill
     */
    boolean nextRefill() {
        clear();
        return fillUp();
    }

    /** Whether the last micro-batch was part of a refill so long that others should not queue behind all of it. */
    boolean refillYields() {
        return refillYields;
    }

    private void clear() {
        slices.clear();
        room = traits.mostTokens();
        sequences.clear();
        refill = null;
        hasPart = false;
        stepMicros = 0;
    }

    /**
     * Chooses the slices of the next micro-batch.
     *
     * @return false if nothing is ready
     */
    boolean next(int limit) {
        return refillYields ? nextWork(limit) || nextRefill() : nextRefill() || nextWork(limit);
    }

    /**
     * Chooses further draft tokens behind those in flight. A prompt or a refill takes priority.
     *
     * @return false if there are none
     */
    boolean nextGuesses() {
        clear();

        for (Sequence sequence : inTurn()) {
            Slice guesses = speculation.nextAhead(sequence);
            Slice listed = guesses == null ? null : snapshots.forGuesses(sequence, guesses);
            if (listed != null) {
                sequence.ahead.live++;
                add(sequence, listed);
                return true;
            }
        }
        return false;
    }

    private boolean nextWork(int limit) {
        clear();
        refillYields = false;
        int decoding = decoding();
        decode(share(limit));
        expectStep();
        if (!slices.isEmpty()) {
            questionCredit = Math.min(MOST_QUESTION_CREDIT, questionCredit + QUESTION_TOKENS_A_STEP);
        }
        prefill(
                slices.isEmpty()
                        ? decoding()
                        : decoding); // The only answer may just have been preempted for want of a page.
        return !slices.isEmpty();
    }

    /** How many answers go in each of so many micro-batches. */
    int share(int limit) {
        return Math.min(Math.ceilDiv(decoding(), limit), Slice.MAX_SLICES - 1);
    }

    private void add(Sequence sequence, Slice slice) {
        slices.add(slice);
        room -= slice.tokenCount();
        sequences.add(sequence);
        sequence.turn = ++turn;
    }

    private List<Sequence> inTurn() {
        var ready = new ArrayList<Sequence>();
        for (Sequence sequence : admitted.active()) {
            if (!sequence.putBack && sequence.isRefilled() && sequence.mayGoOut()) {
                ready.add(sequence);
            }
        }
        ready.sort(Comparator.comparingLong(sequence -> sequence.turn));
        return ready;
    }

    private void decode(int share) {
        List<Sequence> ready = inTurn();
        boolean isOnDevices = traits.draftBlock() && isOnDevices();
        if (share > 1 && ready.stream().anyMatch(sequence -> sequence.ahead.holdsStep)) {
            return; // A step without it would read all weights once more.
        }
        for (Sequence sequence : ready) {
            if (slices.size() == share || room < Sequence.MOST_CATCH_UP) {
                return;
            }
            boolean isReady = sequence.isFree() && sequence.decodes() && !sequence.ahead.holdsStep;
            if (isReady && sequence.active && !sequence.putBack && admitted.grow(sequence)) {
                Slice plain = slice(sequence, sequence.size() - sequence.computed);
                int beside = traits.mostTokens() - room + share - 1 - slices.size();
                add(
                        sequence,
                        snapshots.forWork(
                                sequence, speculation.withDraft(sequence, plain, share, beside, isOnDevices)));
            }
        }
        // A sequence that was preempted to make room may already have been chosen.
        for (int i = slices.size() - 1; i >= 0; i--) {
            if (!sequences.get(i).active) {
                slices.remove(i);
                sequences.remove(i);
            }
        }
    }

    /** Adds a chunk of the prompt whose turn it is. Users take turns, and so do the prompts of each. */
    private void prefill(int decoding) {
        List<Sequence> ready = inTurn();
        var lastPart = new HashMap<String, Long>();
        ready.forEach(sequence -> lastPart.merge(sequence.user, sequence.partTurn, Math::max));
        ready.sort(Comparator.comparingInt(
                        (Sequence sequence) -> isUrgent(sequence) ? sequence.unsent() : Integer.MAX_VALUE)
                .thenComparing(sequence -> !sequence.precedes)
                .thenComparing(sequence -> !isQuestion(sequence))
                .thenComparingLong(sequence -> lastPart.getOrDefault(sequence.user, 0L)));
        if (prefillInBulk(ready)) {
            return;
        }
        boolean answering = decoding > 0 || ready.stream().anyMatch(Sequence::decodesSoon);
        for (Sequence sequence : ready) {
            boolean isQuestion = isQuestion(sequence);
            int tokens = sequence.unsent() == 0 || isQuestion && goesWhole()
                    ? sequence.unsent()
                    : answering && !isUrgent(sequence) ? beside(sequence) : alone(sequence);
            tokens = Math.min(tokens, unpaused(sequence));
            if (tokens > 0 && room > 0) {
                add(sequence, snapshots.forWork(sequence, slice(sequence, Math.min(tokens, room))));
                sequence.partTurn = turn;
                hasPart = true;
                questionCredit = Math.min(
                        MOST_QUESTION_CREDIT, questionCredit + (isQuestion ? -tokens : answering ? 0 : tokens));
                return;
            }
        }
    }

    private boolean isQuestion(Sequence prompt) {
        return prompt.size() - prompt.cached <= QUESTION && prompt.unsent() <= questionCredit;
    }

    /** In small chunks a question would wait for a dozen steps. Beside answers alone it does so, since one long step misleads their drafting. */
    private boolean goesWhole() {
        return admitted.active().stream().anyMatch(other -> other.unsent() > QUESTION);
    }

    /** The tokens of a prompt that may go out now. A fork never waits, since its parent would move on and drop the snapshot. */
    private int unpaused(Sequence prompt) {
        int tokens = bounds.applyAsInt(prompt.id()) - prompt.dispatched;
        return prompt.parent != null && prompt.inFlight == 0 ? Math.max(tokens, LEAST_CHUNK) : tokens;
    }

    /**
     * While one user has many requests and nobody else has any, their short prompts go whole, several in a micro-batch. In small chunks
     * they would feed only a few answers at a time, and each step would read all weights for those few.
     */
    private boolean prefillInBulk(List<Sequence> ready) {
        if (admitted.active().size() < QueueLimits.CROWD || !admitted.queue.hasOneUser()) {
            return false;
        }
        int left = Math.max(fastChunk(), MOST_CHUNK / cost.machines(stages));
        List<Sequence> prompts = ready.stream()
                .filter(sequence -> sequence.unsent() > 0 && !sequences.contains(sequence))
                .toList();
        if (crowdedSpeed() instanceof PipelineSpeed speed) {
            return !prompts.isEmpty() && isShort(prompts.getFirst()) && prefillEvenly(prompts, speed, left);
        }
        for (Sequence sequence : prompts) {
            if (!isShort(sequence) || hasPart && sequence.unsent() > left) {
                break; // The prompt keeps its turn.
            }
            left -= addInBulk(sequence, sequence.unsent());
        }
        return hasPart;
    }

    /** Several machines would wait behind a whole prompt, so their micro-batches each get an equal part of the short prompts. */
    private boolean prefillEvenly(List<Sequence> prompts, PipelineSpeed speed, int most) {
        List<Sequence> all = prompts.stream()
                .filter(this::isShort)
                .sorted(Comparator.comparingInt(Sequence::unsent))
                .toList();
        int backlog = all.stream().mapToInt(Sequence::unsent).sum();
        int left = Math.max(
                all.getFirst().sizing.inCrowd(speed, sequences.size()),
                Math.min(most, backlog / (ROUNDS_OF_BACKLOG * cost.machines(stages))));
        for (Sequence sequence : all) {
            if (left > 0 && isShort(sequence)) {
                left -= addInBulk(sequence, Math.min(left, sequence.unsent()));
            } else {
                sequence.turn = ++turn; // A long prompt has the next turn.
            }
        }
        return true;
    }

    /** Whether all that is left of a prompt could join this micro-batch. */
    private boolean isShort(Sequence prompt) {
        return prompt.unsent() <= Math.min(MOST_CHUNK, Math.min(room, unpaused(prompt)))
                && slices.size() < Slice.MAX_SLICES
                && prompt.scores.areComplete()
                && prompt.request.pictures().isEmpty();
    }

    private int addInBulk(Sequence prompt, int tokens) {
        add(prompt, snapshots.forWork(prompt, slice(prompt, tokens)));
        prompt.partTurn = turn;
        hasPart = true;
        stepMicros = 0; // The time of this micro-batch tells nothing about one chunk.
        return tokens;
    }

    /** A resumed answer's client waits in mid-sentence. So it goes first, like a refill, unless it is so long that others should not queue behind it. */
    private static boolean isUrgent(Sequence sequence) {
        return sequence.isResuming() && sequence.unsent() <= LONG_REFILL;
    }

    private static Slice slice(Sequence sequence, int most) {
        int from = sequence.dispatched;
        int to = PictureSpan.batchEnd(sequence.request.pictures(), from, Math.min(sequence.size(), from + most));
        boolean sample = to == sequence.size();
        if (!sequence.scores.areComplete()) {
            int known = sequence.scores.size();
            sample = from >= known;
            to = Math.min(to, sample ? from + Math.min(sequence.unsent(), PromptLogprobs.MOST_PART) : known);
        }
        Sequence parent = sequence.parent;
        long begunFrom = parent != null && sequence.inFlight == 0 ? parent.id() : 0;
        return new Slice(sequence.id(), from, to - from, sample, List.of(), begunFrom);
    }

    /** Returns the chunk size while other sequences decode, or 0 if the prompt skips this micro-batch. */
    private int beside(Sequence prompt) {
        if (prompt.size() <= LEAST_CHUNK) {
            return LEAST_CHUNK; // It delays one step, and cutting it up would delay several.
        }
        if (crowdedSpeed() instanceof PipelineSpeed speed) {
            stepMicros = 0; // No decode step goes alone to be measured.
            return prompt.sizing.inCrowd(speed, sequences.size());
        }
        if (sequences.isEmpty()) {
            return 0; // A micro-batch of its own would read all weights once more.
        }
        if (stepMicros > 0) {
            return prompt.sizing.beside(stepMicros, sequences.size());
        }
        return unmeasured % MOST_UNMEASURED == 0 ? sequences.size() : 0;
    }

    /** The pipeline's speed, if so many requests share several machines that throughput counts for more than short steps; else null. */
    private @Nullable PipelineSpeed crowdedSpeed() {
        PipelineSpeed speed = admitted.active().size() >= QueueLimits.CROWD || cost.isSwarmCrowded.getAsBoolean()
                ? cost.speed()
                : null;
        return speed != null && speed.parallelism() >= LEAST_PARALLELISM ? speed : null;
    }

    /** Looks up the time of the chosen decode steps. If none is known, they go without a chunk and are measured. */
    private void expectStep() {
        double sum = 0;
        int known = 0;
        for (Sequence answer : sequences) {
            if (answer.step.isKnown()) {
                sum += answer.step.micros();
                known++;
            }
        }
        if (known > 0) {
            stepMicros = sum / known;
            unmeasured = 0;
        } else if (!sequences.isEmpty()) {
            unmeasured++;
        }
    }

    /** Returns the chunk size while no sequence decodes. */
    private int alone(Sequence prompt) {
        boolean isOnDevices = usesDevices.getAsBoolean();
        if (prompt.scores.areComplete() && fastChunk() > DEVICE_CHUNK) {
            return fastChunk();
        }
        boolean mayBeLong = (isOnDevices || mayGrow.getAsBoolean())
                && admitted.active().size() == admitted.followers() + 1
                && admitted.queue.size() == 0
                && prompt.scores.areComplete();
        // Several stages work side by side only on several chunks.
        int share = (prompt.size() - prompt.cached) / (stages == 1 ? 1 : 2 * stages) / MOST_CHUNK * MOST_CHUNK;
        if (isOnDevices && stages == 1) {
            share = Math.max(share, DEVICE_CHUNK);
        }
        if (mayBeLong && share > MOST_CHUNK) {
            return Math.min(growth.next(prompt.id(), isOnDevices ? DEVICE_CHUNK : MOST_CHUNK), share);
        }
        if (!cost.isKnown()) {
            return FIRST_CHUNK;
        }
        int most = mayBeLong && isOnDevices ? MOST_CHUNK : prompt.sizing.alone();
        return stages == 1 || most < MOST_CHUNK || !prompt.scores.areComplete() ? most : prompt.nextPart(this::parts);
    }

    /** The longest chunk that a GPU with the whole model computes in {@link #DEVICE_CHUNK_MICROS}; 0 without one, or if it is too slow. */
    private int fastChunk() {
        int tokens = stages == 1 && cost.isKnown() && isOnDevices() ? BatchHead.MAX_TOKENS : 0;
        while (tokens > 0 && cost.micros(tokens) > DEVICE_CHUNK_MICROS) {
            tokens -= DEVICE_CHUNK;
        }
        return tokens;
    }

    private int[] parts(int tokens) {
        return PrefillChunker.cut(tokens, cost.stages(), LEAST_CHUNK, MOST_CHUNK);
    }

    /**
     * Chooses the positions that new stages lack, from all sequences that lack them in the same stages. Short sequences
     * go first.
     */
    private boolean fillUp() {
        var lacking = new ArrayList<Sequence>();
        for (Sequence sequence : admitted.active()) {
            if (!sequence.putBack
                    && sequence.mayGoOut()
                    && !sequence.isRefilled()
                    && sequence.refillDispatched != sequence.refillEnd()) {
                lacking.add(sequence);
            }
        }
        lacking.sort(Comparator.comparingInt(sequence -> sequence.computed - sequence.refillDispatched));
        room = Math.min(room, MOST_CHUNK);
        for (Sequence sequence : lacking) {
            FailedOverStageRange group = sequence.refill.getFirst();
            if (refill != null && !refill.equals(group)) {
                continue;
            }
            refill = group;
            int count = Math.min(sequence.refillEnd() - sequence.refillDispatched, room);
            add(sequence, StateSnapshotScheduler.forRefill(sequence, refilling(sequence, count)));
            refillYields = sequence.computed - sequence.fromCopies() > LONG_REFILL;
            if (room <= 0 || slices.size() == Slice.MAX_SLICES) {
                break;
            }
        }
        return !slices.isEmpty();
    }

    /** The first slice of a refill makes the stages restore their KV backups. */
    private static Slice refilling(Sequence sequence, int count) {
        int from = sequence.refillDispatched;
        boolean copied = from > 0 && from == sequence.fromCopies();
        int to = PictureSpan.batchEnd(sequence.request.pictures(), from, from + count);
        return new Slice(sequence.id(), from, to - from, false, List.of(), 0, copied);
    }
}
