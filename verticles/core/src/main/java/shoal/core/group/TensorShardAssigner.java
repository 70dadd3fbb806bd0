package shoal.core.group;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.ToDoubleFunction;
import java.util.stream.IntStream;
import shoal.codec.base.NodeId;
import shoal.codec.group.RowShares;
import shoal.codec.group.Serves;
import shoal.core.group.GroupPlan.StageGroup;

/**
 * Assigns each member of a tensor-parallel group its share of the rows: by speed, and within each node's memory. The stages are
 * dealt together, since a node that is full with its own stage has room for others' rows only because it gives its own away. That
 * takes groups which serve all steps.
 */
final class TensorShardAssigner {
    private static final int MOST_ROUNDS = 48;

    /** An overfull node gives up a little more than it must, or the rounds would only approach its limit. */
    private static final double UNDERSHOOT = 0.995;

    /** A helper holds up to this part more than its planned share, so that {@code Balance} can give it more. */
    private static final double MARGIN = 0.25;

    private static final int MARGIN_HALVINGS = 4;

    private final GroupQuestion question;
    private final Serves serves;

    /** A node's memory, or what its own stages take if the placement has given it more. */
    private final Map<NodeId, Long> limits;

    /** The part of its speed that each node's memory lets it use; 1 if it is missing. */
    private final Map<NodeId, Double> usable = new HashMap<>();

    TensorShardAssigner(GroupQuestion question, Serves serves) {
        this.question = question;
        this.serves = serves;
        limits = memory(question.stages().stream()
                .map(stage -> StageGroup.alone(stage.leader()))
                .toList());
        question.nodes().forEach((id, node) -> limits.merge(id, node.memoryBytes(), Math::max));
    }

    /** One stage's shares without margins, by what the last {@link #deal} found of the nodes' memory. */
    StageGroup sketch(int stage, List<NodeId> members) {
        return crew(stage, members, _ -> 0);
    }

    /** Deals all stages. If there is no deal that fits, {@link #overfull} tells so of the result. */
    List<StageGroup> deal(List<List<NodeId>> members) {
        usable.clear();
        List<StageGroup> tight = crews(members, _ -> 0);
        for (int round = 0; round < MOST_ROUNDS; round++) {
            Map<NodeId, Double> over = overfull(tight);
            if (over.isEmpty()) {
                return withMargins(members, tight);
            }
            // A node's share of a stage falls more slowly than its weight, so the step is squared.
            over.forEach((node, times) -> usable.merge(node, UNDERSHOOT / (times * times), (a, b) -> a * b));
            tight = crews(members, _ -> 0);
        }
        return tight;
    }

    private List<StageGroup> withMargins(List<List<NodeId>> members, List<StageGroup> tight) {
        var halvings = new HashMap<NodeId, Integer>();
        for (int round = 0; round <= MARGIN_HALVINGS; round++) {
            List<StageGroup> wide = crews(members, node -> {
                int halved = halvings.getOrDefault(node, 0);
                return halved == MARGIN_HALVINGS ? 0 : MARGIN / (1 << halved);
            });
            Map<NodeId, Double> over = overfull(wide);
            if (over.isEmpty()) {
                return wide;
            }
            over.keySet().forEach(node -> halvings.merge(node, 1, Integer::sum));
        }
        return tight;
    }

    /** The nodes that these crews give too much, with how many times their memory. */
    Map<NodeId, Double> overfull(List<StageGroup> crews) {
        var over = new TreeMap<NodeId, Double>();
        memory(crews).forEach((node, bytes) -> {
            long limit = limits.getOrDefault(node, 0L);
            if (bytes > limit) {
                over.put(node, (double) bytes / Math.max(1, limit));
            }
        });
        return over;
    }

    private Map<NodeId, Long> memory(List<StageGroup> crews) {
        var bytes = new HashMap<NodeId, Long>();
        for (int stage = 0; stage < crews.size(); stage++) {
            StageGroup crew = crews.get(stage);
            StageWork work = question.stages().get(stage).work();
            for (int rank = 0; rank < crew.members().size(); rank++) {
                bytes.merge(crew.members().get(rank), work.memoryBytes(crew, rank), Long::sum);
            }
        }
        return bytes;
    }

    private List<StageGroup> crews(List<List<NodeId>> members, ToDoubleFunction<NodeId> margin) {
        return IntStream.range(0, members.size())
                .mapToObj(stage -> crew(stage, members.get(stage), margin))
                .toList();
    }

    private StageGroup crew(int stage, List<NodeId> members, ToDoubleFunction<NodeId> margin) {
        double all =
                members.stream().mapToDouble(member -> weight(stage, member)).sum();
        // Each member has one part at least.
        int free = RowShares.WHOLE - members.size();
        List<NodeId> helpers = members.subList(1, members.size());
        int[] planned = helpers.stream()
                .mapToInt(helper -> 1 + (int) (free * (weight(stage, helper) / all)))
                .toArray();
        int given = IntStream.of(planned).sum();
        // The helpers' rows do not overlap, so all margins come out of the leader's share.
        double widest = (RowShares.WHOLE - given) / 2.0 / Math.max(1, given);
        var shares = new ArrayList<RowShares.Share>();
        for (int i = 0; i < planned.length; i++) {
            int more = (int) (planned[i] * Math.min(widest, margin.applyAsDouble(helpers.get(i))));
            shares.add(new RowShares.Share(planned[i], planned[i] + more));
        }
        return new StageGroup(members, new RowShares(shares), serves);
    }

    private double weight(int stage, NodeId node) {
        double speed =
                question.stages().get(stage).isTiny() ? 1 : question.node(node).bytesPerSecond();
        boolean keepsAll =
                serves != Serves.ALL && node.equals(question.stages().get(stage).leader());
        return Math.max(Double.MIN_NORMAL, speed * (keepsAll ? 1 : usable.getOrDefault(node, 1.0)));
    }
}
