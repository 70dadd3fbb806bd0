package shoal.verticles.cli.model;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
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
            Is D/c.png or D/a.png.txt there? ~ no c.png;no a.png.txt
            Compare D/c.png with D/a.png ~ no c.png;a.png
            What is wrong in D/tool.py? ~ tool.py
            请描述D/a.png里的内容 ~ a.png
            What is in 'D/ann'\\''s.png' ~ ann's.png
            What is in D/At\\ 9.41\\ AM.png ~ At 9.41 AM.png
            What is D/.env for, and D/hosts? ~ held .env;held hosts
            Is https://example.org/get?file=D/a.png or ann@host:D/a.png safe? ~ ^^
            What is in '/gone/my D/a.png' ~ no a.png
            Is it and/or, e.g. at https://example.org/a.png? ~ ^^
            """)
    void findsTheFilesThatExist(String message, String names, @TempDir Path folder) throws IOException {
        Files.createFile(folder.resolve("a.png"));
        for (String name : List.of("my b.JPG", "tool.py", "ann's.png", ".env", "hosts")) {
            Files.createFile(folder.resolve(name));
        }
        if (names.startsWith("At")) {
            assumeTrue("UTF-8".equals(System.getProperty("sun.jnu.encoding")), "file names are ASCII here");
            Files.createFile(folder.resolve("At 9.41\u202fAM.png"));
        }
        assertEquals(
                names,
                NamedFiles.in(
                                Environment.ofProcess(),
                                message.replace("D/", folder.toString().replace('\\', '/') + "/"))
                        .stream()
                        .map(mention -> switch (mention) {
                            case NamedFiles.Sent sent ->
                                String.valueOf(sent.file().getFileName()).replace('\u202f', ' ');
                            case NamedFiles.Held held -> "held " + held.typed().replaceFirst(".*/", "");
                            case NamedFiles.Missing missing ->
                                "no " + missing.typed().replaceFirst(".*/", "");
                        })
                        .collect(Collectors.joining(";")));
    }
}
