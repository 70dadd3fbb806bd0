package shoal.engine.prefix;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.function.IntConsumer;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.LayerRange;
import shoal.core.prefix.PrefixChain;
import shoal.core.prefix.PrefixChoice;
import shoal.core.prefix.PrefixHeader;

/** Some layers of a prefix up to one length, put together from open files. */
public final class PrefixView implements AutoCloseable {
    private final List<PrefixFile> files = new ArrayList<>();
    private final List<Origin> origins = new ArrayList<>();
    private final int positions;

    /**
     * One part in one file.
     *
     * @param first the position of the file's first page
     * @param before has the pages up to there
     */
    private record Origin(
            PrefixFile file, int part, int first, @Nullable Origin before) {
        void readPages(int firstPage, int count, MemorySegment target) throws IOException {
            int ownFirst = first / CacheShape.PAGE_POSITIONS;
            int earlier = Math.clamp(ownFirst - firstPage, 0, count);
            if (earlier > 0) {
                Objects.requireNonNull(before)
                        .readPages(firstPage, earlier, target.asSlice(0, earlier * sizes().pageBytes()));
            }
            if (earlier < count) {
                file.read(
                        part,
                        firstPage + earlier - ownFirst,
                        count - earlier,
                        target.asSlice(earlier * sizes().pageBytes()));
            }
        }

        PrefixHeader.Part sizes() {
            return file.header().parts().get(part);
        }
    }

    /** @param shares as {@link PrefixChoice#shares} gives them for this length */
    public PrefixView(List<PrefixChoice.Share<Path>> shares, int positions) throws IOException {
        this(
                positions,
                shares.stream()
                        .map(share -> new PrefixChoice.Share<>(
                                List.of(new PrefixChain.Link<>(share.holder(), 0)), share.layers()))
                        .toList());
    }

    /** The same where files continue each other. */
    public PrefixView(int positions, List<PrefixChoice.Share<List<PrefixChain.Link<Path>>>> shares) throws IOException {
        this.positions = positions;
        try {
            for (var share : shares) {
                List<Origin> last = List.of();
                for (PrefixChain.Link<Path> link : share.holder()) {
                    last = open(link, share.layers(), last);
                }
                origins.addAll(last);
            }
        } catch (IOException failure) {
            close();
            throw failure;
        }
    }

    private List<Origin> open(PrefixChain.Link<Path> link, LayerRange layers, List<Origin> before) throws IOException {
        PrefixFile file = PrefixFile.open(link.file());
        files.add(file);
        List<PrefixHeader.Part> parts = file.header().parts();
        int[] own = IntStream.range(0, parts.size())
                .filter(part -> layers.contains(parts.get(part).layer()))
                .toArray();
        if (link.first() > 0
                && !Arrays.stream(own)
                        .mapToObj(parts::get)
                        .toList()
                        .equals(before.stream().map(Origin::sizes).toList())) {
            throw new DamagedPrefixException(link.file(), "it has other parts than the file that it continues");
        }
        return IntStream.range(0, own.length)
                .mapToObj(i -> new Origin(file, own[i], link.first(), link.first() == 0 ? null : before.get(i)))
                .toList();
    }

    public List<PrefixHeader.Part> parts() {
        return origins.stream().map(Origin::sizes).toList();
    }

    /** The lengths, up to this one, at which every part with a state has a snapshot. */
    public List<Integer> snapshots() {
        List<List<Integer>> each = origins.stream()
                .filter(origin -> origin.sizes().snapshotBytes() > 0)
                .map(origin -> origin.file().header().snapshots().stream()
                        .map(length -> origin.first() + length)
                        .toList())
                .toList();
        return each.isEmpty()
                ? List.of()
                : each.getFirst().stream()
                        .filter(length ->
                                length <= positions && each.stream().allMatch(other -> other.contains(length)))
                        .toList();
    }

    void readPages(int part, int firstPage, int count, MemorySegment target) throws IOException {
        origins.get(part).readPages(firstPage, count, target);
    }

    /** Fills in those of the pages that the view has. */
    public void read(KeyValuePages pages) throws IOException {
        int count = Math.min(pages.pages(), (positions - pages.first()) / CacheShape.PAGE_POSITIONS);
        for (int part : KvStagingBuffer.pagedParts(pages.shape())) {
            readPages(
                    part,
                    pages.first() / CacheShape.PAGE_POSITIONS,
                    count,
                    pages.layer(part)
                            .asSlice(0, count * origins.get(part).sizes().pageBytes()));
        }
    }

    private void readSnapshot(int part, int length, MemorySegment target) throws IOException {
        Origin origin = origins.get(part);
        origin.file().read(origin.part(), origin.file().header().blockOfSnapshot(length - origin.first()), 1, target);
    }

    /**
     * Opens a new sequence that continues the saved one. The caller closes it.
     *
     * @throws IOException also if the stage keeps other parts than the files have
     */
    public SequenceMemory load(SharedStage shared) throws IOException {
        return load(shared, _ -> {});
    }

    /** The same, and it tells each position that is reached. */
    public SequenceMemory load(SharedStage shared, IntConsumer progress) throws IOException {
        SequenceMemory memory = shared.inTurn(shared.stage()::openSequence);
        try (Arena arena = Arena.ofShared()) {
            CacheShape shape = memory.shape();
            if (!parts().equals(PrefixStates.parts(shared.stage().range(), shape))) {
                throw new IOException(
                        "layers " + shared.stage().range() + " remember other things than the prefix has");
            }
            KvPageCopyEndpoints.copy(
                    shape, this::read, KvPageCopyEndpoints.writer(shared, memory), 0, positions, progress);
            if (shape.needsSnapshots()) {
                MemorySegment snapshot = arena.allocate(shape.snapshotBytes(), 64);
                for (int part = 0; part < origins.size(); part++) {
                    if (origins.get(part).sizes().snapshotBytes() > 0) {
                        readSnapshot(part, positions, KvStagingBuffer.snapshotOf(shape, part, snapshot));
                    }
                }
                shared.run(() -> {
                    memory.copySnapshotFrom(snapshot);
                    memory.snapshot();
                });
            }
            return memory;
        } catch (IOException | RuntimeException failure) {
            shared.close(memory);
            throw failure;
        }
    }

    /** Copies the view, or its end, into a file whose header has its {@link #parts} and {@link #snapshots}. */
    public void copyTo(PrefixWriter writer) throws IOException {
        int pages = writer.header().pages().hashes().size();
        int from = positions - writer.header().positions();
        for (int part = 0; part < origins.size(); part++) {
            PrefixHeader.Part sizes = origins.get(part).sizes();
            try (Arena arena = Arena.ofConfined()) {
                int run = Math.clamp(KvStagingBuffer.RUN_BYTES / Math.max(1, sizes.pageBytes()), 1, pages);
                MemorySegment buffer = arena.allocate(Math.max(run * sizes.pageBytes(), sizes.snapshotBytes()));
                for (int first = 0; first < pages && sizes.pageBytes() > 0; first += run) {
                    int count = Math.min(run, pages - first);
                    readPages(
                            part,
                            from / CacheShape.PAGE_POSITIONS + first,
                            count,
                            buffer.asSlice(0, count * sizes.pageBytes()));
                    writer.write(part, first, count, buffer.asSlice(0, count * sizes.pageBytes()));
                }
                for (int length : sizes.snapshotBytes() > 0 ? writer.header().snapshots() : List.<Integer>of()) {
                    readSnapshot(part, from + length, buffer.asSlice(0, sizes.snapshotBytes()));
                    writer.write(
                            part, writer.header().blockOfSnapshot(length), 1, buffer.asSlice(0, sizes.snapshotBytes()));
                }
            }
        }
    }

    @Override
    public void close() throws IOException {
        for (PrefixFile file : files) {
            file.close();
        }
    }
}
