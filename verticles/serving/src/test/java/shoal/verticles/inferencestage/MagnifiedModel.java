package shoal.verticles.inferencestage;

import static java.lang.foreign.ValueLayout.JAVA_SHORT_UNALIGNED;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.model.TensorSource;

/** A Q8_0 Llama model whose residual stream is a million times larger, far beyond F16. Its norms cancel the factor. */
record MagnifiedModel(TensorSource original) implements TensorSource {
    private static final float FACTOR = 0x1p20f;

    @Override
    public Gguf header() {
        return original.header();
    }

    @Override
    public MemorySegment tensor(TensorInfo tensor) {
        MemorySegment stored = original.tensor(tensor);
        if (!tensor.name().matches(".*(token_embd|attn_output|ffn_down)\\.weight")) {
            return stored;
        }
        MemorySegment blocks = Arena.ofAuto().allocate(stored.byteSize(), 64).copyFrom(stored);
        for (long at = 0; at < blocks.byteSize(); at += tensor.type().blockBytes()) {
            float scale = Float.float16ToFloat(blocks.get(JAVA_SHORT_UNALIGNED, at));
            blocks.set(JAVA_SHORT_UNALIGNED, at, Float.floatToFloat16(FACTOR * scale));
        }
        return blocks;
    }
}
