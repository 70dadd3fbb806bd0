package shoal.engine.prefix;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.MalformedException;
import shoal.core.prefix.PrefillMessage;

/** Fills an empty sequence from the blocks of a {@link RemotePrefiller}, chunk by chunk. It takes them in that order alone. */
public final class PrefillReceiver {
    /** Gives the next block; it blocks. */
    @FunctionalInterface
    public interface Blocks {
        /** @param positions those that will be here when the present chunk is whole */
        PrefillMessage.Block next(int positions) throws IOException;
    }

    private PrefillReceiver() {}

    /** Bytes that travel for so many tokens. @throws IllegalArgumentException if the model's heads do not fit that format */
    public static long bytes(CacheShape shape, CacheType type, int tokens) {
        CacheShape sent = shape.withType(type);
        return Math.ceilDiv(tokens, CacheShape.PAGE_POSITIONS) * sent.pageBytes() + sent.snapshotBytes();
    }

    /**
     * After a failure the sequence holds the chunks that came whole; one that needs snapshots cannot resume from them.
     *
     * @throws MalformedException if a block is not the one that is due
     */
    public static void receive(SequenceMemory memory, int tokens, CacheType type, Blocks blocks) throws IOException {
        CacheShape shape = memory.shape();
        try (Arena arena = Arena.ofConfined()) {
            var runs = new KvStagingBuffer(shape, PrefillMessage.CHUNK, arena);
            for (int first = 0; first < tokens; first += runs.positions()) {
                KeyValuePages pages = runs.at(first, tokens);
                for (int part : KvStagingBuffer.pagedParts(shape)) {
                    fill(pages.layer(part), shape, part, first, first + pages.positions(), type, blocks);
                }
                memory.copyFrom(pages);
            }
            if (shape.needsSnapshots()) {
                MemorySegment snapshot = arena.allocate(shape.snapshotBytes(), 64);
                for (int part = 0; part < shape.parts().size(); part++) {
                    fill(KvStagingBuffer.snapshotOf(shape, part, snapshot), shape, part, 0, tokens, type, blocks);
                }
                memory.copySnapshotFrom(snapshot);
                memory.snapshot();
            }
        }
    }

    private static void fill(
            MemorySegment target, CacheShape shape, int part, int first, int end, CacheType type, Blocks blocks)
            throws IOException {
        CachePart what = shape.part(part);
        long size = target.byteSize() / what.blockBytes(shape.type()) * what.blockBytes(type);
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment sent = type == shape.type() ? target : arena.allocate(size);
            for (long at = 0; at < size; ) {
                PrefillMessage.Block block = blocks.next(end);
                if (block.part() != part
                        || block.first() != first
                        || block.end() != end
                        || block.size() != size
                        || block.offset() != at) {
                    throw new MalformedException("it sent part " + block.part() + " of positions " + block.first()
                            + " to " + block.end() + " where part " + part + " of " + first + " to " + end
                            + " was due, or in another size");
                }
                sent.asSlice(at).copyFrom(MemorySegment.ofBuffer(block.bytes()));
                at += block.bytes().remaining();
            }
            if (type != shape.type()) {
                KvCacheTypeConversion.convert(what, type, sent, shape.type(), target);
            }
        }
    }
}
