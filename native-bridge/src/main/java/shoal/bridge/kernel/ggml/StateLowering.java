package shoal.bridge.kernel.ggml;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.ggml.PassShape.Updates;
import shoal.codec.gguf.GgmlType;

/**
 * Lowers convolutions and recurrences, with one node for all sequences whose runs are alike. The nodes have the order and the shapes
 * that ggml's CUDA back end fuses, which {@code FusionTest} holds them to.
 */
final class StateLowering {
    /**
     * Tokens of each of a group's sequences that one node takes.
     *
     * @param start among a sequence's tokens
     * @param kept how many of the last tokens each leave a state: 1, or all of them
     */
    private record Wave(Updates group, int start, int count, int kept) {
        int sequences() {
            return group.sequences();
        }
    }

    private final GraphBuilder graph;
    private final Tensors tensors;

    StateLowering(GraphBuilder graph) {
        this.graph = graph;
        tensors = graph.tensors;
    }

    private void eachGroup(Slot out, Function<Updates, Tensor> lowering) {
        graph.join(out, graph.shape.updates().stream().map(lowering).toList());
    }

    /** A state has each channel's last values together, the oldest first. */
    void lower(CacheOp.Convolve op) {
        int width = op.in().width();
        int kept = (op.taps() - 1) * op.dilation();
        // ggml has each channel's taps together, and no dilation, which zeros between the taps make up for.
        Tensor kernel = graph.weights.derived(op, kept + 1, () -> {
            float[] taps = new float[width * (kept + 1)];
            for (int i = 0; i < op.kernel().length; i++) {
                taps[i % width * (kept + 1) + i / width * op.dilation()] = op.kernel()[i];
            }
            return taps;
        });
        eachGroup(op.out(), group -> {
            int each = group.each();
            int sequences = group.sequences();
            Tensor before = before(op.part(), group);
            if (graph.shape.window() instanceof StateWindows.Window(int from, int to)
                    && from != to) { // The fused kernel updates in place.
                before = tensors.copyInto(before, slots(op.part(), to, sequences));
            }
            Tensor rows = tensors.reshape(
                    of(new Wave(group, 0, each, 1), graph.read(op.in()), width), width, each, sequences);
            Tensor all = tensors.concat(
                    List.of(tensors.reshape(before, kept, width, sequences), tensors.transpose(rows)), 0);
            int end = 0;
            for (int run : group.runs()) {
                end += run;
                long length = all.size(0);
                Tensor last = tensors.view(all, Tensors.shape(kept, width, sequences), length, length * width, end);
                keep(op.part(), new Wave(group, end - run, run, 1), last, false);
            }
            Tensor out = tensors.make(Fn.SSM_CONV, GgmlType.F32, rows.shape(), all, kernel);
            if (op.dilation() > 1) {
                graph.onHost.add(out); // CUDA accepts every span, and then aborts on most.
            }
            return out;
        });
        if (op.bias() != null) {
            graph.write(op.out(), graph.combine(Fn.ADD, graph.read(op.out()), op.bias()));
        }
    }

    private Tensor states(int part) {
        return graph.buffers.cache(part).planes().getFirst();
    }

    private Tensor slots(int part, int first, int count) {
        Tensor states = states(part);
        return tensors.part(states, first * states.size(0), states.size(0), count);
    }

    /** Returns (size, sequences). */
    private Tensor before(int part, Updates group) {
        if (graph.shape.window() instanceof StateWindows.Window(int from, int _)) {
            return slots(part, from, group.sequences());
        }
        int each = group.each();
        return tensors.rows(
                states(part),
                graph.inputs.integers(
                        group,
                        GgmlType.I32,
                        group.sequences(),
                        (pass, i) -> pass.tokens().get(group.first() + i * each).stateBefore()));
    }

    /** @param after the states of all sequences after a wave's last token, and then after each one before it that leaves one */
    private void keep(int part, Wave wave, Tensor after, boolean isContiguous) {
        if (graph.shape.window() instanceof StateWindows.Window window) {
            graph.roots.add(tensors.copyInto(after, slots(part, window.to(), wave.sequences())));
            return;
        }
        int count = wave.kept() * wave.sequences();
        int each = wave.group().each();
        int last = wave.group().first() + wave.start() + wave.count() - 1;
        Tensor slots = graph.inputs.integers(
                wave,
                GgmlType.I64,
                count,
                (pass, i) -> pass.stateAfter(last + i % wave.sequences() * each - i / wave.sequences()));
        Tensor rows = tensors.reshape(
                isContiguous ? after : tensors.copy(after), states(part).size(0), count);
        graph.roots.add(tensors.apply(Fn.SET_ROWS, states(part), rows, slots));
    }

    private boolean isWhole(Wave wave) {
        return wave.count() * wave.sequences() == graph.rows();
    }

    /** Returns a wave's rows as (size, heads, tokens, sequences). */
    private Tensor of(Wave wave, Tensor all, long size) {
        long width = all.count() / graph.rows();
        return isWhole(wave)
                ? tensors.reshape(all, size, width / size, wave.count(), wave.sequences())
                : tensors.copy(view(wave, new Tensor.Columns(all, width, 0), width, size));
    }

    /** The same, but columns that were copied out of wider rows are read where they lie. */
    private Tensor inPlace(Wave wave, Tensor all, long size) {
        return isWhole(wave) && all.copiedColumns(graph.rows()) instanceof Tensor.Columns columns
                ? view(wave, columns, all.count() / graph.rows(), size)
                : of(wave, all, size);
    }

    private Tensor view(Wave wave, Tensor.Columns columns, long width, long size) {
        long stride = columns.rowStride();
        return tensors.view(
                columns.rows(),
                Tensors.shape(size, width / size, wave.count(), wave.sequences()),
                size,
                stride,
                stride * wave.group().each(),
                (wave.group().first() + wave.start()) * stride + columns.first());
    }

    /** Drafted tokens each leave a state, and one node can write all of those. */
    private List<Wave> waves(Updates group) {
        boolean keepsEach = tensors.ggml.compareTo(Ggml.WITH_STATE_SNAPSHOTS) >= 0;
        List<Wave> waves = new ArrayList<>();
        int start = 0;
        for (int run : group.runs()) {
            Wave last = waves.isEmpty() ? null : waves.getLast();
            if (keepsEach && run == 1 && last != null && last.kept() == last.count()) {
                waves.set(waves.size() - 1, new Wave(group, last.start(), last.count() + 1, last.count() + 1));
            } else {
                waves.add(new Wave(group, start, run, 1));
            }
            start += run;
        }
        return waves;
    }

    void lower(CacheOp.Recurrence op) {
        long size = states(op.part()).size(0);
        eachGroup(op.out(), group -> {
            int sequences = group.sequences();
            List<Tensor> outs = new ArrayList<>();
            Tensor before = before(op.part(), group);
            for (Wave wave : waves(group)) {
                Tensor state = tensors.reshape(before, op.keySize(), op.valueSize(), op.heads(), sequences);
                long results = (long) op.out().width() * wave.count() * sequences;
                long[] shape = Tensors.shape(results + wave.kept() * state.count());
                Tensor both = op.deltaRule() ? deltaNet(op, wave, state, shape) : mamba(op, wave, state, shape);
                keep(op.part(), wave, tensors.part(both, results, size, (long) wave.kept() * sequences), true);
                before = tensors.part(both, results, size, sequences);
                outs.add(tensors.part(both, 0, op.valueSize(), op.heads(), wave.count(), sequences));
            }
            return tensors.concat(outs, 2);
        });
    }

    private Tensor deltaNet(CacheOp.Recurrence op, Wave wave, Tensor state, long[] shape) {
        // The program has made the queries shorter than the keys, by the factor that ggml applies itself.
        float length = graph.read(op.keys()).number(Fn.SCALE_BIAS, 1);
        Tensor strengths = graph.read(op.strengths()).operand(Fn.SIGMOID, 0);
        return tensors.make(
                Fn.GATED_DELTA_NET,
                GgmlType.F32,
                shape,
                keyHeads(op, wave, op.queries(), length),
                keyHeads(op, wave, op.keys(), length),
                inPlace(wave, graph.read(op.values()), op.valueSize()),
                logDecays(op, wave),
                tensors.apply(Fn.SIGMOID, of(wave, strengths, 1)),
                state,
                wave.kept());
    }

    /** Norms the heads of this wave again. ggml gives value head h the key head h mod their number. */
    private Tensor keyHeads(CacheOp.Recurrence op, Wave wave, Slot slot, float length) {
        Tensor normed = graph.read(slot).operand(Fn.SCALE_BIAS, 0);
        Tensor raw = inPlace(wave, normed.operand(Fn.RMS_NORM, 0), op.keySize());
        Tensor heads = tensors.linear(tensors.apply(Fn.RMS_NORM, raw, normed.number(Fn.RMS_NORM, 1)), length, 0);
        if (!op.grouped() || op.keyHeads() == op.heads()) {
            return heads;
        }
        long each = (long) op.heads() / op.keyHeads() * op.keySize();
        return tensors.reshape(
                tensors.repeat(heads, each, op.keyHeads(), wave.count(), wave.sequences()),
                op.keySize(),
                op.heads(),
                wave.count(),
                wave.sequences());
    }

    private Tensor logDecays(CacheOp.Recurrence op, Wave wave) {
        Tensor all = graph.read(op.decays()).operand(Fn.EXP, 0);
        if (op.decaysOfHead() > 1) {
            return of(wave, all, op.decaysOfHead());
        }
        Tensor steps = all.operand(Fn.MUL, 0).operand(Fn.SOFTPLUS, 0);
        Tensor raw = tensors.reshape(of(wave, steps.operand(Fn.ADD, 0), 1), op.heads(), wave.count(), wave.sequences());
        Tensor own = tensors.apply(Fn.SOFTPLUS, tensors.apply(Fn.ADD, raw, steps.operand(Fn.ADD, 1)));
        return tensors.reshape(
                tensors.apply(Fn.MUL, own, all.operand(Fn.MUL, 1)), 1, op.heads(), wave.count(), wave.sequences());
    }

    private Tensor mamba(CacheOp.Recurrence op, Wave wave, Tensor state, long[] shape) {
        Tensor steps = of(wave, graph.read(op.strengths()).operand(Fn.SOFTPLUS, 0), 1);
        Tensor rates = graph.read(op.decays()).operand(Fn.EXP, 0).operand(Fn.MUL, 1);
        return tensors.make(
                Fn.SSM_SCAN,
                GgmlType.F32,
                shape,
                state,
                of(wave, graph.read(op.values()), op.valueSize()),
                tensors.reshape(steps, op.heads(), wave.count(), wave.sequences()),
                tensors.reshape(rates, 1, op.heads()),
                of(wave, graph.read(op.keys()), op.keySize()),
                of(wave, graph.read(op.queries()), op.keySize()),
                graph.inputs.integers(
                        List.of("in order", wave.sequences()), GgmlType.I32, wave.sequences(), (_, i) -> i),
                wave.kept());
    }
}
