package shoal.verticles.hub;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class GgufFileSelectorTest {
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            m-Q8_0 m-Q4_K_M m-f16 m-IQ2_XXS          | ''      | m-Q4_K_M
            m.f16 m.Q8_0                             | ''      | m.Q8_0
            model mmproj-f16 imatrix                 | ''      | model
            a-Q4_K_M b-Q8_0                          | ''      | a-Q4_K_M b-Q8_0
            m-Q6_K m-Q6_K_L                          | q6_k    | m-Q6_K
            m-Q4_0 m-Q4_0_4_8                        | Q4_0    | m-Q4_0
            m-bf16 m-fp16 mmproj-m-f16               | F16     | m-fp16
            m-Q4_K_M m-UD-Q4_K_XL                    | Q4_K_XL | m-UD-Q4_K_XL
            m-Q4_K_M m-UD-Q4_K_M                     | Q4_K_M  | m-Q4_K_M
            m-bf16-Q8_0 m-bf16                       | BF16    | m-bf16
            Q8_0/m-00001-of-00002 Q8_0/m-00002-of-00002 | Q8_0 | Q8_0/m-00001-of-00002
            m-q8_0 m-q8_0-00001-of-00002 m-q8_0-00002-of-00002 | Q8_0 | m-q8_0
            x/a x/b                                  | b.gguf  | x/b
            m-MXFP4 eagle3-m-Q8_0 eagle3-m-BF16      | ''      | m-MXFP4
            m-Q8_0 m-Q4_K_M MTP/mtp-m-Q8_0           | Q8_0    | m-Q8_0
            m-Q8_0 m-Q4_K_M MTP/m-Q8_0-MTP           | ''      | m-Q4_K_M
            m-Q8_0 dflash-m-Q8_0 dspark-m-Q8_0       | Q8_0    | m-Q8_0
            m-Q8_0 m-DFlash2-Q8_0 m-Q8_0-mtp         | Q8_0    | m-Q8_0
            m-Q8_0 mtp-m-Q4_K_M                      | Q4_K_M  | ''
            m-MTP-Q4_K_M m-MTP-Q8_0 mtp-m-Q8_0       | Q8_0    | m-MTP-Q8_0
            m-Q8_0 mtp-m-Q8_0                        | mtp-m-Q8_0.gguf | mtp-m-Q8_0
            m-F16 m-Q2_0 m-PQ2_0 m-Q2_g64            | ''      | m-Q2_g64
            m-F16 m-Q2_0 m-Q2_g64                    | Q2_0    | m-Q2_g64
            m-F16 m-Q2_0 m-Q2_g64                    | q2_G64  | m-Q2_g64
            m-Q4_K_M                                 | Q4      | ''
            m-BF16 m-UD-Q4_K_M m-UD-Q4_K_XL m-Q8_0   | ''      | m-UD-Q4_K_M
            m-Q4_K_M m-UD-Q4_K_M                     | ''      | m-Q4_K_M
            m-F16 m-IQ4_XS m-Q2_K                    | ''      | m-IQ4_XS
            m-F16 m-UD-Q8_K_XL                       | ''      | m-UD-Q8_K_XL
            m-F16 m-F32                              | ''      | m-F16
            m-F16 m-Q3_K_M                           | ''      | m-F16 m-Q3_K_M
            """)
    void findsTheQuantisationAsPublishersNameIt(String files, String tag, String expected) {
        var choice = new GgufFileSelector(
                Stream.of(files.split(" ")).map(name -> name + ".gguf").toList());
        assertEquals(expected, String.join(" ", choice.matching(tag)).replace(".gguf", ""));
    }
}
