package shoal.core.audit;

import java.util.ArrayList;
import java.util.List;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.LayerRange;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.SamplingState;

/** Reads and writes the fields that several of this package's records share. */
final class AuditFieldCodec {
    private AuditFieldCodec() {}

    static void putLayers(ByteWriter out, LayerRange layers) {
        out.putInt(layers.first()).putInt(layers.last());
    }

    static LayerRange readLayers(ByteCursor in) {
        return new LayerRange(in.readInt("first layer"), in.readInt("last layer"));
    }

    static void putTokens(ByteWriter out, List<Integer> tokens) {
        out.putVarint(tokens.size());
        tokens.forEach(out::putInt);
    }

    static List<Integer> readTokens(ByteCursor in) {
        var tokens = new ArrayList<Integer>();
        for (int left = in.readCount("tokens", BatchFrame.Activation.MAX_POSITION, Integer.BYTES); left > 0; left--) {
            tokens.add(in.readInt("token"));
        }
        return tokens;
    }

    static void putState(ByteWriter out, SamplingState state) {
        out.putInt(Float.floatToIntBits(state.mu()));
    }

    static SamplingState readState(ByteCursor in) {
        return new SamplingState(Float.intBitsToFloat(in.readInt("mu")));
    }
}
