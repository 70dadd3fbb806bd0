package shoal.bridge.kernel.scalar;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.Objects;

/** The codebooks of {@code kernels/codebooks.h}, which the C and GPU kernels compile. They are read when the first one is used. */
enum Codebook {
    /** The second 2,048 entries repeat the first with the other sign of the shift. */
    IQ1(2048, 8, new int[] {-7, 1, 9}, new int[] {-9, -1, 7}),
    IQ2_XXS(256, 8, new int[] {8, 25, 43}),
    IQ2_XS(512, 8, new int[] {8, 25, 43}),
    IQ2_S(1024, 8, new int[] {8, 25, 43}),
    IQ3_XXS(256, 4, new int[] {2, 6, 10, 14, 18, 22, 26, 31}),
    IQ3_S(512, 4, new int[] {1, 3, 5, 7, 9, 11, 13, 15});

    @SuppressWarnings("ImmutableEnumChecker") // Only the constructor writes it.
    final byte[] levels;

    Codebook(int entries, int width, int[]... levelsOfDigits) {
        levels = new byte[levelsOfDigits.length * entries * width];
        int bits = Short.SIZE / width;
        String text = source();
        int at = text.indexOf("#define CODEBOOK_" + name() + " ");
        for (int entry = 0; entry < entries; entry++) {
            at = text.indexOf("0x", at) + 2;
            int digits = Integer.parseInt(text, at, at + 4, 16);
            for (int copy = 0; copy < levelsOfDigits.length; copy++) {
                for (int i = 0; i < width; i++) {
                    levels[(copy * entries + entry) * width + i] =
                            (byte) levelsOfDigits[copy][digits >> bits * i & (1 << bits) - 1];
                }
            }
        }
    }

    private static String source() {
        try (InputStream in = Codebook.class.getResourceAsStream("/kernels/codebooks.h")) {
            return new String(Objects.requireNonNull(in).readAllBytes(), StandardCharsets.US_ASCII);
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
