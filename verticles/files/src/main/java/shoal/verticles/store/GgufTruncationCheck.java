package shoal.verticles.store;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Locale;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;

/** Detects a model that is still being copied, even if the copy pauses. Its header says where the last tensor ends. */
public final class GgufTruncationCheck {
    /** Letters and version: what is shorter does not say that it is a model. */
    private static final int LEAST_BYTES = 8;

    private GgufTruncationCheck() {}

    /**
     * @throws IOException in one line if the header of a GGUF file declares more bytes than the file has; other files
     *     may have any size
     */
    public static void requireAll(Path file, long size) throws IOException {
        if (size < LEAST_BYTES) {
            return;
        }
        long needed;
        try (Arena arena = Arena.ofConfined();
                FileChannel channel = FileChannel.open(file, StandardOpenOption.READ)) {
            long headerBytes = Math.min(size, GgufReader.MAX_HEADER_BYTES);
            var start = channel.map(FileChannel.MapMode.READ_ONLY, 0, headerBytes, arena);
            needed = switch (GgufReader.readStart(start, Long.MAX_VALUE)) {
                case GgufReader.Start.Whole(Gguf header) ->
                    header.tensors().isEmpty() ? size : header.dataEnd(); // a vocabulary alone may end unpadded
                case GgufReader.Start.Partial(long more) -> more;
            };
        } catch (MalformedException noModel) {
            return;
        }
        if (size < needed) {
            throw new IOException(String.format(
                    Locale.ROOT,
                    "%s is not whole: its header tells of at least %,d bytes. Wait until it is copied, or move it aside.",
                    file,
                    needed));
        }
    }
}
