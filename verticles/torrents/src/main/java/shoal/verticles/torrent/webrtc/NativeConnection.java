package shoal.verticles.torrent.webrtc;

import dev.onvoid.webrtc.CreateSessionDescriptionObserver;
import dev.onvoid.webrtc.PeerConnectionObserver;
import dev.onvoid.webrtc.RTCAnswerOptions;
import dev.onvoid.webrtc.RTCConfiguration;
import dev.onvoid.webrtc.RTCDataChannel;
import dev.onvoid.webrtc.RTCDataChannelInit;
import dev.onvoid.webrtc.RTCIceCandidate;
import dev.onvoid.webrtc.RTCIceGatheringState;
import dev.onvoid.webrtc.RTCIceServer;
import dev.onvoid.webrtc.RTCIceTransportPolicy;
import dev.onvoid.webrtc.RTCOfferOptions;
import dev.onvoid.webrtc.RTCPeerConnection;
import dev.onvoid.webrtc.RTCPeerConnectionIceErrorEvent;
import dev.onvoid.webrtc.RTCPeerConnectionState;
import dev.onvoid.webrtc.RTCSdpType;
import dev.onvoid.webrtc.RTCSessionDescription;
import dev.onvoid.webrtc.RTCStats;
import dev.onvoid.webrtc.RTCStatsType;
import dev.onvoid.webrtc.SetSessionDescriptionObserver;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.verticles.config.IceServers;

/** One RTCPeerConnection of webrtc-java. */
final class NativeConnection implements Rtc.Connection {
    /** A STUN server that does not answer would hold the description up for half a minute. */
    private static final long GATHER_MILLIS = 3000;

    private static final int UNAUTHORIZED = 401;

    private final NativeRtc rtc;
    private final Rtc.Listener listener;
    private final NativeChannel wire;
    private final AtomicBoolean hasWire = new AtomicBoolean();
    private final Promise<String> described = Promise.promise();
    private final List<NativeChannel> channels = new ArrayList<>();

    // These belong to the library's calling thread.
    private @Nullable RTCPeerConnection connection;
    private boolean isDescribed;

    NativeConnection(NativeRtc rtc, List<IceServers.Server> servers, boolean relayOnly, Rtc.Listener listener) {
        this.rtc = rtc;
        this.listener = listener;
        wire = new NativeChannel(rtc, NativeChannel.Kind.STREAM, listener::opened, listener::broken);
        channels.add(wire);
        var configuration = new RTCConfiguration();
        configuration.iceTransportPolicy = relayOnly ? RTCIceTransportPolicy.RELAY : RTCIceTransportPolicy.ALL;
        for (IceServers.Server each : servers) {
            var server = new RTCIceServer();
            server.urls.add(each.url());
            server.username = each.username();
            server.password = each.credential();
            configuration.iceServers.add(server);
        }
        rtc.call(() -> connection = rtc.factory.createPeerConnection(configuration, new Observer()));
    }

    @Override
    public Future<String> offer() {
        hasWire.set(true);
        call(open -> {
            wire.attach(open.createDataChannel("wire", new RTCDataChannelInit()));
            open.createOffer(new RTCOfferOptions(), new Description());
        });
        return described.future();
    }

    @Override
    public Future<String> answer(String offer) {
        return learn(RTCSdpType.OFFER, offer).compose(_ -> {
            call(open -> open.createAnswer(new RTCAnswerOptions(), new Description()));
            return described.future();
        });
    }

    @Override
    public Future<Void> accept(String answer) {
        return learn(RTCSdpType.ANSWER, answer);
    }

    private Future<Void> learn(RTCSdpType type, String sdp) {
        Promise<Void> learned = Promise.promise();
        Runnable malformed = () -> rtc.tell(() -> learned.tryFail("its session description is malformed"));
        call(open -> {
            try {
                open.setRemoteDescription(
                        new RTCSessionDescription(type, sdp),
                        then(() -> rtc.tell(learned::tryComplete), _ -> malformed.run()));
            } catch (RuntimeException | Error unparsed) {
                malformed.run();
            }
        });
        return learned.future();
    }

    @Override
    public Rtc.Channel wire() {
        return wire;
    }

    @Override
    public Rtc.Channel agreed(String label, int id, boolean binary) {
        var channel = new NativeChannel(
                rtc, binary ? NativeChannel.Kind.BINARY : NativeChannel.Kind.TEXT, () -> {}, listener::broken);
        channels.add(channel);
        var init = new RTCDataChannelInit();
        init.negotiated = true;
        init.id = id;
        call(open -> channel.attach(open.createDataChannel(label, init)));
        return channel;
    }

    @Override
    public Future<Rtc.Relayed> relayed() {
        Promise<Rtc.Relayed> counted = Promise.promise();
        call(open -> open.getStats(report -> {
            Rtc.Relayed relayed = relayed(report.getStats());
            rtc.tell(() -> counted.complete(relayed));
        }));
        return counted.future();
    }

    /** A pair does not tell whether it is relayed; its candidates do. */
    private static Rtc.Relayed relayed(Map<String, RTCStats> stats) {
        var bytes = new HashMap<String, Long>();
        Object selected = "";
        for (RTCStats each : stats.values()) {
            Map<String, Object> values = each.getAttributes();
            if (each.getType() == RTCStatsType.TRANSPORT) {
                selected = values.getOrDefault("selectedCandidatePairId", "");
            } else if (each.getType() == RTCStatsType.CANDIDATE_PAIR
                    && (isRelay(stats.get(String.valueOf(values.get("localCandidateId"))))
                            || isRelay(stats.get(String.valueOf(values.get("remoteCandidateId")))))) {
                bytes.put(each.getId(), count(values.get("bytesSent")) + count(values.get("bytesReceived")));
            }
        }
        return new Rtc.Relayed(bytes.containsKey(selected.toString()), bytes);
    }

    private static boolean isRelay(@Nullable RTCStats candidate) {
        return candidate != null
                && ("relay".equals(candidate.getAttributes().get("candidateType"))
                        || candidate.getAttributes().get("relayProtocol") != null);
    }

    private static long count(@Nullable Object value) {
        return value instanceof Number number ? number.longValue() : 0;
    }

    @Override
    public void close() {
        described.tryFail("the connection was given up");
        List<NativeChannel> all = List.copyOf(channels);
        rtc.call(() -> {
            RTCPeerConnection open = connection;
            connection = null;
            all.forEach(NativeChannel::close);
            if (open != null) {
                open.close();
            }
            all.forEach(NativeChannel::dispose);
        });
    }

    /** Nothing is called on a connection that is closed, since its native object is gone. */
    private void call(Consumer<RTCPeerConnection> task) {
        rtc.call(() -> {
            if (connection != null) {
                task.accept(connection);
            }
        });
    }

    private void describe() {
        call(open -> {
            if (!isDescribed) {
                isDescribed = true;
                String sdp = open.getLocalDescription().sdp;
                RtcSocketBuffers.enlarge(sdp);
                rtc.tell(() -> described.tryComplete(sdp));
            }
        });
    }

    private static SetSessionDescriptionObserver then(Runnable success, Consumer<String> failure) {
        return new SetSessionDescriptionObserver() {
            @Override
            public void onSuccess() {
                success.run();
            }

            @Override
            public void onFailure(String reason) {
                failure.accept(reason);
            }
        };
    }

    private final class Description implements CreateSessionDescriptionObserver {
        @Override
        public void onSuccess(RTCSessionDescription own) {
            call(open -> open.setLocalDescription(
                    own, then(() -> rtc.callLater(GATHER_MILLIS, NativeConnection.this::describe), this::onFailure)));
        }

        @Override
        public void onFailure(String reason) {
            rtc.tell(() -> described.tryFail(reason));
        }
    }

    private final class Observer implements PeerConnectionObserver {
        @Override
        public void onIceCandidate(RTCIceCandidate candidate) {}

        @Override
        public void onIceGatheringChange(RTCIceGatheringState state) {
            if (state == RTCIceGatheringState.COMPLETE) {
                describe();
            }
        }

        @Override
        public void onIceCandidateError(RTCPeerConnectionIceErrorEvent error) {
            if (error.getErrorCode() == UNAUTHORIZED) {
                rtc.tell(() -> listener.refusedBy(error.getUrl()));
            }
        }

        @Override
        public void onConnectionChange(RTCPeerConnectionState state) {
            if (state == RTCPeerConnectionState.FAILED) {
                rtc.tell(() -> listener.broken("the connection broke"));
            }
        }

        @Override
        public void onDataChannel(RTCDataChannel channel) {
            if (hasWire.compareAndSet(false, true)) {
                wire.attach(channel); // Its first message may follow at once.
            } else {
                rtc.tell(() -> listener.broken("it opened a second channel"));
            }
        }
    }
}
