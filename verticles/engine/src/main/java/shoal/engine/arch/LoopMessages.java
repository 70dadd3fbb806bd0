package shoal.engine.arch;

import java.util.List;
import java.util.Locale;
import java.util.stream.IntStream;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.codec.gguf.LayerLoop;

/** Begins each later pass of Inkling's loop anew, and gates what its layers read by messages: means of the sums of the pass before. */
final class LoopMessages {
    /** In the order of the rows of {@code loop_msg_query}. */
    enum Input {
        Q,
        K,
        V,
        FFN;

        @Override
        public String toString() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    private static final List<String> MATRICES = List.of("down", "forget", "gain");

    private final StageBlocks stage;
    private final AttentionResiduals residuals;

    /** Empty outside of the later passes. */
    private List<Slot> earlier = List.of();

    LoopMessages(StageBlocks stage, AttentionResiduals residuals) {
        this.stage = stage;
        this.residuals = residuals;
    }

    void begin(Layer layer, Inkling2Architecture.Visit visit) {
        if (!(LayerLoop.of(stage.weights.header()) instanceof LayerLoop loop)) {
            // A file may set a loop of varying length to one pass.
            layer.weights.ignore(layer.tensor("loop_msg_query.weight"));
            for (Input input : Input.values()) {
                MATRICES.forEach(matrix -> layer.weights.ignore(layer.tensor(nameOf(input, matrix) + ".weight")));
            }
        } else if (visit.pass() == 0) {
            earlier = List.of();
        } else if (visit.layer() == loop.layers().first()) {
            List<Slot> sums = residuals.sources(visit.layer() + 1, loop.layers().last() + 1);
            earlier = IntStream.range(0, sums.size())
                    .mapToObj(i -> layer.join("earlier pass " + i, sums.get(i)))
                    .toList();
            layer.join(layer.x.name(), residuals.before(visit.layer()));
        }
    }

    private static String nameOf(Input input, String matrix) {
        return "loop_" + input + "_ctrl_" + matrix;
    }

    /** (1 - tanh(forget)) * in + tanh(gain) * message. It leaves {@code in} as it is. */
    Slot gate(Layer layer, Input input, Slot in) {
        if (earlier.isEmpty()) {
            return in;
        }
        int hidden = in.width();
        float[] query = layer.weights.row(
                layer.tensor("loop_msg_query.weight"), Input.values().length, hidden, input.ordinal());
        Slot message = residuals.mix(layer, "message", query, earlier);
        Slot both = layer.normRuns(layer.join("state and message", in, message), hidden);
        Slot narrow = layer.linear(
                nameOf(input, "down"), both, layer.slot("gate's state", layer.metadata.size("loop.gate_rank")));
        Slot forget = layer.linear(nameOf(input, "forget"), narrow, layer.slot("forget", hidden));
        Slot gain = layer.linear(nameOf(input, "gain"), narrow, layer.slot("gain", hidden));
        layer.add(new Op.SoftCap(forget, 1));
        layer.add(new Op.SoftCap(gain, 1));
        return layer.addTo(
                layer.multiply(layer.apply(forget, RowOp.Function.LINEAR, -1, 1), in), layer.multiply(gain, message));
    }
}
