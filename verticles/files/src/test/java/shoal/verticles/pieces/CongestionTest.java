package shoal.verticles.pieces;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;

import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Endpoint;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.Role;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.UdpPath;
import shoal.verticles.quic.QuicSockets;

/** Compares BBR with CUBIC. The path is slow, so that it decides and not the processor. */
@Tag("deep")
@Tag("transfers")
class CongestionTest {
    private static final int BYTES_PER_SECOND = 1_000_000;
    private static final int SIZE = 6_000_000;

    @TempDir
    Path directory;

    @AfterEach
    void restoreTheDefault() {
        System.clearProperty(QuicSockets.CUBIC_PROPERTY);
    }

    @ParameterizedTest
    @CsvSource({"50, 6000, 0", "50, 12500, 0", "50, 50000, 0", "4, 12500, 0", "50, 12500, 0.01"})
    void aFileArrivesThroughShallowBuffers(int roundTripMillis, int queueBytes, double loss) throws Exception {
        byte[] bytes = new byte[SIZE];
        new Random(1).nextBytes(bytes);
        var tree = new MerkleTree(new Pieces(SIZE, 1 << 18));
        tree.add(ByteBuffer.wrap(bytes), BlockHasher.plain());
        Metainfo file = Metainfo.of("shard-0.gguf", tree.finish());
        Peer.write(directory.resolve("seeder/shards/shard-0.gguf"), bytes);
        var conditions = new Conditions(loss, roundTripMillis * 500_000L, 0, BYTES_PER_SECOND, queueBytes);
        for (String control : List.of("BBR", "CUBIC")) {
            System.setProperty(QuicSockets.CUBIC_PROPERTY, String.valueOf(control.equals("CUBIC")));
            try (Peer seeder = new Peer(directory.resolve("seeder"), "0.0.0.0", Role.NODE, List.of());
                    UdpPath path = new UdpPath(
                            new Endpoint("127.0.0.1", seeder.endpoint.bound().port()), conditions, 1);
                    Peer node = new Peer(directory.resolve(control), "0.0.0.0", Role.NODE, List.of(path.entrance()))) {
                long begun = System.nanoTime();
                Path fetched = node.fetch(file.piecesRoot(), file.name())
                        .await(3, TimeUnit.MINUTES)
                        .path();
                System.out.printf(
                        Locale.ROOT,
                        "%d ms, buffer %d, loss %.2f, %s: %.2f MB/s, %d datagrams lost%n",
                        roundTripMillis,
                        queueBytes,
                        loss,
                        control,
                        SIZE * 1e3 / (System.nanoTime() - begun),
                        path.lostDatagrams());
                assertArrayEquals(bytes, Files.readAllBytes(fetched));
            }
        }
    }
}
