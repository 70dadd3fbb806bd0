package shoal.core.utp;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;
import java.util.function.UnaryOperator;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.SeedSource;
import shoal.codec.base.StateMachine;
import shoal.testkit.sim.SimMachine;
import shoal.testkit.sim.SimNetwork;
import shoal.testkit.sim.Simulation;

@Tag("network-seeds")
class UtpSimTest {
    /** One end. Its clock differs from the other's, and its microseconds wrap within the first seconds. */
    private static final class End {
        final Simulation simulation;
        final SimNetwork<String, ByteBuffer> network;
        final String name;
        final ByteWriter received = new ByteWriter();

        @Nullable SimMachine<UtpConnection.Input, UtpConnection.Effect> machine;

        UnaryOperator<UtpPacket> tamper = packet -> packet;
        UtpPacket last = new UtpPacket(UtpPacket.Type.RESET, 0, 0, 0, 0, 0, 0, UtpPacket.EMPTY, UtpPacket.EMPTY);
        String closed = "";
        boolean connected;
        boolean ended;
        int untaken;
        long sentBytes;

        End(Simulation simulation, SimNetwork<String, ByteBuffer> network, String name) {
            this.simulation = simulation;
            this.network = network;
            this.name = name;
            network.join(name, (_, datagram) -> {
                UtpPacket packet = Objects.requireNonNull(UtpPacket.parse(datagram));
                if (machine == null) {
                    drive(UtpConnection.accept(packet, false, simulation.random(name, 0)));
                }
                feed(new UtpConnection.Received(packet));
            });
        }

        void drive(UtpConnection connection) {
            long offset = name.equals("a") ? (1L << 32) * 1_000 - 2_000_000_000L : (1L << 31) * 1_000 - 30_000_000L;
            machine = simulation.drive(
                    new StateMachine<>() {
                        @Override
                        public List<UtpConnection.Effect> handle(UtpConnection.Input input, long nowNanos) {
                            return connection.handle(input, nowNanos + offset);
                        }

                        @Override
                        public long deadlineNanos() {
                            return connection.deadlineNanos() == Long.MAX_VALUE
                                    ? Long.MAX_VALUE
                                    : connection.deadlineNanos() - offset;
                        }
                    },
                    new UtpConnection.Tick(),
                    this::carryOut);
        }

        void feed(UtpConnection.Input input) {
            Objects.requireNonNull(machine).feed(input);
        }

        void carryOut(UtpConnection.Effect effect) {
            assertFalse(ended);
            switch (effect) {
                case UtpConnection.Send(UtpPacket packet) -> {
                    last = packet;
                    ByteBuffer datagram = tamper.apply(packet)
                            .writeTo(ByteBuffer.allocate(1_372))
                            .flip();
                    sentBytes += packet.payload().remaining();
                    network.send(name, name.equals("a") ? "b" : "a", datagram, datagram.remaining());
                }
                case UtpConnection.Connected _ -> connected = true;
                case UtpConnection.Deliver(ByteBuffer bytes) -> received.putBytes(bytes);
                case UtpConnection.Taken _ -> untaken--;
                case UtpConnection.Closed(String reason) -> closed += reason;
                case UtpConnection.Ended _ -> ended = true;
            }
        }

        byte[] write(int size) {
            RandomGenerator random = simulation.random(name, size);
            var bytes = new byte[size];
            random.nextBytes(bytes);
            for (int at = 0; at < size; ) {
                int count = Math.min(size - at, random.nextInt(random.nextBoolean() ? 20 : 40_000));
                untaken++;
                feed(new UtpConnection.Write(ByteBuffer.wrap(bytes, at, count)));
                at += count;
            }
            return bytes;
        }
    }

    private record Link(Simulation simulation, SimNetwork<String, ByteBuffer> network, End a, End b) {
        static Link dialled(Simulation simulation) {
            var network = new SimNetwork<String, ByteBuffer>(simulation);
            var link =
                    new Link(simulation, network, new End(simulation, network, "a"), new End(simulation, network, "b"));
            link.a.drive(UtpConnection.dial(0xffff, false, simulation.random("a", 0)));
            link.a.feed(new UtpConnection.Tick());
            return link;
        }

        static Link open(Simulation simulation) {
            Link link = dialled(simulation);
            simulation.runUntil(() -> link.a.connected && link.b.connected, Duration.ofSeconds(6));
            link.a.feed(new UtpConnection.Read());
            link.b.feed(new UtpConnection.Read());
            return link;
        }

        /** Returns the seconds that it took. */
        double transfer(int size) {
            long begun = simulation.nowNanos();
            int before = b.received.size();
            byte[] sent = a.write(size);
            simulation.runUntil(() -> b.received.size() - before >= size, Duration.ofMinutes(10));
            assertEquals(ByteBuffer.wrap(sent), b.received.asBuffer().position(before));
            return (simulation.nowNanos() - begun) / 1e9;
        }
    }

    @ParameterizedTest
    @SeedSource(value = 100, quick = 6, failed = -5403932292208096485L)
    void bytesArriveWholeBothWaysThroughLossAndReordering(long seed) {
        Link link = Link.open(Simulation.of(seed).delayMillis(5, 60));
        link.simulation.loss(0.08);
        byte[] back = link.b.write(200_000);
        link.transfer(400_000);
        link.simulation.runUntil(() -> link.a.received.size() >= back.length, Duration.ofMinutes(2));
        assertArrayEquals(back, link.a.received.toBytes());
        assertTrue(link.a.sentBytes < 1.4 * 400_000, link.a.sentBytes + " bytes were sent");

        link.simulation.loss(0);
        byte[] last = link.a.write(2_000);
        link.simulation.runUntil(() -> link.a.untaken == 0, Duration.ofSeconds(20));
        link.a.feed(new UtpConnection.Close("done"));
        link.simulation.runUntil(() -> link.a.ended && link.b.ended, Duration.ofSeconds(6));
        assertEquals(ByteBuffer.wrap(last), link.b.received.asBuffer().position(400_000));
        assertEquals("done, closed the connection", link.a.closed + ", " + link.b.closed);
    }

    /** The line's queue has no bound, so a sender that waited for a loss would fill it with the whole window of a second. */
    @ParameterizedTest
    @SeedSource(value = 5, quick = 1)
    void aSlowLineIsFilledAndItsQueueStaysNearTheTarget(long seed) {
        Link link = Link.open(Simulation.of(seed).delayMillis(20, 20).uploadBytesPerSecond(250_000));
        link.transfer(2_000_000);
        link.a.write(4_000_000);
        link.simulation.runFor(Duration.ofSeconds(3));
        int before = link.b.received.size();
        link.network.join("other", (_, ping) -> {
            long queuedMillis = (link.simulation.nowNanos() - ping.getLong(0)) / 1_000_000 - 20;
            assertTrue(queuedMillis > 50 && queuedMillis < 130, "other traffic waits " + queuedMillis + " ms");
        });
        for (int i = 0; i < 10; i++) {
            link.network.send("a", "other", ByteBuffer.allocate(8).putLong(0, link.simulation.nowNanos()), 8);
            link.simulation.runFor(Duration.ofSeconds(1));
        }
        assertTrue(link.b.received.size() - before > 0.97 * 2_500_000);
    }

    @ParameterizedTest
    @SeedSource(value = 20, quick = 1)
    void aLossCostsOneRepetitionAndNoTimeout(long seed) {
        Link link = Link.open(Simulation.of(seed).delayMillis(25, 25));
        link.simulation.loss(0.005);
        double seconds = link.transfer(3_000_000);
        assertTrue(
                link.a.sentBytes < 1.02 * 3_000_000 && seconds < 8, link.a.sentBytes + " bytes in " + seconds + " s");
    }

    @ParameterizedTest
    @SeedSource(value = 20, quick = 1)
    void packetsThatAreOnlyOvertakenAreSoonNoLongerRepeated(long seed) {
        Link link = Link.open(Simulation.of(seed).delayMillis(5, 60));
        link.transfer(1_000_000);
        long before = link.a.sentBytes;
        link.transfer(1_000_000);
        long sent = link.a.sentBytes - before;
        assertTrue(sent < 1.02 * 1_000_000, sent + " bytes were sent");
    }

    @Test
    void aPeerWithoutSelectiveAcksIsServedToo() {
        Link link = Link.open(Simulation.of(1).delayMillis(5, 5).uploadBytesPerSecond(10_000_000));
        link.b.tamper = ack -> new UtpPacket(
                ack.type(),
                ack.connectionId(),
                ack.sentMicros(),
                ack.delayMicros(),
                ack.window(),
                ack.sequence(),
                ack.ack(),
                UtpPacket.EMPTY,
                ack.payload());
        link.simulation.loss(0.01);
        double seconds = link.transfer(1_000_000);
        assertTrue(seconds < 2.5, seconds + " s");
    }

    @Test
    void sequenceNumbersWrap() {
        Link link = Link.open(Simulation.of(1).delayMillis(1, 3));
        link.simulation.loss(0.001);
        for (int i = 0; i < 70_000; i++) {
            link.a.feed(new UtpConnection.Write(ByteBuffer.allocate(4).putInt(0, i)));
            link.simulation.runFor(Duration.ofMillis(1));
        }
        link.simulation.runFor(Duration.ofSeconds(5));
        for (int i = 0; i < 70_000; i++) {
            assertEquals(i, link.b.received.asBuffer().getInt(4 * i));
        }
    }

    @Test
    void aReaderThatStartsLateHoldsLittleAndLosesNothing() {
        Link link = Link.dialled(Simulation.of(1));
        link.simulation.runUntil(() -> link.b.connected, Duration.ofSeconds(1));
        byte[] sent = link.a.write(500_000);
        link.simulation.runFor(Duration.ofMinutes(1));
        assertTrue(link.a.sentBytes < ReceiveWindow.FIRST_BYTES + 20_000 && link.b.received.size() == 0);
        link.b.feed(new UtpConnection.Read());
        link.simulation.runUntil(() -> link.b.received.size() == sent.length, Duration.ofSeconds(12));
        assertArrayEquals(sent, link.b.received.toBytes());
    }

    @Test
    void idlenessIsSurvivedAndSilenceIsSaid() {
        Link link = Link.open(Simulation.of(1));
        link.simulation.runFor(Duration.ofMinutes(20));
        link.transfer(10);
        link.network.leave("b");
        link.a.write(10);
        link.simulation.runUntil(() -> link.a.ended, Duration.ofSeconds(31));
        assertEquals("stopped answering", link.a.closed);

        Link unanswered = Link.dialled(Simulation.of(1).loss(1));
        unanswered.simulation.runUntil(() -> unanswered.a.ended, Duration.ofSeconds(7));
        assertEquals("does not answer by uTP", unanswered.a.closed);
    }

    @Test
    void onlyWhoSeesThePacketsCanOpenOrResetAConnection() {
        Link blind = Link.dialled(Simulation.of(1));

        blind.network.leave("a");
        blind.simulation.runFor(Duration.ofSeconds(1));
        blind.b.feed(new UtpConnection.Received(new UtpPacket(
                UtpPacket.Type.DATA,
                0,
                0,
                0,
                9,
                blind.a.last.sequence() + 1,
                blind.b.last.sequence() - 2,
                UtpPacket.EMPTY,
                ByteBuffer.allocate(1))));
        blind.simulation.runUntil(() -> blind.b.ended, Duration.ofSeconds(6));
        assertFalse(blind.b.connected);

        Link link = Link.open(Simulation.of(1));
        link.transfer(10);
        link.a.feed(new UtpConnection.Received(new UtpPacket(
                UtpPacket.Type.RESET, 0, 0, 0, 0, 0, link.a.last.sequence() + 9, UtpPacket.EMPTY, UtpPacket.EMPTY)));
        link.transfer(10);
        link.a.feed(new UtpConnection.Received(link.a.last.reset()));
        assertEquals("reset the connection", link.a.closed);
    }

    @Test
    void packetsAreReadAsTheBepDrawsThem() {
        String header = "2103" + "fffe" + "00000001" + "00000002" + "ffffffff" + "8000" + "0005";
        UtpPacket packet = Objects.requireNonNull(parse(header + "0102aaaa" + "000405000000" + "ee"));
        assertEquals(
                new UtpPacket(UtpPacket.Type.STATE, 0xfffe, 1, 2, 0xffffffffL, 0x8000, 5, hex("05000000"), hex("ee")),
                packet);
        for (String wrong :
                List.of("", header, header + "00ff00", "51" + header.substring(2) + "0000", "6431" + header)) {
            assertNull(parse(wrong), wrong);
        }
    }

    private static ByteBuffer hex(String digits) {
        return ByteBuffer.wrap(HexFormat.of().parseHex(digits));
    }

    private static @Nullable UtpPacket parse(String digits) {
        return UtpPacket.parse(hex(digits));
    }
}
