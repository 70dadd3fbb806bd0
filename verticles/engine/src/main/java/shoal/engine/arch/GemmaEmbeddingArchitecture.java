package shoal.engine.arch;

import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Weights;

/** EmbeddingGemma: Gemma 3's layers, attending in both directions. */
final class GemmaEmbeddingArchitecture implements Architecture {

    @Override
    public String name() {
        return "gemma-embedding";
    }

    @Override
    public boolean isEncoder() {
        return true;
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        return new Gemma3Architecture().program(config, range, weights, contextLength);
    }
}
