package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class StartFilesTest {
    /** The folder that the jar lies in may have any name. */
    @Test
    void javaReadsWhatIsWritten(@TempDir Path directory) throws IOException {
        String folder = "my \"models\" \\ größer # 1";
        Path file = directory.resolve("flags");
        StartFiles.write(file, "fetch seed", List.of("-Dsaid=" + folder, "-Xmx64m"));
        assertEquals("# fetch seed", Files.readAllLines(file).getFirst());
        Process java = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "@" + file,
                        "-Dstdout.encoding=UTF-8",
                        "-cp",
                        System.getProperty("java.class.path"),
                        Said.class.getName())
                .start();
        assertEquals(folder, new String(java.getInputStream().readAllBytes(), StandardCharsets.UTF_8));
    }

    static final class Said {
        public static void main(String[] args) {
            System.out.print(System.getProperty("said"));
        }
    }
}
