package shoal.engine.arch;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.ggml.CrowdedStageTest;
import shoal.bridge.kernel.ggml.DeviceSharesTest;
import shoal.bridge.kernel.ggml.DeviceWorkTest;
import shoal.bridge.kernel.ggml.GgmlBuilds;
import shoal.bridge.kernel.ggml.GgmlKernels;
import shoal.bridge.kernel.ggml.GgmlStage;
import shoal.codec.SharedData;
import shoal.engine.model.Batch;
import shoal.engine.model.EmbeddingChain;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;
import shoal.engine.vision.DevicePicturesTest;

/** ggml's Vulkan kernels on lavapipe. They run in another process, since the driver needs its own environment and C++ library. */
@Tag("deep")
@Tag("ggml")
class GgmlVulkanTest {
    @Test
    void computesEveryModelWithTheValidationLayersSilent() throws Exception {
        SharedData.file("testdata/arch/references.json");
        var builder = new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "--enable-native-access=ALL-UNNAMED",
                "-XX:TieredStopAtLevel=1",
                "-Dshoal.repository=" + System.getProperty("shoal.repository"),
                "-cp",
                System.getProperty("java.class.path"),
                GgmlVulkanTest.class.getName(),
                System.getProperty("shoal.vulkanBatches", ""));
        builder.environment().putAll(GgmlBuilds.lavapipe());
        Process child = builder.redirectErrorStream(true).start();
        try {
            String said = new String(child.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            assertEquals(0, child.waitFor(), said);
            assertTrue(said.contains("Validation Layer Active") && !said.contains("Validation Error"), said);
        } finally {
            child.destroyForcibly();
        }
    }

    /**
     * Goes token by token, since lavapipe takes up to a minute for each model to compile the kernels of batches.
     *
     * @param arguments if it is not empty, a pattern for the models that run in batches instead
     */
    public static void main(String[] arguments) throws Throwable {
        var models = new GgmlModelsTest();
        boolean passed = true;
        for (DynamicTest test : (arguments[0].isEmpty()
                        ? models.tokenByToken(GgmlBuilds.VULKAN)
                        : models.all(GgmlBuilds.VULKAN, "(?!gpt-oss).*")
                                .filter(each -> each.getDisplayName().matches("VULKAN (" + arguments[0] + ")")))
                .toList()) {
            System.out.println(test.getDisplayName());
            try {
                test.getExecutable().execute();
            } catch (AssertionError | RuntimeException failure) {
                failure.printStackTrace();
                passed = false;
            }
        }
        whatDoesNotFitRunsOnTheCpu();
        DeviceSharesTest.takeTurns(GgmlBuilds.VULKAN, "arch/qwen3", 5e-2f);
        DeviceWorkTest.takeTurns(GgmlBuilds.VULKAN, "qwen3-tiny", CacheType.F16, 4);
        CrowdedStageTest.play(GgmlBuilds.VULKAN, "qwen35-tiny", 3, 25);
        DeviceWorkTest.outgrowLargestTensor();
        DevicePicturesTest.givesTheReferences(GgmlBuilds.VULKAN);
        assertArrayEquals(logits(false), logits(true));
        assertTrue(passed);
    }

    /** The limits leave room for all, for no experts, and for no KV cache either. */
    private static void whatDoesNotFitRunsOnTheCpu() throws IOException {
        int splits = 0;
        try (ModelFile file = ModelFile.open(SharedData.file("testdata/arch/mixtral.gguf"));
                Kernels cpu = EmbeddingChain.kernels("cpu");
                var plain = new Chain(file, StageSettings.of(cpu))) {
            for (long limit : new long[] {Long.MAX_VALUE, 1 << 20, 1}) {
                try (GgmlKernels kernels = GgmlBuilds.VULKAN.open(limit);
                        var chain = new Chain(file, StageSettings.of(kernels))) {
                    List<SequenceMemory> sequence = chain.open();
                    chain.run(Batch.Wanted.NONE, new Chain.Part(sequence, 0, new int[] {100}));
                    assertArrayEquals(
                            plain.logits(new int[] {100, 101}),
                            chain.run(Batch.Wanted.LAST, new Chain.Part(sequence, 1, new int[] {101})),
                            1e-2f);
                    kernels.requireNoFailure();
                    int before = splits;
                    splits = ((GgmlStage) chain.last().compiled()).counts().splits();
                    assertTrue(before == 0 ? splits == 1 : splits > before, splits + " splits");
                    assertEquals(before > 0, chain.last().placement().startsWith("the experts of "));
                }
            }
        }
    }

    private static float[] logits(boolean importsFiles) throws IOException {
        Path path = SharedData.file("testdata/arch/mixtral.gguf");
        try (ModelFile file = ModelFile.open(path);
                GgmlKernels kernels = GgmlBuilds.VULKAN.open(Long.MAX_VALUE, importsFiles);
                var chain = new Chain(file, StageSettings.of(kernels))) {
            float[] logits = chain.logits(new int[] {100});
            kernels.requireNoFailure();
            assertEquals(
                    importsFiles, ((GgmlStage) chain.last().compiled()).counts().mappedBytes() > Files.size(path) / 2);
            return logits;
        }
    }
}
