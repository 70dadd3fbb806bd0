package shoal.engine.arch;

import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Weights;

/** BERT (MiniLM, E5, bge, cross-encoders): learned positions, token types, and a LayerNorm after each residual sum. */
public final class BertArchitecture implements Architecture {
    /** The key that selects the exact GELU. Files without it get the tanh form, as in llama.cpp. */
    public static final String ERF_GELU = "bert.shoal.erf_gelu";

    @Override
    public String name() {
        return "bert";
    }

    @Override
    public boolean isEncoder() {
        return true;
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        boolean erf = weights.header().booleanValue(ERF_GELU, false);
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.LAYER);
        stage.embedWithTypes(true);
        for (Layer layer : stage.layers()) {
            layer.project();
            layer.attend(Op.Scores.scaled(StageBlocks.usualScale(config)));
            layer.addDeltaAndNorm("attn_output_norm");
            layer.gelu(erf ? Op.ErfGelu::new : Op.Gelu::new);
            layer.addDeltaAndNorm("layer_output_norm");
        }
        stage.pool();
        return stage.build();
    }
}
