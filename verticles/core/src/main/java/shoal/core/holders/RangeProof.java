package shoal.core.holders;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteRange;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;

/**
 * Proves bytes of a file that begin and end anywhere against its piece layer. The bytes travel between two margins: the rest of their first
 * and last block, and the hashes of the other blocks of their first and last piece. A peer that keeps the margins can prove an expert
 * without having any of its pieces whole.
 */
public record RangeProof(Pieces pieces, ByteRange range) {
    private static final int BLOCK = Pieces.BLOCK_SIZE;
    private static final int HASH = Hash256.SIZE_BYTES;

    /**
     * @param before hashes, then the head of the first block
     * @param after the tail of the last block, then hashes
     */
    public record Margins(byte[] before, byte[] after) {
        public int size() {
            return before.length + after.length;
        }
    }

    /** Reads verified blocks; the last block of the file may be short. */
    public interface Blocks {
        void read(long firstBlock, int count, ByteBuffer into) throws IOException;
    }

    public RangeProof {
        Bounds.requireRange(
                "bytes to prove", range.size(), 1, Math.min(Integer.MAX_VALUE / 2, pieces.length() - range.offset()));
    }

    private long firstBlock() {
        return range.offset() / BLOCK;
    }

    private long lastBlock() {
        return (range.end() - 1) / BLOCK;
    }

    private int blocksBefore() {
        return (int) (firstBlock() % pieces.blocksPerPiece());
    }

    private int blocksAfter() {
        return pieces.blockCountOf(pieces.pieceOfBlock(lastBlock()))
                - 1
                - (int) (lastBlock() % pieces.blocksPerPiece());
    }

    private int headBytes() {
        return (int) (range.offset() % BLOCK);
    }

    private int tailBytes() {
        return (int) (Math.min(pieces.length(), (lastBlock() + 1) * BLOCK) - range.end());
    }

    /** Margins of the right sizes, to be filled. */
    public Margins emptyMargins() {
        return new Margins(new byte[HASH * blocksBefore() + headBytes()], new byte[tailBytes() + HASH * blocksAfter()]);
    }

    /** Returns the size of the bytes with their margins. */
    public long wireBytes() {
        return (long) HASH * (blocksBefore() + blocksAfter()) + headBytes() + range.size() + tailBytes();
    }

    /** Reads the first and the last piece. */
    public Margins margins(Blocks file, BlockHasher hasher) throws IOException {
        Margins margins = emptyMargins();
        hash(file, firstBlock() - blocksBefore(), blocksBefore(), hasher, margins.before(), 0);
        read(file, firstBlock(), 1).get(0, margins.before(), HASH * blocksBefore(), headBytes());
        ByteBuffer last = read(file, lastBlock(), 1);
        last.get(last.limit() - tailBytes(), margins.after(), 0, tailBytes());
        hash(file, lastBlock() + 1, blocksAfter(), hasher, margins.after(), tailBytes());
        return margins;
    }

    /** Appends the bytes with their margins, as they travel. */
    public void write(Blocks file, BlockHasher hasher, ByteBuffer into) throws IOException {
        var hashes = new byte[HASH * (blocksBefore() + blocksAfter())];
        hash(file, firstBlock() - blocksBefore(), blocksBefore(), hasher, hashes, 0);
        hash(file, lastBlock() + 1, blocksAfter(), hasher, hashes, HASH * blocksBefore());
        into.put(hashes, 0, HASH * blocksBefore());
        file.read(firstBlock(), (int) (lastBlock() - firstBlock() + 1), into);
        into.put(hashes, HASH * blocksBefore(), HASH * blocksAfter());
    }

    private void hash(Blocks file, long first, int count, BlockHasher hasher, byte[] hashes, int offset)
            throws IOException {
        int step = 64; // A piece may have 256 MiB.
        for (int done = 0; done < count; done += step) {
            hasher.hash(read(file, first + done, Math.min(step, count - done)), hashes, offset + HASH * done);
        }
    }

    private ByteBuffer read(Blocks file, long first, int count) throws IOException {
        ByteBuffer bytes = ByteBuffer.allocate((int) pieces.sizeOfBlocks(first, count));
        file.read(first, count, bytes);
        return bytes.flip();
    }

    /** Whether these are the file's bytes of the range. */
    public boolean holds(Metainfo file, Margins margins, MemorySegment bytes, BlockHasher hasher) {
        int size = (int) range.size();
        int inFirst = Math.min(size, (BLOCK - headBytes()) % BLOCK);
        int whole = (size - inFirst) / BLOCK * BLOCK;
        ByteBuffer data = bytes.asByteBuffer();
        ByteBuffer first = ByteBuffer.allocate(BLOCK)
                .put(margins.before(), HASH * blocksBefore(), headBytes())
                .put(data.slice(0, inFirst));
        ByteBuffer last = firstBlock() == lastBlock() && inFirst > 0 ? first : ByteBuffer.allocate(BLOCK);
        last.put(data.slice(inFirst + whole, size - inFirst - whole)).put(margins.after(), 0, tailBytes());
        List<ByteBuffer> runs = (last == first
                        ? Stream.of(first.flip())
                        : Stream.of(first.flip(), data.slice(inFirst, whole), last.flip()))
                .filter(ByteBuffer::hasRemaining)
                .toList();
        int blocks = (int) (lastBlock() - firstBlock() + 1);
        var leaves = new byte[HASH * (blocksBefore() + blocks + blocksAfter())];
        System.arraycopy(margins.before(), 0, leaves, 0, HASH * blocksBefore());
        hasher.hash(runs, leaves, HASH * blocksBefore());
        System.arraycopy(margins.after(), tailBytes(), leaves, HASH * (blocksBefore() + blocks), HASH * blocksAfter());
        int[] numbers = IntStream.rangeClosed(pieces.pieceOfBlock(firstBlock()), pieces.pieceOfBlock(lastBlock()))
                .toArray();
        return file.arePieces(numbers, leaves, hasher).cardinality() == numbers.length;
    }
}
