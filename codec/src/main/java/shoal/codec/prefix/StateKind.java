package shoal.codec.prefix;

import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.internal.prefix.Fields;

/**
 * Everything beside the tokens that decides the bits of keys, values and states.
 *
 * @param model the pieces root of the whole model file
 * @param order names how the kernels add numbers, and where a pipeline rounds activations
 * @param cache the cache type in lower case
 */
public record StateKind(Hash256 model, String order, String cache) {
    public StateKind {
        Bounds.requireText("order", order, Fields.MAX_TEXT_BYTES);
        Bounds.requireText("cache type", cache, Fields.MAX_TEXT_BYTES);
    }

    ByteWriter write(ByteWriter out) {
        return out.putHash(model).putText(order).putText(cache);
    }

    static StateKind read(ByteCursor in) {
        return new StateKind(in.readHash("model"), Fields.readText(in, "order"), Fields.readText(in, "cache type"));
    }
}
