package shoal.core.prefix;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;
import shoal.codec.base.LayerRange;

/** Puts a prefix together from files that were written under other cuts, for other prompts, or on other nodes. */
public final class PrefixChoice {
    private PrefixChoice() {}

    /** A file, or a node with such a file. */
    public record Source<S>(S holder, Coverage coverage) {}

    /** Layers that are taken from one source. */
    public record Share<S>(S holder, LayerRange layers) {}

    /** The greatest length, up to a bound, at which the sources have all of these layers; 0 if there is none. */
    public static <S> int longest(List<Source<S>> sources, LayerRange layers, int most) {
        return sources.stream()
                .map(Source::coverage)
                .flatMap(coverage ->
                        Stream.concat(coverage.snapshots().stream(), Stream.of(Math.min(coverage.positions(), most))))
                .filter(length -> length > 0 && length <= most)
                .distinct()
                .sorted(Comparator.reverseOrder())
                .filter(length -> !shares(sources, layers, length, _ -> false).isEmpty())
                .findFirst()
                .orElse(0);
    }

    /**
     * Where each of these layers is taken from, in order; empty if one of them is nowhere at this length.
     *
     * @param near sources that cost no transfer, which are used wherever they have a layer
     */
    public static <S> List<Share<S>> shares(List<Source<S>> sources, LayerRange layers, int length, Predicate<S> near) {
        List<Source<S>> serving = sources.stream()
                .filter(source -> source.coverage().serves(length))
                .sorted(Comparator.comparing((Source<S> source) -> !near.test(source.holder()))
                        .thenComparing(source -> -source.coverage().layers().count()))
                .toList();
        var shares = new ArrayList<Share<S>>();
        for (int layer = layers.first(); layer <= layers.last(); layer++) {
            int wanted = layer;
            Optional<S> holder = serving.stream()
                    .filter(source -> source.coverage().layers().contains(wanted))
                    .map(Source::holder)
                    .findFirst();
            if (holder.isEmpty()) {
                return List.of();
            }
            boolean goesOn = !shares.isEmpty() && shares.getLast().holder().equals(holder.get());
            int first = goesOn ? shares.removeLast().layers().first() : layer;
            shares.add(new Share<>(holder.get(), new LayerRange(first, layer)));
        }
        return shares;
    }

    /** A further file holds only the new pages. Waiting for a thirtieth more bounds the files of a long conversation to about a hundred. */
    public static boolean isWorthKeeping(int positions, int keptAlready, int leastTokens) {
        return positions - keptAlready
                >= (keptAlready < leastTokens ? leastTokens : Math.max(leastTokens / 8, keptAlready / 32));
    }
}
