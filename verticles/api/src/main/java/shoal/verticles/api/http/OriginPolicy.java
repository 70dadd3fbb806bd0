package shoal.verticles.api.http;

import io.vertx.core.http.HttpMethod;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.core.http.HttpServerResponse;
import io.vertx.core.http.HttpVersion;
import io.vertx.ext.web.RoutingContext;
import java.net.InetAddress;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Pattern;
import shoal.core.people.Secrets;
import shoal.verticles.config.Profile;

/** Decides which requests are allowed: by the Host header, and by a web page's origin. */
public final class OriginPolicy {
    private static final Pattern LOOPBACK = Pattern.compile("(?i)(.*\\.)?localhost|127(\\.\\d+){1,3}|\\[?::1]?");

    /** How a container reaches its host's loopback, under Docker and Podman. Nobody can register a name in {@code .internal}. */
    private static final Set<String> CONTAINER_HOSTS =
            Set.of("host.docker.internal", "gateway.docker.internal", "host.containers.internal");

    private static final List<String> PROXY_HEADERS =
            List.of("Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-IP", "Via");

    private static final String OF_SWARM = "of swarm";

    private final Profile.Api settings;
    private final AllowedOrigins swarm;
    private final boolean loopback;
    private final String apiHost;
    private final Set<String> hosts;
    private final Set<String> origins;

    public OriginPolicy(Profile.Api settings) {
        this(settings, AllowedOrigins.NONE);
    }

    public OriginPolicy(Profile.Api settings, AllowedOrigins swarm) {
        this.settings = settings;
        this.swarm = swarm;
        loopback = settings.isLoopback();
        apiHost = plain(settings.host());
        hosts = settings.allowedHosts();
        origins = settings.allowedOrigins();
    }

    /** Any web page can point its own host name at loopback (DNS rebinding), but it cannot choose the Host header. */
    public void checkHost(RoutingContext request) {
        var authority = request.request().authority();
        if (loopback && !isFromProxy(request.request()) && (authority == null || !isOwn(authority.host()))) {
            throw ApiException.of(
                    403,
                    "host_not_allowed",
                    "this server answers to localhost, not to " + authority
                            + "; add that name to api.hosts, or point a proxy at api.proxyPort");
        }
        request.next();
    }

    /** Whether it has come to {@code api.proxyPort}. Nothing there goes without a key, so any name may lead to it. */
    public boolean isFromProxy(HttpServerRequest http) {
        return settings.proxyPort() instanceof Integer port
                && http.localAddress().port() == port;
    }

    private static String plain(String host) {
        return host.toLowerCase(Locale.ROOT).replaceFirst("\\.$", "");
    }

    private static boolean isLoopback(String host) {
        return LOOPBACK.matcher(host).matches() || CONTAINER_HOSTS.contains(host);
    }

    boolean isOwn(String sent) {
        String host = plain(sent);
        return isLoopback(host)
                || swarm.hasHost(host)
                || hosts.stream()
                        .anyMatch(own -> own.startsWith("*") ? host.endsWith(own.substring(1)) : host.equals(own));
    }

    /** Answers CORS preflights, which never carry the key. */
    public void checkOrigin(RoutingContext request) {
        HttpServerRequest http = request.request();
        HttpServerResponse response = request.response().putHeader("Vary", "Origin");
        String origin = http.getHeader("Origin");
        boolean ofSwarm = origin != null && swarm.hasOrigin(origin) && !lendsOwnRights(http);
        request.put(OF_SWARM, ofSwarm);
        boolean allowed = ofSwarm || origin != null && (origins.contains("*") || origins.contains(origin));
        if (allowed) {
            response.putHeader("Access-Control-Allow-Origin", origin);
        }
        if (!http.method().equals(HttpMethod.OPTIONS)) {
            request.next();
        } else if (origin != null && !allowed) {
            throw ApiException.of(
                    403, "origin_not_allowed", "pages of " + origin + " may not ask; add it to api.origins");
        } else {
            response.putHeader("Access-Control-Allow-Methods", ofSwarm ? "GET, HEAD, POST, DELETE" : "GET, HEAD, POST")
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

    /** Anybody in the network can pose as a plain origin, so the swarm's pages get nothing that needs no key only because it comes from here. */
    private boolean lendsOwnRights(HttpServerRequest http) {
        boolean onlyLooks = http.method().equals(HttpMethod.OPTIONS)
                || http.method().equals(HttpMethod.HEAD)
                || "/v1/shoal/entrance".equals(http.path()); // It tells everybody the same.
        String key =
                Objects.requireNonNullElse(http.getHeader("Authorization"), "").replaceFirst("^Bearer ", "");
        return isFromHere(http)
                && (isLoopback(plain(http.authority().host())) || !onlyLooks && !Secrets.looksLikeKey(key));
    }

    /** Whether the page of one of the swarm's machines asks, with a person's key. */
    static boolean isPersonsPage(RoutingContext request) {
        return request.get(OF_SWARM, false) && ApiKeyAuthenticator.personOf(request) != null;
    }

    /**
     * Whether a program of this very machine asks, and shows no sign of asking for another. That proves nothing by itself: the signs only
     * keep out a proxy that the owner's own account runs, which {@link CallerAccounts} takes for any other of its programs.
     */
    boolean isFromHere(HttpServerRequest http) {
        var authority = http.authority();
        String from = http.remoteAddress() == null ? null : http.remoteAddress().hostAddress();
        // Before 1.29.7, this was all that a bare proxy_pass showed.
        boolean isBareNginx = http.version() == HttpVersion.HTTP_1_0 && "close".equals(http.getHeader("Connection"));
        if (authority == null
                || from == null
                || http.isSSL()
                || isFromProxy(http)
                || isBareNginx
                || PROXY_HEADERS.stream().anyMatch(http.headers()::contains)) {
            return false;
        }
        String host = plain(authority.host());
        boolean isApiHost = !loopback && (host.matches("[\\d.]+|\\[.*") || host.equals(apiHost));
        return InetAddress.ofLiteral(from).isLoopbackAddress()
                ? isLoopback(host) || host.equals(apiHost) || host.equals("0.0.0.0") || host.equals("[::]")
                : isApiHost && from.equals(http.localAddress().hostAddress());
    }
}
