package shoal.verticles.coordinator.model;

import org.jspecify.annotations.Nullable;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Overlays;

/**
 * The source of a coordinator's model, as far as its machine knows it. What is null is looked for at the bootstraps, as the profile says.
 *
 * @param rosterBytes the size of the models in a member's roster; 0 for any other coordinator
 * @param source what the model was pulled or named as; null where only its file has a name
 */
public record ModelOrigin(
        @Nullable FileEntry weights,
        @Nullable FileEntry projector,
        long rosterBytes,
        @Nullable String source,
        Overlays overlays) {

    public static final ModelOrigin BOOTSTRAP = new ModelOrigin(null, null, 0, null, Overlays.NONE);
}
