package shoal.verticles.config;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.MalformedException;

class TextFileTest {
    private static final String TEXT = "{\"role\": \"Grüße 世界\"}\r\n";

    @TempDir
    Path directory;

    @ParameterizedTest
    @CsvSource({"UTF-8, false", "UTF-8, true", "UTF-16LE, true", "UTF-16BE, true", "UTF-16LE, false", "UTF-16BE, false"
    })
    void readsWhatEditorsWrite(Charset charset, boolean mark) throws IOException {
        Path file = directory.resolve("text");
        Files.writeString(file, (mark ? "\uFEFF" : "") + TEXT, charset);
        assertEquals(TEXT, TextFile.read(file));
    }

    @Test
    void anEmptyFileIsAnEmptyText() throws IOException {
        assertEquals("", TextFile.read(Files.createFile(directory.resolve("empty"))));
    }

    @Test
    void refusesWhatItCannotReadByName() throws IOException {
        Path file = directory.resolve("latin");
        Files.writeString(file, TEXT.replace("世界", ""), StandardCharsets.ISO_8859_1);
        var malformed = assertThrows(MalformedException.class, () -> TextFile.read(file));
        assertEquals(file + " is no text in UTF-8. Save it as such.", malformed.getMessage());
        var folder = assertThrows(IOException.class, () -> TextFile.read(directory));
        assertTrue(String.valueOf(folder.getMessage()).contains("is a folder"), folder::getMessage);
    }
}
