package shoal.bridge.expert;

import java.io.EOFException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import shoal.bridge.model.ModelFile;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.gguf.TensorInfo;

/** Reads experts from the model's own file. */
public final class DiskExperts implements ExpertSource {
    /** A channel, and whether its reads bypass the page cache. */
    private record Opened(FileChannel channel, boolean direct) {}

    private final ModelFile file;
    private final ExpertRegistry registry;
    private final Map<Path, Opened> channels = new HashMap<>();

    /**
     * Opens the files now, so they may be renamed later.
     *
     * @param direct whether to bypass the page cache where the file system can. It would copy each expert, and push out
     *     the weights that every token reads
     */
    public DiskExperts(ModelFile file, boolean direct) throws IOException {
        this.file = file;
        registry = ExpertRegistry.of(file.header());
        try {
            for (Path path : file.paths()) {
                channels.put(path, open(path, direct));
            }
        } catch (IOException failure) {
            close();
            throw failure;
        }
    }

    /** Whether direct reads pay: the page cache could not hold the file beside the experts' own memory and the rest of the machine. */
    public static boolean outgrowsPageCache(long fileBytes, long limitBytes, long machineBytes) {
        return fileBytes + limitBytes > machineBytes / 4 * 3;
    }

    /** The option is public, but javac warns of its module, and no annotation silences that. */
    private static OpenOption directOption() throws ReflectiveOperationException {
        return (OpenOption) Class.forName("com.sun.nio.file.ExtendedOpenOption")
                .getField("DIRECT")
                .get(null);
    }

    private static Opened open(Path path, boolean direct) throws IOException {
        try {
            if (direct && ExpertBuffer.BLOCK % Files.getFileStore(path).getBlockSize() == 0) {
                return new Opened(FileChannel.open(path, StandardOpenOption.READ, directOption()), true);
            }
        } catch (IOException | UnsupportedOperationException | ReflectiveOperationException _) {
            // Some file systems refuse direct reads, and a chroot hides the block size. A plain read gives the same
            // bytes.
        }
        return new Opened(FileChannel.open(path, StandardOpenOption.READ), false);
    }

    @Override
    public void read(ExpertId id, ExpertBuffer into) throws IOException {
        List<TensorInfo> stacks = registry.stacks(id.layer());
        for (int part = 0; part < stacks.size(); part++) {
            ModelFile.Location stack = file.locate(stacks.get(part));
            Opened opened = Objects.requireNonNull(channels.get(stack.path()));
            long size = into.part(part).byteSize();
            long offset = stack.offset() + id.expert() * size;
            long lead = opened.direct() ? offset % ExpertBuffer.BLOCK : 0;
            MemorySegment target = opened.direct() ? into.blocksAround(part, offset) : into.part(part);
            try {
                read(opened.channel(), offset - lead, target.asByteBuffer(), lead + size);
            } catch (IOException failure) {
                throw new IOException(
                        id + " can't be read from " + stack.path() + ": " + failure.getMessage()
                                + ". Check the disk, or fetch the file again.",
                        failure);
            }
        }
    }

    private static void read(FileChannel channel, long offset, ByteBuffer into, long least) throws IOException {
        while (into.position() < least) {
            if (channel.read(into, offset + into.position()) < 0) {
                throw new EOFException("the file has become shorter");
            }
        }
    }

    @Override
    public void close() {
        for (Opened opened : channels.values()) {
            try {
                opened.channel().close();
            } catch (IOException failure) {
                throw new UncheckedIOException(failure);
            }
        }
    }
}
