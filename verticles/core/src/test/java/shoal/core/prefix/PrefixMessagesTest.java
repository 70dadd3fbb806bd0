package shoal.core.prefix;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.codec.wire.KvCacheFrame;

class PrefixMessagesTest {
    private static final Hash256 HASH = Hash256.sha256(new byte[1]);
    private static final PageHashes PAGES = PageHashes.of(new int[48], 48);
    private static final StateKind KIND = new StateKind(HASH, "lanes", "f16");

    @Test
    void aboutPrefixes() {
        var subject = new PrefixMessage.Subject(HASH, "lanes", PAGES);
        var place = new PrefixMessage.Place(-1, 2, -3);
        var loan = new PrefixMessage.Loan(new NodeId(HASH), HASH, 1L << 33, List.of(new Endpoint("::1", 9)));
        for (PrefixMessage message : List.of(
                new PrefixMessage.Find(subject),
                new PrefixMessage.FindMade(subject),
                new PrefixMessage.Found("f16", List.of(new Coverage(new LayerRange(1, 2), 32, List.of(16, 32)))),
                new PrefixMessage.Lend(subject, new LayerRange(3, 4)),
                new PrefixMessage.Lacks(subject, new LayerRange(3, 4)),
                new PrefixMessage.Held(32),
                new PrefixMessage.LendRest(subject, new LayerRange(3, 4), 16),
                new PrefixMessage.Lent(loan),
                new PrefixMessage.Restore(subject, place, List.of(loan, loan)),
                new PrefixMessage.Keep(subject, place),
                new PrefixMessage.Return(HASH),
                new PrefixMessage.Purge(HASH),
                new PrefixMessage.Done())) {
            check(message, message.toFrame().message(), bytes -> PrefixMessage.of(new KvCacheFrame.Prefix(bytes)));
        }
    }

    @Test
    void ofAPrefill() {
        for (PrefillMessage message : List.of(
                new PrefillMessage.Ask(HASH, true),
                new PrefillMessage.Offer(new NodeId(HASH), KIND, 70_000, 8192),
                new PrefillMessage.AskProbe(1 << 20),
                new PrefillMessage.Probe(5),
                new PrefillMessage.Read("q8_0", List.of(1, 70_000)),
                new PrefillMessage.Block(1, 2, true, 16, 32, 100, 90, ByteBuffer.wrap(new byte[10])),
                new PrefillMessage.End())) {
            check(message, message.toFrame().message(), bytes -> PrefillMessage.of(new KvCacheFrame.Prefill(bytes)));
        }
    }

    @Test
    void noChangedByteOfAHeaderPasses() {
        var header = new PrefixHeader(
                KIND,
                new LayerRange(2, 3),
                PAGES,
                List.of(16, 48),
                List.of(new PrefixHeader.Part(3, 64, 128)),
                List.of(),
                HASH);
        byte[] bytes = Frame.copy(header.toBytes());
        assertEquals(header, PrefixHeader.read(ByteBuffer.wrap(bytes)));
        for (int at = 0; at < bytes.length; at++) {
            byte[] changed = bytes.clone();
            changed[at] ^= 1;
            assertThrows(MalformedException.class, () -> {
                int size = PrefixHeader.sizeOf(ByteBuffer.wrap(changed));
                PrefixHeader.read(ByteBuffer.wrap(Arrays.copyOf(changed, size)));
            });
        }
    }

    /** It comes back as it was, and damage gives another message or a {@link MalformedException}, never another failure. */
    private static void check(Object message, ByteBuffer encoded, Function<ByteBuffer, Object> read) {
        assertEquals(message, read.apply(encoded));
        var random = new Random(1);
        for (int round = 0; round < 300; round++) {
            byte[] bytes = Frame.copy(encoded);
            bytes[random.nextInt(bytes.length)] = (byte) random.nextInt();
            try {
                assertNotNull(read.apply(
                        ByteBuffer.wrap(bytes, 0, round % 2 == 0 ? bytes.length : 1 + random.nextInt(bytes.length))));
            } catch (MalformedException refused) {
                assertNotNull(refused.getMessage());
            }
        }
    }
}
