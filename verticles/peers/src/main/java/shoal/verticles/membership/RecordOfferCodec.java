package shoal.verticles.membership;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;

/** Reads and writes an offer of records that has several parts. */
final class RecordOfferCodec {
    private RecordOfferCodec() {}

    static byte[] join(Stream<ByteBuffer> parts) {
        var out = new ByteWriter();
        parts.forEach(part -> out.putSizedBytes(Frame.copy(part)));
        return out.toBytes();
    }

    /** @throws MalformedException if it is cut short, or has more than {@code most} parts */
    static List<ByteBuffer> split(byte[] offer, int most) {
        var parts = new ArrayList<ByteBuffer>();
        var in = new ByteCursor(offer);
        while (in.remaining() > 0 && parts.size() < most) {
            parts.add(ByteBuffer.wrap(in.readSizedBytes("part", MembershipFrame.RosterNews.MAX_BYTES)));
        }
        in.expectEnd("offer");
        return parts;
    }
}
