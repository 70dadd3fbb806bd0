package shoal.core.placement;

import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ContextLengths;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.LayerWeights;

/**
 * Places a model with the context that its costs ask for, or else with the longest that the nodes hold. Forecasts, plans, coordinators
 * and the simulation all place by this.
 */
public final class ContextFitting {
    /** Shorter contexts are tried in steps of so many positions. */
    private static final int STEP = 64;

    /** The missing bytes are found to one part in so many. */
    private static final int PRECISION = 100;

    /** A longer context than is needed may lengthen a token by this factor. */
    private static final double ROOMY_SLOWDOWN = 1.05;

    private final List<Cut> cuts;
    private final Function<Cut, MixturePlanner.@Nullable Choice> mixtures;

    /** A model in parts, and the question where they go. */
    public record Cut(List<LayerWeights.Part> parts, PlacementPlanner.Question question) {
        public List<LayerRange> ranges() {
            return parts.stream().map(LayerWeights.Part::layers).toList();
        }

        private Cut at(int positions) {
            return new Cut(parts, question.withContext(positions));
        }
    }

    /**
     * @param cut with the question that the plan answers
     * @param mixture null for a dense model
     */
    public record Fit(Cut cut, PlacementPlan plan, MixturePlanner.@Nullable Choice mixture) {
        /** Whether a node lacks layers that it is to compute. */
        public boolean fetches() {
            return RebalancePolicy.missingBytes(this) > 0;
        }

        /** As {@link CutCosts#positions}. */
        public int context() {
            return cut.question().cuts().positions();
        }
    }

    /**
     * @param cuts the preferred one first, the finest last
     * @param mixtures gives null for a dense model, and where a mixture's trunk does not fit
     */
    public ContextFitting(List<Cut> cuts, Function<Cut, MixturePlanner.@Nullable Choice> mixtures) {
        this.cuts = List.copyOf(cuts);
        this.mixtures = mixtures;
    }

    public static ContextFitting dense(List<Cut> cuts) {
        return new ContextFitting(cuts, _ -> null);
    }

    /** @throws PlacementPlanner.NoPlacementException if the nodes do not hold the least context */
    public Fit place() {
        int wanted = cuts.getLast().question().cuts().positions();
        if (first(wanted) instanceof Fit whole) {
            return whole;
        }
        int low = MemoryAccount.leastContext(wanted);
        Cut finest = new Cut(cuts.getLast().parts(), cuts.getLast().question().anyRoute());
        Fit least;
        try {
            least = place(finest.at(low));
        } catch (PlacementPlanner.NoPlacementException refusal) {
            throw new PlacementPlanner.NoPlacementException(
                    String.valueOf(refusal.getMessage()), missingBytes(finest.at(low)));
        }
        Fit longest = lengthen(finest, least, wanted);
        return Objects.requireNonNullElse(first(longest.context()), longest);
    }

    /** @param tooLong a context that does not fit */
    private Fit lengthen(Cut cut, Fit fit, int tooLong) {
        Fit longest = fit;
        for (int low = fit.context(), high = tooLong; high - low > STEP; ) {
            int middle = low + Math.max(STEP, (high - low) / 2 / STEP * STEP);
            if (attempt(cut.at(middle)) instanceof Fit longer) {
                longest = longer;
                low = middle;
            } else {
                high = middle;
            }
        }
        return longest;
    }

    /** The longest context, up to so many positions, that any placement holds; 0 if none holds the model. */
    public int longestContext(int most) {
        Cut finest = new Cut(cuts.getLast().parts(), cuts.getLast().question().anyRoute());
        if (attempt(finest.at(most)) instanceof Fit whole) {
            return whole.context();
        }
        return attempt(finest.at(MemoryAccount.leastContext(most))) instanceof Fit least
                ? lengthen(finest, least, most).context()
                : 0;
    }

    /** A plan with room for any coding agent, or else for {@link MemoryAccount#ROOMY_CONTEXT}, if one is about as fast as this fit; otherwise the fit. */
    public Fit roomy(Fit fit) {
        Fit forAgents = roomy(fit, ContextLengths.AGENT);
        return forAgents.context() > fit.context() ? forAgents : roomy(fit, ContextLengths.ROOMY);
    }

    private Fit roomy(Fit fit, int positions) {
        Cut longer = fit.cut().at(positions);
        return longer.question().cuts().positions() > fit.context()
                        && RebalancePolicy.kind(fit) == MixturePlanner.Kind.LAYERS
                        && attempt(longer) instanceof Fit roomy
                        && RebalancePolicy.kind(roomy) == MixturePlanner.Kind.LAYERS
                        && RebalancePolicy.score(roomy.plan()) <= ROOMY_SLOWDOWN * RebalancePolicy.score(fit.plan())
                ? roomy
                : fit;
    }

    /** The same nodes with the cut of {@link PlacementPlanner#placeEvenly}, unless much more would have to be fetched for that. */
    public static Fit evened(Fit fit) {
        if (fit.plan().runs().size() < 2 || RebalancePolicy.kind(fit) != MixturePlanner.Kind.LAYERS) {
            return fit;
        }
        var even = new Fit(fit.cut(), PlacementPlanner.placeEvenly(fit.cut().question()), fit.mixture());
        return RebalancePolicy.fetchesMuchMore(even, fit) ? fit : even;
    }

    /** The fit's plan with each node's contribution. */
    public static PlacementPlan explained(Fit fit) {
        PlacementPlan best = PlacementPlanner.explain(fit.cut().question());
        PlacementPlan own = fit.plan();
        return new PlacementPlan(
                own.placement(),
                own.runs(),
                own.tokenNanos(),
                own.slowestNanos(),
                own.sequences(),
                best.notes(),
                best.exact());
    }

    /** As {@link #place}, for a model that is not loaded yet. It uses the layers on the disks, unless another plan is clearly better. */
    public Fit placeFirst() {
        Fit best = place();
        if (!RebalancePolicy.fetchesMuch(best)) {
            return best;
        }
        Cut finest = cuts.getLast();
        Fit stored = new ContextFitting(
                        List.of(new Cut(finest.parts(), finest.question().keeping())), mixtures)
                .place();
        return RebalancePolicy.isWorthFetching(best, stored) ? best : stored;
    }

    private @Nullable Fit first(int positions) {
        for (Cut cut : cuts) {
            if (attempt(cut.at(positions)) instanceof Fit fit) {
                return fit;
            }
        }
        return null;
    }

    private Fit place(Cut cut) {
        return mixtures.apply(cut) instanceof MixturePlanner.Choice choice
                ? new Fit(
                        new Cut(cut.parts(), choice.chosen().question()),
                        choice.chosen().plan(),
                        choice)
                : new Fit(cut, PlacementPlanner.place(cut.question()), null);
    }

    private @Nullable Fit attempt(Cut cut) {
        try {
            return place(cut);
        } catch (PlacementPlanner.NoPlacementException tooLittleMemory) {
            return null;
        }
    }

    /** Whole layers leave gaps, so the difference of the sums can be less, or even negative. */
    private long missingBytes(Cut cut) {
        PlacementPlanner.Question question = cut.question();
        long low = 0;
        long high = question.partBytes().stream().mapToLong(Long::longValue).sum()
                + question.cuts().contextBytes(0, cut.parts().size() - 1);
        if (question.candidates().isEmpty() || !fitsWith(cut, high)) {
            return 0;
        }
        while (high - low > Math.max(1, high / PRECISION)) {
            long middle = low + (high - low) / 2;
            if (fitsWith(cut, middle)) {
                high = middle;
            } else {
                low = middle;
            }
        }
        return high;
    }

    private boolean fitsWith(Cut cut, long moreBytes) {
        PlacementPlanner.Candidate largest = Collections.max(
                cut.question().candidates(), Comparator.comparingLong(PlacementPlanner.Candidate::memoryBytes));
        return attempt(new Cut(
                        cut.parts(),
                        cut.question()
                                .at(node -> node == largest ? node.withMemory(node.memoryBytes() + moreBytes) : node)))
                != null;
    }
}
