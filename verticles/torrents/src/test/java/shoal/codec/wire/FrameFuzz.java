package shoal.codec.wire;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.group.Assignment;
import shoal.codec.group.GroupCodec;
import shoal.codec.group.GroupMessage;
import shoal.codec.group.RowShares;
import shoal.core.audit.AuditCodec;
import shoal.core.audit.AuditMessage;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PrefillMessage;
import shoal.core.prefix.PrefixMessage;
import shoal.verticles.fuzz.Fuzzed;

/** The frames of a QUIC stream. The first byte chooses the stream's kind and the protocol's version. */
public final class FrameFuzz implements Fuzzed {
    /** Memory is taken when a frame's size is announced, so a sender that has proven nothing gets a limit. */
    private static final int LIMIT = 64 << 10;

    private static final StreamKind[] KINDS = StreamKind.values();

    @Override
    public List<byte[]> seeds() {
        return FrameTest.frames().stream()
                .map(frame -> new ByteWriter()
                        .putByte(Stream.of(KINDS)
                                .filter(frame.type()::isAllowedOn)
                                .findFirst()
                                .orElseThrow()
                                .ordinal())
                        .putBytes(FrameEncoder.toBytes(frame))
                        .toBytes())
                .toList();
    }

    @Override
    public void read(byte[] input) {
        if (input.length == 0) {
            return;
        }
        var decoder = new FrameDecoder(KINDS[(input[0] & 0x7f) % KINDS.length]);
        decoder.limit(LIMIT);
        Fuzzed.mayRefuse(() -> Fuzzed.split(Arrays.copyOfRange(input, 1, input.length))
                .forEach(read -> decoder.feed(ByteBuffer.wrap(read), FrameFuzz::take)));
    }

    private static void take(Frame frame) {
        FrameEncoder.toBytes(frame); // A frame that was taken may be passed on.
        if (frame instanceof DhtFrame.AddProvider(SignedRecord record)) {
            record.isAuthentic();
        }
    }

    /** The messages that travel as the bytes of a frame. */
    public static final class Inner implements Fuzzed {
        @Override
        public List<byte[]> seeds() {
            Hash256 hash = Hash256.sha256(new byte[1]);
            var layers = new LayerRange(3, 7);
            var node = new Contact(new NodeId(hash), List.of(new Endpoint("192.0.2.1", 51_820)));
            var subject = new PrefixMessage.Subject(hash, "lanes", PageHashes.of(new int[48], 48));
            var loan = new PrefixMessage.Loan(node.id(), hash, 9, node.endpoints());
            return Stream.of(
                            GroupCodec.write(new GroupMessage.Orders(List.of(new Assignment(
                                            hash,
                                            "m.gguf",
                                            9,
                                            layers,
                                            List.of(node, new Contact(new NodeId(Hash256.ZERO), node.endpoints())),
                                            RowShares.even(2),
                                            true))))
                                    .message(),
                            GroupCodec.write(new GroupMessage.Invite(
                                            hash, layers, RowShares.even(3), 2, 512, "f16", hash, hash))
                                    .message(),
                            AuditCodec.write(new AuditMessage.AskRows(1, 2, 3, 4, 5))
                                    .message(),
                            new PrefixMessage.Restore(subject, new PrefixMessage.Place(1, 2, 3), List.of(loan))
                                    .toFrame()
                                    .message(),
                            new PrefillMessage.Read("f16", List.of(1, 2, 3))
                                    .toFrame()
                                    .message())
                    .map(Frame::copy)
                    .toList();
        }

        @Override
        public void read(byte[] input) {
            if (input.length > 0) {
                Fuzzed.mayRefuse(() -> GroupCodec.read(new BatchFrame.Group(ByteBuffer.wrap(input))));
                Fuzzed.mayRefuse(() -> AuditCodec.read(new BatchFrame.Audit(ByteBuffer.wrap(input))));
                Fuzzed.mayRefuse(() -> PrefixMessage.of(new KvCacheFrame.Prefix(ByteBuffer.wrap(input))));
                Fuzzed.mayRefuse(() -> PrefillMessage.of(new KvCacheFrame.Prefill(ByteBuffer.wrap(input))));
            }
        }
    }
}
