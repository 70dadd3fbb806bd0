package shoal.engine.generate;

import shoal.bridge.kernel.CacheType;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.Tokenizers;
import shoal.core.draft.DraftPolicy;
import shoal.core.scheduling.SnapshotPlan;
import shoal.engine.arch.Architectures;
import shoal.engine.model.StageMemory;

/** What a model's header says about it as the sibling of a larger one, for which it would draft. */
public final class DraftModels {
    private DraftModels() {}

    /** Whether the model with this header generates text in that vocabulary. */
    public static boolean speaks(Gguf header, Tokenizer large) {
        try {
            Architectures.requireGenerator(header);
            // Most models differ here already, before a tokenizer is built.
            if (Math.abs(Architectures.config(header).vocabulary() - large.size()) > ModelDrafter.MAX_SIZE_DIFFERENCE) {
                return false;
            }
            ModelDrafter.requireSame(Tokenizers.of(header), large);
            return true;
        } catch (MalformedException | IllegalArgumentException another) {
            return false;
        }
    }

    /** The weights of a draft model, and its contexts for so many answers. */
    public static long memoryBytes(Gguf header, CacheType cache, int answers) {
        StageMemory memory =
                Architectures.memory(header, Architectures.config(header).allLayers(), cache);
        return memory.weightsBytes()
                + answers
                        * (memory.cacheBytesPerToken() * DraftPolicy.MODEL_WINDOW
                                + memory.snapshotBytes() * (1 + SnapshotPlan.MOST + SnapshotPlan.MOST_DRAFTED));
    }
}
