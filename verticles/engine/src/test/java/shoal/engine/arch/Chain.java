package shoal.engine.arch;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Batch;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;
import tools.jackson.databind.JsonNode;

/** A model that is cut into stages, for tests. */
final class Chain implements AutoCloseable {
    private final List<Stage> stages = new ArrayList<>();
    private final List<SequenceMemory> opened = new ArrayList<>();

    /** @param cuts the first layer of each later stage */
    Chain(TensorSource source, StageSettings settings, int... cuts) {
        int first = 0;
        for (int cut : cuts) {
            stages.add(Architectures.open(source, new LayerRange(first, cut - 1), settings));
            first = cut;
        }
        stages.add(Architectures.open(
                source,
                new LayerRange(first, Architectures.config(source.header()).layers() - 1),
                settings));
    }

    List<Stage> stages() {
        return stages;
    }

    Stage last() {
        return stages.getLast();
    }

    /** One memory for each stage. */
    List<SequenceMemory> open() {
        return owned(stages.stream().map(Stage::openSequence).toList());
    }

    List<SequenceMemory> fork(List<SequenceMemory> sequence, int at) {
        return owned(sequence.stream().map(each -> each.fork(at)).toList());
    }

    private List<SequenceMemory> owned(List<SequenceMemory> sequence) {
        opened.addAll(sequence);
        return sequence;
    }

    record Part(List<SequenceMemory> sequence, int first, int[] tokens, int... snapshots) {}

    /** The logits after a whole text. */
    float[] logits(int[] tokens) {
        return run(Batch.Wanted.LAST, new Part(open(), 0, tokens));
    }

    float[] run(Batch.Wanted wanted, Part... parts) {
        return run(wanted, UnaryOperator.identity(), parts);
    }

    /** @param ofLast changes the last stage's batch */
    float[] run(Batch.Wanted wanted, UnaryOperator<Batch> ofLast, Part... parts) {
        Batch.Input input = new Batch.Input.Tokens(Arrays.stream(parts)
                .flatMapToInt(part -> IntStream.of(part.tokens()))
                .toArray());
        float[] out = {};
        for (Stage stage : stages) {
            var batch = new Batch(
                    Arrays.stream(parts)
                            .map(part -> new Batch.Slice(
                                            part.sequence().get(stages.indexOf(stage)),
                                            part.first(),
                                            part.tokens().length,
                                            wanted)
                                    .withSnapshots(part.snapshots()))
                            .toList(),
                    input);
            out = run(stage, stage.isLast() ? ofLast.apply(batch) : batch);
            input = new Batch.Input.Activations(MemorySegment.ofArray(out));
        }
        return out;
    }

    static float[] run(Stage stage, Batch batch) {
        float[] out = new float[(int) (stage.outputBytes(batch) / Float.BYTES)];
        stage.run(batch, MemorySegment.ofArray(out));
        return out;
    }

    /** @param tolerance as a part of the largest logit */
    static void assertClose(JsonNode expected, float[] logits, double tolerance) {
        float[] values = new float[expected.size()];
        float largest = 0;
        for (int i = 0; i < values.length; i++) {
            values[i] = (float) expected.get(i).asDouble();
            largest = Math.max(largest, Math.abs(values[i]));
        }
        assertArrayEquals(values, logits, (float) tolerance * largest);
    }

    @Override
    public void close() {
        opened.forEach(SequenceMemory::close);
        stages.forEach(Stage::close);
    }
}
