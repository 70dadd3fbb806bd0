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
            case PING -> new DhtFrame.Ping();
            case PONG -> new DhtFrame.Pong();
            case FIND_NODE -> new DhtFrame.FindNode(c.readHash("target"));
            case NODES -> new DhtFrame.Nodes(readContacts(c));
            case FIND_PROVIDERS -> new DhtFrame.FindProviders(c.readHash("key"));
            case PROVIDERS ->
                new DhtFrame.Providers(
                        readList(c, "records", Frame.MAX_RECORDS, 3, () -> readRecord(c)), readContacts(c));
            case ADD_PROVIDER -> new DhtFrame.AddProvider(readRecord(c));
            case PROVIDER_ADDED -> new DhtFrame.ProviderAdded(readFlag(c, "kept"));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case DhtFrame.Ping() -> {}
            case DhtFrame.Pong() -> {}
            case DhtFrame.FindNode f -> w.putHash(f.target());
            case DhtFrame.Nodes f -> putContacts(w, f.contacts());
            case DhtFrame.FindProviders f -> w.putHash(f.key());
            case DhtFrame.Providers f -> {
                w.putVarint(f.records().size());
                f.records().forEach(record -> putRecord(w, record));
                putContacts(w, f.closer());
            }
            case DhtFrame.AddProvider f -> putRecord(w, f.record());
            case DhtFrame.ProviderAdded f -> w.putByte(f.kept() ? 1 : 0);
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
