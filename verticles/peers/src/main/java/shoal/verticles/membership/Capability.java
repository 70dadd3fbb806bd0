package shoal.verticles.membership;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * What a release can do, where that must be known of a member that is off. A connected peer tells all else by itself, in the {@link
 * shoal.codec.wire.Feature}s of its hello and the {@link shoal.codec.command.Abilities} of its node.
 */
public enum Capability {
    /** It follows the acts of administrators. An earlier one takes the roster from the owner alone. */
    ADMINISTRATORS(4),
    /** It computes and coordinates with an int8 KV cache. An earlier one would change the bits of an answer that it took over. */
    INT8_CACHE(6),
    /** It answers the challenge by which a page checks a member before it turns there. */
    PAGE_CHALLENGE(7);

    private static final Pattern RELEASE = Pattern.compile("0\\.(\\d{1,4})\\b");

    /** 6 for Shoal 0.6. */
    private final int since;

    Capability(int since) {
        this.since = since;
    }

    /** False for a version that is unknown. */
    boolean isLackedBy(String version) {
        Matcher release = RELEASE.matcher(version);
        return release.lookingAt() && Integer.parseInt(release.group(1)) < since;
    }
}
