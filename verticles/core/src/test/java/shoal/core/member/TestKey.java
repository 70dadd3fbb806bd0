package shoal.core.member;

import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.Signature;
import shoal.codec.base.NodeId;

/** A real P-256 key. */
public record TestKey(KeyPair pair) implements Signer {
    public static TestKey create() {
        try {
            var generator = KeyPairGenerator.getInstance("EC");
            generator.initialize(256);
            return new TestKey(generator.generateKeyPair());
        } catch (GeneralSecurityException failure) {
            throw new AssertionError(failure);
        }
    }

    public NodeId id() {
        return NodeId.ofPublicKey(publicKey());
    }

    @Override
    public byte[] publicKey() {
        return pair.getPublic().getEncoded();
    }

    @Override
    public byte[] sign(byte[] message) {
        try {
            var signer = Signature.getInstance("SHA256withECDSA");
            signer.initSign(pair.getPrivate());
            signer.update(message);
            return signer.sign();
        } catch (GeneralSecurityException failure) {
            throw new AssertionError(failure);
        }
    }
}
