package shoal.codec.base;

import java.util.LinkedHashSet;
import java.util.SequencedSet;
import java.util.function.BooleanSupplier;

/**
 * A cache of the signatures that were last verified. Each look at a swarm's members brings their signed records again, and a check takes
 * milliseconds of an event loop. A wrong signature is not remembered, so it displaces nothing.
 */
final class SignatureCache {
    private final int most;
    private final SequencedSet<Hash256> right = new LinkedHashSet<>();

    SignatureCache(int most) {
        this.most = most;
    }

    /** @param check runs unless these very bytes have passed it lately */
    boolean verifies(byte[] publicKey, byte[] message, byte[] signature, BooleanSupplier check) {
        Hash256 all = Hash256.sha256(
                Hash256.sha256(publicKey).toBytes(), Hash256.sha256(message).toBytes(), signature);
        if (!has(all) && !check.getAsBoolean()) {
            return false;
        }
        keep(all);
        return true;
    }

    private synchronized boolean has(Hash256 all) {
        return right.contains(all);
    }

    private synchronized void keep(Hash256 all) {
        right.addLast(all);
        if (right.size() > most) {
            right.removeFirst();
        }
    }
}
