package shoal.core.audit;

import java.nio.ByteBuffer;
import java.util.HexFormat;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.codec.wire.SignedRecord;
import shoal.core.member.Signed;
import shoal.core.member.Signer;

/**
 * A node's signature, with the public key that its id is the hash of.
 *
 * @param key in hexadecimal, as is the value
 */
public record NodeSignature(NodeId node, String key, String value) {
    private static final HexFormat HEX = HexFormat.of();

    public NodeSignature {
        Bounds.requireRange("bytes of a key", HEX.parseHex(key).length, 1, SignedRecord.MAX_KEY_BYTES);
        Bounds.requireRange("bytes of a signature", HEX.parseHex(value).length, 1, SignedRecord.MAX_SIGNATURE_BYTES);
    }

    static NodeSignature of(Signed.Purpose purpose, ByteWriter content, Signer signer) {
        return of(
                signer.publicKey(),
                Frame.copy(Signed.of(purpose, content, signer).signature()));
    }

    private static NodeSignature of(byte[] key, byte[] value) {
        return new NodeSignature(NodeId.ofPublicKey(key), HEX.formatHex(key), HEX.formatHex(value));
    }

    boolean covers(Signed.Purpose purpose, ByteWriter content) {
        return new Signed(content.asBuffer(), ByteBuffer.wrap(HEX.parseHex(key)), ByteBuffer.wrap(HEX.parseHex(value)))
                .isBy(node, purpose);
    }

    void write(ByteWriter out) {
        out.putSizedBytes(HEX.parseHex(key)).putSizedBytes(HEX.parseHex(value));
    }

    static NodeSignature read(ByteCursor in) {
        return of(
                in.readSizedBytes("public key", SignedRecord.MAX_KEY_BYTES),
                in.readSizedBytes("signature", SignedRecord.MAX_SIGNATURE_BYTES));
    }
}
