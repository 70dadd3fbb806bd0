package shoal.verticles.torrent.webrtc;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.WebSocket;
import io.vertx.core.http.WebSocketClient;
import io.vertx.core.http.WebSocketConnectOptions;
import java.net.URI;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash160;
import shoal.codec.base.MalformedException;
import shoal.core.tracker.AnnounceEvent;
import shoal.core.tracker.SocketAnnouncer;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.torrent.spi.Hearsay;
import shoal.verticles.torrent.spi.Swarm;
import shoal.verticles.torrent.tcp.Hangup;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * The one socket to a WebTorrent tracker, for all swarms. An announce carries no offers; they follow if the tracker's reply counts peers
 * that are worth one, so a seeder of many files keeps no idle connections.
 */
final class TrackerSocket {
    private static final Duration CONNECT = Duration.ofSeconds(10);
    private static final int MAX_OFFER_ID_LENGTH = 64;
    private static final int MAX_QUEUED_BYTES = 1 << 20;

    private static final class Entry {
        final Swarm swarm;
        final Mesh mesh;
        /** Why the last announce was made; null once its reply has come. */
        @Nullable AnnounceEvent asked;

        String status = "has not answered yet";

        Entry(Swarm swarm, Mesh mesh) {
            this.swarm = swarm;
            this.mesh = mesh;
        }
    }

    private final Context context;
    private final WebSocketClient client;
    private final URI address;
    private final Tabs tabs;
    private final StateMachineDriver<SocketAnnouncer.Input<Entry>, SocketAnnouncer.Effect<Entry>> driver;
    private final Map<Hash160, Entry> entries = new HashMap<>();
    private @Nullable WebSocket socket;
    private int attempt;
    private String trouble = "";

    TrackerSocket(Vertx vertx, WebSocketClient client, URI address, Tabs tabs) {
        context = vertx.getOrCreateContext();
        this.client = client;
        this.address = address;
        this.tabs = tabs;
        driver = new StateMachineDriver<>(vertx, new SocketAnnouncer<>(), new SocketAnnouncer.Tick<>(), this::carryOut);
    }

    /** The rest of an address may hold a passkey. */
    static String shown(URI address) {
        return address.getScheme() + "://" + address.getHost() + (address.getPort() < 0 ? "" : ":" + address.getPort());
    }

    void add(Swarm swarm, Mesh mesh) {
        var entry = new Entry(swarm, mesh);
        Entry replaced = entries.put(swarm.infoHash(), entry);
        driver.feed(new SocketAnnouncer.Add<>(entry));
        if (replaced != null) {
            driver.feed(new SocketAnnouncer.Remove<>(replaced));
        }
    }

    /** @return whether no swarm is left */
    boolean remove(Swarm swarm) {
        feed(swarm, entry -> new SocketAnnouncer.Remove<>(Objects.requireNonNull(entries.remove(swarm.infoHash()))));
        return entries.isEmpty();
    }

    void completed(Swarm swarm) {
        feed(swarm, SocketAnnouncer.Completed::new);
    }

    void findMore(Swarm swarm) {
        feed(swarm, SocketAnnouncer.FindMore::new);
    }

    private void feed(Swarm swarm, Function<Entry, SocketAnnouncer.Input<Entry>> input) {
        Entry entry = entries.get(swarm.infoHash());
        if (entry != null && entry.swarm == swarm) {
            driver.feed(input.apply(entry));
        }
    }

    String status(Swarm swarm) {
        Entry entry = entries.get(swarm.infoHash());
        return trouble.isEmpty() && entry != null ? entry.status : trouble;
    }

    void close() {
        driver.stop();
        disconnect();
    }

    private void carryOut(SocketAnnouncer.Effect<Entry> effect) {
        switch (effect) {
            case SocketAnnouncer.Connect<Entry> _ -> connect();
            case SocketAnnouncer.Disconnect(boolean silent) -> {
                disconnect();
                if (silent) {
                    note("is silent");
                }
            }
            case SocketAnnouncer.Ping<Entry> _ -> {
                if (socket != null) {
                    socket.writePing(Buffer.buffer());
                }
            }
            case SocketAnnouncer.Announce(Entry entry, AnnounceEvent event) -> {
                // Where a swarm has taken over its info-hash, a goodbye would be taken for the new one's.
                if (event != AnnounceEvent.STOPPED || !entries.containsKey(entry.swarm.infoHash())) {
                    entry.asked = event;
                    ObjectNode message = announce(entry.swarm).put("numwant", 0);
                    send(event == AnnounceEvent.NONE ? message : message.put("event", event.word()));
                }
            }
        }
    }

    private void connect() {
        int own = ++attempt;
        boolean secure = address.getScheme().equals("wss");
        String path = address.getRawPath().isEmpty() ? "/" : address.getRawPath();
        var options = new WebSocketConnectOptions()
                .setHost(address.getHost().replaceAll("[\\[\\]]", ""))
                .setPort(address.getPort() > 0 ? address.getPort() : secure ? 443 : 80)
                .setSsl(secure)
                .setURI(address.getRawQuery() == null ? path : path + "?" + address.getRawQuery())
                .setAllowOriginHeader(false)
                .setConnectTimeout(CONNECT.toMillis())
                .setTimeout(CONNECT.toMillis());
        checkAddress(path).compose(_ -> client.connect(options)).onComplete((opened, failure) -> {
            if (own != attempt) {
                if (failure == null) {
                    opened.close();
                }
            } else if (failure != null) {
                lost("does not answer: " + failure.getMessage());
            } else {
                listen(opened, own);
            }
        });
    }

    private Future<Void> checkAddress(String path) {
        return path.equals("/") && address.getRawQuery() == null || tabs.isChosen(address)
                ? Future.succeededFuture()
                : Future.fromCompletionStage(
                                CompletableFuture.runAsync(
                                        () -> Hearsay.requireTracker(address), Thread::startVirtualThread),
                                context)
                        .recover(failure ->
                                Future.failedFuture(Objects.requireNonNullElse(failure.getCause(), failure)));
    }

    private void listen(WebSocket opened, int own) {
        socket = opened;
        Hangup.watch(opened);
        opened.setWriteQueueMaxSize(MAX_QUEUED_BYTES);
        opened.textMessageHandler(this::receive);
        opened.binaryMessageHandler(bytes -> receive(bytes.toString()));
        opened.pongHandler(_ -> driver.feed(new SocketAnnouncer.Pong<>()));
        opened.exceptionHandler(_ -> opened.close());
        opened.closeHandler(_ -> {
            if (own == attempt) {
                lost("has closed the connection");
            }
        });
        if (!trouble.isEmpty()) {
            tabs.log.info("tracker {} answers again", shown(address));
        }
        trouble = "";
        driver.feed(new SocketAnnouncer.Opened<>());
    }

    private void lost(String reason) {
        socket = null;
        note(reason);
        driver.feed(new SocketAnnouncer.Closed<>());
    }

    private void note(String reason) {
        if (trouble.isEmpty()) {
            tabs.log.warn(
                    "tracker {} {}. It is tried again, and tabs that are connected stay so.", shown(address), reason);
        }
        trouble = reason;
    }

    private void disconnect() {
        attempt++;
        if (socket != null) {
            socket.close();
            socket = null;
        }
    }

    private static ObjectNode about(Swarm swarm) {
        return Json.object()
                .put("action", "announce")
                .put("info_hash", swarm.infoHash().toLatin1())
                .put("peer_id", swarm.peerId().toLatin1());
    }

    /** Some trackers count a peer that does not know its size as a seeder, so such a one claims to lack a byte. */
    private static ObjectNode announce(Swarm swarm) {
        Swarm.Progress progress = swarm.progress();
        return about(swarm)
                .put("uploaded", progress.uploaded())
                .put("downloaded", progress.downloaded())
                .put("left", Math.abs(progress.left()));
    }

    /** A tracker that does not read misses its ping too, and is given up for that. */
    private void send(JsonNode message) {
        if (socket != null && !socket.writeQueueFull()) {
            socket.writeTextMessage(message.toString());
        }
    }

    private void receive(String text) {
        try {
            JsonNode message = Json.parse(text);
            String hash = message.path("info_hash").stringValue("");
            Entry entry = hash.isEmpty() ? null : entries.get(Hash160.ofLatin1(hash));
            String refusal = Json.quoted(message.path("failure reason"));
            if (!refusal.isEmpty()) {
                tabs.warn("tracker " + shown(address) + " refuses: " + refusal);
                if (entry != null) {
                    entry.status = "refuses: " + refusal;
                }
            } else if (entry != null && (message.hasNonNull("offer") || message.hasNonNull("answer"))) {
                signal(entry, message);
            } else if (entry != null && (message.has("interval") || message.has("complete"))) {
                replied(entry, message);
            }
        } catch (MalformedException malformed) {
            tabs.warn("a message of tracker " + shown(address) + " is passed over: " + malformed.getMessage());
        }
    }

    private void signal(Entry entry, JsonNode message) {
        Hash160 from = Hash160.ofLatin1(message.path("peer_id").stringValue(""));
        String offerId = message.path("offer_id").stringValue("");
        if (offerId.isEmpty() || offerId.length() > MAX_OFFER_ID_LENGTH) {
            throw new MalformedException("offer_id must have 1 to " + MAX_OFFER_ID_LENGTH + " characters");
        }
        if (from.equals(entry.swarm.peerId())) {
            return;
        }
        if (!message.hasNonNull("offer")) {
            entry.mesh.answered(
                    from, offerId, message.path("answer").path("sdp").stringValue(""));
            return;
        }
        entry.mesh.offered(from, message.path("offer").path("sdp").stringValue(""), sdp -> {
            ObjectNode answer =
                    about(entry.swarm).put("to_peer_id", from.toLatin1()).put("offer_id", offerId);
            answer.putObject("answer").put("type", "answer").put("sdp", sdp);
            send(answer);
        });
    }

    private void replied(Entry entry, JsonNode reply) {
        AnnounceEvent asked = entry.asked;
        if (asked == null) {
            return; // It is the reply to the offers.
        }
        entry.asked = null;
        driver.feed(new SocketAnnouncer.Replied<>(entry, nanos(reply, "interval"), nanos(reply, "min interval")));
        int takers = count(reply, "incomplete");
        int others = Math.max(0, count(reply, "complete") + takers - 1);
        entry.status = "knows " + others + (others == 1 ? " other peer" : " other peers");
        // bittorrent-tracker counts a tab that waits with a magnet link as complete, so a seeder greets all once.
        boolean onlyTakers =
                entry.swarm.progress().left() == 0 && (asked != AnnounceEvent.STARTED || entry.swarm.isV2());
        entry.mesh.offer(onlyTakers ? takers : others).onSuccess(offers -> {
            if (offers.isEmpty() || entries.get(entry.swarm.infoHash()) != entry) {
                return;
            }
            ObjectNode message = announce(entry.swarm).put("numwant", offers.size());
            var list = message.putArray("offers");
            offers.forEach(offer -> list.addObject()
                    .put("offer_id", offer.id())
                    .putObject("offer")
                    .put("type", "offer")
                    .put("sdp", offer.sdp()));
            send(message);
        });
    }

    private static int count(JsonNode reply, String key) {
        return Math.clamp(reply.path(key).asLong(0), 0, Integer.MAX_VALUE / 2);
    }

    private static long nanos(JsonNode reply, String key) {
        return TimeUnit.SECONDS.toNanos(count(reply, key));
    }
}
