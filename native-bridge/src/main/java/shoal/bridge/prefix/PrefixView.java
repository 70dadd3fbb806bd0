package shoal.bridge.prefix;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.prefix.PrefixChoice;
import shoal.codec.prefix.PrefixHeader;

/** Some layers of a prefix up to one length, put together from open files. */
public final class PrefixView implements AutoCloseable {
    private final List<PrefixFile> files = new ArrayList<>();
    private final List<Origin> origins = new ArrayList<>();
    private final int positions;

    private record Origin(PrefixFile file, int part) {
        PrefixHeader.Part sizes() {
            return file.header().parts().get(part);
        }
    }

    /** @param shares as {@link PrefixChoice#shares} gives them for this length */
    public PrefixView(List<PrefixChoice.Share<Path>> shares, int positions) throws IOException {
        this.positions = positions;
        try {
            for (PrefixChoice.Share<Path> share : shares) {
                PrefixFile file = PrefixFile.open(share.holder());
                files.add(file);
                IntStream.range(0, file.header().parts().size())
                        .mapToObj(part -> new Origin(file, part))
                        .filter(origin -> share.layers().contains(origin.sizes().layer()))
                        .forEach(origins::add);
            }
        } catch (IOException failure) {
            close();
            throw failure;
        }
    }

    public List<PrefixHeader.Part> parts() {
        return origins.stream().map(Origin::sizes).toList();
    }

    /** The lengths, up to this one, at which every part with a state has a snapshot. */
    public List<Integer> snapshots() {
        List<List<Integer>> each = origins.stream()
                .filter(origin -> origin.sizes().snapshotBytes() > 0)
                .map(origin -> origin.file().header().snapshots())
                .toList();
        return each.isEmpty()
                ? List.of()
                : each.getFirst().stream()
                        .filter(length ->
                                length <= positions && each.stream().allMatch(other -> other.contains(length)))
                        .toList();
    }

    void readPages(int part, int firstPage, int count, MemorySegment target) throws IOException {
        origins.get(part).file().read(origins.get(part).part(), firstPage, count, target);
    }

    private void readSnapshot(int part, int length, MemorySegment target) throws IOException {
        Origin origin = origins.get(part);
        origin.file().read(origin.part(), origin.file().header().blockOfSnapshot(length), 1, target);
    }

    /**
     * Opens a new sequence that continues the saved one. The caller closes it.
     *
     * @throws IOException also if the stage keeps other parts than the files have
     */
    public SequenceMemory load(SharedStage shared) throws IOException {
        SequenceMemory memory = shared.inTurn(shared.stage()::openSequence);
        try (Arena arena = Arena.ofShared()) {
            CacheShape shape = memory.shape();
            if (!parts().equals(PrefixStates.parts(shared.stage().range(), shape))) {
                throw new IOException(
                        "layers " + shared.stage().range() + " remember other things than the prefix has");
            }
            var runs = new PageRuns(shape, arena);
            for (int first = 0; first < positions; first += runs.positions()) {
                KeyValuePages pages = runs.at(first, positions);
                for (int part : PageRuns.pagedParts(shape)) {
                    readPages(part, first / CacheShape.PAGE_POSITIONS, pages.pages(), pages.layer(part));
                }
                shared.run(() -> memory.copyFrom(pages));
            }
            if (shape.needsSnapshots()) {
                MemorySegment snapshot = arena.allocate(shape.snapshotBytes(), 64);
                for (int part = 0; part < origins.size(); part++) {
                    if (origins.get(part).sizes().snapshotBytes() > 0) {
                        readSnapshot(part, positions, PageRuns.snapshotOf(shape, part, snapshot));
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

    /** Copies the view into a file whose header has its {@link #parts} and {@link #snapshots}. */
    public void copyTo(PrefixWriter writer) throws IOException {
        int pages = positions / CacheShape.PAGE_POSITIONS;
        for (int part = 0; part < origins.size(); part++) {
            PrefixHeader.Part sizes = origins.get(part).sizes();
            try (Arena arena = Arena.ofConfined()) {
                int run = Math.clamp(PageRuns.RUN_BYTES / Math.max(1, sizes.pageBytes()), 1, pages);
                MemorySegment buffer = arena.allocate(Math.max(run * sizes.pageBytes(), sizes.snapshotBytes()));
                for (int first = 0; first < pages && sizes.pageBytes() > 0; first += run) {
                    int count = Math.min(run, pages - first);
                    readPages(part, first, count, buffer.asSlice(0, count * sizes.pageBytes()));
                    writer.write(part, first, count, buffer.asSlice(0, count * sizes.pageBytes()));
                }
                for (int length : sizes.snapshotBytes() > 0 ? writer.header().snapshots() : List.<Integer>of()) {
                    readSnapshot(part, length, buffer.asSlice(0, sizes.snapshotBytes()));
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
