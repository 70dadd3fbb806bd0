package shoal.verticles.pieces;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.pieces.Peer.await;

import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Endpoint;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.Role;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.UdpPath;
import shoal.verticles.bus.TransferMessage;

/**
 * A path with a rate and a delay: what it allows is what the path itself counts. It is one of 12 MB/s and 50 ms, as between two towns,
 * in slow motion. As many bytes are under way, but the pauses of a busy machine are short beside a round trip.
 */
class DelayedPathTest {
    private static final long BYTES_PER_SECOND = 3_000_000;
    private static final int ROUND_TRIP_MILLIS = 200;
    /** What is under way at that rate within a round trip, and as much again waits in the router. */
    private static final int QUEUE_BYTES = (int) (BYTES_PER_SECOND * ROUND_TRIP_MILLIS / 1000);

    /** More than the transport's first windows hold, so that they must be opened again in time. */
    private static final int SIZE = (44 << 20) + 77;

    @TempDir
    Path directory;

    @Test
    @Tag("deep")
    @Tag("transfers")
    void aFileTakesAtLeastFourFifthsOfThePath() throws Exception {
        isUsed(0, SIZE, 0.8);
    }

    /** As over a bad radio link: who takes each loss for a full path hardly gets anywhere. */
    @Test
    @Tag("deep")
    @Tag("transfers")
    void aPathThatLosesOneDatagramInTwentyIsUsedToo() throws Exception {
        isUsed(0.05, SIZE / 4, 0.2);
    }

    private void isUsed(double loss, int size, double least) throws Exception {
        byte[] bytes = new byte[size];
        new Random(size).nextBytes(bytes);
        var tree = new MerkleTree(new Pieces(bytes.length, 1 << 18));
        tree.add(ByteBuffer.wrap(bytes), BlockHasher.plain());
        Metainfo file = Metainfo.of("shard-0.gguf", tree.finish());
        Path seeds = directory.resolve("seeder/shards");
        Peer.write(seeds.resolve("shard-0.gguf"), bytes);
        var conditions = new Conditions(loss, ROUND_TRIP_MILLIS * 500_000L, 0, BYTES_PER_SECOND, QUEUE_BYTES);
        try (Peer seeder = new Peer(directory.resolve("seeder"), "0.0.0.0", Role.NODE, List.of());
                UdpPath path = new UdpPath(
                        new Endpoint("127.0.0.1", seeder.endpoint.bound().port()), conditions, 1);
                Peer node = new Peer(directory.resolve("node"), "0.0.0.0", Role.NODE, List.of(path.entrance()))) {
            TransferMessage.FileFetched fetched = await(node.fetch(file.piecesRoot(), "shard-0.gguf"));
            assertEquals(-1, Files.mismatch(seeds.resolve("shard-0.gguf"), fetched.path()));
            String what = String.format(
                    "used %.2f of the rate for %,d bytes, lost %d datagrams",
                    path.usedBack(), path.usedBackBytes(), path.lostDatagrams());
            System.out.println(what);
            assertTrue(path.usedBackBytes() > size / 2 && path.usedBack() >= least, what);
        }
    }
}
