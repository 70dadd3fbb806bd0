package shoal.verticles.membership;

import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;

/**
 * One message of a {@link RecordExchange}.
 *
 * @param epochSeconds the sender's clock
 * @param records those that the receiver may know, by their names. A reader ignores names that it does not have
 */
record RecordUpdate(long epochSeconds, Map<String, Told> records) {
    private static final int MAX_RECORDS = 64;
    private static final int MAX_NAME_BYTES = 64;

    /** @param offer empty unless the receiver's is known to have another digest */
    record Told(Hash256 digest, ByteBuffer offer) {}

    boolean hasOffers() {
        return records.values().stream().anyMatch(each -> each.offer.hasRemaining());
    }

    Frame toFrame() {
        var out = new ByteWriter().putVarint(epochSeconds).putVarint(records.size());
        records.forEach((name, each) -> out.putText(name).putHash(each.digest).putSizedBytes(Frame.copy(each.offer)));
        return new MembershipFrame.Records(ByteBuffer.wrap(out.toBytes()));
    }

    /** @throws MalformedException if it is none */
    static RecordUpdate of(Frame frame) {
        if (!(frame instanceof MembershipFrame.Records(ByteBuffer message))) {
            throw new MalformedException("frame " + frame.type() + " tells no records");
        }
        var in = new ByteCursor(message);
        long seconds = in.readVarint("time", 0, MembershipFrame.RosterNews.MAX_SECONDS);
        var records = new HashMap<String, Told>();
        for (int left = in.readCount("records", MAX_RECORDS, 1); left > 0; left--) {
            records.put(
                    in.readText("name", MAX_NAME_BYTES),
                    new Told(
                            in.readHash("digest"),
                            ByteBuffer.wrap(in.readSizedBytes("offer", MembershipFrame.Records.MAX_BYTES))));
        }
        return new RecordUpdate(seconds, records);
    }
}
