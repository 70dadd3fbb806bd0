package shoal.core.scheduling;

import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.DraftedTokens;
import shoal.codec.wire.Slice;
import shoal.core.draft.DraftPolicy;
import shoal.core.draft.LinkCost;
import shoal.core.draft.Proposal;
import shoal.core.draft.Proposer;
import shoal.core.draft.StepCosts;

/** Applies the {@link DraftPolicy} to a scheduler's sequences: it puts the policy's questions to the driver, and drafts into slices. */
final class SpeculativeDecoding {
    /** The draft model keeps a context for each of them, and a GPU launches the draft block for each. More answers fill the steps by themselves. */
    static final int MOST_SEQUENCES = 4;
    /** A question goes to another thread and back, which a shorter step would notice. */
    private static final int LEAST_GRAMMAR_STEP_MICROS = 5000;
    /** A step waits for an answer for this multiple of its expected time, and a plain step's time. */
    private static final int PATIENCE = 3;
    /** Links count as full if plain steps occupy them for this share of a round trip. */
    private static final double FULL_LINKS = 0.5;

    private final AdmittedSequences admitted;
    private final PipelineCostModel cost;
    private final DraftPolicy policy = new DraftPolicy();
    private final DraftTimeBudget shares = new DraftTimeBudget(policy.costs());
    private final PipelinedSpeculation runAhead;
    private final LinkCost links = new LinkCost();
    /** The last micro-batch that went into an empty pipeline. It has waited for nothing but the links. */
    private @Nullable MicroBatch leading;

    private Proposer lookup;
    private BooleanSupplier hasModel = () -> false;
    private boolean asksGrammars;
    private StageTraits traits = StageTraits.PLAIN;
    private long nowNanos;
    private long wakeNanos = Long.MAX_VALUE;
    /** Whether a prompt or a refill wants the stages. Its tokens are all needed, so drafts leave the time to it. */
    private boolean isCrowded;
    /** A wrong token would fetch experts, evict others, and might fail for one that the answer never needs. */
    private boolean pagesExperts;

    SpeculativeDecoding(AdmittedSequences admitted, PipelineCostModel cost, Drafting drafting) {
        this.admitted = admitted;
        this.cost = cost;
        runAhead = new PipelinedSpeculation(cost, policy.costs());
        lookup = (text, size) -> {
            int[] next = drafting.draft(Arrays.copyOf(text, size), 1);
            return next.length == 0 ? null : new Proposal(next[0], Proposal.Source.OTHER);
        };
    }

    void useModel(BooleanSupplier isThere) {
        hasModel = isThere;
    }

    void useLookupAndGrammars(Proposer source) {
        lookup = source;
        asksGrammars = true;
    }

    void setTraits(StageTraits theirs) {
        traits = theirs;
        policy.costs().expectJump();
    }

    /** Begins a round of scheduling. */
    void at(long now) {
        nowNanos = now;
        wakeNanos = Long.MAX_VALUE;
    }

    /** When something that was put off in this round is due. */
    long wakeNanos() {
        return wakeNanos;
    }

    /** @param betweenMicros the rest of its round trip */
    void learn(MicroBatch batch, List<Integer> busyMicros, long allMicros, long betweenMicros) {
        if (batch == leading) {
            links.learn(batch.tokens, betweenMicros);
        }
        if (batch.hasPart) {
            if (batch.slices.getLast().sample()) {
                policy.costs().expectJump();
            }
        } else if (batch.slices.stream()
                .allMatch(slice -> slice.tokenCount() == 1 + slice.drafted().size())) {
            // The policy knows the links' time for one token, so what further ones add there counts as the step's own.
            long added = Math.round(links.addedMicros(batch.tokens));
            policy.learn(
                    batch.tokens,
                    batch.tokens > batch.slices.size(),
                    batch.slices.stream().mapToInt(Slice::guesses).sum(),
                    allMicros + added);
            runAhead.learn(Collections.max(busyMicros), allMicros);
        }
    }

    /** The share of a micro-batch's time that its steps would have taken without drafts. */
    double plainShare(MicroBatch batch) {
        return isFar()
                ? 1
                : (policy.costs().micros(batch.slices.size()) + cost.betweenMicros())
                        / (policy.costs().micros(batch.tokens) + cost.betweenMicros());
    }

    void sent(MicroBatch batch) {
        leading = batch.alone ? batch : leading;
        if (cost.isKnown() && batch.refill == null) {
            runAhead.sent(batch);
        }
    }

    /**
     * Extends the drafts that may go out next.
     *
     * @param share how many answers go in one micro-batch
     */
    void extend(int share, boolean pagesExperts, List<SchedulerEffect> to) {
        this.pagesExperts = pagesExperts;
        isCrowded = admitted.active().stream().anyMatch(sequence -> !sequence.isRefilled() || !sequence.decodes());
        shares.settle(
                admitted.active().stream()
                        .filter(Sequence::awaitsToken)
                        .map(sequence -> sequence.ahead)
                        .toList(),
                nowNanos);
        for (Sequence sequence : admitted.active()) {
            sequence.ahead.holdsStep = false;
            if (drafts(sequence)
                    && share < StepCosts.MOST_TOKENS / 2
                    && (sequence.isFree() || sequence.ahead.runsAhead)) {
                extend(sequence, Math.max(0, share - 1), to);
            }
        }
    }

    private void extend(Sequence sequence, int beside, List<SchedulerEffect> to) {
        DraftTokens ahead = sequence.ahead;
        int sent = Math.max(0, sequence.dispatched - sequence.size());
        if (ahead.hasNews && (ahead.asked == null || ahead.asked.version() != ahead.draft.version())) {
            ahead.draft.reconsider(sent);
        }
        ahead.hasNews = false;

        double idle = idleMicros(sequence);
        double plainMicros = policy.costs().micros(1) + cost.betweenMicros();
        boolean mayAsk =
                admitted.active().size() <= MOST_SEQUENCES && (ahead.asked == null || nowNanos < ahead.lateNanos);
        int most = Math.min(sequence.mostGuesses(), idle > 0 ? Slice.MAX_UNVERIFIED : longestDraft());
        DraftPolicy.Question question = policy.extend(
                ahead.draft,
                new DraftPolicy.Step(
                        Math.min(most, sent + shares.allowed(ahead, beside + 1, most)),
                        beside,
                        cost.betweenMicros(),
                        idle),
                new DraftPolicy.Sources(
                        lookup,
                        mayAsk && asksGrammars && hasGrammar(sequence) && plainMicros >= LEAST_GRAMMAR_STEP_MICROS,
                        mayAsk && hasModel.getAsBoolean()));
        if (question == null) {
            return;
        }
        if (ahead.asked == null) {
            ahead.asked = question;
            ahead.askedNanos = nowNanos;
            ahead.lateNanos = nowNanos + (long) (1000 * (PATIENCE * question.expectedMicros() + plainMicros));
            to.add(new SchedulerEffect.Draft(
                    sequence.id(),
                    question.version(),
                    sequence.tokens(0, sequence.size() + ahead.draft.size()),
                    sequence.size(),
                    question.asksModel() ? 1 : 0,
                    sequence.request.sampling()));
        }
        ahead.holdsStep = question.holdsStep()
                && ahead.draft.size() < longestDraft()
                && sequence.isFree()
                && isPutOff(ahead.lateNanos);
    }

    void guessed(Sequence sequence, SchedulerInput.Proposed answer) {
        DraftTokens ahead = sequence.ahead;
        if (ahead.asked instanceof DraftPolicy.Question question && question.version() == answer.line()) {
            ahead.asked = null;
            ahead.draftingMicros += ahead.holdsStep ? (nowNanos - ahead.askedNanos) / 1e3 : 0;
            ahead.hasNews = question.version() != ahead.draft.version();
            policy.answered(ahead.draft, question, answer.proposals(), (nowNanos - ahead.askedNanos) / 1e3, lookup);
        }
    }

    /** Takes what the draft block has drafted after the sequence's last token. */
    void guessedByBlock(Sequence sequence, List<DraftedTokens> ofBatch) {
        for (DraftedTokens guess : ofBatch) {
            if (guess.session() == sequence.id() && sequence.inFlight == 0) {
                sequence.ahead.draft.clear();
                policy.offer(
                        sequence.ahead.draft,
                        IntStream.range(0, guess.tokens().size())
                                .mapToObj(
                                        depth -> Proposal.ofBlock(guess.tokens().get(depth), depth))
                                .toList(),
                        lookup);
            }
        }
    }

    /** Adds the draft to one of so many decode steps in a micro-batch. @param beside the tokens of the others */
    Slice withDraft(Sequence sequence, Slice plain, int share, int beside, boolean isOnDevices) {
        DraftTokens ahead = sequence.ahead;
        boolean drafts = drafts(sequence) && plain.tokenCount() == 1;
        ahead.runsAhead = drafts && idleMicros(sequence) > 0;
        if (!drafts) {
            return plain;
        }
        int most = Math.clamp(Math.min(sequence.mostGuesses(), StepCosts.MOST_TOKENS / share - 1), 0, longestDraft());
        int length = policy.length(
                ahead.draft,
                new DraftPolicy.Step(shares.allowed(ahead, share, most), beside, cost.betweenMicros(), 0),
                share - 1);
        StepCosts costs = policy.costs();
        shares.charge(ahead, 0, length, costs.micros(share + length) - costs.micros(share));
        int depth = traits.draftBlock() && !ahead.runsAhead && (share <= MOST_SEQUENCES || !isOnDevices)
                ? policy.blockDepth(
                        ahead.draft,
                        new DraftPolicy.Step(
                                shares.allowed(ahead, share, Math.min(most, SnapshotPlan.MOST_DRAFTED)),
                                beside,
                                cost.betweenMicros(),
                                0))
                : 0;
        ahead.draftingMicros += costs.micros(share + length, depth) - costs.micros(share + length);
        int end = sequence.size() + length;
        return plain.withDraft(
                admitted.pool.grow(sequence.pages, end) ? sequence.tokens(sequence.size(), end) : List.of(), depth);
    }

    /** Returns the next slice of draft tokens after those in flight, or null if none should go now. */
    @Nullable Slice nextAhead(Sequence sequence) {
        int first = sequence.dispatched;
        int drafted = Math.min(sequence.ahead.draft.size(), Math.min(sequence.mostGuesses(), Slice.MAX_UNVERIFIED));
        int unsent = sequence.size() + drafted - first;
        if (!sequence.ahead.runsAhead
                || first < sequence.size()
                || unsent <= 0
                || idleMicros(sequence) == 0
                || !shares.allowsSlice(sequence.ahead)
                || isPutOff(runAhead.freeNanos())) {
            return null;
        }
        int end = first + runAhead.length(sequence, Math.min(unsent, longestDraft()), nowNanos);
        if (end == first || !admitted.pool.grow(sequence.pages, end)) {
            return null;
        }
        shares.charge(sequence.ahead, first - sequence.size(), end - first, runAhead.blockedMicros(end - first));
        return new Slice(
                sequence.id(),
                first,
                end - first,
                true,
                sequence.tokens(first + 1, end),
                0,
                false,
                List.of(),
                0,
                first - sequence.computed);
    }

    private boolean drafts(Sequence sequence) {
        return sequence.request.drafts()
                && !sequence.yields
                && !pagesExperts
                && cost.isKnown()
                && sequence.decodes()
                && sequence.isRefilled()
                && (!isCrowded || isFar())
                && !answersFillLinks()
                && (!traits.hasStrangers() || canHide(sequence));
    }

    /** Then a wrong token takes the place of another answer's, which a single step's time does not show. Wi-Fi carries one hop at a time. */
    private boolean answersFillLinks() {
        int answers = admitted.active().size();
        return answers > 1
                && answers * links.addedMicros(2) > FULL_LINKS * (policy.costs().micros(1) + cost.betweenMicros());
    }

    private int longestDraft() {
        return admitted.pool.hasStates() ? SnapshotPlan.MOST_DRAFTED : Slice.MAX_DRAFTED;
    }

    /** Whether the links take longer than the stages. */
    private boolean isFar() {
        return cost.betweenMicros() > policy.costs().micros(1);
    }

    /** A draft block cannot draft after hidden tokens. It gives way only to a draft model on slow links. */
    private double idleMicros(Sequence sequence) {
        boolean mayRunAhead = !isCrowded
                && canHide(sequence)
                && admitted.active().size() <= MOST_SEQUENCES
                && (!traits.draftBlock() || isFar() && hasModel.getAsBoolean());
        return mayRunAhead ? runAhead.idleMicros(admitted.active().size()) : 0;
    }

    /** A last stage keeps sampling after a hidden draft token that was wrong. A grammar could find no token there, and fail the whole micro-batch. */
    private boolean canHide(Sequence sequence) {
        return !hasGrammar(sequence);
    }

    private static boolean hasGrammar(Sequence sequence) {
        return !sequence.request.sampling().grammar().isEmpty();
    }

    private boolean isPutOff(long untilNanos) {
        if (nowNanos < untilNanos) {
            wakeNanos = Math.min(wakeNanos, untilNanos);
        }
        return nowNanos < untilNanos;
    }
}
