package shoal.verticles.cli.model;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Collectors;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.verticles.environment.Environment;

class NamedFilesTest {
    @ParameterizedTest
    @CsvSource(delimiter = '~', quoteCharacter = '^', textBlock = """
            D/a.png What is this? ~ What is this?
            'D/my b.JPG'  Read it. ~ Read it.
            Look. What is this? D/my\\ b.JPG ~ Look. What is this?
            D/a.png is dark. ~ D/a.png is dark.
            What is in D/a.png ~ What is in D/a.png
            D/c.png What is this? ~ D/c.png What is this?
            """)
    void dropsAPathThatIsNoPartOfASentence(String message, String asked, @TempDir Path folder) throws IOException {
        Files.createFile(folder.resolve("a.png"));
        Files.createFile(folder.resolve("my b.JPG"));
        String prefix = folder.toString().replace('\\', '/') + "/";
        assertEquals(
                asked.replace("D/", prefix),
                NamedFiles.withoutLoosePath(Environment.ofProcess(), message.replace("D/", prefix)));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '~', quoteCharacter = '^', textBlock = """
            What is in D/a.png? ~ a.png
            D/a.png, D/a.png and (D/my b.JPG). ~ a.png;my b.JPG
            See 'D/my b.JPG' ~ my b.JPG
            See D/my\\ b.JPG now ~ my b.JPG
            Is D/c.png or D/a.png.txt there? ~ ^^
            """)
    void findsTheFilesThatExist(String message, String names, @TempDir Path folder) throws IOException {
        Files.createFile(folder.resolve("a.png"));
        Files.createFile(folder.resolve("my b.JPG"));
        assertEquals(
                names,
                NamedFiles.in(
                                Environment.ofProcess(),
                                message.replace("D/", folder.toString().replace('\\', '/') + "/"))
                        .stream()
                        .map(path -> String.valueOf(path.getFileName()))
                        .collect(Collectors.joining(";")));
    }
}
