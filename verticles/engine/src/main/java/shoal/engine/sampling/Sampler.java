package shoal.engine.sampling;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.function.ToIntFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Threads;
import shoal.bridge.kernel.TopLogits;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.grammar.Grammar;
import shoal.codec.text.grammar.GrammarMatcher;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.ThinkingBudget;
import shoal.codec.wire.TokenLogprob;

/**
 * Draws tokens. {@link #sample} is a pure function of logits, parameters, seed, position, the tokens before and the
 * carried state, with the same result on every machine: any stage can continue where another stopped. Definitions and
 * order are llama.cpp's (its llama-sampling.cpp, and common/sampling.cpp for the order), in doubles. A sampler keeps
 * caches, so it is not thread-safe.
 */
public final class Sampler {
    private static final long GOLDEN_GAMMA = 0x9e3779b97f4a7c15L;

    /** A device adds a row's exponentials in F32, and is wrong by at most this share. */
    private static final double SUM_ERROR = 2e-5;

    /** DRY seldom makes more of the likeliest tokens unlikely. */
    private static final int DRY_PLACES = 16;

    /** What a random number is for, so that none is used twice. */
    private enum Draw {
        TOKEN,
        XTC,
        TOKEN_IN_GRAMMAR,
        XTC_IN_GRAMMAR
    }

    private final Sampling sampling;
    private final @Nullable DryPenalty dry;
    private final @Nullable GrammarMatcher grammar;
    private final @Nullable ThoughtCounter thoughts;
    private Threads threads = Threads.CALLER;

    private Sampler(
            Sampling sampling,
            @Nullable DryPenalty dry,
            @Nullable GrammarMatcher grammar,
            @Nullable ThoughtCounter thoughts) {
        this.sampling = sampling;
        this.thoughts = thoughts;
        this.dry = dry;
        this.grammar = grammar;
    }

    /**
     * Creates a sampler for one sequence.
     *
     * @throws shoal.codec.base.MalformedException if there is a grammar that cannot be read
     * @throws IllegalArgumentException as {@link #requireTokens} does
     */
    public static Sampler of(Sampling sampling, Tokenizer tokenizer) {
        requireTokens(sampling, tokenizer);
        String grammar = sampling.grammar();
        return new Sampler(
                sampling,
                sampling.mirostat() == null && sampling.dry().isOn() ? new DryPenalty(sampling.dry(), tokenizer) : null,
                grammar.isEmpty() ? null : new GrammarMatcher(Grammar.parse(grammar, tokenizer), tokenizer),
                sampling.thinking() instanceof ThinkingBudget budget ? new ThoughtCounter(budget, tokenizer) : null);
    }

    /** Asks for the tokenizer only if the sampling needs it. */
    public static Sampler of(Sampling sampling, Supplier<Tokenizer> tokenizer) {
        return sampling.needsVocabulary() ? of(sampling, tokenizer.get()) : of(sampling);
    }

    /** @throws IllegalArgumentException if a logit bias or a marker of thoughts has a token that the vocabulary lacks */
    public static void requireTokens(Sampling sampling, Tokenizer tokenizer) {
        if (sampling.thinking() instanceof ThinkingBudget budget
                && Stream.concat(budget.closing().stream(), budget.opening().stream())
                        .anyMatch(id -> id >= tokenizer.size())) {
            throw new IllegalArgumentException("the budget for thinking names tokens that this model does not have");
        }
        for (Sampling.Bias bias : sampling.logitBias()) {
            if (bias.token() >= tokenizer.size()) {
                throw new IllegalArgumentException("there is a logit bias for token " + bias.token()
                        + ", but the vocabulary has " + tokenizer.size() + " tokens, counted from 0");
            }
        }
    }

    /**
     * Creates a sampler without a vocabulary.
     *
     * @throws IllegalArgumentException if the parameters need one
     */
    public static Sampler of(Sampling sampling) {
        if (sampling.needsVocabulary()) {
            throw new IllegalArgumentException("DRY and grammars need to know what tokens stand for");
        }
        return new Sampler(sampling, null, null, null);
    }

    /** Lets these threads share the passes over the vocabulary, which changes no result. */
    public Sampler on(Threads lent) {
        threads = lent;
        return this;
    }

    /** Samples the token that follows a complete history. */
    public SampledToken sample(float[] logits, TokenHistory history, SamplingState state) {
        return sample(logits, history.size(), history, state);
    }

    /**
     * @param logits one per token id; not changed
     * @param position of the token that is drawn, in its sequence
     * @param history all tokens before, if the parameters {@link Sampling#needsHistory() look back}; else it may be empty
     * @throws IllegalArgumentException if there are no logits, one is not a number, or the history is too short
     * @throws IllegalStateException if the grammar leaves no token of this vocabulary
     */
    public SampledToken sample(float[] logits, int position, TokenHistory history, SamplingState state) {
        if (logits.length == 0) {
            throw new IllegalArgumentException("there are no logits");
        }
        follow(history, position);
        var blocks = new LogitBlockMaxima(logits, threads);
        var row = new LogitRow(logits);
        change(row, history);
        Choice choice = choose(
                row.values() == logits ? blocks : new LogitBlockMaxima(row.values(), threads),
                UnseenTokens.NONE,
                position,
                state,
                Draw.TOKEN,
                Draw.XTC);
        if (forced() != ThoughtCounter.NONE) {
            choice = new Choice(forced(), state);
        } else if (grammar != null && !grammar.allows(choice.id())) {
            choice = chooseAllowed(row, grammar.allowed(), position, state);
        }
        if (choice.id() < 0) {
            throw new IllegalStateException("the logit biases leave no token to choose");
        }
        return sampling.logprobs() == 0 ? SampledToken.of(choice.id(), choice.next()) : weighed(choice, blocks);
    }

    private void follow(TokenHistory history, int position) {
        if (sampling.needsHistory() && history.size() != position) {
            throw new IllegalArgumentException("sampling at position " + position + " needs all tokens before it, only "
                    + history.size() + " are known");
        }
        if (thoughts != null) {
            thoughts.goTo(history);
        }
        if (grammar != null) {
            grammar.goTo(history.toArray(), history.promptSize());
        }
    }

    /** The token that ends a thought whose budget is spent, or else {@link ThoughtCounter#NONE}. */
    private int forced() {
        int forced = thoughts == null ? ThoughtCounter.NONE : thoughts.forced();
        return grammar == null || grammar.allows(forced) ? forced : ThoughtCounter.NONE;
    }

    private Choice chooseAllowed(LogitRow row, BitSet allowed, int position, SamplingState state) {
        for (int id = allowed.nextClearBit(0); id < row.values().length; id = allowed.nextClearBit(id + 1)) {
            row.ban(id);
        }
        var left = new LogitBlockMaxima(row.values(), threads);
        if (row.values()[left.best()] == Float.NEGATIVE_INFINITY) {
            throw new IllegalStateException(
                    "no token of this vocabulary fits the grammar behind the text so far; change the grammar");
        }
        return choose(left, UnseenTokens.NONE, position, state, Draw.TOKEN_IN_GRAMMAR, Draw.XTC_IN_GRAMMAR);
    }

    // --------------------------------------------------------------------------------- the highest logits alone

    /** How many of a row's highest logits nearly always decide the token; 0 if all are needed. */
    public int deciding() {
        Sampling.Penalties penalties = sampling.penalties();
        boolean raises = sampling.logitBias().stream().anyMatch(bias -> bias.bias() > 0)
                || (penalties.isOn()
                        && (penalties.repeat() < 1 || penalties.frequency() < 0 || penalties.presence() < 0));
        if (raises || sampling.mirostat() != null || sampling.logprobs() > 0 || wanted() >= TopLogits.MOST) {
            return 0;
        }
        if (wanted() == 0) {
            return mayDropTheBest() ? 0 : TopLogits.MOST;
        }
        // Each token that is made less likely may give its place to another. One more shows that none below is as high.
        long lowered = sampling.logitBias().size()
                + (thoughts == null ? 0 : 1)
                + (dry == null ? 0 : DRY_PLACES)
                + (!penalties.isOn() ? 0L : penalties.lastN() < 0 ? TopLogits.MOST : penalties.lastN());
        return (int) Math.min(TopLogits.MOST, wanted() + lowered + 1);
    }

    /** How many of the likeliest tokens enter the chain; 0 for all. */
    private int wanted() {
        return sampling.temperature() == 0 && !mayDropTheBest() ? 1 : sampling.topK();
    }

    private boolean mayDropTheBest() {
        return sampling.mirostat() == null && (sampling.xtc().isOn() || sampling.typicalP() < 1);
    }

    /**
     * Gives the token that {@link #sample(float[], int, TokenHistory, SamplingState)} gives.
     *
     * @param top as many as {@link #deciding} says, or the whole vocabulary if that has fewer
     * @param whole is asked for the row if those leave a doubt, or if the grammar refuses their token
     */
    public SampledToken sample(
            TopLogits top, Supplier<float[]> whole, int position, TokenHistory history, SamplingState state) {
        follow(history, position);
        int id = forced() == ThoughtCounter.NONE ? chooseAmong(top, position, history, state) : forced();
        return id < 0 || (grammar != null && !grammar.allows(id))
                ? sample(whole.get(), position, history, state)
                : SampledToken.of(id, state);
    }

    /** Returns -1 if the token may be another. */
    private int chooseAmong(TopLogits top, int position, TokenHistory history, SamplingState state) {
        var row = new LogitRow(top);
        change(row, history);
        float[] values = row.values();
        float highest = top.logits()[0];
        float ceiling = top.logits()[top.logits().length - 1];
        double sunk = 0;
        int seen = 0;
        for (int i = 0; i < values.length; i++) {
            if (values[i] > ceiling) {
                seen++;
            } else { // A token that was not picked may come before it.
                sunk += Exponential.of((double) values[i] - highest);
                row.dropAt(i);
            }
        }
        if (seen < Math.max(1, wanted()) || (wanted() == 0 && Float.isNaN(top.sum()))) {
            return -1;
        }
        var blocks = new LogitBlockMaxima(values, Threads.CALLER);
        ToIntFunction<UnseenTokens> placeWith = unseen ->
                choose(blocks, unseen, position, state, Draw.TOKEN, Draw.XTC).id();
        int place;
        if (wanted() > 0) {
            place = placeWith.applyAsInt(UnseenTokens.NONE);
        } else {
            double unpicked = top.sum();
            for (float logit : top.logits()) {
                unpicked -= Exponential.of((double) logit - highest);
            }
            double error = SUM_ERROR * top.sum();
            double penalised = row.changesOutside() * Exponential.of((double) ceiling - highest);
            double best = values[blocks.best()];
            double unit = Exponential.of(best - highest);
            place = placeWith.applyAsInt(
                    new UnseenTokens((sunk + Math.max(0, unpicked - error - penalised)) / unit, ceiling - best, false));
            int latest = placeWith.applyAsInt(
                    new UnseenTokens((sunk + Math.max(0, unpicked + error)) / unit, ceiling - best, true));
            place = place == latest ? place : -1;
        }
        return place < 0 ? -1 : row.idAt(place);
    }

    /** @param id -1 if no token is left, or if it is among the unseen */
    private record Choice(int id, SamplingState next) {}

    // ------------------------------------------------------------------------------------- logits that change

    /** Applies biases and penalties. */
    private void change(LogitRow row, TokenHistory history) {
        if (thoughts != null && thoughts.banned() != ThoughtCounter.NONE) {
            row.ban(thoughts.banned());
        }
        for (Sampling.Bias bias : sampling.logitBias()) {
            row.change(bias.token(), logit -> logit + bias.bias());
        }
        if (sampling.mirostat() == null && sampling.penalties().isOn()) {
            penalise(row, history);
        }
        if (dry != null) {
            dry.apply(row, history);
        }
    }

    private void penalise(LogitRow row, TokenHistory history) {
        Sampling.Penalties penalties = sampling.penalties();
        boolean isOfAnswer = penalties.lastN() == Sampling.Penalties.ANSWER;
        int window = isOfAnswer ? Sampling.Penalties.NONE.lastN() : penalties.lastN();
        Map<Integer, Integer> recent = new HashMap<>();
        for (int i = window < 0 ? 0 : Math.max(0, history.size() - window); i < history.size(); i++) {
            recent.merge(history.get(i), 1, Integer::sum);
        }
        if (penalties.repeat() != 1) {
            for (int token : recent.keySet()) {
                row.change(token, logit -> logit <= 0 ? logit * penalties.repeat() : logit / penalties.repeat());
            }
        }
        if (penalties.frequency() != 0 || penalties.presence() != 0) {
            (isOfAnswer ? history.answerCounts() : recent)
                    .forEach((token, count) ->
                            row.change(token, logit -> logit - (count * penalties.frequency() + penalties.presence())));
        }
    }

    // ---------------------------------------------------------------------------------------------- the chain

    private Choice choose(
            LogitBlockMaxima logits, UnseenTokens unseen, int position, SamplingState state, Draw token, Draw xtc) {
        Sampling.Mirostat mirostat = sampling.mirostat();
        if (sampling.temperature() == 0 && !mayDropTheBest()) {
            return greedy(logits, state);
        }
        var candidates = logits.likeliest(mirostat == null ? sampling.topK() : 0);
        if (candidates.count() == 0) {
            return new Choice(-1, state);
        }
        if (Float.isInfinite(candidates.logit(0))) {
            return new Choice(candidates.id(0), state);
        }
        if (mirostat != null) {
            return surprise(candidates, mirostat, position, state, token);
        }
        if (sampling.topK() > 0) {
            candidates.keepFirst(sampling.topK());
        }
        typical(candidates);
        UnseenTokens kept = topP(candidates, unseen);
        if (sampling.minP() > 0) {
            kept = kept.from(StrictMath.log(sampling.minP()));
            candidates.keepAbove(candidates.logit(0) + StrictMath.log(sampling.minP()));
        }
        excludeTop(candidates, position, xtc);
        if (sampling.temperature() == 0) {
            return new Choice(candidates.id(0), state);
        }
        int place = draw(candidates, kept, position, token);
        return new Choice(place < 0 ? -1 : candidates.idOf(place), state);
    }

    private Choice greedy(LogitBlockMaxima row, SamplingState state) {
        int highest = row.best();
        int best = row.logits[highest] == Float.NEGATIVE_INFINITY ? -1 : highest;
        Sampling.Mirostat mirostat = sampling.mirostat();
        if (mirostat == null) {
            return new Choice(best, state);
        }
        float mu = mu(mirostat, state);
        // The token has a surprise of zero.
        return new Choice(best, new SamplingState(mu + mirostat.eta() * mirostat.tau()));
    }

    private void typical(TokenCandidates candidates) {
        if (sampling.typicalP() >= 1) {
            return;
        }
        int count = candidates.count();
        double[] logs = new double[count]; // of the probabilities
        double sum = 0;
        for (int i = 0; i < count; i++) {
            logs[i] = (double) candidates.logit(i) - candidates.logit(0);
            sum += Exponential.of(logs[i]);
        }
        double logSum = StrictMath.log(sum);
        double entropy = 0;
        for (int i = 0; i < count; i++) {
            logs[i] -= logSum;
            entropy -= Exponential.of(logs[i]) * logs[i];
        }
        double middle = entropy;
        Integer[] order = new Integer[count];
        Arrays.setAll(order, i -> i);
        Arrays.sort(order, java.util.Comparator.comparingDouble(i -> Math.abs(-logs[i] - middle)));
        boolean[] kept = new boolean[count];
        double reached = 0;
        for (int i : order) {
            kept[i] = true;
            reached += Exponential.of(logs[i]);
            if (reached > sampling.typicalP()) {
                break;
            }
        }
        candidates.keep(kept);
    }

    /** Returns what it keeps of the unseen. */
    private UnseenTokens topP(TokenCandidates candidates, UnseenTokens unseen) {
        if (sampling.topP() >= 1) {
            return unseen;
        }
        double sum = sum(candidates, 1) + unseen.mass();
        double best = candidates.logit(0);
        double reached = 0;
        for (int i = 0; i < candidates.count(); i++) {
            reached += Exponential.of(candidates.logit(i) - best) / sum;
            if (reached >= sampling.topP()) {
                candidates.keepFirst(i + 1);
                return UnseenTokens.NONE;
            }
        }
        return unseen.upTo((sampling.topP() - reached) * sum);
    }

    private void excludeTop(TokenCandidates candidates, int position, Draw purpose) {
        Sampling.Xtc xtc = sampling.xtc();
        if (!xtc.isOn()
                || candidates.count() < 2
                || uniform(sampling.seed(), position, purpose.ordinal()) > xtc.probability()) {
            return;
        }
        double sum = sum(candidates, 1);
        double best = candidates.logit(0);
        int last = 0;
        for (int i = 0; i < candidates.count(); i++) {
            if (Exponential.of(candidates.logit(i) - best) / sum < xtc.threshold()) {
                break;
            }
            last = i;
        }
        candidates.dropFirst(last);
    }

    /** Applies mirostat 2: tokens with a surprise above mu bits are excluded, and mu follows the observed surprise. */
    private Choice surprise(
            TokenCandidates candidates, Sampling.Mirostat mirostat, int position, SamplingState state, Draw token) {
        float mu = mu(mirostat, state);
        double temperature = sampling.temperature();
        double sum = sum(candidates, temperature);
        double best = candidates.logit(0);
        int kept = 1;
        while (kept < candidates.count()
                && -log2(Exponential.of((candidates.logit(kept) - best) / temperature) / sum) <= mu) {
            kept++;
        }
        candidates.keepFirst(kept);
        int place = draw(candidates, UnseenTokens.NONE, position, token);
        double probability =
                Exponential.of((candidates.logitOf(place) - best) / temperature) / sum(candidates, temperature);
        double observed = -log2(probability);
        float next = (float) (mu - mirostat.eta() * (observed - mirostat.tau()));
        return new Choice(candidates.idOf(place), new SamplingState(next));
    }

    private static float mu(Sampling.Mirostat mirostat, SamplingState state) {
        return Float.isNaN(state.mu()) ? 2 * mirostat.tau() : state.mu();
    }

    private static double log2(double value) {
        return StrictMath.log(value) / StrictMath.log(2);
    }

    /** The place of the token that is drawn; -1 if it is among the unseen. */
    private int draw(TokenCandidates candidates, UnseenTokens unseen, int position, Draw purpose) {
        double temperature = sampling.temperature();
        double best = candidates.logit(0);
        double beyond = unseen.massAt(temperature);
        double left = uniform(sampling.seed(), position, purpose.ordinal()) * (sum(candidates, temperature) + beyond);
        for (int place = 0; place < candidates.count(); place++) {
            double weight = Exponential.of((candidates.logit(place) - best) / temperature);
            if (left < weight) {
                return place;
            }
            left -= weight;
        }
        return beyond == 0 ? candidates.count() - 1 : -1;
    }

    private static double sum(TokenCandidates candidates, double temperature) {
        double best = candidates.logit(0);
        double sum = 0;
        for (int i = 0; i < candidates.count(); i++) {
            sum += Exponential.of((candidates.logitOf(i) - best) / temperature);
        }
        return sum;
    }

    // ------------------------------------------------------------------------------------- what the model says

    private SampledToken weighed(Choice choice, LogitBlockMaxima row) {
        int best = row.best();
        double logSum = row.logSum(row.logits[best]);
        var candidates = row.likeliest(sampling.logprobs());
        List<TokenLogprob> top = new ArrayList<>();
        for (int i = 0; i < Math.min(sampling.logprobs(), candidates.count()); i++) {
            double logprob = (double) candidates.logit(i) - row.logits[best] - logSum;
            top.add(new TokenLogprob(candidates.id(i), (float) logprob));
        }
        double logprob = (double) row.logits[choice.id()] - row.logits[best] - logSum;
        return new SampledToken(choice.id(), (float) logprob, top, choice.next());
    }

    // -------------------------------------------------------------------------------------------------- chance

    /**
     * Returns a number in [0, 1) from SplitMix64 (Steele, Lea, Flood 2014), at an index that seed, position and purpose
     * determine.
     */
    static double uniform(long seed, int position, int purpose) {
        long mixed = mix(mix(seed + GOLDEN_GAMMA) + (position + 1L + ((long) purpose << 32)) * GOLDEN_GAMMA);
        return (mixed >>> 11) * 0x1.0p-53;
    }

    private static long mix(long z) {
        long a = (z ^ (z >>> 30)) * 0xbf58476d1ce4e5b9L;
        long b = (a ^ (a >>> 27)) * 0x94d049bb133111ebL;
        return b ^ (b >>> 31);
    }
}
