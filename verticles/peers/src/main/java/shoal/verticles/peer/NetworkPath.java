package shoal.verticles.peer;

import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;

/**
 * The path that this side's packets take to a peer at present.
 *
 * @param relay the relay that passes them on, as it was named; null on a direct way
 * @param tcp whether they leave this machine over TCP
 * @param why a short sentence for the user
 */
public record NetworkPath(@Nullable Endpoint relay, boolean tcp, String why) {
    /** Why a link is relayed in its first seconds, which is no trouble. */
    public static final String SEARCHING = "a direct path is being looked for";

    public boolean isDirect() {
        return relay == null;
    }

    /** For example {@code direct} or {@code relay 203.0.113.1:51820 over TCP}. */
    @Override
    public String toString() {
        return (relay == null ? "direct" : "relay " + relay) + (tcp ? " over TCP" : "");
    }
}
