package shoal.verticles.store;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.CopyRange;
import shoal.codec.gguf.FileLayout;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.SplitSet;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.verticles.progress.Progress;

/**
 * The parts of a split set, read as the single GGUF file that joining them would give. Only the header is held in
 * memory, and the file is never written. All methods block, and are thread-safe.
 */
public final class SplitGgufView {

    private final ModelFileStore store;
    private final List<Hash256> parts;
    private final FileLayout layout;
    private final TreeMap<Long, CopyRange> rangesByEnd = new TreeMap<>();

    /**
     * @param parts the pieces roots of whole files in the store
     * @throws MalformedException if they do not make one model
     */
    public SplitGgufView(ModelFileStore store, List<Hash256> parts) throws IOException {
        this.store = store;
        this.parts = List.copyOf(parts);
        var headers = new ArrayList<Gguf>();
        for (int part = 0; part < parts.size(); part++) {
            Path path = path(part);
            try (Arena arena = Arena.ofConfined();
                    FileChannel channel = FileChannel.open(path)) {
                headers.add(GgufReader.read(
                        channel.map(FileChannel.MapMode.READ_ONLY, 0, channel.size(), arena),
                        String.valueOf(path.getFileName())));
            }
        }
        layout = SplitSet.of(headers).layout();
        layout.ranges().forEach(range -> rangesByEnd.put(range.targetEnd(), range));
    }

    int headerBytes() {
        return layout.header().length;
    }

    /** Hashes the file, unless the store has the hashes from an earlier start. */
    public Metainfo metainfo(String name) throws IOException {
        return metainfo(name, _ -> {});
    }

    public Metainfo metainfo(String name, Consumer<Progress> progress) throws IOException {
        var key = new ByteWriter().putHash(Hash256.sha256(layout.header()));
        parts.forEach(key::putHash);
        Path note = Files.createDirectories(store.root().resolve("joined"))
                .resolve(Hash256.sha256(key.toBytes()).toHex() + ".torrent");
        try {
            return Metainfo.parse(Files.readAllBytes(note)).named(name);
        } catch (NoSuchFileException | MalformedException missingOrTorn) {
            Metainfo hashed = Metainfo.of(
                    name, hash(note.toString(), done -> progress.accept(new Progress(name, done, layout.size()))));
            Files.write(note, hashed.toTorrent());
            return hashed;
        }
    }

    private MerkleTree.Result hash(String subject, LongConsumer progress) throws IOException {
        MerkleTree.Result tree = store.fileHasher()
                .hash(subject, layout.size(), (offset, target) -> read(offset, target.remaining(), target), progress);
        for (Hash256 part : parts) {
            store.pieces().requireUnchanged(part);
        }
        return tree;
    }

    /** Appends size bytes from the offset to the target, or fewer at the end of the file. */
    public void read(long offset, int size, ByteBuffer target) throws IOException {
        long end = Math.min(layout.size(), offset + size);
        long at = offset;
        if (at < layout.header().length) {
            at = Math.min(end, layout.header().length);
            target.put(layout.header(), (int) offset, (int) (at - offset));
        }
        for (CopyRange range : rangesByEnd.tailMap(at, false).values()) {
            long from = Math.max(at, range.targetOffset());
            if (from >= end) {
                break;
            }
            pad(target, from - at);
            at = Math.min(end, range.targetEnd());
            copy(range.sourceFile(), range.sourceOffset() + from - range.targetOffset(), (int) (at - from), target);
        }
        pad(target, end - at);
    }

    private static void pad(ByteBuffer target, long count) {
        target.put(new byte[(int) count]);
    }

    private void copy(int part, long offset, int size, ByteBuffer target) throws IOException {
        Path path = path(part);
        if (size > 0) {
            store.pieces().requireIntact(parts.get(part), offset, size);
        }
        ByteBuffer slice = target.slice(target.position(), size);
        try (FileChannel channel = FileChannel.open(path)) {
            while (slice.hasRemaining()) {
                if (channel.read(slice, offset + slice.position()) < 0) {
                    throw new IOException(path + " has become shorter");
                }
            }
        }
        target.position(target.position() + size);
    }

    /** @throws IOException if the part is gone, or has changed since it was hashed */
    private Path path(int part) throws IOException {
        store.pieces().requireUnchanged(parts.get(part));
        return store.find(parts.get(part))
                .orElseThrow(() -> new IOException("part " + (part + 1) + " is gone"))
                .path();
    }
}
