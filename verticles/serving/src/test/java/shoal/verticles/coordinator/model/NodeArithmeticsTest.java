package shoal.verticles.coordinator.model;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.wire.ModelPreset;

class NodeArithmeticsTest {
    private static final String AUTO = "auto";

    private static final Path STORIES =
            Path.of(System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf");

    private final ServedModel model = served(STORIES);
    private final NodeArithmetics arithmetics = new NodeArithmetics(new KvCacheTypeSelector("auto"));
    private final List<NodeId> nodes = new ArrayList<>();

    NodeArithmeticsTest() throws IOException {}

    private static ServedModel served(Path file) throws IOException {
        return ServedModel.cut(file, "stories.gguf", Hash256.ZERO, new InfoHash(Hash256.ZERO), 1, ModelPreset.NONE);
    }

    private NodeId node(String kernels, String cache) {
        var id = new NodeId(Hash256.sha256(new byte[] {(byte) nodes.size()}));
        nodes.add(id);
        arithmetics.heard(report(id, kernels, cache));
        return id;
    }

    static Result.Capabilities report(NodeId id, String kernels, String cache) {
        return new Result.Capabilities(
                null,
                null,
                id,
                "node",
                "test",
                List.of(),
                List.of(),
                1,
                1,
                kernels,
                0,
                new Contact(id, List.of(new Endpoint("127.0.0.1", 9))),
                List.of(new Result.ComputeDevice("opencl:0", "Radeon", "", 1, 1)),
                List.of(),
                new Result.KvCacheOffer(cache, 0, false, false, List.of()),
                "",
                List.of(),
                null,
                false,
                false,
                Map.of());
    }

    @Test
    void theKernelsOfCpusAndANamedF16ChangeNothing() {
        NodeId first = node("native-avx2", AUTO);
        NodeId second = node("vector", "f16");
        assertTrue(arithmetics.computeAlike(model, first, second));
        assertEquals(Map.of(), arithmetics.differences(model, nodes));
    }

    @Test
    void ofTwoMachinesTheOneWithoutTheDefaultsIsNamed() {
        node("vector", AUTO);
        NodeId odd = node("opencl:0", "f32");
        assertEquals(
                Map.of(
                        odd,
                        "it computes on opencl:0 (Radeon) instead of the CPU, and with a KV cache of f32 instead of f16, so an answer that it"
                                + " shares or takes over is not exact. For equal bits, run there: shoal config set device cpu;"
                                + " run there: shoal config set compute.cache auto"),
                arithmetics.differences(model, nodes));
    }

    @Test
    void theMajorityDecides() {
        NodeId usual = node("vector", AUTO);
        NodeId named = node("vector", "q8_0");
        NodeId alike = node("vector", "q8_0");
        assertTrue(arithmetics.computeAlike(model, named, alike));
        assertFalse(arithmetics.computeAlike(model, usual, alike));
        Map<NodeId, String> differences = arithmetics.differences(model, nodes);
        assertEquals(Set.of(usual), differences.keySet());
        assertTrue(differences.get(usual).endsWith("compute.cache q8_0"), differences::toString);
    }
}
