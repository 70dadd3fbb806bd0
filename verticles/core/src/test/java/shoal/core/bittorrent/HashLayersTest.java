package shoal.core.bittorrent;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Pieces;
import shoal.core.bittorrent.PeerMessage.HashRange;

class HashLayersTest {
    private static MerkleTree.Result tree(byte[] bytes, int pieceLength) {
        var tree = new MerkleTree(new Pieces(bytes.length, pieceLength));
        tree.add(ByteBuffer.wrap(bytes), BlockHasher.plain());
        return tree.finish();
    }

    private static byte[] content(int pieces) {
        var bytes = new byte[pieces * 32_768 - 5];
        new SplittableRandom(pieces).nextBytes(bytes);
        return bytes;
    }

    @ParameterizedTest
    @ValueSource(ints = {2, 3, 8, 9, 513})
    void theAnswersToItsRequestsAreThePieceLayer(int count) {
        byte[] bytes = content(count);
        MerkleTree.Result tree = tree(bytes, 32_768);
        var layers = new HashLayers(tree.pieces(), tree.pieceLayer());
        assertEquals(tree.piecesRoot(), layers.root());
        var all = new ByteWriter();
        HashLayers.requestsFor(tree.piecesRoot(), tree.pieces())
                .forEach(range -> all.putBytes(((PeerMessage.Hashes) layers.answer(range)).hashes()));
        assertArrayEquals(
                tree.pieceLayer(), Arrays.copyOf(all.toBytes(), tree.pieces().layerSize()));
        MerkleTree.Result coarser = tree(bytes, 131_072);
        assertArrayEquals(coarser.pieceLayer(), layers.layerFor(coarser.pieces()));
    }

    @Test
    void aProofLeadsToTheRoot() {
        MerkleTree.Result tree = tree(content(21), 32_768);
        var layers = new HashLayers(tree.pieces(), tree.pieceLayer());
        for (int index = 0; index < 32; index += 2) {
            byte[] hashes =
                    ((PeerMessage.Hashes) layers.answer(new HashRange(tree.piecesRoot(), 1, index, 2, 4))).hashes();
            assertEquals(32 * (2 + 4), hashes.length);
            byte[] node = Hash256.sha256(Arrays.copyOf(hashes, 64)).toBytes();
            for (int up = 1; up <= 4; up++) {
                byte[] uncle = Hash256.of(hashes, 32 * (1 + up)).toBytes();
                node = ((index >> up & 1) == 0 ? Hash256.sha256(node, uncle) : Hash256.sha256(uncle, node)).toBytes();
            }
            assertEquals(tree.piecesRoot(), Hash256.of(node));
        }
        for (HashRange outside : List.of(
                new HashRange(tree.piecesRoot(), 0, 0, 2, 0),
                new HashRange(tree.piecesRoot(), 1, 32, 2, 0),
                new HashRange(tree.piecesRoot(), 1, 0, 2, 5),
                new HashRange(tree.piecesRoot(), 63, 0, 2, 0))) {
            assertEquals(new PeerMessage.HashReject(outside), layers.answer(outside));
        }
    }
}
