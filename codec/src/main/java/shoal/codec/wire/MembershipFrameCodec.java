package shoal.codec.wire;

import static shoal.codec.wire.FrameDecoder.readFlag;
import static shoal.codec.wire.FrameFields.putEndpoints;
import static shoal.codec.wire.FrameFields.readEndpoints;

import java.nio.ByteBuffer;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Contact;
import shoal.codec.base.Varint;

/** Reads and writes the frames of envelopes, orders and a swarm's records. */
final class MembershipFrameCodec implements PayloadCodec {
    static final MembershipFrameCodec INSTANCE = new MembershipFrameCodec();

    private MembershipFrameCodec() {}

    @Override
    public Frame read(FrameType type, ByteCursor c) {
        return switch (type) {
            case ENVELOPE -> new MembershipFrame.Envelope(c.readText("envelope", MembershipFrame.Envelope.MAX_BYTES));
            case REDEEM ->
                new MembershipFrame.Redeem(
                        c.readSlice("ticket", MembershipFrame.Redeem.TICKET_BYTES),
                        c.readText("name", MembershipFrame.Redeem.MAX_NAME_BYTES),
                        c.readVarint("standby bytes", 0, Varint.MAX),
                        readFlag(c, "reachable"),
                        readEndpoints(c, Contact.MAX_ENDPOINTS));
            case ADMITTED ->
                new MembershipFrame.Admitted(
                        ByteBuffer.wrap(c.readSizedBytes("membership", MembershipFrame.Admitted.MAX_MEMBERSHIP_BYTES)),
                        readRoster(c));
            case ROSTER -> readRoster(c);
            case MODEL_REPORT -> new MembershipFrame.ModelReport(c.readSlice("report", c.remaining()));
            case MODELS ->
                new MembershipFrame.Models(
                        c.readHash("digest"),
                        ByteBuffer.wrap(c.readSizedBytes("report", MembershipFrame.Models.MAX_BYTES)));
            case ORDER -> new MembershipFrame.Order(c.readText("order", MembershipFrame.Order.MAX_BYTES));
            case RECORDS -> new MembershipFrame.Records(c.readSlice("message", c.remaining()));
            case DELIVERY -> new MembershipFrame.Delivery(c.readSlice("message", c.remaining()));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case MembershipFrame.Envelope f -> w.putText(f.json());
            case MembershipFrame.Redeem f -> {
                w.putBytes(f.ticket())
                        .putText(f.name())
                        .putVarint(f.standbyBytes())
                        .putByte(f.reachable() ? 1 : 0);
                putEndpoints(w, f.addresses());
            }
            case MembershipFrame.Admitted f -> write(w.putSizedBytes(Frame.copy(f.membership())), f.roster());
            case MembershipFrame.Models f -> w.putHash(f.digest()).putSizedBytes(Frame.copy(f.disk()));
            case MembershipFrame.RosterNews f ->
                w.putSizedBytes(Frame.copy(f.signed())).putVarint(f.epochSeconds());
            case MembershipFrame.ModelReport _ -> {}
            case MembershipFrame.Order f -> w.putText(f.json());
            case MembershipFrame.Delivery _, MembershipFrame.Records _ -> {}
            default -> throw misplaced(frame.type());
        }
    }

    private static MembershipFrame.RosterNews readRoster(ByteCursor c) {
        return new MembershipFrame.RosterNews(
                ByteBuffer.wrap(c.readSizedBytes("roster", MembershipFrame.RosterNews.MAX_BYTES)),
                c.readVarint("time", 0, MembershipFrame.RosterNews.MAX_SECONDS));
    }
}
