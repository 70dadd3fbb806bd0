package shoal.core.mainline;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import shoal.codec.base.Hash160;
import shoal.codec.base.PeerAddress;

/**
 * One iterative lookup. It continues until the K closest nodes have answered, and also the K closest whose ids fit
 * their addresses. So nodes that have placed themselves around a target cannot hide it, and old clients without such
 * ids are still used.
 */
final class Search {
    /** About half of the nodes that the public DHT names do not answer. */
    private static final int PARALLEL = 6;

    private static final int MAX_QUERIES = 160;
    private static final int MAX_QUERIES_OF_INSECURE = 64;
    private static final int MAX_PEERS = 500;
    private static final int MAX_TOKEN_BYTES = 64;

    /** A node that takes an announce with this token. */
    record Keeper(PeerAddress address, String token) {}

    private static final class Candidate {
        final DhtContact contact;
        final boolean secure;
        boolean asked;
        boolean answered;
        String token = "";

        Candidate(DhtContact contact) {
            this.contact = contact;
            secure = contact.isSecure();
        }
    }

    private final TreeMap<Hash160, Candidate> candidates;
    private final Map<String, Candidate> byMachine = new HashMap<>();
    private final Set<PeerAddress> peers = new HashSet<>();
    private final Set<PeerAddress> pending = new HashSet<>();
    private final List<PeerAddress> routers = new ArrayList<>();
    private int queries;
    private int queriesOfInsecure;
    private int answers;

    Search(Hash160 target) {
        candidates = new TreeMap<>(NodeIds.byDistanceTo(target));
    }

    /** A node whose id is not known. */
    void addRouter(PeerAddress router) {
        routers.add(router);
    }

    void add(DhtContact contact) {
        String machine = DhtContact.machine(contact.address());
        if (!byMachine.containsKey(machine)
                && !candidates.containsKey(contact.id())
                && !pending.contains(contact.address())) {
            var candidate = new Candidate(contact);
            byMachine.put(machine, candidate);
            candidates.put(contact.id(), candidate);
        }
    }

    /** Returns the nodes to query now. Each must be followed by {@link #answered} or {@link #failed}. */
    List<PeerAddress> next() {
        var asked = new ArrayList<PeerAddress>();
        routers.stream().filter(pending::add).forEach(asked::add);
        routers.clear();
        for (Candidate candidate : closest()) {
            if (!candidate.asked && pending.size() < PARALLEL && queries < MAX_QUERIES) {
                candidate.asked = true;
                queries++;
                queriesOfInsecure += candidate.secure ? 0 : 1;
                if (pending.add(candidate.contact.address())) {
                    asked.add(candidate.contact.address());
                }
            }
        }
        return asked;
    }

    private List<Candidate> closest() {
        var closest = new ArrayList<Candidate>();
        int secure = 0;
        for (Candidate candidate : candidates.values()) {
            if (candidate.secure
                    || closest.size() < NodeTable.K
                            && (candidate.asked || queriesOfInsecure < MAX_QUERIES_OF_INSECURE)) {
                closest.add(candidate);
            }
            if (candidate.secure && ++secure == NodeTable.K) {
                break;
            }
        }
        return closest;
    }

    /** The node is placed by the id that it reports itself, whatever others have claimed for it. */
    void answered(DhtContact contact, String token) {
        failed(contact.address());
        answers++;
        var candidate = new Candidate(contact);
        candidate.asked = true;
        candidate.answered = true;
        candidate.token = token.length() > MAX_TOKEN_BYTES ? "" : token;
        byMachine.put(DhtContact.machine(contact.address()), candidate);
        Candidate rival = candidates.get(contact.id());
        if (rival == null || !rival.answered) {
            candidates.put(contact.id(), candidate);
        }
    }

    void failed(PeerAddress address) {
        pending.remove(address);
        Candidate candidate = byMachine.get(DhtContact.machine(address));
        if (candidate != null && !candidate.answered) {
            candidates.remove(candidate.contact.id(), candidate);
        }
    }

    /** Those of the peers that this search has not found before. */
    List<PeerAddress> news(List<PeerAddress> named) {
        return named.stream()
                .filter(peer -> peers.size() < MAX_PEERS && peers.add(peer))
                .toList();
    }

    /** Whether no query is open. After {@link #next} that means that the search is over. */
    boolean isDone() {
        return pending.isEmpty();
    }

    int answers() {
        return answers;
    }

    List<Keeper> keepers() {
        return closest().stream()
                .filter(candidate -> !candidate.token.isEmpty())
                .map(candidate -> new Keeper(candidate.contact.address(), candidate.token))
                .toList();
    }
}
