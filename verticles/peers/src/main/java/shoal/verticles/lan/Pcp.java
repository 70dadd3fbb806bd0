package shoal.verticles.lan;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.security.SecureRandom;
import java.time.Duration;

/** The MAP request of the Port Control Protocol (RFC 6887, sections 7 and 11). */
final class Pcp implements MappingProtocol {
    private static final byte VERSION = 2;
    private static final byte MAP = 1;
    private static final byte ANSWER = (byte) 0x80;
    private static final byte UDP = 17;
    private static final int LENGTH = 60;

    private final Gateway gateway;
    private final int port;

    /** The router lets only a client with the nonce renew or remove the mapping. */
    private final byte[] nonce = new byte[12];

    Pcp(Gateway gateway, int port) {
        this.gateway = gateway;
        this.port = port;
        new SecureRandom().nextBytes(nonce);
    }

    @Override
    public String name() {
        return "PCP";
    }

    @Override
    public Grant map(int wanted, Duration lifetime, Deadline deadline) throws IOException {
        ByteBuffer answer = ask(wanted, lifetime, deadline);
        byte[] outer = new byte[16];
        answer.get(44, outer);
        return new Grant(
                InetAddress.getByAddress(outer),
                answer.getChar(42),
                Duration.ofSeconds(Integer.toUnsignedLong(answer.getInt(4))));
    }

    @Override
    public void unmap(Grant grant, Deadline deadline) throws IOException {
        ask(0, Duration.ZERO, deadline);
    }

    private ByteBuffer ask(int wanted, Duration lifetime, Deadline deadline) throws IOException {
        // IPv4 addresses travel as ::ffff:a.b.c.d.
        byte[] question = ByteBuffer.allocate(LENGTH)
                .put(0, VERSION)
                .put(1, MAP)
                .putInt(4, (int) lifetime.toSeconds())
                .putShort(18, (short) -1)
                .put(20, gateway.own().getAddress())
                .put(24, nonce)
                .put(36, UDP)
                .putChar(40, (char) port)
                .putChar(42, (char) wanted)
                .putShort(54, (short) -1)
                .array();
        ByteBuffer answer = Datagrams.ask(gateway, question, this::isAnswer, deadline);
        if (answer.get(0) != VERSION) {
            throw new IOException("not spoken");
        }
        int result = Byte.toUnsignedInt(answer.get(3));
        if (result != 0) {
            throw new IOException(
                    switch (result) {
                        case 2 -> "not allowed";
                        case 7 -> "the router has no public address";
                        case 8, 10 -> "no port left";
                        case 12 -> "another router lies in between";
                        default -> "error " + result;
                    });
        }
        return answer;
    }

    /** A router that knows only NAT-PMP refuses in that protocol's form, and a refusal need not repeat the nonce. */
    private boolean isAnswer(ByteBuffer answer) {
        if (answer.limit() < 4 || (answer.get(1) & ANSWER) == 0) {
            return false;
        }
        return answer.get(3) != 0
                || answer.limit() >= LENGTH
                        && answer.get(0) == VERSION
                        && answer.get(1) == (ANSWER | MAP)
                        && answer.slice(24, nonce.length).equals(ByteBuffer.wrap(nonce))
                        && answer.get(36) == UDP
                        && answer.getChar(40) == port;
    }
}
