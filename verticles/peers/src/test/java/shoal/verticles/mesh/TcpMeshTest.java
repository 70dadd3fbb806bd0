package shoal.verticles.mesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import shoal.bridge.kernel.group.Mesh;
import shoal.bridge.kernel.group.MeshException;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;

@Timeout(120)
class TcpMeshTest {
    private static final Hash256 KEY = Hash256.sha256(new byte[1]);
    private static final long TIMEOUT = TimeUnit.MINUTES.toNanos(1);

    private final MeshPort port = new MeshPort(new Endpoint("127.0.0.1", 0));

    private record Pair(Mesh leader, Mesh helper) implements AutoCloseable {
        @Override
        public void close() {
            leader.close();
            helper.close();
        }
    }

    @AfterEach
    void close() {
        port.close();
    }

    private Pair link() throws IOException {
        MeshPort.Seat helper = port.seat(KEY, 1);
        Mesh leader = port.seat(KEY, 0).link(Set.of(), Map.of(1, new Endpoint("127.0.0.1", port.port())));
        return new Pair(leader, helper.link(Set.of(0), Map.of()));
    }

    @Test
    void thePortClosesAfterAMinuteUnusedAndItsMeshesGoOn() throws IOException {
        try (Pair pair = link()) {
            var address = new Endpoint("127.0.0.1", port.port());
            long minute = MeshPort.UNUSED.toNanos();
            long later = System.nanoTime() + minute;
            try (var _ = port.seat(Hash256.ZERO, 1)) {
                port.closeIfUnused(later);
            }
            port.closeIfUnused(later + minute - 1);
            MeshPort.probe(address);
            port.closeIfUnused(later + minute);
            long until = System.nanoTime() + TIMEOUT / 2;
            // The system frees the port once the thread that accepts has woken.
            assertThrows(IOException.class, () -> {
                while (System.nanoTime() - until < 0) {
                    MeshPort.probe(address);
                }
            });
            pair.leader().send(1, message(8));
            assertEquals(message(8), pair.helper().receive(0, TIMEOUT, () -> {}));
        }
        link().close();
    }

    private static ByteBuffer message(int size) {
        byte[] bytes = new byte[size];
        new Random(size).nextBytes(bytes);
        return ByteBuffer.wrap(bytes);
    }

    /** The last one is more than the sockets hold, so a send that waited would never end. */
    @Test
    void bothSidesSendEverythingBeforeEitherReads() throws Exception {
        int[] sizes = {0, 1, Link.RECORD_BYTES - 1, Link.RECORD_BYTES, Link.RECORD_BYTES + 1, 5 << 20};
        try (Pair pair = link()) {
            for (int size : sizes) {
                pair.leader().send(1, message(size));
                pair.helper().send(0, message(size));
            }
            var helper = CompletableFuture.runAsync(
                    () -> {
                        for (int size : sizes) {
                            assertEquals(message(size), pair.helper().await(0));
                        }
                        pair.helper().await(0);
                    },
                    task -> Thread.ofPlatform().start(task));
            for (int size : sizes) {
                assertEquals(message(size), pair.leader().receive(1, TIMEOUT, () -> {}));
            }
            pair.leader().send(1, message(1));
            while (!pair.leader().isDrained(1) && !helper.isDone()) {
                Thread.yield();
            }
            helper.get();
        }
    }

    @Test
    void silenceAndAnEndedConnectionBothLoseTheMember() throws IOException {
        try (Pair pair = link()) {
            assertEquals(
                    "member 1 is lost: it was silent for 20 ms",
                    assertThrows(MeshException.class, () -> pair.leader().receive(1, 20_000_000, () -> {}))
                            .getMessage());
            pair.helper().close();
            assertEquals(
                    "member 1 is lost: its connection has ended",
                    assertThrows(MeshException.class, () -> pair.leader().await(1))
                            .getMessage());
        }
    }

    @Test
    void closingEndsAnotherThreadsWait() throws IOException {
        try (Pair pair = link()) {
            var waiting = CompletableFuture.runAsync(
                    () -> pair.helper().await(0), task -> Thread.ofPlatform().start(task));
            pair.helper().close();
            assertEquals(
                    "the group has ended",
                    assertThrows(ExecutionException.class, waiting::get)
                            .getCause()
                            .getMessage());
        }
    }

    @Test
    void aCallerWithoutATicketIsHungUpOn() throws IOException {
        try (var stranger = new Socket("127.0.0.1", port.port());
                var _ = port.seat(KEY, 1)) {
            stranger.getOutputStream().write(KEY.toBytes());
            assertEquals(-1, stranger.getInputStream().read());
        }
    }

    @Test
    void aRecordOpensOnlyUnchangedInItsPlace() {
        byte[] sealed = new byte[5 + Sealing.TAG_BYTES];
        new Sealing(KEY, 0, 1).seal(new byte[5], 0, 5, true, sealed, 0);
        var opening = new Sealing(KEY, 0, 1);
        opening.open(sealed, 0, 5, true, new byte[5], 0);
        assertThrows(MeshException.class, () -> opening.open(sealed, 0, 5, true, new byte[5], 0), "a replay");
        assertThrows(
                MeshException.class,
                () -> new Sealing(KEY, 1, 0).open(sealed, 0, 5, true, new byte[5], 0),
                "a reflection");
        assertThrows(
                MeshException.class,
                () -> new Sealing(KEY, 0, 1).open(sealed, 0, 5, false, new byte[5], 0),
                "another end");
        sealed[2] ^= 1;
        assertThrows(
                MeshException.class, () -> new Sealing(KEY, 0, 1).open(sealed, 0, 5, true, new byte[5], 0), "a change");
    }

    @Test
    void aPortThatIsTakenNamesTheKey() throws IOException {
        try (var second = new MeshPort(new Endpoint("127.0.0.1", port.port()))) {
            assertTrue(
                    assertThrows(IOException.class, second::port).getMessage().contains("compute.groupPort"));
        }
    }
}
