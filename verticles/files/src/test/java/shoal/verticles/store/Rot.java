package shoal.verticles.store;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;

/** Does to a file what a failing disk does: bytes change, and its size, time and inode stay. */
public final class Rot {
    private Rot() {}

    /** Inverts one byte at each offset. */
    public static void at(Path file, long... offsets) {
        try {
            FileTime before = Files.getLastModifiedTime(file);
            try (var bytes = new RandomAccessFile(file.toFile(), "rw")) {
                for (long offset : offsets) {
                    bytes.seek(offset);
                    int was = bytes.read();
                    bytes.seek(offset);
                    bytes.write(~was);
                }
            }
            Files.setLastModifiedTime(file, before);
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
