package shoal.core.member;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.base.SignatureScheme;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.SignedRecord;

/** Bytes with the key that signed them. The signature covers a purpose too, so that it cannot be used for another one. */
public record Signed(ByteBuffer content, ByteBuffer publicKey, ByteBuffer signature) {
    public enum Purpose {
        INVITATION,
        MEMBERSHIP,
        DELEGATION,
        ROSTER,
        CLAIM,
        RECEIPT,
        ACT,
        PEOPLE;

        byte[] before(ByteBuffer content) {
            return new ByteWriter()
                    .putText("shoal " + name().toLowerCase(Locale.ROOT))
                    .putBytes(content)
                    .toBytes();
        }
    }

    public static Signed of(Purpose purpose, ByteWriter content, Signer signer) {
        ByteBuffer bytes = ByteBuffer.wrap(content.toBytes());
        return new Signed(
                bytes, ByteBuffer.wrap(signer.publicKey()), ByteBuffer.wrap(signer.sign(purpose.before(bytes))));
    }

    /** Checks the form only. @throws MalformedException if the bytes are cut short or too many */
    public static Signed parse(ByteBuffer bytes) {
        return read(new ByteCursor(bytes));
    }

    static Signed read(ByteCursor in) {
        return new Signed(
                ByteBuffer.wrap(in.readSizedBytes("signed content", MembershipFrame.RosterNews.MAX_BYTES)),
                ByteBuffer.wrap(in.readSizedBytes("public key", SignedRecord.MAX_KEY_BYTES)),
                ByteBuffer.wrap(in.readSizedBytes("signature", SignedRecord.MAX_SIGNATURE_BYTES)));
    }

    public ByteBuffer toBytes() {
        var out = new ByteWriter();
        for (ByteBuffer part : List.of(content, publicKey, signature)) {
            out.putVarint(part.remaining()).putBytes(part);
        }
        return ByteBuffer.wrap(out.toBytes());
    }

    /** Returns the content's fields. @throws MalformedException unless that very key signed them for this purpose */
    public <T> T open(Purpose purpose, NodeId signer, Function<ByteCursor, T> fields) {
        if (!isBy(signer, purpose)) {
            throw new MalformedException(
                    "the " + purpose.name().toLowerCase(Locale.ROOT) + " is not signed by " + signer.toShortHex());
        }
        try {
            return fields.apply(new ByteCursor(content));
        } catch (IllegalArgumentException outOfBounds) {
            throw new MalformedException(String.valueOf(outOfBounds.getMessage()), outOfBounds);
        }
    }

    /** Whose it claims to be. */
    public NodeId signer() {
        return NodeId.ofPublicKey(Frame.copy(publicKey));
    }

    /** Whether that very key signed the content for this purpose. */
    public boolean isBy(NodeId signer, Purpose purpose) {
        return signer().equals(signer) && verifies(purpose);
    }

    private boolean verifies(Purpose purpose) {
        return SignatureScheme.ECDSA.verifies(Frame.copy(publicKey), purpose.before(content), Frame.copy(signature));
    }
}
