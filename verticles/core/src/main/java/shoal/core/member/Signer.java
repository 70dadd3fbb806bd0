package shoal.core.member;

/** A P-256 key that signs with ECDSA over SHA-256. */
public interface Signer {
    /** SubjectPublicKeyInfo, DER. */
    byte[] publicKey();

    /** Returns the signature, DER. */
    byte[] sign(byte[] message);
}
