package shoal.verticles.inferencestage;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.Semaphore;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.LayerRange;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.text.Tokenizers;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.Sampling;
import shoal.engine.arch.Architectures;
import shoal.engine.expert.DiskExperts;
import shoal.engine.expert.ExpertCache;
import shoal.engine.expert.PagedModel;
import shoal.engine.generate.GenerationRequest;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;

/** The real scheduler and two real stages, whose experts come from a source that the test can hold up. */
final class SlowExpertsTest {
    private static final Recipe MIXTURE =
            new Recipe("wide", Recipe.Family.LLAMA, 4, 64, 2, 2, 32, 32, 512, 2048, 1e4f, 128, 2, 0, false);
    private static final List<LayerRange> CUT = List.of(new LayerRange(0, 1), new LayerRange(2, 3));

    @TempDir
    private Path folder;

    private final Semaphore gate = new Semaphore(1);
    private final List<AutoCloseable> opened = new ArrayList<>();
    private final List<ExpertCache> caches = new ArrayList<>();
    private volatile boolean lost;
    private ModelFile file;
    private Kernels kernels;

    @BeforeEach
    void open() throws IOException {
        RandomModel.write(MIXTURE, FileType.Q8_0, false, 1, folder.resolve("model.gguf"), _ -> {});
        file = keep(ModelFile.open(folder.resolve("model.gguf")));
        kernels = keep(
                KernelChoice.open(new KernelSettings(KernelSettings.CPU, 1)).kernels());
    }

    @AfterEach
    void close() throws Exception {
        gate.release();
        for (AutoCloseable each : opened.reversed()) {
            each.close();
        }
    }

    private <T extends AutoCloseable> T keep(T closeable) {
        opened.add(closeable);
        return closeable;
    }

    /** Every wait sets its sequences aside at once. */
    private StageLoop paged(double share) throws IOException {
        var stages = new ArrayList<Stage>();
        for (LayerRange layers : CUT) {
            ExpertRegistry registry = ExpertRegistry.of(file.header()).within(layers);
            DiskExperts disk = keep(new DiskExperts(file, false));
            caches.add(keep(new ExpertCache(registry, (long) (share * registry.totalBytes()), (id, into) -> {
                gate.acquireUninterruptibly();
                gate.release();
                if (lost) {
                    throw new IOException("nobody has " + id);
                }
                disk.read(id, into);
            })));
            stages.add(keep(
                    Architectures.open(new PagedModel(file, caches.getLast()), layers, StageSettings.of(kernels))));
        }
        StageLoop loop = keep(new StageLoop(Tokenizers.of(file.header()), stages, ActivationType.F32, 1000, 0));
        loop.recoveries = 0; // Being set aside is no failure.
        // This ends drafts, which could need an expert that their answer does not.
        loop.scheduler.withPaging(() -> true);
        for (int i = 0; i < CUT.size(); i++) {
            loop.stages[i].paged(caches.get(i), 0);
        }
        return loop;
    }

    private static List<Integer> prompt(int seed, int length) {
        return new SplittableRandom(seed).ints(length, 5, 500).boxed().toList();
    }

    private List<Integer> alone(List<Integer> prompt) {
        try (var generator = LocalGenerator.open(file, StageSettings.of(kernels))) {
            return generator
                    .generate(
                            GenerationRequest.of(
                                    prompt.stream().mapToInt(Integer::intValue).toArray(),
                                    StageLoop.TOKENS,
                                    Sampling.GREEDY),
                            _ -> {})
                    .tokens();
        }
    }

    private static void finish(StageLoop loop, int sessions) {
        while (loop.step() || loop.ended.size() < sessions && loop.awaitExperts()) {}
    }

    private StageLoop withTheExpertsOfOneAnswer() throws IOException {
        StageLoop loop = paged(1);
        loop.submit(1, prompt(1, 4), Sampling.GREEDY);
        finish(loop, 1);
        caches.forEach(ExpertCache::awaitIdle);
        return loop;
    }

    @Test
    @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void anAnswerEndsWhileAnotherWaitsForItsExperts() throws Exception {
        StageLoop loop = withTheExpertsOfOneAnswer();
        gate.acquire();
        loop.submit(2, prompt(2, 200), Sampling.GREEDY);
        loop.submit(3, prompt(1, 4), Sampling.GREEDY);
        while (loop.step()) {}
        assertEquals(Set.of(1L, 3L), loop.ended.keySet());
        assertEquals(alone(prompt(1, 4)), loop.said.get(3L));
        assertEquals(List.of(), loop.said.get(2L));

        gate.release();
        finish(loop, 3);
        assertEquals(alone(prompt(2, 200)), loop.said.get(2L));
    }

    @Test
    void anExpertThatNobodyHasFailsOnlyTheAnswerThatNeedsIt() throws Exception {
        StageLoop loop = withTheExpertsOfOneAnswer();
        lost = true;
        loop.mayFail = true;
        LongStream.of(3, 4, 5, 6).forEach(session -> loop.submit(session, prompt(1, 4), Sampling.GREEDY));
        while (loop.said.get(6L).isEmpty()) {
            loop.step();
        }
        loop.submit(2, prompt(2, 8), Sampling.GREEDY);
        finish(loop, 6);
        assertTrue(loop.ended.get(2L).matches("layers 0-1: nobody has expert \\d+ of layer ."), loop.ended::toString);
        LongStream.of(3, 4, 5, 6).forEach(session -> assertEquals(alone(prompt(1, 4)), loop.said.get(session)));
    }

    @Test
    void aPromptsLaterPartsFollowTheOneThatWasSetAside() throws Exception {
        StageLoop loop = paged(0.1);
        loop.submit(1, prompt(1, 450), Sampling.GREEDY);
        finish(loop, 1);
        assertEquals(alone(prompt(1, 450)), loop.said.get(1L));
    }

    /** A token's experts do not even fit, and the prompts go in several parts. */
    @Test
    void answersThatAreSetAsideAtEveryTurnStayTheSame() throws Exception {
        StageLoop loop = paged(3.0 / 256);
        for (int session = 1; session <= 4; session++) {
            loop.submit(session, prompt(session, 70 * session - 60), Sampling.GREEDY);
        }
        finish(loop, 4);
        assertTrue(loop.failures > 20, "set aside only " + loop.failures + " times");
        for (int session = 1; session <= 4; session++) {
            assertEquals(alone(prompt(session, 70 * session - 60)), loop.said.get((long) session));
        }
    }
}
