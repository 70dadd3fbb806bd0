package shoal.verticles.hub;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.MalformedException;

class HubAddressTest {
    private static final String MIRROR = "https://mirror.example/hf";

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            o/r-1.5                                                          | main      | ''         | ''
            o/r-1.5:q8_0                                                     | main      | ''         | q8_0
            o/r-1.5@v2:x.gguf                                                | v2        | ''         | x.gguf
            ' HF.co/o/r-1.5/ '                                               | main      | ''         | ''
            hf.co/o/r-1.5:latest                                             | main      | ''         | ''
            hf://o/r-1.5@v2/a/x.gguf                                         | v2        | a/x.gguf   | ''
            https://www.huggingface.co/o/r-1.5.git                           | main      | ''         | ''
            https://huggingface.co/o/r-1.5?library=x#use                     | main      | ''         | ''
            https://huggingface.co/o/r-1.5?text=Q:+why#:~:text=a             | main      | ''         | ''
            https://huggingface.co/o/r-1.5?library=x:Q8_0                    | main      | ''         | Q8_0
            https://huggingface.co/o/r-1.5?show_file_info=a%2Fx.gguf         | main      | a/x.gguf   | ''
            https://huggingface.co/o/r-1.5/tree/main:Q8_0                    | main      | ''         | Q8_0
            https://huggingface.co/o/r-1.5/tree/refs%2Fpr%2F1/a/             | refs/pr/1 | a          | ''
            https://huggingface.co/o/r-1.5/blob/refs/pr/1/a%20b+c.gguf       | refs/pr/1 | a b+c.gguf | ''
            https://huggingface.co/o/r-1.5/resolve/main/x.gguf?download=true | main      | x.gguf     | ''
            https://mirror.example/hf/o/r-1.5                                | main      | ''         | ''
            """)
    void readsWhatPeopleTypeAndCopy(String text, String revision, String path, String tag) {
        assertEquals(new HubAddress("o/r-1.5", revision, path, tag), HubAddress.parse(text, MIRROR));
    }

    @ParameterizedTest
    @ValueSource(strings = {"model", "models/typo.gguf", "./o/r", "../r", "/o/r", "a/b/c", "~/r", "C:\\o\\r"})
    void takesNoPathForARepository(String text) {
        assertNull(HubAddress.parse(text, MIRROR));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            hf.co/o                             | does not name a model
            hf.co/datasets/o/r                  | does not name a model
            hf.co/../r                          | does not name a model
            hf.co/o--p/r                        | no name of a repository
            hf.co/o/r/tree/..%2F..%2Fx          | leaves the repository
            hf.co/o/r/blob/main/%2E%2E/x.gguf   | leaves the repository
            https://hf.co.example/o/r           | shoal fetch URL
            """)
    void refusesOtherAddresses(String text, String cause) {
        String message = String.valueOf(assertThrows(MalformedException.class, () -> HubAddress.parse(text, MIRROR))
                .getMessage());
        assertTrue(message.contains(cause), message);
    }
}
