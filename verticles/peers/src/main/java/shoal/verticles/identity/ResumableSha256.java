package shoal.verticles.identity;

import java.util.HexFormat;
import org.bouncycastle.crypto.digests.SHA256Digest;

/** SHA-256 whose state can be saved for another process. The JDK's is several times as fast, but keeps its state to itself. */
public final class ResumableSha256 {
    private final SHA256Digest digest;

    /** @param state what {@link #state} gave; empty to begin */
    public ResumableSha256(byte[] state) {
        digest = state.length == 0 ? new SHA256Digest() : new SHA256Digest(state);
    }

    public void update(byte[] bytes, int offset, int count) {
        digest.update(bytes, offset, count);
    }

    public byte[] state() {
        return digest.getEncodedState();
    }

    /** The hash of the bytes so far. More may follow. */
    public String toHex() {
        var hash = new byte[digest.getDigestSize()];
        new SHA256Digest(digest).doFinal(hash, 0);
        return HexFormat.of().formatHex(hash);
    }
}
