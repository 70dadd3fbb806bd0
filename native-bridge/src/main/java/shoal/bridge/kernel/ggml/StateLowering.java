package shoal.bridge.kernel.ggml;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.Slot;
import shoal.codec.gguf.GgmlType;

/** Lowers convolutions and recurrences. Each run of tokens reads a state and writes one, which the inputs name. */
final class StateLowering {
    private record Rows(Pass.Range run, int kept, boolean written) {}

    private final GraphBuilder graph;
    private final Tensors tensors;

    StateLowering(GraphBuilder graph) {
        this.graph = graph;
        tensors = graph.tensors;
    }

    void eachRun(Slot out, Function<Pass.Range, Tensor> lowering) {
        List<Tensor> results = new ArrayList<>();
        for (Pass.Range run : graph.shape.runs()) {
            results.add(lowering.apply(run));
        }
        graph.write(
                out,
                results.size() == 1
                        ? results.getFirst()
                        : tensors.concat(
                                results.stream()
                                        .map(each -> tensors.reshape(each, out.width(), each.count() / out.width()))
                                        .toList(),
                                1));
    }

    void lower(CacheOp.Convolve op) {
        int width = op.in().width();
        int span = (op.taps() - 1) * op.dilation() + 1;
        // ggml has each channel's taps together, and no dilation, which zeros between the taps make up for.
        Tensor kernel = graph.weights.derived(op, span, () -> {
            float[] taps = new float[width * span];
            for (int i = 0; i < op.kernel().length; i++) {
                taps[i % width * span + i / width * op.dilation()] = op.kernel()[i];
            }
            return taps;
        });
        eachRun(op.out(), run -> {
            Tensor out = tensors.make(
                    Fn.SSM_CONV,
                    GgmlType.F32,
                    Tensors.shape(width, run.count()),
                    tensors.swap(withHistory(op, run), 0),
                    kernel);
            if (op.dilation() > 1) {
                graph.onHost.add(out); // CUDA accepts every span, and then aborts on most.
            }
            return out;
        });
        graph.write(op.out(), graph.combine(Fn.ADD, graph.read(op.out()), op.bias()));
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

    void lower(CacheOp.Recurrence op) {
        Tensor states = states(op.part());
        eachRun(op.out(), run -> {
            Tensor state = tensors.reshape(
                    tensors.rows(states, rows(run, 1, false)), op.keySize(), op.valueSize(), op.heads());
            long results = (long) op.out().width() * run.count();
            long[] shape = Tensors.shape(results + state.count());
            Tensor both = op.deltaRule() ? deltaNet(op, run, state, shape) : mamba(op, run, state, shape);
            graph.roots.add(
                    tensors.apply(Fn.SET_ROWS, states, tensors.part(both, results, state.count()), rows(run, 1, true)));
            // The program has scaled the queries of a DeltaNet, and ggml does so again.
            return tensors.linear(
                    tensors.part(both, 0, op.valueSize(), op.heads(), run.count()),
                    op.deltaRule() ? (float) Math.sqrt(op.keySize()) : 1,
                    0);
        });
    }

    private Tensor deltaNet(CacheOp.Recurrence op, Pass.Range run, Tensor state, long[] shape) {
        return tensors.make(
                Fn.GATED_DELTA_NET,
                GgmlType.F32,
                shape,
                keyHeads(op, run, op.queries()),
                keyHeads(op, run, op.keys()),
                of(run, graph.read(op.values()), op.valueSize()),
                of(run, graph.read(op.decays()).operand(Fn.EXP, 0), op.decaysOfHead()),
                of(run, graph.read(op.strengths()), 1),
                state,
                1);
    }

    /** ggml gives value head h the key head h mod their number. */
    private Tensor keyHeads(CacheOp.Recurrence op, Pass.Range run, Slot slot) {
        Tensor heads = of(run, graph.read(slot), op.keySize());
        return op.grouped() && op.keyHeads() < op.heads()
                ? tensors.reshape(
                        tensors.repeat(
                                heads, (long) op.heads() / op.keyHeads() * op.keySize(), op.keyHeads(), run.count()),
                        op.keySize(),
                        op.heads(),
                        run.count())
                : heads;
    }

    private Tensor mamba(CacheOp.Recurrence op, Pass.Range run, Tensor state, long[] shape) {
        Tensor steps = of(run, graph.read(op.strengths()).operand(Fn.SOFTPLUS, 0), 1);
        Tensor rates = graph.read(op.decays()).operand(Fn.EXP, 0).operand(Fn.MUL, 1);
        return tensors.make(
                Fn.SSM_SCAN,
                GgmlType.F32,
                shape,
                state,
                of(run, graph.read(op.values()), op.valueSize()),
                tensors.reshape(steps, op.heads(), run.count()),
                tensors.reshape(rates, 1, op.heads()),
                of(run, graph.read(op.keys()), op.keySize()),
                of(run, graph.read(op.queries()), op.keySize()),
                graph.inputs.integers("the only state", GgmlType.I32, 1, (_, _) -> 0),
                1);
    }
}
