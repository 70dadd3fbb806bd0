package shoal.verticles.inferencestage;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.SessionToken;
import shoal.codec.wire.Slice;
import shoal.engine.arch.Architectures;
import shoal.engine.generate.GenerationRequest;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.generate.Snapshots;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.verticles.TinyModels;

/** A stage with the whole model begins steps that nobody has asked for yet. Whatever comes instead, no answer changes. */
class EagerDecodeStepTest {
    /** With only three tokens to choose from, texts repeat, so that steps with and without drafts alternate. */
    private static final Sampling SAMPLING = new Sampling(5, 3, 1, 0, 1)
            .withLogprobs(1)
            .withLogitBias(List.of(new Sampling.Bias(65, 100), new Sampling.Bias(66, 100), new Sampling.Bias(67, 100)));

    /** The families have plain attention, sliding windows, and a recurrent state. A slow clock makes drafts worth while. */
    @ParameterizedTest
    @CsvSource({
        "minimax-m2, 1000, true",
        "gemma4-e2b, 1000, true",
        "gemma4-e2b, 50000000, true",
        "nemotron_h, 1000, false"
    })
    void answersJoinForkEndAndMoveWhileStepsAreBegun(String name, long stepNanos, boolean beginsEarly)
            throws IOException {
        try (Kernels kernels = KernelChoice.open(new KernelSettings(KernelSettings.CPU, 1))
                        .kernels();
                ModelFile file = ModelFile.open(TinyModels.file(name))) {
            var settings = new StageSettings(kernels, 512, CacheType.F16);
            var all = new LayerRange(0, Architectures.config(file.header()).layers() - 1);
            try (Stage stage = Architectures.open(file, all, settings);
                    var alone = LocalGenerator.open(file, settings)) {
                try (var loop =
                        new StageLoop(alone.tokenizer(), List.of(stage), ActivationType.F32, stepNanos, 1 << 26)) {
                    converse(alone, loop);
                    assertEquals(beginsEarly, loop.layersAhead > 0, "layers ahead: " + loop.layersAhead);
                }
                assertEquals(0, stage.pagesInUse());
            }
        }
    }

    /** Steps are begun. Every sixth is then asked for with another token, and some list a snapshot behind their token. */
    @Test
    void leavesWindowsAndSnapshotsAsPlainStepsDo() throws IOException {
        try (Kernels kernels = KernelChoice.open(new KernelSettings(KernelSettings.CPU, 1))
                        .kernels();
                ModelFile file = ModelFile.open(TinyModels.file("gemma4-e2b"));
                Stage stage = Architectures.open(
                        file,
                        new LayerRange(0, Architectures.config(file.header()).layers() - 1),
                        new StageSettings(kernels, 512, CacheType.F16));
                SequenceMemory memory = stage.openSequence();
                SequenceMemory plain = stage.openSequence()) {
            MemorySegment logits = MemorySegment.ofArray(new float[stage.outputWidth()]);
            MemorySegment expected = MemorySegment.ofArray(new float[stage.outputWidth()]);
            var early = new EagerDecodeStep(stage, _ -> logits, batch -> batch);
            int claimed = 0;
            for (int position = 0; position < 120; position++) {
                int[] ids = {position % 6 == 5 ? 12 : 11};
                List<Integer> snapshots = position % 4 == 0 ? List.of(position + 1) : List.of();
                var head = new BatchHead(
                        7,
                        Epoch.FIRST,
                        position,
                        0,
                        0,
                        List.of(new Slice(1, position, 1, true).withSnapshots(snapshots)));
                if (early.claim(head, ids) instanceof EagerDecodeStep.Begun begun) {
                    early.finish(begun, head, true);
                    claimed++;
                } else {
                    step(stage, memory, position, ids, snapshots, logits);
                }
                step(stage, plain, position, ids, snapshots, expected);

                assertEquals(-1, logits.mismatch(expected), "at " + position);
                assertArrayEquals(plain.snapshots(), memory.snapshots());
                assertEquals(plain.sizeBytes(), memory.sizeBytes());
                var slice = new Batch.Slice(memory, position, 1, Batch.Wanted.LAST);
                early.follow(
                        head,
                        _ -> slice,
                        List.of(new SessionToken(1, position + 1, 11, 0, List.of(), SamplingState.START)));
                early.advance();
            }
            early.undo();
            assertTrue(claimed > 50, "claimed " + claimed);
        }
    }

    private static void step(
            Stage stage,
            SequenceMemory memory,
            int position,
            int[] ids,
            List<Integer> snapshots,
            MemorySegment logits) {
        var slice = new Batch.Slice(memory, position, 1, Batch.Wanted.LAST);
        Snapshots.dropOthers(slice, snapshots);
        stage.run(new Batch(List.of(Snapshots.taking(slice, snapshots)), new Batch.Input.Tokens(ids)), logits);
    }

    private static void converse(LocalGenerator alone, StageLoop loop) {
        List<Integer> first = new Random(1).ints(245, 10, 250).boxed().toList();
        var prompts = new ArrayList<>(List.of(first, List.of(11, 12, 13), joined(first.subList(0, 240), List.of(14))));
        for (int i = 0; i < prompts.size(); i++) {
            loop.submit(i + 1, prompts.get(i), SAMPLING);
            while (loop.said.get(i + 1L).size() < 7) {
                assertTrue(loop.step());
            }
            if (i == 0) {
                loop.takeOver(0);
            }
        }
        while (loop.step()) {}
        prompts.add(joined(first, loop.said.get(1L))); // The next turn goes on from the first answer's cache.
        loop.submit(prompts.size(), prompts.getLast(), SAMPLING);
        while (loop.step()) {}

        var told = new ArrayList<LocalGenerator.Token>();
        for (int i = 0; i < prompts.size(); i++) {
            int[] ids = prompts.get(i).stream().mapToInt(id -> id).toArray();
            var request = GenerationRequest.of(ids, StageLoop.TOKENS, SAMPLING).withDrafter((_, _) -> new int[0]);
            assertEquals(alone.generate(request, told::add).tokens(), loop.said.get(i + 1L));
        }
        assertEquals(told.getLast().logprob(), loop.lastLogProbability);
        assertTrue(
                loop.read.get(4L).cached() > first.size(),
                "cached: " + loop.read.get(4L).cached());
        assertEquals(0, loop.failures);
    }

    private static List<Integer> joined(List<Integer> one, List<Integer> other) {
        return Stream.concat(one.stream(), other.stream()).toList();
    }
}
