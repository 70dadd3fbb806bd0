package shoal.bridge.hash;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.LongBuffer;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.Pieces;

/**
 * SHA-256 by {@code hash.c}: lanes of wide vectors, pairs by the processor's own instructions, or both. Memory is
 * written through buffers: for segments a JVM that has just started would make code first.
 */
final class NativeBlockHasher extends LaneBlockHasher {
    private static final int MAX_PARENTS = 4096;

    private final int variant;

    /** @param variant one of {@link NativeHashes#sha256Variants} */
    NativeBlockHasher(int variant) {
        this.variant = variant;
    }

    @Override
    public String name() {
        return NativeHashes.nameOf(variant);
    }

    /** Blocks of direct buffers and mapped files are read where they lie, those on the heap are copied first. */
    @Override
    void hash(Blocks blocks, byte[] hashes) {
        try (var memory = new Memory(blocks.count)) {
            for (int i = 0; i < blocks.count; i++) {
                MemorySegment data = blocks.data[i];
                long address = data.address() + blocks.offset[i];
                if (!data.isNative()) {
                    ByteBuffer copy = memory.allocate(Pieces.BLOCK_SIZE);
                    copy.put(0, data.asByteBuffer(), (int) blocks.offset[i], Pieces.BLOCK_SIZE);
                    address = address(copy);
                }
                memory.messages.put(i, address);
            }
            memory.hash(variant, blocks.count, Pieces.BLOCK_SIZE);
            for (int i = 0; i < blocks.count; i++) {
                memory.hashes.get(Hash256.SIZE_BYTES * i, hashes, blocks.target[i], Hash256.SIZE_BYTES);
            }
        }
        Reference.reachabilityFence(blocks);
    }

    @Override
    public void parents(byte[] nodes, int count) {
        int pair = 2 * Hash256.SIZE_BYTES;
        int most = Math.min(count, MAX_PARENTS);
        try (var memory = new Memory(most)) {
            ByteBuffer copy = memory.allocate(most * pair);
            for (int i = 0; i < most; i++) {
                memory.messages.put(i, address(copy) + (long) i * pair);
            }
            for (int done = 0; done < count; done += most) {
                int some = Math.min(most, count - done);
                copy.put(0, nodes, done * pair, some * pair);
                memory.hash(variant, some, pair);
                memory.hashes.get(0, nodes, done * Hash256.SIZE_BYTES, some * Hash256.SIZE_BYTES);
            }
        }
    }

    private static long address(ByteBuffer direct) {
        return MemorySegment.ofBuffer(direct).address();
    }

    /** What one call needs: where its messages lie, and room for their hashes. */
    private static final class Memory implements AutoCloseable {
        private final Arena arena = Arena.ofConfined();
        final LongBuffer messages;
        final ByteBuffer hashes;

        Memory(int count) {
            messages = allocate(Long.BYTES * count).asLongBuffer();
            hashes = allocate(Hash256.SIZE_BYTES * count);
        }

        ByteBuffer allocate(int bytes) {
            return arena.allocate(bytes, Long.BYTES).asByteBuffer().order(ByteOrder.nativeOrder());
        }

        void hash(int variant, int count, int length) {
            NativeHashes.hash(variant, MemorySegment.ofBuffer(messages).address(), count, length, address(hashes));
        }

        @Override
        public void close() {
            arena.close();
        }
    }
}
