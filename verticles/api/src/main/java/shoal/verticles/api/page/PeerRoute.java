package shoal.verticles.api.page;

import io.vertx.core.Future;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.net.URI;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.IntSupplier;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.TorrentLink;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.routing.ClusterStateView;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.IceServers;
import shoal.verticles.config.Profile;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Tells a page how to be a peer of a model's swarm: the magnet link, the trackers, and ICE servers with fresh credentials. */
public final class PeerRoute {
    /** Such a host means this machine, which the page knows by the name that it was loaded from. */
    private static final Pattern THIS_MACHINE = Pattern.compile("localhost|127(\\.\\d+){3}|0\\.0\\.0\\.0|\\[::1?]");

    private final CommandBus bus;
    private final Profile.WebRtc settings;
    private final IceServers servers;
    private final List<TorrentLink> links;
    private final List<URI> trackers;
    private final List<URI> webSeeds;
    private final @Nullable URI ownTracker;
    private final IntSupplier securePort;

    /** It reads the TURN secret, so it blocks. @param securePort on which the own tracker speaks wss at present, or 0 */
    public PeerRoute(CommandBus bus, Profile profile, @Nullable URI ownTracker, IntSupplier securePort) {
        this.ownTracker = ownTracker;
        this.securePort = securePort;
        this.bus = bus;
        settings = profile.webrtc();
        servers = new IceServers(settings);
        links = profile.torrent().links().stream().flatMap(PeerRoute::magnet).toList();
        trackers = Stream.concat(
                        Stream.concat(Stream.ofNullable(ownTracker), profile.torrent().trackerAddresses().stream()),
                        links.stream().flatMap(link -> link.trackers().stream()))
                .filter(tracker -> settings.enabled() && tracker.getScheme().matches("wss?"))
                .distinct()
                .toList();
        // A login or a signature in an address is not the page's to know.
        webSeeds = Stream.concat(
                        profile.torrent().webSeedAddresses().stream(),
                        links.stream().flatMap(link -> link.webSeeds().stream()))
                .filter(seed -> seed.getHost() != null && seed.getRawUserInfo() == null && seed.getRawQuery() == null)
                .distinct()
                .toList();
    }

    /** An entry that is no magnet link names a file, and the code that opens it tells what is wrong with it. */
    private static Stream<TorrentLink> magnet(String entry) {
        try {
            return Stream.of(TorrentLink.parseMagnet(entry));
        } catch (MalformedException noMagnet) {
            return Stream.empty();
        }
    }

    /** The servers that the page may reach as a peer, as sources of a security policy, which cannot name an IPv6 address. */
    public List<String> sources() {
        return Stream.concat(
                        Stream.of(false, true).map(this::trackers).flatMap(List::stream),
                        trackers.isEmpty() ? Stream.empty() : webSeeds.stream())
                .map(server -> server.getScheme() + "://"
                        + (isHere(server) || server.getHost().startsWith("[") ? "*" : server.getHost()) + port(server))
                .distinct()
                .toList();
    }

    /** A page under HTTPS may open no plain WebSocket, and the certificate is for the name that the page came from. */
    private List<URI> trackers(boolean forHttps) {
        int port = forHttps ? securePort.getAsInt() : 0;
        return trackers.stream()
                .map(tracker ->
                        port > 0 && tracker.equals(ownTracker) ? URI.create("wss://localhost:" + port) : tracker)
                .toList();
    }

    /** @param fileOf gives the file of a model that is listed under another name */
    public void mount(Router router, ClusterStateView clusterView) {
        router.get("/v1/shoal/peer")
                .handler(request -> clusterView
                        .whole(false)
                        .compose(swarm ->
                                answer(request, swarm.fileOf(request.request().getParam("model", ""))))
                        .onFailure(request::fail));
    }

    private Future<?> answer(RoutingContext request, String model) {
        if (model.isEmpty()) {
            throw ApiException.wrong("model", "name a model of /v1/models: /v1/shoal/peer?model=ID");
        }
        return linkOf(model)
                .onComplete((link, failure) -> {
                    ObjectNode json = JsonMapper.shared().createObjectNode();
                    if (failure == null) {
                        describe(json.putNull("problem"), link, request.request());
                    } else {
                        json.put("problem", failure.getMessage());
                    }
                    request.response()
                            .putHeader("Content-Type", "application/json")
                            .putHeader("Cache-Control", "no-store")
                            .end(json.toString());
                })
                .otherwiseEmpty();
    }

    private Future<TorrentLink> linkOf(String model) {
        if (trackers.isEmpty()) {
            return Future.failedFuture(
                    "This swarm has no tracker for tabs. Start it with shoal up --tracker, or name a ws: tracker in torrent.trackers.");
        }
        return links.stream()
                .filter(link -> model.equals(link.name()))
                .findFirst()
                .map(Future::succeededFuture)
                .orElseGet(() -> bus.ask(BusAddresses.MODEL_LINK, model)
                        .recover(failure -> Future.failedFuture(
                                failure instanceof CommandBus.LocalFailure
                                        ? "This model has no magnet link: " + failure.getMessage() + "."
                                        : "No magnet link of this model is known. Add it to torrent.links.")));
    }

    private void describe(ObjectNode json, TorrentLink link, HttpServerRequest page) {
        String host = Objects.requireNonNull(page.authority()).host();
        var bare = new TorrentLink(
                link.v1Hash(),
                link.v2Hash(),
                link.shoalHash(),
                link.name(),
                link.length(),
                "",
                Set.of(),
                List.of(),
                List.of(),
                List.of(),
                null,
                Map.of());
        json.put("magnet", bare.toMagnet());
        addAll(json.putArray("trackers"), trackers(page.isSSL()), host);
        addAll(json.putArray("web_seeds"), webSeeds, host);
        withIce(json);
    }

    /** Adds what a tab needs to connect to others. */
    ObjectNode withIce(ObjectNode json) {
        ArrayNode ice = json.putArray("ice_servers");
        for (IceServers.Server server : servers.issue("tab", Instant.now())) {
            ObjectNode entry = ice.addObject().put("urls", server.url());
            if (!server.username().isEmpty()) {
                entry.put("username", server.username()).put("credential", server.credential());
            }
        }
        return json.put("ice_seconds", settings.turnSeconds())
                .put("ice_transport_policy", settings.isRelayOnly() ? "relay" : "all")
                .put("relay_bytes", settings.relayBytes())
                .put("relay_bytes_per_peer", settings.relayBytesPerPeer());
    }

    private static void addAll(ArrayNode list, List<URI> servers, String host) {
        for (URI server : servers) {
            list.add(
                    isHere(server)
                            ? server.toString().replace("//" + server.getHost(), "//" + host)
                            : server.toString());
        }
    }

    private static boolean isHere(URI server) {
        return THIS_MACHINE.matcher(server.getHost()).matches();
    }

    private static String port(URI server) {
        return server.getPort() < 0 ? "" : ":" + server.getPort();
    }
}
