package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;

import java.util.Arrays;
import shoal.codec.base.NodeId;
import shoal.codec.base.SignatureScheme;

/**
 * A {@link ProviderRecord} with its provider's public key (SubjectPublicKeyInfo, P-256) and ECDSA signature (SHA-256, DER)
 * over {@link ProviderRecord#toBytes}.
 */
public record SignedRecord(ProviderRecord record, byte[] publicKey, byte[] signature) {
    public static final int MAX_RECORD_BYTES = 4096;
    public static final int MAX_KEY_BYTES = 256;
    public static final int MAX_SIGNATURE_BYTES = 128;

    public SignedRecord {
        requireRange("public key size", publicKey.length, 1, MAX_KEY_BYTES);
        requireRange("signature size", signature.length, 1, MAX_SIGNATURE_BYTES);
        publicKey = publicKey.clone();
        signature = signature.clone();
    }

    @Override
    public byte[] publicKey() {
        return publicKey.clone();
    }

    @Override
    public byte[] signature() {
        return signature.clone();
    }

    /** Whether the key is the provider's and signed just these bytes. Says nothing about time. */
    public boolean isAuthentic() {
        return NodeId.ofPublicKey(publicKey).equals(record.provider().id())
                && SignatureScheme.ECDSA.verifies(publicKey, record.toBytes(), signature);
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof SignedRecord signed
                && record.equals(signed.record)
                && Arrays.equals(publicKey, signed.publicKey)
                && Arrays.equals(signature, signed.signature);
    }

    @Override
    public int hashCode() {
        return Arrays.hashCode(signature);
    }
}
