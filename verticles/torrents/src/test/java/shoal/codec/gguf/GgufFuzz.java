package shoal.codec.gguf;

import java.lang.foreign.MemorySegment;
import java.util.List;
import shoal.verticles.fuzz.Fuzzed;

/** The header of a model that comes from peers, as a whole file and as the beginning of a large one. */
public final class GgufFuzz implements Fuzzed {
    @Override
    public List<byte[]> seeds() {
        return List.of(SmallModel.random(1, 1, true), SmallModel.random(2, 3, false), HostileGgufTest.good());
    }

    @Override
    public void read(byte[] input) {
        for (long size : new long[] {input.length, 1L << 36}) {
            Fuzzed.mayRefuse(() -> {
                if (GgufReader.readStart(MemorySegment.ofArray(input), size)
                        instanceof GgufReader.Start.Whole(Gguf model)) {
                    Fuzzed.mayRefuse(model::requireModel);
                    Fuzzed.mayRefuse(() -> model.texts("tokenizer.ggml.tokens"));
                    LayerBytes.inComputingOrder(model);
                    LayerBytes.of(model, size, TensorPlaces.layersIn(model));
                }
            });
        }
    }
}
