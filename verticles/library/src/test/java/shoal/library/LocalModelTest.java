package shoal.library;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.library.TestModels.assertFails;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.gguf.MetadataValue;
import shoal.library.ShoalException.Reason;

@Timeout(120)
final class LocalModelTest {
    private static final Options SHORT = Options.DEFAULT.maxTokens(12);
    private static final String ONCE = "Once upon a time";

    @TempDir
    static Path folder;

    private static Shoal model;

    @BeforeAll
    static void open() {
        model = TestModels.open(TestModels.STORIES);
    }

    @AfterAll
    static void close() {
        model.close();
    }

    @Test
    void aStreamGivesTheAnswerInPieces() {
        var pieces = new ArrayList<String>();
        try (AnswerStream stream = model.stream("Tell me a story.", SHORT)) {
            stream.forEach(pieces::add);
            Answer answer = stream.answer();
            assertTrue(pieces.size() > 5, pieces::toString);
            assertEquals(String.join("", pieces), answer.toString());
            assertEquals(
                    answer.text().strip(),
                    model.chat("Tell me a story.", SHORT).text().stripTrailing());
            assertEquals(Answer.Finish.LENGTH, answer.finish());
            assertEquals(12, answer.usage().generatedTokens());
        }
    }

    @Test
    void aStopTextEndsTheAnswerBeforeItself() {
        String whole = model.complete(ONCE, SHORT).text();
        String stop = whole.substring(10, 16);
        Answer stopped = model.complete(ONCE, SHORT.stop(stop));
        assertEquals(whole.substring(0, whole.indexOf(stop)), stopped.text());
        assertEquals(Answer.Finish.STOP, stopped.finish());
        assertTrue(stopped.usage().generatedTokens() < 12);
    }

    @Test
    void theFilesRecommendationsHoldUnlessTheOptionsReplaceThem() throws IOException {
        try (Shoal recommending = TestModels.open(TestModels.recommending(folder))) {
            String drawn = recommending.complete(ONCE, SHORT.seed(3)).text();
            String likeliest = model.complete(ONCE, SHORT.seed(3)).text();
            assertEquals(
                    model.complete(ONCE, SHORT.seed(3).temperature(1.5).topK(7)).text(), drawn);
            assertNotEquals(likeliest, drawn);
            assertEquals(
                    likeliest, recommending.complete(ONCE, SHORT.temperature(0)).text());
        }
    }

    @Test
    void conversationsKeepTheirCachesBesideEachOtherAndBesideSingleCalls() {
        try (Shoal small = Shoal.local(TestModels.STORIES)
                .device("cpu")
                .threads(1)
                .parallel(1)
                .cachedConversations(2)
                .open()) {
            var start = List.of(Message.system("You tell stories to children, and you are always kind to them."));
            Conversation first = small.conversation(start, SHORT);
            Conversation second = small.conversation(start, SHORT);
            Answer.Usage ofFirst = first.chat("Who is Leo?").usage();
            Answer.Usage ofSecond = second.chat("Tell me about a dog.").usage();
            small.chat("Hello", SHORT);
            small.complete(ONCE, SHORT);

            List<Message> asked = new ArrayList<>(first.messages());
            asked.add(Message.user("And then?"));
            Answer next = first.chat("And then?");
            assertEquals(0, ofFirst.cachedTokens());
            assertTrue(next.usage().cachedTokens() >= ofFirst.promptTokens(), next.usage()::toString);
            assertTrue(second.chat("Why?").usage().cachedTokens() >= ofSecond.promptTokens());
            assertEquals(model.chat(asked, SHORT).text(), next.text(), "a cache changes no token");
            assertEquals(5, first.messages().size());

            small.conversation().chat("Hi", SHORT);
            assertTrue(first.chat("Go on.").usage().cachedTokens() < ofFirst.promptTokens(), "the oldest is evicted");
        }
    }

    @Test
    void messagesThatTheCallerKeepsFindTheirCacheToo() {
        var messages = new ArrayList<>(List.of(Message.user("Tell me about a little red boat.")));
        Answer first = model.chat(messages, SHORT);
        model.chat("Hello", SHORT);
        messages.addAll(first.messages());
        messages.add(Message.user("And then?"));
        assertTrue(model.chat(messages, SHORT).usage().cachedTokens()
                >= first.usage().promptTokens());
    }

    @Test
    void manyThreadsGetWhatEachWouldGetAlone() throws Exception {
        List<Callable<String>> calls = IntStream.range(0, 9)
                .<Callable<String>>mapToObj(seed -> () -> model.complete(
                                ONCE + " " + seed, SHORT.temperature(1).seed(seed))
                        .text())
                .toList();
        try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            List<Future<String>> together = threads.invokeAll(calls);
            for (int i = 0; i < calls.size(); i++) {
                assertEquals(calls.get(i).call(), together.get(i).get());
            }
        }
    }

    @Test
    void aCancelledTurnLeavesNoTrace() {
        Conversation conversation = model.conversation();
        AnswerStream stream = conversation.stream("Tell me a story.");
        Iterator<String> pieces = stream.iterator();
        pieces.next();
        stream.close();
        assertFalse(pieces.hasNext());
        assertFails(Reason.CANCELLED, "closed", stream::answer);

        Thread.currentThread().interrupt();
        assertFails(Reason.CANCELLED, "interrupted", () -> conversation.chat("Tell me a story."));
        assertTrue(Thread.interrupted());
        assertEquals(List.of(), conversation.messages());
    }

    /** The grammar never lets these answers end, so the test would time out if closing did not stop them. */
    @Test
    void closingStopsWhatGeneratesAndWhatWaits() throws IOException {
        Path roomy = TestModels.edited(
                folder.resolve("roomy.gguf"),
                keys -> keys.put("llama.context_length", new MetadataValue.UInt32(1 << 20)));
        Options endless = Options.DEFAULT.maxTokens(1 << 20).schema("""
                {"type": "array", "minItems": 2000, "items": {"type": "array", "minItems": 2000, "items": {"const": 1}}}""");
        Shoal shared = Shoal.local(roomy).device("cpu").threads(2).parallel(2).open();
        List<AnswerStream> streams = Stream.generate(() -> shared.streamCompletion(ONCE, endless))
                .limit(4)
                .toList();
        streams.get(0).iterator().next();
        streams.get(1).iterator().next();
        streams.get(0).close();
        streams.get(2).iterator().next(); // It has taken the place of the closed one.

        shared.close();
        shared.close();
        streams.stream().skip(1).forEach(stream -> assertFails(Reason.CLOSED, "closed", stream::answer));
        assertFails(Reason.CLOSED, "closed", () -> shared.chat("Hello"));
    }

    @Test
    void embeddingsDoNotDependOnTheirBatch() throws IOException {
        try (Shoal embedder = TestModels.open(TestModels.embedder(folder))) {
            List<String> texts =
                    List.of("The dog ran home.", "A cat sat. ".repeat(70), "The dog ran away. ".repeat(50));
            List<float[]> vectors = embedder.embed(texts);
            assertEquals(3, vectors.size());
            assertEquals(1, TestModels.dot(vectors.get(1), vectors.get(1)), 1e-5);
            assertArrayEquals(embedder.embed(texts.get(1)), vectors.get(1));
            assertArrayEquals(embedder.embed(texts.get(2)), vectors.get(2));
            assertTrue(TestModels.dot(vectors.get(1), vectors.get(2)) < 0.99);
            assertEquals(List.of(), embedder.embed(List.of()));
            assertFails(Reason.CONTEXT_FULL, "text 1 has", () -> embedder.embed(List.of("a", "dog ".repeat(600))));
            assertFails(Reason.INVALID_REQUEST, "use embed", () -> embedder.chat("Hello"));
        }
    }

    @Test
    void aTextPastThePublishersLimitIsCutOnlyOnRequest(@TempDir Path folder) throws IOException {
        Path file = TestModels.edited(folder.resolve("converted.gguf"), keys -> {
            keys.put("llama.pooling_type", new MetadataValue.UInt32(1));
            keys.put("llama.shoal.max_seq_length", new MetadataValue.UInt32(32));
        });
        try (Shoal embedder = TestModels.open(file)) {
            List<String> texts = List.of("dog ".repeat(40) + "ran", "dog ".repeat(40) + "sat");
            assertFails(Reason.CONTEXT_FULL, "reads 32", () -> embedder.embed(texts));
            List<float[]> cut = embedder.embedBeginnings(texts);
            assertArrayEquals(cut.getFirst(), cut.getLast());
        }
    }

    @Test
    void failuresNameCauseAndRemedy() throws IOException {
        Path text = Files.writeString(folder.resolve("notes.gguf"), "These are notes, and no model at all.");
        assertFails(Reason.NO_MODEL, "shoal convert", () -> Shoal.open(Path.of("hf.co/owner/model")));
        assertFails(Reason.NO_MODEL, "does not exist", () -> Shoal.open(folder.resolve("missing.gguf")));
        assertFails(Reason.NO_MODEL, "is a directory", () -> Shoal.open(folder));
        assertFails(Reason.NO_MODEL, "GGUF", () -> Shoal.open(text));
        assertFails(Reason.CONTEXT_FULL, "context of 512", () -> model.chat("dog ".repeat(600)));
        assertFails(Reason.INVALID_REQUEST, "open an embedding model", () -> model.embed("dog"));
        assertFails(Reason.INVALID_REQUEST, "not", () -> model.chat("Hi", SHORT.schema("{\"not\": {\"const\": 1}}")));
        Path base = TestModels.edited(folder.resolve("base.gguf"), keys -> keys.remove("tokenizer.chat_template"));
        try (Shoal untuned = TestModels.open(base)) {
            assertFails(Reason.INVALID_REQUEST, "no chat template", () -> untuned.chat("Hello"));
            assertEquals(
                    model.complete(ONCE, SHORT).text(),
                    untuned.complete(ONCE, SHORT).text());
        }
        assertThrows(IllegalArgumentException.class, () -> SHORT.temperature(Double.NaN));
        assertThrows(IllegalArgumentException.class, () -> SHORT.schema("{"));
    }
}
