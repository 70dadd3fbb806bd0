package shoal.engine.arch;

import java.util.HashSet;
import java.util.Set;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.Pooling;
import shoal.engine.model.Weights;

/** Ends the program of an embedding model or a reranker: pooling, then dense layers and a classifier where the file has them. */
final class PooledHead {
    private static final String CLASSIFIER_NORM = "cls.norm";

    private final StageProgram.Builder program;
    private final MetadataKeys keys;
    private final Weights weights;
    private final Pooling pooling;
    private final Set<String> used = new HashSet<>();

    PooledHead(StageProgram.Builder program, Weights weights, Pooling pooling) {
        this.program = program;
        this.weights = weights;
        this.pooling = pooling;
        keys = MetadataKeys.of(weights.header());
    }

    /** Appends the head to the final states of all tokens, and returns the slot of its result. */
    Slot append(Slot states) {
        if (pooling.kind() == Pooling.Kind.MEAN) {
            program.add(new Op.Pool(states, Integer.MAX_VALUE));
        } else if (pooling.kind() == Pooling.Kind.CLS || (pooling.ranks() && !pooling.causal())) {
            program.add(new Op.Pool(states, ranksByMean() ? Integer.MAX_VALUE : 1));
        }
        Slot result = program.slot("pooled", states.width());
        program.addHead(new Op.SelectRows(states, result));
        for (int i = 0; i < pooling.projections().size(); i++) {
            result = linear(
                    "dense_" + (Pooling.FIRST_DENSE + i),
                    result,
                    pooling.projections().get(i));
        }
        if (pooling.ranks()) {
            if (weights.has("cls.weight")) {
                result = linear("cls", result, result.width());
                result = activate(result);
            }
            result = linear("cls.output", result, pooling.width());
        }
        requireAllUsed();
        return result;
    }

    /** ModernBERT's classifier has a norm, and takes the mean unless the file says otherwise. */
    private boolean ranksByMean() {
        int usual = (weights.has(CLASSIFIER_NORM + ".weight") ? Pooling.Kind.MEAN : Pooling.Kind.CLS).number();
        return pooling.ranks()
                && keys.bounded("classifier.pooling_type", usual, Pooling.Kind.MEAN.number(), Pooling.Kind.CLS.number())
                        == Pooling.Kind.MEAN.number();
    }

    private Slot activate(Slot values) {
        if (!weights.has(CLASSIFIER_NORM + ".weight")) {
            program.addHead(new Op.SoftCap(values, 1f)); // A cap of 1 is tanh.
            return values;
        }
        Slot out = program.slot(CLASSIFIER_NORM, values.width());
        used.add(CLASSIFIER_NORM + ".weight");
        program.addHead(ModernBertArchitecture.activation(keys, "classifier.activation", values));
        program.addHead(new Op.LayerNorm(
                values,
                weights.vector(CLASSIFIER_NORM + ".weight", out.width()),
                weights.optionalVector(CLASSIFIER_NORM + ".bias", out.width()),
                keys.positive("attention.layer_norm_epsilon", null),
                out));
        return out;
    }

    private Slot linear(String name, Slot in, int width) {
        Slot out = program.slot(name, width);
        used.add(name + ".weight");
        program.addHead(new Op.MatMul(
                weights.matrix(name + ".weight", width, in.width()),
                weights.optionalVector(name + ".bias", width),
                in,
                out));
        return out;
    }

    /** Skipping such a matrix would give plausible but wrong vectors. */
    private void requireAllUsed() {
        for (TensorInfo tensor : weights.header().tensors()) {
            if (tensor.name().matches("(dense.*|cls\\..+)\\.weight") && !used.contains(tensor.name())) {
                throw new MalformedException("the metadata does not say how tensor " + tensor.name()
                        + " is used after pooling; use another release, or convert the model anew");
            }
        }
    }
}
