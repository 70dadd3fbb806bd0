package shoal.engine.vision;

import java.util.Locale;
import org.jspecify.annotations.Nullable;
import shoal.codec.gguf.Gguf;
import shoal.engine.model.PictureRow;

/** The projectors that run, and how their text models take a picture. */
public enum ProjectorKind {
    QWEN3VL_MERGER("<|vision_start|>", "<|vision_end|>"),
    GEMMA4V("<|image>", "<image|>"),
    IDEFICS3("<fake_token_around_image>", "<fake_token_around_image>"),
    /** Of Gemma 4 12B. It has no layers, and its model takes it as {@link #GEMMA4V}. */
    GEMMA4UV("<|image>", "<image|>");

    /** The tokens before and after a picture. */
    final String begin;

    final String end;

    ProjectorKind(String begin, String end) {
        this.begin = begin;
        this.end = end;
    }

    /** Null for a family that cannot see. */
    static @Nullable ProjectorKind forModel(Gguf model) {
        return switch (model.architecture()) {
            case "qwen3vl", "qwen3vlmoe", "qwen35", "qwen35moe" -> QWEN3VL_MERGER;
            case "gemma4" -> GEMMA4V;
            default -> PictureRow.isIdefics(model) ? IDEFICS3 : null;
        };
    }

    /** As in the file's {@code projector_type}. */
    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT);
    }
}
