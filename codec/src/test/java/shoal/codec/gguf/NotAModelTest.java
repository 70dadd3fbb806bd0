package shoal.codec.gguf;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.foreign.MemorySegment;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.MalformedException;

/** A download is advised only where it can bring something else. */
class NotAModelTest {
    private static final byte[] MODEL = model();

    private static byte[] model() {
        var written =
                GgufWriter.write(new LinkedHashMap<>(), List.of(new TensorInfo("x", List.of(64L), GgmlType.F32, 0)));
        return Arrays.copyOf(written.header(), (int) written.fileSize());
    }

    private static String refusal(String name, byte[] bytes) {
        return assertThrows(MalformedException.class, () -> GgufReader.read(MemorySegment.ofArray(bytes), name))
                .getMessage();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
            m.gguf.part1of2   | m.gguf.part{1..2}of2 > m.gguf
            m.gguf.part10of12 | m.gguf.part{1..12}of12 > m.gguf
            m.gguf.part02of12 | m.gguf.part{01..12}of12 > m.gguf
            m.part1of2.gguf   | m.part{1..2}of2.gguf > m.gguf
            m.gguf.aa         | m.gguf.?? > m.gguf
            m.gguf.part_ab    | m.gguf.part_?? > m.gguf
            m.gguf-split-b    | m.gguf-split-? > m.gguf
            my m.GGUF.001     | 'my m.GGUF.'??? > 'my m.GGUF'
            """)
    void firstAndLaterRawPartsAreToBeJoined(String name, String command) {
        String expected =
                name + ": this is one part of a file that was cut by bytes. Run cat " + command + " to join them.";
        assertEquals(expected, refusal(name, Arrays.copyOf(MODEL, 100)));
        assertEquals(expected, refusal(name, Arrays.copyOfRange(MODEL, 100, MODEL.length)));
        assertEquals(
                1,
                GgufReader.read(MemorySegment.ofArray(MODEL), name).tensors().size(),
                "a whole file may have any name");
    }

    @ParameterizedTest
    @ValueSource(strings = {"m.gguf", "m.gguf.part", "m.gguf.1", "m.gguf.crdownload", "m-00001-of-00002.gguf"})
    void aShortFileIsABrokenDownload(String name) {
        assertTrue(refusal(name, Arrays.copyOf(MODEL, 100)).endsWith("the file has 100. Download it again."));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            version https://git-lfs.github.com/spec/v1 | git lfs pull
            '  <!DOCTYPE html><html>'                  | a web page
            {"error":"gated"}                          | error message
            Entry not found                            | error message
            Found. Redirecting to elsewhere            | curl -L
            PK\3\4x                                    | an archive
            tjgg....                                   | GGML format
            x\1\0\0\0\0\0\0{"a"                        | safetensors
            """)
    void whatCameInPlaceOfTheModelIsNamed(String start, String expected) {
        for (String name : List.of("m.gguf", "m.gguf.part1of2")) {
            String refusal = refusal(name, start.getBytes(StandardCharsets.ISO_8859_1));
            assertTrue(refusal.contains(expected) && !refusal.contains("again"), refusal);
        }
    }
}
