package shoal.verticles.api.http;

import io.vertx.core.http.HttpMethod;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.verticles.config.Profile;
import shoal.verticles.identity.LocalProof;
import shoal.verticles.identity.LocalSecret;

/** Says who may call each route. A route without a row here answers nobody. */
public final class RoutePermissions {
    /** Each has the rights of those before it. */
    public enum Caller {
        /** Needs no key. These routes tell nothing about people or their text. */
        ANYBODY,
        /** Has a key if one is needed, or is a member whose request was handed on. */
        CLIENT,
        /** A program or Shoal's own page, and neither a foreign page nor a member. It is the own account's, or has a key that may manage. */
        MANAGER,
        /** Shows by {@link LocalProof} that it is the account that runs this machine. An address or the key proves no such thing. */
        OWN_USER
    }

    /** A path that ends in {@code *} stands for all below it. */
    private static final Map<Caller, String> TABLE = new EnumMap<>(
            Map.of(
                    Caller.ANYBODY,
                    "GET /, HEAD /, GET /join, GET /page/*, GET /health, HEAD /health, POST /v1/shoal/keys, GET /v1/shoal/entrance, GET /authority.crt",
                    Caller.CLIENT,
                    """
            POST /v1/chat/completions, POST /v1/completions, POST /v1/responses, GET /v1/models, GET /v1/models/*,
            POST /v1/messages, POST /v1/messages/count_tokens, POST /v1/embeddings, POST /v1/rerank,
            GET /api/version, GET /api/tags, GET /api/ps, POST /api/show, POST /api/chat, POST /api/generate,
            POST /api/embed, POST /api/embeddings, HEAD /api/blobs/*, POST /api/blobs/*, GET /api/blobs/*,
            POST /infill, POST /tokenize, POST /detokenize, GET /props, GET /metrics,
            GET /v1/shoal/responses/:id, GET /v1/shoal/streams/:id, POST /v1/shoal/prefetch, POST /v1/shoal/gatekeeper,
            POST /v1/shoal/streams/:id, POST /v1/shoal/streams/:id/stop, POST /v1/shoal/streams/:id/copy,
            GET /v1/shoal/models, GET /v1/shoal/catalogue, GET /v1/shoal/nodes, GET /v1/shoal/loads, GET /v1/shoal/plan,
            POST /v1/shoal/documents,
            POST /v1/shoal/proof, GET /v1/shoal/evidence/:node, GET /v1/shoal/events, GET /v1/shoal/peer,
            GET /v1/shoal/copies/:digest, GET /v1/shoal/copies/:digest/torrent, GET /v1/shoal/copies/:digest/file,
            GET /v1/shoal/copies/:digest/tabs, POST /v1/shoal/copies/:digest/tabs,
            GET /v1/shoal/members, GET /v1/shoal/me, POST /v1/shoal/me/clear-cache, GET /v1/shoal/origins""",
                    Caller.MANAGER,
                    "POST /api/pull, POST /api/create, POST /api/copy, DELETE /api/delete",
                    Caller.OWN_USER,
                    "GET /v1/shoal/requests, POST /v1/shoal/requests/cancel, POST /v1/shoal/invitations, GET /v1/shoal/gpu, POST /v1/shoal/gpu, GET /v1/shoal/people, POST /v1/shoal/people, POST /v1/shoal/people/:name, DELETE /v1/shoal/people/:name"));

    private static final String ALLOWED = "allowed";

    private final LocalSecret localSecret;
    private final ApiKeyAuthenticator keys;
    private final AnonymousConnectionLimiter visitors;
    private final Profile.Api settings;

    public RoutePermissions(
            LocalSecret localSecret,
            ApiKeyAuthenticator keys,
            AnonymousConnectionLimiter visitors,
            Profile.Api settings) {
        this.visitors = visitors;
        this.localSecret = localSecret;
        this.keys = keys;
        this.settings = settings;
    }

    /** Returns rows such as {@code GET /v1/models}. */
    public static List<String> routesOf(Caller caller) {
        return List.of(Objects.requireNonNull(TABLE.get(caller)).split(",\\s+"));
    }

    /**
     * Call it before any route is mounted. The rows are matched by the router itself, so no spelling of a path can mean one route here and
     * another there.
     */
    public void guard(Router router) {
        for (Caller caller : Caller.values()) {
            for (String row : routesOf(caller)) {
                String[] parts = row.split(" ", 2);
                router.route(HttpMethod.valueOf(parts[0]), parts[1]).handler(request -> admit(request, caller));
            }
        }
        router.route().handler(request -> {
            if (request.get(ALLOWED) == null) {
                keys.admit(request, false, () -> request.fail(unknown(request.request())));
            } else {
                request.next();
            }
        });
    }

    private void admit(RoutingContext request, Caller caller) {
        if (caller == Caller.ANYBODY) {
            pass(request, caller);
        } else {
            keys.admit(request, caller == Caller.MANAGER, () -> {
                visitors.release(request.request().connection());
                request.response().putHeader("X-Accel-Buffering", "no"); // Else nginx holds a stream back.
                pass(request, caller);
            });
        }
    }

    private void pass(RoutingContext request, Caller caller) {
        if (caller == Caller.MANAGER) {
            ApiKeyAuthenticator.requireManaging(request);
        }
        if (caller == Caller.MANAGER && !is(caller, request)) {
            throw ApiException.of(
                    403,
                    "origin_not_allowed",
                    "no page of another origin may change the swarm's models; use Shoal's own page (under a name in api.hosts), or the terminal");
        }
        if (caller == Caller.OWN_USER && !is(caller, request)) {
            throw ApiException.of(
                    403,
                    "permission_error",
                    "only the user who runs this machine may do that. Run shoal invite, or open the address that shoal invite --page prints");
        }
        request.put(ALLOWED, true).next();
    }

    /** For a request that has passed {@link #guard}, whose answer depends on more rights than its route needs. */
    public boolean is(Caller caller, RoutingContext request) {
        HttpServerRequest http = request.request();
        return switch (caller) {
            case ANYBODY, CLIENT -> true;
            case MANAGER ->
                ApiKeyAuthenticator.mayManage(request)
                        && (SameOriginCheck.holds(http, settings) || OriginPolicy.isPersonsPage(request));
            case OWN_USER ->
                ApiKeyAuthenticator.personOf(request) == null
                        && is(Caller.MANAGER, request)
                        && LocalProof.isOfUserOrPage(localSecret, http.getHeader(LocalProof.HEADER));
        };
    }

    /** Lists the routes, since the usual cause is a base URL with one {@code /v1} too many or too few. */
    public static ApiException unknown(HttpServerRequest http) {
        return ApiException.of(
                404,
                "unknown_url",
                "there is no " + http.method() + " " + http.path() + "; there are "
                        + Stream.of(Caller.values())
                                .flatMap(caller -> routesOf(caller).stream())
                                .filter(row -> !row.startsWith("HEAD") && !row.endsWith("*"))
                                .collect(Collectors.joining(", ")));
    }
}
