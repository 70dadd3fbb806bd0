package shoal.engine.generate;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.LayerLoop;
import shoal.engine.arch.Architectures;
import shoal.engine.model.Batch;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;

/** Runs one sequence through the stages of a {@link Perplexity.Pipeline}. It owns the stages and the sequence's memory. */
final class StageChain implements AutoCloseable {
    private final Perplexity.Pipeline pipeline;
    private final List<Stage> stages = new ArrayList<>();
    private final List<SequenceMemory> sequences = new ArrayList<>();

    StageChain(TensorSource source, StageSettings settings, Perplexity.Pipeline pipeline) {
        Architectures.requireGenerator(source.header());
        this.pipeline = pipeline;
        try {
            for (LayerRange range : LayerLoop.evenCut(source.header(), pipeline.stages())) {
                stages.add(Architectures.open(source, range, settings));
            }
        } catch (RuntimeException failure) {
            close();
            throw failure;
        }
    }

    /** Begins an empty sequence in place of the present one. */
    void restart() {
        sequences.forEach(SequenceMemory::close);
        sequences.clear();
        stages.forEach(stage -> sequences.add(stage.openSequence()));
    }

    /** Appends tokens to the sequence, and writes the wanted rows to the start of {@code logits}. */
    void append(int[] tokens, Batch.Wanted wanted, MemorySegment logits) {
        try (Arena arena = Arena.ofShared()) {
            Batch.Input input = new Batch.Input.Tokens(tokens);
            for (int i = 0; i < stages.size(); i++) {
                Stage stage = stages.get(i);
                SequenceMemory sequence = sequences.get(i);
                var batch =
                        new Batch(List.of(new Batch.Slice(sequence, sequence.length(), tokens.length, wanted)), input);
                if (stage.isLast()) {
                    stage.run(batch, logits.asSlice(0, stage.outputBytes(batch)));
                } else {
                    MemorySegment rows = arena.allocate(stage.outputBytes(batch), Float.BYTES);
                    stage.run(batch, rows);
                    if (!stage.layout().needsExactRows(stage.range().last() + 1)) {
                        pipeline.between().accept(rows, tokens.length);
                    }
                    input = new Batch.Input.Activations(rows);
                }
            }
        }
    }

    @Override
    public void close() {
        sequences.forEach(SequenceMemory::close);
        stages.forEach(Stage::close);
    }
}
