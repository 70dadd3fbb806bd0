package shoal.engine.prefix;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.function.IntConsumer;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;

/**
 * The source and the target of a copy of one sequence's KV pages within a node. A stage, a spare's memory and a disk each give them,
 * so one loop joins any two.
 */
public final class KvPageCopyEndpoints {
    public interface Reader {
        /** Fills in the positions that the pages name. */
        void read(KeyValuePages pages) throws IOException;

        /** Whether it is slow on purpose, so that longer runs would only hold a core for longer. */
        default boolean isPaced() {
            return false;
        }
    }

    public interface Writer {
        /** The pages go on where the last ones ended, and are valid only during the call. */
        void append(KeyValuePages pages) throws IOException;
    }

    private KvPageCopyEndpoints() {}

    public static Reader reader(SharedStage stage, SequenceMemory memory) {
        return new Reader() {
            @Override
            public void read(KeyValuePages pages) {
                stage.export(() -> memory.copyTo(pages));
            }

            @Override
            public boolean isPaced() {
                return stage.stage().compiled().exportsBesideBatches();
            }
        };
    }

    public static Writer writer(SharedStage stage, SequenceMemory memory) {
        return pages -> stage.run(() -> memory.copyFrom(pages));
    }

    /** Reads from runs in memory, which leave no gap. Where they overlap, the later one counts. */
    public static Reader reader(List<KeyValuePages> runs) {
        return pages -> {
            for (KeyValuePages run : runs) {
                int from = Math.max(run.first(), pages.first());
                int to = Math.min(run.first() + run.positions(), pages.first() + pages.positions());
                if (from < to) {
                    for (int part : KvStagingBuffer.pagedParts(pages.shape())) {
                        slice(pages, part, from, to).copyFrom(slice(run, part, from, to));
                    }
                }
            }
        };
    }

    static MemorySegment slice(KeyValuePages pages, int part, int from, int to) {
        MemorySegment all = pages.layer(part);
        long pageBytes = all.byteSize() / pages.pages();
        return all.asSlice(
                (from - pages.first()) / CacheShape.PAGE_POSITIONS * pageBytes,
                (to - from) / CacheShape.PAGE_POSITIONS * pageBytes);
    }

    /** Copies whole pages, a few at a time. @param progress takes the position that is reached */
    public static void copy(CacheShape shape, Reader source, Writer target, int from, int to, IntConsumer progress)
            throws IOException {
        try (Arena arena = Arena.ofShared()) {
            var runs = new KvStagingBuffer(shape, arena);
            for (int first = from; first < to; ) {
                long begun = System.nanoTime();
                KeyValuePages pages = runs.at(first, to);
                source.read(pages);
                target.append(pages);
                first += pages.positions();
                if (!source.isPaced()) {
                    runs.took(System.nanoTime() - begun);
                }
                progress.accept(first);
            }
        }
    }
}
