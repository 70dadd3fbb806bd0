package shoal.engine.arch;

import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ExpertLimit;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.model.Corrections;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;

/** The feed-forward blocks of mixtures of experts. They read a layer's input and write its delta. */
final class Experts {

    private static final int MAX_GROUPS = 64;

    private Experts() {}

    /** Chooses by softmax; with biases where the file has them. */
    static void bySoftmax(Layer layer, Op.Gating gating, boolean normalise) {
        ModelConfig config = layer.config;
        float[] downScales = layer.scales("ffn_down_exps", count(config));
        if (layer.has("ffn_gate_up_exps") || downScales != null) {
            var rule = new Routing(Routing.Score.SOFTMAX, null, 1, 1, null, normalise, 1f, downScales);
            run(layer, layer.input(), route(layer, layer.input(), rule), gating, ExpertLimit.NONE, layer.delta);
            return;
        }
        int experts = count(config);
        layer.add(new Op.Experts(
                layer.input(),
                new Op.Linear(
                        layer.weights.matrix(layer.tensor("ffn_gate_inp.weight"), experts, config.hidden()),
                        layer.weights.optionalVector(layer.tensor("ffn_gate_inp.bias"), experts)),
                biased(layer, "ffn_gate_exps", config.feedForward(), config.hidden()),
                biased(layer, "ffn_up_exps", config.feedForward(), config.hidden()),
                biased(layer, "ffn_down_exps", config.hidden(), config.feedForward()),
                gating,
                experts,
                config.expertsUsed(),
                normalise,
                layer.delta));
    }

    /**
     * Builds DeepSeek V3's scheme: dense layers first, then routed and shared experts. The defaults hold where a file
     * has no key.
     */
    static void afterDenseLayers(Layer layer, Routing.Score score, boolean normalise) {
        if (layer.index() < layer.metadata.bounded("leading_dense_block_count", 0, 0, LayerRange.MAX_LAYERS)) {
            layer.gated(Op.Gating.SILU);
            return;
        }
        run(
                layer,
                layer.input(),
                route(layer, layer.input(), rule(layer, score, normalise)),
                Op.Gating.SILU,
                ExpertLimit.NONE,
                layer.delta);
        addShared(layer, sharedWidth(layer));
    }

    static int sharedWidth(Layer layer) {
        int counted = layer.config.feedForward() * layer.metadata.bounded("expert_shared_count", 0, 0, 64);
        // The converter rounds Flint's count, and guesses ERNIE's width, so the matrix decides where the keys differ.
        int stated =
                layer.metadata.bounded("expert_shared_feed_forward_length", counted, 0, ModelConfig.MAX_FEED_FORWARD);
        TensorInfo up = layer.weights.header().tensor(layer.tensor("ffn_up_shexp.weight"));
        return up != null && up.elementCount() == (long) stated * layer.config.hidden() ? stated : counted;
    }

    /** Adds an expert that every token goes through, unless its width is 0. */
    static void addShared(Layer layer, int width) {
        if (width > 0) {
            layer.addTo(layer.delta, shared(layer, width));
        }
    }

    /** Adds Qwen's shared expert, which is weighted by the sigmoid of one row times the input. */
    static void addGatedShared(Layer layer) {
        int stated = layer.metadata.bounded("expert_shared_feed_forward_length", 0, 0, ModelConfig.MAX_FEED_FORWARD);
        Slot out = shared(layer, stated > 0 ? stated : layer.denseWidth());
        layer.add(new Op.AddGated(out, layer.linear("ffn_gate_inp_shexp", layer.input(), 1), layer.delta));
    }

    private static Slot shared(Layer layer, int width) {
        return layer.gated("_shexp", Op.Gating.SILU, width, layer.slot("shared out", layer.config.hidden()));
    }

    /** The routing that the file's keys and tensors describe. */
    static Routing rule(Layer layer, Routing.Score usual, boolean normalise) {
        MetadataKeys keys = layer.metadata;
        ModelConfig config = layer.config;
        int experts = count(config);
        int function = keys.bounded("expert_gating_func", 0, 0, Integer.MAX_VALUE);
        Routing.Score score = switch (function) {
            case 0 -> usual;
            case 1 -> Routing.Score.SOFTMAX;
            case 2 -> Routing.Score.SIGMOID;
            case 4 -> Routing.Score.ROOT_OF_SOFTPLUS;
            default ->
                throw new MalformedException(
                        keys.name("expert_gating_func") + " is " + function + ", supported are 1, 2 and 4");
        };
        boolean grouped = keys.bounded("expert_group_count", 1, 0, Math.clamp(experts / 2, 1, MAX_GROUPS)) > 1;
        Corrections corrections = layer.weights.corrections();
        int groups = grouped ? keys.divisor("expert_group_count", experts) : Math.max(1, corrections.expertGroups());
        int groupsUsed = grouped
                ? keys.bounded(
                        "expert_group_used_count", null, Math.ceilDiv(config.expertsUsed(), experts / groups), groups)
                : Math.max(1, corrections.expertGroupsUsed());
        boolean hashed = layer.index() < hashLayers(keys);
        float[] bias = hashed ? null : layer.weights.optionalVector(layer.tensor("exp_probs_b.bias"), experts);
        if (bias == null && groups > 1 && score == Routing.Score.SOFTMAX && !corrections.groupsByBest()) {
            bias = new float[experts]; // With a bias, groups count by their best two.
        }
        return new Routing(
                score,
                bias,
                groups,
                groupsUsed,
                hashed
                        ? layer.weights.indices(
                                layer.tensor("ffn_gate_tid2eid.weight"),
                                config.vocabulary(),
                                config.expertsUsed(),
                                experts)
                        : null,
                keys.flag("expert_weights_norm", normalise),
                keys.positiveUnlessZero("expert_weights_scale", 1f),
                layer.scales("ffn_down_exps", experts));
    }

    /** How many first layers choose by the token's id. */
    static int hashLayers(MetadataKeys keys) {
        return keys.header().intValue("deepseek4.hash_layer_count", 0);
    }

    /** Returns the choices. */
    static Slot route(Layer layer, Slot in, Routing rule) {
        Slot logits = layer.linear("ffn_gate_inp", in, count(layer.config));
        Slot choices = layer.slot("choices", 2 * layer.config.expertsUsed());
        layer.add(new RowOp.Route(logits, rule, rule.table() == null ? null : layer.stage.ids(), choices));
        return choices;
    }

    /** Adds a {@link ProductOp.Mixture}. */
    static Slot run(Layer layer, Slot in, Slot choices, Op.@Nullable Gating gating, ExpertLimit limit, Slot out) {
        layer.add(mixture(layer, in, choices, gating, limit, 1, out));
        return out;
    }

    /** @param upFactor multiplies the ups' products before they are limited */
    static ProductOp.Mixture mixture(
            Layer layer,
            Slot in,
            Slot choices,
            Op.@Nullable Gating gating,
            ExpertLimit limit,
            float upFactor,
            Slot out) {
        int width = layer.config.feedForward();
        boolean fused = gating != null && layer.has("ffn_gate_up_exps");
        int experts = layer.config.experts();
        boolean isScaledWhole = layer.weights.has(layer.tensor("ffn_gate_up_exps.scale"));
        float[] upScales = layer.scales(isScaledWhole ? "ffn_gate_up_exps" : "ffn_up_exps", experts, upFactor);
        return new ProductOp.Mixture(
                in,
                choices,
                gating == null || fused ? null : stacked(layer, "ffn_gate_exps", width, in.width()),
                fused
                        ? stacked(layer, "ffn_gate_up_exps", 2 * width, in.width())
                        : stacked(layer, "ffn_up_exps", width, in.width()),
                stacked(layer, "ffn_down_exps", out.width(), width),
                gating,
                limit,
                out,
                layer.scales(isScaledWhole ? "ffn_gate_up_exps" : "ffn_gate_exps", experts),
                upScales);
    }

    private static int count(ModelConfig config) {
        if (config.experts() == 0) {
            throw new MalformedException(
                    config.architecture() + ".expert_count is 0, allowed 1.." + ModelConfig.MAX_EXPERTS);
        }
        return config.experts();
    }

    private static PreparedWeights stacked(Layer layer, String name, int rows, int columns) {
        return layer.stage.stacks.computeIfAbsent(
                layer.tensor(name + ".weight"),
                tensor -> layer.weights.stackedMatrix(tensor, layer.config.experts(), rows, columns));
    }

    private static Op.Linear biased(Layer layer, String name, int rows, int columns) {
        return new Op.Linear(
                stacked(layer, name, rows, columns),
                layer.weights.optionalStackedVector(layer.tensor(name + ".bias"), layer.config.experts(), rows));
    }
}
