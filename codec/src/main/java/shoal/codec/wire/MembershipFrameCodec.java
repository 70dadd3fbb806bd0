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
            case ENVELOPE -> new Frame.Envelope(c.readText("envelope", Frame.Envelope.MAX_BYTES));
            case REDEEM ->
                new Frame.Redeem(
                        c.readSlice("ticket", Frame.Redeem.TICKET_BYTES),
                        c.readText("name", Frame.Redeem.MAX_NAME_BYTES),
                        c.readVarint("standby bytes", 0, Varint.MAX),
                        readFlag(c, "reachable"),
                        readEndpoints(c, Contact.MAX_ENDPOINTS));
            case ADMITTED ->
                new Frame.Admitted(
                        ByteBuffer.wrap(c.readSizedBytes("membership", Frame.Admitted.MAX_MEMBERSHIP_BYTES)),
                        readRoster(c));
            case ROSTER -> readRoster(c);
            case RESIDENCY -> new Frame.Residency(c.readSlice("report", c.remaining()));
            case MODELS ->
                new Frame.Models(
                        c.readHash("digest"), ByteBuffer.wrap(c.readSizedBytes("report", Frame.Models.MAX_BYTES)));
            case ORDER -> new Frame.Order(c.readText("order", Frame.Order.MAX_BYTES));
            case RECORDS -> new Frame.Records(c.readSlice("message", c.remaining()));
            case DELIVERY -> new Frame.Delivery(c.readSlice("message", c.remaining()));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case Frame.Envelope f -> w.putText(f.json());
            case Frame.Redeem f -> {
                w.putBytes(f.ticket())
                        .putText(f.name())
                        .putVarint(f.standbyBytes())
                        .putByte(f.reachable() ? 1 : 0);
                putEndpoints(w, f.addresses());
            }
            case Frame.Admitted f -> write(w.putSizedBytes(Frame.copy(f.membership())), f.roster());
            case Frame.Models f -> w.putHash(f.digest()).putSizedBytes(Frame.copy(f.disk()));
            case Frame.RosterNews f -> w.putSizedBytes(Frame.copy(f.signed())).putVarint(f.epochSeconds());
            case Frame.Residency _ -> {}
            case Frame.Order f -> w.putText(f.json());
            case Frame.Delivery _, Frame.Records _ -> {}
            default -> throw misplaced(frame.type());
        }
    }

    private static Frame.RosterNews readRoster(ByteCursor c) {
        return new Frame.RosterNews(
                ByteBuffer.wrap(c.readSizedBytes("roster", Frame.RosterNews.MAX_BYTES)),
                c.readVarint("time", 0, Frame.RosterNews.MAX_SECONDS));
    }
}
