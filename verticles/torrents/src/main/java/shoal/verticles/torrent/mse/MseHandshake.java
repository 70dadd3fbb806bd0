package shoal.verticles.torrent.mse;

import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.util.Arrays;
import java.util.Collection;
import java.util.function.Consumer;
import java.util.function.Supplier;
import javax.crypto.Cipher;
import javax.crypto.spec.SecretKeySpec;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash160;
import shoal.codec.base.MalformedException;

/**
 * The responder's side of the handshake. It chooses plain text for the rest of the stream wherever the caller offers
 * that.
 */
final class MseHandshake {
    private static final BigInteger PRIME = new BigInteger(
            "ffffffffffffffffc90fdaa22168c234c4c6628b80dc1cd129024e088a67cc74020bbea63b139b22514a08798e3404dd"
                    + "ef9519b3cd3a431b302b0a6df25f14374fe1356d6d51c245e485b576625e7ec6f44c42e9a63a36210000000000090563",
            16);
    private static final byte[] PLAIN_START = "\u0013BitTorrent protocol".getBytes(StandardCharsets.US_ASCII);
    private static final SecureRandom RANDOM = new SecureRandom();
    private static final int KEY_BYTES = 96;
    private static final int SECRET_BITS = 160;
    private static final int MAX_PADDING = 512;
    private static final int MAX_FIRST_PAYLOAD = 4_096;
    private static final int DISCARDED_BYTES = 1_024;
    private static final int PLAIN = 1;
    private static final int RC4 = 2;

    /** @param received the peer wire's first bytes, decrypted @param in null for plain text, as with out */
    record Outcome(
            ByteBuffer received,
            @Nullable Cipher in,
            @Nullable Cipher out) {}

    private record Ciphers(Cipher in, Cipher out) {}

    private final Supplier<? extends Collection<Hash160>> torrents;
    private final Consumer<ByteBuffer> send;
    private final ByteWriter pending = new ByteWriter();
    private byte[] secret = new byte[0];
    private @Nullable Ciphers ciphers;
    private int encryptedFrom;
    private int decryptedUntil;

    /** @param torrents the info-hashes that a caller may mean */
    MseHandshake(Supplier<? extends Collection<Hash160>> torrents, Consumer<ByteBuffer> send) {
        this.torrents = torrents;
        this.send = send;
    }

    /** Null while more bytes are needed. @throws MalformedException if they are neither this handshake nor the plain one */
    @Nullable Outcome take(ByteBuffer bytes) {
        ByteBuffer all = pending.putBytes(bytes).asBuffer();
        if (standsAt(all, 0, PLAIN_START)) {
            return new Outcome(all, null, null);
        }
        if (secret.length == 0) {
            if (all.limit() < KEY_BYTES) {
                return null;
            }
            exchangeKeys(new BigInteger(1, all.array(), 0, KEY_BYTES));
        }
        if (ciphers == null) {
            ciphers = findTorrent(all);
        }
        return ciphers == null ? null : negotiate(all, ciphers);
    }

    private void exchangeKeys(BigInteger theirs) {
        var own = new BigInteger(SECRET_BITS, RANDOM);
        secret = fixed(theirs.modPow(own, PRIME));
        var padding = new byte[RANDOM.nextInt(MAX_PADDING)];
        RANDOM.nextBytes(padding);
        send.accept(new ByteWriter()
                .putBytes(fixed(BigInteger.TWO.modPow(own, PRIME)))
                .putBytes(padding)
                .asBuffer());
    }

    /** A hash of the secret marks the end of the caller's padding, and the hash after it names the torrent. */
    private @Nullable Ciphers findTorrent(ByteBuffer all) {
        byte[] mark = hash("req1", secret);
        int at = KEY_BYTES;
        while (!standsAt(all, at, mark)) {
            if (++at > KEY_BYTES + MAX_PADDING) {
                if (all.limit() < at + mark.length) {
                    return null;
                }
                throw new MalformedException(
                        "it begins with neither BitTorrent's plain handshake nor the encrypted one");
            }
        }
        encryptedFrom = at + 2 * mark.length;
        decryptedUntil = encryptedFrom;
        if (all.limit() < encryptedFrom) {
            return null;
        }
        byte[] named = hash("req3", secret);
        for (int i = 0; i < named.length; i++) {
            named[i] ^= all.get(at + mark.length + i);
        }
        byte[] infoHash = torrents.get().stream()
                .map(Hash160::toBytes)
                .filter(each -> Arrays.equals(named, hash("req2", each)))
                .findFirst()
                .orElseThrow(() -> new MalformedException("asks for a torrent that is not here"));
        return new Ciphers(rc4(hash("keyA", secret, infoHash)), rc4(hash("keyB", secret, infoHash)));
    }

    /** The caller sends 8 zeros, what it offers, padding, and a first payload; the last two each after their length. */
    private @Nullable Outcome negotiate(ByteBuffer all, Ciphers agreed) {
        int paddingAt = encryptedFrom + 14;
        if (!decrypt(all, paddingAt, agreed)) {
            return null;
        }
        int offered = all.getInt(encryptedFrom + 8);
        int padding = all.getChar(paddingAt - 2);
        if (all.getLong(encryptedFrom) != 0 || (offered & (PLAIN | RC4)) == 0 || padding > MAX_PADDING) {
            throw new MalformedException("its encrypted handshake is malformed");
        }
        int payloadAt = paddingAt + padding + 2;
        if (!decrypt(all, payloadAt, agreed)) {
            return null;
        }
        int payload = all.getChar(payloadAt - 2);
        if (payload > MAX_FIRST_PAYLOAD) {
            throw new MalformedException(
                    "its encrypted handshake carries " + payload + " bytes, allowed are " + MAX_FIRST_PAYLOAD);
        }
        if (!decrypt(all, payloadAt + payload, agreed)) {
            return null;
        }
        boolean plain = (offered & PLAIN) != 0;
        send.accept(apply(
                agreed.out,
                new ByteWriter()
                        .putLong(0)
                        .putInt(plain ? PLAIN : RC4)
                        .putShort(0)
                        .asBuffer()));
        if (plain) {
            return new Outcome(all.position(payloadAt), null, null);
        }
        decrypt(all, all.limit(), agreed);
        return new Outcome(all.position(payloadAt), agreed.in, agreed.out);
    }

    /** Decrypts in place, and no further than asked, since plain text may follow. Returns whether that much has come. */
    private boolean decrypt(ByteBuffer all, int until, Ciphers agreed) {
        if (until > decryptedUntil && until <= all.limit()) {
            int count = until - decryptedUntil;
            all.put(decryptedUntil, apply(agreed.in, all.slice(decryptedUntil, count)), 0, count);
            decryptedUntil = until;
        }
        return until <= all.limit();
    }

    /** Returns a new buffer; the position of the given one stays. */
    static ByteBuffer apply(Cipher cipher, ByteBuffer bytes) {
        try {
            ByteBuffer result = ByteBuffer.allocate(bytes.remaining());
            cipher.update(bytes.duplicate(), result);
            return result.flip();
        } catch (GeneralSecurityException tooShort) {
            throw new IllegalStateException(tooShort);
        }
    }

    static Cipher rc4(byte[] key) {
        try {
            @SuppressWarnings("InsecureCryptoUsage") // The protocol has no other cipher.
            Cipher cipher = Cipher.getInstance("ARCFOUR");
            cipher.init(Cipher.ENCRYPT_MODE, new SecretKeySpec(key, "ARCFOUR"));
            cipher.update(new byte[DISCARDED_BYTES]);
            return cipher;
        } catch (GeneralSecurityException missing) {
            throw new IllegalStateException("this JDK has no RC4", missing);
        }
    }

    private static boolean standsAt(ByteBuffer all, int at, byte[] wanted) {
        return at + wanted.length <= all.limit()
                && Arrays.equals(all.array(), at, at + wanted.length, wanted, 0, wanted.length);
    }

    static byte[] hash(String label, byte[]... parts) {
        MessageDigest digest = Hash160.sha1Digest();
        digest.update(label.getBytes(StandardCharsets.US_ASCII));
        for (byte[] part : parts) {
            digest.update(part);
        }
        return digest.digest();
    }

    private static byte[] fixed(BigInteger number) {
        byte[] withLeadingOne = number.setBit(8 * KEY_BYTES).toByteArray();
        return Arrays.copyOfRange(withLeadingOne, 1, 1 + KEY_BYTES);
    }
}
