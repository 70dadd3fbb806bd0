package shoal.core.prefix;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/**
 * The coordinator's directory of the KV pages that the nodes' disks hold for one model's recent prompts. It has only what a node has
 * confirmed, never what was ordered. Nodes evict without a word, so a restore asks its sources again before it counts on them.
 */
public final class KvCacheDirectory {
    private static final int MOST_PROMPTS = 128;

    /** @param onlyMade whether it means only the prefixes that were made to be shared, which people may use beside their own */
    public record Query(PrefixMessage.Subject subject, boolean onlyMade) {
        public PrefixMessage question() {
            return onlyMade ? new PrefixMessage.FindMade(subject) : new PrefixMessage.Find(subject);
        }

        /** Each hash covers all pages before it, so a binary search finds where two prompts part. */
        private int common(Query other) {
            if (onlyMade != other.onlyMade || !subject.order().equals(other.subject.order())) {
                return 0;
            }
            List<Hash256> own = subject.pages().hashes();
            List<Hash256> theirs = other.subject.pages().hashes();
            int low = 0;
            int high = Math.min(own.size(), theirs.size());
            while (low < high) {
                int middle = (low + high) >>> 1;
                if (own.get(middle).equals(theirs.get(middle))) {
                    low = middle + 1;
                } else {
                    high = middle;
                }
            }
            return low * PageHashes.PAGE_POSITIONS;
        }

        private int positions() {
            return subject.pages().positions();
        }
    }

    private record Fact(Query query, PrefixMessage.Found found) {}

    /** Each node's answers, the latest first. */
    private final Map<NodeId, ArrayDeque<Fact>> facts = new LinkedHashMap<>();

    /** A node has answered. That replaces what it has said of this prompt's beginnings. */
    public void held(NodeId node, Query query, PrefixMessage.Found found) {
        ArrayDeque<Fact> known = facts.computeIfAbsent(node, _ -> new ArrayDeque<>());
        known.removeIf(fact -> fact.query.common(query) == fact.query.positions());
        known.addFirst(new Fact(query, found));
        if (known.size() > MOST_PROMPTS) {
            known.removeLast();
        }
    }

    public void lost(NodeId node) {
        facts.remove(node);
    }

    /** Whether the files that a node has offered for this question are of the wanted arithmetic. The node adds its own cache type to a subject. */
    public boolean offers(NodeId node, Query query, Arithmetic wanted) {
        return facts.getOrDefault(node, new ArrayDeque<>()).stream()
                .filter(fact -> fact.query.subject.order().equals(query.subject.order()))
                .findFirst()
                .map(fact -> Arithmetic.parse(query.subject.order(), fact.found.cache()))
                .filter(wanted::equals)
                .isPresent();
    }

    /** What a node has of a prompt: by its latest answer about the most similar one, and then by what it has said since. */
    public List<PrefixChoice.Source<NodeId>> find(NodeId node, Query query) {
        List<Fact> known = List.copyOf(facts.getOrDefault(node, new ArrayDeque<>()));
        int[] common = known.stream().mapToInt(fact -> fact.query.common(query)).toArray();
        int nearest = IntStream.range(0, common.length)
                .reduce((one, older) -> common[older] > common[one] ? older : one)
                .orElse(-1);
        var sources = new ArrayList<PrefixChoice.Source<NodeId>>();
        for (int index = nearest; index >= 0; index--) {
            if (common[index] > 0) {
                sources.addAll(sources(node, known.get(index), common[index]));
            }
        }
        return sources;
    }

    private static List<PrefixChoice.Source<NodeId>> sources(NodeId node, Fact fact, int common) {
        var sources = new ArrayList<PrefixChoice.Source<NodeId>>();
        for (Coverage each : fact.found.coverages()) {
            List<Integer> snapshots =
                    each.snapshots().stream().filter(length -> length <= common).toList();
            if (snapshots.isEmpty() == each.snapshots().isEmpty()) {
                sources.add(new PrefixChoice.Source<>(
                        node, new Coverage(each.layers(), Math.min(common, each.positions()), snapshots)));
            }
        }
        return sources;
    }

    /** The longest beginning of a prompt that a node has in all these layers. */
    public int longest(NodeId node, Query query, LayerRange layers) {
        return PrefixChoice.longest(find(node, query), layers, query.positions());
    }
}
