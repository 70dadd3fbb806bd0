package shoal.core.group;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.core.placement.PlacementPlanner.MANY;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.group.Division;
import shoal.codec.group.RowShares;
import shoal.codec.group.Serves;
import shoal.core.group.GroupPlan.StageGroup;
import shoal.core.group.GroupQuestion.Host;
import shoal.core.group.GroupQuestion.Node;
import shoal.core.placement.Privacy;

class GroupPlannerTest {
    private static final long GB = 1_000_000_000;
    private static final NodeId A = id("a");
    private static final NodeId B = id("b");
    private static final NodeId C = id("c");
    private static final NodeId D = id("d");

    private static NodeId id(String name) {
        return new NodeId(Hash256.sha256(name.getBytes(StandardCharsets.UTF_8)));
    }

    /** So many layers of a 70B model in Q4_K_M, of 0.52 GB each. */
    private static StageWork layers(int count) {
        return new StageWork(
                new LayerRange(0, count - 1),
                new StageWork.Weights(count * 470_000_000L, count * 17_000_000L),
                new StageWork.Heads(8, count * 50_000_000L, count * 17_000_000L),
                StageWork.Experts.NONE,
                new StageWork.Exchanges(4 * count + 1, count * 107_000L, count * 8_192L));
    }

    /** So many layers of a mixture with 2 of 8 experts. */
    private static StageWork mixture(int count) {
        return new StageWork(
                new LayerRange(0, count - 1),
                new StageWork.Weights(count * 10_000_000L, count * 17_000_000L),
                new StageWork.Heads(8, count * 15_000_000L, count * 17_000_000L),
                new StageWork.Experts(8, 2, count * 800_000_000L),
                new StageWork.Exchanges(3 * count + 1, count * 54_000L, count * 8_192L));
    }

    private static final class Swarm {
        final List<GroupQuestion.Stage> stages = new ArrayList<>();
        final Map<NodeId, Node> nodes = new HashMap<>();
        final Map<NodeId, Long> distance = new HashMap<>();
        final Map<Set<NodeId>, String> unlinked = new HashMap<>();
        Privacy privacy = Privacy.NONE;
        double bitsPerSecond = 1e9;
        int sequences = 1;
        boolean forced;

        Swarm node(NodeId id, double gigabytesPerSecond, double gigabytes) {
            nodes.put(
                    id, new Node(gigabytesPerSecond * GB, (long) (gigabytes * GB), new Host(id.toHex(), 4), 4, "", ""));
            return this;
        }

        Swarm stage(NodeId leader, StageWork work) {
            stages.add(new GroupQuestion.Stage(leader, work));
            return this;
        }

        GroupQuestion question() {
            var network = new GroupQuestion.Network(
                    A,
                    (a, b) -> a.equals(b) ? 0 : distance.getOrDefault(a, 50_000L) + distance.getOrDefault(b, 50_000L),
                    (_, _) -> bitsPerSecond,
                    unlinked);
            return new GroupQuestion(stages, nodes, network, privacy, sequences, forced);
        }

        GroupPlan plan() {
            return GroupPlanner.plan(question());
        }

        Set<NodeId> members(int stage) {
            return Set.copyOf(plan().crews().get(stage).members());
        }
    }

    private static Swarm pair() {
        return new Swarm().node(A, 20, 16).node(B, 20, 16).stage(A, layers(10));
    }

    private static Swarm fourDesktops() {
        Swarm swarm =
                new Swarm().node(A, 20, 15).node(B, 20, 15).node(C, 20, 15).node(D, 20, 15);
        swarm.bitsPerSecond = 10e9;
        return swarm.stage(A, layers(27)).stage(B, layers(27)).stage(C, layers(26));
    }

    private static double share(StageGroup crew, NodeId node) {
        return (double) Division.asPlanned(crew.deal()).share(crew.members().indexOf(node)) / RowShares.WHOLE;
    }

    @Test
    void fourFullDesktopsAllHelpEachOtherAndAreThreeTimesAsFast() {
        Swarm swarm = fourDesktops();
        GroupPlan plan = swarm.plan();
        for (StageGroup crew : plan.crews()) {
            assertEquals(Set.of(A, B, C, D), Set.copyOf(crew.members()));
            crew.members().forEach(member -> assertEquals(0.25, share(crew, member), 0.01));
            crew.deal().shares().forEach(share -> assertTrue(share.held() > share.planned()));
        }
        assertEquals(3.4, (double) GroupPlanner.alone(swarm.question()).tokenNanos() / plan.tokenNanos(), 0.15);
    }

    /** A leader that computes prompts alone needs all its rows, so only the machine without a stage has room to help. */
    @Test
    void onAGigabitTheyWouldSlowPromptsDownAndOnlyTheIdleOneHelps() {
        Swarm swarm = fourDesktops();
        swarm.bitsPerSecond = 1e9;
        GroupPlan plan = swarm.plan();
        for (StageGroup crew : plan.crews()) {
            assertEquals(List.of(D), crew.members().subList(1, crew.members().size()));
            assertEquals(Serves.ANSWERS, crew.serves());
        }
        assertEquals(1.35, (double) GroupPlanner.alone(swarm.question()).tokenNanos() / plan.tokenNanos(), 0.1);
    }

    /** So many layers of a 7B model in Q4_K_M, each of whose heads has keys and values of its own. */
    private static StageWork smallLayers(int count) {
        return new StageWork(
                new LayerRange(0, count - 1),
                new StageWork.Weights(count * 93_000_000L, count * 67_000_000L),
                new StageWork.Heads(32, count * 30_000_000L, count * 67_000_000L),
                StageWork.Experts.NONE,
                new StageWork.Exchanges(4 * count + 1, count * 50_000L, count * 32_768L));
    }

    @ParameterizedTest
    @CsvSource({"10000, ANSWERS", "300, ANSWERS", "20, "})
    void stagesThatHelpEachOtherLeavePromptsToThePipeline(int megabits, @Nullable Serves expected) {
        Swarm swarm = new Swarm();
        List.of(A, B, C).forEach(node -> swarm.node(node, 8, 4).stage(node, smallLayers(11)));
        swarm.bitsPerSecond = 1e6 * megabits;
        swarm.plan().crews().forEach(crew -> assertEquals(expected, crew.isGroup() ? crew.serves() : null));
    }

    @ParameterizedTest
    @CsvSource({"10000, 50, ALL", "100, 50, ANSWERS", "10000, 2000, PROMPTS", "100, 2000, "})
    void aGroupServesTheStepsThatItsLinkSpeedsUp(int megabits, int delayMicros, @Nullable Serves expected) {
        Swarm swarm = pair().node(A, 25, 16).node(B, 25, 16);
        swarm.bitsPerSecond = 1e6 * megabits;
        swarm.distance.put(B, 1000L * delayMicros);
        StageGroup crew = swarm.plan().crews().getFirst();
        assertEquals(expected, crew.isGroup() ? crew.serves() : null);
    }

    @Test
    void aRunningGroupGivesPromptsUpAndTakesThemBackWithItsLink() {
        Swarm swarm = pair();
        List<StageGroup> running = swarm.plan().crews();
        swarm.bitsPerSecond = 2e8;
        running = GroupPlanner.plan(swarm.question(), running).crews();
        assertEquals(Serves.ANSWERS, running.getFirst().serves());
        swarm.bitsPerSecond = 1e9;
        assertEquals(
                Serves.ALL,
                GroupPlanner.plan(swarm.question(), running).crews().getFirst().serves());
    }

    @Test
    void nodesThatReadPromptsSlowlyShareThemOverASlowerLink() {
        Swarm swarm = pair();
        swarm.bitsPerSecond = 2e8;
        List<StageGroup> alone = GroupPlanner.alone(swarm.question()).crews();
        assertEquals(
                Serves.ANSWERS,
                GroupPlanner.plan(swarm.question(), alone, 8).crews().getFirst().serves());
        assertEquals(
                Serves.ALL,
                GroupPlanner.plan(swarm.question(), alone, 2).crews().getFirst().serves());
    }

    @Test
    void aLinkIsMeasuredOnlyWhereSomeRateWouldMakeAGroupPay() {
        Swarm swarm = pair();
        swarm.bitsPerSecond = 1e6;
        assertEquals(Set.of(new Distances.Way(A, B)), GroupPlanner.waysToGauge(swarm.question()));
        assertEquals(Set.of(), GroupPlanner.waysToGauge(swarm.node(B, 1, 16).question()));
    }

    @Test
    void sharesFollowSpeedUntilMemoryEndsIt() {
        Swarm swarm = pair().node(B, 60, 16);
        assertEquals(0.75, share(swarm.plan().crews().getFirst(), B), 0.01);
        swarm.node(B, 60, 2);
        assertEquals(0.36, share(swarm.plan().crews().getFirst(), B), 0.03);
    }

    @Test
    void aHelperMustPay() {
        assertEquals(Set.of(A, B), pair().node(C, 0.5, 16).members(0));
        assertEquals(Set.of(A), pair().node(B, 4, 16).members(0));
        Swarm thin = pair();
        thin.bitsPerSecond = 1e7;
        assertEquals(Set.of(A), thin.members(0));
        assertTrue(
                GroupPlanner.offer(thin.question()).tokenNanos() > thin.plan().tokenNanos());
    }

    @Test
    void severalHelpersPayForADelayThatOneDoesNot() {
        Swarm swarm = pair().node(A, 35, 16).node(B, 35, 16);
        swarm.distance.put(A, 1_200_000L);
        assertEquals(Set.of(A), swarm.members(0));
        assertEquals(Set.of(A, B, C, D), swarm.node(C, 35, 16).node(D, 35, 16).members(0));
    }

    @Test
    void aFarOrUnlinkedNodeDoesNotHelp() {
        Swarm swarm = pair().node(A, 1, 16).node(C, 20, 16).node(D, 20, 16);
        swarm.distance.put(C, 3_000_000L);
        swarm.unlinked.put(Set.of(A, D), "a firewall");
        assertEquals(Set.of(A, B), swarm.members(0));
    }

    @Test
    void nodesOfOneMachineNeedCoresOfTheirOwn() {
        Swarm swarm = pair();
        List.of(A, B).forEach(id -> swarm.nodes.put(id, new Node(20e9, 16 * GB, new Host("one", 4), 4, "", "")));
        assertEquals(Set.of(A), swarm.members(0));
        List.of(A, B).forEach(id -> swarm.nodes.put(id, new Node(20e9, 16 * GB, new Host("one", 4), 2, "", "")));
        assertEquals(Set.of(A, B), swarm.members(0));
    }

    @Test
    void manySequencesKeepTheirPipelineAndGetOnlyIdleNodes() {
        Swarm swarm =
                new Swarm().node(A, 20, 64).node(B, 20, 64).stage(A, layers(40)).stage(B, layers(40));
        assertTrue(swarm.plan().hasGroups());
        swarm.sequences = MANY;
        assertFalse(swarm.plan().hasGroups());
        swarm.node(C, 20, 64).node(D, 20, 64);
        assertEquals(
                List.of(2, 2), List.of(swarm.members(0).size(), swarm.members(1).size()));
        assertEquals(
                0.57,
                swarm.plan().cost(MANY) / GroupPlanner.alone(swarm.question()).cost(MANY),
                0.03);
    }

    @Test
    void aTinyStageHasAGroupOnlyByForceAndThenInEqualShares() {
        var tiny = new StageWork(
                new LayerRange(0, 5),
                new StageWork.Weights(5_000_000, 0),
                new StageWork.Heads(2, 1_000_000, 0),
                StageWork.Experts.NONE,
                new StageWork.Exchanges(27, 20_000, 5_000));
        Swarm swarm =
                new Swarm().node(A, 0.01, 1).node(B, 0.03, 1).node(C, 0.001, 1).stage(A, tiny);
        assertFalse(swarm.plan().hasGroups());
        swarm.forced = true;
        StageGroup crew = swarm.plan().crews().getFirst();
        List.of(A, B, C).forEach(node -> assertEquals(1 / 3.0, share(crew, node), 0.01));
    }

    @Test
    void twoMembersWaitForTheOneWithBothOfATokensExperts() {
        // Of the 28 pairs of 8 experts, 12 lie with one member.
        assertEquals((12 * 2 + 16) / 28.0, ExpertImbalance.longest(new int[] {4, 4}, new double[] {1, 1}, 2), 1e-12);
        assertEquals(
                (15 * 2 + 12 * 3 + 6) / 28.0, ExpertImbalance.longest(new int[] {6, 2}, new double[] {1, 3}, 2), 1e-12);
        Swarm swarm = new Swarm().node(A, 80, 64).node(B, 80, 64).stage(A, mixture(32));
        assertEquals(
                0.8,
                (double) swarm.plan().tokenNanos()
                        / GroupPlanner.alone(swarm.question()).tokenNanos(),
                0.04);
    }

    @Test
    void noisySpeedsDealNothingAnew() {
        var random = new Random(1);
        Swarm swarm = fourDesktops();
        List<StageGroup> running = swarm.plan().crews();
        for (int round = 0; round < 30; round++) {
            List.of(A, B, C, D).forEach(node -> swarm.node(node, random.nextDouble(18, 22), 15));
            assertEquals(running, GroupPlanner.plan(swarm.question(), running).crews(), "round " + round);
        }
    }

    @Test
    void aRealChangeDoes() {
        Swarm swarm = pair();
        List<StageGroup> running = swarm.plan().crews();
        assertEquals(
                3,
                GroupPlanner.plan(swarm.node(C, 20, 16).question(), running)
                        .crews()
                        .getFirst()
                        .members()
                        .size());
        assertNotEquals(
                running,
                GroupPlanner.plan(pair().node(B, 80, 16).question(), running).crews());
        assertNotEquals(
                running,
                GroupPlanner.plan(pair().node(B, 20, 2).question(), running).crews());
        swarm.nodes.keySet().retainAll(Set.of(A));
        assertFalse(GroupPlanner.plan(swarm.question(), running).hasGroups());
    }

    @Test
    void aGroupAtTheThresholdNeitherComesNorGoes() {
        List<StageGroup> running = pair().plan().crews();
        Swarm swarm = pair().node(A, 45, 16).node(B, 45, 16);
        swarm.distance.put(B, 750_000L);
        assertFalse(swarm.plan().hasGroups());
        assertEquals(running, GroupPlanner.plan(swarm.question(), running).crews());
        swarm.distance.put(B, 1_500_000L);
        assertFalse(GroupPlanner.plan(swarm.question(), running).hasGroups());
    }

    private static Swarm drawn(Random random) {
        var swarm = new Swarm();
        var ids = new ArrayList<NodeId>();
        for (int count = random.nextInt(2, 7); ids.size() < count; ) {
            NodeId id = id("node " + ids.size());
            ids.add(id);
            swarm.nodes.put(
                    id,
                    new Node(
                            random.nextDouble(2e9, 60e9),
                            random.nextLong(GB, 24 * GB),
                            new Host("host " + random.nextInt(12), 4),
                            random.nextInt(1, 5),
                            random.nextInt(10) == 0 ? "a device" : "",
                            random.nextInt(10) == 0 ? "pinned" : ""));
            swarm.distance.put(id, Math.round(Math.pow(10, random.nextDouble(4, 6.5))));
        }
        boolean dense = random.nextInt(4) > 0;
        for (NodeId leader : ids.subList(0, random.nextInt(1, Math.min(4, ids.size()) + 1))) {
            int most = (int) (swarm.nodes.get(leader).memoryBytes() / 850_000_000);
            int count = random.nextBoolean() ? most : random.nextInt(1, most + 1);
            swarm.stage(leader, dense ? layers(count * 3 / 2) : mixture(count));
        }
        if (random.nextInt(3) == 0) {
            swarm.privacy = new Privacy(Set.of(ids.getFirst(), ids.getLast()), Set.of(0));
        }
        swarm.sequences = List.of(1, 1, 2, 8, MANY).get(random.nextInt(5));
        swarm.forced = random.nextInt(5) == 0;
        swarm.bitsPerSecond = Math.pow(10, random.nextDouble(7.3, 10));
        return swarm;
    }

    @Test
    void noPlanIsSlowerOrBreaksMemoryOrPrivacy() {
        int grouped = 0;
        for (int seed = 0; seed < 200; seed++) {
            Swarm swarm = drawn(new Random(seed * 0x9e3779b97f4a7c15L));
            GroupQuestion question = swarm.question();
            GroupPlan plan = GroupPlanner.plan(question);
            GroupPlan alone = GroupPlanner.alone(question);
            String of = "seed " + seed;
            assertTrue(swarm.forced || plan.tokenNanos() <= alone.tokenNanos(), of);
            assertTrue(swarm.forced || plan.cost(swarm.sequences) <= alone.cost(swarm.sequences), of);
            assertTrue(swarm.forced || GroupPlanner.promptPart(new TensorParallelCostModel(question), plan) <= 1, of);
            assertEquals(plan, GroupPlanner.plan(question, plan.crews()), of);
            var bytes = new HashMap<NodeId, Long>();
            for (int stage = 0; stage < plan.crews().size(); stage++) {
                StageGroup crew = plan.crews().get(stage);
                assertEquals(swarm.stages.get(stage).leader(), crew.members().getFirst(), of);
                for (int rank = 0; rank < crew.members().size(); rank++) {
                    NodeId member = crew.members().get(rank);
                    Node node = swarm.nodes.get(member);
                    bytes.merge(member, swarm.stages.get(stage).work().memoryBytes(crew, rank), Long::sum);
                    assertTrue(bytes.get(member) <= node.memoryBytes(), of);
                    assertTrue(swarm.privacy.allows(member, stage), of);
                    assertTrue(!crew.isGroup() || (rank == 0 ? node.cannotLead() : node.cannotHelp()).isEmpty(), of);
                }
            }
            grouped += plan.hasGroups() ? 1 : 0;
        }
        assertTrue(grouped > 80, grouped + " plans have groups");
    }
}
