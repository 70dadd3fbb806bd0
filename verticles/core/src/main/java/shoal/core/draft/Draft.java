package shoal.core.draft;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.Sampling;

/**
 * One sequence's text, and the draft tokens that follow it. {@link DraftPolicy} adds them. Each real token grades all that was proposed
 * for its position, sent or not, so a source's acceptance is known without paying for its verification.
 */
public final class Draft {
    /** The text is being copied while lookup has been right for this share of about the last eight tokens. */
    private static final double COPYING = 0.6;

    private static final double FORGET = 0.9;

    /** How tokens are chosen. Drafts are right less often at a temperature, and more often under a grammar. */
    record Manner(boolean sampled, boolean constrained) {}

    /** An acceptance rate that learns whether this token comes. */
    record Bet(int token, AcceptanceRate chance) {}

    /** @param chance that the token is right, if all before it are @param paid whether more than a lookup was asked for it */
    private record Place(double chance, boolean paid, List<Bet> bets) {}

    final Manner manner;
    final AcceptanceRate copying = new AcceptanceRate(0.4, 8);
    /** Whether the sources have nothing more that is worth having. */
    boolean complete;
    /** Whether the grammar or the draft model was asked in vain for the next position. */
    boolean askedInVain;
    /** How many tokens the draft model has prefilled, and where its window began then; -1 until {@link DraftModelBudget} has met it. */
    int prefilledByModel = -1;

    int prefilledFrom;
    /** The time that the draft model would have saved, had it prefilled the text. */
    double forgoneMicros;
    /** How often the draft model is still asked only to measure it. */
    int trials;
    /** What drafting has taken since the last real token. */
    double spentMicros;

    private final Set<Integer> endTokens;
    private final List<Place> places = new ArrayList<>();
    private final Map<AcceptanceRate, AcceptanceRate> ownRates = new HashMap<>();
    private int[] text;
    private int sure;
    private int version;
    // Decaying sums over the steps, each in units of a plain step.
    private double recentTokens = 1;
    private double recentTime = 1;

    public Draft(int[] tokens, Set<Integer> endTokens, Sampling sampling) {
        this.text = tokens.clone();
        this.sure = tokens.length;
        this.endTokens = endTokens;
        this.manner = new Manner(sampling.temperature() > 0, !sampling.grammar().isEmpty());
    }

    /** The number of draft tokens. */
    public int size() {
        return places.size();
    }

    public int token(int index) {
        return text[sure + Objects.checkIndex(index, size())];
    }

    /** The chance that the first draft tokens are all right. */
    public double chance(int count) {
        double chance = 1;
        for (int i = 0; i < count; i++) {
            chance *= places.get(i).chance();
        }
        return chance;
    }

    /** Changes whenever the text up to the draft's end does. An answer to an earlier version is of no use. */
    public int version() {
        return version;
    }

    /** Takes the model's next token. Returns whether it rejects the draft. */
    public boolean isRejectedBy(int token) {
        boolean rejected = false;
        complete = false;
        spentMicros = 0;
        if (places.isEmpty()) {
            copying.learn(false);
            moved();
        } else {
            places.removeFirst().bets().forEach(bet -> bet.chance().learn(bet.token() == token));
            rejected = text[sure] != token;
        }
        if (rejected) {
            clear();
        }
        put(sure++, token);
        return rejected;
    }

    public void clear() {
        cut(0);
    }

    /** Takes back the looked-up tokens at the end: they are nearer now, and a better source may pay. @param sent tokens that must stay */
    public void reconsider(int sent) {
        int kept = size();
        while (kept > sent && !places.get(kept - 1).paid()) {
            kept--;
        }
        if (kept < size()) {
            cut(kept);
        }
        complete = false;
    }

    int commonPrefix(Draft other) {
        int differs = Arrays.mismatch(text, 0, sure, other.text, 0, other.sure);
        return differs < 0 ? sure : differs;
    }

    int windowStart() {
        return DraftPolicy.windowStart(sure, DraftPolicy.MODEL_WINDOW);
    }

    /** The recent rate over that of plain decoding. */
    double gain() {
        return recentTokens / recentTime;
    }

    void stepped(double tokens, double time) {
        recentTokens = FORGET * recentTokens + tokens;
        recentTime = FORGET * recentTime + time;
    }

    /** This text's fork of an acceptance rate, so that a neighbour whose drafts all hit does not make it send wrong ones. */
    AcceptanceRate own(AcceptanceRate common) {
        return ownRates.computeIfAbsent(common, AcceptanceRate::fork);
    }

    boolean isCopying() {
        return copying.value() > COPYING;
    }

    int end() {
        return sure + size();
    }

    /** Nothing is computed after an end token, so none is drafted. */
    @Nullable Proposal ask(Proposer source) {
        return source.propose(text, end()) instanceof Proposal next && !endTokens.contains(next.token()) ? next : null;
    }

    void add(Bet chosen, boolean paid, List<Bet> bets) {
        put(end(), chosen.token());
        places.add(new Place(chosen.chance().value(), paid, bets));
        moved();
    }

    private void cut(int kept) {
        places.subList(kept, size()).clear();
        prefilledByModel = Math.min(prefilledByModel, end());
        moved();
    }

    private void moved() {
        version++;
        askedInVain = false;
        complete = false;
    }

    private void put(int position, int token) {
        if (position == text.length) {
            text = Arrays.copyOf(text, 2 * position + 1);
        }
        text[position] = token;
    }
}
