package shoal.core.bittorrent;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.Pieces;
import shoal.core.bittorrent.PeerMessage.HashRange;

/** A file's hash tree from its piece layer up, for BEP 52's hash requests. */
public final class HashLayers {
    private static final int SIZE = Hash256.SIZE_BYTES;
    private static final int HASHES_PER_REQUEST = 512;

    private final Hash256 root;
    private final int pieceLayer;
    /** Each is padded to a power of two; the last holds the root alone. */
    private final List<byte[]> layers = new ArrayList<>();

    /** @param layer 32 bytes for each piece of a file that has several; whether it belongs to a root is the caller's to check */
    public HashLayers(Pieces pieces, byte[] layer) {
        pieceLayer = layerOf(pieces);
        var padding = new byte[SIZE];
        for (int i = 0; i < pieceLayer; i++) {
            padding = Hash256.sha256(padding, padding).toBytes();
        }
        byte[] level = Arrays.copyOf(layer, SIZE * width(pieces));
        for (int at = layer.length; at < level.length; at += SIZE) {
            System.arraycopy(padding, 0, level, at, SIZE);
        }
        layers.add(level);
        while (level.length > SIZE) {
            byte[] parents = level.clone();
            BlockHasher.plain().parents(parents, level.length / (2 * SIZE));
            level = Arrays.copyOf(parents, level.length / 2);
            layers.add(level);
        }
        root = Hash256.of(level);
    }

    private static int layerOf(Pieces pieces) {
        return Integer.numberOfTrailingZeros(pieces.blocksPerPiece());
    }

    private static int width(Pieces pieces) {
        return Integer.highestOneBit(pieces.count() - 1) << 1;
    }

    /**
     * The requests whose answers, concatenated, begin with the piece layer. They ask for no proofs, since the root
     * checks the whole.
     */
    public static List<HashRange> requestsFor(Hash256 root, Pieces pieces) {
        int count = Math.min(HASHES_PER_REQUEST, width(pieces));
        return IntStream.range(0, Math.ceilDiv(pieces.count(), count))
                .mapToObj(i -> new HashRange(root, layerOf(pieces), i * count, count, 0))
                .toList();
    }

    public Hash256 root() {
        return root;
    }

    /** The piece layer of the same file in pieces that are as long or longer. */
    public byte[] layerFor(Pieces coarser) {
        return coarser.hasLayer()
                ? Arrays.copyOf(layers.get(layerOf(coarser) - pieceLayer), coarser.layerSize())
                : new byte[0];
    }

    /** The hashes with their proof, or a rejection. Layers below the pieces would have to be read from the file, and are rejected. */
    public PeerMessage answer(HashRange range) {
        int level = range.layer() - pieceLayer;
        if (level < 0
                || level + range.proofLayers() >= layers.size() - 1
                || range.index() + range.count() > layers.get(level).length / SIZE) {
            return new PeerMessage.HashReject(range);
        }
        var out = new ByteWriter();
        out.putBytes(ByteBuffer.wrap(layers.get(level), SIZE * range.index(), SIZE * range.count()));
        // The requester computes the layers that its range covers, so these count but have no uncle.
        int covered = Integer.SIZE - Integer.numberOfLeadingZeros(range.count() - 1);
        for (int up = Math.max(1, covered); up <= range.proofLayers(); up++) {
            out.putBytes(ByteBuffer.wrap(layers.get(level + up), SIZE * (range.index() >> up ^ 1), SIZE));
        }
        return new PeerMessage.Hashes(range, out.toBytes());
    }
}
