package shoal.engine.model;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;
import shoal.bridge.library.LargePages;
import shoal.bridge.library.PageInterleaving;
import shoal.bridge.library.PageSettling;
import shoal.bridge.library.UntouchedMemory;
import shoal.codec.base.ByteRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.SplitSet;
import shoal.codec.gguf.TensorInfo;

/**
 * Owns the mapping of one GGUF: a whole model, a shard, a vocabulary file, a sparse file with some pieces of a model,
 * or all files of a set that llama.cpp split. Close it only after its stages are closed.
 */
public final class ModelFile implements TensorSource, AutoCloseable {
    private final Arena arena;
    private final Gguf header;
    private final Map<String, MemorySegment> tensors;
    private final Presence presence;
    private final List<MemorySegment> mapped;
    private final List<Path> paths;
    private @Nullable PageSettling settling;
    private @Nullable PageInterleaving interleaving;

    private ModelFile(
            Arena arena,
            Gguf header,
            Map<String, MemorySegment> tensors,
            List<MemorySegment> mapped,
            List<Path> paths,
            Presence presence) {
        this.paths = paths;
        this.presence = presence;
        this.mapped = mapped;
        this.arena = arena;
        this.header = header;
        this.tensors = tensors;
    }

    /**
     * Maps a file; of a split set ({@code -00001-of-00003.gguf}) any one names it, and the others lie beside it.
     *
     * @throws MalformedException if it is no GGUF file, beginning with the file's name
     * @throws IOException if it can't be read; the message says which file and why
     */
    @SuppressWarnings("MustBeClosedChecker") // close() ends the arena
    public static ModelFile open(Path file) throws IOException {
        Arena arena = Arena.ofShared();
        try {
            Path name = file.getFileName();
            if (name == null || Files.isDirectory(file)) {
                throw new IOException(file + " is a directory; name a GGUF file in it");
            }
            List<MemorySegment> mapped = new ArrayList<>();
            List<Gguf> headers = new ArrayList<>();
            List<Path> paths = new ArrayList<>();
            for (String part : SplitSet.fileNames(name.toString())) {
                if (Files.exists(file) && Files.notExists(file.resolveSibling(part))) {
                    throw new IOException(file.resolveSibling(part)
                            + " does not exist; all parts of a split set must lie in one folder");
                }
                MemorySegment bytes = map(file.resolveSibling(part), arena);
                mapped.add(bytes);
                paths.add(file.resolveSibling(part));
                headers.add(GgufReader.read(bytes, part));
            }
            return open(arena, name.toString(), paths, mapped, headers);
        } catch (Throwable failure) {
            arena.close();
            throw failure;
        }
    }

    private static ModelFile open(
            Arena arena, String name, List<Path> paths, List<MemorySegment> mapped, List<Gguf> headers) {
        SplitSet set;
        try {
            set = SplitSet.of(headers);
        } catch (MalformedException malformed) {
            throw new MalformedException(name + ": " + malformed.getMessage(), malformed);
        }
        Map<String, MemorySegment> tensors = new HashMap<>();
        List<TensorInfo> infos = set.whole().tensors();
        for (int i = 0; i < infos.size(); i++) {
            TensorInfo tensor = infos.get(i);
            tensors.put(tensor.name(), mapped.get(set.fileOf(i)).asSlice(set.offsetOf(i), tensor.sizeBytes()));
        }
        return new ModelFile(arena, set.whole(), tensors, mapped, List.copyOf(paths), Presence.ALL);
    }

    /**
     * Maps a sparse file, of which some pieces are here: its header must be, and {@link #tensor} refuses what is not.
     *
     * @throws MalformedException if its header is not here or no GGUF header
     * @throws IOException if it can't be read
     */
    @SuppressWarnings("MustBeClosedChecker") // close() ends the arena
    public static ModelFile openSparse(Path file, Presence presence) throws IOException {
        Arena arena = Arena.ofShared();
        try {
            String name = String.valueOf(file.getFileName());
            MemorySegment bytes = map(file, arena);
            if (!presence.holds(0, Math.min(bytes.byteSize(), 4))) {
                throw new MalformedException(name + ": the header is not here yet; fetch it first");
            }
            Gguf header = GgufReader.read(bytes, name);
            if (!presence.holds(0, header.dataOffset())) {
                throw new MalformedException(name + ": only a part of the header is here; fetch the rest of it first");
            }
            Map<String, MemorySegment> tensors = new HashMap<>();
            for (TensorInfo tensor : header.tensors()) {
                tensors.put(tensor.name(), bytes.asSlice(header.fileOffset(tensor), tensor.sizeBytes()));
            }
            return new ModelFile(arena, header, tensors, List.of(bytes), List.of(file), presence);
        } catch (Throwable failure) {
            arena.close();
            throw failure;
        }
    }

    /** Maps another whole file, until this one is closed. */
    TensorSource alsoMap(Path other) throws IOException {
        String name = String.valueOf(other.getFileName());
        MemorySegment bytes = map(other, arena);
        return open(arena, name, List.of(other), List.of(bytes), List.of(GgufReader.read(bytes, name)));
    }

    /**
     * Returns whether the path is neither a file nor a folder. Such a thing cannot be mapped, and a new file would
     * replace it.
     */
    public static boolean isDeviceOrPipe(Path path) {
        return Files.exists(path) && !Files.isRegularFile(path) && !Files.isDirectory(path);
    }

    private static MemorySegment map(Path file, Arena arena) throws IOException {
        if (isDeviceOrPipe(file)) { // Opening a pipe would block until a writer appears.
            throw new IOException(file + " is a device or a pipe, which can't be mapped; save it as a file first");
        }
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.READ)) {
            MemorySegment mapped = channel.map(FileChannel.MapMode.READ_ONLY, 0, channel.size(), arena);
            LargePages.ask(mapped);
            return mapped;
        } catch (NoSuchFileException missing) {
            throw new IOException(file + " does not exist; check the path", missing);
        } catch (IOException unreadable) {
            throw new IOException(file + " can't be read: " + unreadable.getMessage(), unreadable);
        }
    }

    @Override
    public Gguf header() {
        return header;
    }

    /** Where the file, or each file of the set, lay when it was opened. */
    public List<Path> paths() {
        return paths;
    }

    /** One of the {@link #paths}, and an offset in it. */
    public record Location(Path path, long offset) {}

    public Location locate(TensorInfo tensor) {
        long address = placeOf(tensor).address();
        for (int i = 0; i < mapped.size(); i++) {
            long offset = address - mapped.get(i).address();
            if (offset >= 0 && offset < mapped.get(i).byteSize()) {
                return new Location(paths.get(i), offset);
            }
        }
        throw new IllegalArgumentException("tensor " + tensor.name() + " has no bytes");
    }

    /** Where a tensor lies, whether its bytes have come or not. */
    public MemorySegment placeOf(TensorInfo tensor) {
        MemorySegment bytes = tensors.get(tensor.name());
        if (bytes == null) {
            throw new MalformedException("tensor " + tensor.name() + " is not in this file");
        }
        return bytes;
    }

    @Override
    public MemorySegment tensor(TensorInfo tensor) {
        MemorySegment bytes = placeOf(tensor);
        if (presence != Presence.ALL && !presence.holds(header.fileOffset(tensor), tensor.sizeBytes())) {
            throw new MalformedException("tensor " + tensor.name() + " is not here yet; fetch its layer first");
        }
        return bytes;
    }

    /**
     * Registers the tensors that {@link #settle} will reload in huge pages, except in a split set, and then spread over the NUMA nodes.
     *
     * @param path the file's current path, since it may have moved
     */
    public void willSettle(Path path, List<TensorInfo> tensors) {
        willSettleFiles(
                path,
                file -> tensors.stream()
                        .filter(tensor ->
                                tensor.sizeBytes() > 0 && locate(tensor).path().equals(paths.get(file)))
                        .map(tensor -> new ByteRange(locate(tensor).offset(), tensor.sizeBytes()))
                        .toList());
    }

    /** As {@link #willSettle}, for parts of tensors. It does nothing for a split set. */
    public void willSettleRanges(Path path, List<ByteRange> ranges) {
        willSettleFiles(path, _ -> mapped.size() == 1 ? ranges : List.of());
    }

    private void willSettleFiles(Path path, IntFunction<List<ByteRange>> rangesOfFile) {
        interleaving = new PageInterleaving();
        for (int file = 0; file < mapped.size(); file++) {
            var blocks = new BitSet();
            for (ByteRange range : rangesOfFile.apply(file)) {
                blocks.set((int) (range.offset() / LargePages.BYTES), (int) ((range.end() - 1) / LargePages.BYTES) + 1);
            }
            interleaving.add(mapped.get(file), blocks);
            settling = mapped.size() == 1 ? new PageSettling(path, mapped.getFirst(), blocks) : null;
        }
    }

    /** Whether {@link #settle} would do something now. */
    public boolean isUnsettled(long nowNanos) {
        return settling != null && !settling.isDone()
                ? settling.isDue(nowNanos)
                : interleaving != null && interleaving.isDue();
    }

    /** Reloads or moves tensors for up to this long. Call it on one thread, and never during close. */
    public void settle(long budgetNanos) {
        if (settling != null && !settling.isDone()) {
            settling.step(budgetNanos); // It comes first, since a block that is read again lands on this thread's node.
        } else if (interleaving != null) {
            interleaving.step(budgetNanos);
        }
    }

    /** Bytes of the file, or of all files of the set. */
    public long sizeBytes() {
        return mapped.stream().mapToLong(MemorySegment::byteSize).sum();
    }

    /**
     * Returns how many bytes this process has mapped in 2 MiB pages, or 0 if the system does not report it. Under good
     * conditions that is nearly all, once every tensor has been read.
     */
    public long largePageBytes() {
        return mapped.stream().mapToLong(LargePages::seen).sum();
    }

    @Override
    public void close() {
        if (settling != null) {
            settling.close();
        }
        arena.close();
    }

    /** Takes the file's pages out of this process. They stay in the system's cache, and come back when they are read. */
    public void releasePages() {
        mapped.forEach(UntouchedMemory::discard);
    }
}
