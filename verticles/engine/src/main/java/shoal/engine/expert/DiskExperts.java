package shoal.engine.expert;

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
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import shoal.bridge.library.Windows;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.model.ModelFile;

/** Reads experts from the model's own file. */
public final class DiskExperts implements ExpertSource {
    /** On Windows the reads of one channel take turns, so each read that is under way needs its own. */
    private static final int SPARE_CHANNELS = Windows.IS_HERE ? 8 : 0;

    /** A channel, and whether its reads bypass the page cache. */
    private record Opened(FileChannel channel, boolean direct) {}

    /** @param all of one file; the first is shared by the reads that find none idle */
    private record Channels(List<Opened> all, Queue<Opened> idle) {}

    private final ModelFile file;
    private final ExpertRegistry registry;
    private final Map<Path, Channels> channels = new HashMap<>();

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
                var ofFile = new Channels(new ArrayList<>(), new ConcurrentLinkedQueue<>());
                channels.put(path, ofFile);
                ofFile.all().add(open(path, direct));
                for (int i = 0; i < SPARE_CHANNELS; i++) {
                    ofFile.all().add(open(path, direct));
                    ofFile.idle().add(ofFile.all().getLast());
                }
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
            Channels ofFile = Objects.requireNonNull(channels.get(stack.path()));
            Opened spare = ofFile.idle().poll();
            Opened opened = spare != null ? spare : ofFile.all().getFirst();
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
            } finally {
                if (spare != null) {
                    ofFile.idle().add(spare);
                }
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
        for (Opened opened : channels.values().stream()
                .flatMap(ofFile -> ofFile.all().stream())
                .toList()) {
            try {
                opened.channel().close();
            } catch (IOException failure) {
                throw new UncheckedIOException(failure);
            }
        }
    }
}
