package shoal.core.placement;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/**
 * Predicts how many tokens of answers a pipeline writes in a second under a {@link Demand}, and cuts it so that they are most. Nodes and
 * parts are indexes into the question here, since a search tries thousands of pipelines.
 */
final class ThroughputModel {
    /** Micro-batches differ in length, so each further machine of a pipeline waits for the others by this share of its time. */
    private static final double WAIT_A_MACHINE = 0.05;

    /** As the scheduler fills a crowd's micro-batches: their tokens take this multiple of a step. */
    private static final double FILL = 3;

    /**
     * A pipeline.
     *
     * @param ends for each of its nodes, the part after its last one
     */
    record Chain(List<Integer> nodes, List<Integer> ends) {
        int start(int place) {
            return place == 0 ? 0 : ends.get(place - 1);
        }
    }

    final PlacementPlanner.Question question;
    final List<LayerRange> ranges;
    private final Demand demand;
    private final NodeSpeeds.Speed[] speeds;
    private final double[] linkBytesPerSecond;
    private final Map<NodeId, Integer> indexes = new HashMap<>();
    private final int parts;
    private final double headBytes;

    /** The sums before each part. */
    private final double[] workBefore;

    private final long[][] missingBefore;
    private final int[][] barredBefore;

    /** The memory of a stage, by its first part and the one after its last. */
    private final long[][] stored;

    /** The answers that share a micro-batch if all nodes take part. */
    private final double answersABatch;

    /** The tokens of prompts that a micro-batch takes. */
    private final double fillTokens;

    /** @param loadedBytes the weights that each node has been measured with */
    ThroughputModel(ContextFitting.Cut cut, Demand demand, NodeSpeeds.Snapshot table, Map<NodeId, Long> loadedBytes) {
        this.demand = demand;
        question = cut.question();
        ranges = cut.ranges();
        parts = ranges.size();
        headBytes = table.work().headBytes(ranges.getLast());
        workBefore = new double[parts + 1];
        stored = new long[parts][parts + 1];
        for (int from = 0; from < parts; from++) {
            workBefore[from + 1] = workBefore[from] + table.work().bytes(ranges.get(from));
            long weights = 0;
            for (int to = from + 1; to <= parts; to++) {
                weights += question.partBytes().get(to - 1);
                stored[from][to] = weights + question.cuts().contextBytes(from, to - 1);
            }
        }
        int count = question.candidates().size();
        speeds = new NodeSpeeds.Speed[count];
        linkBytesPerSecond = new double[count];
        missingBefore = new long[count][parts + 1];
        barredBefore = new int[count][parts + 1];
        for (int index = 0; index < count; index++) {
            PlacementPlanner.Candidate node = node(index);
            indexes.put(node.id(), index);
            speeds[index] = Objects.requireNonNull(table.speeds().get(node.id()))
                    .times(1 / node.gpu().slowdown(loadedBytes.getOrDefault(node.id(), 0L)));
            linkBytesPerSecond[index] =
                    Objects.requireNonNull(table.linkBytesPerSecond().get(node.id()));
            for (int part = 0; part < parts; part++) {
                missingBefore[index][part + 1] = missingBefore[index][part]
                        + (node.held().contains(part) ? 0 : question.partBytes().get(part));
                barredBefore[index][part + 1] =
                        barredBefore[index][part] + (question.privacy().allows(node.id(), part) ? 0 : 1);
            }
        }
        fillTokens = FILL
                * Arrays.stream(speeds)
                        .mapToDouble(speed -> speed.stepNanos() / speed.tokenNanos())
                        .average()
                        .orElseThrow();
        answersABatch = Math.max(1, (double) demand.requests() / count);
    }

    int nodes() {
        return speeds.length;
    }

    PlacementPlanner.Candidate node(int index) {
        return question.candidates().get(index);
    }

    /** Null if one of its nodes is no candidate, or one of its stages is not made of whole parts. A node's neighbouring stages become one. */
    @Nullable Chain chain(PipelineRoute way) {
        var nodes = new ArrayList<Integer>();
        var ends = new ArrayList<Integer>();
        for (Holding stage : Holding.stagesOf(way)) {
            int last = IntStream.range(0, parts)
                    .filter(part -> ranges.get(part).last() == stage.layers().last())
                    .findFirst()
                    .orElse(-1);
            if (last < 0 || !(indexes.get(stage.node()) instanceof Integer node)) {
                return null;
            }
            if (!nodes.isEmpty() && nodes.getLast().equals(node)) {
                ends.removeLast();
            } else {
                nodes.add(node);
            }
            ends.add(last + 1);
        }
        return new Chain(nodes, ends);
    }

    /** The memory of these parts as one stage. */
    long bytes(int from, int to) {
        return stored[from][to];
    }

    private boolean fits(int node, int from, int to) {
        return stored[from][to] <= node(node).memoryBytes() && barredBefore[node][from] == barredBefore[node][to];
    }

    boolean fits(Chain chain) {
        return IntStream.range(0, chain.nodes.size())
                .allMatch(place -> chain.start(place) < chain.ends.get(place)
                        && fits(chain.nodes.get(place), chain.start(place), chain.ends.get(place)));
    }

    /** How long a node fetches what it lacks of its place in a pipeline. */
    double fetchSeconds(Chain chain, int place) {
        int node = chain.nodes.get(place);
        return (missingBefore[node][chain.ends.get(place)] - missingBefore[node][chain.start(place)])
                / linkBytesPerSecond[node];
    }

    private double slowdown(int node, int from, int to) {
        return node(node).gpu().slowdown(stored[from][to]);
    }

    /** For a micro-batch with the next tokens of so many answers. */
    private double decodeNanos(int node, int from, int to, double answers) {
        double bytes = workBefore[to] - workBefore[from] + (to == parts ? headBytes : 0);
        return slowdown(node, from, to) * bytes * (speeds[node].stepNanos() + answers * speeds[node].tokenNanos());
    }

    /** For the prompts that come with those tokens. What exceeds a micro-batch's fill pays for further steps. */
    private double prefillNanos(int node, int from, int to, double answers) {
        double tokens = answers * demand.promptTokens();
        return slowdown(node, from, to)
                * (workBefore[to] - workBefore[from])
                * (tokens * speeds[node].tokenNanos()
                        + Math.max(0, tokens / fillTokens - 1) * speeds[node].stepNanos());
    }

    private double busyNanos(int node, int from, int to, double answers) {
        return decodeNanos(node, from, to, answers) + prefillNanos(node, from, to, answers);
    }

    /** What a node would write in a second if it held the whole model, and had its share of the requests. */
    double capacity(int node) {
        return 1e9 * answersABatch * slowdown(node, 0, parts) / busyNanos(node, 0, parts, answersABatch);
    }

    /** The cut that balances these nodes in this order; null if they cannot hold the model so. */
    @Nullable Chain cut(List<Integer> order) {
        int count = order.size();
        var cost = new double[count + 1][parts + 1];
        var begin = new int[count + 1][parts + 1];
        Arrays.stream(cost).forEach(row -> Arrays.fill(row, Double.POSITIVE_INFINITY));
        cost[0][0] = 0;
        for (int place = 0; place < count; place++) {
            int node = order.get(place);
            for (int from = place; from < parts; from++) {
                if (cost[place][from] == Double.POSITIVE_INFINITY) {
                    continue;
                }
                for (int to = place + 1 == count ? parts : from + 1; to <= parts && fits(node, from, to); to++) {
                    // A high power stands for the slowest node, and leaves none of the others needlessly near it.
                    double time = 1e-9
                            * (busyNanos(node, from, to, answersABatch)
                                    + question.cuts().wayNanos(from));
                    time *= time;
                    time *= time;
                    time *= time;
                    double total = cost[place][from] + time * time;
                    if (total < cost[place + 1][to]) {
                        cost[place + 1][to] = total;
                        begin[place + 1][to] = from;
                    }
                }
            }
        }
        if (count == 0 || cost[count][parts] == Double.POSITIVE_INFINITY) {
            return null;
        }
        var ends = new Integer[count];
        for (int place = count, end = parts; place > 0; end = begin[place--][end]) {
            ends[place - 1] = end;
        }
        return new Chain(List.copyOf(order), List.of(ends));
    }

    private double linkNanos(Chain chain) {
        NodeId before = question.coordinator();
        double nanos = 0;
        for (int place = 0; place < chain.nodes.size(); place++) {
            NodeId node = node(chain.nodes.get(place)).id();
            nanos += question.links().nanos(before, node) + question.cuts().wayNanos(chain.start(place));
            before = node;
        }
        return nanos + question.links().nanos(before, question.coordinator());
    }

    /** From one token of a lone answer to the next. */
    double tokenNanos(Chain chain) {
        return linkNanos(chain)
                + IntStream.range(0, chain.nodes.size())
                        .mapToDouble(place ->
                                decodeNanos(chain.nodes.get(place), chain.start(place), chain.ends.get(place), 1))
                        .sum();
    }

    /** The tokens a second of so many requests. One micro-batch for each machine is under way, and they share the requests. */
    double rate(Chain chain, double requests) {
        int machines = (int) chain.nodes.stream().distinct().count();
        double batches = Math.clamp(requests, 1, machines);
        double answers = Math.max(1, requests / batches);
        var busy = new double[chain.nodes.size()];
        double decode = 0;
        double prefill = 0;
        double slowestPrefill = 0;
        for (int place = 0; place < busy.length; place++) {
            int node = chain.nodes.get(place);
            double own = decodeNanos(node, chain.start(place), chain.ends.get(place), answers);
            double prompts = prefillNanos(node, chain.start(place), chain.ends.get(place), answers);
            busy[chain.nodes.indexOf(node)] += own + prompts;
            decode += own;
            prefill += prompts;
            slowestPrefill = Math.max(slowestPrefill, prompts);
        }
        // Machines that have no micro-batch of an answer work side by side on a prompt's chunks.
        double taken = batches / machines;
        double round = linkNanos(chain) + decode + taken * prefill + (1 - taken) * slowestPrefill;
        double cycle = Math.max(round, batches * Arrays.stream(busy).max().orElseThrow());
        return 1e9 * requests / cycle / (1 + WAIT_A_MACHINE * (batches - 1));
    }

    /** The tokens a second of all these pipelines, where each request goes to the one that gains the most by it. */
    double rate(List<Chain> chains) {
        double portion = Math.max(1, demand.requests() / (4.0 * nodes()));
        var requests = new double[chains.size()];
        var rates = new double[chains.size()];
        double[] next =
                chains.stream().mapToDouble(chain -> rate(chain, portion)).toArray();
        for (double given = portion; given <= demand.requests() + portion / 2; given += portion) {
            int best = 0;
            for (int index = 1; index < next.length; index++) {
                best = next[index] - rates[index] > next[best] - rates[best] ? index : best;
            }
            requests[best] += portion;
            rates[best] = next[best];
            next[best] = rate(chains.get(best), requests[best] + portion);
        }
        return Arrays.stream(rates).sum();
    }
}
