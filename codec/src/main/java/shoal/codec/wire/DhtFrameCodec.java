package shoal.codec.wire;

import static shoal.codec.wire.FrameDecoder.readFlag;
import static shoal.codec.wire.FrameDecoder.readList;
import static shoal.codec.wire.FrameFields.putContacts;
import static shoal.codec.wire.FrameFields.readContacts;

import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;

/** Reads and writes the frames of the DHT. */
final class DhtFrameCodec implements PayloadCodec {
    static final DhtFrameCodec INSTANCE = new DhtFrameCodec();

    private DhtFrameCodec() {}

    @Override
    public Frame read(FrameType type, ByteCursor c) {
        return switch (type) {
            case PING -> new Frame.Ping();
            case PONG -> new Frame.Pong();
            case FIND_NODE -> new Frame.FindNode(c.readHash("target"));
            case NODES -> new Frame.Nodes(readContacts(c));
            case FIND_PROVIDERS -> new Frame.FindProviders(c.readHash("key"));
            case PROVIDERS ->
                new Frame.Providers(readList(c, "records", Frame.MAX_RECORDS, 3, () -> readRecord(c)), readContacts(c));
            case ADD_PROVIDER -> new Frame.AddProvider(readRecord(c));
            case PROVIDER_ADDED -> new Frame.ProviderAdded(readFlag(c, "kept"));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case Frame.Ping() -> {}
            case Frame.Pong() -> {}
            case Frame.FindNode f -> w.putHash(f.target());
            case Frame.Nodes f -> putContacts(w, f.contacts());
            case Frame.FindProviders f -> w.putHash(f.key());
            case Frame.Providers f -> {
                w.putVarint(f.records().size());
                f.records().forEach(record -> putRecord(w, record));
                putContacts(w, f.closer());
            }
            case Frame.AddProvider f -> putRecord(w, f.record());
            case Frame.ProviderAdded f -> w.putByte(f.kept() ? 1 : 0);
            default -> throw misplaced(frame.type());
        }
    }

    private static SignedRecord readRecord(ByteCursor c) {
        return new SignedRecord(
                ProviderRecord.parse(c.readSizedBytes("record", SignedRecord.MAX_RECORD_BYTES)),
                c.readSizedBytes("public key", SignedRecord.MAX_KEY_BYTES),
                c.readSizedBytes("signature", SignedRecord.MAX_SIGNATURE_BYTES));
    }

    private static void putRecord(ByteWriter w, SignedRecord signed) {
        w.putSizedBytes(signed.record().toBytes())
                .putSizedBytes(signed.publicKey())
                .putSizedBytes(signed.signature());
    }
}
