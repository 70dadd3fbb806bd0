package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.util.Arrays;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import shoal.codec.base.Hash256;

/** Authenticates small datagrams with the first half of an HMAC-SHA256. For one thread. */
final class DatagramMac {
    static final int SIZE_BYTES = 16;
    static final SecureRandom RANDOM = new SecureRandom();

    private final Mac mac;

    DatagramMac(Hash256 key) {
        try {
            mac = Mac.getInstance("HmacSHA256");
            mac.init(new SecretKeySpec(key.toBytes(), "HmacSHA256"));
        } catch (GeneralSecurityException missing) {
            throw new IllegalStateException("every JDK has HMAC-SHA256", missing);
        }
    }

    static Hash256 newKey() {
        var bytes = new byte[Hash256.SIZE_BYTES];
        RANDOM.nextBytes(bytes);
        return Hash256.of(bytes);
    }

    /** Appends the seal of all that the buffer holds. */
    ByteBuf append(ByteBuf message) {
        return message.writeBytes(of(message, message.readableBytes()));
    }

    /** Whether the first bytes of the buffer are followed by their seal. */
    boolean holds(ByteBuf message, int sealedBytes) {
        if (message.readableBytes() < sealedBytes + SIZE_BYTES) {
            return false;
        }
        var shown = new byte[SIZE_BYTES];
        message.getBytes(message.readerIndex() + sealedBytes, shown);
        return MessageDigest.isEqual(shown, of(message, sealedBytes));
    }

    private byte[] of(ByteBuf message, int bytes) {
        mac.update(message.nioBuffer(message.readerIndex(), bytes));
        return Arrays.copyOf(mac.doFinal(), SIZE_BYTES);
    }
}
