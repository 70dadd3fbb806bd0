package shoal.verticles.tracker;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import io.vertx.core.http.HttpConnection;
import io.vertx.core.http.HttpMethod;
import io.vertx.core.http.HttpServer;
import io.vertx.core.http.HttpServerOptions;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.core.http.ServerWebSocket;
import java.net.InetAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Bounds;
import shoal.codec.base.Endpoint;
import shoal.codec.base.MalformedException;
import shoal.codec.base.PeerAddress;
import shoal.codec.base.Quota;
import shoal.codec.base.Throttle;
import shoal.core.tracker.SignalRooms;
import shoal.core.tracker.Tracker;
import shoal.core.tracker.TrackerQuery;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.identity.ServerKeys;
import shoal.verticles.torrent.tcp.Hangup;

/** Serves HTTP announces and scrapes, WebTorrent's WebSockets and plain signalling on one port. It never carries a file's bytes. */
public final class TrackerVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(TrackerVerticle.class);
    private static final Set<String> SIGNAL_PATHS = Set.of("/dreamer-signal", "/signal");
    private static final int PING_SECONDS = 20;
    private static final int BURST_SECONDS = 10;

    /** Enough for a scrape of {@link Tracker#MAX_SCRAPED} escaped hashes. */
    private static final int MAX_REQUEST_LINE = 12_288;

    /** Connections beyond the sockets' limits, for HTTP requests and for sending a refusal. */
    private static final int SPARE_CONNECTIONS = 64;

    private final Profile.Tracker settings;
    private final InetAddress host;
    private final Visitors visitors;
    private final SecureRandom random = new SecureRandom();

    /** The seeder in this process shows it. Its address proves nothing, since a reverse proxy comes from loopback too. */
    private final String ownKey = UUID.randomUUID().toString();

    private final Quota<String> connections;
    private final Quota<String> places;
    private final Throttle<String> rate;
    private final Throttle<String> warnings = new Throttle<>(1.0 / 60, 3);
    private final SignalRooms<JsonSocket> rooms = new SignalRooms<>(random);
    private final Set<JsonSocket> sockets = new HashSet<>();
    private final Map<Tracker.Client, Consumer<Tracker.Effect>> clients = new HashMap<>();

    @SuppressWarnings("NullAway.Init")
    private StateMachineDriver<Tracker.Input, Tracker.Effect> tracker;

    private long nextClient;
    private volatile int port;
    private volatile int securePort;
    private @Nullable ServerKeys keys;
    private Future<?> securing = Future.succeededFuture();
    private @Nullable HttpServer secure;

    /**
     * @param seederHost where the seeder in this process listens
     * @param advertised where the internet reaches it, if a router stands between
     */
    public TrackerVerticle(Profile.Tracker settings, InetAddress seederHost, List<InetAddress> advertised) {
        this.settings = settings;
        host = settings.address();
        visitors = new Visitors(settings, seederHost, advertised);
        connections = new Quota<>(
                settings.sockets() + 16 * SPARE_CONNECTIONS, settings.socketsPerAddress() + SPARE_CONNECTIONS);
        places = new Quota<>(settings.sockets(), settings.socketsPerAddress());
        rate = new Throttle<>(settings.messagesPerSecond(), BURST_SECONDS * settings.messagesPerSecond());
    }

    /** It also speaks TLS, on {@code tracker.tlsPort}, while there is a certificate. Call it before the verticle is deployed. */
    public TrackerVerticle securedBy(ServerKeys given) {
        keys = given;
        return this;
    }

    @Override
    public Future<?> start() {
        var limits = new Tracker.Limits(
                settings.torrents(),
                settings.peers(),
                settings.peersPerAddress(),
                settings.offers(),
                TimeUnit.SECONDS.toNanos(settings.intervalSeconds()));
        tracker = new StateMachineDriver<>(
                vertx,
                new Tracker(limits, new SplittableRandom(random.nextLong())),
                new Tracker.Tick(),
                effect -> clients.getOrDefault(effect.to(), _ -> {}).accept(effect));
        vertx.setPeriodic(PING_SECONDS * 1_000L, _ -> sockets.forEach(JsonSocket::ping));
        Future<?> plain =
                listen(options(), "tracker.port", settings.port()).onSuccess(server -> port = server.actualPort());
        if (!(keys instanceof ServerKeys given)) {
            return plain;
        }
        given.onChange(() ->
                context.runOnContext(_ -> follow(given).onFailure(failure -> LOG.warn("{}", failure.getMessage()))));
        return plain.compose(_ -> follow(given));
    }

    private Future<?> follow(ServerKeys given) {
        securing = securing.transform(_ -> {
            if (given.hasAny() && secure == null) {
                return listen(given.secure(options()), "tracker.tlsPort", settings.tlsPort())
                        .<Void>map(server -> {
                            secure = server;
                            securePort = server.actualPort();
                            return null;
                        });
            }
            if (!given.hasAny() && secure instanceof HttpServer server) {
                secure = null;
                securePort = 0;
                return server.close();
            }
            return Future.succeededFuture();
        });
        return securing;
    }

    private HttpServerOptions options() {
        return new HttpServerOptions()
                .setHttp2ClearTextEnabled(false)
                .setMaxInitialLineLength(MAX_REQUEST_LINE)
                .setMaxWebSocketFrameSize(settings.messageBytes())
                .setMaxWebSocketMessageSize(settings.messageBytes())
                .setPerFrameWebSocketCompressionSupported(false) // The limit would count compressed bytes.
                .setPerMessageWebSocketCompressionSupported(false)
                .setReadIdleTimeout(3 * PING_SECONDS);
    }

    private Future<HttpServer> listen(HttpServerOptions options, String key, int wanted) {
        return vertx.createHttpServer(options)
                .connectionHandler(this::count)
                .exceptionHandler(failure -> LOG.debug("a connection failed: {}", failure.toString()))
                .requestHandler(this::serve)
                .listen(wanted, host.getHostAddress())
                .recover(failure -> Future.failedFuture(new ProfileException(
                        "TCP " + new Endpoint(settings.host(), wanted) + " cannot be used for the tracker: "
                                + failure.getMessage() + ". Choose another with " + key + ", 0 for any free one.")));
    }

    @Override
    public Future<?> stop() {
        tracker.stop();
        return Future.succeededFuture();
    }

    /** The bound port, once it has started. */
    public int port() {
        return port;
    }

    /** The port of wss and https at present, or 0. */
    public int securePort() {
        return securePort;
    }

    /** The ws and the http address for clients that know this machine by that name. */
    public List<URI> addresses(String name) {
        var at = new Endpoint(name, port);
        return List.of(URI.create("ws://" + at), URI.create("http://" + at + "/announce"));
    }

    /** The addresses that the seeder in this process announces to. They hold a secret, so they belong in no link. */
    public List<URI> ownTrackers() {
        var at = new Endpoint(host.isAnyLocalAddress() ? "127.0.0.1" : host.getHostAddress(), port);
        return List.of(
                URI.create("ws://" + at + "/announce?own=" + ownKey),
                URI.create("http://" + at + "/announce?own=" + ownKey));
    }

    private void count(HttpConnection connection) {
        PeerAddress from = Visitors.of(connection.remoteAddress());
        // Behind a reverse proxy, all clients come from loopback, so only the total limit applies there.
        String key = from.isLoopback() ? connection.remoteAddress().toString() : from.subscriber();
        if (connections.take(key)) {
            Hangup.watch(connection, () -> connections.release(key));
        } else {
            connection.close();
        }
    }

    private void serve(HttpServerRequest request) {
        String origin = request.getHeader("Origin");
        if (origin != null && !visitors.allows(origin, request)) {
            refuse(
                    request,
                    403,
                    "pages of " + Bounds.printable(origin) + " may not use this tracker; add that to tracker.origins");
            return;
        }
        if (!request.method().equals(HttpMethod.GET)) {
            request.response().setStatusCode(405).putHeader("Allow", "GET").end("a tracker takes only GET\n");
            return;
        }
        var query = new TrackerQuery(Objects.requireNonNullElse(request.query(), ""));
        boolean upgrades = request.canUpgradeToWebSocket();
        var client = new Tracker.Client(nextClient++, Visitors.sender(request), upgrades, isOwn(query));
        if (upgrades) {
            upgrade(request, client);
            return;
        }
        if (origin != null) {
            request.response().putHeader("Access-Control-Allow-Origin", origin).putHeader("Vary", "Origin");
        }
        answer(request, client, query);
    }

    private boolean isOwn(TrackerQuery query) {
        try {
            return MessageDigest.isEqual(
                    ownKey.getBytes(StandardCharsets.UTF_8), query.text("own").getBytes(StandardCharsets.UTF_8));
        } catch (MalformedException noKey) {
            return false;
        }
    }

    private void answer(HttpServerRequest request, Tracker.Client client, TrackerQuery query) {
        String path = Objects.requireNonNullElse(request.path(), "");
        boolean announces = path.matches("/announce/?");
        if (!announces && !path.matches("/scrape/?")) {
            request.response()
                    .setStatusCode(path.equals("/") ? 200 : 404)
                    .putHeader("Content-Type", "text/plain")
                    .end(
                            "This is a BitTorrent tracker. It has /announce and /scrape, and takes WebSockets at / and /dreamer-signal.\n");
            return;
        }
        var protocol =
                new HttpProtocol(request.response(), query, settings, visitors.seederFor(request, client.address()));
        try {
            checkRate(client);
            Tracker.Input input = announces ? protocol.announce(client) : protocol.scrape(client);
            clients.put(client, effect -> {
                clients.remove(client);
                protocol.tell(effect);
            });
            tracker.feed(input);
        } catch (MalformedException refused) {
            protocol.refuse(String.valueOf(refused.getMessage()));
        }
    }

    private void upgrade(HttpServerRequest request, Tracker.Client client) {
        String key = client.address().subscriber();
        if (!client.own() && !places.take(key)) {
            refuse(
                    request,
                    places.isFull() ? 503 : 429,
                    places.isFull()
                            ? "the tracker is full with " + settings.sockets() + " WebSockets (tracker.sockets)"
                            : client.address().host() + " has " + settings.socketsPerAddress()
                                    + " WebSockets here, which is the limit (tracker.socketsPerAddress)");
            return;
        }
        Runnable release = client.own() ? () -> {} : () -> places.release(key);
        boolean signals = SIGNAL_PATHS.contains(
                Objects.requireNonNullElse(request.path(), "").replaceFirst("/$", ""));
        request.toWebSocket()
                .onSuccess(socket -> attach(socket, client, signals, release))
                .onFailure(_ -> release.run());
    }

    private void attach(ServerWebSocket upgraded, Tracker.Client client, boolean signals, Runnable release) {
        var socket = new JsonSocket(upgraded);
        JsonSocket.Protocol protocol;
        if (signals) {
            protocol = new SignalProtocol(socket, rooms);
        } else {
            var webTorrent = new WebTorrentProtocol(socket, client, tracker::feed, settings);
            clients.put(client, webTorrent::tell);
            protocol = webTorrent;
        }
        sockets.add(socket);
        socket.serve(protocol, () -> checkRate(client), settings.messageBytes(), () -> {
            sockets.remove(socket);
            clients.remove(client);
            release.run();
        });
    }

    private void checkRate(Tracker.Client client) {
        if (!client.own() && !rate.allows(client.address().subscriber(), StateMachineDriver.nowNanos())) {
            throw new MalformedException(
                    "this address sends more than " + settings.messagesPerSecond() + " messages a second; slow down");
        }
    }

    /** A browser hides the answer to a failed handshake from the page, so the log has it too. */
    private void refuse(HttpServerRequest request, int status, String reason) {
        if (warnings.allows("", StateMachineDriver.nowNanos())) {
            LOG.warn("the tracker refused a client: {}", reason);
        }
        request.response()
                .setStatusCode(status)
                .putHeader("Content-Type", "text/plain; charset=utf-8")
                .putHeader("Connection", "close")
                .end(reason + "\n")
                .onComplete(_ -> request.connection().close());
    }
}
