package shoal.verticles.torrent;

import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.PeerAddress;
import shoal.codec.base.Throttle;
import shoal.core.bittorrent.PexMessage;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.torrent.spi.Hearsay;

/** Tells one peer of the swarm's other peers, and learns its own (BEP 11). */
final class PeerExchange {
    private static final long INTERVAL_NANOS = 60_000_000_000L;
    private static final int MAX_ADDRESSES = 50;

    private final TorrentSwarm swarm;
    private final PeerSession session;
    private final Set<PeerAddress> told = new HashSet<>();

    /** A peer may send one message a minute. What is far beyond that would keep this process dialling its victims. */
    private final Throttle<String> messages = new Throttle<>(1 / 30.0, 3);

    private long nextNanos = Long.MIN_VALUE;

    PeerExchange(TorrentSwarm swarm, PeerSession session) {
        this.swarm = swarm;
        this.session = session;
    }

    /** Sends what has changed, once a minute at most. */
    void tell(long nowNanos) {
        int id = session.extensions().pexId();
        if (id == 0 || !swarm.isPublic() || nowNanos < nextNanos) {
            return;
        }
        Set<PeerAddress> now = swarm.connections.sessions().stream()
                .filter(other -> other != session)
                .map(PeerExchange::listeningAddress)
                .filter(Objects::nonNull)
                .filter(peer()::mayShare)
                .collect(Collectors.toSet());
        List<PeerAddress> added = now.stream()
                .filter(address -> !told.contains(address))
                .limit(MAX_ADDRESSES)
                .toList();
        List<PeerAddress> dropped = told.stream()
                .filter(address -> !now.contains(address))
                .limit(MAX_ADDRESSES)
                .toList();
        if (!added.isEmpty() || !dropped.isEmpty()) {
            told.addAll(added);
            dropped.forEach(told::remove);
            nextNanos = nowNanos + INTERVAL_NANOS;
            session.wire.send(new PexMessage(added, dropped).toMessage(id));
        }
    }

    void heard(byte[] payload) {
        if (swarm.isPublic() && messages.allows("", StateMachineDriver.nowNanos())) {
            PeerAddress sender = session.wire.mayBeForwarded() ? Hearsay.INTERNET : peer();
            swarm.connections.found(
                    PexMessage.parse(payload).added().stream()
                            .filter(sender::mayShare)
                            .limit(2 * MAX_ADDRESSES)
                            .map(PeerAddress::toEndpoint)
                            .toList(),
                    false);
        }
    }

    private PeerAddress peer() {
        return Objects.requireNonNullElse(session.wire.remote, Hearsay.INTERNET);
    }

    private static @Nullable PeerAddress listeningAddress(PeerSession session) {
        PeerAddress remote = session.wire.remote;
        Endpoint listens = session.address;
        return remote == null || listens == null ? null : remote.withPort(listens.port());
    }
}
