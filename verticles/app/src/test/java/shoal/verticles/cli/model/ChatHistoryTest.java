package shoal.verticles.cli.model;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.environment.Environment;

class ChatHistoryTest {
    @TempDir
    private Path home;

    private ChatHistory open() {
        return new ChatHistory(Environment.ofProcess().withVariables(Map.of("HOME", home.toString())));
    }

    @Test
    void chatsShareAFileThatOnlyTheUserReads() throws IOException {
        ChatHistory first = open();
        first.add("one\n\"two\"");
        open().add("three");
        first.add(" not this");
        first.keep(false);
        first.add("nor this");
        new ChatHistory(Environment.ofProcess().withVariables(Map.of("HOME", home.toString(), "OLLAMA_NOHISTORY", "1")))
                .add("nor that");
        assertEquals(List.of("one\n\"two\"", "three"), open().lines());
        if (home.getFileSystem().supportedFileAttributeViews().contains("posix")) {
            assertEquals(
                    "rw-------",
                    PosixFilePermissions.toString(Files.getPosixFilePermissions(home.resolve(".shoal/history"))));
        }
    }

    @Test
    void theOldestLinesGoAlsoFromAFileThatWasEdited() throws IOException {
        Files.write(
                Files.createDirectory(home.resolve(".shoal")).resolve("history"),
                IntStream.range(0, ChatHistory.MAX_LINES)
                        .mapToObj(i -> "line " + i)
                        .toList());
        open().add("new");
        List<String> lines = open().lines();
        assertEquals(List.of("line 1", "new"), List.of(lines.getFirst(), lines.getLast()));
    }
}
