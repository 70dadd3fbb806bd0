package shoal.core.dht;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Backoff;
import shoal.codec.base.Bounds;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.base.StateMachine;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ProviderRecord;
import shoal.codec.wire.SignedRecord;

/**
 * A complete Kademlia node, which joins, answers queries, looks up keys and announces records. It knows peers only by
 * ids that the transport has proven. An endpoint from a referral is a hint until the node there has answered. It works
 * in a network of two nodes, and without a settling time.
 */
public final class Dht implements StateMachine<Dht.Input, Dht.Effect> {
    /** A query without an answer fails after this time. */
    public static final long REQUEST_TIMEOUT_NANOS = 5_000_000_000L;

    public static final long FIRST_RETRY_NANOS = 500_000_000L;
    public static final long MAX_RETRY_NANOS = 15_000_000_000L;

    /**
     * The rounds over all bootstrap endpoints before {@link BootstrapFailed}. With backoff they take about a minute.
     */
    public static final int MAX_BOOTSTRAP_TRIES = 9;

    public static final int MAX_QUERIES = 1024;

    /** The most contacts that are saved for a restart. */
    public static final int MAX_REMEMBERED = 64;

    private static final Backoff RETRIES = new Backoff(FIRST_RETRY_NANOS, MAX_RETRY_NANOS);
    private static final Backoff REFRESHES = Backoff.of(Duration.ofSeconds(30), Duration.ofMinutes(10));
    private static final long EXPIRY_CHECK_NANOS = 60_000_000_000L;
    private static final long RECOVERY_PAUSE_NANOS = 1_000_000_000L;
    private static final int RECOVERY_ROUNDS = 60;

    /** A contact that was heard within this time is taken to be alive, and is not pinged. */
    private static final long FRESH_NANOS = 600_000_000_000L;

    /** Each contact costs a handshake, so a bucket is filled on purpose only this far. Ordinary traffic fills the rest. */
    private static final int ENOUGH_IN_A_BUCKET = 8;

    private static final int MAX_LIFE_CHECKS = 64;
    private static final int MAX_RUNNING_ANNOUNCEMENTS = 8;
    private static final int MAX_HANDED_OVER = 256;
    private static final int MAX_RECORDS_PER_QUERY = 4096;

    /** An event. */
    public sealed interface Input {}

    /** Join through these addresses. With none, this is the first node. */
    public record Bootstrap(List<Endpoint> endpoints, boolean keepTrying) implements Input {
        public Bootstrap {
            endpoints = List.copyOf(endpoints);
        }
    }

    /**
     * Contacts from an earlier run, given before {@link Bootstrap}. They are tried beside the bootstrap endpoints, and
     * any one suffices.
     */
    public record Remembered(List<Contact> contacts) implements Input {
        public Remembered {
            Bounds.requireRange("remembered contacts", contacts.size(), 0, MAX_REMEMBERED);
            contacts = List.copyOf(contacts);
        }
    }

    /**
     * A query from an authenticated peer. The endpoints are those that it advertises, and are empty for a pure client.
     */
    public record Received(NodeId from, List<Endpoint> endpoints, long requestId, Frame request) implements Input {
        public Received {
            endpoints = List.copyOf(endpoints);
        }
    }

    /** The answer to one of our queries, with the authenticated responder. */
    public record Answered(long requestId, NodeId from, Frame response) implements Input {}

    /** One of our queries could not be sent, or got no answer. */
    public record Failed(long requestId) implements Input {}

    /** Announce that we provide the key, until it is withdrawn. Announcing it again replaces the payload. */
    public record Announce(Hash256 key, byte[] payload) implements Input {
        public Announce {
            Bounds.requireRange("payload size", payload.length, 0, ProviderRecord.MAX_PAYLOAD_BYTES);
        }
    }

    public record Withdraw(Hash256 key) implements Input {}

    /** Find the key's providers. The caller chooses the query id, which must be unique among running queries. */
    public record FindProviders(Hash256 key, long queryId) implements Input {}

    /** Find the nodes closest to the target. */
    public record FindNode(Hash256 target, long queryId) implements Input {}

    /** Our addresses have changed, so all records are announced again. */
    public record Moved(List<Endpoint> endpoints) implements Input {
        public Moved {
            endpoints = List.copyOf(endpoints);
        }
    }

    /** The wall clock jumped against the monotonic one: it was set, or the machine slept. */
    public record ClockJumped(long epochSecondsAtZero) implements Input {}

    /** The deadline has come. */
    public record Tick() implements Input {}

    /** An action for the driver. */
    public sealed interface Effect {}

    /** Query the contact. The responder must have the contact's id. */
    public record Ask(long requestId, Contact contact, Frame request) implements Effect {}

    /** Query an endpoint whose node id is unknown. */
    public record AskEndpoint(long requestId, Endpoint endpoint, Frame request) implements Effect {}

    public record Respond(long requestId, Frame response) implements Effect {}

    /** Records new to the query, all verified; newer ones of the same provider replace older ones. */
    public record ProvidersFound(long queryId, Hash256 key, List<SignedRecord> records) implements Effect {}

    /** The closest live nodes, closest first. This ends the query. */
    public record NodesFound(long queryId, List<Contact> closest) implements Effect {}

    /** The query has ended, with this many providers found. */
    public record QueryDone(long queryId, int providerCount) implements Effect {}

    /** This many other nodes store the record. The effect also follows each republication. */
    public record Announced(Hash256 key, int holderCount) implements Effect {}

    /** The node has joined, and knows this many contacts. */
    public record Bootstrapped(int contactCount) implements Effect {}

    /** No bootstrap endpoint has answered yet; the next try comes after the pause. */
    public record BootstrapWaiting(int tries, long pauseNanos) implements Effect {}

    /** No bootstrap answered in this many tries. The effect comes once; with keepTrying the tries continue. */
    public record BootstrapFailed(int tries) implements Effect {}

    private sealed interface Purpose {}

    private record Join() implements Purpose {}

    private record LifeCheck() implements Purpose {}

    private record Step(Operation operation) implements Purpose {}

    private record Store(@Nullable Telling telling) implements Purpose {}

    private record Pending(
            @Nullable Contact contact, @Nullable Endpoint endpoint, long deadlineNanos, Purpose purpose) {}

    /** How one record spreads to the nodes closest to its key. */
    private static final class Telling {
        final Hash256 key;
        int open;
        int kept;

        Telling(Hash256 key) {
            this.key = key;
        }
    }

    private sealed interface Goal {}

    private record Refresh(boolean first) implements Goal {}

    /** Looks for contacts until the bucket has enough. */
    private record Fill(int bucket) implements Goal {}

    private record Tell(Hash256 key) implements Goal {}

    private record NodeQuery(long queryId) implements Goal {}

    private record ProviderQuery(long queryId, Hash256 key, Map<NodeId, SignedRecord> found) implements Goal {}

    private static final class Operation {
        final DhtLookup lookup;
        final Goal goal;

        Operation(DhtLookup lookup, Goal goal) {
            this.lookup = lookup;
            this.goal = goal;
        }
    }

    private enum Joining {
        NOT_ASKED,
        TRYING,
        PAUSING,
        LOOKING,
        JOINED,
        GIVEN_UP
    }

    private final NodeId self;

    private final RandomGenerator random;
    private final Function<ProviderRecord, SignedRecord> signer;
    private final RoutingTable table;
    private final ProviderRecordStore store;
    private final ProviderRepublisher republisher;

    private final LinkedHashMap<Long, Pending> pending = new LinkedHashMap<>();
    private final Set<Operation> operations = new LinkedHashSet<>();
    private final Map<Long, Operation> queries = new HashMap<>();
    private final Set<Long> waitingQueries = new LinkedHashSet<>();
    private final Set<NodeId> checkedForLife = new HashSet<>();
    private final Set<NodeId> askedToJoin = new HashSet<>();
    private final List<Contact> newServers = new ArrayList<>();
    private final List<Effect> effects = new ArrayList<>();

    private List<Endpoint> ownEndpoints;
    private List<Endpoint> bootstrapEndpoints = List.of();
    private boolean keepTrying;
    private boolean failureTold;
    private Joining joining = Joining.NOT_ASKED;
    private int tries;
    private int openTries;
    private long retryNanos = Long.MAX_VALUE;
    private long refreshNanos = Long.MAX_VALUE;
    private int refreshes;
    private long expiryNanos;
    private long nextRequestId = 1;
    private long lastIssuedSeconds;
    private long epochSecondsAtZero;
    private List<Contact> remembered = List.of();
    private final Set<Contact> silentSinceJump = new LinkedHashSet<>();
    private int recoveryRoundsLeft;
    private long recoveryNanos = Long.MAX_VALUE;
    private long nowNanos;

    /**
     * @param ownEndpoints where others reach this node; if empty, nothing is announced until {@link Moved}
     * @param epochSecondsAtZero seconds since 1970 when nowNanos was 0
     * @param signer signs with this node's key
     */
    public Dht(
            NodeId self,
            List<Endpoint> ownEndpoints,
            long epochSecondsAtZero,
            RandomGenerator random,
            Function<ProviderRecord, SignedRecord> signer) {
        this(self, ownEndpoints, epochSecondsAtZero, random, signer, SignedRecord::isAuthentic);
    }

    /** @param authentic checks a signature; a simulation passes a cheaper check than the real one */
    public Dht(
            NodeId self,
            List<Endpoint> ownEndpoints,
            long epochSecondsAtZero,
            RandomGenerator random,
            Function<ProviderRecord, SignedRecord> signer,
            Predicate<SignedRecord> authentic) {
        this.self = self;
        this.ownEndpoints = List.copyOf(ownEndpoints);
        this.epochSecondsAtZero = epochSecondsAtZero;
        this.random = random;
        this.signer = signer;
        table = new RoutingTable(self);
        store = new ProviderRecordStore(self, authentic);
        republisher = new ProviderRepublisher(random);
    }

    /**
     * From now on only these nodes are asked, and given records. The others are clients, as in libp2p's Kademlia.
     *
     * @param met servers that may lack this node's records. The next input joins through them
     */
    public void useServers(Predicate<NodeId> isServer, List<Contact> met) {
        table.isServer = isServer;
        newServers.addAll(met);
    }

    private List<Contact> servers(List<Contact> contacts) {
        return contacts.stream()
                .filter(contact -> table.isServer.test(contact.id()))
                .toList();
    }

    public int contactCount() {
        return table.size();
    }

    /** The closest contacts that have answered, for {@link Remembered}. */
    public List<Contact> contactsToRemember() {
        return table.closest(self.hash(), Integer.MAX_VALUE).stream()
                .filter(contact -> table.hasAnswered(contact.id()))
                .limit(MAX_REMEMBERED)
                .toList();
    }

    public int recordCount() {
        return store.size();
    }

    @Override
    public List<Effect> handle(Input input, long now) {
        nowNanos = now;
        effects.clear();
        switch (input) {
            case Bootstrap(List<Endpoint> endpoints, boolean keep) -> {
                bootstrapEndpoints = endpoints;
                keepTrying = keep;
                failureTold = false;
                tries = 0;
                tryBootstrap();
            }
            case Received(NodeId from, List<Endpoint> endpoints, long requestId, Frame request) -> {
                effects.add(new Respond(requestId, answer(request, from)));
                heardFrom(from, endpoints, request instanceof DhtFrame.Ping);
            }
            case Remembered(List<Contact> contacts) -> remembered = contacts;
            case Answered(long requestId, NodeId from, Frame response) -> answered(requestId, from, response);
            case Failed(long requestId) -> failed(requestId);
            case Announce(Hash256 key, byte[] payload) -> republisher.add(key, payload, now);
            case Withdraw(Hash256 key) -> withdraw(key);
            case FindProviders(Hash256 key, long queryId) ->
                startQuery(queryId, key, new ProviderQuery(queryId, key, new HashMap<>()));
            case FindNode(Hash256 target, long queryId) -> startQuery(queryId, target, new NodeQuery(queryId));
            case Moved(List<Endpoint> endpoints) -> {
                ownEndpoints = endpoints;
                rejoin();
            }
            case ClockJumped(long secondsAtZero) -> clockJumped(secondsAtZero);
            case Tick() -> {}
        }
        newServers.forEach(this::askToJoin);
        newServers.clear();
        whatIsDue();
        return effects;
    }

    @Override
    public long deadlineNanos() {
        long deadline = Math.min(retryNanos, Math.min(refreshNanos, store.size() > 0 ? expiryNanos : Long.MAX_VALUE));
        deadline = Math.min(deadline, recoveryNanos);
        if (!pending.isEmpty()) {
            deadline = Math.min(deadline, pending.firstEntry().getValue().deadlineNanos);
        }
        if (mayTell()) {
            deadline = Math.min(deadline, republisher.deadlineNanos());
        }
        return Math.min(deadline, lookupDeadlineNanos());
    }

    private long lookupDeadlineNanos() {
        long deadline = Long.MAX_VALUE;
        for (Operation operation : operations) {
            deadline = Math.min(deadline, operation.lookup.deadlineNanos());
        }
        return deadline;
    }

    // ---------------------------------------------------------------------------------------- answering others

    private Frame answer(Frame request, NodeId from) {
        return switch (request) {
            case DhtFrame.Ping() -> new DhtFrame.Pong();
            case DhtFrame.FindNode(Hash256 target) -> new DhtFrame.Nodes(closestFor(target, from));
            case DhtFrame.FindProviders(Hash256 key) ->
                new DhtFrame.Providers(store.find(key, nowSeconds(), Frame.MAX_RECORDS, random), closestFor(key, from));
            case DhtFrame.AddProvider(SignedRecord record) ->
                new DhtFrame.ProviderAdded(store.add(record, nowSeconds()));
            case Frame other ->
                new ConnectionFrame.Refused(ErrorCode.UNSUPPORTED, "the DHT does not answer " + other.type());
        };
    }

    private List<Contact> closestFor(Hash256 target, NodeId from) {
        List<Contact> closest = table.closest(target, KBucket.K + 1);
        closest.removeIf(contact -> contact.id().equals(from));
        return closest.subList(0, Math.min(KBucket.K, closest.size()));
    }

    /**
     * At a full bucket, a ping triggers no further ping. Otherwise pings would cascade, and a large network would never
     * fall quiet.
     */
    private void heardFrom(NodeId from, List<Endpoint> endpoints, boolean byPing) {
        if (endpoints.isEmpty() || endpoints.size() > Contact.MAX_ENDPOINTS || from.equals(self)) {
            return;
        }
        var contact = new Contact(from, endpoints);
        Optional<Contact> oldest = table.seen(contact, false, nowNanos);
        if (oldest.isEmpty() && !table.hasAnswered(from)) {
            checkLife(contact);
        } else if (!byPing) {
            oldest.ifPresent(this::checkLifeIfStale);
        }
    }

    private void checkLifeIfStale(Contact contact) {
        if (table.seenNanos(contact.id()) < nowNanos - FRESH_NANOS || !table.hasAnswered(contact.id())) {
            checkLife(contact);
        }
    }

    private void checkLife(Contact contact) {
        if (table.isServer.test(contact.id())
                && checkedForLife.size() < MAX_LIFE_CHECKS
                && checkedForLife.add(contact.id())) {
            ask(contact, new DhtFrame.Ping(), new LifeCheck());
        }
    }

    // -------------------------------------------------------------------------------------------- asking others

    private void ask(Contact contact, Frame request, Purpose purpose) {
        long id = nextRequestId++;
        pending.put(id, new Pending(contact, null, nowNanos + REQUEST_TIMEOUT_NANOS, purpose));
        effects.add(new Ask(id, contact, request));
    }

    private void answered(long requestId, NodeId from, Frame response) {
        Pending question = pending.remove(requestId);
        if (question == null) {
            return;
        }
        Contact asked = question.contact;
        if (asked != null && !asked.id().equals(from)) {
            lost(question);
            return;
        }
        if (asked == null) {
            if (question.endpoint == null) {
                throw new IllegalStateException("a question without addressee");
            }
            asked = new Contact(from, List.of(question.endpoint));
        }
        if (!from.equals(self)) {
            learnLiving(asked);
        }
        Contact contact = asked;
        switch (question.purpose) {
            case Join() -> joinAnswered(contact, response, question.contact != null);
            case LifeCheck() -> checkedForLife.remove(from);
            case Store(Telling telling) ->
                stored(telling, response instanceof DhtFrame.ProviderAdded(boolean kept) && kept);
            case Step(Operation operation) -> {
                List<Contact> closer = switch (response) {
                    case DhtFrame.Nodes(List<Contact> contacts) -> contacts;
                    case DhtFrame.Providers(List<SignedRecord> records, List<Contact> contacts) -> {
                        if (operation.goal instanceof ProviderQuery query && operations.contains(operation)) {
                            found(query, records);
                        }
                        yield contacts;
                    }
                    case Frame _ -> List.of();
                };
                advance(operation, new DhtLookup.Answered(from, servers(closer)));
            }
        }
    }

    private void learnLiving(Contact contact) {
        boolean isNew = !table.hasAnswered(contact.id());
        table.seen(contact, true, nowNanos).ifPresent(this::checkLifeIfStale);
        if (isNew && table.hasAnswered(contact.id())) {
            handOver(contact);
        }
    }

    private void failed(long requestId) {
        Pending question = pending.remove(requestId);
        if (question != null) {
            lost(question);
        }
    }

    private void lost(Pending question) {
        Contact contact = question.contact;
        if (contact != null) {
            table.failed(contact.id());
        }
        switch (question.purpose) {
            case Join() -> {
                if (contact != null) {
                    askedToJoin.remove(contact.id());
                }
                joinFailed();
            }
            case LifeCheck() -> {
                if (contact != null) {
                    checkedForLife.remove(contact.id());
                }
            }
            case Store(Telling telling) -> stored(telling, false);
            case Step(Operation operation) -> {
                if (contact != null) {
                    advance(operation, new DhtLookup.Failed(contact.id()));
                }
            }
        }
    }

    // ------------------------------------------------------------------------------------------------- lookups

    private Operation start(Hash256 target, Goal goal) {
        var lookup =
                new DhtLookup(target, self, table.closest(target, KBucket.K), table.closest(self.hash(), KBucket.K));
        var operation = new Operation(lookup, goal);
        operations.add(operation);
        return operation;
    }

    private void advance(Operation operation, DhtLookup.Input input) {
        if (operation.goal instanceof Fill(int bucket) && table.bucketSize(bucket) >= ENOUGH_IN_A_BUCKET) {
            operations.remove(operation);
        }
        if (!operations.contains(operation)) {
            return;
        }
        for (DhtLookup.Effect effect : operation.lookup.handle(input, nowNanos)) {
            switch (effect) {
                case DhtLookup.Ask(Contact contact) -> {
                    Frame question = operation.goal instanceof ProviderQuery
                            ? new DhtFrame.FindProviders(operation.lookup.target())
                            : new DhtFrame.FindNode(operation.lookup.target());
                    ask(contact, question, new Step(operation));
                }
                case DhtLookup.Done(List<Contact> closest) -> {
                    operations.remove(operation);
                    reached(operation.goal, closest);
                }
            }
        }
    }

    private void reached(Goal goal, List<Contact> closest) {
        switch (goal) {
            case Refresh(boolean first) -> {
                if (first && joining == Joining.LOOKING) {
                    joined();
                }
            }
            case Fill _ -> {}
            case Tell(Hash256 key) -> tell(key, closest);
            case NodeQuery(long queryId) -> {
                queries.remove(queryId);
                effects.add(new NodesFound(queryId, closest));
            }
            case ProviderQuery(long queryId, Hash256 _, Map<NodeId, SignedRecord> found) -> {
                queries.remove(queryId);
                effects.add(new QueryDone(queryId, found.size()));
            }
        }
    }

    private void startQuery(long queryId, Hash256 target, Goal goal) {
        if (queries.size() >= MAX_QUERIES || queries.containsKey(queryId)) {
            throw new IllegalStateException("query " + queryId + " is known, or queries are more than " + MAX_QUERIES);
        }
        boolean mustWait = joining == Joining.TRYING || joining == Joining.PAUSING || joining == Joining.LOOKING;
        Operation operation = start(target, goal);
        queries.put(queryId, operation);
        if (goal instanceof ProviderQuery query) {
            found(query, store.find(query.key, nowSeconds(), ProviderRecordStore.MAX_PER_KEY, random));
        }
        if (mustWait) {
            waitingQueries.add(queryId);
            operations.remove(operation);
        } else {
            advance(operation, new DhtLookup.Start());
        }
    }

    /** Starts the queries that arrived before any contact was known. */
    private void startWaitingQueries() {
        List<Long> waiting = List.copyOf(waitingQueries);
        waitingQueries.clear();
        for (long queryId : waiting) {
            Operation old = queries.get(queryId);
            if (old != null) {
                Operation operation = start(old.lookup.target(), old.goal);
                queries.put(queryId, operation);
                advance(operation, new DhtLookup.Start());
            }
        }
    }

    private void found(ProviderQuery query, List<SignedRecord> records) {
        var fresh = new ArrayList<SignedRecord>();
        for (SignedRecord signed : records) {
            NodeId provider = signed.record().provider().id();
            SignedRecord known = query.found.get(provider);
            boolean newer = known == null
                    ? query.found.size() < MAX_RECORDS_PER_QUERY
                    : signed.record().issuedAtSeconds() > known.record().issuedAtSeconds();
            if (newer
                    && signed.record().key().equals(query.key)
                    && signed.record().expiresAtSeconds() > nowSeconds()
                    && store.isValid(signed, nowSeconds())) {
                query.found.put(provider, signed);
                fresh.add(signed);
            }
        }
        if (!fresh.isEmpty()) {
            effects.add(new ProvidersFound(query.queryId, query.key, List.copyOf(fresh)));
        }
    }

    // ----------------------------------------------------------------------------------------------- announcing

    private boolean mayTell() {
        return !ownEndpoints.isEmpty() && republisher.runningCount() < MAX_RUNNING_ANNOUNCEMENTS;
    }

    private void announceDue() {
        if (republisher.deadlineNanos() > nowNanos || !mayTell()) {
            return;
        }
        int places = MAX_RUNNING_ANNOUNCEMENTS - republisher.runningCount();
        for (Hash256 key : republisher.takeDue(nowNanos, places)) {
            if (republisher.takeSigning(key, nowNanos)) {
                keepOwn(key);
            }
            advance(start(key, new Tell(key)), new DhtLookup.Start());
        }
    }

    /** Signs our own record again, and puts it into our own store. */
    private @Nullable SignedRecord keepOwn(Hash256 key) {
        byte[] payload = republisher.payload(key);
        if (payload == null || ownEndpoints.isEmpty()) {
            return null;
        }
        SignedRecord signed = sign(key, payload, ProviderRepublisher.LIFETIME_SECONDS);
        store.add(signed, nowSeconds());
        return signed;
    }

    private SignedRecord sign(Hash256 key, byte[] payload, long lifetimeSeconds) {
        long issued = Math.max(nowSeconds(), lastIssuedSeconds + 1);
        issued = Math.min(issued, nowSeconds() + ProviderRecordStore.MAX_SKEW_SECONDS / 2);
        lastIssuedSeconds = issued;
        List<Endpoint> endpoints = ownEndpoints.subList(0, Math.min(Contact.MAX_ENDPOINTS, ownEndpoints.size()));
        return signer.apply(
                new ProviderRecord(key, new Contact(self, endpoints), payload, issued, issued + lifetimeSeconds));
    }

    private void tell(Hash256 key, List<Contact> closest) {
        var telling = new Telling(key);
        SignedRecord own = ownRecord(key);
        if (own != null) {
            for (Contact contact : closest) {
                telling.open++;
                ask(contact, new DhtFrame.AddProvider(own), new Store(telling));
            }
        }
        if (telling.open == 0) {
            told(telling);
        }
    }

    private @Nullable SignedRecord ownRecord(Hash256 key) {
        if (republisher.payload(key) == null) {
            return null;
        }
        for (SignedRecord signed : store.find(key, nowSeconds(), ProviderRecordStore.MAX_PER_KEY, random)) {
            if (signed.record().provider().id().equals(self)) {
                return signed;
            }
        }
        return keepOwn(key);
    }

    private void stored(@Nullable Telling telling, boolean kept) {
        if (telling != null) {
            telling.open--;
            if (kept) {
                telling.kept++;
            } else {
                republisher.refused(telling.key);
            }
            if (telling.open == 0) {
                told(telling);
            }
        }
    }

    private void told(Telling telling) {
        republisher.told(telling.key, telling.kept, nowNanos);
        if (republisher.payload(telling.key) != null) {
            effects.add(new Announced(telling.key, telling.kept));
        }
    }

    private void withdraw(Hash256 key) {
        if (republisher.remove(key) && !ownEndpoints.isEmpty()) {
            SignedRecord withdrawal = sign(key, new byte[0], 0);
            store.add(withdrawal, nowSeconds());
            for (Contact contact : table.closest(key, KBucket.K)) {
                ask(contact, new DhtFrame.AddProvider(withdrawal), new Store(null));
            }
        }
    }

    /**
     * Sends a new contact the records that it should store (paper, section 2.5). These are our own, and those of which
     * we are the closest known holder, so that not every holder sends the same.
     */
    private void handOver(Contact newcomer) {
        int handed = 0;
        for (Hash256 key : store.keys(ProviderRecordStore.MAX_RECORDS)) {
            if (handed >= MAX_HANDED_OVER) {
                return;
            }
            List<Contact> closest = table.closest(key, KBucket.K);
            if (!closest.contains(newcomer)) {
                continue;
            }
            boolean ours = republisher.payload(key) != null;
            boolean weAreClosest = closest.stream()
                    .filter(contact -> !contact.equals(newcomer))
                    .allMatch(contact -> RoutingTable.compareDistance(
                                    key, self.hash(), contact.id().hash())
                            < 0);
            if (!ours && !weAreClosest) {
                continue;
            }
            for (SignedRecord signed : store.find(key, nowSeconds(), Frame.MAX_RECORDS, random)) {
                NodeId provider = signed.record().provider().id();
                boolean wanted = weAreClosest || provider.equals(self);
                if (wanted && !provider.equals(newcomer.id()) && handed < MAX_HANDED_OVER) {
                    handed++;
                    ask(newcomer, new DhtFrame.AddProvider(signed), new Store(null));
                }
            }
        }
    }

    // -------------------------------------------------------------------------------------------------- joining

    private void tryBootstrap() {
        retryNanos = Long.MAX_VALUE;
        if (bootstrapEndpoints.isEmpty()) {
            joined();
            remembered.forEach(this::askToJoin);
            return;
        }
        joining = Joining.TRYING;
        tries++;
        openTries = bootstrapEndpoints.size();
        for (Endpoint endpoint : bootstrapEndpoints) {
            askEndpoint(endpoint);
        }
        for (Contact contact : remembered) {
            openTries += askToJoin(contact) ? 1 : 0;
        }
    }

    /** Returns false if the query is already in flight. */
    private boolean askToJoin(Contact contact) {
        boolean isAsked =
                !contact.id().equals(self) && table.isServer.test(contact.id()) && askedToJoin.add(contact.id());
        if (isAsked) {
            ask(contact, new DhtFrame.FindNode(self.hash()), new Join());
        }
        return isAsked;
    }

    private void askEndpoint(Endpoint endpoint) {
        long id = nextRequestId++;
        pending.put(id, new Pending(null, endpoint, nowNanos + REQUEST_TIMEOUT_NANOS, new Join()));
        effects.add(new AskEndpoint(id, endpoint, new DhtFrame.FindNode(self.hash())));
    }

    /**
     * @param isFoundAgain whether the responder is a contact from before a restart or sleep, through which this node
     *     rejoins
     */
    private void joinAnswered(Contact contact, Frame response, boolean isFoundAgain) {
        askedToJoin.remove(contact.id());
        silentSinceJump.removeIf(silent -> silent.id().equals(contact.id()));
        openTries = Math.max(0, openTries - 1);
        if (!(response instanceof DhtFrame.Nodes(List<Contact> contacts))) {
            openTries++;
            joinFailed();
            return;
        }
        if (joining == Joining.LOOKING || joining == Joining.JOINED && !isFoundAgain) {
            return;
        }
        if (contact.id().equals(self) && bootstrapEndpoints.size() > 1 && openTries > 0) {
            return;
        }
        joining = Joining.LOOKING;
        retryNanos = Long.MAX_VALUE;
        Operation operation = start(self.hash(), new Refresh(true));
        for (Contact hint : servers(contacts)) {
            operation.lookup.suggest(hint);
            // The lookup will query all of a small network, three at a time. This opens their connections in parallel.
            if (contacts.size() < KBucket.K && !hint.id().equals(self) && !table.hasAnswered(hint.id())) {
                checkLife(hint);
            }
        }
        advance(operation, new DhtLookup.Start());
    }

    private void joinFailed() {
        openTries = Math.max(0, openTries - 1);
        if (openTries > 0 || joining != Joining.TRYING) {
            return;
        }
        if (tries >= MAX_BOOTSTRAP_TRIES && !failureTold) {
            failureTold = true;
            effects.add(new BootstrapFailed(tries));
            if (!keepTrying) {
                joining = Joining.GIVEN_UP;
                startWaitingQueries();
                return;
            }
        }
        long pause = RETRIES.nanos(tries - 1);
        joining = Joining.PAUSING;
        retryNanos = nowNanos + pause;
        effects.add(new BootstrapWaiting(tries, pause));
    }

    private void joined() {
        joining = Joining.JOINED;
        failureTold = false;
        tries = 0;
        refreshes = 0;
        refreshNanos = nowNanos + REFRESHES.firstNanos();
        effects.add(new Bootstrapped(table.size()));
        republisher.allDue(nowNanos);
        refreshBuckets();
        startWaitingQueries();
    }

    /**
     * Looks up a random id in each bucket that has few contacts (paper, section 2.3, last paragraph). The buckets
     * beyond that of the K-th closest contact are left out: the lookup of our own id meets all their nodes, and in a
     * small network it meets every node.
     */
    private void refreshBuckets() {
        List<Contact> closest = table.closest(self.hash(), KBucket.K);
        int deepest = closest.size() < KBucket.K
                ? -1
                : Math.min(table.bucketIndex(closest.getLast().id().hash()), 32);
        for (int bucket = 0; bucket <= deepest; bucket++) {
            if (table.bucketSize(bucket) < ENOUGH_IN_A_BUCKET) {
                advance(start(table.randomIn(bucket, random), new Fill(bucket)), new DhtLookup.Start());
            }
        }
    }

    private void askForgottenBootstraps() {
        for (Endpoint endpoint : bootstrapEndpoints) {
            boolean known = table.closest(self.hash(), Integer.MAX_VALUE).stream()
                    .anyMatch(contact -> contact.endpoints().contains(endpoint));
            if (!known) {
                askEndpoint(endpoint); // This heals a partitioned swarm.
            }
        }
    }

    private void clockJumped(long secondsAtZero) {
        epochSecondsAtZero = secondsAtZero;
        store.expire(nowSeconds());
        rejoin();
    }

    private void rejoin() {
        republisher.allDue(nowNanos);
        silentSinceJump.clear();
        silentSinceJump.addAll(table.closest(self.hash(), KBucket.K));
        if (joining == Joining.JOINED) {
            askForgottenBootstraps();
        }
        recoveryRoundsLeft = RECOVERY_ROUNDS;
        recover();
    }

    /**
     * Rejoins after a sleep, a clock change or a move, since others may have dropped our records and forgotten us. It takes
     * several rounds, because a machine wakes before its network does, and loses the contacts that it queries until
     * then.
     */
    private void recover() {
        boolean goesOn = --recoveryRoundsLeft > 0 && !silentSinceJump.isEmpty();
        recoveryNanos = goesOn ? nowNanos + RECOVERY_PAUSE_NANOS : Long.MAX_VALUE;
        silentSinceJump.forEach(this::askToJoin);
    }

    private void refresh() {
        refreshNanos = nowNanos + REFRESHES.nanos(++refreshes);
        if (table.size() == 0 && !bootstrapEndpoints.isEmpty()) {
            failureTold = true;
            keepTrying = true;
            tries = 0;
            tryBootstrap();
            return;
        }
        askForgottenBootstraps();
        if (table.size() == 0) {
            remembered.forEach(this::askToJoin);
        }
        table.staleSince(nowNanos - FRESH_NANOS).forEach(this::checkLife);
        advance(start(self.hash(), new Refresh(false)), new DhtLookup.Start());
        refreshBuckets();
    }

    // ------------------------------------------------------------------------------------------------- deadlines

    private void whatIsDue() {
        while (!pending.isEmpty() && pending.firstEntry().getValue().deadlineNanos <= nowNanos) {
            lost(pending.pollFirstEntry().getValue());
        }
        if (retryNanos <= nowNanos) {
            tryBootstrap();
        }
        if (recoveryNanos <= nowNanos) {
            recover();
        }
        if (refreshNanos <= nowNanos) {
            refreshNanos = Long.MAX_VALUE;
            refresh();
        }
        if (lookupDeadlineNanos() <= nowNanos) {
            for (Operation operation : List.copyOf(operations)) {
                if (operation.lookup.deadlineNanos() <= nowNanos) {
                    advance(operation, new DhtLookup.Tick());
                }
            }
        }
        if (expiryNanos <= nowNanos) {
            store.expire(nowSeconds());
            expiryNanos = nowNanos + EXPIRY_CHECK_NANOS;
        }
        announceDue();
    }

    private long nowSeconds() {
        return epochSecondsAtZero + nowNanos / 1_000_000_000L;
    }
}
