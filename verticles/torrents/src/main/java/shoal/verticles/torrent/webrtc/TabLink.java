package shoal.verticles.torrent.webrtc;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash160;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.torrent.spi.ByteStream;
import shoal.verticles.torrent.spi.Swarm;

/** One WebRTC connection in one swarm, from the offer to its end. Its first channel carries the classic wire. */
final class TabLink implements Rtc.Listener, ByteStream {
    private static final Logger LOG = LoggerFactory.getLogger(TabLink.class);
    private static final int MAX_SDP_LENGTH = 16_384;
    private static final long SETUP_NANOS = Duration.ofSeconds(20).toNanos();

    /** A tab in the background may run its timers only once a minute. */
    private static final long SILENCE_NANOS = Duration.ofSeconds(150).toNanos();

    private static final long DIRECT_STATS_NANOS = Duration.ofSeconds(1).toNanos();

    /** The goodbye needs a moment to leave. */
    private static final long LINGER_NANOS = Duration.ofMillis(250).toNanos();

    /** Shoal's peers know each other by this line. Others must not get a second channel, since webtorrent would take it for the first. */
    private static final Pattern MARK = Pattern.compile("(?m)^a=x-shoal:1 \\p{XDigit}{40} \\p{XDigit}{40}$");

    private static final Pattern MEDIA = Pattern.compile("(?m)^m=(?!application )");

    private final Tabs tabs;
    private final Swarm swarm;
    private final boolean initiator;
    private final Rtc.Connection connection;
    private final Promise<String> ended = Promise.promise();
    private final Map<String, Long> relayCounted = new HashMap<>();
    private @Nullable Hash160 peer;
    private @Nullable ControlChannel control;
    private boolean isOpen;
    private boolean mayBeRelayed;
    private long deadlineNanos = StateMachineDriver.nowNanos() + SETUP_NANOS;
    private long statsAtNanos;

    TabLink(Tabs tabs, Swarm swarm, boolean initiator) {
        this.tabs = tabs;
        this.swarm = swarm;
        this.initiator = initiator;
        connection = tabs.connect(this);
    }

    Future<String> offer() {
        return connection.offer().map(this::marked).onFailure(this::fail);
    }

    Future<String> answer(Hash160 from, String offer) {
        return learn(from, offer)
                .compose(_ -> connection.answer(Candidates.pruned(offer)))
                .map(this::marked)
                .onFailure(this::fail);
    }

    void accept(Hash160 from, String answer) {
        learn(from, answer)
                .compose(_ -> connection.accept(Candidates.pruned(answer)))
                .onFailure(this::fail);
    }

    private Future<Void> learn(Hash160 from, String sdp) {
        peer = from;
        deadlineNanos = StateMachineDriver.nowNanos() + SETUP_NANOS;
        if (sdp.length() > MAX_SDP_LENGTH
                || !sdp.startsWith("v=0")
                || !sdp.contains("\nm=application ")
                || MEDIA.matcher(sdp).find()) {
            return Future.failedFuture("its session description is malformed");
        }
        noteRelays(sdp);
        // libdatachannel copies the unknown lines of an offer to its answer.
        if (MARK.matcher(sdp).find() && !sdp.contains(mark())) {
            control = new ControlChannel(connection, swarm, tabs, this::close);
        }
        return Future.succeededFuture();
    }

    private String marked(String sdp) {
        noteRelays(sdp);
        return sdp + mark() + "\r\n";
    }

    private String mark() {
        return "a=x-shoal:1 " + swarm.infoHash().toHex() + " " + swarm.peerId().toHex();
    }

    private void noteRelays(String sdp) {
        mayBeRelayed |= sdp.contains(" typ relay");
    }

    private void fail(Throwable failure) {
        if (peer != null && !hasEnded()) {
            tabs.warn("a WebRTC peer of " + swarm.name() + " is passed over: " + failure.getMessage());
        }
        close(String.valueOf(failure.getMessage()));
    }

    boolean isInitiator() {
        return initiator;
    }

    boolean isOpen() {
        return isOpen;
    }

    boolean awaitsAnswer() {
        return peer == null && !hasEnded();
    }

    private boolean hasEnded() {
        return ended.future().isComplete();
    }

    @Override
    public void opened() {
        if (hasEnded()) {
            return;
        }
        isOpen = true;
        deadlineNanos = Long.MAX_VALUE;
        if (control != null) {
            control.start("tab " + peer);
        }
        if (!hasEnded()) {
            swarm.connected(this, initiator);
        }
    }

    @Override
    public void broken(String reason) {
        close(reason);
    }

    @Override
    public void refusedBy(String turnServer) {
        tabs.warn("the relay " + turnServer
                + " refuses the credentials. Check webrtc.turnSecretFile and this machine's clock.");
    }

    void tick(long now) {
        if (hasEnded()) {
            if (now >= deadlineNanos) {
                abort();
            }
        } else if (now >= deadlineNanos) {
            if (peer != null && !isOpen) {
                tabs.warn("no way to a WebRTC peer of " + swarm.name()
                        + " was found. Behind routers it takes a STUN or TURN server in webrtc.servers.");
            }
            close(isOpen ? "it fell silent" : "no way to it was found");
        } else if (isOpen) {
            watch(now);
        }
    }

    private void watch(long now) {
        if (control != null) {
            control.tick();
            // A channel can close at one end without notifying the other, while ICE still reports a healthy connection.
            if (control.hasHeard() && control.isTab()) {
                deadlineNanos = now + SILENCE_NANOS;
            }
        }
        Hash160 id = peer;
        if (mayBeRelayed && id != null && now >= statsAtNanos) {
            statsAtNanos = Long.MAX_VALUE;
            connection.relayed().onSuccess(relayed -> charge(id, relayed));
        }
    }

    private void charge(Hash160 id, Rtc.Relayed relayed) {
        long now = StateMachineDriver.nowNanos();
        statsAtNanos = relayed.now() ? now : now + DIRECT_STATS_NANOS;
        long fresh = relayed.bytesByPair().entrySet().stream()
                .mapToLong(pair -> Math.max(0, pair.getValue() - relayCounted.getOrDefault(pair.getKey(), 0L)))
                .sum();
        relayCounted.putAll(relayed.bytesByPair());
        tabs.budget()
                .charge(id, fresh, now)
                .filter(_ -> relayed.now() && !hasEnded())
                .ifPresent(reason -> {
                    tabs.warn("a relayed WebRTC connection ends: " + reason);
                    close(reason);
                });
    }

    @Override
    public Transport transport() {
        return Transport.WEBRTC;
    }

    @Override
    public @Nullable Endpoint remote() {
        return null;
    }

    @Override
    public void onBytes(Consumer<ByteBuffer> handler) {
        connection.wire().onMessage(bytes -> {
            if (!hasEnded()) {
                handler.accept(bytes);
            }
        });
    }

    @Override
    public void onClose(Consumer<String> handler) {
        ended.future().onSuccess(handler::accept);
    }

    @Override
    public Future<Void> write(ByteBuffer bytes) {
        return hasEnded()
                ? Future.failedFuture(ended.future().result())
                : connection.wire().send(bytes);
    }

    @Override
    public void close(String reason) {
        if (!ended.tryComplete(reason)) {
            return;
        }
        LOG.debug("WebRTC peer {} of {}: {}", peer, swarm.name(), reason);
        if (control != null && isOpen) {
            control.close(reason);
            deadlineNanos = StateMachineDriver.nowNanos() + LINGER_NANOS;
        } else {
            abort();
        }
    }

    /** Ends the connection without waiting for the goodbye to leave. */
    void abort() {
        close("this process ends");
        if (deadlineNanos != Long.MIN_VALUE) {
            deadlineNanos = Long.MIN_VALUE;
            tabs.closed(this);
            connection.close();
        }
    }
}
