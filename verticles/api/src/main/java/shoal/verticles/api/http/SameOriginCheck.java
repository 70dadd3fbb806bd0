package shoal.verticles.api.http;

import io.vertx.core.http.HttpServerRequest;
import java.util.regex.Pattern;
import shoal.verticles.config.Profile;

/** Tells the requests of this machine's own page and of programs from those of foreign pages and of other members. */
public final class SameOriginCheck {
    /** The header of a request that another machine has handed on. */
    public static final String FORWARDED = "Shoal-Door";

    /** No stranger can point one of these at this machine. */
    private static final Pattern OWN_NAME =
            Pattern.compile("(?i)[\\d.]+|[^.]+|.*\\.(localhost|local|internal|home\\.arpa)");

    private SameOriginCheck() {}

    /** A browser's own verdict holds behind a proxy that changes Host too, but browsers send it only to loopback and by HTTPS. */
    static boolean holds(HttpServerRequest http, Profile.Api api) {
        String site = http.getHeader("Sec-Fetch-Site");
        String origin = http.getHeader("Origin");
        var authority = http.authority();
        if (authority == null || http.headers().contains(FORWARDED)) {
            return false;
        }
        if (origin == null) {
            return true;
        }
        // After DNS rebinding a foreign page has this origin, but not the key.
        return (api.keyFile() != null
                        || new OriginPolicy(api).isFromProxy(http)
                        || OWN_NAME.matcher(authority.host()).matches()
                        || new OriginPolicy(api).isOwn(authority.host()))
                && (site != null
                        ? site.equals("same-origin")
                        : origin.replaceFirst("^https?://", "").equalsIgnoreCase(authority.toString()));
    }
}
