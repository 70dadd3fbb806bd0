package shoal.verticles.service;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.Locale;
import java.util.regex.Pattern;

/** Takes what a machine without a terminal prints. Each line gets its time. There are two files, and the older gives way when the newer is full. */
public final class MachineLog extends OutputStream {
    static final int MAX_BYTES = 1 << 20;

    private static final int MAX_LINE_BYTES = 16 << 10;
    private static final DateTimeFormatter TIME = DateTimeFormatter.ofPattern("uuuu-MM-dd HH:mm:ss ", Locale.ROOT);
    private static final Pattern OWN_TIME = Pattern.compile("^\\d{4}-\\d\\d-\\d\\d \\d\\d:\\d\\d:\\d\\d ");
    private static final Pattern LOGGERS_TIME = Pattern.compile("^\\d\\d:\\d\\d:\\d\\d\\.\\d{3} ");

    private final Path store;
    private final ByteArrayOutputStream line = new ByteArrayOutputStream();

    public MachineLog(Path store) {
        this.store = store;
    }

    public static Path file(Path store) {
        return store.resolve("shoal.log");
    }

    static Path older(Path store) {
        return store.resolve("shoal.log.1");
    }

    /** A line as it was printed. */
    public static String withoutTime(String logged) {
        return OWN_TIME.matcher(logged).replaceFirst("");
    }

    @Override
    public synchronized void write(int value) {
        if (value == '\n') {
            append(line.toString(StandardCharsets.UTF_8).stripTrailing());
            line.reset();
        } else if (line.size() < MAX_LINE_BYTES) {
            line.write(value);
        }
    }

    /** The file is opened for each line, since lines are few, and a user may delete it to make room. */
    private void append(String text) {
        if (text.isEmpty()) {
            return;
        }
        Path file = file(store);
        try {
            if (Files.exists(file) && Files.size(file) >= MAX_BYTES) {
                rotate(file);
            }
            Files.writeString(
                    file,
                    LocalDateTime.now(ZoneId.systemDefault()).format(TIME)
                            + LOGGERS_TIME.matcher(text).replaceFirst("") + "\n",
                    StandardOpenOption.CREATE,
                    StandardOpenOption.APPEND);
        } catch (IOException _) {
            // A full disk must not end the machine, and there is nowhere else to say it.
        }
    }

    private void rotate(Path file) throws IOException {
        try {
            Files.move(file, older(store), StandardCopyOption.REPLACE_EXISTING);
        } catch (FileSystemException held) { // Windows does not rename a process's standard output.
            Files.copy(file, older(store), StandardCopyOption.REPLACE_EXISTING);
            Files.write(file, new byte[0]);
        }
    }
}
