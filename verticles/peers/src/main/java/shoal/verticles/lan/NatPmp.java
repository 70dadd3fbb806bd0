package shoal.verticles.lan;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.time.Duration;

/** The NAT Port Mapping Protocol (RFC 6886, sections 3.2 to 3.5), which older routers speak in place of PCP. */
record NatPmp(Gateway gateway, int port) implements MappingProtocol {
    private static final byte MAP_UDP = 1;
    private static final byte ANSWER = (byte) 0x80;

    @Override
    public String name() {
        return "NAT-PMP";
    }

    @Override
    public Grant map(int wanted, Duration lifetime, Deadline deadline) throws IOException {
        byte[] four = new byte[4];
        ask(new byte[2], 12, deadline).get(8, four);
        InetAddress outer = Subnet.ipv4(four);
        MappingProtocol.requirePublic(gateway, outer);
        ByteBuffer answer = ask(request(wanted, lifetime), 16, deadline);
        return new Grant(outer, answer.getChar(10), Duration.ofSeconds(Integer.toUnsignedLong(answer.getInt(12))));
    }

    @Override
    public void unmap(Grant grant, Deadline deadline) throws IOException {
        ask(request(0, Duration.ZERO), 16, deadline);
    }

    private byte[] request(int wanted, Duration lifetime) {
        return ByteBuffer.allocate(12)
                .put(1, MAP_UDP)
                .putChar(4, (char) port)
                .putChar(6, (char) wanted)
                .putInt(8, (int) lifetime.toSeconds())
                .array();
    }

    private ByteBuffer ask(byte[] question, int answerLength, Deadline deadline) throws IOException {
        ByteBuffer answer = Datagrams.ask(
                gateway,
                question,
                each -> each.limit() >= 4
                        && each.get(1) == (ANSWER | question[1])
                        && (each.getChar(2) != 0
                                || each.limit() >= answerLength && (question[1] != MAP_UDP || each.getChar(8) == port)),
                deadline);
        int result = answer.getChar(2);
        if (result != 0) {
            throw new IOException(
                    switch (result) {
                        case 1 -> "not spoken";
                        case 2 -> "not allowed";
                        case 3 -> "the router has no public address";
                        case 4 -> "no port left";
                        default -> "error " + result;
                    });
        }
        return answer;
    }
}
