package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.library.TestModels.assertFails;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.ModelName;
import shoal.library.Answer;
import shoal.library.AnswerStream;
import shoal.library.Conversation;
import shoal.library.Options;
import shoal.library.Shoal;
import shoal.library.ShoalException.Reason;
import shoal.library.TestModels;
import shoal.library.Tool;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** The library gives the same answers from a file and from a swarm that {@code shoal up} serves. */
@Tag("deep")
@Tag("clients")
final class LibraryIT {
    private static final String KEY = "a-herring-at-noon";

    enum Room {
        KITCHEN,
        HALL
    }

    record Lamp(Room room, Optional<Boolean> on) {}

    static final class Weather {
        final List<String> asked = new ArrayList<>();

        @Tool("Tells the weather in a city")
        String get_weather(String city) {
            asked.add(city);
            return "rain";
        }
    }

    /** Starts a swarm that needs the key, and returns its address. */
    private static String up(Testbed testbed, Path directory, Path... models) throws IOException {
        Path key = Files.writeString(directory.resolve("key"), KEY + "\n");
        var arguments = new ArrayList<>(List.of("up", "--port", "0", "--store", "store", "--listen-addr", "127.0.0.1"));
        arguments.addAll(List.of("--set", "quic.port=0", "--set", "compute.device=cpu", "--set", "api.keyFile=" + key));
        Stream.of(models).map(Path::toString).forEach(arguments::add);
        var up = testbed.on("up").start(arguments.toArray(String[]::new));
        for (Path model : models) {
            up.awaitLine(model.getFileName() + " is ready on ");
        }
        return up.awaitLine("page and API").replaceFirst(".*(http://[0-9.:]+).*", "$1");
    }

    private static Shoal connect(String address, Path model) {
        return Shoal.remote(address)
                .apiKey(KEY)
                .model(model.getFileName().toString())
                .connect();
    }

    static void assertAlike(Shoal local, Shoal swarm, Function<Shoal, Answer> call) {
        Function<Answer, List<Object>> essence = answer -> List.of(
                answer.text(),
                answer.finish(),
                ModelName.withoutFolders(answer.model())
                        .replace(".gguf", ""), // A swarm tells the name that it was given.
                answer.usage().promptTokens(),
                answer.usage().generatedTokens());
        assertEquals(essence.apply(call.apply(local)), essence.apply(call.apply(swarm)));
    }

    @Test
    void aSwarmAnswersAsAFileDoes(@TempDir Path directory) throws Exception {
        Path stories = TestModels.recommending(directory);
        Path scripted = ScriptedModel.writeInto(directory).resolve(ScriptedModel.NAME + ".gguf");
        Path embedder = TestModels.embedder(directory);
        try (var testbed = Checkout.processes(directory)) {
            String address = up(testbed, directory, stories, scripted, embedder);
            assertFails(Reason.UNAUTHORIZED, "needs an API key", () -> Shoal.connect(address));
            try (Shoal swarm = connect(address, Path.of("absent"))) {
                assertFails(Reason.NO_MODEL, "recommending", () -> swarm.chat("Hello"));
            }
            try (Shoal local = TestModels.open(stories);
                    Shoal swarm = connect(address, stories)) {
                Options seeded = Options.DEFAULT.seed(7).maxTokens(20);
                JsonNode generated = testbed.on("generate")
                        .attempt(
                                "generate",
                                "--model",
                                stories.toString(),
                                "--device",
                                "cpu",
                                "--json",
                                "--prompt",
                                "Once upon a time",
                                "--seed",
                                "7",
                                "--tokens",
                                "20")
                        .json();
                assertEquals(
                        generated.path("text").asString(),
                        local.complete("Once upon a time", seeded).text());
                compareTexts(local, swarm, seeded);
            }
            try (Shoal local = TestModels.open(scripted);
                    Shoal swarm = connect(address, scripted)) {
                Stream.of(local, swarm).forEach(LibraryIT::assertThinksAndCalls);
                // This file recommends nothing, and under a grammar its chances are spread out. Both take the likeliest
                // token.
                Options digits =
                        Options.DEFAULT.maxTokens(20).schema("{\"type\": \"string\", \"pattern\": \"^[0-9]{9}$\"}");
                assertAlike(local, swarm, model -> model.complete("Once", digits));
            }
            try (Shoal local = TestModels.open(embedder);
                    Shoal swarm = connect(address, embedder)) {
                List<String> texts = IntStream.range(0, 257)
                        .mapToObj(i -> i == 256 ? "Tromsø" : "a")
                        .toList();
                assertArrayEquals(local.embed("Tromsø"), swarm.embed(texts).get(256));
                assertFails(Reason.CONTEXT_FULL, "512", () -> swarm.embed("dog ".repeat(600)));
            }
        }
    }

    private static void compareTexts(Shoal local, Shoal swarm, Options seeded) {
        assertAlike(local, swarm, model -> model.complete("Once upon a time", seeded));
        assertAlike(
                local,
                swarm,
                model -> model.chat(
                        "Hello <s> Tromsø", seeded.temperature(0).maxTokens(60).stop(".")));
        assertAlike(
                local,
                swarm,
                model -> model.chat(
                        "Tell me a story.",
                        seeded.topK(40)
                                .topP(0.9)
                                .minP(0.01)
                                .repeatPenalty(1.2)
                                .presencePenalty(0.3)
                                .frequencyPenalty(0.4)));
        Options roomy = seeded.maxTokens(80);
        assertEquals(local.chat("Which lamp?", Lamp.class, roomy), swarm.chat("Which lamp?", Lamp.class, roomy));
        assertKeepsCaches(swarm);
        assertFails(Reason.CONTEXT_FULL, "512", () -> swarm.chat("dog ".repeat(600)));
    }

    /** A swarm caches whole pages of 16 tokens. */
    static void assertKeepsCaches(Shoal model) {
        Options brief = Options.DEFAULT.maxTokens(8);
        Conversation first = model.conversation(List.of(), brief);
        Conversation second = model.conversation(List.of(), brief);
        int ofFirst = first.chat("Tell me about Leo and his red boat. ".repeat(4))
                .usage()
                .promptTokens();
        int ofSecond = second.chat("What does a little dog like to eat? ".repeat(4))
                .usage()
                .promptTokens();
        assertTrue(first.chat("And then?").usage().cachedTokens() > ofFirst - 16);
        assertTrue(second.chat("Why?").usage().cachedTokens() > ofSecond - 16);
    }

    /** @param model the {@link ScriptedModel} */
    static void assertThinksAndCalls(Shoal model) {
        var weather = new Weather();
        var heard = new StringBuilder();
        try (AnswerStream stream = model.stream("What is the weather?", Options.DEFAULT.tools(weather))) {
            stream.onThought(thought -> heard.append(thought.toUpperCase(Locale.ROOT)))
                    .forEach(heard::append);
            assertEquals("Take an umbrella.", stream.answer().text());
        }
        assertEquals("TWO CITIES.I will look.Take an umbrella.", heard.toString());
        assertEquals(List.of("Oslo", "Tromsø"), weather.asked);
        assertFails(Reason.INVALID_REQUEST, "The template refuses this.", () -> model.chat("Raise."));
    }
}
