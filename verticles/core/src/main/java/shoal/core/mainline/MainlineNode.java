package shoal.core.mainline;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Backoff;
import shoal.codec.base.Hash160;
import shoal.codec.base.MalformedException;
import shoal.codec.base.PeerAddress;
import shoal.codec.base.StateMachine;
import shoal.codec.base.Throttle;
import shoal.codec.metainfo.Bencode;

/**
 * A node of the Mainline DHT. It keeps a routing table for each address family (BEP 32), answers others, and looks up
 * and announces the torrents that it tracks, periodically. It puts no items of its own (BEP 44): a link names a model's bytes, and an item that could change
 * them would add a key to trust.
 */
public final class MainlineNode implements StateMachine<MainlineNode.Input, MainlineNode.Effect> {
    private static final long SECOND = 1_000_000_000L;
    private static final long QUERY_TIMEOUT_NANOS = 3 * SECOND;
    private static final long UPKEEP_NANOS = 5 * SECOND;
    private static final long REPEAT_NANOS = 900 * SECOND;
    private static final Backoff ROUNDS = new Backoff(4 * SECOND, REPEAT_NANOS);
    private static final long LONGEST_WAIT_FOR_MORE_NANOS = 60 * SECOND;
    private static final int MAX_RUNNING_TOPICS = 8;
    private static final int MAX_ROUTERS = 32;
    private static final int PROBES_PER_SECOND = 10;

    public sealed interface Input {}

    public record Tick() implements Input {}

    /** @param datagram valid during the call */
    public record Received(PeerAddress from, ByteBuffer datagram) implements Input {}

    /**
     * The bootstrap nodes, which are asked while few others are known. They enter no routing table, since every client
     * asks them.
     */
    public record Routers(List<PeerAddress> addresses) implements Input {}

    /** @param port where this machine takes connections; 0 to look up without announcing */
    public record Track(Hash160 infoHash, int port) implements Input {}

    public record FindMore(Hash160 infoHash) implements Input {}

    public record Forget(Hash160 infoHash) implements Input {}

    public sealed interface Effect {}

    /** @param reveals the tracked info-hash that the datagram names, or null */
    public record Send(
            PeerAddress to, ByteBuffer datagram, @Nullable Hash160 reveals) implements Effect {}

    public record Found(Hash160 infoHash, List<PeerAddress> peers) implements Effect {}

    /** A round of lookups has ended. @param announcedTo how many nodes are asked to keep this machine's address */
    public record Searched(Hash160 infoHash, int answers, int announcedTo) implements Effect {}

    /** A lookup of the own id has ended. Without answers the routers' names should be resolved again. */
    public record Refreshed(int answers) implements Effect {}

    /** What is looked up repeatedly: a torrent, or the own id if infoHash is null. */
    private static final class Topic {
        final @Nullable Hash160 infoHash;
        final int port;
        int running;
        int answers;
        int announcedTo;
        int rounds;
        long dueNanos;
        long earliestNanos;
        boolean forgotten;

        Topic(@Nullable Hash160 infoHash, int port) {
            this.infoHash = infoHash;
            this.port = port;
        }
    }

    private record Lookup(Topic topic, Search search, boolean v6, Hash160 target) {}

    private record Asked(
            PeerAddress to, long untilNanos, @Nullable Lookup lookup) {}

    private final RandomGenerator random;
    private final boolean readOnly;

    /** By whether they are of IPv6. */
    private final Map<Boolean, NodeTable> tables = new TreeMap<>();

    private final Responder responder;
    private final Topic self = new Topic(null, 0);
    private final Map<Hash160, Topic> topics = new LinkedHashMap<>();

    /** By transaction id; the next one to time out comes first. */
    private final LinkedHashMap<String, Asked> asked = new LinkedHashMap<>();

    private final Throttle<String> probes = new Throttle<>(PROBES_PER_SECOND, 4 * PROBES_PER_SECOND);
    private final Throttle<String> probesOfOne = new Throttle<>(1.0 / 60, 1);
    private final List<Effect> effects = new ArrayList<>();
    private List<PeerAddress> routers = List.of();
    private int runningTopics;
    private long nextTopicNanos = Long.MAX_VALUE;
    private long upkeepNanos;
    private long nowNanos;

    /**
     * @param readOnly whether it only asks, as a node should that others cannot reach (BEP 43)
     * @param random must be unpredictable, since transaction ids and tokens come from it
     */
    public MainlineNode(boolean v4, boolean v6, boolean readOnly, RandomGenerator random) {
        this.random = random;
        this.readOnly = readOnly;
        if (v4) {
            tables.put(false, new NodeTable(random));
        }
        if (v6) {
            tables.put(true, new NodeTable(random));
        }
        responder = new Responder(tables, random);
        self.dueNanos = Long.MAX_VALUE;
    }

    @Override
    public List<Effect> handle(Input input, long now) {
        effects.clear();
        nowNanos = now;
        switch (input) {
            case Tick _ -> {}
            case Received(PeerAddress from, ByteBuffer datagram) -> receive(from, datagram);
            case Routers(List<PeerAddress> addresses) -> takeRouters(addresses);
            case Track(Hash160 infoHash, int port) -> {
                forget(infoHash);
                topics.put(infoHash, new Topic(infoHash, port));
                nextTopicNanos = now;
            }
            case FindMore(Hash160 infoHash) -> {
                Topic topic = topics.get(infoHash);
                if (topic != null) {
                    plan(topic, Math.min(topic.dueNanos, topic.earliestNanos));
                }
            }
            case Forget(Hash160 infoHash) -> forget(infoHash);
        }
        while (!asked.isEmpty() && asked.firstEntry().getValue().untilNanos <= now) {
            Asked late = asked.pollFirstEntry().getValue();
            table(late.to).failed(late.to);
            failed(late);
        }
        if (now >= upkeepNanos) {
            upkeepNanos = now + UPKEEP_NANOS;
            tables.values()
                    .forEach(table -> table.questionable(now)
                            .ifPresent(node -> findNode(node.address(), table.idBeside(node), null)));
        }
        if (now >= nextTopicNanos) {
            beginDueTopics();
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return Math.min(
                Math.min(upkeepNanos, nextTopicNanos),
                asked.isEmpty() ? Long.MAX_VALUE : asked.firstEntry().getValue().untilNanos);
    }

    Hash160 id(boolean v6) {
        return Objects.requireNonNull(tables.get(v6)).self();
    }

    private NodeTable table(PeerAddress address) {
        return Objects.requireNonNull(tables.get(address.isV6()));
    }

    private void takeRouters(List<PeerAddress> addresses) {
        List<PeerAddress> before = routers;
        routers = addresses.stream()
                .filter(router -> tables.containsKey(router.isV6()))
                .distinct()
                .limit(MAX_ROUTERS)
                .toList();
        if (before.isEmpty() && (!routers.isEmpty() || self.rounds == 0)) {
            plan(self, nowNanos);
            topics.values().forEach(topic -> plan(topic, nowNanos));
        }
    }

    private void forget(Hash160 infoHash) {
        Topic topic = topics.remove(infoHash);
        if (topic != null) {
            topic.forgotten = true;
        }
    }

    private void plan(Topic topic, long dueNanos) {
        topic.dueNanos = dueNanos;
        nextTopicNanos = Math.min(nextTopicNanos, dueNanos);
    }

    /** Topics that wait for a place begin when another one ends. */
    private void beginDueTopics() {
        nextTopicNanos = Long.MAX_VALUE;
        var all = new ArrayList<>(topics.values());
        all.sort(Comparator.comparingLong(topic -> topic.dueNanos));
        all.addFirst(self);
        for (Topic topic : all) {
            if (topic.running == 0 && topic.dueNanos > nowNanos) {
                plan(topic, topic.dueNanos);
            } else if (topic.running == 0 && runningTopics < MAX_RUNNING_TOPICS) {
                begin(topic);
            }
        }
    }

    private void begin(Topic topic) {
        runningTopics++;
        topic.running = tables.size();
        topic.answers = 0;
        topic.announcedTo = 0;
        if (topic.infoHash != null) { // In a small DHT, this node may be the only one that stores the peers.
            List<PeerAddress> kept = responder.peersOf(topic.infoHash, nowNanos).stream()
                    .filter(this::isBelieved)
                    .toList();
            if (!kept.isEmpty()) {
                effects.add(new Found(topic.infoHash, kept));
            }
        }
        tables.forEach((v6, table) -> {
            Hash160 target = Objects.requireNonNullElse(topic.infoHash, table.self());
            var search = new Search(target);
            table.closest(target, 2 * NodeTable.K, true).forEach(search::add);
            if (table.closest(target, NodeTable.K, false).size() < NodeTable.K) {
                routers.stream().filter(router -> router.isV6() == v6).forEach(search::addRouter);
            }
            advance(new Lookup(topic, search, v6, target));
        });
    }

    private void advance(Lookup lookup) {
        Topic topic = lookup.topic;
        if (lookup.search.isDone() && tables.get(lookup.v6) instanceof NodeTable table) {
            // A newcomer's router may have named only nodes that surround the target. The table has others by now.
            table.closest(lookup.target, table.size(), false).stream()
                    .filter(DhtContact::isSecure)
                    .limit(NodeTable.K)
                    .forEach(lookup.search::add);
        }
        for (PeerAddress to : topic.forgotten ? List.<PeerAddress>of() : lookup.search.next()) {
            if (topic.infoHash == null) {
                findNode(to, lookup.target, lookup);
            } else {
                ask(to, "get_peers", Map.of("info_hash", Krpc.bytes(lookup.target)), lookup, lookup.target);
            }
        }
        if (!lookup.search.isDone()) {
            return;
        }
        topic.answers += lookup.search.answers();
        if (topic.port != 0 && !topic.forgotten) {
            for (Search.Keeper keeper : lookup.search.keepers()) {
                topic.announcedTo++;
                ask(
                        keeper.address(),
                        "announce_peer",
                        Map.of(
                                "info_hash",
                                Krpc.bytes(lookup.target),
                                "port",
                                new Bencode.Int(topic.port),
                                "token",
                                new Bencode.Bytes(keeper.token())),
                        null,
                        lookup.target);
            }
        }
        if (--topic.running == 0) {
            end(topic);
        }
    }

    /** While few nodes answer, the DHT is being joined or is still forming, so the next round comes soon. */
    private void end(Topic topic) {
        runningTopics--;
        long pause = ROUNDS.nanos(topic.rounds++);
        boolean settled = topic.answers >= NodeTable.K && topic.infoHash != null;
        long wait = settled ? REPEAT_NANOS : topic.answers == 0 ? Math.min(pause, LONGEST_WAIT_FOR_MORE_NANOS) : pause;
        topic.dueNanos = nowNanos + wait - random.nextLong(wait / 8);
        topic.earliestNanos = nowNanos + Math.min(pause, LONGEST_WAIT_FOR_MORE_NANOS);
        nextTopicNanos = nowNanos;
        if (topic.infoHash == null) {
            effects.add(new Refreshed(topic.answers));
        } else if (!topic.forgotten) {
            effects.add(new Searched(topic.infoHash, topic.answers, topic.announcedTo));
        }
    }

    private void findNode(PeerAddress to, Hash160 target, @Nullable Lookup lookup) {
        ask(to, "find_node", Map.of("target", Krpc.bytes(target)), lookup, null);
    }

    private void ask(
            PeerAddress to,
            String method,
            Map<String, Bencode> given,
            @Nullable Lookup lookup,
            @Nullable Hash160 reveals) {
        var arguments = new HashMap<>(given);
        arguments.put("id", Krpc.bytes(table(to).self()));
        NodeTable other = tables.get(!to.isV6());
        if (other != null && other.size() < NodeTable.K && (method.equals("find_node") || method.equals("get_peers"))) {
            arguments.put("want", Krpc.list(List.of("n4", "n6")));
        }
        String transaction;
        do {
            transaction = Bencode.Bytes.of(
                            ByteBuffer.allocate(4).putInt(random.nextInt()).array())
                    .latin1();
        } while (asked.containsKey(transaction));
        asked.put(transaction, new Asked(to, nowNanos + QUERY_TIMEOUT_NANOS, lookup));
        effects.add(new Send(
                to,
                ByteBuffer.wrap(new Krpc.Query(transaction, method, Bencode.Dict.of(arguments), readOnly).encode()),
                reveals));
    }

    /** What is malformed gets no answer, since it may not even be meant for the DHT. */
    private void receive(PeerAddress from, ByteBuffer datagram) {
        if (!tables.containsKey(from.isV6()) || datagram.remaining() > Krpc.MAX_BYTES) {
            return;
        }
        var bytes = new byte[datagram.remaining()];
        datagram.get(datagram.position(), bytes);
        Krpc message;
        try {
            message = Krpc.parse(bytes);
        } catch (MalformedException noMessage) {
            return;
        }
        if (message instanceof Krpc.Query query) {
            answer(query, from);
            return;
        }
        Asked question = asked.get(message.transaction());
        if (question == null || !question.to.equals(from)) {
            return;
        }
        asked.remove(message.transaction());
        if (message instanceof Krpc.Reply reply
                && Krpc.text(reply.values(), "id").length() == Hash160.SIZE_BYTES) {
            take(reply, new DhtContact(Krpc.id(reply.values(), "id"), from), question.lookup);
        } else {
            failed(question);
        }
    }

    private void answer(Krpc.Query query, PeerAddress from) {
        Krpc reply = readOnly ? null : responder.answer(query, from, table(from).self(), nowNanos);
        if (reply != null) {
            effects.add(new Send(from, ByteBuffer.wrap(reply.encode()), null));
        }
        if (reply instanceof Krpc.Reply && !query.readOnly() && isBelieved(from)) {
            probe(new DhtContact(Krpc.id(query.arguments(), "id"), from));
        }
    }

    /** A forwarder makes strangers come from loopback, so a sender there counts only in a DHT that is local itself. */
    private boolean isBelieved(PeerAddress sender) {
        return !sender.isLoopback() || routers.isEmpty() || routers.stream().anyMatch(PeerAddress::isLocal);
    }

    /** A node is entered only when it has answered, since a sender's address may be forged. */
    private void probe(DhtContact node) {
        if (table(node.address()).wants(node)
                && !routers.contains(node.address())
                && probesOfOne.allows(node.address().compact() + node.id().toLatin1(), nowNanos)
                && probes.allows("", nowNanos)) {
            ask(node.address(), "ping", Map.of(), null, null);
        }
    }

    private void take(Krpc.Reply reply, DhtContact sender, @Nullable Lookup lookup) {
        PeerAddress from = sender.address();
        NodeTable table = table(from);
        if (!routers.contains(from)) {
            table.answered(sender, nowNanos);
        }
        PeerAddress observed = reply.observed();
        if (observed != null && observed.isV6() == from.isV6() && table.vote(from, observed)) {
            self.rounds = 0;
            plan(self, nowNanos);
        }
        if (lookup != null) {
            lookup.search.answered(sender, Krpc.text(reply.values(), "token"));
        }
        tables.forEach((v6, ofFamily) -> {
            for (DhtContact node : DhtContact.parse(Krpc.text(reply.values(), Krpc.nodesKey(v6)), v6)) {
                if (!from.mayShare(node.address()) || node.id().equals(ofFamily.self())) {
                    continue;
                }
                if (lookup != null && lookup.v6 == v6) {
                    lookup.search.add(node);
                } else {
                    probe(node);
                }
            }
        });
        if (lookup != null) {
            tellPeers(lookup, reply, from);
            advance(lookup);
        }
    }

    private void tellPeers(Lookup lookup, Krpc.Reply reply, PeerAddress from) {
        List<PeerAddress> news = lookup.search.news(Krpc.texts(reply.values(), "values").stream()
                .filter(value -> value.length() == PeerAddress.V4_BYTES || value.length() == PeerAddress.V6_BYTES)
                .map(PeerAddress::new)
                .filter(peer -> from.mayShare(peer))
                .toList());
        if (!news.isEmpty() && lookup.topic.infoHash != null && !lookup.topic.forgotten) {
            effects.add(new Found(lookup.target, news));
        }
    }

    private void failed(Asked question) {
        if (question.lookup != null) {
            question.lookup.search.failed(question.to);
            advance(question.lookup);
        }
    }
}
