package shoal.engine.make;

import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import shoal.codec.gguf.GgmlType;

/**
 * What a whole file is called by its types: one type for most matrices, and a rule for the others ({@link Mixture}). Names and
 * numbers are llama.cpp's (llama.h, enum llama_ftype); the number stands in {@code general.file_type}.
 */
public enum FileType {
    F32(0, GgmlType.F32),
    F16(1, GgmlType.F16),
    BF16(32, GgmlType.BF16),
    Q8_0(7, GgmlType.Q8_0),
    Q4_0(2, GgmlType.Q4_0),
    Q4_1(3, GgmlType.Q4_1),
    Q5_0(8, GgmlType.Q5_0),
    Q5_1(9, GgmlType.Q5_1),
    Q2_K(10, GgmlType.Q2_K),
    Q3_K_S(11, GgmlType.Q3_K),
    Q3_K_M(12, GgmlType.Q3_K),
    Q3_K_L(13, GgmlType.Q3_K),
    Q4_K_S(14, GgmlType.Q4_K),
    Q4_K_M(15, GgmlType.Q4_K),
    Q5_K_S(16, GgmlType.Q5_K),
    Q5_K_M(17, GgmlType.Q5_K),
    Q6_K(18, GgmlType.Q6_K),
    IQ4_NL(25, GgmlType.IQ4_NL),
    IQ4_XS(30, GgmlType.IQ4_XS),
    MXFP4(38, GgmlType.MXFP4),
    IQ3_S(26, GgmlType.IQ3_S),
    IQ3_XXS(23, GgmlType.IQ3_XXS),
    IQ2_M(29, GgmlType.IQ2_S),
    /** Despite its name it holds IQ2_XS matrices, as in llama.cpp. */
    IQ2_S(28, GgmlType.IQ2_XS),
    IQ2_XS(20, GgmlType.IQ2_XS),
    IQ2_XXS(19, GgmlType.IQ2_XXS),
    IQ1_M(31, GgmlType.IQ1_M),
    IQ1_S(24, GgmlType.IQ1_S),
    NVFP4(39, GgmlType.NVFP4),
    Q2_0(41, GgmlType.Q2_0),
    Q1_0(40, GgmlType.Q1_0);

    private final int id;
    private final GgmlType most;

    FileType(int id, GgmlType most) {
        this.id = id;
        this.most = most;
    }

    /** The number in {@code general.file_type}. */
    public int id() {
        return id;
    }

    /** The type of most matrices. */
    public GgmlType most() {
        return most;
    }

    /** Any case. @throws IllegalArgumentException naming those there are */
    public static FileType of(String name) {
        return of(name, List.of(values()));
    }

    /** One of these, as above. */
    public static FileType of(String name, List<FileType> among) {
        for (FileType type : among) {
            if (type.name().equals(name.toUpperCase(Locale.ROOT))) {
                return type;
            }
        }
        throw new IllegalArgumentException("type '" + name + "' is not known; there are "
                + among.stream().map(FileType::name).collect(Collectors.joining(", ")));
    }
}
