package shoal.codec.wire;

import java.util.Locale;

/** The features that came after the {@link Feature}s of Shoal 0.5. A hello announces all of them, in the same list. */
public enum ProtocolExtension {
    /** The sender takes the messages about KV caches from number 64 on. */
    KV,

    /** The sender names each type of KV cache in the order of its KV backups, and expects the same. */
    ARITHMETIC,
    /** The sender's coordinators answer for each name of their weights, with the preset and the projector that a job brings. */
    VARIANTS,
    /** The sender takes {@code WAITING}, with a percent as its message, while a node encodes its picture. */
    PICTURE_PROGRESS;

    public String text() {
        return name().toLowerCase(Locale.ROOT);
    }
}
