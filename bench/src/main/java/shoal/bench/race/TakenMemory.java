package shoal.bench.race;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;

/**
 * Takes what memory is free, as pages of an empty file that the system drops as soon as a process needs them. A virtual machine gets free
 * memory from its host only when it is touched, at up to two seconds of processor time per GiB, and gives it back soon after it was freed:
 * without this, the first contestant pays for all. Does nothing where the system does not tell what is free.
 */
final class TakenMemory {
    private static final Path TOLD = Path.of("/proc/meminfo");
    private static final long LEFT_BYTES = 1 << 30;

    private final Path file;
    private final ByteBuffer part = ByteBuffer.allocateDirect(4 << 20);

    /** @param file to be made, and to be deleted by the caller; it has a length and takes no room on the disk */
    TakenMemory(Path file) {
        this.file = file;
    }

    /** Takes it, and then reads a file that is to stay in memory. */
    void takeBeside(Path needed) throws IOException {
        try (var sparse = new RandomAccessFile(file.toFile(), "rw")) {
            long before = sparse.length();
            sparse.setLength(before + Math.max(0, freeBytes() - LEFT_BYTES));
            read(sparse.getChannel().position(before));
        }
        try (FileChannel channel = FileChannel.open(needed)) {
            read(channel);
        }
    }

    private void read(FileChannel channel) throws IOException {
        while (channel.read(part.clear()) > 0) {
            // only so that it is in memory
        }
    }

    private static long freeBytes() throws IOException {
        if (!Files.exists(TOLD)) {
            return 0;
        }
        try (Stream<String> lines = Files.lines(TOLD)) {
            return lines.filter(line -> line.startsWith("MemFree:"))
                    .mapToLong(line -> Long.parseLong(line.replaceAll("[^0-9]", "")) << 10)
                    .findFirst()
                    .orElse(0);
        }
    }
}
