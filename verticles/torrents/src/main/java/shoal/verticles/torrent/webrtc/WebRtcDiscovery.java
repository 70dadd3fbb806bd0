package shoal.verticles.torrent.webrtc;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.http.WebSocketClient;
import io.vertx.core.http.WebSocketClientOptions;
import io.vertx.core.net.TrustOptions;
import java.net.URI;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.verticles.config.IceServers;
import shoal.verticles.config.Profile;
import shoal.verticles.environment.Environment;
import shoal.verticles.torrent.spi.Announcement;
import shoal.verticles.torrent.spi.Discovery;
import shoal.verticles.torrent.spi.Swarm;
import shoal.verticles.web.SystemTrustManager;

/** Finds tabs through ws and wss trackers, and connects to them. The WebRTC library is loaded when the first such tracker is named. */
public final class WebRtcDiscovery implements Discovery {
    private static final Logger LOG = LoggerFactory.getLogger(WebRtcDiscovery.class);
    private static final int MAX_MESSAGE_BYTES = 256 << 10;
    private static final int MAX_TRACKERS = 256;

    private record Running(Rtc rtc, Tabs tabs, WebSocketClient client) {}

    private final Vertx vertx;
    private final Profile profile;
    private final @Nullable TabGenerator generator;
    private final Function<Context, Rtc> library;
    private final Map<URI, TrackerSocket> sockets = new HashMap<>();
    private @Nullable Future<Running> running;
    private boolean isClosed;

    private final Environment environment;

    /** @param generator is used only with webrtc.generate; null where this process knows no coordinator */
    public WebRtcDiscovery(Environment environment, Vertx vertx, Profile profile, @Nullable TabGenerator generator) {
        // A method reference would link the library's classes at once.
        this(environment, vertx, profile, generator, context -> NativeRtc.load(context));
    }

    WebRtcDiscovery(
            Environment environment,
            Vertx vertx,
            Profile profile,
            @Nullable TabGenerator generator,
            Function<Context, Rtc> library) {
        this.environment = environment;
        this.vertx = vertx;
        this.profile = profile;
        this.generator = generator;
        this.library = library;
    }

    @Override
    public List<Announcement> announce(Swarm swarm) {
        List<URI> trackers = swarm.trackers().stream()
                .filter(tracker -> tracker.getScheme().matches("wss?"))
                .distinct()
                .toList();
        if (trackers.isEmpty() || !profile.webrtc().enabled()) {
            return List.of();
        }
        var shared = new Shared(swarm, start().map(started -> new Mesh(started.tabs, swarm)), trackers.size());
        return trackers.stream()
                .<Announcement>map(tracker -> new AtTracker(shared, tracker))
                .toList();
    }

    private Future<Running> start() {
        if (running == null) {
            Context context = vertx.getOrCreateContext();
            running = vertx.executeBlocking(() -> load(context), false)
                    .onFailure(failure ->
                            LOG.warn("browser tabs cannot be peers of this process: {}", failure.getMessage()));
        }
        return running;
    }

    private Running load(Context context) {
        var servers = new IceServers(profile.webrtc());
        Rtc rtc;
        try {
            rtc = library.apply(context);
        } catch (LinkageError | RuntimeException missing) {
            throw new IllegalStateException(whyMissing(missing), missing);
        }
        var options = new WebSocketClientOptions()
                .setMaxFrameSize(MAX_MESSAGE_BYTES)
                .setMaxMessageSize(MAX_MESSAGE_BYTES)
                .setTrustOptions(TrustOptions.wrap(SystemTrustManager.of(environment.variables())));
        if (profile.webrtc().generate() && generator != null) {
            LOG.info("tabs in the swarms of its files may have text generated, and this process reads their prompts");
        }
        return new Running(
                rtc, new Tabs(vertx, rtc, profile, servers, generator), vertx.createWebSocketClient(options));
    }

    private static String whyMissing(Throwable failure) {
        Throwable cause = failure;
        while (cause.getCause() != null) {
            cause = cause.getCause();
        }
        String words = String.valueOf(cause.getMessage());
        if (cause instanceof UnsatisfiedLinkError && words.contains("cannot open shared object file")) {
            return "WebRTC needs " + words.replaceFirst("(?s).*?([^\\s/]+): cannot open shared object file.*", "$1")
                    + ". On Debian, install libpulse0 libudev1 libxfixes3 libxrandr2 libxcomposite1 libdbus-1-3.";
        }
        return "this jar has no WebRTC library that runs on " + System.getProperty("os.name") + " "
                + System.getProperty("os.arch")
                + ". Build it on this machine with ./shoal build, or set webrtc.enabled=false.";
    }

    @Override
    public Future<Void> close() {
        isClosed = true;
        if (running == null) {
            return Future.succeededFuture();
        }
        return running.compose(started -> {
                    sockets.values().forEach(TrackerSocket::close);
                    sockets.clear();
                    started.tabs.closeAll();
                    return Future.join(started.client.close(), started.rtc.close());
                })
                .timeout(2, TimeUnit.SECONDS)
                .transform(_ -> Future.succeededFuture());
    }

    /** What the announcements of one swarm share. */
    private static final class Shared {
        final Swarm swarm;
        final Future<Mesh> mesh;
        int announcements;

        Shared(Swarm swarm, Future<Mesh> mesh, int announcements) {
            this.swarm = swarm;
            this.mesh = mesh;
            this.announcements = announcements;
        }
    }

    private final class AtTracker implements Announcement {
        private final Shared shared;
        private final URI tracker;
        private @Nullable TrackerSocket socket;
        private boolean isStopped;

        AtTracker(Shared shared, URI tracker) {
            this.shared = shared;
            this.tracker = tracker;
            shared.mesh.onSuccess(mesh -> {
                if (!isStopped && !isClosed && (sockets.size() < MAX_TRACKERS || sockets.containsKey(tracker))) {
                    Running started = Objects.requireNonNull(running).result();
                    socket = sockets.computeIfAbsent(
                            tracker, _ -> new TrackerSocket(vertx, started.client, tracker, started.tabs));
                    socket.add(shared.swarm, mesh);
                }
            });
        }

        @Override
        public void completed() {
            if (socket != null) {
                socket.completed(shared.swarm);
            }
        }

        @Override
        public void findMore() {
            if (socket != null) {
                socket.findMore(shared.swarm);
            }
        }

        @Override
        public String status() {
            String state = socket != null
                    ? socket.status(shared.swarm)
                    : shared.mesh.failed() ? "needs WebRTC, which is missing" : "is not asked yet";
            return TrackerSocket.shown(tracker) + " (" + state + ")";
        }

        @Override
        public Future<Void> stop() {
            if (!isStopped) {
                isStopped = true;
                if (socket != null && socket.remove(shared.swarm)) {
                    sockets.remove(tracker, socket);
                    socket.close();
                }
                if (--shared.announcements == 0) {
                    shared.mesh.onSuccess(Mesh::close);
                }
            }
            return Future.succeededFuture();
        }
    }
}
