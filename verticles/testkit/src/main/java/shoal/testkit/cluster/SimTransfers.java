package shoal.testkit.cluster;

import java.util.ArrayList;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;

/** Brings layers of real size to a machine. Fetches and the rows of tokens share each machine's link in equal parts. */
final class SimTransfers {
    private static final int STEP_MILLIS = 1000;

    private final Cluster cluster;
    private final List<Fetch> fetches = new ArrayList<>();

    private final class Fetch {
        final SimHost host;
        final SimProcess process;
        final LayerRange layers;
        final long size;
        double left;

        /** Null for the hub. */
        @Nullable SimHost source;

        Fetch(SimHost host, LayerRange layers) {
            this.host = host;
            this.layers = layers;
            process = host.process();
            size = cluster.sizes.stage(layers).weightsBytes();
            left = cluster.sizes.layerBytes()
                    * IntStream.rangeClosed(layers.first(), layers.last())
                            .filter(layer -> !cluster.model.stored(host).get(layer))
                            .count();
        }
    }

    SimTransfers(Cluster cluster) {
        this.cluster = cluster;
    }

    /** Ends the fetches of these layers at their next step. */
    void cancel(SimHost host, LayerRange layers) {
        fetches.removeIf(each -> each.host == host && each.layers.equals(layers));
    }

    /** @param done gets false if it was cancelled
     * @param told gets the bytes that are here, and the seconds that the rest will take, about once a second */
    void fetch(SimHost host, LayerRange layers, BiConsumer<Long, @Nullable Integer> told, Consumer<Boolean> done) {
        var fetch = new Fetch(host, layers);
        fetches.add(fetch);
        step(fetch, told, done);
    }

    private void step(Fetch fetch, BiConsumer<Long, @Nullable Integer> told, Consumer<Boolean> done) {
        fetches.removeIf(each -> each.process.isDead());
        if (fetch.left <= 0 || !fetches.contains(fetch)) {
            done.accept(fetches.remove(fetch));
            return;
        }
        List<SimHost> reached = cluster.hosts.stream()
                .filter(other -> other != fetch.host && cluster.streams.reaches(other, fetch.host))
                .toList();
        fetch.source = reached.stream()
                .filter(other -> other.process().runs()
                        && cluster.model.stored(other).nextClearBit(fetch.layers.first()) > fetch.layers.last())
                .findFirst()
                .orElse(null);
        double rate = reached.isEmpty() ? 0 : Math.min(fetch.host.hardware().disk(), rate(fetch.source, fetch.host, 0));
        fetch.process.after(STEP_MILLIS, () -> {
            fetch.left = Math.max(0, fetch.left - rate * STEP_MILLIS / 1000);
            cluster.worked();
            told.accept(fetch.size - (long) Math.ceil(fetch.left), rate == 0 ? null : (int) (fetch.left / rate));
            step(fetch, told, done);
        });
    }

    /** How long the rows of so many tokens take beside the fetches. */
    long rowsNanos(SimHost from, SimHost to, int tokens) {
        return from == to ? 0 : (long) (1e9 * Float.BYTES * cluster.sizes.width() * tokens / rate(from, to, 1));
    }

    private double rate(@Nullable SimHost from, SimHost to, int otherFlows) {
        double down = to.hardware().link()
                / (otherFlows + fetches.stream().filter(each -> each.host == to).count());
        return from == null
                ? down
                : Math.min(
                        down,
                        from.hardware().link()
                                / (otherFlows
                                        + fetches.stream()
                                                .filter(each -> each.source == from)
                                                .count()));
    }
}
