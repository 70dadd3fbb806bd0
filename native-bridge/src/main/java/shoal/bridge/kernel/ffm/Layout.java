package shoal.bridge.kernel.ffm;

import shoal.codec.gguf.GgmlType;

/** Which C kernels multiply quantised weights, and so how activations are packed. All give the same bits. In the order of shoal.h. */
public enum Layout {
    /** For one token, or very few. */
    ROWS,
    /** For small batches. */
    BANDS,
    /** For prompts. */
    PANELS,
    /** Takes the place of the first two for weights of one or two bits. */
    BITS;

    /** As in activations.h. */
    private static final int MOST_BAND_TOKENS = 32;

    /** The fastest one. ADR 57 has the reasons. */
    public static Layout of(InstructionSet level, GgmlType type, int columns, int tokens) {
        // The limits were measured with AVX2. Where bytes are multiplied in one step, panels should win sooner.
        int most = switch (level) {
            case AVX2 -> MOST_BAND_TOKENS;
            case AVX512VNNI -> 6;
            case AVXVNNI, NEON, I8MM -> 8;
        };
        if (type == GgmlType.Q1_0 || type == GgmlType.Q2_0) {
            return tokens <= most ? BITS : PANELS;
        }
        if (type == GgmlType.NVFP4 && (tokens > 1 || level == InstructionSet.AVX512VNNI)) {
            return tokens <= Math.min(most, mostForBands(type, columns)) ? BANDS : PANELS;
        }
        // AVX-512 unpacks a row once for four tokens, in registers twice as wide as those of its bands.
        if (tokens <= (level == InstructionSet.AVX512VNNI ? 4 : mostForRows(type, columns))) {
            return ROWS;
        }
        return tokens <= Math.min(most, mostForBands(type, columns)) ? BANDS : PANELS;
    }

    private static int mostForRows(GgmlType type, int columns) {
        return switch (type) {
            case Q8_0 -> 3;
            case Q3_K, Q4_K, Q5_K -> 2;
            default -> type.blockValues() == 256 ? 1 : columns < 256 ? 3 : 2;
        };
    }

    /** Long rows favour bands, since their panels leave L1. */
    private static int mostForBands(GgmlType type, int columns) {
        return switch (type) {
            case Q8_0, IQ4_NL, IQ4_XS -> Math.min(7, 3 + columns / 1024); // Levels of 8 bits take twice the products.
            case Q2_K, Q3_K, Q6_K, IQ2_S, IQ2_XS, IQ1_M -> 4 + columns / 64; // Panels scale each half of a block.
            case Q4_K, Q5_K -> Math.min(24, 4 + columns / 160);
            case MXFP4, NVFP4 -> 8;
            default -> Math.min(20, 3 + columns / 256);
        };
    }
}
