package shoal.verticles.mesh;

import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import javax.crypto.Cipher;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;
import shoal.bridge.kernel.group.MeshException;
import shoal.codec.base.Hash256;

/**
 * Encrypts or decrypts the records of one direction of a link with AES-128-GCM, as QUIC does. The nonce holds both ranks, the record's number, and whether
 * it ends a message, so a record that is replayed, reflected or reordered does not open. A key serves one mesh only.
 */
final class Sealing {
    static final int TAG_BYTES = 16;

    private static final int KEY_BYTES = 16;

    private final Cipher cipher;
    private final SecretKeySpec key;
    private final ByteBuffer nonce = ByteBuffer.allocate(12);
    private long records;

    Sealing(Hash256 key, int from, int to) {
        this.key = new SecretKeySpec(key.toBytes(), 0, KEY_BYTES, "AES");
        nonce.put(0, (byte) from).put(1, (byte) to);
        try {
            cipher = Cipher.getInstance("AES/GCM/NoPadding");
        } catch (GeneralSecurityException missing) {
            throw new IllegalStateException("every JDK has AES-GCM", missing);
        }
    }

    void seal(byte[] plain, int from, int bytes, boolean last, byte[] sealed, int at) {
        run(Cipher.ENCRYPT_MODE, plain, from, bytes, last, sealed, at);
    }

    /** @param bytes without the tag */
    void open(byte[] sealed, int from, int bytes, boolean last, byte[] plain, int at) {
        run(Cipher.DECRYPT_MODE, sealed, from, bytes + TAG_BYTES, last, plain, at);
    }

    private void run(int mode, byte[] in, int from, int bytes, boolean last, byte[] out, int at) {
        nonce.put(2, (byte) (last ? 1 : 0)).putLong(4, records++);
        try {
            cipher.init(mode, key, new GCMParameterSpec(Byte.SIZE * TAG_BYTES, nonce.array()));
            cipher.doFinal(in, from, bytes, out, at);
        } catch (GeneralSecurityException forged) {
            throw new MeshException("a record was changed on its way, or is not of this group", forged);
        }
    }
}
