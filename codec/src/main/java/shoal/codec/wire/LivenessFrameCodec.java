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
            case BEAT -> new Frame.Beat(readEpoch(c), c.readInt("number"));
            case BEAT_BACK ->
                new Frame.BeatBack(
                        c.readInt("number"),
                        readEpoch(c),
                        Availability.ofNumber(c.readUnsignedByte("availability")),
                        c.readUnsignedShort("wire port"));
            case ASK_LEASE -> new Frame.AskLease(c.readHash("model"), readFlag(c, "claims") ? readClaim(c) : null);
            case LEASE ->
                new Frame.Lease(
                        readOptional(c, "holder"),
                        readTerm(c, "seniority"),
                        readFlag(c, "settled"),
                        c.readVarint("silence", 0, Varint.MAX),
                        readTerm(c, "fence"));
            case RELIEVED -> new Frame.Relieved(readEpoch(c));
            case REST -> new Frame.Rest(readFlag(c, "rest"));
            case RESTED ->
                new Frame.Rested(Availability.ofNumber(c.readUnsignedByte("availability")), readFlag(c, "relieved"));
            case ASK_WAKE_OFFER -> new Frame.AskWakeOffer();
            case WAKE_OFFER -> readWakeOffer(c);
            case WAKE_NEIGHBOUR -> new Frame.WakeNeighbour(readWakeOffer(c));
            case WAKE_DONE -> new Frame.WakeDone(readFlag(c, "succeeded"));
            case NEED_NODES -> new Frame.NeedNodes();
            case WAKING_NODES -> new Frame.WakingNodes(c.readText("reason", Frame.MAX_TEXT_BYTES));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case Frame.Beat f -> w.putInt(f.epoch().number()).putInt(f.number());
            case Frame.BeatBack f ->
                w.putInt(f.number())
                        .putInt(f.epoch().number())
                        .putByte(f.availability().number())
                        .putShort(f.wirePort());
            case Frame.AskLease(Hash256 model, Frame.LeaseClaim claim) -> {
                w.putHash(model).putByte(claim == null ? 0 : 1);
                if (claim != null) {
                    w.putVarint(claim.term()).putVarint(claim.seniority());
                    putOptional(w.putByte(claim.settled() ? 1 : 0), claim.dead());
                }
            }
            case Frame.Lease f -> {
                putOptional(w, f.holder());
                w.putVarint(f.seniority()).putByte(f.settled() ? 1 : 0);
                w.putVarint(f.silenceMillis()).putVarint(f.fence());
            }
            case Frame.Relieved f -> w.putInt(f.epoch().number());
            case Frame.Rest f -> w.putByte(f.rest() ? 1 : 0);
            case Frame.Rested f -> w.putByte(f.availability().number()).putByte(f.relieved() ? 1 : 0);
            case Frame.AskWakeOffer _, Frame.NeedNodes _ -> {}
            case Frame.WakeOffer f -> putWakeOffer(w, f);
            case Frame.WakeNeighbour f -> putWakeOffer(w, f.sleeper());
            case Frame.WakeDone f -> w.putByte(f.succeeded() ? 1 : 0);
            case Frame.WakingNodes f -> w.putText(f.reason());
            default -> throw misplaced(frame.type());
        }
    }

    private static Frame.LeaseClaim readClaim(ByteCursor c) {
        return new Frame.LeaseClaim(
                readTerm(c, "term"), readTerm(c, "seniority"), readFlag(c, "settled"), readOptional(c, "dead"));
    }

    private static int readTerm(ByteCursor c, String field) {
        return (int) c.readVarint(field, 0, Integer.MAX_VALUE);
    }

    private static @Nullable NodeId readOptional(ByteCursor c, String field) {
        return readFlag(c, field) ? new NodeId(c.readHash(field)) : null;
    }

    private static Frame.WakeOffer readWakeOffer(ByteCursor c) {
        return new Frame.WakeOffer(
                c.readLong("MAC address"), c.readInt("network"), c.readUnsignedByte("prefix length"));
    }

    private static void putOptional(ByteWriter w, @Nullable NodeId node) {
        w.putByte(node == null ? 0 : 1);
        if (node != null) {
            w.putHash(node.hash());
        }
    }

    private static void putWakeOffer(ByteWriter w, Frame.WakeOffer offer) {
        w.putLong(offer.mac()).putInt(offer.network()).putByte(offer.prefixLength());
    }
}
