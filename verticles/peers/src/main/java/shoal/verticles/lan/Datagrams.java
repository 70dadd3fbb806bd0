package shoal.verticles.lan;

import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.PortUnreachableException;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.function.Predicate;

/** One question to the router by UDP, repeated at doubling intervals (RFC 6886, section 3.1). */
final class Datagrams {
    private static final int MAX_ANSWER_BYTES = 2048;

    private Datagrams() {}

    /** Nothing listens at the router's port, or nothing came in time. */
    static final class NoAnswerException extends IOException {
        NoAnswerException() {
            super("no answer");
        }
    }

    /** Asks at the port of PCP and NAT-PMP. */
    static ByteBuffer ask(Gateway gateway, byte[] question, Predicate<ByteBuffer> isAnswer, Deadline deadline)
            throws IOException {
        try (var socket = new DatagramSocket(0, gateway.own())) {
            socket.connect(gateway.pcp());
            return ask(
                    gateway,
                    socket,
                    List.of(new DatagramPacket(question, question.length, gateway.pcp())),
                    isAnswer,
                    deadline);
        }
    }

    /** Returns the first datagram that comes from the router and passes {@code isAnswer}. */
    static ByteBuffer ask(
            Gateway gateway,
            DatagramSocket socket,
            List<DatagramPacket> questions,
            Predicate<ByteBuffer> isAnswer,
            Deadline deadline)
            throws IOException {
        try {
            for (Duration wait = Duration.ofMillis(250); !deadline.hasPassed(); wait = wait.multipliedBy(2)) {
                for (DatagramPacket question : questions) {
                    socket.send(question);
                }
                Deadline again = Deadline.after(wait);
                while (!again.hasPassed() && !deadline.hasPassed()) {
                    var packet = new DatagramPacket(new byte[MAX_ANSWER_BYTES], MAX_ANSWER_BYTES);
                    socket.setSoTimeout(Math.min(again.millisLeft(), deadline.millisLeft()));
                    try {
                        socket.receive(packet);
                    } catch (SocketTimeoutException silence) {
                        break;
                    }
                    ByteBuffer answer = ByteBuffer.wrap(packet.getData(), 0, packet.getLength());
                    if (packet.getAddress().equals(gateway.router()) && isAnswer.test(answer)) {
                        return answer;
                    }
                }
            }
        } catch (PortUnreachableException closed) {
            throw new NoAnswerException();
        }
        throw new NoAnswerException();
    }
}
