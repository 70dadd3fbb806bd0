package shoal.codec.wire;

import static shoal.codec.wire.FrameDecoder.readFlag;
import static shoal.codec.wire.FrameFields.readEpoch;

import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.base.Varint;

/** Reads and writes the frames of heartbeats, leases and Wake-on-LAN. */
final class LivenessFrameCodec implements PayloadCodec {
    static final LivenessFrameCodec INSTANCE = new LivenessFrameCodec();

    private LivenessFrameCodec() {}

    @Override
    public Frame read(FrameType type, ByteCursor c) {
        return switch (type) {
            case BEAT -> new LivenessFrame.Beat(readEpoch(c), c.readInt("number"));
            case BEAT_BACK ->
                new LivenessFrame.BeatBack(
                        c.readInt("number"),
                        readEpoch(c),
                        Availability.ofNumber(c.readUnsignedByte("availability")),
                        c.readUnsignedShort("wire port"));
            case ASK_LEASE ->
                new LivenessFrame.AskLease(c.readHash("model"), readFlag(c, "claims") ? readClaim(c) : null);
            case LEASE ->
                new LivenessFrame.Lease(
                        readOptional(c, "holder"),
                        readTerm(c, "seniority"),
                        readFlag(c, "settled"),
                        c.readVarint("silence", 0, Varint.MAX),
                        readTerm(c, "fence"));
            case RELIEVED -> new LivenessFrame.Relieved(readEpoch(c));
            case REST -> new LivenessFrame.Rest(readFlag(c, "rest"));
            case RESTED ->
                new LivenessFrame.Rested(
                        Availability.ofNumber(c.readUnsignedByte("availability")), readFlag(c, "relieved"));
            case ASK_WAKE_OFFER -> new LivenessFrame.AskWakeOffer();
            case WAKE_OFFER -> readWakeOffer(c);
            case WAKE_NEIGHBOUR -> new LivenessFrame.WakeNeighbour(readWakeOffer(c));
            case WAKE_DONE -> new LivenessFrame.WakeDone(readFlag(c, "succeeded"));
            case NEED_NODES -> new LivenessFrame.NeedNodes();
            case WAKING_NODES -> new LivenessFrame.WakingNodes(c.readText("reason", Frame.MAX_TEXT_BYTES));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case LivenessFrame.Beat f -> w.putInt(f.epoch().number()).putInt(f.number());
            case LivenessFrame.BeatBack f ->
                w.putInt(f.number())
                        .putInt(f.epoch().number())
                        .putByte(f.availability().number())
                        .putShort(f.wirePort());
            case LivenessFrame.AskLease(Hash256 model, LeaseClaim claim) -> {
                w.putHash(model).putByte(claim == null ? 0 : 1);
                if (claim != null) {
                    w.putVarint(claim.term()).putVarint(claim.seniority());
                    putOptional(w.putByte(claim.settled() ? 1 : 0), claim.dead());
                }
            }
            case LivenessFrame.Lease f -> {
                putOptional(w, f.holder());
                w.putVarint(f.seniority()).putByte(f.settled() ? 1 : 0);
                w.putVarint(f.silenceMillis()).putVarint(f.fence());
            }
            case LivenessFrame.Relieved f -> w.putInt(f.epoch().number());
            case LivenessFrame.Rest f -> w.putByte(f.rest() ? 1 : 0);
            case LivenessFrame.Rested f -> w.putByte(f.availability().number()).putByte(f.relieved() ? 1 : 0);
            case LivenessFrame.AskWakeOffer _, LivenessFrame.NeedNodes _ -> {}
            case LivenessFrame.WakeOffer f -> putWakeOffer(w, f);
            case LivenessFrame.WakeNeighbour f -> putWakeOffer(w, f.sleeper());
            case LivenessFrame.WakeDone f -> w.putByte(f.succeeded() ? 1 : 0);
            case LivenessFrame.WakingNodes f -> w.putText(f.reason());
            default -> throw misplaced(frame.type());
        }
    }

    private static LeaseClaim readClaim(ByteCursor c) {
        return new LeaseClaim(
                readTerm(c, "term"), readTerm(c, "seniority"), readFlag(c, "settled"), readOptional(c, "dead"));
    }

    private static int readTerm(ByteCursor c, String field) {
        return (int) c.readVarint(field, 0, Integer.MAX_VALUE);
    }

    private static @Nullable NodeId readOptional(ByteCursor c, String field) {
        return readFlag(c, field) ? new NodeId(c.readHash(field)) : null;
    }

    private static LivenessFrame.WakeOffer readWakeOffer(ByteCursor c) {
        return new LivenessFrame.WakeOffer(
                c.readLong("MAC address"), c.readInt("network"), c.readUnsignedByte("prefix length"));
    }

    private static void putOptional(ByteWriter w, @Nullable NodeId node) {
        w.putByte(node == null ? 0 : 1);
        if (node != null) {
            w.putHash(node.hash());
        }
    }

    private static void putWakeOffer(ByteWriter w, LivenessFrame.WakeOffer offer) {
        w.putLong(offer.mac()).putInt(offer.network()).putByte(offer.prefixLength());
    }
}
