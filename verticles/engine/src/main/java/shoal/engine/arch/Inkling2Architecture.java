package shoal.engine.arch;

import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.ExpertLimit;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerLoop;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/**
 * Inkling 2, text. Each block reads an {@link AttentionResiduals attention over the earlier layers' sums}, and its result passes a short
 * convolution. Mini runs its middle layers several times. Each pass has a cache of its own, and is gated by messages from the one before.
 */
record Inkling2Architecture(String name) implements Architecture {
    @Override
    public ModelConfig config(Gguf header) {
        return ModelConfig.readWithOwnHeads(header);
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        var layout = new ModelLayout.Builder(config);
        AttentionResiduals.carry(layout, config, keys);
        for (Visit visit : visits(keys, config.allLayers())) {
            InklingAttention.read(config, keys, visit.layer).keep(layout, visit);
            for (String convolution : List.of("attn_post_conv", "ffn_post_conv")) {
                layout.keep(
                        visit.nameOf(convolution), CachePart.state(visit.owner, (taps(keys) - 1L) * config.hidden()));
            }
        }
        return layout.build();
    }

    /**
     * One pass of a token through one layer.
     *
     * @param owner the layer that its operations and its cache count with. For later passes that is the last of the loop
     */
    record Visit(int layer, int pass, int owner) {
        String nameOf(String part) {
            return pass == 0 ? part : part + " of layer " + layer + " in pass " + pass;
        }

        int part(StageBlocks stage, String name) {
            return new Layer(stage, owner).part(nameOf(name));
        }
    }

    private static List<Visit> visits(MetadataKeys keys, LayerRange range) {
        LayerLoop loop = LayerLoop.of(keys.header());
        LayerLoop.requireWhole(keys.header(), range);
        int block = AttentionResiduals.blockSize(keys);
        if (loop != null && (loop.layers().first() % block != 0 || loop.layers().count() % block != 0)) {
            throw new MalformedException("the loop over layers " + loop.layers() + " is no run of blocks of " + block);
        }
        var visits = new ArrayList<Visit>();
        for (int layer = range.first(); layer <= range.last(); layer++) {
            visits.add(new Visit(layer, 0, layer));
            for (int pass = 1; loop != null && layer == loop.layers().last() && pass < loop.passes(); pass++) {
                for (int again = loop.layers().first(); again <= layer; again++) {
                    visits.add(new Visit(again, pass, layer));
                }
            }
        }
        return visits;
    }

    static int taps(MetadataKeys keys) {
        return keys.bounded("shortconv.l_cache", null, 2, RecurrentBlock.MAX_TAPS);
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        stage.embed();
        if (stage.isFirst()) {
            stage.normRuns("token_embd_norm", stage.x, config.hidden());
        }
        var residuals = new AttentionResiduals(stage);
        var messages = new LoopMessages(stage, residuals);
        Iterator<Layer> firstPass = stage.layers().iterator();
        for (Visit visit : visits(stage.metadata, range)) {
            Layer layer = visit.pass == 0 ? firstPass.next() : new Layer(stage, visit.layer);
            messages.begin(layer, visit);
            attend(layer, visit, residuals, messages);
            layer.read(messages.gate(
                    layer, LoopMessages.Input.FFN, residuals.read(layer, "ffn_res_query", 1, 0, visit.layer + 1)));
            layer.read(layer.normed("ffn_norm", layer.input()));
            route(layer);
            layer.addTo(layer.x, convolve(layer, visit, "ffn_post_conv", layer.delta));
        }
        if (stage.isLast()) {
            stage.gather(
                    stage.x.name(),
                    1,
                    RowOp.Columns.all(residuals.read(stage, "output_res_query", 1, 0, config.layers())));
        }
        stage.head();
        stage.capLogits(stage.metadata.positiveUnlessZero("final_logit_softcapping", 0f));
        return stage.build();
    }

    /** A layer without a window reads and normalises the input of its queries, of its keys and of its values apart. */
    private static void attend(Layer layer, Visit visit, AttentionResiduals residuals, LoopMessages messages) {
        var attention = InklingAttention.read(layer.config, layer.metadata, visit.layer);
        boolean isApart = attention.window() == 0;
        var inputs = new ArrayList<Slot>();
        Slot mixed = layer.x;
        for (LoopMessages.Input input : List.of(LoopMessages.Input.Q, LoopMessages.Input.K, LoopMessages.Input.V)) {
            if (visit.layer > 0 && (isApart || inputs.isEmpty())) {
                mixed = residuals.read(layer, "attn_res_query", isApart ? 3 : 1, input.ordinal(), visit.layer);
            }
            Slot normed = layer.slot("input of " + input, layer.config.hidden());
            layer.stage.norm.add(
                    layer,
                    isApart ? "attn_" + input + "_inp_norm" : "attn_norm",
                    messages.gate(layer, input, mixed),
                    normed);
            inputs.add(normed);
        }
        attention.attend(layer, visit, inputs);
        residuals.add(layer, convolve(layer, visit, "attn_post_conv", layer.delta));
    }

    /** The input and its convolution, scaled as a sum of that many terms. */
    static Slot convolve(Layer layer, Visit visit, String name, Slot in) {
        Slot sum = layer.addTo(layer.convolve(name, visit.part(layer.stage, name), in, 1), in);
        return layer.scale(sum, 1 / Math.sqrt(taps(layer.metadata) + 1));
    }

    /** The kernels know one soft cap, so the ups are scaled to the gates' cap, and the result is scaled back. */
    private static void route(Layer layer) {
        float gateCap = layer.metadata.positive("activation.situ_beta", null);
        float upCap = layer.metadata.positive("activation.situ_linear_beta", null);
        Slot choices = Experts.route(layer, layer.input(), Experts.rule(layer, Routing.Score.SIGMOID, true));
        layer.add(Experts.mixture(
                layer,
                layer.input(),
                choices,
                Op.Gating.SILU,
                new ExpertLimit.SoftCap(gateCap),
                gateCap / upCap,
                layer.delta));
        layer.scaleDelta(upCap / gateCap);
    }
}
