package shoal.engine.vision;

import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;

/**
 * What a text model expects of its projector.
 *
 * @param kind null if its family cannot see
 * @param vectorWidth values for each token of a picture, deepstack vectors included
 * @param bidirectional whether a picture's tokens attend to its later ones too
 */
public record PictureInput(String architecture, @Nullable ProjectorKind kind, int vectorWidth, boolean bidirectional) {
    public static PictureInput of(Gguf model) {
        String family = model.architecture();
        ProjectorKind kind = ProjectorKind.forModel(model);
        return new PictureInput(
                family,
                kind,
                model.intValue(family + ".embedding_length", 0)
                        * (1 + model.intValue(family + ".n_deepstack_layers", 0)),
                // E2B and E4B, which have the per-layer inputs, were trained with causal attention.
                kind == ProjectorKind.GEMMA4V && model.intValue(family + ".embedding_length_per_layer_input", 0) == 0);
    }

    /** Why a picture is refused while there is no projector. @param remedy how this command is given one */
    public String whyBlind(String remedy) {
        return kind == null
                ? "Shoal gives no pictures to a " + architecture + " model; use Qwen3-VL, Qwen 3.5, Gemma 4 or SmolVLM"
                : "the model needs its projector (mmproj) to see pictures; " + remedy;
    }

    /** @throws MalformedException if the projector belongs to another model */
    public void require(ProjectorConfig projector) {
        if (kind == null) {
            throw new MalformedException(whyBlind(""));
        }
        if (!projector.kind().begin.equals(kind.begin) || projector.vectorWidth() != vectorWidth) {
            throw new MalformedException("it is the projector of another model (" + projector.kind() + " with "
                    + projector.vectorWidth() + " values a token, where this one needs " + kind + " with " + vectorWidth
                    + "); take the mmproj file from this model's repository");
        }
    }
}
