package shoal.bridge.kernel.ggml;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Collections;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.SequenceMemory;

/** A decode step of Gated DeltaNet has the runs of nodes that the CUDA back end of ggml 1.3 turns into one kernel each. */
@Tag("deep")
@Tag("ggml")
class FusionTest {
    /** Before it fuses, CUDA moves views, and the nodes that make the inputs, out of a run's way. */
    private static final List<String> MOVED = List.of("VIEW", "RESHAPE", "TRANSPOSE", "MUL_MAT");

    @ParameterizedTest
    @ValueSource(ints = {1, 8})
    void aLayerIsAConvolutionAndARecurrenceThatStoreInPlace(int users) {
        try (var rig = new WatchedStage("qwen35-tiny")) {
            List<SequenceMemory> crowd =
                    Stream.generate(rig.stage::openSequence).limit(users).toList();
            rig.step(crowd, 0, 0);
            rig.watch();
            rig.step(crowd, 0, 0);
            List<String> all = rig.nodes();
            String kernels = String.join(
                    " ", all.stream().filter(node -> !MOVED.contains(node)).toList());
            int layers = Collections.frequency(all, "GATED_DELTA_NET");
            String layer =
                    "CONCAT CPY SSM_CONV SILU RMS_NORM SCALE RMS_NORM SCALE ADD SOFTPLUS MUL SIGMOID GATED_DELTA_NET CPY";
            assertTrue(layers > 0);
            assertEquals(layers, kernels.split(layer, -1).length - 1, kernels);
            String nodes = String.join(" ", all);
            assertTrue(
                    nodes.contains("CONCAT VIEW VIEW CPY SSM_CONV SILU") && nodes.contains("SOFTPLUS MUL RESHAPE"),
                    nodes);
        }
    }
}
