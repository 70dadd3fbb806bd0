package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.DryRun;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.kernel.TopLogits;

/** A batch on its way through a device. While one pass computes, the host builds the next one's graph and sends its inputs. */
final class RunningBatch {
    final StageBatch batch;

    /** {@link GgmlStage#losses} when it began. */
    final int losses;

    private final GgmlStage stage;
    private final List<Pass> passes;
    private final long[] offsets;
    private final boolean isWork = !DryRun.isUnderWay();
    private int launched;
    private @Nullable Prepared prepared;
    private @Nullable PassResults coming;
    private boolean isFinite = true;

    private record Prepared(Pass pass, StageGraph graph, MemorySegment inputs) {}

    RunningBatch(GgmlStage stage, StageBatch batch, int losses, List<Pass> passes) {
        this.stage = stage;
        this.batch = batch;
        this.passes = passes;
        this.losses = losses;
        StageProgram program = stage.program;
        offsets = new long[program.givesLogits() ? batch.logitRows().length : batch.tokenCount()];
        for (int i = 1; i < offsets.length; i++) {
            offsets[i] = offsets[i - 1]
                    + TopLogits.rowBytes(
                            program.givesLogits() ? batch.picks()[i - 1] : 0,
                            program.output().width());
        }
    }

    /** Does for the next pass all that needs neither the tokens' ids nor the device's results. The batch before may still be running. */
    void prepare(StageBuffers place) {
        if (launched == 0) {
            place.advance(isWork);
        }
        Pass pass = passes.get(launched);
        if (passes.size() == 1 && stage.shapes.takesOneStep(pass)) {
            pass = stage.windows.place(pass, (from, to) -> {
                stage.grow(place);
                place.copyBlock(CachePart.Pool.STATES, from, to);
            });
            stage.grow(place);
        }
        StageGraph graph = place.graph(stage.shapes.of(pass, place.listsCells()), () -> {
            if (launched > 0) {
                place.logits.save(place.main());
            }
        });
        prepared = new Prepared(pass, graph, graph.inputs.prepare(pass, place.nextInputs()));
    }

    /** Launches all passes, and does not wait for the last. After a lack of memory, it goes on with the pass that has failed. */
    void launch(StageBuffers place) {
        if (launched == 0) {
            place.logits.close();
        }
        for (; launched < passes.size(); launched++) {
            if (prepared == null || prepared.graph().isClosed()) {
                prepare(place);
            }
            Prepared next = Objects.requireNonNull(prepared);
            prepared = null;
            next.graph().inputs.upload(next.pass(), next.inputs());
            collect(place);
            stage.windows.follow(next.pass());
            coming = next.graph().launch(next.pass(), place.results);
            if (coming.pickedFrom != null) {
                place.logits.add(coming.places, coming.pickedFrom, place.main());
            }
        }
    }

    /** Waits for the last pass that was launched, and takes its results. */
    void collect(StageBuffers place) {
        if (coming != null) {
            place.finish();
            isFinite &= coming.collect(offsets);
            coming = null;
        }
    }

    boolean isFinite() {
        return isFinite;
    }
}
