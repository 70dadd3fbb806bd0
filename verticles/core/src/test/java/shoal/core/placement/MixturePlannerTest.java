package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static shoal.core.serving.PlainSurroundings.id;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.expert.ExpertShare;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;
import shoal.core.serving.Brief;

/** gpt-oss-20b, roughly, on three machines that each hold two thirds of it. */
class MixturePlannerTest {
    private static final int LAYERS = 24;

    static Gguf header() {
        var metadata = new LinkedHashMap<String, MetadataValue>();
        metadata.put("general.architecture", new MetadataValue.Text("x"));
        metadata.put("x.block_count", new MetadataValue.UInt32(LAYERS));
        metadata.put("x.expert_count", new MetadataValue.UInt32(32));
        metadata.put("x.expert_used_count", new MetadataValue.UInt32(4));
        var tensors = new ArrayList<TensorInfo>();
        for (int layer = 0; layer < LAYERS; layer++) {
            String block = "blk." + layer;
            tensors.add(new TensorInfo(block + ".attn_qkv.weight", List.of(2880L, 20_480L), GgmlType.Q8_0, 0));
            tensors.add(
                    new TensorInfo(block + ".ffn_gate_up_exps.weight", List.of(2880L, 5760L, 32L), GgmlType.Q4_0, 0));
            tensors.add(new TensorInfo(block + ".ffn_down_exps.weight", List.of(2880L, 2880L, 32L), GgmlType.Q4_0, 0));
        }
        return GgufWriter.write(metadata, tensors).gguf();
    }

    @Test
    void aTokenReadsAllOfTheTrunkAndAnEighthOfTheExperts() {
        var mixture = new MixturePlanner.Mixture(ExpertRegistry.of(header()), LayerWeights.ofLayers(header()));
        double trunk = 2880.0 * 20_480 * 34 / 32;
        double experts = 2880.0 * (5760 + 2880) * 4 * 18 / 32;
        assertEquals(experts / (trunk + experts), mixture.shareOfToken(), 1e-9);
    }

    /** A new swarm's first model is placed before any machine has computed. */
    @ParameterizedTest
    @ValueSource(ints = {0, 1, 3})
    void equalMachinesTakeLayersHoweverManyAreMeasured(int measured) {
        Gguf header = header();
        List<LayerWeights.Part> parts = LayerWeights.ofLayers(header);
        List<PlacementPlanner.Candidate> nodes = IntStream.range(0, 3)
                .mapToObj(node -> new PlacementPlanner.Candidate(
                        id(node),
                        8_000_000_000L,
                        Set.of(),
                        null,
                        Collections.nCopies(node < measured ? parts.size() : 0, 8_000_000L)))
                .toList();
        var question = new PlacementPlanner.Question(
                parts.stream().map(LayerWeights.Part::memoryBytes).toList(),
                nodes,
                id(0),
                (from, to) -> from.equals(to) ? 0 : LinkTimes.LOCAL_NANOS,
                1,
                false);
        var paging = new HashMap<NodeId, Result.Paging>();
        nodes.forEach(node -> paging.put(node.id(), new Result.Paging(0, null)));
        var planner =
                new MixturePlanner(question, new MixturePlanner.Mixture(ExpertRegistry.of(header), parts), paging);
        assertEquals(
                MixturePlanner.Kind.LAYERS,
                Objects.requireNonNull(planner.choose("auto", null)).chosen().kind());
    }

    /** @param millis for a layer @param pages null if it cannot page */
    private record Node(double gigabytes, int millis, Result.Paging pages) {
        Node(double gigabytes, int millis) {
            this(gigabytes, millis, new Result.Paging(0, null));
        }
    }

    /** The trunk has 1.5 GB, the experts 10.7 and the context 0.5. Only a has the file, and b is the farthest. */
    private static MixturePlanner planner(int sequences, Node... nodes) {
        List<LayerWeights.Part> parts = LayerWeights.ofLayers(header());
        var paging = new HashMap<NodeId, Result.Paging>();
        var candidates = new ArrayList<PlacementPlanner.Candidate>();
        for (Node node : nodes) {
            NodeId id = id(candidates.size());
            paging.compute(id, (_, _) -> node.pages());
            Set<Integer> held = IntStream.range(0, candidates.isEmpty() ? LAYERS : 0)
                    .boxed()
                    .collect(Collectors.toSet());
            candidates.add(new PlacementPlanner.Candidate(
                    id,
                    (long) (node.gigabytes() * 1e9),
                    held,
                    null,
                    Collections.nCopies(LAYERS, node.millis() * 1_000_000L)));
        }
        var question = new PlacementPlanner.Question(
                parts.stream().map(LayerWeights.Part::memoryBytes).toList(),
                candidates,
                id(0),
                (from, to) -> from.equals(to) ? 0 : from.equals(id(1)) || to.equals(id(1)) ? 500_000 : 250_000,
                sequences,
                false,
                CutCosts.even(parts.stream().map(LayerWeights.Part::layers).toList(), 5000, 4096));
        return new MixturePlanner(question, new MixturePlanner.Mixture(ExpertRegistry.of(header()), parts), paging);
    }

    private static String told(MixturePlanner.Choice choice) {
        MixturePlanner.Option option = choice.chosen();
        return "%s on %s, %s ms, %s %% in memory %s"
                .formatted(
                        option.kind(),
                        Brief.of(option.plan().runs().stream()
                                .map(PlacementPlan.Run::node)
                                .collect(Collectors.toSet())),
                        option.tokenNanos() / 1_000_000,
                        Math.round(100 * option.inMemory()),
                        Brief.of(option.shares()));
    }

    @Test
    void aTokenWaitsForItsShareOfTheExpertsThatStayOnTheDisk() {
        MixturePlanner.Choice choice = planner(1, new Node(8, 4)).choose("auto", null);
        assertEquals(1, choice.options().size());
        assertEquals(LAYERS * 4 + (10.75 - 6) / 8 * 1000, choice.chosen().tokenNanos() / 1e6, 2);
        assertEquals(6 / 10.75, choice.chosen().inMemory(), 0.01);
        assertEquals(
                told(choice), told(planner(1, new Node(8, 4), new Node(20, 1)).fromOneDisk()));
        assertEquals(
                told(choice),
                told(planner(1, new Node(20, 4, new Result.Paging(6_004_000_000L, null)))
                        .choose("auto", null)));
    }

    @Test
    void nothingIsPlacedWithoutRoomForTheTrunkOrOnANodeThatCannotPage() {
        assertNull(planner(1, new Node(2, 4)).choose("auto", null));
        assertNull(planner(1, new Node(8, 4, null)).choose("auto", null));
    }

    @Test
    void eachNodePagesItsOwnLayers() {
        assertEquals(
                "PAGED on [a, b], 690 ms, 56 % in memory []",
                told(planner(1, new Node(4, 4), new Node(4, 4)).choose("layers", null)));
    }

    @Test
    void aFastNodeWithLittleMemoryKeepsTheTrunkOfASingleAnswer() {
        Node[] nodes = {new Node(3, 1), new Node(8, 40), new Node(8, 40)};
        assertEquals(
                "EXPERTS on [a], 486 ms, 100 % in memory [a=0-1, b=25-31, c=2-24]",
                told(planner(1, nodes).choose("auto", null)));
        assertEquals(
                MixturePlanner.Kind.LAYERS,
                planner(1, nodes).choose("layers", null).chosen().kind());
        assertEquals(
                MixturePlanner.Kind.LAYERS,
                planner(8, nodes).choose("auto", null).chosen().kind());
    }

    @Test
    void expertsThatAreAskedForAreSharedEvenlyAndTheTrunkStays() {
        MixturePlanner planner = planner(1, new Node(20, 4), new Node(20, 8), new Node(2.5, 8), new Node(20, 8, null));
        assertEquals(
                "EXPERTS on [a], 170 ms, 100 % in memory [a=0-12, b=20-31, c=13-19]",
                told(planner.choose("experts", null)));
        assertEquals(
                "EXPERTS on [b], 224 ms, 100 % in memory [a=20-31, b=0-12, c=13-19]",
                told(planner.choose("experts", id(1))));
    }

    @Test
    void aHolderKeepsItsShareAndComputesLayersOnlyIfNobodyElseCan() {
        var holder = new Node(20, 1, new Result.Paging(0, ExpertShare.parse("0-15")));
        var lesser = new Node(20, 1, new Result.Paging(0, ExpertShare.parse("16-19")));
        assertEquals(
                "EXPERTS on [a], 462 ms, 75 % in memory [a=16-23, b=0-15]",
                told(planner(8, new Node(5, 4), holder).choose("auto", null)));
        assertEquals(
                "LAYERS on [b], 25 ms, 100 % in memory []",
                told(planner(1, holder, lesser).choose("layers", null)));
        assertEquals(
                "LAYERS on [a], 24 ms, 100 % in memory []",
                told(planner(1, holder, lesser).choose("layers", id(0))));
    }
}
