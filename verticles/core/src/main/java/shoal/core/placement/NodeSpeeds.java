package shoal.core.placement;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import shoal.codec.base.NodeId;
import shoal.codec.wire.StageEntry;

/**
 * The one table of how fast each node is with one model: for a step, for a token, and on its link. The nodes' probes give the first
 * figures, and each micro-batch corrects them. A node that has computed nothing yet counts like those that have, scaled by its probe.
 *
 * <p>Plans for a load read the {@link #usual} speed, and those for one request the {@link #lone} one. Decisions about a running request read the {@link #recent} one.
 */
public final class NodeSpeeds {
    /** The best of so many transfers counts, since other traffic and cold code only ever lower a rate. */
    public static final int LINK_SAMPLES = 3;

    /** The {@link #promptSpeedup} of a machine with many cores. With few it is lower. */
    public static final double ASSUMED_PROMPT_SPEEDUP = 8;

    /** An unmeasured link counts as a gigabit's. */
    private static final double ASSUMED_LINK_BYTES_PER_SECOND = 125e6;

    /** Until a node has read a prompt, so many tokens are taken to double a step. */
    private static final double ASSUMED_TOKENS_A_STEP = 8;

    /** Deeper micro-batches tell more about their conversations than about the machines, so they only compare their own nodes. */
    private static final int MOST_DEPTH = 1024;

    /** A node's first micro-batches also pay for cold code and memory, so the quickest of them counts. */
    private static final int COLD_SAMPLES = 4;

    /** The usual speed is the mean over about so much work. */
    private static final double USUAL_NANOS = 20e9;

    private static final double MOST_WEIGHT = 0.1;

    /** One micro-batch may have met a pause of the whole process. */
    private static final double MOST_SURPRISE = 4;

    /** Noise only ever adds time, so for the recent speed a quick micro-batch weighs more than a slow one. */
    private static final double WEIGHT_OF_QUICK = 0.6;

    private static final double WEIGHT_OF_SLOW = 0.25;

    private static final double DRIFTING_PACE = 1.5;

    /** A node that seemed slow gets no work that would correct that, so its figures expire. */
    private static final long RECENT_NANOS = Duration.ofMinutes(1).toNanos();

    private static final long KEPT_NANOS = Duration.ofMinutes(10).toNanos();

    /** After so long, all probes of a node that has slowed down are from the time since. */
    private static final long SLOW_NANOS = Duration.ofMinutes(3).toNanos();

    /** The mix of prompts and answers is that of about so many sampled tokens. */
    private static final double MIX_TOKENS = 10_000;

    /** Nanoseconds for a byte of {@link LayerWork}: once in each micro-batch, and for each token in it. */
    public record Speed(double stepNanos, double tokenNanos) {
        public Speed times(double factor) {
            return new Speed(factor * stepNanos, factor * tokenNanos);
        }

        /** As a probe measures it. */
        public double bytesPerSecond() {
            return 1e9 / (stepNanos + tokenNanos);
        }
    }

    /** @param depth the mean position of its tokens */
    public record Batch(int tokens, int sampled, int depth) {}

    private static final class Row {
        Speed usual;

        /** The recent time over the usual one. */
        double pace = 1;

        /** The micro-batches whose time was mostly that of the step, and mostly that of the tokens. */
        int steps;

        int chunks;
        long atNanos;

        Row(Speed first) {
            usual = first;
        }
    }

    /** One node's part in one micro-batch. */
    private static final class Sample {
        double stepBytes;
        double tokenBytes;
        double nanos = 1;

        double expected(Speed speed) {
            return stepBytes * speed.stepNanos + tokenBytes * speed.tokenNanos;
        }
    }

    private final Map<NodeId, Row> rows = new LinkedHashMap<>();
    private final Map<NodeId, LikeSpeeds.Settled> probes = new HashMap<>();
    private final Map<NodeId, Long> slowSince = new HashMap<>();
    private final Map<NodeId, ArrayDeque<Double>> links = new HashMap<>();
    private LayerWork work = LayerWork.UNKNOWN;
    private double promptTokens;
    private double sampledTokens;

    /** Call it before anything is measured. */
    public void describe(LayerWork model) {
        work = model;
    }

    public LayerWork work() {
        return work;
    }

    /** What a node has measured of itself, with single tokens; 0 if it has not. */
    public void probed(NodeId node, double bytesPerSecond) {
        if (bytesPerSecond > 0
                && !(probes.get(node) instanceof LikeSpeeds.Settled known
                        && known.bytesPerSecond() == bytesPerSecond)) {
            probes.put(node, new LikeSpeeds.Settled(bytesPerSecond, bytesPerSecond, bytesPerSecond, false));
        }
    }

    /** The same for all nodes at once. Those that their probes cannot tell apart get one figure, so that noise moves no layers. */
    public void probed(List<LikeSpeeds.Told> nodes, long nowNanos) {
        slowSince.values().removeIf(since -> nowNanos - since > SLOW_NANOS);
        probes.putAll(LikeSpeeds.of(nodes.stream().map(this::asOfLate).toList()));
    }

    /** A node's micro-batches have become much slower, which its probes will show only later. */
    public void slowed(NodeId node, long nowNanos) {
        slowSince.put(node, nowNanos);
    }

    private LikeSpeeds.Told asOfLate(LikeSpeeds.Told told) {
        return slowSince.containsKey(told.node()) && told.measured() instanceof SpeedWindow.Estimate probe
                ? new LikeSpeeds.Told(
                        told.node(),
                        told.kind(),
                        new SpeedWindow.Estimate(
                                Math.max(1, probe.bytesPerSecond() / StragglerDetector.TIMES_SLOWER),
                                Math.max(1, probe.mayReach() / StragglerDetector.TIMES_SLOWER)))
                : told;
    }

    /** Each node's speed in the steps of a lone request, with its uncertainty; empty while no node has told one. */
    public Map<NodeId, LikeSpeeds.Settled> lone() {
        return Map.copyOf(probes);
    }

    /** A micro-batch has passed these stages. */
    public void computed(List<StageEntry> stages, Batch batch, List<Integer> busyMicros, long nowNanos) {
        var samples = new LinkedHashMap<NodeId, Sample>();
        for (int index = 0; index < busyMicros.size(); index++) {
            StageEntry stage = stages.get(index);
            Sample sample = samples.computeIfAbsent(stage.node(), _ -> new Sample());
            double head = work.headBytes(stage.layers());
            sample.stepBytes += work.bytes(stage.layers()) + (batch.sampled > 0 ? head : 0);
            sample.tokenBytes += work.bytes(stage.layers()) * batch.tokens + head * batch.sampled;
            sample.nanos += 1000.0 * busyMicros.get(index);
        }
        double depthCost = batch.depth > MOST_DEPTH ? depthCost(samples) : 1;
        samples.keySet().forEach(this::row); // Each new row starts from the figures before this micro-batch.
        samples.forEach((node, sample) -> learn(row(node), sample, sample.nanos / depthCost));
        // In a deep micro-batch, a node that has become slow must not pass for the cost of the depth.
        double quickest = batch.depth <= MOST_DEPTH
                ? 1
                : samples.entrySet().stream()
                        .mapToDouble(
                                each -> each.getValue().nanos / each.getValue().expected(usual(each.getKey())))
                        .min()
                        .orElseThrow();
        samples.forEach((node, sample) -> {
            Row row = row(node);
            double surprise = sample.nanos / quickest / sample.expected(row.usual) / row.pace;
            row.pace *= Math.pow(surprise, surprise < 1 ? WEIGHT_OF_QUICK : WEIGHT_OF_SLOW);
            row.atNanos = nowNanos;
        });
        double kept = Math.exp(-batch.sampled / MIX_TOKENS);
        promptTokens = kept * promptTokens + Math.max(0, batch.tokens - batch.sampled);
        sampledTokens = kept * sampledTokens + batch.sampled;
    }

    private Row row(NodeId node) {
        Row row = rows.get(node) instanceof Row known ? known : new Row(usual(node));
        rows.put(node, row);
        return row;
    }

    /** By the nodes that are known already, if there are any. */
    private double depthCost(Map<NodeId, Sample> samples) {
        boolean knowsAny = samples.keySet().stream().anyMatch(rows::containsKey);
        double took = 0;
        double expected = 0;
        for (Map.Entry<NodeId, Sample> each : samples.entrySet()) {
            if (!knowsAny || rows.containsKey(each.getKey())) {
                took += each.getValue().nanos;
                expected += each.getValue().expected(usual(each.getKey()));
            }
        }
        return took / expected;
    }

    /** Corrects the time of a step and that of a token, each by its share in the sample's time. */
    private static void learn(Row row, Sample sample, double nanos) {
        double expected = sample.expected(row.usual);
        double ratio = nanos / expected;
        double ofStep = sample.stepBytes * row.usual.stepNanos / expected;
        boolean isFirst = row.steps + row.chunks == 0;
        int count = ofStep > 0.5 ? ++row.steps : ++row.chunks;
        if (isFirst) {
            row.usual = row.usual.times(ratio);
            return;
        }
        double weight = ratio < 1 && count <= COLD_SAMPLES
                ? 1
                : Math.max(1.0 / count, Math.min(MOST_WEIGHT, row.pace * expected / USUAL_NANOS));
        double change = 1 + weight * (Math.min(ratio, MOST_SURPRISE) - 1);
        double norm = ofStep * ofStep + (1 - ofStep) * (1 - ofStep);
        double step = row.usual.stepNanos * Math.pow(change, ofStep / norm);
        double token = row.usual.tokenNanos * Math.pow(change, (1 - ofStep) / norm);
        row.usual = new Speed(step, token);
    }

    public void carried(NodeId node, double bytesPerSecond) {
        ArrayDeque<Double> rates = links.computeIfAbsent(node, _ -> new ArrayDeque<>());
        rates.add(bytesPerSecond);
        if (rates.size() > LINK_SAMPLES) {
            rates.remove();
        }
    }

    /** @param overlapNanos when requests last overlapped. Under a load, another try for a node that was too slow would move layers */
    public void expire(long nowNanos, long overlapNanos) {
        boolean mayRetry = nowNanos - overlapNanos > RECENT_NANOS;
        rows.entrySet().removeIf(each -> {
            long idleNanos = nowNanos - each.getValue().atNanos;
            if (idleNanos > RECENT_NANOS) {
                each.getValue().pace = 1;
            }
            boolean isOld = mayRetry && idleNanos > KEPT_NANOS;
            if (isOld) {
                links.remove(each.getKey());
            }
            return isOld;
        });
    }

    public boolean isMeasured(NodeId node) {
        return rows.get(node) instanceof Row row && row.steps + row.chunks >= COLD_SAMPLES;
    }

    /** Whether any node has become so much slower that its usual speed has not caught up yet. */
    public boolean isDrifting() {
        return rows.values().stream().anyMatch(row -> row.pace > DRIFTING_PACE);
    }

    /** How many parts of prompts it has computed. */
    public int chunks(NodeId node) {
        return rows.get(node) instanceof Row row ? row.chunks : 0;
    }

    public Speed usual(NodeId node) {
        if (rows.get(node) instanceof Row row) {
            return row.usual;
        }
        double probe = probe(node);
        if (rows.isEmpty()) {
            double token = 1e9 / probe / (1 + ASSUMED_TOKENS_A_STEP);
            return new Speed(ASSUMED_TOKENS_A_STEP * token, token);
        }
        double step = 0;
        double token = 0;
        for (Map.Entry<NodeId, Row> each : rows.entrySet()) {
            double scale =
                    probes.containsKey(node) && probes.containsKey(each.getKey()) ? probe(each.getKey()) / probe : 1;
            step += Math.log(scale * each.getValue().usual.stepNanos);
            token += Math.log(scale * each.getValue().usual.tokenNanos);
        }
        return new Speed(Math.exp(step / rows.size()), Math.exp(token / rows.size()));
    }

    /** In bytes a second. A node that has told nothing counts as the slowest that has. */
    public double probe(NodeId node) {
        return probes.get(node) instanceof LikeSpeeds.Settled own
                ? own.bytesPerSecond()
                : probes.values().stream()
                        .mapToDouble(LikeSpeeds.Settled::bytesPerSecond)
                        .min()
                        .orElse(PlacementPlanner.ASSUMED_BYTES_PER_SECOND);
    }

    public Speed recent(NodeId node) {
        return rows.get(node) instanceof Row row ? row.usual.times(row.pace) : usual(node);
    }

    /** The recent speed of these stages together. */
    public PipelineSpeed of(List<StageEntry> stages, double linkMicros) {
        var byNode = new HashMap<NodeId, Double>();
        double step = 0;
        double token = 0;
        double slowest = 0;
        for (StageEntry stage : stages) {
            Speed speed = recent(stage.node());
            double bytes = work.bytes(stage.layers());
            step += bytes * speed.stepNanos + work.headBytes(stage.layers()) * (speed.stepNanos + speed.tokenNanos);
            token += bytes * speed.tokenNanos;
            slowest = Math.max(slowest, byNode.merge(stage.node(), bytes * speed.tokenNanos, Double::sum));
        }
        return new PipelineSpeed(step / 1000, token / 1000, slowest / token, linkMicros);
    }

    /** How many tokens of a prompt take the time of one of an answer, on the nodes that have computed both. */
    public double promptSpeedup() {
        return rows.values().stream()
                .filter(row -> Math.min(row.steps, row.chunks) >= COLD_SAMPLES)
                .mapToDouble(row -> 1 + row.usual.stepNanos / row.usual.tokenNanos)
                .average()
                .orElse(ASSUMED_PROMPT_SPEEDUP);
    }

    public double linkBytesPerSecond(NodeId node) {
        return links.get(node) instanceof ArrayDeque<Double> rates
                ? Collections.max(rates)
                : ASSUMED_LINK_BYTES_PER_SECOND;
    }

    public int linkSamples(NodeId node) {
        return links.get(node) instanceof ArrayDeque<Double> rates ? rates.size() : 0;
    }

    /** The tokens that were computed for each one that was sampled, beside that one. */
    public double promptTokensEach() {
        return promptTokens / Math.max(1, sampledTokens);
    }

    /** The figures of this moment, for a search on another thread. */
    public record Snapshot(LayerWork work, Map<NodeId, Speed> speeds, Map<NodeId, Double> linkBytesPerSecond) {}

    public Snapshot snapshot(Set<NodeId> nodes) {
        return new Snapshot(
                work,
                nodes.stream().collect(Collectors.toUnmodifiableMap(node -> node, this::usual)),
                nodes.stream().collect(Collectors.toUnmodifiableMap(node -> node, this::linkBytesPerSecond)));
    }
}
