package shoal.core.draft;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.core.draft.Draft.Bet;
import shoal.core.draft.Proposal.Source;

/**
 * Chooses the source of each draft token, and how many are verified, for the most expected tokens a second (ADR 58). One policy serves
 * all sequences of a model, in one process or in a swarm. It has no clock and runs no model: its caller answers each {@link Question}.
 */
public final class DraftPolicy {
    /** A draft model sees at most so many last tokens, which bounds its time and memory. Lookup sees them all. */
    public static final int MODEL_WINDOW = 1024;

    /** No token is drafted after one that is reached with a smaller chance. */
    private static final double LEAST_CHANCE = 0.03;
    /** A longer draft must gain this factor, so that noise does not pass for a gain. */
    private static final double MARGIN = 1.02;
    /** The grammar is asked where it would add at least this chance of a token. */
    private static final double GRAMMAR_GAIN = 0.1;
    /** Drafting beside the stages may take their cores, so this share of its time counts. */
    private static final double CONTENTION = 0.5;
    /** Once in so many steps a draft is longer than seems best, and once in twice as many there is none, to measure those sizes. */
    private static final int PROBE_STEPS = 32;

    /** A draft block below this chance is tried only once in so many steps, since each try changes a GPU's graphs. */
    private static final double POOR_BLOCK_CHANCE = 0.1;

    private static final int POOR_BLOCK_STEPS = 512;

    private final StepCosts costs = new StepCosts();
    private final DraftAcceptanceStats acceptance = new DraftAcceptanceStats();
    private final DraftModelBudget model = new DraftModelBudget();
    private long steps;
    private int sincePlain;

    /**
     * The step that a draft is for.
     *
     * @param most draft tokens that there is room for
     * @param beside tokens of other sequences in it
     * @param linkMicros what it spends between the stages
     * @param idleMicros how long the slowest stage waits during it, if further drafts can follow it meanwhile; otherwise 0
     */
    public record Step(int most, int beside, double linkMicros, double idleMicros) {
        /** In one process. */
        public static Step alone(int most) {
            return new Step(most, 0, 0, 0);
        }
    }

    /** The sources that can be asked now. */
    public record Sources(Proposer lookup, boolean grammar, boolean model) {}

    /**
     * Asks for the tokens that the grammar forces after the draft, if there is a grammar.
     *
     * @param modelWork above 0 if the draft model is to give one token where none is forced
     * @param holdsStep whether the step should wait for the answer
     */
    public record Question(int version, double modelWork, double expectedMicros, boolean holdsStep) {
        public boolean asksModel() {
            return modelWork > 0;
        }
    }

    /** Where a draft model's window begins. It moves by half its length at a time, since each move has it prefilled again. */
    public static int windowStart(int tokens, int window) {
        return Math.max(0, tokens / (window / 2) - 1) * (window / 2);
    }

    public StepCosts costs() {
        return costs;
    }

    /** Learns from a decode step. @param micros what the stages computed, the draft block included */
    public void learn(int tokens, boolean hadDrafts, int blockDepth, double micros) {
        if (tokens <= StepCosts.MOST_TOKENS) {
            costs.learn(tokens, blockDepth, micros);
            model.earn(costs.micros(1));
            steps++;
            sincePlain = hadDrafts ? sincePlain + 1 : 0;
        }
    }

    /** Lengthens a draft by lookup, until it is complete (null) or a dearer source should be asked. */
    public @Nullable Question extend(Draft draft, Step step, Sources sources) {
        // One token more than can be sent is graded by the token that the step adds.
        while (!draft.complete && draft.size() <= step.most() && draft.chance(draft.size()) >= LEAST_CHANCE) {
            Proposal found = draft.ask(sources.lookup());
            Bet bet = found == null ? null : new Bet(found.token(), acceptance.of(draft, found, null));
            if (!draft.askedInVain
                    && draft.size() < step.most()
                    && !measuresPlain()
                    && question(
                                    draft,
                                    step,
                                    sources,
                                    bet == null ? 0 : bet.chance().value())
                            instanceof Question next) {
                return next;
            }
            if (bet == null) {
                break;
            }
            draft.add(bet, false, List.of(bet, new Bet(bet.token(), draft.copying)));
        }
        draft.complete = true;
        return null;
    }

    private @Nullable Question question(Draft draft, Step step, Sources sources, double byLookup) {
        double reached = draft.chance(draft.size());
        if (sources.model()) {
            model.meet(draft);
            double alone = acceptance.overall(draft, Source.MODEL, 0).value();
            // Where lookup fails, the model mostly finds the token hard too.
            double byModel = Math.max(alone, byLookup + (1 - byLookup) * alone / 2);
            double saved = step.idleMicros() > 0
                    ? reached * (byModel - byLookup) * step.idleMicros() - CONTENTION * model.tokenMicros()
                    : savedMicros(draft, step, reached * byLookup, reached * byModel);
            if (saved > 0
                    ? model.affords(draft, saved)
                    : draft.size() == 0 && !draft.isCopying() && model.tries(draft, micros(step, 0))) {
                double work = DraftModelBudget.work(draft);
                double expected = work * model.tokenMicros();
                return new Question(
                        draft.version(),
                        work,
                        expected,
                        step.idleMicros() == 0 || isWorthWaiting(draft, step, reached * byModel, expected));
            }
        }
        return sources.grammar() && reached * (1 - byLookup) >= GRAMMAR_GAIN
                ? new Question(draft.version(), 0, 0, true)
                : null;
    }

    /** What one more token of the draft model saves over the best step without it. */
    private double savedMicros(Draft draft, Step step, double byLookup, double byModel) {
        double worth = tokenWorthMicros(draft, step);
        double verifying = micros(step, draft.size() + 1) - micros(step, draft.size());
        return byModel * worth - verifying - Math.max(0, byLookup * worth - verifying) - model.tokenMicros();
    }

    /** A token is worth what one has taken of late. The rate of a single step would pass up good drafts, and pad poor ones. */
    private double tokenWorthMicros(Draft draft, Step step) {
        return micros(step, 0) / (step.beside() + 1) / Math.max(MARGIN, draft.gain());
    }

    /** A token that misses this step follows it, by the time that the slowest stage takes. */
    private boolean isWorthWaiting(Draft draft, Step step, double chance, double waitMicros) {
        double added = micros(step, draft.size() + 1) - micros(step, draft.size());
        return chance * (micros(step, 0) - step.idleMicros()) > waitMicros + (1 - chance) * added;
    }

    /** Takes the answer to a question. It may be empty, or late. */
    public void answered(Draft draft, Question question, List<Proposal> answer, double micros, Proposer lookup) {
        if (question.asksModel() && (answer.isEmpty() || answer.getFirst().source() == Source.MODEL)) {
            model.learn(draft, question.modelWork(), micros);
            if (answer.isEmpty()) {
                acceptance.overall(draft, Source.MODEL, 0).learn(false);
            }
        }
        if (question.version() == draft.version()) {
            draft.spentMicros += Math.min(micros, model.tokenMicros());
            draft.askedInVain = answer.isEmpty();
            offer(draft, answer, lookup);
        }
    }

    /** Adds a source's consecutive tokens, up to the first where lookup has a likelier one. */
    public void offer(Draft draft, List<Proposal> run, Proposer lookup) {
        for (int depth = 0; depth < run.size(); depth++) {
            Proposal offered = run.get(depth);
            Proposal found = draft.ask(lookup);
            var chosen = new Bet(offered.token(), acceptance.of(draft, offered, found));
            var bets = new ArrayList<>(List.of(
                    chosen,
                    new Bet(offered.token(), acceptance.overall(draft, offered.source(), depth)),
                    new Bet(found == null ? -1 : found.token(), draft.copying)));
            if (found != null) {
                bets.add(new Bet(found.token(), acceptance.of(draft, found, null)));
                var rival = new Bet(found.token(), acceptance.of(draft, found, offered));
                bets.add(rival);
                chosen = rival.chance().value() > chosen.chance().value() ? rival : chosen;
            }
            draft.add(chosen, true, bets);
            if (chosen.token() != offered.token()) {
                return;
            }
        }
    }

    /** How many tokens of the draft the step verifies. Call it once for each step. */
    public int length(Draft draft, Step step) {
        return length(draft, step, step.beside());
    }

    /**
     * The same, where some of the tokens beside it are drafts. These do not lower a token's worth, or the last answer would never draft.
     *
     * @param others the other answers in the step
     */
    public int length(Draft draft, Step step, int others) {
        if (measuresPlain()) {
            return 0;
        }
        int best = best(draft, step, tokenWorthMicros(draft, new Step(step.most(), others, step.linkMicros(), 0)));
        draft.stepped(
                tokens(draft, step, best) / (step.beside() + 1),
                (draft.spentMicros + micros(step, best)) / micros(step, 0));
        int longer = Math.min(2 * best + 1, Math.min(draft.size(), step.most()));
        return steps % PROBE_STEPS == 0 && step.beside() == 0 && draft.chance(longer) >= 0.25 ? longer : best;
    }

    /** How many tokens the model's own draft block should draft. That is decided before any of them is known. */
    public int blockDepth(Draft draft, Step step) {
        int best = 0;
        double bestRate = 0;
        double tokens = step.beside();
        double chance = 1;
        for (int depth = 0; depth <= step.most(); depth++) {
            tokens += chance;
            double rate = tokens / (costs.micros(step.beside() + 1 + depth, depth) + step.linkMicros());
            if (rate > MARGIN * bestRate) {
                best = depth;
                bestRate = rate;
            }
            chance *= acceptance.overall(draft, Source.BLOCK, depth).value();
        }
        boolean isPoor = acceptance.overall(draft, Source.BLOCK, 0).value() < POOR_BLOCK_CHANCE;
        // A swarm verifies these tokens one step later than a single process does.
        boolean probes = (steps + 1) % (isPoor ? POOR_BLOCK_STEPS : 2 * PROBE_STEPS) <= 1;
        return Math.min(step.most(), probes ? best + 1 : best);
    }

    private boolean measuresPlain() {
        return steps < 2 || sincePlain >= Math.clamp(steps / 2, 4, 2 * PROBE_STEPS);
    }

    private int best(Draft draft, Step step, double worth) {
        int best = 0;
        double bestMicros = Double.NEGATIVE_INFINITY;
        for (int length = 0; length <= Math.min(draft.size(), step.most()); length++) {
            double saved = tokens(draft, step, length) * worth - micros(step, length);
            if (saved > bestMicros) {
                best = length;
                bestMicros = saved;
            }
        }
        return best;
    }

    private static double tokens(Draft draft, Step step, int length) {
        double tokens = step.beside();
        for (int i = 0; i <= length; i++) {
            tokens += draft.chance(i);
        }
        return tokens;
    }

    private double micros(Step step, int length) {
        return costs.micros(step.beside() + 1 + length) + step.linkMicros();
    }
}
