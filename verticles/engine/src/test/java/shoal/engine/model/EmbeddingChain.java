package shoal.engine.model;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.LayerRange;
import shoal.engine.arch.Architectures;
import tools.jackson.databind.JsonNode;

/** Runs texts through the stages of an embedding model in this process. */
public final class EmbeddingChain {
    private EmbeddingChain() {}

    /** Returns the pooled vectors of texts that are computed in one batch. */
    public static float[][] embed(TensorSource model, Kernels kernels, int stages, int[]... texts) {
        int layers = Architectures.config(model.header()).layers();
        List<Integer> lengths = Stream.of(texts).map(text -> text.length).toList();
        Batch.Input input = new Batch.Input.Tokens(
                Stream.of(texts).flatMapToInt(IntStream::of).toArray());
        MemorySegment output = MemorySegment.NULL;
        for (int i = 0; i < stages; i++) {
            var range = new LayerRange(layers * i / stages, layers * (i + 1) / stages - 1);
            try (Stage stage = Architectures.open(model, range, StageSettings.of(kernels));
                    var batches = new TextBatches(stage)) {
                output = Arena.ofAuto().allocate(batches.outputBytes(lengths), Float.BYTES);
                batches.run(lengths, input, output);
                assertEquals(0, stage.pagesInUse());
                input = new Batch.Input.Activations(output);
            }
        }
        float[] all = output.toArray(ValueLayout.JAVA_FLOAT);
        int width = all.length / texts.length;
        return IntStream.range(0, texts.length)
                .mapToObj(i -> Arrays.copyOfRange(all, i * width, (i + 1) * width))
                .toArray(float[][]::new);
    }

    public static Kernels kernels(String provider) {
        return KernelChoice.open(new KernelSettings(provider, 1)).kernels();
    }

    public static float[] floats(JsonNode list) {
        float[] values = new float[list.size()];
        for (int i = 0; i < values.length; i++) {
            values[i] = (float) list.get(i).asDouble();
        }
        return values;
    }
}
