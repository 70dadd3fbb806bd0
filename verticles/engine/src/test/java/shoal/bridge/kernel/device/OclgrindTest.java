package shoal.bridge.kernel.device;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.kernel.opencl.OpenClProvider;
import shoal.codec.SharedData;
import shoal.codec.gguf.GgmlType;
import shoal.codec.wire.Sampling;
import shoal.engine.generate.GenerationRequest;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;

/** PoCL runs a group's items in turn, so it hides races. Oclgrind simulates a device, and reports data races, accesses out of bounds, and barriers that only some items reach. */
@Tag("deep")
@Tag("opencl")
class OclgrindTest {
    private static final Path LIBRARY = Path.of("/usr/lib/oclgrind/liboclgrind-rt.so");

    @Test
    void theKernelsHaveNoRaceAndStayInBounds(@TempDir Path cache) throws Exception {
        assumeTrue(Files.exists(LIBRARY), "Oclgrind is not installed; .ci/install.sh oclgrind does that");
        var builder = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "--enable-native-access=ALL-UNNAMED",
                        "-XX:TieredStopAtLevel=1",
                        "-XX:-UsePerfData",
                        "-cp",
                        System.getProperty("java.class.path"),
                        OclgrindTest.class.getName(),
                        SharedData.file("testdata").toString())
                .redirectErrorStream(true);
        builder.environment()
                .putAll(Map.of(
                        "SHOAL_OPENCL",
                        LIBRARY.toString(),
                        "XDG_CACHE_HOME",
                        cache.toString(),
                        "OCLGRIND_DATA_RACES",
                        "1",
                        "OCLGRIND_CHECK_API",
                        "1",
                        "OCLGRIND_MAX_ERRORS",
                        "10",
                        "OCLGRIND_NUM_THREADS",
                        "1"));
        // Only each launch's first and last group run, so the results mean nothing. All groups would take many minutes.
        builder.environment().put("OCLGRIND_QUICK", "1");
        builder.environment().remove("JAVA_TOOL_OPTIONS"); // The JVM would mention it.
        Process process = builder.start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertEquals("opencl:0 (Oclgrind Simulator)", output.strip());
        assertEquals(0, process.waitFor());
    }

    public static void main(String[] arguments) throws IOException {
        try (Kernels kernels = new OpenClProvider().open(new KernelSettings("opencl:0", 1))) {
            System.out.println(kernels.name());
            Path models = Path.of(arguments[0]);
            generate(kernels, models.resolve("arch-2026/qwen4exp.gguf"), CacheType.F32);
            generate(kernels, models.resolve("arch-2026/deepseek4.gguf"), CacheType.F32);
            generate(kernels, models.resolve("arch/starcoder2.gguf"), CacheType.F16);
            generate(kernels, models.resolve("quants/quant256-Q4_K_M.gguf"), CacheType.Q8_0);
            kernels.supportedTypes().forEach(type -> multiply(kernels, type));
            attendInPartitions(kernels);
        }
    }

    /** A batch, and then a single token. */
    private static void generate(Kernels kernels, Path file, CacheType cache) throws IOException {
        try (ModelFile model = ModelFile.open(file);
                LocalGenerator generator = LocalGenerator.open(model, new StageSettings(kernels, 64, cache))) {
            generator.generate(GenerationRequest.of(new int[] {5, 6}, 2, Sampling.GREEDY), _ -> {});
        }
    }

    private static void multiply(Kernels kernels, GgmlType type) {
        int columns = 3 * type.blockValues();
        DeviceTesting.Program program = (_, random, arena) -> {
            var builder = new StageProgram.Builder();
            Slot in = builder.slot("in", columns);
            Slot out = builder.slot("out", 3);
            builder.add(new Op.MatMul(DeviceTesting.matrix(kernels, type, 3, columns, random, arena), null, in, out));
            return builder.build(in, out, new CacheShape(0, 1, 1));
        };
        DeviceTesting.run(kernels, program, 2, new float[2 * columns]);
    }

    private static void attendInPartitions(Kernels kernels) {
        int tokens = AttentionLaunches.PARTITION + 20;
        var builder = new StageProgram.Builder();
        Slot in = builder.slot("in", 8);
        Slot out = builder.slot("out", 8);
        builder.add(new Op.Store(0, in, in)).add(new Op.Attention(0, in, 1, Op.Scores.scaled(1), out));
        DeviceTesting.run(
                kernels,
                (_, _, _) -> builder.build(in, out, new CacheShape(1, 1, 8)),
                tokens,
                DeviceTesting.floats(8 * tokens, new Random(DeviceTesting.SEED)));
    }
}
