package shoal.verticles.bus;

import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import shoal.codec.wire.ModelPreset;
import shoal.verticles.progress.Progress;

/** A change to the swarm's models that a client asks of its machine. */
public sealed interface ModelChangeRequest {
    String name();

    /**
     * @param isLocal whether the machine's own user asks, who may name any file and any address
     * @param hubToken that user's token for this one pull; empty for the machine's own
     * @param progress is called on any thread, and returns whether the client still listens. The pull goes on without it
     */
    record Pull(String name, boolean isLocal, String hubToken, Predicate<Progress> progress)
            implements ModelChangeRequest {}

    /** @param sourcesOnly whether only the safetensors of its conversion go */
    record Delete(String name, boolean sourcesOnly) implements ModelChangeRequest {}

    /** @param change makes the copy's preset from the original's */
    record Copy(String name, String original, UnaryOperator<ModelPreset> change, OverlayNames overlays)
            implements ModelChangeRequest {}

    /**
     * What a copy gets in place of its original's overlays: a path or an address on the hub, or the empty text to keep one.
     *
     * @param isLocal as in {@link Pull}, like the token
     * @param notes gets what the user should know of them, on any thread
     */
    record OverlayNames(String adapter, String draft, boolean isLocal, String hubToken, Consumer<String> notes) {
        public static final OverlayNames NONE = new OverlayNames("", "", false, "", _ -> {});
    }
}
