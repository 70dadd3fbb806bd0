package shoal.verticles.cli.swarm;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** This process's command line, which {@code ps} shows to every account for as long as the process runs. */
final class ProcessArguments {
    private static final Path SELF = Path.of("/proc/self");

    /** Of {@code arg_start} among the fields of proc_pid_stat(5) that follow the program's name. */
    private static final int START_FIELD = 45;

    private ProcessArguments() {}

    /** Overwrites these arguments where Linux reads them. Java has its own copy. On other systems it does nothing. */
    static void hide(List<String> secrets) {
        try (var memory = new RandomAccessFile(SELF.resolve("mem").toFile(), "rw")) {
            String status = Files.readString(SELF.resolve("stat"), ISO_8859_1);
            long start =
                    Long.parseLong(status.substring(status.lastIndexOf(')') + 2).split(" ", -1)[START_FIELD]);
            String line = Files.readString(SELF.resolve("cmdline"), ISO_8859_1);
            for (String secret : secrets) {
                String bytes = new String(secret.getBytes(UTF_8), ISO_8859_1);
                int before = line.lastIndexOf('\0' + bytes + '\0');
                if (before >= 0) {
                    memory.seek(start + before + 1);
                    memory.writeBytes("x".repeat(bytes.length()));
                }
            }
        } catch (IOException | IndexOutOfBoundsException notLinux) {
            // SECURITY.md advises the prompt there.
        }
    }
}
