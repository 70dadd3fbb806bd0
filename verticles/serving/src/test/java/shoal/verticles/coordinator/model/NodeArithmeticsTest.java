package shoal.verticles.coordinator.model;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.model.ModelFile;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.command.Abilities;
import shoal.codec.command.Result;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.wire.ModelPreset;
import shoal.verticles.inferencestage.LongRopeModel;

class NodeArithmeticsTest {
    private static final String AUTO = Abilities.CACHE_SETTING + "auto";

    private static final Path STORIES =
            Path.of(System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf");

    private final ServedModel model = served(STORIES);
    private final NodeArithmetics arithmetics = new NodeArithmetics(new KvCacheTypeSelector("auto", () -> false));
    private final List<NodeId> nodes = new ArrayList<>();

    NodeArithmeticsTest() throws IOException {}

    private static ServedModel served(Path file) throws IOException {
        return ServedModel.cut(file, "stories.gguf", Hash256.ZERO, new InfoHash(Hash256.ZERO), 1, ModelPreset.NONE);
    }

    private NodeId node(String kernels, String... abilities) {
        var id = new NodeId(Hash256.sha256(new byte[] {(byte) nodes.size()}));
        nodes.add(id);
        report(id, kernels, abilities);
        return id;
    }

    private void report(NodeId id, String kernels, String... abilities) {
        arithmetics.heard(new Result.Capabilities(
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
                Set.of(),
                true,
                List.of(abilities),
                "",
                List.of(),
                null,
                false,
                false,
                Map.of()));
    }

    @Test
    void theKernelsOfCpusAndANamedF16ChangeNothing() {
        NodeId first = node("native-avx2", AUTO);
        NodeId second = node("vector", Abilities.CACHE_SETTING + "f16");
        assertTrue(arithmetics.computeAlike(model, first, second));
        assertEquals(Map.of(), arithmetics.differences(model, nodes));
    }

    @Test
    void ofTwoMachinesTheOneWithoutTheDefaultsIsNamed() {
        node("vector", AUTO);
        NodeId odd = node("opencl:0", Abilities.CACHE_SETTING + "f32");
        assertEquals(
                Map.of(
                        odd,
                        "it computes on opencl:0 (Radeon) instead of the CPU, and with a KV cache of f32 instead of f16, so an answer that it"
                                + " shares or takes over is not exact. For equal bits, run there: shoal config set device cpu;"
                                + " run there: shoal config set compute.cache auto"),
                arithmetics.differences(model, nodes));
    }

    @Test
    void anOlderNodeThatDoesNotTellItsCacheIsNamedOnceItHasCompany() {
        NodeId silent = node("vector");
        arithmetics.heard(silent, new NodeArithmetics.OlderNode(null, false));
        assertEquals(Map.of(), arithmetics.differences(model, nodes));

        node("vector", AUTO);
        assertEquals(
                Map.of(
                        silent,
                        "it does not tell the type of its KV cache, so an answer that it shares or takes over is not exact."
                                + " For equal bits, upgrade it"),
                arithmetics.differences(model, nodes));
    }

    @Test
    void anOlderNodeWithAShortRopeIsNamedAfterItsFirstTask(@TempDir Path directory) throws IOException {
        Path file = directory.resolve("long.gguf");
        try (ModelFile stories = ModelFile.open(STORIES)) {
            new LongRopeModel(stories).writeTo(file);
        }
        ServedModel longRope = served(file);
        NodeId older = node("vector");
        NodeId usual = node("vector", AUTO);
        node("vector", AUTO);
        arithmetics.heard(older, new NodeArithmetics.OlderNode("f16", true));
        for (int context : List.of(512, LongRopeModel.ORIGINAL_CONTEXT)) {
            arithmetics.heard(
                    older, new Result.TaskAccepted(1, 0, true, 1, true, "cpu", 0, Result.HeldCopies.NONE, context));
            assertEquals(context == 512, arithmetics.computeAlike(longRope, older, usual));
        }
        assertEquals(Set.of(older), arithmetics.differences(longRope, nodes).keySet());
    }

    @Test
    void anOlderNodesGpuEqualsNoOtherSinceItMayHaveOnlySomeLayers() {
        NodeId older = node("opencl:0");
        node("opencl:0", AUTO);
        var told = new NodeArithmetics.OlderNode("f16", true);
        UnaryOperator<String> completed = order -> NodeArithmetics.complete(
                        new Result.TaskAccepted(1, 0, true, 1, true, order, 0, Result.HeldCopies.NONE, 512),
                        older,
                        told,
                        0)
                .order();
        assertNotEquals("opencl:0 and vector", completed.apply("opencl:0 and vector"));
        assertEquals("by batch: ggml:0", completed.apply("by batch: ggml:0"));
        assertEquals("cpu", completed.apply("cpu"));

        arithmetics.heard(older, told);
        Map<NodeId, String> differences = arithmetics.differences(model, nodes);
        assertEquals(Set.of(older), differences.keySet());
        assertTrue(differences.get(older).startsWith("it does not tell which layers its GPU has"));
    }

    @Test
    void anUpgradedNodeNoLongerHasAnUnnamedCache() {
        NodeId laptop = node("vector");
        var told = new NodeArithmetics.OlderNode("q8_0", true);
        arithmetics.heard(laptop, told);
        report(laptop, "vector", AUTO);
        assertFalse(arithmetics.hasMetUnnamedCache());

        arithmetics.heard(laptop, told);
        assertFalse(arithmetics.hasMetUnnamedCache(), "a late answer of the earlier process");
    }

    @Test
    void anOlderNodeCountsOnceItHasToldItsCacheAndTheMajorityDecides() {
        NodeId usual = node("vector", AUTO);
        NodeId named = node("vector", Abilities.CACHE_SETTING + "q8_0");
        NodeId older = node("vector");
        assertFalse(arithmetics.hasMetUnnamedCache());

        arithmetics.heard(older, new NodeArithmetics.OlderNode("q8_0", true));
        assertTrue(arithmetics.hasMetUnnamedCache());
        assertTrue(arithmetics.computeAlike(model, named, older));
        assertFalse(arithmetics.computeAlike(model, usual, older));
        Map<NodeId, String> differences = arithmetics.differences(model, nodes);
        assertEquals(Set.of(usual), differences.keySet());
        assertTrue(differences.get(usual).endsWith("compute.cache q8_0"), differences::toString);
    }
}
