package shoal.verticles.api.http;

import io.vertx.core.http.HttpMethod;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.core.http.HttpServerResponse;
import io.vertx.ext.web.RoutingContext;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.Locale;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.verticles.config.Profile;

/** Decides which requests are allowed: by the Host header, by a web page's origin, and by the key. */
public final class Access {
    /** The scheme is case-insensitive (RFC 9110, section 11.1). */
    private static final Pattern BEARER = Pattern.compile("(?i)bearer ++(.*)");

    private static final Pattern LOOPBACK = Pattern.compile("(?i)(.*\\.)?localhost|127(\\.\\d+){1,3}|\\[?::1]?");

    /** How a container reaches its host's loopback, under Docker and Podman. Nobody can register a name in {@code .internal}. */
    private static final Set<String> CONTAINER_HOSTS =
            Set.of("host.docker.internal", "gateway.docker.internal", "host.containers.internal");

    private final boolean loopback;
    private final Set<String> hosts;
    private final Set<String> origins;
    private final byte @Nullable [] key;

    /** @param key null if any client may ask */
    public Access(Profile.Api settings, @Nullable String key) {
        loopback = settings.isLoopback();
        hosts = settings.allowedHosts();
        origins = settings.allowedOrigins();
        this.key = key == null ? null : key.getBytes(StandardCharsets.UTF_8);
    }

    /** Any web page can point its own host name at loopback (DNS rebinding), but it cannot choose the Host header. */
    public void checkHost(RoutingContext request) {
        var authority = request.request().authority();
        if (loopback && (authority == null || !isOwn(authority.host()))) {
            throw ApiException.of(
                    403,
                    "host_not_allowed",
                    "this server answers to localhost, not to " + authority + "; add that name to api.hosts");
        }
        request.next();
    }

    boolean isOwn(String sent) {
        String host = sent.toLowerCase(Locale.ROOT).replaceFirst("\\.$", "");
        return LOOPBACK.matcher(host).matches()
                || CONTAINER_HOSTS.contains(host)
                || hosts.stream()
                        .anyMatch(own -> own.startsWith("*") ? host.endsWith(own.substring(1)) : host.equals(own));
    }

    /** Answers CORS preflights, which never carry the key. */
    public void checkOrigin(RoutingContext request) {
        HttpServerRequest http = request.request();
        HttpServerResponse response = request.response().putHeader("Vary", "Origin");
        String origin = http.getHeader("Origin");
        boolean allowed = origin != null && (origins.contains("*") || origins.contains(origin));
        if (allowed) {
            response.putHeader("Access-Control-Allow-Origin", origin);
        }
        if (!http.method().equals(HttpMethod.OPTIONS)) {
            request.next();
        } else if (origin != null && !allowed) {
            throw ApiException.of(
                    403, "origin_not_allowed", "pages of " + origin + " may not ask; add it to api.origins");
        } else {
            response.putHeader("Access-Control-Allow-Methods", "GET, HEAD, POST")
                    .putHeader(
                            "Access-Control-Allow-Headers",
                            Objects.requireNonNullElse(
                                    http.getHeader("Access-Control-Request-Headers"), "Authorization, Content-Type"))
                    .putHeader("Access-Control-Allow-Private-Network", "true")
                    .putHeader("Access-Control-Max-Age", "600")
                    .setStatusCode(204)
                    .end();
        }
    }

    void requireKey(HttpServerRequest http) {
        Matcher bearer = BEARER.matcher(Objects.requireNonNullElse(http.getHeader("Authorization"), ""));
        if (key != null && !isKey(bearer.matches() ? bearer.group(1) : null) && !isKey(http.getHeader("X-Api-Key"))) {
            throw ApiException.of(401, "invalid_api_key", "send the key of api.keyFile: Authorization: Bearer KEY");
        }
    }

    private boolean isKey(@Nullable String sent) {
        return sent != null && MessageDigest.isEqual(key, sent.getBytes(StandardCharsets.UTF_8));
    }
}
