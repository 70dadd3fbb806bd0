package shoal.testkit.dht;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.SignedRecord;
import shoal.core.dht.Dht;
import shoal.testkit.sim.SimNetwork;
import shoal.testkit.sim.Simulation;

/**
 * A network of {@link Dht} machines that all join through the first one; no table is filled from outside. A message takes 10 to
 * 100 ms, and one in a hundred is lost for good. Signatures are not computed, since no node here forges any.
 */
public final class Population {
    private static final long EPOCH_SECONDS = 1_790_000_000L;
    private static final Duration GROWTH = Duration.ofMinutes(2);
    private static final Duration LIMIT = Duration.ofMinutes(10);
    private static final int NODES_PER_RECORD = 10;
    private static final byte[] UNSIGNED = {1};

    private final Simulation simulation;
    private final SimNetwork<NodeId, Message> network;
    private final RandomGenerator random;
    private final Liars liars;
    private final Node first;
    private final List<Node> honest = new ArrayList<>();
    private final List<Provided> records = new ArrayList<>();
    private final List<Survey.Sample> samples = new ArrayList<>();
    private int born;
    private int joining;
    private int announcing;
    private int searching;
    private long nextQuery;

    private sealed interface Message {}

    private record Question(Contact from, long requestId, Frame frame) implements Message {}

    private record Answer(long requestId, Frame frame) implements Message {}

    private record Provided(Hash256 key, Node provider) {}

    /**
     * Lets the nodes join within two minutes, and then has a tenth as many records announced.
     *
     * @param lies the attacks that a fifth of the nodes use in turn, from the start; empty for an honest network
     */
    public Population(long seed, int size, List<Liars.Lie> lies) {
        simulation = Simulation.of(seed).loss(0.01).delayMillis(10, 100);
        network = new SimNetwork<>(simulation);
        random = simulation.random("population", 0);
        liars = new Liars(simulation.random("liars", 0));
        first = new Node();
        first.join(List.of());
        for (int i = 1; i < size; i++) {
            Liars.Lie lie = lies.isEmpty() || i % 5 != 4 ? null : lies.get(i / 5 % lies.size());
            simulation.after(GROWTH.multipliedBy(i).dividedBy(size), () -> arrive(lie));
        }
        simulation.runUntil(() -> born == size && joining == 0, LIMIT);
        for (int i = 0; i < Math.max(1, size / NODES_PER_RECORD); i++) {
            provide();
        }
        simulation.runUntil(() -> announcing == 0, LIMIT);
    }

    /**
     * Has honest nodes, chosen at random, look for the records of living providers, evenly over the duration.
     *
     * @param turnover the share of the nodes that vanish silently in ten minutes; a new one joins for each
     */
    public Survey survey(int lookups, Duration duration, double turnover) {
        samples.clear();
        long leaving = Math.round(turnover * honest.size() * duration.toSeconds() / 600);
        for (long i = 0; i < leaving; i++) {
            simulation.after(duration.multipliedBy(i).dividedBy(leaving), this::replaceOne);
        }
        for (int i = 1; i <= lookups; i++) {
            simulation.after(duration.multipliedBy(i).dividedBy(lookups), this::search);
        }
        simulation.runFor(duration);
        simulation.runUntil(() -> searching == 0, LIMIT);
        return new Survey(List.copyOf(samples));
    }

    /** Questions and answers since the first node began. */
    public long messagesSent() {
        return network.messagesSent();
    }

    @Override
    public String toString() {
        return simulation.toString();
    }

    private void arrive(Liars.@Nullable Lie lie) {
        var node = new Node();
        if (lie != null) {
            liars.add(node.contact, lie);
        }
        node.join(first.contact.endpoints());
    }

    private void provide() {
        Node provider = anyHonest();
        Hash256 key = randomHash();
        announcing++;
        provider.unannounced.add(key);
        provider.feed(new Dht.Announce(key, new byte[0]));
    }

    /** The bootstrap stays, since newcomers know no other address. So does a node whose lookup is being measured. */
    private void replaceOne() {
        Node leaving = anyHonest();
        if (leaving == first || !leaving.searches.isEmpty()) {
            simulation.after(Duration.ofMillis(100), this::replaceOne);
            return;
        }
        honest.remove(leaving);
        leaving.isGone = true;
        network.leave(leaving.contact.id());
        int before = records.size() + leaving.unannounced.size();
        records.removeIf(record -> record.provider() == leaving);
        announcing -= leaving.unannounced.size();
        for (int i = records.size(); i < before; i++) {
            provide();
        }
        arrive(null);
    }

    private void search() {
        Node asker = anyHonest();
        Provided wanted = records.isEmpty() ? null : records.get(random.nextInt(records.size()));
        if (wanted == null || wanted.provider() == asker || asker.searches.containsKey(wanted.key())) {
            searching++;
            simulation.after(Duration.ofMillis(100), () -> {
                searching--;
                search();
            });
            return;
        }
        searching++;
        var search = new Search(wanted.key(), nextQuery++);
        asker.searches.put(wanted.key(), search);
        asker.feed(new Dht.FindProviders(wanted.key(), search.query));
    }

    private Node anyHonest() {
        return honest.get(random.nextInt(honest.size()));
    }

    private Hash256 randomHash() {
        byte[] bytes = new byte[Hash256.SIZE_BYTES];
        random.nextBytes(bytes);
        return Hash256.of(bytes);
    }

    /** One lookup, as it is seen from its questions and answers. */
    private final class Search {
        final Hash256 key;
        final long query;
        final long beganNanos = simulation.nowNanos();
        final Map<NodeId, Integer> depths = new HashMap<>();

        @Nullable Hash256 closest;

        int hops;
        int questions;
        double secondsToRecord = Double.POSITIVE_INFINITY;

        Search(Hash256 key, long query) {
            this.key = key;
            this.query = query;
        }

        void asks(NodeId node) {
            questions++;
            depths.putIfAbsent(node, 1);
        }

        void answered(NodeId from, List<Contact> named) {
            int depth = depths.getOrDefault(from, 1);
            named.forEach(contact -> depths.putIfAbsent(contact.id(), depth + 1));
            Hash256 distance = from.hash().xor(key);
            if (closest == null || distance.compareTo(closest) < 0) {
                closest = distance;
                hops = depth;
            }
        }

        double seconds() {
            return (simulation.nowNanos() - beganNanos) / 1e9;
        }
    }

    private final class Node {
        final Contact contact;
        final Dht dht;
        final List<Hash256> unannounced = new ArrayList<>();
        final Map<Hash256, Search> searches = new HashMap<>();
        final Map<Long, Search> searchByRequest = new HashMap<>();
        boolean isGone;
        boolean hasJoined;
        long tickNanos = Long.MAX_VALUE;

        @Nullable Question answering;

        Node() {
            int number = born++;
            contact = new Contact(new NodeId(randomHash()), List.of(new Endpoint("node" + number, 1)));
            dht = new Dht(
                    contact.id(),
                    contact.endpoints(),
                    EPOCH_SECONDS,
                    simulation.random("node", number),
                    record -> new SignedRecord(record, UNSIGNED, UNSIGNED),
                    _ -> true);
            network.join(contact.id(), this::received);
        }

        void join(List<Endpoint> bootstrap) {
            joining++;
            feed(new Dht.Bootstrap(bootstrap, true));
        }

        /** A deadline that moves away keeps its event, which spares the queue millions of them. */
        void feed(Dht.Input input) {
            for (Dht.Effect effect : dht.handle(input, simulation.nowNanos())) {
                carryOut(effect);
            }
            long deadline = dht.deadlineNanos();
            if (deadline < tickNanos) {
                tickNanos = deadline;
                simulation.at(deadline, () -> {
                    if (tickNanos == deadline && !isGone) {
                        tickNanos = Long.MAX_VALUE;
                        feed(new Dht.Tick());
                    }
                });
            }
        }

        private void received(NodeId from, Message message) {
            switch (message) {
                case Question question -> {
                    answering = question;
                    feed(new Dht.Received(from, question.from().endpoints(), question.requestId(), question.frame()));
                }
                case Answer(long requestId, Frame frame) -> {
                    if (frame instanceof DhtFrame.Providers(var _, List<Contact> named)) {
                        Search search = searchByRequest.remove(requestId);
                        if (search != null) {
                            search.answered(from, named);
                        }
                    }
                    feed(new Dht.Answered(requestId, from, frame));
                }
            }
        }

        private void carryOut(Dht.Effect effect) {
            switch (effect) {
                case Dht.Ask(long requestId, Contact to, Frame request) -> {
                    if (request instanceof DhtFrame.FindProviders(Hash256 key)
                            && searches.get(key) instanceof Search search) {
                        search.asks(to.id());
                        searchByRequest.put(requestId, search);
                    }
                    send(to.id(), new Question(contact, requestId, request));
                }
                case Dht.AskEndpoint(long requestId, Endpoint _, Frame request) ->
                    send(first.contact.id(), new Question(contact, requestId, request));
                case Dht.Respond(long requestId, Frame truth) -> {
                    Question question = Objects.requireNonNull(answering);
                    Frame answer =
                            liars.includes(contact.id()) ? liars.answer(contact.id(), question.frame(), truth) : truth;
                    send(question.from().id(), new Answer(requestId, answer));
                }
                case Dht.ProvidersFound(long _, Hash256 key, var _) -> {
                    if (searches.get(key) instanceof Search search) {
                        search.secondsToRecord = Math.min(search.secondsToRecord, search.seconds());
                    }
                }
                case Dht.QueryDone(long query, int _) -> {
                    Search search = searches.values().stream()
                            .filter(each -> each.query == query)
                            .findFirst()
                            .orElseThrow();
                    searches.remove(search.key);
                    searching--;
                    samples.add(
                            new Survey.Sample(search.hops, search.questions, search.secondsToRecord, search.seconds()));
                }
                case Dht.Announced(Hash256 key, int _) -> {
                    if (unannounced.remove(key)) {
                        announcing--;
                        records.add(new Provided(key, this));
                    }
                }
                case Dht.Bootstrapped _ -> {
                    if (!hasJoined) {
                        hasJoined = true;
                        joining--;
                        if (!liars.includes(contact.id())) {
                            honest.add(this);
                        }
                    }
                }
                case Dht.NodesFound _, Dht.BootstrapWaiting _, Dht.BootstrapFailed _ -> {}
            }
        }

        private void send(NodeId to, Message message) {
            network.send(contact.id(), to, message, 0);
        }
    }
}
