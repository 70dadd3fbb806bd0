package shoal.engine.generate;

import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.engine.sampling.TokenHistory;

/** Drafts as {@link PromptLookup} does, and with a draft model once there is one. */
public interface SiblingDrafter extends Drafter {
    /** Is asked before each step. Returns null while there is none. */
    @Nullable ModelDrafter model();

    @Override
    default int[] draft(TokenHistory history, int most) {
        return Objects.<Drafter>requireNonNullElseGet(model(), PromptLookup::new)
                .draft(history, most);
    }
}
