package shoal.verticles.lan;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.handler.codec.DecoderException;
import io.netty.handler.codec.dns.DefaultDnsRecordDecoder;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.StateMachine;

/**
 * Decides what a machine answers in multicast DNS (RFC 6762) for its own name, and for one that several machines share. All of them hear a
 * question for that. The one that gave the last answer answers at once, and so does number 1. The others wait, each a little longer, and
 * keep silent if they hear an answer. So no packet is sent at rest, and the first question after a death finds a successor.
 */
final class NameAnswers implements StateMachine<NameAnswers.Input, NameAnswers.Packet> {
    static final InetSocketAddress GROUP = new InetSocketAddress(InetAddress.ofLiteral("224.0.0.251"), 5353);

    /** Android asks here first, and waits two seconds if nobody answers. */
    static final InetSocketAddress GROUP_V6 = new InetSocketAddress(InetAddress.ofLiteral("ff02::fb"), 5353);

    /** So long a resolver may keep the address of a machine that has died. */
    static final int TTL_SECONDS = 5;

    /** An access point may hold a multicast back for some tenths of a second. */
    private static final long WAIT_NANOS = 300_000_000;

    private static final long WAIT_PER_NUMBER_NANOS = 30_000_000;
    private static final long MULTICAST_PAUSE_NANOS = 1_000_000_000;
    private static final int MAX_WAITING = 64;
    private static final int RESPONSE = 0x8000;
    private static final int AUTHORITATIVE = 0x0400;
    private static final int OPCODE = 0x7800;
    private static final int A = 1;
    private static final int NSEC = 47;
    private static final int ANY = 255;
    private static final int INTERNET = 1;

    /** In a question's class it asks for an answer by unicast, and in a record's it replaces what a cache holds. */
    private static final int TOP_BIT = 0x8000;

    sealed interface Input {}

    record Tick() implements Input {}

    /** @param peer that sent it, or is to get it */
    record Packet(InetSocketAddress peer, ByteBuffer bytes) implements Input {}

    private record Question(InetSocketAddress from, int id, String name, int type, int kind) {
        /** From a resolver that knows only plain DNS (section 6.7). */
        boolean isLegacy() {
            return from.getPort() != GROUP.getPort();
        }
    }

    private final NameResponder.Names names;
    private final InetSocketAddress group;
    private final Predicate<InetAddress> isNeighbour;
    private final List<Question> waiting = new ArrayList<>();
    private final Map<String, Long> multicastAt = new HashMap<>();
    private long dueNanos = Long.MAX_VALUE;
    private @Nullable Long heardNanos;
    private boolean gaveLast;

    NameAnswers(NameResponder.Names names, InetSocketAddress group, Predicate<InetAddress> isNeighbour) {
        this.names = names;
        this.group = group;
        this.isNeighbour = isNeighbour;
    }

    @Override
    public long deadlineNanos() {
        return dueNanos;
    }

    @Override
    public List<Packet> handle(Input input, long nowNanos) {
        var out = new ArrayList<Packet>();
        if (input instanceof Packet(InetSocketAddress from, ByteBuffer bytes) && isNeighbour.test(from.getAddress())) {
            try {
                hear(from, Unpooled.wrappedBuffer(bytes), nowNanos, out);
            } catch (DecoderException | IndexOutOfBoundsException damaged) {
                // What came before the damage counts.
            }
        }
        if (!waiting.isEmpty() && nowNanos - dueNanos >= 0) {
            gaveLast = true;
            waiting.forEach(question -> answer(question, nowNanos, out));
            stopWaiting();
        }
        return out;
    }

    private void stopWaiting() {
        waiting.clear();
        dueNanos = Long.MAX_VALUE;
    }

    private void hear(InetSocketAddress from, ByteBuf in, long nowNanos, List<Packet> out) {
        int id = in.readUnsignedShort();
        int flags = in.readUnsignedShort();
        int questions = in.readUnsignedShort();
        int answers = in.readUnsignedShort();
        in.skipBytes(4);
        for (int i = 0; i < questions && (flags & OPCODE) == 0; i++) {
            var question = new Question(from, id, name(in), in.readUnsignedShort(), in.readUnsignedShort());
            if ((flags & RESPONSE) == 0) {
                consider(question, nowNanos, out);
            }
        }
        for (int i = 0; i < answers && (flags & RESPONSE) != 0; i++) {
            boolean isShared = name(in).equalsIgnoreCase(names.shared());
            int type = in.readUnsignedShort();
            long ttl = in.skipBytes(2).readUnsignedInt();
            ByteBuf value = in.readSlice(in.readUnsignedShort());
            if (isShared
                    && type == A
                    && ttl > 0
                    && !value.equals(Unpooled.wrappedBuffer(names.address().getAddress()))) {
                gaveLast = false;
                heardNanos = nowNanos;
                stopWaiting();
            }
        }
    }

    private static String name(ByteBuf in) {
        return DefaultDnsRecordDecoder.decodeName(in).replaceFirst("\\.$", "");
    }

    private void consider(Question question, long nowNanos, List<Packet> out) {
        boolean isShared = question.name().equalsIgnoreCase(names.shared());
        if (question.name().equalsIgnoreCase(names.own()) || isShared && (gaveLast || names.number() == 1)) {
            answer(question, nowNanos, out);
        } else if (isShared && hasPaused(heardNanos, nowNanos) && waiting.size() < MAX_WAITING) {
            if (waiting.isEmpty()) {
                dueNanos = nowNanos + WAIT_NANOS + names.number() * WAIT_PER_NUMBER_NANOS;
            }
            waiting.add(question);
        }
    }

    /**
     * The other machines must hear that there was an answer, so it goes to all whatever the asker wants. That may happen once a second
     * (section 6); a question that comes sooner is answered to its sender, and the others leave it alone.
     */
    private void answer(Question question, long nowNanos, List<Packet> out) {
        String name = question.name().toLowerCase(Locale.ROOT);
        boolean mayMulticast = hasPaused(multicastAt.get(name), nowNanos);
        if (mayMulticast) {
            multicastAt.put(name, nowNanos);
            out.add(new Packet(group, reply(name, null)));
        }
        if (!mayMulticast || question.isLegacy() || (question.kind() & TOP_BIT) != 0) {
            out.add(new Packet(question.from(), reply(question.name(), question.isLegacy() ? question : null)));
        }
    }

    private static boolean hasPaused(@Nullable Long sinceNanos, long nowNanos) {
        return sinceNanos == null || nowNanos - sinceNanos >= MULTICAST_PAUSE_NANOS;
    }

    /** The address, and the record that says that the name has no other type, so that nobody waits for IPv6 (section 6.1). */
    private ByteBuffer reply(String name, @Nullable Question legacy) {
        boolean hasAddress = legacy == null || legacy.type() == A || legacy.type() == ANY;
        int kind = legacy == null ? INTERNET | TOP_BIT : INTERNET;
        byte[] encoded = encode(name);
        ByteBuf out = Unpooled.wrappedBuffer(new byte[512]).clear();
        out.writeShort(legacy == null ? 0 : legacy.id()).writeShort(RESPONSE | AUTHORITATIVE);
        out.writeShort(legacy == null ? 0 : 1)
                .writeShort(hasAddress ? 1 : 0)
                .writeShort(0)
                .writeShort(1);
        if (legacy != null) {
            out.writeBytes(encoded).writeShort(legacy.type()).writeShort(legacy.kind());
        }
        if (hasAddress) {
            out.writeBytes(encoded).writeShort(A).writeShort(kind).writeInt(TTL_SECONDS);
            out.writeShort(4).writeBytes(names.address().getAddress());
        }
        out.writeBytes(encoded).writeShort(NSEC).writeShort(kind).writeInt(TTL_SECONDS);
        out.writeShort(encoded.length + 3)
                .writeBytes(encoded)
                .writeByte(0)
                .writeByte(1)
                .writeByte(0x80 >> A);
        return out.nioBuffer();
    }

    private static byte[] encode(String name) {
        return Stream.of(name.split("\\."))
                .map(label -> (char) label.length() + label)
                .collect(Collectors.joining("", "", "\0"))
                .getBytes(StandardCharsets.US_ASCII);
    }
}
