package shoal.core.audit;

import static shoal.codec.base.Bounds.requireRange;
import static shoal.codec.base.Bounds.requireText;

import shoal.codec.base.Arithmetic;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.Varint;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.KvCacheFrame;

/**
 * Everything beside its input that decides the bits of a stage's output.
 *
 * @param model pieces root of the whole model
 * @param file pieces root of the file with the layers: the model, or one of its shards
 * @param order names the kernels' order of sums
 * @param cache how keys and values are kept, as {@code compute.cache} names it
 * @param contextLength matters because LongRoPE turns positions by it
 * @param input how rows come in; F32 for a first stage, which takes token ids
 * @param output how rows go out; F32 for a last stage, which chooses tokens
 */
public record StageSetup(
        Hash256 model,
        Hash256 file,
        LayerRange layers,
        String order,
        String cache,
        int contextLength,
        ActivationType input,
        ActivationType output) {
    private static final int MAX_CACHE_BYTES = 16;

    public StageSetup {
        requireText("order", order, KvCacheFrame.KeyValues.MAX_ORDER_BYTES);
        requireText("cache", cache, MAX_CACHE_BYTES);
        requireRange("context length", contextLength, 1, Integer.MAX_VALUE);
    }

    /** Without the RoPE, which follows from the context length. */
    public Arithmetic arithmetic() {
        return Arithmetic.parse(order, cache);
    }

    /** @param width values in a row that comes into these layers */
    public int inputRowBytes(int width) {
        return layers.first() == 0 ? Integer.BYTES : input.sizeBytes(width);
    }

    void write(ByteWriter out) {
        out.putHash(model).putHash(file);
        AuditFieldCodec.putLayers(out, layers);
        out.putText(order)
                .putText(cache)
                .putInt(contextLength)
                .putVarint(input.number())
                .putVarint(output.number());
    }

    static StageSetup read(ByteCursor in) {
        return new StageSetup(
                in.readHash("model"),
                in.readHash("file"),
                AuditFieldCodec.readLayers(in),
                in.readText("order", KvCacheFrame.KeyValues.MAX_ORDER_BYTES),
                in.readText("cache", MAX_CACHE_BYTES),
                in.readInt("context length"),
                ActivationType.ofNumber(in.readVarint("input", 0, Varint.MAX)),
                ActivationType.ofNumber(in.readVarint("output", 0, Varint.MAX)));
    }
}
