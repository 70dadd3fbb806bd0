package shoal.core.mainline;

import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import shoal.codec.base.Hash160;
import shoal.codec.base.PeerAddress;

/** The peers that others have announced here. When it is full, what was announced longest ago goes. */
final class PeerStore {
    static final int MAX_TORRENTS = 2_000;
    static final int MAX_PEERS = 100;
    static final int MAX_PORTS = 4;

    private static final long LIFE_NANOS = 1_800_000_000_000L;

    /** The answer must fit one datagram beside both lists of nodes. */
    private static final int TOLD_V4 = 50;

    private static final int TOLD_V6 = 20;

    private final LinkedHashMap<Hash160, LinkedHashMap<PeerAddress, Long>> torrents = new LinkedHashMap<>();

    void put(Hash160 infoHash, PeerAddress peer, long nowNanos) {
        LinkedHashMap<PeerAddress, Long> peers = torrents.getOrDefault(infoHash, new LinkedHashMap<>());
        torrents.putLast(infoHash, peers);
        peers.putLast(peer, nowNanos + LIFE_NANOS);
        List<PeerAddress> ofSender = peers.keySet().stream()
                .filter(other -> other.subscriber().equals(peer.subscriber()))
                .toList();
        if (ofSender.size() > MAX_PORTS && !peer.isLocal()) {
            peers.remove(ofSender.getFirst());
        } else if (peers.size() > MAX_PEERS) {
            peers.pollFirstEntry();
        }
        if (torrents.size() > MAX_TORRENTS) {
            torrents.pollFirstEntry();
        }
    }

    Stream<PeerAddress> live(Hash160 infoHash, long nowNanos) {
        return torrents.getOrDefault(infoHash, new LinkedHashMap<>()).entrySet().stream()
                .filter(peer -> peer.getValue() > nowNanos)
                .map(Map.Entry::getKey);
    }

    /** Returns random peers of the requester's address family. Addresses of a local network are sent only within it. */
    List<PeerAddress> get(Hash160 infoHash, PeerAddress asker, long nowNanos, RandomGenerator random) {
        var live = new ArrayList<>(live(infoHash, nowNanos)
                .filter(peer -> peer.isV6() == asker.isV6() && asker.mayShare(peer))
                .toList());
        Collections.shuffle(live, random);
        return live.subList(0, Math.min(live.size(), asker.isV6() ? TOLD_V6 : TOLD_V4));
    }
}
