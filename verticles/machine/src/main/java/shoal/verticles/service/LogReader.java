package shoal.verticles.service;

import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.channels.SeekableByteChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Reads a {@link MachineLog} as it grows, also across the change to a new file. */
public final class LogReader {
    private final Path store;
    private long position;

    /** The first line of the file that is being read. It has its time, so it tells one file from the next. */
    private String head = "";

    public LogReader(Path store) {
        this.store = store;
    }

    /** The whole lines that have come since the last call; at first, all that the log has. */
    public List<String> next() throws IOException {
        var lines = new ArrayList<String>();
        Path file = MachineLog.file(store);
        String now = head(file);
        if (now.isEmpty()) {
            return lines;
        }
        if (!now.equals(head)) {
            Path older = MachineLog.older(store);
            position = head(older).equals(head) ? position : 0;
            read(older, lines);
            position = 0;
            head = now;
        }
        read(file, lines);
        return lines;
    }

    private static String head(Path file) throws IOException {
        try (InputStream in = Files.newInputStream(file)) {
            String text = new String(in.readNBytes(256), StandardCharsets.ISO_8859_1);
            return text.length() == 256 && text.indexOf('\n') < 0 ? text : text.substring(0, text.indexOf('\n') + 1);
        } catch (NoSuchFileException none) {
            return "";
        }
    }

    private void read(Path file, List<String> lines) throws IOException {
        try (SeekableByteChannel in = Files.newByteChannel(file)) {
            byte[] bytes = Channels.newInputStream(in.position(position)).readNBytes(2 * MachineLog.MAX_BYTES);
            int end = bytes.length;
            while (end > 0 && bytes[end - 1] != '\n') {
                end--;
            }
            position += end;
            new String(bytes, 0, end, StandardCharsets.UTF_8).lines().forEach(lines::add);
        } catch (NoSuchFileException _) {
            // There is no older file yet, or the newer has just become the older.
        }
    }
}
