package shoal.verticles.torrent;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.SequencedMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash160;
import shoal.codec.metainfo.TorrentLink;
import shoal.core.bittorrent.PeerList;
import shoal.core.bittorrent.PeerMessage;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.torrent.spi.ByteStream;

/** The connections of one swarm: dialling, handshakes and bans. */
final class Connections {
    private static final int MAX_DIALS_AT_ONCE = 16;
    private static final int MAX_BANS = 4096;
    /** A complete swarm waits for leechers, and waits this much longer before it dials an address again. */
    private static final long SEEDING_PAUSE_NANOS = 1_800_000_000_000L;

    private final TorrentSwarm swarm;

    /** libtorrent hangs up on a handshake that offers v2 for a v1 torrent, and a v1 link does not say which kind it names. */
    private boolean upgradeRefused;

    private final TorrentNetwork network;
    private final PeerList addresses = new PeerList();
    private final Map<Hash160, PeerSession> sessions = new LinkedHashMap<>();
    private final SequencedMap<String, Long> bannedUntil = new LinkedHashMap<>();

    private int dialling;

    Connections(TorrentSwarm swarm, TorrentNetwork network) {
        this.swarm = swarm;
        this.network = network;
    }

    List<PeerSession> sessions() {
        return List.copyOf(sessions.values());
    }

    void found(List<Endpoint> peers, boolean named) {
        peers.stream()
                .filter(peer -> peer.port() > 0 && peer.peer() == null)
                .forEach(peer -> addresses.add(peer, named));
        dial();
    }

    void dial() {
        int most = swarm.isClosed() ? 0 : Math.min(MAX_DIALS_AT_ONCE - dialling, network.room());
        for (Endpoint address :
                addresses.take(most, StateMachineDriver.nowNanos() - (swarm.isWhole() ? SEEDING_PAUSE_NANOS : 0))) {
            dialling++;
            network.dial(address, addresses.isUtpFirst(address)).onComplete(result -> {
                dialling--;
                if (result.succeeded()) {
                    begin(result.result(), address, swarm.link().wireHashes().getFirst(), true);
                } else {
                    ended(address, String.valueOf(result.cause().getMessage()), null);
                }
            });
        }
    }

    /** Takes a stream that is known to be for this torrent. */
    void begin(ByteStream stream, @Nullable Endpoint dialled, Hash160 infoHash, boolean initiator) {
        PeerWire wire = network.open(
                stream,
                dialled,
                (greeted, message) -> greet(greeted, (PeerMessage.Handshake) message, initiator ? infoHash : null));
        if (wire == null) {
            ended(dialled, "torrent.connections leaves no room for it", null);
            return;
        }
        wire.closed().onSuccess(why -> {
            if (!wire.isAdmitted()) {
                if (dialled != null && wire.wasHungUpOn()) {
                    // libtorrent with TCP switched off takes the connection and hangs up. Withdrawing the offer of v2
                    // is tried first.
                    addresses.setUtpFirst(dialled, upgradeRefused && stream.transport() == ByteStream.Transport.TCP);
                    upgradeRefused = true;
                }
                ended(dialled, wire.wasHungUpOn() ? why + " before the handshake" : why, null);
            }
        });
        if (initiator) {
            boolean v2 = upgradeRefused ? swarm.link().v2Hash() != null : swarm.mayBeV2();
            wire.send(PeerMessage.Handshake.of(v2, infoHash, network.peerId));
        }
        wire.start();
    }

    /** The peer's handshake has come. @param sent the hash in ours, or null if that is still to be sent */
    void greet(PeerWire wire, PeerMessage.Handshake theirs, @Nullable Hash160 sent) {
        TorrentLink link = swarm.link();
        // A hybrid's peer may answer its v1 hash with the v2 one, which a link need not name (BEP 52).
        boolean mayBeUpgrade = sent != null && link.v2Hash() == null && link.info() == null;
        Hash160 ours = sent != null ? sent : theirs.v2() ? link.wireHashes().getLast() : theirs.infoHash();
        String refusal = swarm.isClosed() || !link.wireHashes().contains(theirs.infoHash()) && !mayBeUpgrade
                ? "speaks of another torrent"
                : refusal(wire, theirs.peerId(), sent != null);
        if (refusal != null) {
            wire.close(refusal);
            return;
        }
        if (sent == null) {
            wire.send(PeerMessage.Handshake.of(swarm.mayBeV2(), ours, network.peerId));
        }
        boolean speaksV2 = !ours.equals(link.v1Hash()) || !theirs.infoHash().equals(link.v1Hash());
        var session = new PeerSession(swarm, wire, theirs, sent != null, speaksV2);
        sessions.put(theirs.peerId(), session);
        wire.handTo(session);
        listensAt(session, wire.dialled);
        wire.closed().onSuccess(why -> closed(session, why));
        session.start();
    }

    private @Nullable String refusal(PeerWire wire, Hash160 peerId, boolean initiator) {
        if (peerId.equals(network.peerId)) {
            return "is this process";
        }
        if (StateMachineDriver.nowNanos() < bannedUntil.getOrDefault(banKey(wire, peerId), Long.MIN_VALUE)) {
            return "is banned for now";
        }
        PeerSession other = sessions.get(peerId);
        if (other == null) {
            return null;
        }
        // When two peers dial each other at once, both keep the connection that the lower id began.
        if (other.isInitiator == initiator || initiator != network.peerId.compareTo(peerId) < 0) {
            return "is connected already";
        }
        other.wire.close("is connected twice");
        return null;
    }

    /** The peer takes connections at this address, which is not dialled while its session lasts. */
    void listensAt(PeerSession session, @Nullable Endpoint address) {
        if (address == null || session.address != null) {
            return;
        }
        // A caller that may have come through a forwarder must not have a port of this machine dialled.
        boolean neverDialled = session.wire.mayBeForwarded() && !addresses.knows(address);
        if (neverDialled || address.equals(session.wire.dialled) || addresses.occupy(address)) {
            session.address = address;
            addresses.talks(address);
        }
    }

    /** A peer chooses its id, and may choose another's. Only on a local network do many honest ones share an address. */
    private static String banKey(PeerWire wire, Hash160 peerId) {
        return wire.remote == null || wire.remote.isLocal() ? peerId.toHex() : wire.remote.subscriber();
    }

    void ban(PeerSession session, String why, long untilNanos) {
        bannedUntil.put(banKey(session.wire, session.peerId), untilNanos);
        if (bannedUntil.size() > MAX_BANS) {
            bannedUntil.pollFirstEntry();
        }
        session.wire.close(why);
    }

    private void closed(PeerSession session, String why) {
        sessions.remove(session.peerId, session);
        session.end();
        ended(session.address, why, session);
        if (session.wire.wasMalformed()) {
            network.log.warn("[TORRENT] dropped {}: {}", session, why);
        } else if (session.sentBytes() > 0) {
            network.log.info(
                    "[TORRENT] {} took {} of {} and gave {}; it {}",
                    session,
                    megabytes(session.sentBytes()),
                    swarm.link(),
                    session.receivedBytes() == 0 ? "nothing" : megabytes(session.receivedBytes()),
                    why);
        }
    }

    private static String megabytes(long bytes) {
        return String.format(Locale.ROOT, "%.1f MB", bytes / 1e6);
    }

    private void ended(@Nullable Endpoint address, String why, @Nullable PeerSession session) {
        if (address != null) {
            long now = StateMachineDriver.nowNanos();
            long notBefore =
                    session == null ? now : bannedUntil.getOrDefault(banKey(session.wire, session.peerId), now);
            addresses.ended(address, why, session != null && session.receivedBytes() > 0, notBefore, now);
        }
    }

    /** Describes the first few peers, each with its outcome. */
    Stream<String> describe() {
        return Stream.concat(
                sessions.values().stream().limit(8).map(session -> session + " (" + session.status() + ")"),
                addresses.describe());
    }
}
