package shoal.bridge.kernel.ggml;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.SharedData;
import shoal.codec.base.LayerRange;
import shoal.engine.arch.Architectures;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;

/** A stage's graphs and passes. */
@Tag("deep")
@Tag("ggml")
class GgmlStageTest {
    static ModelFile file(String name) throws IOException {
        return ModelFile.open(SharedData.file("testdata/" + name + ".gguf"));
    }

    static Stage open(ModelFile file, Kernels kernels) {
        return Architectures.open(
                file,
                new LayerRange(0, Architectures.config(file.header()).layers() - 1),
                new StageSettings(kernels, 256));
    }

    private static float[] decode(Stage stage, int steps) {
        float[] logits = new float[stage.outputWidth()];
        try (SequenceMemory sequence = stage.openSequence()) {
            for (int i = 0; i < steps; i++) {
                stage.run(
                        Batch.ofTokens(sequence, i, new int[] {100 + i}, Batch.Wanted.LAST),
                        MemorySegment.ofArray(logits));
            }
        }
        return logits;
    }

    /** @param rival the nodes that llama.cpp v0.9.0 reports for a step of one token, with flash attention */
    @ParameterizedTest
    @CsvSource({
        "arch-2026/deepseek2-glm, 122",
        "arch-2026/deepseek2-kimi, 122",
        "arch-2026/deepseek2-lite, 1501",
        "arch-2026/deepseek2, 222",
        "arch-2026/deepseek4, 733",
        "arch-2026/gemma4-dense, 94",
        "arch-2026/gemma4-e2b, 290",
        "arch-2026/gemma4-moe, 240",
        "arch-2026/glm4moe, 108",
        "arch-2026/lfm2, 146",
        "arch-2026/lfm2moe, 197",
        "arch-2026/minimax-m2, 117",
        "arch-2026/mistral3, 73",
        "arch-2026/nemotron_h, 151",
        "arch-2026/nemotron_h_moe, 197",
        "arch-2026/qwen2vl, 77",
        "arch-2026/qwen35-nextn, 180",
        "arch-2026/qwen35, 246",
        "arch-2026/qwen35moe, 342",
        "arch-2026/qwen3next, 269",
        "arch-2026/qwen3vl, 84",
        "arch-2026/qwen3vlmoe, 116",
        "arch-2026/qwen4exp, 579",
        "arch/gemma2, 157",
        "arch/gemma3, 290",
        "arch/gpt-oss, 217",
        "arch/granite, 110",
        "arch/llama-linear, 102",
        "arch/llama-mha-bias, 123",
        "arch/llama31, 133",
        "arch/mixtral, 150",
        "arch/olmoe, 153",
        "arch/phi3-longrope, 96",
        "arch/phi3, 96",
        "arch/qwen2-yarn, 145",
        "arch/qwen2, 145",
        "arch/qwen2moe, 171",
        "arch/qwen3, 114",
        "arch/qwen3moe, 162",
        "arch/smollm3, 131",
        "arch/stablelm, 118",
        "arch/starcoder2, 124"
    })
    void decodesWithOneSmallGraph(String name, int rival) throws Exception {
        try (ModelFile file = file(name);
                Kernels kernels = GgmlBuilds.NEWEST.open(Long.MAX_VALUE);
                Stage stage = open(file, kernels)) {
            decode(stage, 20);
            GgmlStage.Counts counts = ((GgmlStage) stage.compiled()).counts();
            assertTrue(counts.nodes() <= 1.1 * rival, counts::toString);
            // Only the first step fetches a state from elsewhere.
            StageProgram program = ((GgmlStage) stage.compiled()).program;
            boolean updatesInPlace =
                    program.cache().blockBytes(CachePart.Pool.STATES) > 0 && !new PassShapes(program).lowersEachRun;
            assertEquals(updatesInPlace ? 2 : 1, counts.graphs());
        }
    }

    @Test
    void cutsABatchToBoundALaunch() throws Exception {
        try (GgmlKernels kernels = GgmlBuilds.NEWEST.open(Long.MAX_VALUE);
                ModelFile file = file("arch/qwen3");
                Stage stage = open(file, kernels);
                SequenceMemory sequence = stage.openSequence()) {
            var batch = new StageBatch(
                    List.of(new StageBatch.Slice(sequence, 0, 70)),
                    new int[70],
                    null,
                    new int[] {69},
                    MemorySegment.NULL);
            double product = 2.0
                    * stage.config().hidden()
                    * stage.config().heads()
                    * stage.config().headSize();
            List<Pass> passes = new Passes(((GgmlStage) stage.compiled()).program, 40 * product)
                    .of(batch, Pass.begin(batch, false), _ -> false, Passes.USUAL_TOKENS, true);
            assertEquals(
                    List.of(32, 32, 6),
                    passes.stream().map(pass -> pass.tokens().size()).toList());
            assertEquals(List.of(5), passes.getLast().wanted());
        }
    }
}
