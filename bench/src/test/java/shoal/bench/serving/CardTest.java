package shoal.bench.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bench.race.ModelNeeds;
import shoal.engine.model.StageMemory;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The parts of {@code bench card} that only a GPU or a fault would reach. */
class CardTest {
    private static final String LISTING = """
            Available devices:
              BLAS: OpenBLAS (0 MiB, 0 MiB free)
              CUDA0: NVIDIA H200 (143771 MiB, 143000 MiB free)
              Vulkan0: AMD Radeon (RADV NAVI31) (24576 MiB, 2 MiB free)
            """;

    @Test
    void theCardIsOneThatLlamaServerLists() throws IOException {
        assertEquals("ggml:CUDA0", Card.of(LISTING, null).forShoal());
        assertEquals(new Card("Vulkan0", "AMD Radeon (RADV NAVI31)", 2 << 20), Card.of(LISTING, "vulkan0"));
        assertEquals(Card.NONE, Card.of("Available devices:\n", null));
        assertThrows(IOException.class, () -> Card.of(LISTING, "CUDA1"));
    }

    @Test
    void contextsFitTheCardAndTheModel() {
        var needs = new ModelNeeds(512, 4096, new StageMemory(1000, 10, 100));
        assertEquals(50, needs.longestContext(2, 2200));
        assertEquals(0, needs.longestContext(2, 900));
        assertEquals(4096, needs.longestContext(2, Long.MAX_VALUE));
    }

    @Test
    void aStepLeavesItsTimeToTheLaterOnes() {
        var now = new AtomicLong();
        var budget = new TimeBudget(Duration.ofSeconds(100), 10, now::get);
        assertEquals(Duration.ofSeconds(50), budget.take(5));
        now.set(Duration.ofSeconds(20).toNanos());
        assertEquals(Duration.ofSeconds(32), budget.take(2));
        now.set(Duration.ofSeconds(101).toNanos());
        assertEquals(Duration.ZERO, budget.take(3));
    }

    @Test
    void aServerThatNeverAnswersCostsOnlyItsTime() throws IOException {
        try (var silent = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
            var budget = new TimeBudget(Duration.ofMillis(100), 1, System::nanoTime);
            var sizes = new CardWork.Sizes(16, 4, 512);
            IOException late = assertThrows(
                    IOException.class,
                    () -> budget.run(1, CardWork.EIGHT.prepare(new Completions(silent.getLocalPort()), sizes)));
            assertEquals("no end within its 0 s", late.getMessage());
        }
    }

    @Test
    void theBusiestCardCountsFromAWorksBeginning() {
        try (var busy = new BusyShare()) {
            busy.hear(0, "1, 3");
            for (String line : List.of("0, 0", "1, 80", "1, 90", "1, 94", "2, [N/A]")) {
                busy.hear(2_000_000_000, line);
            }
            assertEquals(Optional.of(90L), busy.since(1_000_000_000));
            assertEquals(Optional.empty(), busy.since(2_000_000_000));
        }
    }

    @Test
    void aWrongOrCrashedModelFailsDoctorsPart() throws IOException {
        assertEquals(
                "ggml:CUDA0 (ggml 1.3.0) computes 1 families and types rightly, and refuses IQ1_S",
                judge("\"IQ1_S\": \"it cannot be made\""));
        for (String model : List.of("\"Q4_0\": \"WRONG, error 1\"", "\"the next\": \"it crashed\"")) {
            assertThrows(IOException.class, () -> judge(model));
        }
        assertThrows(
                IOException.class,
                () -> CardChecks.judge(JsonMapper.shared().createObjectNode(), Card.of(LISTING, null)));
    }

    private static String judge(String model) throws IOException {
        String report = """
                {"devices": [{"id": "cuda:0"},
                  {"id": "ggml:CUDA0", "driver": "ggml 1.3.0", "trial": {"fault": ""}, "models": {"F16": "ok, error 0", %s}}]}""".formatted(model);
        return CardChecks.judge(JsonMapper.shared().readTree(report), Card.of(LISTING, null));
    }

    @ParameterizedTest
    @CsvSource({
        "' a girl', true",
        "' a boy ran', true",
        "' an owl', true",
        "' a stone', false",
        "' a#', false",
        "'', false"
    })
    void textsMayPartOnlyAtACloseChoice(String found, boolean isRight) throws IOException {
        JsonNode choice = JsonMapper.shared().readTree("""
                {"text": " a girl", "logprobs": {"tokens": [" a", " girl"], "token_logprobs": [-0.9, -0.7],
                  "top_logprobs": [{" a": -0.9, " an": -1.0}, {" girl": -0.7, " boy": -0.9, " stone": -4}]}}""");
        List<String> texts = List.of(found, found);
        List<JsonNode> expected = List.of(choice, choice);
        if (isRight) {
            assertTrue(CardChecks.compare(texts, expected).endsWith(found));
        } else {
            assertThrows(IOException.class, () -> CardChecks.compare(texts, expected));
        }
    }
}
