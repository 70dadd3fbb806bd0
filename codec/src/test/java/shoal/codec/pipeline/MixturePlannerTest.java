package shoal.codec.pipeline;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;

/** gpt-oss-20b, roughly, on three machines that each hold two thirds of it. */
class MixturePlannerTest {
    private static final int LAYERS = 24;

    private static Gguf header() {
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

    private static NodeId id(int number) {
        return new NodeId(Hash256.sha256(new byte[] {(byte) number}));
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
}
