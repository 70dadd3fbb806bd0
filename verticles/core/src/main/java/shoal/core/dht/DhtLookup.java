package shoal.core.dht;

import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import shoal.codec.base.Contact;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.base.StateMachine;

/**
 * One iterative lookup (paper, section 2.3): asks the closest candidates, {@link #ALPHA} at a time, until the
 * {@link KBucket#K} closest live ones have answered. It ends after at most {@link #MAX_ASKED} queries.
 *
 * <p>That rule alone lets one malicious node end a lookup: it names K accomplices near the target, and they crowd out
 * what honest nodes named. So the lookup also follows <em>leads</em>, however far they are: the closest contacts of the
 * own table, and the closest that each answer names. An honest chain of referrals then ends only where all leads of its
 * nodes are malicious.
 *
 * <p>Malicious nodes can also fill a whole bucket of the own table, since they name only each other. They are a minority,
 * so their K closest lie farther from the target than this node's K neighbours lie from it. A lookup that would end so
 * takes further leads from those neighbours.
 */
final class DhtLookup implements StateMachine<DhtLookup.Input, DhtLookup.Effect> {
    static final int ALPHA = 3;

    /**
     * A node that is silent for this long no longer holds up the others. Its answer still counts while the lookup runs.
     */
    static final long PATIENCE_NANOS = 1_000_000_000L;

    /** The number of leads from the own table, and from each answer. */
    static final int OWN_LEADS = 6;

    static final int NAMED_LEADS = 3;

    /** A result is sparse if it spreads this many times as far as the neighbours. By chance, about one in sixty is. */
    static final int SPARSE_FACTOR = 2;

    static final int MAX_ASKED = 256;
    static final int MAX_CANDIDATES = 1024;

    /** A node's referrals are tried last once this many were dead and no more were alive. */
    static final int MAX_DEAD_HINTS = 3;

    /** The most doubtful referrals per lookup, so that an attack costs seconds instead of minutes. */
    static final int MAX_DOUBTFUL_ASKED = 2 * KBucket.K;

    /** The same bound once K nodes have answered, so that the lookup has a result without them. */
    static final int MAX_DOUBTFUL_ASKED_AFTER_K = ALPHA;

    sealed interface Input {}

    record Start() implements Input {}

    /** The node answered and named contacts; at most K of them are looked at. */
    record Answered(NodeId from, List<Contact> closer) implements Input {}

    record Failed(NodeId from) implements Input {}

    record Tick() implements Input {}

    sealed interface Effect {}

    record Ask(Contact contact) implements Effect {}

    /** The closest that answered, closest first, at most K. Nothing comes after this. */
    record Done(List<Contact> closest) implements Effect {}

    private enum State {
        NEW,
        ASKED,
        SLOW,
        ANSWERED,
        FAILED
    }

    private static final class Candidate {
        Contact contact;

        /** The standing of the node that named it. Each contact of our own table has one to itself, so they are never doubted together. */
        Standing introducer;

        State state = State.NEW;
        boolean isLead;
        long askedNanos;

        Candidate(Contact contact, Standing introducer) {
            this.contact = contact;
            this.introducer = introducer;
        }
    }

    private static final class Standing {
        int living;
        int dead;

        boolean isDoubtful() {
            return dead >= MAX_DEAD_HINTS && dead > living;
        }
    }

    private final Hash256 target;
    private final NodeId self;
    private final TreeMap<Hash256, Candidate> byDistance = new TreeMap<>();

    private final TreeMap<Hash256, Candidate> unaskedLeads = new TreeMap<>();

    /** The candidates in state ASKED, oldest first. */
    private final List<Candidate> inFlight = new ArrayList<>();

    /** Empty once they have become candidates. */
    private List<Contact> neighbours;

    private int asked;
    private int answered;
    private int doubtfulAsked;
    private boolean done;

    /**
     * @param known from the routing table, in any order
     * @param neighbours the K contacts closest to this node, closest first
     */
    DhtLookup(Hash256 target, NodeId self, List<Contact> known, List<Contact> neighbours) {
        this.target = target;
        this.self = self;
        this.neighbours = neighbours;
        for (Contact contact : known) {
            learn(contact, new Standing());
        }
    }

    /** Adds an unverified candidate before the lookup starts. */
    void suggest(Contact contact) {
        learn(contact, new Standing());
    }

    Hash256 target() {
        return target;
    }

    int askedCount() {
        return asked;
    }

    @Override
    public List<Effect> handle(Input input, long nowNanos) {
        if (done) {
            return List.of();
        }
        switch (input) {
            case Start() -> byDistance.keySet().stream().limit(OWN_LEADS).forEach(this::follow);
            case Answered(NodeId from, List<Contact> closer) -> {
                Candidate candidate = byDistance.get(from.hash().xor(target));
                if (candidate != null && candidate.state != State.ANSWERED) {
                    candidate.state = State.ANSWERED;
                    answered++;
                    inFlight.remove(candidate);
                    candidate.introducer.living++;
                    learnFrom(from.hash().xor(target), closer.subList(0, Math.min(KBucket.K, closer.size())));
                }
            }
            case Failed(NodeId from) -> {
                Candidate candidate = byDistance.get(from.hash().xor(target));
                if (candidate != null && (candidate.state == State.ASKED || candidate.state == State.SLOW)) {
                    if (inFlight.remove(candidate)) {
                        candidate.introducer.dead++;
                    }
                    candidate.state = State.FAILED;
                }
            }
            case Tick() -> {}
        }
        while (deadlineNanos() <= nowNanos) {
            Candidate silent = inFlight.removeFirst();
            silent.state = State.SLOW;
            silent.introducer.dead++;
        }
        return nextQuestions(nowNanos);
    }

    @Override
    public long deadlineNanos() {
        return done || inFlight.isEmpty() ? Long.MAX_VALUE : inFlight.getFirst().askedNanos + PATIENCE_NANOS;
    }

    private List<Effect> nextQuestions(long nowNanos) {
        var effects = new ArrayList<Effect>();
        boolean leadsAreOpen = followLeads(nowNanos, effects);
        if (!choose(false, nowNanos, effects) && !leadsAreOpen && !choose(true, nowNanos, effects)) {
            List<Contact> closest = byDistance.values().stream()
                    .filter(candidate -> candidate.state == State.ANSWERED)
                    .limit(KBucket.K)
                    .map(candidate -> candidate.contact)
                    .toList();
            if (isSparse(closest)) {
                neighbours.subList(0, OWN_LEADS).forEach(neighbour -> follow(learn(neighbour, new Standing())));
                neighbours = List.of();
                return nextQuestions(nowNanos);
            }
            done = true;
            effects.add(new Done(closest));
        }
        return effects;
    }

    private boolean isSparse(List<Contact> closest) {
        return closest.size() == KBucket.K
                && neighbours.size() == KBucket.K
                && radius(closest, target) > SPARSE_FACTOR * radius(neighbours, self.hash());
    }

    private static long radius(List<Contact> closestFirst, Hash256 centre) {
        return KBucket.head(closestFirst.getLast().id().hash().xor(centre));
    }

    /**
     * Queries among the K closest that are or may be alive.
     *
     * @param doubtful whether to include the referrals of doubtful nodes, since a swarm may have died around an honest
     *     one
     * @return whether an answer is still pending
     */
    private boolean choose(boolean doubtful, long nowNanos, List<Effect> effects) {
        int doubtfulAllowed = answered < KBucket.K ? MAX_DOUBTFUL_ASKED : MAX_DOUBTFUL_ASKED_AFTER_K;
        int ahead = 0;
        boolean waiting = false;
        for (Candidate candidate : byDistance.values()) {
            if (ahead == KBucket.K) {
                break;
            }
            switch (candidate.state) {
                case ANSWERED -> ahead++;
                case ASKED -> {
                    ahead++;
                    waiting = true;
                }
                case NEW -> {
                    boolean doubted = candidate.introducer.isDoubtful();
                    if (asked < MAX_ASKED && (!doubted || doubtful && doubtfulAsked < doubtfulAllowed)) {
                        ahead++;
                        waiting = true;
                        if (inFlight.size() < ALPHA) {
                            doubtfulAsked += doubted ? 1 : 0;
                            ask(candidate, nowNanos, effects);
                        }
                    }
                }
                case SLOW, FAILED -> {}
            }
        }
        return waiting;
    }

    /** Asks the closest leads, and returns whether the answer of one is still to come. */
    private boolean followLeads(long nowNanos, List<Effect> effects) {
        while (inFlight.size() < ALPHA && asked < MAX_ASKED && !unaskedLeads.isEmpty()) {
            Candidate lead = unaskedLeads.pollFirstEntry().getValue();
            if (lead.state == State.NEW && !lead.introducer.isDoubtful()) {
                ask(lead, nowNanos, effects);
            }
        }
        return asked < MAX_ASKED && !unaskedLeads.isEmpty() || inFlight.stream().anyMatch(each -> each.isLead);
    }

    private void ask(Candidate candidate, long nowNanos, List<Effect> effects) {
        asked++;
        candidate.state = State.ASKED;
        candidate.askedNanos = nowNanos;
        inFlight.add(candidate);
        effects.add(new Ask(candidate.contact));
    }

    /** A lead must be closer than the node that names it, so that every chain of leads ends. */
    private void learnFrom(Hash256 introducerDistance, List<Contact> named) {
        var standing = new Standing();
        var closer = new ArrayList<Hash256>(named.size());
        for (Contact contact : named) {
            Hash256 distance = learn(contact, standing);
            if (distance.compareTo(introducerDistance) < 0) {
                closer.add(distance);
            }
        }
        closer.sort(null);
        closer.subList(0, Math.min(NAMED_LEADS, closer.size())).forEach(this::follow);
    }

    private void follow(Hash256 distance) {
        Candidate candidate = byDistance.get(distance);
        if (candidate != null) {
            candidate.isLead = true;
            if (candidate.state == State.NEW) {
                unaskedLeads.put(distance, candidate);
            }
        }
    }

    /** Returns the contact's distance from the target. */
    private Hash256 learn(Contact contact, Standing introducer) {
        Hash256 distance = contact.id().hash().xor(target);
        if (contact.id().equals(self)) {
            return distance;
        }
        Candidate known = byDistance.putIfAbsent(distance, new Candidate(contact, introducer));
        if (known != null && known.state == State.NEW && known.introducer.isDoubtful()) {
            known.introducer = introducer;
            known.contact = contact;
        }
        if (byDistance.size() > MAX_CANDIDATES) {
            dropFarthestNew();
        }
        return distance;
    }

    private void dropFarthestNew() {
        for (var entry : byDistance.descendingMap().entrySet()) {
            if (entry.getValue().state != State.ASKED && entry.getValue().state != State.ANSWERED) {
                unaskedLeads.remove(entry.getKey());
                byDistance.remove(entry.getKey());
                return;
            }
        }
    }
}
