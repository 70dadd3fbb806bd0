package shoal.core.tracker;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash160;
import shoal.codec.base.PeerAddress;
import shoal.codec.base.Quota;
import shoal.codec.base.StateMachine;

/**
 * A tracker's state and responses. A torrent has two groups of peers that cannot reach each other: classic ones, which
 * are known by address and port and expire, and those on WebSockets, which are known by peer id and last as long as
 * their socket.
 */
public final class Tracker implements StateMachine<Tracker.Input, Tracker.Effect> {
    public static final int MAX_PEERS_TOLD = 200;
    public static final int MAX_SCRAPED = 128;

    /** @param offers how many offers of one announce are passed on */
    public record Limits(int torrents, int peers, int peersPerAddress, int offers, long intervalNanos) {}

    /**
     * One HTTP request, or one WebSocket.
     *
     * @param own whether it is the seeder in the tracker's process, to which no limit applies
     */
    public record Client(long id, PeerAddress address, boolean webSocket, boolean own) {}

    public record Offer(String id, String sdp) {}

    /** The counts are those of the requester's group, except {@code downloaded}. */
    public record Counts(int complete, int incomplete, long downloaded) {}

    public record Listed(Hash160 peerId, PeerAddress address, boolean own) {}

    public sealed interface Input {}

    /**
     * @param port of a classic peer; 0 if it takes no connections
     * @param wanted how many addresses a classic peer asks for
     * @param offers of a peer on a WebSocket
     */
    public record Announce(
            Client client,
            Hash160 infoHash,
            Hash160 peerId,
            AnnounceEvent event,
            boolean complete,
            int port,
            int wanted,
            List<Offer> offers)
            implements Input {}

    /** @param peerId need not be the announced one, since libtorrent answers under another */
    public record Answer(Client client, Hash160 infoHash, Hash160 peerId, Hash160 toPeerId, String offerId, String sdp)
            implements Input {}

    public record Scrape(Client client, List<Hash160> infoHashes) implements Input {}

    /** A closed tab sends no "stopped", so this is how most peers on WebSockets leave. */
    public record Closed(Client client) implements Input {}

    public record Tick() implements Input {}

    public sealed interface Effect {
        Client to();
    }

    public record Announced(Client to, Hash160 infoHash, Counts counts, List<Listed> peers) implements Effect {}

    public record Offered(Client to, Hash160 infoHash, Hash160 from, Offer offer) implements Effect {}

    public record Answered(Client to, Answer answer) implements Effect {}

    /** The peer that an answer is meant for has left. This is not an error. */
    public record Undelivered(Client to, Hash160 infoHash) implements Effect {}

    public record Scraped(Client to, Map<Hash160, Counts> files) implements Effect {}

    /** @param infoHash null for a scrape */
    public record Refused(Client to, @Nullable Hash160 infoHash, String reason) implements Effect {}

    private static final class Peer {
        final Torrent torrent;
        final Group group;
        final String key;
        final Client client;
        final Listed listed;
        boolean complete;
        boolean counted;
        boolean hasOffered;

        Peer(Torrent torrent, String key, Announce first) {
            this.torrent = torrent;
            this.key = key;
            client = first.client;
            group = torrent.groupOf(client);
            listed = new Listed(first.peerId, client.address.withPort(first.port), client.own);
        }
    }

    private static final class Group {
        final SampledMap<String, Peer> seeders = new SampledMap<>();
        final SampledMap<String, Peer> takers = new SampledMap<>();

        @Nullable Peer own;

        @Nullable Peer get(String key) {
            Peer seeder = seeders.get(key);
            return seeder != null ? seeder : takers.get(key);
        }

        SampledMap<String, Peer> holding(Peer peer) {
            return peer.complete ? seeders : takers;
        }

        boolean isEmpty() {
            return seeders.size() + takers.size() == 0;
        }
    }

    private static final class Torrent {
        final Hash160 infoHash;
        final Group classic = new Group();
        final Group web = new Group();
        long downloaded;

        Torrent(Hash160 infoHash) {
            this.infoHash = infoHash;
        }

        Group groupOf(Client client) {
            return client.webSocket ? web : classic;
        }
    }

    private final Limits limits;
    private final RandomGenerator random;
    private final Quota<String> places;
    private final Map<Hash160, Torrent> torrents = new HashMap<>();
    private final Map<Client, Set<Peer>> bySocket = new HashMap<>();

    /** Classic peers, the next one to expire first. */
    private final LinkedHashMap<Peer, Long> expiries = new LinkedHashMap<>();

    private final List<Effect> effects = new ArrayList<>();

    public Tracker(Limits limits, RandomGenerator random) {
        this.limits = limits;
        this.random = random;
        places = new Quota<>(limits.peers, limits.peersPerAddress);
    }

    @Override
    public List<Effect> handle(Input input, long nowNanos) {
        effects.clear();
        while (deadlineNanos() <= nowNanos) {
            remove(expiries.firstEntry().getKey());
        }
        switch (input) {
            case Announce announce -> announce(announce, nowNanos);
            case Answer answer -> route(answer);
            case Scrape scrape -> scrape(scrape);
            case Closed(Client client) ->
                List.copyOf(bySocket.getOrDefault(client, Set.of())).forEach(this::remove);
            case Tick _ -> {}
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return expiries.isEmpty() ? Long.MAX_VALUE : expiries.firstEntry().getValue();
    }

    private void announce(Announce announce, long nowNanos) {
        Client client = announce.client;
        // The key of a classic peer is its address, so no peer can stop or move the entry of another.
        String key = client.webSocket
                ? announce.peerId.toLatin1()
                : client.address.withPort(announce.port).compact();
        Peer peer = find(announce.infoHash, client, key);
        if (peer != null && !mayReplace(client, peer.client)) {
            effects.add(new Refused(
                    client, announce.infoHash, "another client has this peer_id or port; choose a new one"));
            return;
        }
        if (peer != null
                && (announce.event == AnnounceEvent.STOPPED
                        || !peer.listed.peerId.equals(announce.peerId)
                        || client.webSocket && !client.equals(peer.client))) {
            remove(peer);
            peer = null;
        }
        if (announce.event == AnnounceEvent.STOPPED) {
            effects.add(new Announced(client, announce.infoHash, counts(announce.infoHash, client), List.of()));
            return;
        }
        if (peer == null) {
            peer = admit(announce, key);
        }
        if (peer != null) {
            update(peer, announce, nowNanos);
            introduce(peer, announce);
        }
    }

    /** A tab that reconnects may be quicker than the news that its old socket is dead. */
    private static boolean mayReplace(Client next, Client earlier) {
        return next.own || !earlier.own && next.address.subscriber().equals(earlier.address.subscriber());
    }

    private @Nullable Peer find(Hash160 infoHash, Client asker, String key) {
        Torrent torrent = torrents.get(infoHash);
        return torrent == null ? null : torrent.groupOf(asker).get(key);
    }

    private @Nullable Peer admit(Announce announce, String key) {
        Client client = announce.client;
        if (!client.own && !torrents.containsKey(announce.infoHash) && torrents.size() >= limits.torrents) {
            effects.add(new Refused(
                    client,
                    announce.infoHash,
                    "the tracker is full with " + limits.torrents + " torrents; try again later"));
            return null;
        }
        if (!client.own && !places.take(client.address.subscriber())) {
            effects.add(new Refused(
                    client,
                    announce.infoHash,
                    places.isFull()
                            ? "the tracker is full with " + limits.peers + " peers; try again later"
                            : "this address has " + limits.peersPerAddress
                                    + " peers here, which is the limit; stop some torrents"));
            return null;
        }
        var peer = new Peer(torrents.computeIfAbsent(announce.infoHash, Torrent::new), key, announce);
        if (client.own) {
            peer.group.own = peer;
        }
        if (client.webSocket) {
            bySocket.computeIfAbsent(client, _ -> new LinkedHashSet<>()).add(peer);
        }
        return peer;
    }

    private void update(Peer peer, Announce announce, long nowNanos) {
        boolean completed = announce.event == AnnounceEvent.COMPLETED;
        if (completed && !peer.counted) {
            peer.counted = true;
            peer.torrent.downloaded++;
        }
        peer.group.holding(peer).remove(peer.key);
        peer.complete = announce.complete || completed;
        peer.group.holding(peer).put(peer.key, peer);
        if (!peer.client.webSocket) {
            expiries.putLast(peer, nowNanos + limits.intervalNanos * 5 / 2); // It survives one lost announce.
        }
    }

    private void introduce(Peer peer, Announce announce) {
        Client client = announce.client;
        Counts counts = counts(announce.infoHash, client);
        if (!client.webSocket) {
            List<Peer> others = choose(peer, Math.min(announce.wanted, MAX_PEERS_TOLD), true);
            effects.add(new Announced(
                    client,
                    announce.infoHash,
                    counts,
                    others.stream().map(other -> other.listed).toList()));
            return;
        }
        effects.add(new Announced(client, announce.infoHash, counts, List.of()));
        List<Peer> others = choose(peer, Math.min(announce.offers.size(), limits.offers), !peer.hasOffered);
        peer.hasOffered |= others.contains(peer.group.own);
        for (int i = 0; i < others.size(); i++) {
            effects.add(new Offered(others.get(i).client, announce.infoHash, announce.peerId, announce.offers.get(i)));
        }
    }

    /**
     * A leecher gets seeders and leechers in the swarm's proportion. A seeder gets other seeders only if leechers are
     * lacking.
     */
    private List<Peer> choose(Peer asker, int count, boolean ownFirst) {
        Group group = asker.group;
        Predicate<Peer> useful = other -> !other.listed.peerId.equals(asker.listed.peerId)
                && (other.client.webSocket
                        || other.listed.address.port() > AnnounceRequest.NO_PORT
                                && (other.client.own || asker.client.address.mayShare(other.listed.address)));
        var chosen = new LinkedHashSet<Peer>();
        if (ownFirst && count > 0 && group.own != null && useful.test(group.own)) {
            chosen.add(group.own);
        }
        Predicate<Peer> fits = useful.and(other -> !chosen.contains(other));
        int seeders = asker.complete
                ? 0
                : Math.ceilDiv(count * group.seeders.size(), group.seeders.size() + group.takers.size());
        chosen.addAll(group.seeders.sample(seeders - chosen.size(), fits, random));
        chosen.addAll(group.takers.sample(count - chosen.size(), fits, random));
        chosen.addAll(group.seeders.sample(count - chosen.size(), fits, random));
        return new ArrayList<>(chosen);
    }

    private void route(Answer answer) {
        Peer offerer = find(answer.infoHash, answer.client, answer.toPeerId.toLatin1());
        effects.add(
                offerer == null
                        ? new Undelivered(answer.client, answer.infoHash)
                        : new Answered(offerer.client, answer));
    }

    /** An info-hash is all that it takes to get a file from the seeder, so there is no scrape of all torrents. */
    private void scrape(Scrape scrape) {
        int asked = scrape.infoHashes.size();
        if (asked == 0 || asked > MAX_SCRAPED) {
            effects.add(new Refused(
                    scrape.client, null, "a scrape names " + asked + " info-hashes, allowed are 1 to " + MAX_SCRAPED));
            return;
        }
        var files = new LinkedHashMap<Hash160, Counts>();
        scrape.infoHashes.forEach(infoHash -> files.put(infoHash, counts(infoHash, scrape.client)));
        effects.add(new Scraped(scrape.client, files));
    }

    private Counts counts(Hash160 infoHash, Client asker) {
        Torrent torrent = torrents.get(infoHash);
        if (torrent == null) {
            return new Counts(0, 0, 0);
        }
        Group group = torrent.groupOf(asker);
        return new Counts(group.seeders.size(), group.takers.size(), torrent.downloaded);
    }

    private void remove(Peer peer) {
        peer.group.holding(peer).remove(peer.key);
        if (peer.equals(peer.group.own)) {
            peer.group.own = null;
        }
        if (!peer.client.own) {
            places.release(peer.client.address.subscriber());
        }
        expiries.remove(peer);
        bySocket.computeIfPresent(peer.client, (_, peers) -> peers.remove(peer) && peers.isEmpty() ? null : peers);
        if (peer.torrent.classic.isEmpty() && peer.torrent.web.isEmpty()) {
            torrents.remove(peer.torrent.infoHash);
        }
    }
}
