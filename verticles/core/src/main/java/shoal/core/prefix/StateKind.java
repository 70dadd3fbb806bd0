package shoal.core.prefix;

import shoal.codec.base.Arithmetic;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;

/**
 * Everything beside the tokens that decides the bits of keys, values and states.
 *
 * @param model the pieces root of the whole model file
 * @param order names how the kernels add numbers, and where a pipeline rounds activations
 * @param cache the cache type in lower case
 */
public record StateKind(Hash256 model, String order, String cache) {
    public StateKind {
        Bounds.requireText("order", order, PrefixFieldCodec.MAX_TEXT_BYTES);
        Bounds.requireText("cache type", cache, PrefixFieldCodec.MAX_TEXT_BYTES);
    }

    public static StateKind of(Hash256 model, Arithmetic arithmetic) {
        return new StateKind(model, arithmetic.textBesideCache(), arithmetic.cache());
    }

    public Arithmetic arithmetic() {
        return Arithmetic.parse(order, cache);
    }

    ByteWriter write(ByteWriter out) {
        return out.putHash(model).putText(order).putText(cache);
    }

    static StateKind read(ByteCursor in) {
        return new StateKind(
                in.readHash("model"),
                PrefixFieldCodec.readText(in, "order"),
                PrefixFieldCodec.readText(in, "cache type"));
    }
}
