package shoal.verticles.lan;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.Unpooled;
import io.netty.handler.codec.dns.DefaultDnsQuestion;
import io.netty.handler.codec.dns.DnsRawRecord;
import io.netty.handler.codec.dns.DnsRecordDecoder;
import io.netty.handler.codec.dns.DnsRecordEncoder;
import io.netty.handler.codec.dns.DnsRecordType;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import shoal.codec.wire.Frame;

/** Three machines on one link, in virtual time. Netty writes the questions and reads the answers. */
final class NameAnswersTest {
    private static final long SECOND = 1_000_000_000;
    private static final InetSocketAddress PHONE = at(99, 5353);
    private static final String NO_OTHER_TYPE = "NSEC 0173056c6f63616c00000140";

    private final Map<Integer, NameAnswers> living = new TreeMap<>();
    private final List<String> sent = new ArrayList<>();
    private long now;

    NameAnswersTest() {
        List.of(1, 2, 3).forEach(this::switchOn);
    }

    private static InetSocketAddress at(int host, int port) {
        return new InetSocketAddress(InetAddress.ofLiteral("192.168.7." + host), port);
    }

    private void switchOn(int number) {
        InetAddress address = at(number, 0).getAddress();
        living.put(
                number,
                new NameAnswers(
                        new NameResponder.Names(address, number, "s-" + number + ".local", "s.local"),
                        NameAnswers.GROUP,
                        Subnet.of(address, 24)::contains));
    }

    private static ByteBuffer question(String name, DnsRecordType type) throws Exception {
        ByteBuf out =
                Unpooled.buffer().writeShort(77).writeShort(0).writeShort(1).writeZero(6);
        DnsRecordEncoder.DEFAULT.encodeQuestion(new DefaultDnsQuestion(name, type), out);
        return out.nioBuffer();
    }

    private void feed(int number, NameAnswers.Input input) throws Exception {
        for (NameAnswers.Packet packet : living.get(number).handle(input, now)) {
            boolean toAll = packet.peer().equals(NameAnswers.GROUP);
            sent.add(now % SECOND / 1_000_000 + " ms to " + (toAll ? "all" : "one") + read(packet.bytes()));
            if (toAll) {
                multicast(at(number, 5353), packet.bytes());
            }
        }
    }

    private void multicast(InetSocketAddress from, ByteBuffer bytes) throws Exception {
        for (int number : living.keySet()) {
            feed(number, new NameAnswers.Packet(from, bytes.duplicate()));
        }
    }

    private static String read(ByteBuffer bytes) throws Exception {
        ByteBuf in = Unpooled.wrappedBuffer(bytes);
        var text = new StringBuilder(in.getShort(0) == 0 ? "" : ", id " + in.getShort(0));
        in.skipBytes(12);
        for (int i = 0; i < in.getShort(4); i++) {
            text.append(", about ")
                    .append(DnsRecordDecoder.DEFAULT.decodeQuestion(in).name());
        }
        for (int i = 0; i < in.getShort(6) + in.getShort(10); i++) {
            DnsRawRecord record = DnsRecordDecoder.DEFAULT.decodeRecord(in);
            assertEquals(5, record.timeToLive());
            assertEquals(in.getShort(4) == 0 ? 0x8001 : 1, record.dnsClass(), "only mDNS knows the bit that flushes");
            text.append(", ").append(record.type().name()).append(' ').append(ByteBufUtil.hexDump(record.content()));
        }
        assertEquals(0, in.readableBytes());
        return text.toString();
    }

    /** Asks two seconds after the last question, and returns all that is sent. */
    private List<String> ask(InetSocketAddress from, ByteBuffer... questions) throws Exception {
        now = (now / SECOND + 2) * SECOND;
        sent.clear();
        for (ByteBuffer question : questions) {
            multicast(from, question);
        }
        for (int number : living.keySet()) {
            if (living.get(number).deadlineNanos() != Long.MAX_VALUE) {
                now = living.get(number).deadlineNanos();
                feed(number, new NameAnswers.Tick());
            }
        }
        return List.copyOf(sent);
    }

    private static String address(int number) {
        return ", A c0a8070" + number + ", " + NO_OTHER_TYPE;
    }

    @Test
    void oneLivingMachineAnswersForTheSharedName() throws Exception {
        ByteBuffer shared = question("S.local", DnsRecordType.A);
        assertEquals(List.of("0 ms to all" + address(1)), ask(PHONE, shared));
        living.remove(1);
        assertEquals(List.of("360 ms to all" + address(2)), ask(PHONE, shared));
        assertEquals(List.of("0 ms to all" + address(2)), ask(PHONE, shared));
        living.remove(2);
        assertEquals(List.of("390 ms to all" + address(3)), ask(PHONE, shared));
        switchOn(1);
        assertEquals("0 ms to all" + address(1), ask(PHONE, shared).getFirst());
        assertEquals(List.of("0 ms to all" + address(1)), ask(PHONE, shared));
    }

    @Test
    void aSecondQuestionWithinASecondGoesToItsSenderAndWakesNobody() throws Exception {
        assertEquals(
                List.of("0 ms to all" + address(1), "0 ms to one" + address(1)),
                ask(PHONE, question("s.local", DnsRecordType.AAAA), question("s.local", DnsRecordType.A)));
    }

    @Test
    void aPlainResolverGetsItsQuestionBackAndHearsThatThereIsNoIpv6() throws Exception {
        assertEquals(
                "0 ms to one, id 77, about s.local." + address(1),
                ask(at(99, 40_000), question("s.local", DnsRecordType.A)).getLast());
        assertEquals(
                "0 ms to one, id 77, about s.local., " + NO_OTHER_TYPE,
                ask(at(99, 40_000), question("s.local", DnsRecordType.AAAA)).getLast());
    }

    @Test
    void eachAnswersForItsOwnNameAndNobodyForOthers() throws Exception {
        assertTrue(ask(PHONE, question("s-3.local", DnsRecordType.A)).getFirst().startsWith("0 ms to all, A c0a80703"));
        assertEquals(List.of(), ask(PHONE, question("printer.local", DnsRecordType.A)));
        var stranger = new InetSocketAddress(InetAddress.ofLiteral("192.168.8.1"), 5353);
        assertEquals(List.of(), ask(stranger, question("s.local", DnsRecordType.A)));
    }

    @Test
    void damagedPacketsAreBorne() throws Exception {
        var random = new Random(1);
        ByteBuffer query = question("s.local", DnsRecordType.A);
        NameAnswers machine = living.get(1);
        ByteBuffer answer = machine.handle(new NameAnswers.Packet(PHONE, query), 0)
                .getFirst()
                .bytes();
        for (int i = 0; i < 20_000; i++) {
            byte[] bytes = Frame.copy(i % 2 == 0 ? query : answer);
            bytes[random.nextInt(bytes.length)] = (byte) random.nextInt();
            bytes[random.nextInt(bytes.length)] = (byte) (i % 3 == 0 ? 0xc0 : random.nextInt(16));
            var damaged = ByteBuffer.wrap(bytes, 0, i % 5 == 0 ? random.nextInt(bytes.length) : bytes.length);
            assertTrue(machine.handle(new NameAnswers.Packet(PHONE, damaged), i * SECOND)
                            .size()
                    <= 2);
        }
    }
}
