package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Epoch;
import shoal.codec.wire.EmbeddingFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.TextBatchHead;
import shoal.core.scheduling.EmbeddingQueue.Effect;
import shoal.core.scheduling.EmbeddingQueue.Input;

/** Runs the queue in virtual time against a stage whose vector is a hash of the text's tokens. */
class EmbeddingQueueTest {
    private static final Duration STALL = Duration.ofSeconds(60);

    private EmbeddingQueue queue = new EmbeddingQueue(1, new EmbeddingQueue.Settings(1, true, 4, STALL));
    private final ArrayDeque<EmbeddingFrame.Embed> sent = new ArrayDeque<>();
    private final Map<Long, Object> outcomes = new HashMap<>();
    private int[] unfinished = {};
    private int epoch;
    private long now;

    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3, 4, 5})
    void everyTextGetsItsOwnVectorThroughLossesAndLateAnswers(long seed) {
        var random = new Random(seed);
        int[] lengths = {1, 2, 100, 511, 512, 513, 1024, 1300};
        Map<Long, Object> expected = new HashMap<>();
        for (long request = 0; request < 4; request++) {
            List<int[]> texts = Stream.generate(() -> random.ints(lengths[random.nextInt(lengths.length)], 0, 999)
                            .toArray())
                    .limit(20)
                    .toList();
            expected.put(request, texts.stream().map(EmbeddingQueueTest::hash).toList());
            feed(new Input.Submit(request, texts, ""));
        }
        ready();
        while (!sent.isEmpty()) {
            answer();
            if (random.nextInt(25) == 0) {
                feed(new Input.Lost("gone"));
                ready();
            }
        }
        assertEquals(expected, outcomes);
        assertEquals(Long.MAX_VALUE, queue.deadlineNanos());
    }

    @Test
    void aShortRequestOvertakesALongOneAndCancellingEndsTheWork() {
        ready();
        feed(new Input.Submit(1, List.of(new int[30_000]), ""));
        feed(new Input.Submit(2, List.of(new int[3]), ""));
        IntStream.range(0, 5).forEach(_ -> answer());
        assertEquals(Set.of(2L), outcomes.keySet());
        feed(new Input.Cancel(1));
        IntStream.range(0, 3).forEach(_ -> answer());
        assertEquals(0, sent.size());
        assertEquals(ErrorCode.CANCELLED, outcomes.get(1L));
    }

    @Test
    void aUserWhoFillsTheQueueDelaysAnotherOnlyByTheBatchesInFlight() {
        ready();
        LongStream.range(0, 4)
                .forEach(request -> feed(new Input.Submit(request, Collections.nCopies(9, new int[500]), "agent")));
        feed(new Input.Submit(9, List.of(new int[300], new int[300]), "other"));
        IntStream.range(0, sent.size() + 3).forEach(_ -> answer());
        assertEquals(Set.of(9L), outcomes.keySet());
        assertEquals(List.of(hash(new int[300]), hash(new int[300])), outcomes.get(9L));
    }

    @Test
    void aFailureEndsOnlyItsOwnRequest() {
        ready();
        for (long request = 0; request < 5; request++) {
            feed(new Input.Submit(request, List.of(new int[1]), ""));
        }
        feed(new Input.Failed(new EmbeddingFrame.EmbedFailed(1, new Epoch(epoch), 0, ErrorCode.CONTEXT, "too long")));
        feed(new Input.Done(new EmbeddingFrame.Embedded(1, new Epoch(epoch), 1, ByteBuffer.allocate(3))));
        assertEquals(Map.of(0L, ErrorCode.CONTEXT, 1L, ErrorCode.INTERNAL, 4L, ErrorCode.BUSY), outcomes);
    }

    @Test
    void noRequestWaitsForEver() {
        feed(new Input.Submit(1, List.of(new int[1]), ""));
        expire(STALL);
        ready();
        feed(new Input.Submit(2, List.of(new int[1]), ""));
        expire(EmbeddingQueue.SILENCE);
        feed(new Input.Submit(3, List.of(new int[1]), ""));
        IntStream.range(0, EmbeddingQueue.MAX_ATTEMPTS).forEach(_ -> ready());
        assertEquals(Map.of(1L, ErrorCode.LOST, 2L, ErrorCode.LOST, 3L, ErrorCode.LOST), outcomes);
    }

    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3})
    void aCrowdSharesBatchesAndEachRequestGetsItsOwnVectors(long seed) {
        queue = new EmbeddingQueue(1, new EmbeddingQueue.Settings(1, true, 4000, STALL));
        var random = new Random(seed);
        Map<Long, Object> expected = new HashMap<>();
        for (long request = 0; request < 4000; request++) {
            List<int[]> texts = Stream.generate(() -> random.ints(random.nextInt(100) == 0 ? 700 : 20, 0, 999)
                            .toArray())
                    .limit(random.nextInt(1, 3))
                    .toList();
            expected.put(request, texts.stream().map(EmbeddingQueueTest::hash).toList());
            feed(new Input.Submit(request, texts, "user " + random.nextInt(3)));
        }
        ready();
        int batches = 0;
        for (; !sent.isEmpty(); batches++) {
            answer();
            long leaving = Math.min(3999, outcomes.size() + random.nextInt(50));
            if (!outcomes.containsKey(leaving)) {
                expected.put(leaving, ErrorCode.CANCELLED);
                feed(new Input.Cancel(leaving));
            }
            if (batches == 99) {
                ready();
            }
        }
        assertEquals(expected, outcomes);
        assertTrue(batches < 600, batches + " batches");
    }

    @Test
    void aSharedBatchThatFailsCostsOnlyTheRequestAtFault() {
        LongStream.range(0, 3).forEach(request -> feed(new Input.Submit(request, List.of(new int[1]), "")));
        ready();
        for (int texts : new int[] {3, 1}) {
            TextBatchHead head = sent.remove().head();
            assertEquals(texts, head.lengths().size());
            feed(new Input.Failed(
                    new EmbeddingFrame.EmbedFailed(1, head.epoch(), head.number(), ErrorCode.CONTEXT, "bad")));
        }
        answer();
        answer();
        List<Float> vector = List.of(hash(new int[1]));
        assertEquals(Map.of(0L, ErrorCode.CONTEXT, 1L, vector, 2L, vector), outcomes);
    }

    private void expire(Duration after) {
        now += after.toNanos();
        assertEquals(now, queue.deadlineNanos());
        int before = outcomes.size();
        feed(new Input.Tick());
        assertEquals(before + 1, outcomes.size());
    }

    private void ready() {
        feed(new Input.Ready(new Epoch(++epoch), 2));
    }

    private void answer() {
        EmbeddingFrame.Embed batch = sent.remove();
        TextBatchHead head = batch.head();
        assertTrue(head.tokenCount() <= EmbeddingQueue.BATCH_TOKENS);
        var ids = batch.input().asIntBuffer();
        ByteBuffer vectors = ByteBuffer.allocate(4 * head.lengths().size()).order(ByteOrder.LITTLE_ENDIAN);
        for (int length : head.lengths()) {
            int[] text = Arrays.copyOf(unfinished, head.position() + length);
            ids.get(text, head.position(), length);
            unfinished = head.isPart() ? text : unfinished;
            vectors.putFloat(hash(text));
        }
        feed(new Input.Done(new EmbeddingFrame.Embedded(1, head.epoch(), head.number(), vectors.flip())));
    }

    private void feed(Input input) {
        for (Effect effect : queue.handle(input, now)) {
            switch (effect) {
                case Effect.Send send -> sent.add(send.batch());
                case Effect.Fail fail -> assertNull(outcomes.put(fail.request(), fail.code()));
                case Effect.Finish finish ->
                    assertNull(outcomes.put(
                            finish.request(),
                            finish.vectors().stream().map(vector -> vector[0]).toList()));
            }
        }
    }

    private static float hash(int[] text) {
        return Arrays.hashCode(text) % 1_000_003;
    }

    @Test
    void aFailoverHasItsTimeFromTheLossOn() {
        ready();
        feed(new Input.Submit(1, List.of(new int[256], new int[256]), ""));
        assertEquals(1, sent.size());
        now += STALL.toNanos() / 2;
        feed(new Input.Lost("gone"));
        answer();
        expire(STALL);
        assertEquals(Map.of(1L, ErrorCode.LOST), outcomes);
    }
}
