package shoal.verticles.inferencestage;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.IntUnaryOperator;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.ReductionOrder;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.command.CommandException;
import shoal.codec.text.Tokenizers;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.core.audit.AuditMessage;
import shoal.core.audit.Choosing;
import shoal.core.audit.Claim;
import shoal.core.audit.Contradiction;
import shoal.core.audit.HashChain;
import shoal.core.audit.StageSetup;
import shoal.core.scheduling.SchedulerInput;
import shoal.engine.arch.Architectures;
import shoal.engine.generate.Recomputation;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.engine.sampling.Sampler;
import shoal.verticles.TinyModels;

/** A correct stage must never sign what an auditor would find false, whatever the scheduler has it do. */
class StageAuditTranscriptsTest {
    private static final Path STORIES =
            Path.of(System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf");
    private static final Sampling SAMPLING = new Sampling(2, 0, 1, 0, 1).withMirostat(new Sampling.Mirostat(2, 0.5f));

    @ParameterizedTest
    @CsvSource({"stories, Q8_0_OUTLIERS", "qwen35-nextn, F32", "gemma4-e2b, F32"})
    void claimsAreTrueThroughDraftsForksAndLosses(String name, ActivationType type) throws IOException {
        try (Kernels kernels = KernelChoice.open(new KernelSettings(KernelSettings.CPU, 1))
                        .kernels();
                ModelFile file = ModelFile.open(name.equals("stories") ? STORIES : TinyModels.file(name))) {
            var settings = new StageSettings(kernels, 512, CacheType.F16);
            int last = Architectures.config(file.header()).layers() - 1;
            List<Stage> layers = Stream.of(
                            new LayerRange(0, 0), new LayerRange(1, last - 1), new LayerRange(last, last))
                    .map(range -> Architectures.open(file, range, settings))
                    .toList();
            var tokenizer = Tokenizers.of(file.header());
            Sampling sampling = SAMPLING.withLogitBias(tokenizer.endOfGeneration().stream()
                    .map(end -> new Sampling.Bias(end, -100))
                    .toList());
            List<Integer> prompt = new Random(1).ints(70, 10, 250).boxed().toList();
            var said = new ArrayList<Integer>();
            // A draft model that knew nothing of the first answer would not be asked again.
            try (var first = new StageLoop(tokenizer, layers, type, 50_000_000, 1 << 26)) {
                first.submit(1, prompt, sampling);
                while (first.step()) {}
                said.addAll(first.said.get(1L));
            }
            IntUnaryOperator guess =
                    at -> at % 9 == 0 || at - prompt.size() >= said.size() ? 11 : said.get(at - prompt.size());
            try (var loop = new StageLoop(tokenizer, layers, type, 50_000_000, 1 << 26, guess)) {
                loop.submit(1, prompt, sampling);
                while (loop.step()) {}
                assertEquals(said, loop.said.get(1L));
                assertThrows(CommandException.class, () -> claim(loop, 0, 1, 1));

                loop.transcribe();
                loop.submit(2, prompt, sampling);
                while (loop.step()) {}
                assertNull(loop.read.get(2L), "it shared a prefix that no stage has a transcript of");
                assertClaimsTrue(loop, 2, prompt, sampling, file, kernels);

                loop.submit(3, prompt, sampling);
                while (loop.said.get(3L).size() < 12) {
                    assertTrue(loop.step());
                }
                assertEquals(64, loop.read.get(3L).cached());
                loop.takeOver(1);
                while (loop.step()) {}
                assertEquals(0, loop.scheduler.takenUpPositions());
                assertClaimsTrue(loop, 3, prompt, sampling, file, kernels);
                assertTrue(loop.scheduler.acceptedTokens() > 0, "guesses were right");
                assertTrue(loop.scheduler.acceptedTokens() < loop.scheduler.draftedTokens(), "guesses were wrong");

                loop.scheduler.handle(new SchedulerInput.DropKept(), 0);
                assertEquals(0, loop.scheduler.kept());
            } finally {
                layers.forEach(Stage::close);
            }
        }
    }

    @Tag("deep")
    @Tag("families")
    @ParameterizedTest
    @ValueSource(strings = {"nemotron_h", "deepseek4", "deepseek2", "lfm2moe", "gemma4-moe", "qwen4exp"})
    void soAreThoseOfOtherFamilies(String name) throws IOException {
        claimsAreTrueThroughDraftsForksAndLosses(name, ActivationType.F32);
    }

    /** Audits convict whoever names the same order and gets other bits. If this fails, change {@link ReductionOrder#NAME} with the hashes. */
    @Test
    void theOrdersNameStandsForTheseBits() throws IOException {
        try (Kernels kernels = KernelChoice.open(new KernelSettings(KernelSettings.CPU, 1))
                        .kernels();
                ModelFile file = ModelFile.open(STORIES)) {
            var hashes = new StringBuilder(ReductionOrder.NAME);
            List<Integer> tokens = new Random(1).ints(40, 10, 250).boxed().toList();
            for (int last : new int[] {6, 7}) {
                var setup = new StageSetup(
                        Hash256.ZERO,
                        Hash256.ZERO,
                        new LayerRange(0, last),
                        ReductionOrder.NAME,
                        "f16",
                        512,
                        ActivationType.F32,
                        ActivationType.F32);
                Choosing choosing = last == 6
                        ? null
                        : Choosing.of(new Sampling(0.8f, 40, 0.9f, 0.05f, 1), 1, 1, SamplingState.START, tokens);
                try (Stage stage = Recomputation.open(file, setup, kernels);
                        var sequence = new Recomputation(
                                stage, setup, choosing, each -> Sampler.of(each, Tokenizers.of(file.header())))) {
                    sequence.add(HashChain.rows(tokens));
                    hashes.append(' ').append(sequence.claim().result().toShortHex());
                }
            }
            assertEquals(
                    "lanes-16, constants scaled first, powers of two for 256 fa1e3e86 cef282ee", hashes.toString());
        }
    }

    private static void assertClaimsTrue(
            StageLoop loop, long session, List<Integer> prompt, Sampling sampling, ModelFile file, Kernels kernels) {
        List<Integer> tokens =
                Stream.concat(prompt.stream(), loop.said.get(session).stream()).toList();
        int length = tokens.size() - 1;
        List<Claim> claims = IntStream.range(0, 3)
                .mapToObj(stage -> claim(loop, stage, session, length))
                .toList();
        assertNull(Contradiction.among(claims, sampling, prompt.size(), tokens));
        for (int index = 0; index < claims.size(); index++) {
            Claim claim = claims.get(index);
            Choosing choosing = claim.choice() == null
                    ? null
                    : Choosing.of(
                            sampling,
                            prompt.size(),
                            claim.choice().first(),
                            claim.choice().state(),
                            tokens);
            try (Stage stage = Recomputation.open(file, claim.setup(), kernels);
                    var again = new Recomputation(
                            stage, claim.setup(), choosing, each -> Sampler.of(each, Tokenizers.of(file.header())))) {
                for (int first = 0; first < length; first += 23) {
                    int count = Math.min(23, length - first);
                    again.add(
                            index == 0
                                    ? HashChain.rows(tokens.subList(first, first + count))
                                    : loop.stages[index]
                                            .transcript()
                                            .rows(new AuditMessage.AskRows(7, index, session, first, count)));
                }
                assertEquals(again.claim(), claim);
            }
        }
    }

    private static Claim claim(StageLoop loop, int stage, long session, int length) {
        return loop.stages[stage]
                .transcript()
                .claim(
                        new AuditMessage.AskClaim(7, stage, session, length),
                        Hash256.ZERO,
                        Hash256.ZERO,
                        ReductionOrder.NAME,
                        CacheType.F16);
    }
}
