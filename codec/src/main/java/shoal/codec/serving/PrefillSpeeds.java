package shoal.codec.serving;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/**
 * The measured speeds at which each node prefills, and at which its link carries KV pages. A token costs more the deeper it lies, so
 * nodes are compared within one chunk, and the last chunk gives the scale.
 */
final class PrefillSpeeds {
    /** An unmeasured link counts as a gigabit's. No prompt depends on it before it is measured. */
    private static final double ASSUMED_BYTES_PER_MICRO = 125;

    /** The best of so many transfers counts, since other traffic and cold code only ever lower a rate. */
    static final int LINK_SAMPLES = 3;

    private static final double LEAST_WEIGHT = 0.1;

    /** A node that was too slow gets another try after this time, since another program may have slowed it. */
    private static final long MEMORY_NANOS = Duration.ofMinutes(10).toNanos();

    private static final class Measured {
        /** Its time for a layer, as a multiple of {@link #unitMicros}. */
        double pace = 1;

        int chunks;
        final ArrayDeque<Double> bytesPerMicro = new ArrayDeque<>();
        long atNanos;
    }

    private final Map<NodeId, Measured> nodes = new HashMap<>();
    private double unitMicros;

    private Measured of(NodeId node) {
        return nodes.computeIfAbsent(node, _ -> new Measured());
    }

    /** A chunk has passed these stages. */
    void computed(Pipeline through, int tokens, List<Integer> busyMicros, long nowNanos) {
        var micros = new LinkedHashMap<NodeId, Double>();
        for (int stage = 0; stage < busyMicros.size(); stage++) {
            NodeId node = through.node(stage);
            int layers = through.rangesOf(node).mapToInt(LayerRange::count).sum();
            micros.merge(node, Math.max(1.0, busyMicros.get(stage)) / tokens / layers, Double::sum);
        }
        // A node that has become slow must not move the scale, so the one that is fastest for its pace sets it.
        unitMicros = micros.entrySet().stream()
                .filter(each -> of(each.getKey()).chunks > 0)
                .mapToDouble(each -> each.getValue() / of(each.getKey()).pace)
                .min()
                .orElse(unitMicros > 0 ? unitMicros : 1);
        micros.forEach((node, took) -> {
            Measured known = of(node);
            known.pace += Math.max(LEAST_WEIGHT, 1.0 / ++known.chunks) * (took / unitMicros - known.pace);
            known.atNanos = nowNanos;
        });
    }

    void carried(NodeId node, double bytesPerMicro, long nowNanos) {
        Measured known = of(node);
        known.bytesPerMicro.add(bytesPerMicro);
        if (known.bytesPerMicro.size() > LINK_SAMPLES) {
            known.bytesPerMicro.remove();
        }
        known.atNanos = nowNanos;
    }

    /** Estimates each unmeasured holder from a measured one, by their speeds in answers. */
    void estimate(List<LayerHolders.Holder> holders, NodeId measured, long nowNanos) {
        nodes.values().removeIf(known -> nowNanos - known.atNanos > MEMORY_NANOS);
        double speed = holders.stream()
                .filter(each -> each.node().id().equals(measured))
                .mapToDouble(LayerHolders.Holder::answerSpeed)
                .max()
                .orElse(0);
        for (LayerHolders.Holder holder : holders) {
            Measured known = of(holder.node().id());
            if (known.chunks == 0) {
                known.pace =
                        of(measured).pace * (speed > 0 && holder.answerSpeed() > 0 ? speed / holder.answerSpeed() : 1);
            }
        }
    }

    /** For one token in one layer. */
    double micros(NodeId node) {
        return unitMicros * of(node).pace;
    }

    int chunks(NodeId node) {
        return of(node).chunks;
    }

    double linkMicros(NodeId node, double bytes) {
        return bytes / (linkSamples(node) == 0 ? ASSUMED_BYTES_PER_MICRO : Collections.max(of(node).bytesPerMicro));
    }

    int linkSamples(NodeId node) {
        return of(node).bytesPerMicro.size();
    }
}
