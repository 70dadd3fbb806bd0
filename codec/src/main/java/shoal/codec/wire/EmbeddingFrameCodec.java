package shoal.codec.wire;

import static shoal.codec.wire.FrameDecoder.readFlag;
import static shoal.codec.wire.FrameFields.readEpoch;
import static shoal.codec.wire.FrameFields.readFile;
import static shoal.codec.wire.FrameFields.readTokens;

import java.nio.ByteBuffer;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Varint;

/** Reads and writes the frames of the embeddings of texts and images. */
final class EmbeddingFrameCodec implements PayloadCodec {
    static final EmbeddingFrameCodec INSTANCE = new EmbeddingFrameCodec();

    private EmbeddingFrameCodec() {}

    @Override
    public Frame read(FrameType type, ByteCursor c) {
        return switch (type) {
            case EMBED ->
                new EmbeddingFrame.Embed(
                        new TextBatchHead(
                                c.readLong("pipeline"),
                                readEpoch(c),
                                c.readInt("batch"),
                                c.readUnsignedShort("stage"),
                                readTokens(c, "lengths", TextBatchHead.MAX_TEXTS),
                                c.readInt("position"),
                                readFlag(c, "more")),
                        c.readSlice("input", c.remaining()));
            case EMBEDDED ->
                new EmbeddingFrame.Embedded(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readInt("batch"),
                        c.readSlice("vectors", c.remaining()));
            case ENCODE_PICTURE ->
                new EmbeddingFrame.EncodePicture(
                        readFile(c), c.readInt("width"), c.readInt("height"), c.readSlice("pixels", c.remaining()));
            case PICTURE_VECTORS -> new EmbeddingFrame.PictureVectors(c.readSlice("vectors", c.remaining()));
            case PICTURE_ROWS ->
                new EmbeddingFrame.PictureRows(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readInt("micro-batch"),
                        c.readUnsignedShort("first row"),
                        c.readInt("width"),
                        c.readSlice("rows", c.remaining()));
            case EMBED_FAILED ->
                new EmbeddingFrame.EmbedFailed(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readInt("batch"),
                        ErrorCode.ofNumber(c.readVarint("error code", 0, Varint.MAX)),
                        c.readText("message", Frame.MAX_TEXT_BYTES));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case EmbeddingFrame.Embed(TextBatchHead head, ByteBuffer _) -> {
                w.putLong(head.pipeline()).putInt(head.epoch().number()).putInt(head.number());
                w.putShort(head.stage()).putVarint(head.lengths().size());
                head.lengths().forEach(w::putVarint);
                w.putInt(head.position()).putByte(head.more() ? 1 : 0);
            }
            case EmbeddingFrame.Embedded f ->
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putInt(f.batch());
            case EmbeddingFrame.EncodePicture(FileEntry file, int width, int height, ByteBuffer _) -> {
                w.putHash(file.infoHash()).putHash(file.piecesRoot()).putText(file.name());
                w.putVarint(file.size()).putInt(width).putInt(height);
            }
            case EmbeddingFrame.PictureVectors _ -> {}
            case EmbeddingFrame.PictureRows f -> {
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putInt(f.microBatch());
                w.putShort(f.firstRow()).putInt(f.width());
            }
            case EmbeddingFrame.EmbedFailed f -> {
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putInt(f.batch());
                w.putVarint(f.code().number()).putText(f.message());
            }
            default -> throw misplaced(frame.type());
        }
    }
}
