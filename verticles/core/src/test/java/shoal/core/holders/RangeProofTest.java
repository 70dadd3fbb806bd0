package shoal.core.holders;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.ByteRange;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;

class RangeProofTest {
    private static final int BLOCK = Pieces.BLOCK_SIZE;

    /** A file of one piece has no layer, and the last block and piece of the others are short. */
    @ParameterizedTest
    @ValueSource(ints = {3 * BLOCK - 5, 8 * BLOCK, 10 * BLOCK + 7})
    void everyRangeIsProvenByItsMarginsAndNoChangedByteIs(int length) throws IOException {
        var random = new Random(length);
        var bytes = new byte[length];
        random.nextBytes(bytes);
        BlockHasher hasher = BlockHasher.plain();
        var tree = new MerkleTree(Pieces.of(length));
        tree.add(ByteBuffer.wrap(bytes), hasher);
        Metainfo file = Metainfo.of("file", tree.finish());
        RangeProof.Blocks blocks = (first, count, into) ->
                into.put(bytes, (int) first * BLOCK, (int) file.pieces().sizeOfBlocks(first, count));
        int[] edges = IntStream.of(
                        0,
                        1,
                        9,
                        BLOCK - 1,
                        BLOCK,
                        BLOCK + 1,
                        4 * BLOCK - 1,
                        4 * BLOCK,
                        5 * BLOCK + 3,
                        length - 1,
                        length)
                .filter(edge -> edge <= length)
                .toArray();
        for (int from : edges) {
            for (int to : Arrays.stream(edges).filter(edge -> edge > from).toArray()) {
                var proof = new RangeProof(file.pieces(), new ByteRange(from, to - from));
                RangeProof.Margins margins = proof.margins(blocks, hasher);
                byte[] data = Arrays.copyOfRange(bytes, from, to);
                ByteBuffer wire = ByteBuffer.allocate((int) proof.wireBytes());
                proof.write(blocks, hasher, wire);
                assertEquals(
                        ByteBuffer.allocate(wire.capacity())
                                .put(margins.before())
                                .put(data)
                                .put(margins.after())
                                .flip(),
                        wire.flip());
                assertTrue(proof.holds(file, margins, MemorySegment.ofArray(data), hasher), proof::toString);
                for (byte[] changed : List.of(margins.before(), data, margins.after())) {
                    for (int at : changed.length == 0
                            ? new int[0]
                            : new int[] {0, random.nextInt(changed.length), changed.length - 1}) {
                        changed[at] ^= 1;
                        assertFalse(proof.holds(file, margins, MemorySegment.ofArray(data), hasher), proof::toString);
                        changed[at] ^= 1;
                    }
                }
            }
        }
    }
}
