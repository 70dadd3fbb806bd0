package shoal.bridge.kernel.ggml;

import java.util.List;
import java.util.function.Function;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.Slot;
import shoal.codec.gguf.GgmlType;

/** Serves the operations that have nodes for each run of tokens. A run reads a ring of rows and writes one, which the inputs name. */
final class RunLowering {
    private record Rows(Pass.Range run, int kept, boolean written) {}

    private final GraphBuilder graph;
    private final Tensors tensors;

    RunLowering(GraphBuilder graph) {
        this.graph = graph;
        tensors = graph.tensors;
    }

    void eachRun(Slot out, Function<Pass.Range, Tensor> lowering) {
        graph.join(out, graph.shape.runs().stream().map(lowering).toList());
    }

    /** Returns the rows that the ring keeps and then those of the run, and puts the last ones into the ring. */
    Tensor withHistory(CacheOp.WithHistory op, Pass.Range run) {
        int width = op.in().width();
        Tensor states = states(op.part());
        int kept = (int) states.size(0) / width;
        Tensor rings = tensors.reshape(states, width, kept * states.size(1));
        Tensor all = tensors.concat(
                List.of(
                        tensors.rows(rings, rows(run, kept, false)),
                        tensors.reshape(of(run, graph.read(op.in()), width), width, run.count())),
                1);
        graph.roots.add(tensors.apply(
                Fn.SET_ROWS, rings, tensors.part(all, (long) run.count() * width, width, kept), rows(run, kept, true)));
        return all;
    }

    private Tensor states(int part) {
        return graph.buffers.cache(part).planes().getFirst();
    }

    /** The rows of the state before a run, or after it, from the oldest on. */
    private Tensor rows(Pass.Range run, int kept, boolean written) {
        return graph.inputs.integers(
                new Rows(run, kept, written), written ? GgmlType.I64 : GgmlType.I32, kept, (pass, i) -> {
                    Pass.Token first = pass.tokens().get(run.first());
                    return written
                            ? first.stateAfter() * kept + (first.position() + run.count() + i) % kept
                            : first.stateBefore() * kept + (first.position() + i) % kept;
                });
    }

    /** Returns a run's rows as (size, heads, tokens). */
    Tensor of(Pass.Range run, Tensor all, long size) {
        long width = all.count() / graph.rows();
        return run.count() == graph.rows()
                ? tensors.reshape(all, size, width / size, run.count())
                : tensors.copy(tensors.part(all, run.first() * width, size, width / size, run.count()));
    }
}
