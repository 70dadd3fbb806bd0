package shoal.verticles.image;

import java.nio.ByteBuffer;

/** VP8's boolean entropy decoder (RFC 6386, section 7). */
final class Vp8Bits {
    /** The decoder reads ahead, and an encoder may leave final zeros out. */
    private static final int MAX_OVERRUN = 8;

    private final ByteBuffer bytes;
    private int at;
    private int value;
    private int range = 255;

    /** The bits of the value below those that are compared. */
    private int spare = -8;

    Vp8Bits(ByteBuffer bytes) {
        this.bytes = bytes;
    }

    /** @param probability of false, in 256ths */
    boolean flag(int probability) {
        if (spare < 0) {
            if (at >= bytes.limit() + MAX_OVERRUN) {
                throw new IndexOutOfBoundsException("the partition ends early");
            }
            value = value << 8 | (at < bytes.limit() ? bytes.get(at) & 0xFF : 0);
            at++;
            spare += 8;
        }
        int split = 1 + ((range - 1) * probability >> 8);
        boolean set = value >> spare >= split;
        if (set) {
            value -= split << spare;
        }
        range = set ? range - split : split;
        int shift = Integer.numberOfLeadingZeros(range) - 24;
        range <<= shift;
        spare -= shift;
        return set;
    }

    int bit(int probability) {
        return flag(probability) ? 1 : 0;
    }

    boolean flag() {
        return flag(128);
    }

    int number(int bits) {
        int number = 0;
        for (int i = 0; i < bits; i++) {
            number = number << 1 | bit(128);
        }
        return number;
    }

    /** A flag, and if it is set a magnitude and a sign; else 0. */
    int optionalSigned(int bits) {
        if (!flag()) {
            return 0;
        }
        int magnitude = number(bits);
        return flag() ? -magnitude : magnitude;
    }
}
