package shoal.bench.nat;

import java.util.Locale;

/** The kinds of router in the lab. */
enum Router {
    /** It keeps one outer port for all peers, and admits any sender. */
    OPEN,
    /** It keeps one outer port, and lets in only the addresses that were written to. */
    PORT,
    /** As {@link #PORT}, but a stranger's packet leaves an entry that takes the port away. */
    CARELESS,
    /** It takes a random port for each peer. */
    SYMMETRIC,
    /** It drops all UDP. */
    SHUT;

    static Router of(String text) {
        for (Router each : values()) {
            if (each.toString().equals(text)) {
                return each;
            }
        }
        throw new IllegalArgumentException(
                "--routers has '" + text + "', allowed are open, port, careless, symmetric and shut.");
    }

    /** Whether one socket on each side can find a direct path. */
    boolean allowsDirectPathTo(Router other) {
        return this != SHUT
                && other != SHUT
                && (this == OPEN || other == OPEN || this != SYMMETRIC && other != SYMMETRIC);
    }

    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT);
    }
}
