package shoal.codec.wire;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;

/**
 * The fields that {@link Protocol#V2} adds to hello and welcome.
 *
 * @param features the {@link Feature#text names} of what the sender can do, with those of later versions
 * @param membership the sender's signed membership of a swarm; empty for none
 */
public record Introduction(List<String> features, ByteBuffer membership) {
    public static final Introduction NONE = new Introduction(List.of(), ByteBuffer.allocate(0));

    private static final int MAX_FEATURES = 64;
    private static final int MAX_FEATURE_BYTES = 32;
    private static final int MAX_MEMBERSHIP_BYTES = 2048;

    public Introduction {
        Bounds.requireRange("features", features.size(), 0, MAX_FEATURES);
        features.forEach(name -> Bounds.requireText("feature", name, MAX_FEATURE_BYTES));
        Bounds.requireRange("membership size", membership.remaining(), 0, MAX_MEMBERSHIP_BYTES);
        features = List.copyOf(features);
    }

    public boolean has(Feature feature) {
        return features.contains(feature.text());
    }

    /** Writes nothing for {@link #NONE}, so that the frame is one of {@link Protocol#V1} too. */
    void write(ByteWriter out) {
        if (!equals(NONE)) {
            out.putVarint(features.size());
            features.forEach(out::putText);
            out.putVarint(membership.remaining()).putBytes(membership);
        }
    }

    static Introduction read(ByteCursor in, Protocol protocol) {
        if (!protocol.allowsLaterFields() || in.remaining() == 0) {
            return NONE;
        }
        var features = new ArrayList<String>();
        for (int left = in.readCount("features", MAX_FEATURES, 1); left > 0; left--) {
            features.add(in.readText("feature", MAX_FEATURE_BYTES));
        }
        return new Introduction(features, ByteBuffer.wrap(in.readSizedBytes("membership", MAX_MEMBERSHIP_BYTES)));
    }
}
