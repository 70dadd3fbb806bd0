package shoal.verticles.image;

import java.nio.ByteBuffer;
import java.util.Arrays;
import shoal.codec.base.MalformedException;

/** The bits of a lossless WebP, lowest first, and its prefix codes (RFC 9649, section 3.7.2). */
final class LosslessBits {
    private static final int MAX_LENGTH = 15;
    private static final int[] LENGTH_ORDER = {17, 18, 0, 1, 2, 3, 4, 5, 16, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15};

    private final ByteBuffer bytes;
    private int at;
    private long window;
    private int held;

    /** A canonical code: how many symbols have each length, and the symbols in the order of their codes. */
    record Code(int[] counts, char[] symbols) {
        static Code of(int[] lengths) {
            var counts = new int[MAX_LENGTH + 1];
            Arrays.stream(lengths).filter(length -> length > 0).forEach(length -> counts[length]++);
            var next = new int[MAX_LENGTH + 2];
            int room = 1 << MAX_LENGTH;
            for (int length = 1; length <= MAX_LENGTH; length++) {
                next[length + 1] = next[length] + counts[length];
                room -= counts[length] << MAX_LENGTH - length;
            }
            var symbols = new char[next[MAX_LENGTH + 1]];
            if (symbols.length != 1 && room != 0) {
                throw new MalformedException("a prefix code is not complete");
            }
            for (int symbol = 0; symbol < lengths.length; symbol++) {
                if (lengths[symbol] > 0) {
                    symbols[next[lengths[symbol]]++] = (char) symbol;
                }
            }
            return new Code(counts, symbols);
        }
    }

    LosslessBits(ByteBuffer bytes) {
        this.bytes = bytes;
    }

    int number(int bits) {
        int value = peek() & (1 << bits) - 1;
        drop(bits);
        return value;
    }

    boolean flag() {
        return number(1) == 1;
    }

    private int peek() {
        for (; held < Integer.SIZE && at < bytes.limit(); held += Byte.SIZE) {
            window |= (bytes.get(at++) & 0xFFL) << held;
        }
        return (int) window;
    }

    private void drop(int bits) {
        if (bits > held) {
            throw new IndexOutOfBoundsException("the bits end early");
        }
        window >>>= bits;
        held -= bits;
    }

    int symbol(Code code) {
        if (code.symbols.length == 1) {
            return code.symbols[0];
        }
        int bits = peek();
        int rank = 0;
        int passed = 0;
        for (int length = 1; ; length++, bits >>= 1) {
            rank = 2 * rank + (bits & 1);
            if (rank < code.counts[length]) {
                drop(length);
                return code.symbols[passed + rank];
            }
            rank -= code.counts[length];
            passed += code.counts[length];
        }
    }

    Code code(int alphabet) {
        var lengths = new int[alphabet];
        if (flag()) {
            boolean hasTwo = flag();
            lengths[number(flag() ? 8 : 1)] = 1;
            if (hasTwo) {
                lengths[number(8)] = 1;
            }
            return Code.of(lengths);
        }
        var ofLengths = new int[LENGTH_ORDER.length];
        for (int i = 0, count = 4 + number(4); i < count; i++) {
            ofLengths[LENGTH_ORDER[i]] = number(3);
        }
        Code lengthCode = Code.of(ofLengths);
        int tokens = flag() ? 2 + number(2 + 2 * number(3)) : alphabet;
        for (int symbol = 0, last = 8; symbol < alphabet && tokens > 0; tokens--) {
            int token = symbol(lengthCode);
            if (token <= MAX_LENGTH) {
                lengths[symbol++] = token;
                last = token == 0 ? last : token;
            } else {
                int run = token == 16 ? 3 + number(2) : token == 17 ? 3 + number(3) : 11 + number(7);
                Arrays.fill(lengths, symbol, symbol + run, token == 16 ? last : 0);
                symbol += run;
            }
        }
        return Code.of(lengths);
    }
}
