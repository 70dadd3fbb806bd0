package shoal.codec.wire;

import static shoal.codec.wire.FrameDecoder.readFlag;
import static shoal.codec.wire.FrameDecoder.readList;
import static shoal.codec.wire.FrameFields.readEpoch;

import java.nio.ByteBuffer;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertUse;

/** Reads and writes the frames of expert offloading. */
final class ExpertFrameCodec implements PayloadCodec {
    static final ExpertFrameCodec INSTANCE = new ExpertFrameCodec();

    private ExpertFrameCodec() {}

    @Override
    public Frame read(FrameType type, ByteCursor c) {
        return switch (type) {
            case FOLLOW_EXPERTS ->
                new ExpertFrame.FollowExperts(
                        c.readHash("pieces root"), (int) c.readVarint("piece length", 0, Integer.MAX_VALUE));
            case EXPERTS_HELD ->
                new ExpertFrame.ExpertsHeld(
                        c.readText("order", Frame.MAX_TEXT_BYTES),
                        ByteBuffer.wrap(c.readSizedBytes("in memory", ExpertFrame.ExpertsHeld.MAX_BITS_BYTES)),
                        ByteBuffer.wrap(c.readSizedBytes("on disk", ExpertFrame.ExpertsHeld.MAX_BITS_BYTES)));
            case REQUEST_EXPERT ->
                new ExpertFrame.RequestExpert(
                        c.readHash("pieces root"), c.readUnsignedShort("layer"), c.readUnsignedShort("expert"));
            case EXPERT_DATA ->
                new ExpertFrame.ExpertData(readFlag(c, "from memory"), c.readSlice("bytes", c.remaining()));
            case RUN_EXPERT ->
                new ExpertFrame.RunExpert(
                        c.readInt("number"),
                        c.readUnsignedShort("layer"),
                        c.readUnsignedShort("expert"),
                        c.readSlice("rows", c.remaining()));
            case EXPERT_RESULT -> new ExpertFrame.ExpertResult(c.readInt("number"), c.readSlice("rows", c.remaining()));
            case EXPERT_WISH ->
                new ExpertFrame.ExpertWish(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readUnsignedShort("stage"),
                        readList(c, "experts", ExpertFrame.ExpertReport.MAX_EXPERTS, 2, () -> ExpertId.read(c)),
                        c.readLong("session"));
            case EXPERT_REPORT ->
                new ExpertFrame.ExpertReport(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readUnsignedShort("stage"),
                        ExpertCounts.read(c),
                        readList(c, "sessions", Slice.MAX_SLICES, 8, () -> c.readLong("session")),
                        c.readLong("session"),
                        readList(
                                c,
                                "experts",
                                ExpertFrame.ExpertReport.MAX_EXPERTS,
                                3,
                                () -> new ExpertUse(
                                        ExpertId.read(c), (int) c.readVarint("tokens", 1, Integer.MAX_VALUE))));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case ExpertFrame.FollowExperts f -> w.putHash(f.piecesRoot()).putVarint(f.pieceLength());
            case ExpertFrame.ExpertsHeld f ->
                w.putText(f.order()).putSizedBytes(Frame.copy(f.inMemory())).putSizedBytes(Frame.copy(f.onDisk()));
            case ExpertFrame.RequestExpert f ->
                w.putHash(f.piecesRoot()).putShort(f.layer()).putShort(f.expert());
            case ExpertFrame.ExpertData f -> w.putByte(f.fromMemory() ? 1 : 0);
            case ExpertFrame.RunExpert f ->
                w.putInt(f.number()).putShort(f.layer()).putShort(f.expert());
            case ExpertFrame.ExpertResult f -> w.putInt(f.number());
            case ExpertFrame.ExpertWish f -> {
                w.putLong(f.pipeline())
                        .putInt(f.epoch().number())
                        .putShort(f.stage())
                        .putVarint(f.announced().size());
                f.announced().forEach(id -> id.writeTo(w));
                w.putLong(f.finished());
            }
            case ExpertFrame.ExpertReport f -> {
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putShort(f.stage());
                f.counts().writeTo(w).putVarint(f.resumed().size());
                f.resumed().forEach(w::putLong);
                w.putLong(f.finished()).putVarint(f.usage().size());
                f.usage().forEach(use -> use.id().writeTo(w).putVarint(use.tokens()));
            }
            default -> throw misplaced(frame.type());
        }
    }
}
