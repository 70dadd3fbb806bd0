package shoal.bridge.kernel.ggml;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.TopLogits;
import shoal.engine.arch.Architectures;
import shoal.engine.make.FileType;
import shoal.engine.model.Batch;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;

/**
 * Conversations join, draft, fork, pause and end at random, and steps are queued and taken back. ggml reorders and groups them, moves
 * their states and picks their logits, and each row must be the one that Shoal's own kernels give.
 */
@Tag("deep")
@Tag("ggml")
public class CrowdedStageTest {
    private static final long SEED = Long.getLong("shoal.seed", 137);

    private record Conversation(SequenceMemory device, SequenceMemory cpu) {
        void each(Consumer<SequenceMemory> action) {
            action.accept(device);
            action.accept(cpu);
        }
    }

    private record Work(Conversation conversation, int tokens, boolean drafts, int picks, int[] snapshots) {}

    @ParameterizedTest
    @CsvSource({
        "TWIN, qwen3-tiny, 30",
        "TWIN, gemma3-tiny, 6",
        "TWIN, qwen35-tiny, 6",
        "TWIN, qwen35-tiny, 30",
        "TWIN, qwen3next-tiny, 6",
        "TWIN, nemotron_h-tiny, 6",
        "TWIN, lfm2-tiny, 6",
        "OLDEST, gemma3-tiny, 6",
        "OLDEST, nemotron_h-tiny, 6"
    })
    void eachRowIsTheCpus(GgmlBuilds build, String name, int users) {
        play(build, name, users, 60);
    }

    public static void play(GgmlBuilds build, String name, int users, int rounds) {
        var random = new Random(SEED);
        try (var rig = new WatchedStage(build, name, FileType.F32, CacheType.F16, Long.MAX_VALUE);
                Kernels kernels = KernelChoice.open(new KernelSettings(KernelSettings.CPU, 1))
                        .kernels();
                Stage cpu = Architectures.open(
                        rig.model, rig.stage.range(), new StageSettings(kernels, 4_096, CacheType.F16))) {
            List<Conversation> all = new ArrayList<>();
            for (int round = 0; round < rounds; round++) {
                String what = name + ", seed " + SEED + ", round " + round;
                boolean isCalm = round % 10 >= 4;
                List<Work> works = new ArrayList<>();
                if (!isCalm && !all.isEmpty()) {
                    Conversation gone = all.remove(random.nextInt(all.size()));
                    if (random.nextBoolean()) {
                        int at = gone.cpu().length();
                        all.add(new Conversation(
                                gone.device().fork(at), gone.cpu().fork(at)));
                    }
                    gone.each(SequenceMemory::close);
                }
                Collections.shuffle(all, random);
                for (Conversation each : all) {
                    int drafted = isCalm ? 0 : random.nextInt(4);
                    int at = each.cpu().length();
                    if (isCalm || random.nextInt(5) > 0) {
                        works.add(new Work(
                                each,
                                1 + drafted,
                                true,
                                picks(rig, random),
                                IntStream.rangeClosed(at + 1, at + drafted).toArray()));
                    }
                }
                while (!isCalm && all.size() < users) {
                    all.add(new Conversation(rig.stage.openSequence(), cpu.openSequence()));
                    int tokens = round == 1 && users == 6 ? 1_100 : 9 + 8 * random.nextInt(3);
                    int[] snapshots = random.nextBoolean() ? new int[] {8} : new int[0];
                    works.add(new Work(all.getLast(), tokens, false, picks(rig, random), snapshots));
                }
                if (isCalm && round % 20 >= 10) {
                    goAhead(rig.stage, works, random.nextInt(3) == 0);
                }
                if (!works.isEmpty()) {
                    compare(rig.stage, cpu, works, random, what);
                }
                for (Work work : works) {
                    int kept = work.conversation().cpu().length() - (work.drafts() ? random.nextInt(work.tokens()) : 0);
                    work.conversation().each(memory -> {
                        memory.truncate(kept);
                        Arrays.stream(memory.snapshots()).filter(at -> at != 8).forEach(memory::dropSnapshot);
                    });
                }
            }
            rig.kernels.requireNoFailure();
        }
    }

    private static int picks(WatchedStage rig, Random random) {
        return rig.stage.picks(List.of(0, 2, 41, TopLogits.MOST).get(random.nextInt(4)));
    }

    /** Keeps the states before the next step, as a step that is begun early does, and perhaps queues a wrong one first. */
    private static void goAhead(Stage device, List<Work> works, boolean wrongly) {
        works.forEach(work -> work.conversation().device().snapshot());
        if (wrongly) {
            Batch wrong = batch(works, Conversation::device, new int[works.size()], true);
            Stage.Waiting queued = device.queue(wrong, room(device, wrong));
            if (works.size() % 2 == 0) {
                queued.start();
            }
            queued.abandon();
            wrong.slices().forEach(slice -> slice.sequence().truncate(slice.firstPosition()));
        }
    }

    private static Batch batch(
            List<Work> works, Function<Conversation, SequenceMemory> side, int[] ids, boolean picks) {
        return new Batch(
                works.stream()
                        .map(work -> new Batch.Slice(
                                        side.apply(work.conversation()),
                                        side.apply(work.conversation()).length(),
                                        work.tokens(),
                                        work.drafts() ? Batch.Wanted.ALL : Batch.Wanted.LAST,
                                        picks ? work.picks() : 0)
                                .withSnapshots(work.snapshots()))
                        .toList(),
                new Batch.Input.Tokens(ids));
    }

    private static MemorySegment room(Stage stage, Batch batch) {
        return MemorySegment.ofArray(new float[(int) (stage.outputBytes(batch) / Float.BYTES)]);
    }

    private static void compare(Stage device, Stage cpu, List<Work> works, Random random, String what) {
        int width = cpu.outputWidth();
        int[] ids = random.ints(works.stream().mapToInt(Work::tokens).sum(), 0, width)
                .toArray();
        Batch plain = batch(works, Conversation::cpu, ids, false);
        MemorySegment expected = room(cpu, plain);
        cpu.run(plain, expected);
        Batch batch = batch(works, Conversation::device, ids, true);
        MemorySegment found = room(device, batch);
        if (random.nextBoolean()) {
            device.run(batch, found);
        } else {
            device.queue(batch, found).goOn(device.range().count());
        }
        long at = 0;
        int row = 0;
        for (Batch.Slice slice : batch.slices()) {
            for (int i = 0; i < slice.wantedCount(); i++, row++) {
                long bytes = TopLogits.rowBytes(slice.picks(), width);
                float[] logits = slice.picks() == 0
                        ? found.asSlice(at, bytes).toArray(ValueLayout.JAVA_FLOAT)
                        : device.readLogits(row, new float[width]);
                float[] right = expected.asSlice((long) Float.BYTES * row * width, (long) Float.BYTES * width)
                        .toArray(ValueLayout.JAVA_FLOAT);
                assertArrayEquals(right, logits, 1e-2f * sorted(right)[width - 1], what);
                if (slice.picks() > 0) {
                    checkPicks(TopLogits.read(found, at, slice.picks()), logits, what);
                }
                at += bytes;
            }
        }
    }

    private static float[] sorted(float[] values) {
        float[] sorted = values.clone();
        Arrays.sort(sorted);
        return sorted;
    }

    private static void checkPicks(TopLogits top, float[] logits, String what) {
        float[] sorted = sorted(logits);
        for (int i = 0; i < top.ids().length; i++) {
            assertEquals(sorted[sorted.length - 1 - i], top.logits()[i], what);
            assertEquals(logits[top.ids()[i]], top.logits()[i], what);
        }
        if (top.ids().length == TopLogits.MOST) {
            double sum = IntStream.range(0, logits.length)
                    .mapToDouble(id -> Math.exp((double) logits[id] - top.logits()[0]))
                    .sum();
            assertEquals(sum, top.sum(), 1e-5 * sum, what);
        }
    }
}
