package shoal.core.member;

import org.jspecify.annotations.Nullable;

/** Bytes as people can read them aloud and type them: Crockford's base 32 in groups of four, with four check characters at the end. */
final class CodeText {
    private static final String ALPHABET = "0123456789abcdefghjkmnpqrstvwxyz";
    private static final int BITS = 5;
    private static final int GROUP = 4;
    private static final int CHECK_SYMBOLS = 4;
    private static final int CHECK_BITS = BITS * CHECK_SYMBOLS;

    /** Any CRC of 20 bits notices every mistake within four neighbouring characters, and all but one in a million others. */
    private static final int POLYNOMIAL = 0x1c1acf;

    private CodeText() {}

    static String write(byte[] bytes) {
        var symbols = new StringBuilder();
        for (int bit = 0; bit < bytes.length * 8; bit += BITS) {
            int at = bit / 8;
            int pair = (bytes[at] & 0xff) << 8 | (at + 1 < bytes.length ? bytes[at + 1] & 0xff : 0);
            symbols.append(ALPHABET.charAt(pair >> 16 - BITS - bit % 8 & 31));
        }
        return symbols.append(check(symbols)).toString().replaceAll("(.{" + GROUP + "})(?=.)", "$1-");
    }

    /**
     * @param typed in lower case; dashes and spaces of any kind do not count, and look-alike letters are read as digits
     * @return null if it is mistyped
     */
    static byte @Nullable [] read(String typed) {
        String symbols = typed.replaceAll("[\\p{Pd}\\p{Z}\\p{C}\u2212]", "")
                .replace('o', '0')
                .replace('i', '1')
                .replace('l', '1');
        int length = symbols.length() - CHECK_SYMBOLS;
        if (length < 0
                || !symbols.chars().allMatch(c -> ALPHABET.indexOf(c) >= 0)
                || !symbols.endsWith(check(symbols.substring(0, length)))) {
            return null;
        }
        byte[] bytes = new byte[length * BITS / 8];
        for (int bit = 0; bit < bytes.length * 8; bit++) {
            int value = ALPHABET.indexOf(symbols.charAt(bit / BITS)) >> BITS - 1 - bit % BITS & 1;
            bytes[bit / 8] |= (byte) (value << 7 - bit % 8);
        }
        return bytes;
    }

    private static String check(CharSequence symbols) {
        int crc = (1 << CHECK_BITS) - 1; // A start at zero would not notice zeros in front.
        for (int i = 0; i < symbols.length(); i++) {
            crc ^= ALPHABET.indexOf(symbols.charAt(i)) << CHECK_BITS - BITS;
            for (int bit = 0; bit < BITS; bit++) {
                crc = crc << 1 ^ (crc >> CHECK_BITS - 1) * POLYNOMIAL;
            }
        }
        var text = new StringBuilder();
        for (int shift = CHECK_BITS - BITS; shift >= 0; shift -= BITS) {
            text.append(ALPHABET.charAt(crc >> shift & 31));
        }
        return text.toString();
    }
}
