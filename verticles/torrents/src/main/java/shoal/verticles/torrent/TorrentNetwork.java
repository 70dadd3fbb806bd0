package shoal.verticles.torrent;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.net.InetAddress;
import java.net.URI;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.SequencedSet;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash160;
import shoal.codec.metainfo.TorrentInfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.verticles.config.Profile;
import shoal.verticles.driver.RateLimitedLog;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.environment.Environment;
import shoal.verticles.torrent.announce.TrackerDiscovery;
import shoal.verticles.torrent.spi.Announcement;
import shoal.verticles.torrent.spi.ByteStream;
import shoal.verticles.torrent.spi.Dialer;
import shoal.verticles.torrent.spi.Discovery;
import shoal.verticles.torrent.spi.Swarm;
import shoal.verticles.torrent.tcp.TcpTransport;
import shoal.verticles.torrent.webrtc.TabGenerator;
import shoal.verticles.torrent.webrtc.WebRtcDiscovery;

/** The transports of one process, its ways to find peers, and the budget of connections that its swarms share. */
final class TorrentNetwork {
    /** In Azureus style (BEP 20). */
    private static final String CLIENT_PREFIX = "-SH0100-";

    private static final int PORTS_TRIED = 8;

    /** One host may use all connections while no other wants them, but can count on only one of so many. */
    private static final int SHARES = 8;

    /** Tabs hide their addresses, so all of them count as one host, whose share is a half. */
    private static final String TABS = "";

    final Vertx vertx;
    final Profile profile;
    final Hash160 peerId = newPeerId();
    final RateLimitedLog log = new RateLimitedLog(TorrentNetwork.class);

    /** What all wires have queued beside pieces; they keep the count. */
    long queuedBytes;

    private final List<URI> ownTrackers;
    private final TcpTransport tcp;
    private final UdpTransports udp;
    /** Each is tried when those before it have failed. */
    private final List<Dialer> dialers = new ArrayList<>();

    private final List<Discovery> discoveries = new ArrayList<>();
    private final Set<PeerWire> wires = new LinkedHashSet<>();

    /** The wires that others have opened, by subscriber, oldest first. */
    private final Map<String, SequencedSet<PeerWire>> callers = new HashMap<>();

    private int dialling;
    private int port;

    TorrentNetwork(
            Environment environment,
            Vertx vertx,
            Profile profile,
            List<URI> ownTrackers,
            @Nullable TabGenerator generator) {
        this.vertx = vertx;
        this.profile = profile;
        this.ownTrackers = ownTrackers;
        tcp = new TcpTransport(vertx);
        dialers.add(tcp);
        discoveries.add(new WebRtcDiscovery(environment, vertx, profile, generator));
        udp = new UdpTransports(vertx.getOrCreateContext());
        if (profile.torrent().utp()) {
            dialers.add(udp);
        }
        if (isOpen()) {
            discoveries.add(new TrackerDiscovery(vertx.getOrCreateContext(), environment.variables(), ownTrackers));
        }
    }

    private static Hash160 newPeerId() {
        var random = new byte[6];
        new SecureRandom().nextBytes(random);
        return Hash160.ofLatin1(CLIENT_PREFIX + HexFormat.of().formatHex(random));
    }

    /** A process that is neither public nor a tracker's seeder only dials the peers that a link names. */
    boolean isOpen() {
        return isPublic() || !ownTrackers.isEmpty();
    }

    boolean isPublic() {
        return profile.torrent().isPublic();
    }

    Future<?> start(Consumer<ByteStream> incoming) {
        if (!isOpen()) {
            return Future.succeededFuture();
        }
        return vertx.executeBlocking(profile::torrentAddress, false)
                .compose(host -> listen(host, incoming, PORTS_TRIED))
                .onFailure(_ -> udp.close())
                .onSuccess(bound -> port = bound);
    }

    /** TCP and UDP need the same number, and the one that the system chooses for UDP may be taken for TCP. */
    private Future<Integer> listen(InetAddress host, Consumer<ByteStream> incoming, int tries) {
        Profile.Torrent settings = profile.torrent();
        boolean joinsDht = isPublic() && settings.dht();
        try {
            int number = settings.utp() || joinsDht
                    ? udp.listen(host, settings.port(), settings.utp() ? incoming : null)
                    : settings.port();
            return tcp.listen(new Endpoint(host.getHostAddress(), number), incoming)
                    .compose(
                            bound -> joinsDht ? joinDht().map(bound) : Future.succeededFuture(bound),
                            taken -> settings.port() == 0 && tries > 1
                                    ? listen(host, incoming, tries - 1)
                                    : Future.failedFuture(taken));
        } catch (IOException taken) {
            return Future.failedFuture(taken);
        }
    }

    private Future<Void> joinDht() {
        try {
            discoveries.add(udp.joinDht(profile.torrent().dhtRouterAddresses()));
            return Future.succeededFuture();
        } catch (IOException noSocket) {
            return Future.failedFuture(noSocket);
        }
    }

    /** 0 if nothing listens. */
    int port() {
        return port;
    }

    /** The trackers that may learn of this torrent. A private one keeps to those that it names. */
    List<URI> trackersFor(TorrentLink link) {
        TorrentInfo info = link.info();
        boolean isPrivate = info != null && info.isPrivate();
        return Stream.of(
                        isPrivate ? List.<URI>of() : ownTrackers,
                        isPublic() ? link.trackers() : List.<URI>of(),
                        isPublic() && !isPrivate ? profile.torrent().trackerAddresses() : List.<URI>of())
                .flatMap(List::stream)
                .distinct()
                .toList();
    }

    /** As {@link #trackersFor}, without the own trackers, whose addresses hold a secret. */
    List<URI> trackersToName(TorrentLink link) {
        return trackersFor(link).stream()
                .filter(tracker -> !ownTrackers.contains(tracker))
                .toList();
    }

    List<Announcement> announce(Swarm swarm) {
        return discoveries.stream()
                .flatMap(discovery -> discovery.announce(swarm).stream())
                .toList();
    }

    /** Fails with the first transport's reason. */
    Future<ByteStream> dial(Endpoint peer, boolean utpFirst) {
        dialling++;
        List<Dialer> order = utpFirst ? dialers.reversed() : dialers;
        Future<ByteStream> attempt = order.getFirst().dial(peer);
        for (Dialer next : order.subList(1, order.size())) {
            attempt = attempt.recover(first -> next.dial(peer).recover(_ -> Future.failedFuture(first)));
        }
        return attempt.andThen(_ -> dialling--);
    }

    int room() {
        int surplus = callers.keySet().stream().mapToInt(this::surplus).sum();
        return Math.max(0, profile.torrent().connections() - wires.size() + surplus - dialling);
    }

    private int surplus(String host) {
        int share = Math.max(1, profile.torrent().connections() / (host.equals(TABS) ? 2 : SHARES));
        return callers.get(host) instanceof Set<PeerWire> ofHost ? Math.max(0, ofHost.size() - share) : 0;
    }

    /** Closes an idle wire, or else the newest of the host that is furthest beyond its share, if that is further than the newcomer's. */
    private void makeRoom(@Nullable String newcomer) {
        long now = StateMachineDriver.nowNanos();
        int own = newcomer == null ? 0 : surplus(newcomer);
        wires.stream()
                .filter(wire -> wire.isIdle(now))
                .findFirst()
                .ifPresentOrElse(
                        idle -> idle.close("was idle, and another peer needs the connection"),
                        () -> callers.entrySet().stream()
                                .filter(host -> surplus(host.getKey()) > own)
                                .max(Comparator.comparingInt(host -> surplus(host.getKey())))
                                .ifPresent(host -> host.getValue()
                                        .getLast()
                                        .close("had more than its share, and another peer needs the connection")));
    }

    /** Starts a wire on the stream, or closes it if no connection can be spared. */
    @Nullable PeerWire open(ByteStream stream, @Nullable Endpoint dialled, PeerWire.Owner owner) {
        var wire = new PeerWire(this, stream, dialled, owner);
        String host = dialled != null ? null : wire.remote == null ? TABS : wire.remote.subscriber();
        if (wires.size() >= profile.torrent().connections()) {
            makeRoom(host);
        }
        if (wires.size() >= profile.torrent().connections()) {
            stream.close("all " + wires.size() + " connections of torrent.connections are in use");
            return null;
        }

        wires.add(wire);
        wire.closed().onSuccess(_ -> wires.remove(wire));
        if (host != null) {
            callers.computeIfAbsent(host, _ -> new LinkedHashSet<>()).add(wire);
            wire.closed()
                    .onSuccess(_ -> callers.computeIfPresent(
                            host, (_, ofHost) -> ofHost.remove(wire) && ofHost.isEmpty() ? null : ofHost));
        }
        return wire;
    }

    void tick(long nowNanos) {
        log.forEach(wires, wire -> wire.tick(nowNanos));
    }

    Future<?> close() {
        List.copyOf(wires).forEach(wire -> wire.close("this process stops"));
        udp.close();
        return Future.join(Stream.concat(
                                Stream.of(tcp.close()), discoveries.stream().map(Discovery::close))
                        .toList())
                .otherwiseEmpty();
    }
}
