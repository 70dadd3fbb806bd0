package shoal.core.utp;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.Stream;
import shoal.codec.wire.Frame;
import shoal.verticles.fuzz.Fuzzed;

/** Datagrams to a uTP connection that has dialled and to one that has accepted, both with bytes to send. */
public final class UtpFuzz implements Fuzzed {
    /** The first sequence number of both. */
    private static final int FIRST = new SplittableRandom(1).nextInt(1 << 16);

    private static final UtpPacket SYN = packet(UtpPacket.Type.SYN, 0, 0, 0, 0);

    private static UtpPacket packet(UtpPacket.Type type, int sequence, int ack, int selective, int payload) {
        return new UtpPacket(
                type, 7, 1, 1, 1 << 20, sequence, ack, ByteBuffer.allocate(selective), ByteBuffer.allocate(payload));
    }

    @Override
    public List<byte[]> seeds() {
        return Stream.of(FIRST - 1, FIRST)
                .map(ack -> Fuzzed.join(Stream.of(
                                packet(UtpPacket.Type.STATE, 1, ack, 0, 0),
                                packet(UtpPacket.Type.DATA, 3, ack + 1, 4, 9),
                                packet(UtpPacket.Type.DATA, 1, ack + 1, 0, 9),
                                packet(UtpPacket.Type.FIN, 4, ack + 2, 4, 0),
                                packet(UtpPacket.Type.DATA, 2, ack + 3, 0, 9),
                                packet(UtpPacket.Type.RESET, 5, ack + 3, 0, 0))
                        .map(packet -> Frame.copy(
                                packet.writeTo(ByteBuffer.allocate(64)).flip()))
                        .toArray(byte[][]::new)))
                .toList();
    }

    @Override
    public void read(byte[] input) {
        drive(UtpConnection.dial(7, false, new SplittableRandom(1)), input);
        drive(UtpConnection.accept(SYN, true, new SplittableRandom(1)), input);
    }

    /** What is no packet stands for a call of the owner's, and for time that passes. */
    private static void drive(UtpConnection connection, byte[] input) {
        var out = ByteBuffer.allocate(2_048);
        long now = 0;
        connection.handle(new UtpConnection.Write(ByteBuffer.allocate(20_000)), now);
        connection.handle(new UtpConnection.Tick(), now);
        for (byte[] datagram : Fuzzed.split(input)) {
            UtpPacket packet = UtpPacket.parse(ByteBuffer.wrap(datagram));
            now += packet == null ? datagram.length * 400_000_000L : 1_000_000;
            connection.handle(
                    packet != null
                            ? new UtpConnection.Received(packet)
                            : datagram.length == 1 ? new UtpConnection.Close("done") : new UtpConnection.Read(),
                    now);
            for (UtpConnection.Effect effect : connection.handle(new UtpConnection.Tick(), now)) {
                if (effect instanceof UtpConnection.Send(UtpPacket sent)) {
                    sent.writeTo(out.clear());
                }
            }
            assertTrue(connection.deadlineNanos() > now, "its driver would spin");
        }
    }
}
