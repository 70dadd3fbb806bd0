package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.codec.wire.KvCacheFrame;
import shoal.core.prefix.KvCacheDirectory;
import shoal.core.prefix.KvMessage;
import shoal.core.prefix.PrefixMessage;

/** Lookups of 30,000 tokens, which may be silent for a second and take a minute. The test is their network. */
class PendingKvRequestsTest {
    private static final long MILLI = 1_000_000;
    private static final Frame FOUND = new PrefixMessage.Found("f16", List.of()).toFrame();

    private long nowNanos;
    private long asked;
    private final PendingKvRequests questions =
            new PendingKvRequests(1, this::carryOut, new KvCacheDirectory(), () -> nowNanos);

    /** When each question was given up. */
    private final Map<Long, Long> givenUpMillis = new TreeMap<>();

    private long lookUp(int node) {
        questions
                .ask(
                        new NodeId(Hash256.sha256(new byte[] {(byte) node})),
                        "",
                        new KvCacheFrame.Prefix(ByteBuffer.allocate(60_000)),
                        _ -> {})
                .within(Duration.ofSeconds(1), 60_000 * MILLI);
        return asked;
    }

    private void pass(long millis) {
        long until = nowNanos + millis * MILLI;
        while (questions.deadlineNanos() <= until) {
            nowNanos = Math.max(nowNanos, questions.deadlineNanos());
            questions.advance();
        }
        nowNanos = until;
    }

    @Test
    void manyNodesOnOneLinkAreHeardThoughAllAnswerLate() {
        List<Long> all =
                IntStream.range(0, 3 * 64).mapToObj(query -> lookUp(query / 3)).toList();
        pass(5000);
        for (long each : all) {
            questions.hear(each, FOUND);
            pass(100);
        }
        assertEquals(Map.of(), givenUpMillis);
    }

    @Test
    void aSleepingNodeCostsOneSecondHoweverManyPromptsFollow() {
        long asleep = lookUp(0);
        long again = lookUp(0);
        for (int prompt = 0; prompt < 10; prompt++) {
            questions.hear(lookUp(1), FOUND);
            pass(300);
        }
        assertEquals(Map.of(asleep, 1000L, again, 1000L), givenUpMillis);
    }

    @Test
    void aNodeThatFlushesIsAwaitedUntilComputingIsQuicker() {
        long asleep = lookUp(0);
        long flushing = lookUp(1);
        pass(250);
        for (int word = 0; word < 100; word++) {
            questions.hear(flushing, new KvMessage.Working(0).toFrame());
            pass(1300);
        }
        assertEquals(Map.of(asleep, 1060L, flushing, 60_000L), givenUpMillis);
    }

    private void carryOut(EngineEffect effect) {
        if (effect instanceof EngineEffect.CancelKv wish) {
            givenUpMillis.put(wish.question(), nowNanos / MILLI);
        } else {
            asked = ((EngineEffect.AskKv) effect).question();
        }
    }
}
