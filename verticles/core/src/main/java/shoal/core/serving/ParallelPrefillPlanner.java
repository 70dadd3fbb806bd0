package shoal.core.serving;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.function.Predicate;
import java.util.function.ToDoubleFunction;
import java.util.stream.DoubleStream;
import java.util.stream.IntStream;
import shoal.codec.base.Contact;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.core.placement.NodeSpeeds;
import shoal.core.prefix.PageHashes;

/**
 * Cuts the model into sections for prefilling one prompt, so that the slowest node or link takes the least time. Times are in microseconds.
 *
 * @param answering the pipeline that gets the KV pages, and then answers
 * @param layerScale turns a node's {@link NodeSpeeds.Speed#tokenNanos} into its time for a token in one layer of this prompt
 * @param rowBytes what a token takes between two sections
 */
record ParallelPrefillPlanner(
        Pipeline answering, LayerHolders model, NodeSpeeds speeds, double layerScale, int rowBytes) {
    private static final int PAGE = PageHashes.PAGE_POSITIONS;
    static final int LEAST_CHUNK = 32;
    private static final int MOST_CHUNK = 256;

    /** Later sections wait for the first chunk. With so many chunks for each of them, that costs a twentieth. */
    private static final int CHUNKS_A_SECTION = 20;

    /** Pages travel in steps, between which the link idles. */
    private static final double LINK_SHARE = 0.7;

    /** Both ends hold a step's pages in a buffer. */
    private static final long STEP_BYTES = 96 << 20;

    private static final int MOST_STEP = 2048;
    private static final int BISECTIONS = 12;

    /** Some of the layers that a node has in memory. */
    record Section(Contact node, LayerRange layers) {}

    /** The fastest cut for these positions; empty if the answering pipeline is as fast. */
    List<Section> plan(int from, int to) {
        List<Section> best = List.of();
        double least = aloneMicros() * (to - from);
        var chosen = new HashSet<>(answering.nodes());
        for (NodeId next : model.holders().stream()
                .map(holder -> holder.node().id())
                .distinct()
                .sorted(Comparator.comparingDouble(node -> nodeMicros(node, 1, 1)))
                .toList()) {
            chosen.add(next);
            List<Section> cut = fastest(model.holders().stream()
                    .filter(holder -> chosen.contains(holder.node().id()))
                    .toList());
            if (!cut.isEmpty() && micros(cut, from, to - from) < least) {
                best = cut;
                least = micros(cut, from, to - from);
            }
        }
        return best;
    }

    private List<Section> fastest(List<LayerHolders.Holder> holders) {
        List<Section> best = List.of();
        double low = 0;
        double high = aloneMicros();
        for (int i = 0; i < BISECTIONS; i++) {
            double middle = (low + high) / 2;
            List<Section> cut = within(holders, middle);
            if (cut.isEmpty()) {
                low = middle;
            } else {
                best = cut;
                high = middle;
            }
        }
        return best;
    }

    /** A holder whose layers end sooner goes first. An answering node goes last, so that others' pages travel while it computes. */
    private List<Section> within(List<LayerHolders.Holder> holders, double tokenMicros) {
        var cut = new ArrayList<Section>();
        int next = 0;
        for (LayerHolders.Holder holder : holders.stream()
                .sorted(Comparator.comparingInt(
                                (LayerHolders.Holder each) -> each.layers().last())
                        .thenComparing(each -> answering.runsOn(each.node().id()))
                        .thenComparing(each -> each.node().id()))
                .toList()) {
            NodeId node = holder.node().id();
            int own = layers(cut, node);
            int foreign = foreignLayers(cut, node);
            int end = next;
            for (int layer = next; holder.layers().contains(layer); layer++) {
                foreign += answers(node, layer) ? 0 : 1;
                if (nodeMicros(node, ++own, foreign) > tokenMicros) {
                    break;
                }
                end = model.bound().contains(layer + 1)
                                && layer < holder.layers().last()
                        ? end
                        : layer + 1;
            }
            if (end > next) {
                cut.add(new Section(holder.node(), new LayerRange(next, end - 1)));
                next = end;
            }
        }
        return next == layerCount() ? cut : List.of();
    }

    /** For a token in the answering pipeline's slowest node. */
    double aloneMicros() {
        return answering.nodes().stream()
                .mapToDouble(node -> layerMicros(node) * answeringLayers(node))
                .max()
                .orElseThrow();
    }

    /** @param lacking earlier positions that the sections must be sent first */
    double micros(List<Section> cut, int lacking, int tokens) {
        int chunk = chunk(cut, tokens);
        return tokenMicros(cut) * (tokens + (cut.size() - 1.0) * chunk)
                + copyMicros(cut, lacking)
                + copyMicros(cut, chunk);
    }

    /** All pages meet on the answering nodes' links, whereas rows go from neighbour to neighbour. */
    double tokenMicros(List<Section> cut) {
        return Math.max(
                ofNodes(cut, node -> nodeMicros(node, layers(cut, node), foreignLayers(cut, node)))
                        .max()
                        .orElse(0),
                ofNodes(cut, node -> linkMicros(node, foreignLayers(cut, node), 0))
                        .sum());
    }

    double copyMicros(List<Section> cut, int positions) {
        return ofNodes(
                        cut,
                        node -> carryMicros(
                                node,
                                foreignLayers(cut, node) * (positions * model.positionBytes() + model.snapshotBytes())))
                .sum();
    }

    private double layerMicros(NodeId node) {
        return layerScale * speeds.recent(node).tokenNanos();
    }

    private double carryMicros(NodeId node, double bytes) {
        return 1e6 * bytes / speeds.linkBytesPerSecond(node);
    }

    private static DoubleStream ofNodes(List<Section> cut, ToDoubleFunction<NodeId> micros) {
        return cut.stream().map(section -> section.node().id()).distinct().mapToDouble(micros);
    }

    /** @param foreign those of its layers that another node answers with */
    private double nodeMicros(NodeId node, int layers, int foreign) {
        return Math.max(layers * layerMicros(node), linkMicros(node, foreign, rowBytes));
    }

    private double linkMicros(NodeId node, int foreign, int otherBytes) {
        return foreign == 0
                ? 0
                : carryMicros(node, otherBytes + foreign * (model.positionBytes() + model.snapshotBytes() / step()))
                        / LINK_SHARE;
    }

    /** Whether this cut, or the answering pipeline if it is empty, takes a quarter longer than the best would if pages cost nothing. */
    boolean isSlowedByLink(List<Section> cut, int tokens) {
        var free = new ParallelPrefillPlanner(
                answering, new LayerHolders(model.holders(), 0, 0, model.bound()), speeds, layerScale, 0);
        List<Section> ideal = free.plan(0, tokens);
        return !ideal.isEmpty()
                && Math.min(tokenMicros(ideal), cut.isEmpty() ? aloneMicros() : tokenMicros(cut))
                        > 1.25 * free.tokenMicros(ideal);
    }

    static int chunk(List<Section> cut, int tokens) {
        return Math.clamp(
                tokens / CHUNKS_A_SECTION / Math.max(1, cut.size() - 1) / LEAST_CHUNK * LEAST_CHUNK,
                2 * LEAST_CHUNK,
                MOST_CHUNK);
    }

    /** The most positions whose pages are copied at a time. */
    int step() {
        return PAGE
                * Math.clamp((long) (STEP_BYTES / (PAGE * layerCount() * model.positionBytes())), 1, MOST_STEP / PAGE);
    }

    /** The largest part of its KV cache that an answering node holds a second time, in its sections. */
    double doubledShare(List<Section> cut, Predicate<NodeId> sharesPages) {
        return answering.nodes().stream()
                .mapToDouble(node -> (double) (sharesPages.test(node) ? foreignLayers(cut, node) : layers(cut, node))
                        / answeringLayers(node))
                .max()
                .orElseThrow();
    }

    private int layerCount() {
        return answering.hops().getLast().shard().layers().last() + 1;
    }

    private int answeringLayers(NodeId node) {
        return answering.rangesOf(node).mapToInt(LayerRange::count).sum();
    }

    private boolean answers(NodeId node, int layer) {
        return answering.hopOf(layer).node().id().equals(node);
    }

    private static IntStream layersOf(List<Section> cut, NodeId node) {
        return cut.stream()
                .filter(section -> section.node().id().equals(node))
                .flatMapToInt(section -> IntStream.rangeClosed(
                        section.layers().first(), section.layers().last()));
    }

    private static int layers(List<Section> cut, NodeId node) {
        return (int) layersOf(cut, node).count();
    }

    private int foreignLayers(List<Section> cut, NodeId node) {
        return (int) layersOf(cut, node).filter(layer -> !answers(node, layer)).count();
    }
}
