package shoal.codec.base;

import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.Signature;
import java.security.spec.X509EncodedKeySpec;

/** The signatures that Shoal checks. */
public enum SignatureScheme {
    /** A node's, over P-256 and in DER. */
    ECDSA("SHA256withECDSA", "EC"),
    /** The Mainline DHT's (BEP 44). */
    ED25519("Ed25519", "Ed25519");

    private final String algorithm;
    private final String keyAlgorithm;

    @SuppressWarnings("ImmutableEnumChecker") // It changes no result.
    private final SignatureCache checked = new SignatureCache(4096);

    SignatureScheme(String algorithm, String keyAlgorithm) {
        this.algorithm = algorithm;
        this.keyAlgorithm = keyAlgorithm;
    }

    /** False also for bytes that are no key or no signature. @param publicKey a SubjectPublicKeyInfo */
    public boolean verifies(byte[] publicKey, byte[] message, byte[] signature) {
        return checked.verifies(publicKey, message, signature, () -> check(publicKey, message, signature));
    }

    private boolean check(byte[] publicKey, byte[] message, byte[] signature) {
        try {
            var verifier = Signature.getInstance(algorithm);
            verifier.initVerify(KeyFactory.getInstance(keyAlgorithm).generatePublic(new X509EncodedKeySpec(publicKey)));
            verifier.update(message);
            return verifier.verify(signature);
        } catch (GeneralSecurityException notAKeyOrSignature) {
            return false;
        }
    }
}
