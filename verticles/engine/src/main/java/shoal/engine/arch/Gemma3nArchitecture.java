package shoal.engine.arch;

import java.util.stream.IntStream;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/**
 * Gemma 3n: Gemma 4's E2B with AltUp (Baykal et al. 2023). A layer computes one of four streams, and predicts and corrects all. The
 * constants are those of both published models, which llama.cpp assumes too.
 */
final class Gemma3nArchitecture implements Architecture {
    private static final int STREAMS = 4;
    private static final int KV_OWNERS = 20;
    private static final int SPARSE_LAYERS = 10;
    private static final int LAUREL_RANK = 64;
    private static final PerLayerEmbedding PER_LAYER = new PerLayerEmbedding(256);

    /** The 95th percentile of the normal distribution. */
    private static final double CUT_OFF = 1.6448533535;

    @Override
    public String name() {
        return "gemma3n";
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        return PER_LAYER
                .carry(
                        GemmaAttention.keep(
                                new ModelLayout.Builder(config), config, keys, Math.min(config.layers(), KV_OWNERS)),
                        config)
                .streams(STREAMS)
                .build();
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        int hidden = config.hidden();
        stage.embed((float) Math.sqrt(hidden));
        if (stage.isFirst()) {
            PER_LAYER.embed(stage, stage.columns("active", stage.x, 0, hidden));
            projectOthers(stage, "altup_proj", stage.x);
        }
        var attention = new GemmaAttention(stage, contextLength, null);
        for (Layer layer : stage.layers()) {
            Slot byTarget = coefficients(
                    layer, "altup_predict_coef", layer.columns("active", layer.x, 0, hidden), STREAMS * STREAMS);
            Slot bySource = layer.gather(
                    "transposed",
                    STREAMS,
                    IntStream.range(0, STREAMS)
                            .mapToObj(target -> new RowOp.Columns(byTarget, target * STREAMS, 1, 1))
                            .toArray(RowOp.Columns[]::new));
            layer.addTo(layer.x, layer.mix("mixed", layer.x, bySource));
            Slot active = layer.columns("active", layer.x, 0, hidden);
            layer.read(layer.normed("attn_norm", active));
            attention.attend(layer);
            Slot laurel = layer.linear("laurel_r", layer.linear("laurel_l", layer.input(), LAUREL_RANK), hidden);
            layer.addTo(layer.normRuns("laurel_post_norm", laurel, hidden), layer.input());
            layer.scale(layer.addTo(layer.addTo(active, layer.delta), laurel), Math.sqrt(0.5));
            feedForward(layer, layer.normed("ffn_norm", active));
            correct(layer, layer.addTo(active, layer.delta));
        }
        stage.head((head, x) ->
                head.normed("output_norm", head.meanOfStreams(projectOthers(head, "altup_unembd_proj", x))));
        stage.capLogits(30f);
        return stage.build();
    }

    /** Projects all streams but the first, and gives them its length. */
    private static Slot projectOthers(Scope scope, String name, Slot streams) {
        int hidden = scope.config.hidden();
        Slot first = scope.columns("active", streams, 0, hidden);
        Slot others = scope.perHead(
                name, scope.columns("others", streams, hidden, (STREAMS - 1) * hidden), STREAMS - 1, hidden);
        scope.add(new Op.RmsNormRuns(others, Scope.filled(hidden, 1 / Math.sqrt(hidden)), Float.MIN_NORMAL));
        Slot length = scope.apply(scope.dots(scope.join("squares", first), first, 1), RowOp.Function.SIGNED_ROOT, 0, 0);
        return scope.join(streams.name(), first, scope.multiply(others, length));
    }

    private static Slot coefficients(Layer layer, String name, Slot state, int count) {
        Slot routed = layer.linear(
                "altup_router", layer.scale(layer.normed("altup_router_norm", state), 1.0 / state.width()), STREAMS);
        layer.add(new Op.SoftCap(routed, 1f));
        return layer.linear(name, routed, count);
    }

    private static void feedForward(Layer layer, Slot in) {
        int width = layer.denseWidth();
        double usual = layer.index() < SPARSE_LAYERS ? CUT_OFF : 0;
        if (layer.metadata.has("activation_sparsity_scale")
                && Math.abs(layer.metadata.positiveOfLayer("activation_sparsity_scale", layer.index(), 0) - usual)
                        > 1e-4) {
            throw new MalformedException(layer.metadata.name("activation_sparsity_scale") + " differs in layer "
                    + layer.index() + " from that of E2B and E4B, which are supported");
        }
        Slot gate = layer.linear("ffn_gate", in, width);
        Slot up = layer.linear("ffn_up", in, width);
        if (layer.index() < SPARSE_LAYERS) {
            // Only what exceeds the cut-off passes. The mean of value times z-score is the standard deviation.
            // Google takes that of a population, which is 0.006 % less: too little to give up the bits of Shoal 0.5.
            Slot scores = layer.slot("z-scores", width);
            layer.add(new Op.LayerNorm(gate, Scope.filled(width, 1), null, Float.MIN_NORMAL, scores));
            Slot deviation = layer.scale(layer.dots(gate, scores, 1), 1.0 / width);
            layer.apply(scores, RowOp.Function.LINEAR, 1, (float) (-CUT_OFF * Math.sqrt(width / (width - 1.0))));
            gate = layer.multiply(layer.apply(scores, RowOp.Function.CLAMP, 0, Float.POSITIVE_INFINITY), deviation);
        }
        layer.linear("ffn_down", layer.gate(gate, up, Op.Gating.GELU), layer.delta);
        layer.normDelta("post_ffw_norm");
    }

    private static void correct(Layer layer, Slot computed) {
        int hidden = computed.width();
        Slot shares =
                layer.apply(coefficients(layer, "altup_correct_coef", computed, STREAMS), RowOp.Function.LINEAR, 1, 1);
        Slot error = layer.addTo(computed, layer.scale(layer.columns("predicted", layer.x, 0, hidden), -1));
        layer.addTo(layer.x, layer.mix("mixed", error, shares));
        Slot first = layer.columns("active", layer.x, 0, hidden);
        layer.add(new RowOp.Affine(first, layer.vector("altup_correct_scale", hidden), null));
        PER_LAYER.project(layer, first);
        Slot forOthers = layer.gather("mixed", STREAMS, RowOp.Columns.all(layer.delta));
        layer.add(new RowOp.Affine(forOthers, new float[] {0, 1, 1, 1}, null));
        layer.addTo(layer.x, forOthers);
    }
}
