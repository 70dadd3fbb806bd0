package shoal.core.bittorrent;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.BitSet;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import shoal.codec.metainfo.Pieces;

/** Holds the arithmetic to a model that looks at every kibibyte. */
class FileSpanTest {
    private static final int UNIT = 1024;

    @Test
    void agreesWithAModelWhereverTheFileLies() {
        for (int seed = 0; seed < 300; seed++) {
            var random = new SplittableRandom(seed);
            long start = random.nextBoolean() ? 65_536L * random.nextInt(3) : UNIT * random.nextInt(200);
            var stored = new Pieces(UNIT * (1L + random.nextInt(400)), 16_384 << random.nextInt(4));
            long paddedEnd = start + stored.length() + UNIT * random.nextInt(2) * random.nextInt(60);
            var torrent = new Pieces(paddedEnd + UNIT * random.nextInt(100), 16_384 << random.nextInt(4));
            var span = new FileSpan(torrent, stored, start, paddedEnd);
            BitSet peerHas = most(torrent.count(), random);
            BitSet verified = most(stored.count(), random);

            var gives = new BitSet();
            for (int piece = 0; piece < stored.count(); piece++) {
                gives.set(
                        piece,
                        units(stored, piece).allMatch(at -> peerHas.get((int) ((start + at) / torrent.pieceLength()))));
            }
            assertEquals(gives, span.storedPieces(peerHas), "seed " + seed);
            var around = new BitSet();
            var holds = new BitSet();
            for (int piece = 0; piece < torrent.count(); piece++) {
                around.or(span.storedPiecesAround(piece, peerHas));
                holds.set(
                        piece,
                        torrent.offsetOf(piece) < start + stored.length()
                                && units(torrent, piece)
                                        .allMatch(at -> at >= start
                                                && at < paddedEnd
                                                && (at >= start + stored.length()
                                                        || verified.get((int) ((at - start) / stored.pieceLength())))));
            }
            assertEquals(gives, around, "seed " + seed);
            assertEquals(
                    holds.stream().boxed().toList(),
                    verified.stream()
                            .flatMap(piece -> span.torrentPiecesAround(piece, verified))
                            .distinct()
                            .boxed()
                            .toList(),
                    "seed " + seed);

            long next = 0;
            for (PeerMessage.Block block : span.blocks(0, stored.length())) {
                assertEquals(next, span.storedOffset(block), "seed " + seed);
                assertTrue(
                        block.liesIn(torrent) && next % Pieces.BLOCK_SIZE + block.size() <= Pieces.BLOCK_SIZE,
                        "seed " + seed);
                next += block.size();
            }
            assertEquals(stored.length(), next, "seed " + seed);
        }
    }

    private static LongStream units(Pieces pieces, int piece) {
        return LongStream.range(0, pieces.sizeOf(piece) / UNIT).map(unit -> pieces.offsetOf(piece) + unit * UNIT);
    }

    private static BitSet most(int count, SplittableRandom random) {
        var bits = new BitSet();
        IntStream.range(0, count).filter(_ -> random.nextInt(5) > 0).forEach(bits::set);
        return bits;
    }
}
