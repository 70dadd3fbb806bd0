package shoal.codec.wire;

import static shoal.codec.wire.FrameDecoder.readFlag;
import static shoal.codec.wire.FrameFields.putContact;
import static shoal.codec.wire.FrameFields.readContact;
import static shoal.codec.wire.FrameFields.readEpoch;

import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Contact;
import shoal.codec.base.LayerRange;

/** Reads and writes the frames of KV backups, kept prefixes and remote prefill. */
final class KvCacheFrameCodec implements PayloadCodec {
    static final KvCacheFrameCodec INSTANCE = new KvCacheFrameCodec();

    private KvCacheFrameCodec() {}

    @Override
    public Frame read(FrameType type, ByteCursor c) {
        return switch (type) {
            case KEY_VALUES ->
                new KvCacheFrame.KeyValues(
                        c.readLong("pipeline"),
                        c.readHash("shard"),
                        new LayerRange(c.readUnsignedShort("first layer"), c.readUnsignedShort("last layer")),
                        c.readLong("session"),
                        c.readInt("first position"),
                        c.readInt("positions"),
                        c.readText("order", KvCacheFrame.KeyValues.MAX_ORDER_BYTES),
                        c.readSlice("pages", c.remaining()));
            case SNAPSHOT_PART ->
                new KvCacheFrame.SnapshotPart(
                        c.readLong("pipeline"),
                        c.readHash("shard"),
                        new LayerRange(c.readUnsignedShort("first layer"), c.readUnsignedShort("last layer")),
                        c.readLong("session"),
                        c.readInt("length"),
                        c.readLong("size"),
                        c.readLong("offset"),
                        c.readText("order", KvCacheFrame.KeyValues.MAX_ORDER_BYTES),
                        c.readSlice("bytes", c.remaining()));
            case COPY_SLICE -> new KvCacheFrame.CopySlice(c.readSlice("bytes", c.remaining()));
            case SLICE_TAKEN -> new KvCacheFrame.SliceTaken();
            case COPY_TO ->
                new KvCacheFrame.CopyTo(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readUnsignedShort("stage"),
                        readFlag(c, "somebody") ? readContact(c) : null);
            case PREFIX -> new KvCacheFrame.Prefix(c.readSlice("message", c.remaining()));
            case PREFILL -> new KvCacheFrame.Prefill(c.readSlice("message", c.remaining()));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case KvCacheFrame.KeyValues f ->
                w.putLong(f.pipeline())
                        .putHash(f.shard())
                        .putShort(f.layers().first())
                        .putShort(f.layers().last())
                        .putLong(f.session())
                        .putInt(f.firstPosition())
                        .putInt(f.positions())
                        .putText(f.order());
            case KvCacheFrame.SnapshotPart f -> {
                w.putLong(f.pipeline()).putHash(f.shard());
                w.putShort(f.layers().first()).putShort(f.layers().last());
                w.putLong(f.session()).putInt(f.length());
                w.putLong(f.size()).putLong(f.offset()).putText(f.order());
            }
            case KvCacheFrame.CopySlice _, KvCacheFrame.SliceTaken _ -> {}
            case KvCacheFrame.CopyTo f -> {
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putShort(f.stage());
                Contact to = f.to();
                w.putByte(to == null ? 0 : 1);
                if (to != null) {
                    putContact(w, to);
                }
            }
            case KvCacheFrame.Prefix _, KvCacheFrame.Prefill _ -> {}
            default -> throw misplaced(frame.type());
        }
    }
}
