package shoal.core.placement;

import static shoal.codec.base.Bounds.requireRange;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteSize;
import shoal.codec.base.NodeId;

/**
 * Assigns a model's parts to nodes. {@link PlacementSearch} finds the best consecutive ranges from each part's cost on each
 * node and the delays between nodes. Nodes that compute nothing hold spare layers.
 */
public final class PlacementPlanner {
    /** Stands for so many sequences that only the slowest node counts. */
    public static final int MANY = 0;

    /** The speed that is assumed when no node has been measured. */
    public static final long ASSUMED_BYTES_PER_SECOND = 8_000_000_000L;

    private static final long ASSUMED_BYTES_PER_MICRO = ASSUMED_BYTES_PER_SECOND / 1_000_000;

    /** An even cut may lengthen a lone token by this factor. */
    private static final double EVEN_SLOWDOWN = 1.035;

    private PlacementPlanner() {}

    /**
     * A node that could run parts.
     *
     * @param memoryBytes its memory for parts
     * @param held the parts that it has loaded or on disk
     * @param pinned the only part that it may run, or null
     * @param partNanos its time per token for each part; empty if it was not measured
     * @param doubt the uncertainty of those times
     */
    public record Candidate(
            NodeId id,
            long memoryBytes,
            Set<Integer> held,
            @Nullable Integer pinned,
            List<Long> partNanos,
            Doubt doubt,
            Offloading gpu) {
        public Candidate {
            held = Set.copyOf(held);
            partNanos = List.copyOf(partNanos);
            for (long nanos : partNanos) {
                requireRange("nanoseconds of a part", nanos, 0, Long.MAX_VALUE / 1_000_000);
            }
        }

        public Candidate(
                NodeId id,
                long memoryBytes,
                Set<Integer> held,
                @Nullable Integer pinned,
                List<Long> partNanos,
                Doubt doubt) {
            this(id, memoryBytes, held, pinned, partNanos, doubt, Offloading.NONE);
        }

        /** Creates a candidate with exact times. */
        public Candidate(
                NodeId id, long memoryBytes, Set<Integer> held, @Nullable Integer pinned, List<Long> partNanos) {
            this(id, memoryBytes, held, pinned, partNanos, Doubt.NONE);
        }

        public boolean isMeasured() {
            return !partNanos.isEmpty() && !doubt.equals(Doubt.GUESS);
        }

        Candidate withMemory(long bytes) {
            return new Candidate(id, bytes, held, pinned, partNanos, doubt, gpu);
        }

        /** Returns this node at its best possible speed. */
        Candidate fastest() {
            return scaled(doubt.leastTime());
        }

        /** Returns this node at its worst plausible speed. */
        Candidate slowest() {
            return scaled(doubt.mostTime());
        }

        private Candidate scaled(double by) {
            return new Candidate(
                    id,
                    memoryBytes,
                    held,
                    pinned,
                    partNanos.stream()
                            .map(nanos -> Math.min(Long.MAX_VALUE / 1_000_000, Math.round(nanos * by)))
                            .toList(),
                    Doubt.NONE,
                    gpu);
        }

        /** Creates an unmeasured candidate. */
        public Candidate(NodeId id, long memoryBytes, Set<Integer> held, @Nullable Integer pinned) {
            this(id, memoryBytes, held, pinned, List.of());
        }
    }

    /** The uncertainty of a node's time, as the lowest and highest factor. */
    public record Doubt(double leastTime, double mostTime) {
        public static final Doubt NONE = new Doubt(1, 1);

        /** The uncertainty of an unmeasured node that is assumed to be like others. */
        public static final Doubt GUESS = new Doubt(1 / SpeedWindow.MOST_DOUBT, SpeedWindow.MOST_DOUBT);

        public Doubt {
            if (!(leastTime > 0 && leastTime <= 1 && mostTime >= 1 && mostTime < Double.POSITIVE_INFINITY)) {
                throw new IllegalArgumentException(
                        "doubt is " + leastTime + ".." + mostTime + ", allowed are above 0..1 and 1 and more");
            }
        }
    }

    /**
     * A placement problem.
     *
     * @param partBytes the memory of each part in model order: shards of a split model, or layers of an unsplit one
     * @param coordinator the node that sends and receives the tokens
     * @param sequences how many run at once, or {@link #MANY} to optimise throughput alone
     * @param keep whether loaded parts take priority over speed, as in a failover
     */
    public record Question(
            List<Long> partBytes,
            List<Candidate> candidates,
            NodeId coordinator,
            LinkTimes links,
            int sequences,
            boolean keep,
            CutCosts cuts,
            Privacy privacy) {
        public Question(
                List<Long> partBytes,
                List<Candidate> candidates,
                NodeId coordinator,
                LinkTimes links,
                int sequences,
                boolean keep,
                CutCosts cuts) {
            this(partBytes, candidates, coordinator, links, sequences, keep, cuts, Privacy.NONE);
        }

        public Question(
                List<Long> partBytes,
                List<Candidate> candidates,
                NodeId coordinator,
                LinkTimes links,
                int sequences,
                boolean keep) {
            this(partBytes, candidates, coordinator, links, sequences, keep, CutCosts.NONE);
        }

        public Question {
            partBytes = List.copyOf(partBytes);
            candidates = candidates.stream()
                    .sorted(Comparator.comparing(Candidate::id))
                    .toList();
            requireRange("parts", partBytes.size(), 1, Integer.MAX_VALUE);
            requireRange("sequences", sequences, 0, Integer.MAX_VALUE);
            for (Candidate node : candidates) {
                if (!node.partNanos().isEmpty()) {
                    requireRange(
                            "measured parts of a node", node.partNanos().size(), partBytes.size(), partBytes.size());
                }
            }
        }

        /** Returns this problem with each node transformed. */
        Question at(UnaryOperator<Candidate> as) {
            return among(candidates.stream().map(as).toList());
        }

        /** The same problem for another number of sequences. */
        public Question withSequences(int count) {
            return new Question(partBytes, candidates, coordinator, links, count, keep, cuts, privacy);
        }

        Question keeping() {
            return new Question(partBytes, candidates, coordinator, links, sequences, true, cuts, privacy);
        }

        /** The same problem with room for another context. */
        public Question withContext(int positions) {
            return new Question(
                    partBytes, candidates, coordinator, links, sequences, keep, cuts.withPositions(positions), privacy);
        }

        /** The question that is answered soonest, for those who only want to know whether there is an answer. */
        Question anyRoute() {
            return new Question(partBytes, candidates, coordinator, links, 1, false, cuts, privacy);
        }

        /** The same question for other nodes. */
        Question among(List<Candidate> nodes) {
            return new Question(partBytes, nodes, coordinator, links, sequences, keep, cuts, privacy);
        }
    }

    /** No placement exists; the message says why and what would help. */
    public static final class NoPlacementException extends RuntimeException {
        private static final long serialVersionUID = 1L;

        private final long missingBytes;

        public NoPlacementException(String message) {
            this(message, 0);
        }

        public NoPlacementException(String message, long missingBytes) {
            super(message);
            this.missingBytes = missingBytes;
        }

        /** What the largest node would need in addition; 0 if that is unknown, or would not help. */
        public long missingBytes() {
            return missingBytes;
        }
    }

    /**
     * Finds the placement, without each node's contribution.
     *
     * @throws NoPlacementException if the nodes cannot hold all parts
     */
    public static PlacementPlan place(Question question) {
        return solve(question, false, false);
    }

    /**
     * Finds the placement, and the swarm's speed with and without each node.
     *
     * @throws NoPlacementException as {@link #place}
     */
    public static PlacementPlan explain(Question question) {
        return solve(question, true, false);
    }

    /**
     * As {@link #place}. A lone sequence's nodes then divide the layers as evenly as they can without slowing it much.
     * That speeds up its prompts, and further requests.
     */
    public static PlacementPlan placeEvenly(Question question) {
        return solve(question, false, question.sequences() == 1 && !question.keep());
    }

    /** Evaluates an existing placement under these costs. Its nodes must be candidates. */
    public static PlacementPlan predict(Question question, Placement placement) {
        return predicted(question, placement, List.of(), false);
    }

    private static NoPlacementException nobody() {
        return new NoPlacementException(
                "no node is here to run layers. Start one with: shoal node --bootstrap HOST:PORT");
    }

    private static PlacementPlan solve(Question question, boolean withNotes, boolean evenly) {
        if (question.candidates().isEmpty()) {
            throw nobody();
        }
        int parts = question.partBytes().size();
        var placed = new ArrayList<List<NodeId>>();
        for (int part = 0; part < parts; part++) {
            placed.add(new ArrayList<>());
        }
        var free = new ArrayList<Candidate>();
        for (Candidate node : holdersFirst(question)) {
            Integer pin = node.pinned();
            if (pin == null) {
                free.add(node);
            } else if (pin >= 0
                    && pin < parts
                    && question.privacy().allows(node.id(), pin)
                    && question.partBytes().get(pin) <= node.memoryBytes()) {
                placed.get(pin).add(node.id());
            }
        }
        var open = new ArrayList<Integer>();
        for (int part = 0; part < parts; part++) {
            if (placed.get(part).isEmpty()) {
                open.add(part);
            }
        }
        boolean exact = open.size() == parts;
        List<PlacementPlan.Note> notes = List.of();
        if (!open.isEmpty()) {
            if (free.isEmpty()) {
                throw new NoPlacementException("shard " + open.getFirst()
                        + " has no node: every node is pinned to another. Start a node without --shard-id.");
            }
            var costs = new Costs(question, open, free);
            PlacementSearch.Route route = costs.search().best(question.sequences(), question.keep());
            if (route == null) {
                throw tooLittleMemory(question, open, free);
            }
            List<Candidate> owners = evenly ? evened(question, open, route, free) : owners(route, free);
            for (int i = 0; i < open.size(); i++) {
                placed.get(open.get(i)).add(owners.get(i).id());
            }
            exact &= costs.search().isExact();
            notes = withNotes ? notes(question, costs, route, free) : List.of();
        }
        SparePlanner.addSpares(question, placed);
        return predicted(question, new Placement(placed), notes, exact);
    }

    private static List<Candidate> owners(PlacementSearch.Route route, List<Candidate> nodes) {
        return Arrays.stream(route.owners()).mapToObj(nodes::get).toList();
    }

    private static List<Candidate> evened(
            Question question, List<Integer> open, PlacementSearch.Route route, List<Candidate> free) {
        List<Candidate> owners = owners(route, free);
        List<Candidate> used =
                question.candidates().stream().filter(owners::contains).toList();
        return used.size() > 1
                        && new Costs(question, open, used).search().evener(route, (long)
                                        (EVEN_SLOWDOWN * route.total()))
                                instanceof PlacementSearch.Route even
                ? owners(even, used)
                : owners;
    }

    /**
     * Of several nodes pinned to one part, the first computes it. Where that matters, nodes that hold the part are
     * sorted first.
     */
    private static List<Candidate> holdersFirst(Question question) {
        return !question.keep()
                ? question.candidates()
                : question.candidates().stream()
                        .sorted(Comparator.comparing(
                                node -> node.pinned() == null || !node.held().contains(node.pinned())))
                        .toList();
    }

    private static NoPlacementException tooLittleMemory(Question question, List<Integer> open, List<Candidate> free) {
        List<Long> bytes = question.partBytes();
        int largest = Collections.max(open, Comparator.comparing(bytes::get));
        long needed = open.stream().mapToLong(bytes::get).sum()
                + question.cuts().contextBytes(open.getFirst(), open.getLast());
        long all = free.stream().mapToLong(Candidate::memoryBytes).sum();
        long most = free.stream().mapToLong(Candidate::memoryBytes).max().orElse(0);
        return new NoPlacementException(String.format(
                java.util.Locale.ROOT,
                "the nodes have too little memory: the model's largest part needs %s, the largest node has %s; all parts need %s, "
                        + "all nodes have %s. Add a node, or take a smaller model.",
                ByteSize.text(bytes.get(largest) + question.cuts().contextBytes(largest, largest)),
                ByteSize.text(most),
                ByteSize.text(needed),
                ByteSize.text(all)));
    }

    private static List<PlacementPlan.Note> notes(
            Question question, Costs costs, PlacementSearch.Route chosen, List<Candidate> free) {
        var notes = new ArrayList<PlacementPlan.Note>();
        for (int node = 0; node < free.size(); node++) {
            int number = node;
            boolean computes = Arrays.stream(chosen.owners()).anyMatch(owner -> owner == number);
            PlacementSearch.Route with =
                    computes ? chosen : costs.search().through(node).best(question.sequences(), question.keep());
            PlacementSearch.Route without =
                    computes ? costs.search().without(node).best(question.sequences(), question.keep()) : chosen;
            notes.add(new PlacementPlan.Note(
                    free.get(node).id(),
                    computes,
                    with == null ? -1 : with.total(),
                    with == null ? -1 : with.slowest(),
                    without == null ? -1 : without.total(),
                    without == null ? -1 : without.slowest()));
        }
        return notes;
    }

    /** The costs of the open parts on the free nodes, as numbers. */
    private static final class Costs {
        private final long[][] nanos;
        private final long[][] held;
        private final long[] bytes;
        private final long[] memory;
        private final Offloading[] gpus;
        private final long[][] links;
        private final long[] cutNanos;
        private final long[][] context;
        private final boolean[] trusted;
        private final boolean[] privateParts;
        private final long[][] barred;

        Costs(Question question, List<Integer> open, List<Candidate> free) {
            bytes = open.stream().mapToLong(question.partBytes()::get).toArray();
            memory = free.stream().mapToLong(Candidate::memoryBytes).toArray();
            gpus = free.stream().map(Candidate::gpu).toArray(Offloading[]::new);
            cutNanos = open.stream().mapToLong(question.cuts()::wayNanos).toArray();
            context = new long[open.size()][open.size() + 1];
            for (int from = 0; from < open.size(); from++) {
                for (int to = from + 1; to <= open.size(); to++) {
                    context[from][to] = question.cuts().contextBytes(open.get(from), open.get(to - 1));
                }
            }
            privateParts = new boolean[open.size()];
            for (int i = 0; i < open.size(); i++) {
                privateParts[i] = question.privacy().parts().contains(open.get(i));
            }
            trusted = new boolean[free.size()];
            barred = new long[free.size()][open.size()];
            nanos = new long[free.size()][];
            held = new long[free.size()][open.size()];
            for (int node = 0; node < free.size(); node++) {
                Candidate candidate = free.get(node);
                trusted[node] = question.privacy().nodes().contains(candidate.id());
                List<Long> all = nanosOf(question, candidate);
                nanos[node] = open.stream().mapToLong(all::get).toArray();
                for (int i = 0; i < open.size(); i++) {
                    held[node][i] = candidate.held().contains(open.get(i)) ? bytes[i] : 0;
                    barred[node][i] = question.privacy().allows(candidate.id(), open.get(i)) ? 0 : 1;
                }
            }
            links = new long[free.size() + 1][free.size() + 1];
            for (int from = 0; from <= free.size(); from++) {
                for (int to = 0; to <= free.size(); to++) {
                    links[from][to] = question.links().nanos(id(question, free, from), id(question, free, to));
                }
            }
        }

        private static NodeId id(Question question, List<Candidate> free, int number) {
            return number == free.size()
                    ? question.coordinator()
                    : free.get(number).id();
        }

        PlacementSearch search() {
            return new PlacementSearch(nanos, held, bytes, memory, links)
                    .withCuts(cutNanos, context)
                    .withGpus(gpus)
                    .withPrivacy(trusted, privateParts, barred);
        }
    }

    /** Returns each part's time on a node. An unmeasured node gets the times of the median measured node. */
    public static List<Long> nanosOf(Question question, Candidate node) {
        if (!node.partNanos().isEmpty()) {
            return node.partNanos();
        }
        var measured = question.candidates().stream()
                .filter(other -> !other.partNanos().isEmpty())
                .sorted(Comparator.comparingLong(other ->
                        other.partNanos().stream().mapToLong(Long::longValue).sum()))
                .toList();
        return measured.isEmpty()
                ? question.partBytes().stream()
                        .map(bytes -> Math.max(1, bytes * 1000 / ASSUMED_BYTES_PER_MICRO))
                        .toList()
                : measured.get(measured.size() / 2).partNanos();
    }

    private static PlacementPlan predicted(
            Question question, Placement placement, List<PlacementPlan.Note> notes, boolean exact) {
        var runs = new ArrayList<PlacementPlan.Run>();
        NodeId before = question.coordinator();
        long total = 0;
        Map<NodeId, Long> taken = new HashMap<>();
        for (int part = 0; part < question.partBytes().size(); ) {
            NodeId node = placement.first(part);
            Candidate candidate = question.candidates().stream()
                    .filter(each -> each.id().equals(node))
                    .findFirst()
                    .orElseThrow();
            int first = part;
            long nanos = 0;
            while (part < question.partBytes().size() && placement.first(part).equals(node)) {
                nanos += nanosOf(question, candidate).get(part++);
            }
            long bytes = question.partBytes().subList(first, part).stream()
                            .mapToLong(Long::longValue)
                            .sum()
                    + question.cuts().contextBytes(first, part - 1);
            nanos = candidate
                    .gpu()
                    .less(taken.merge(node, bytes, Long::sum) - bytes)
                    .nanos(nanos, bytes);
            long way = question.links().nanos(before, node) + question.cuts().wayNanos(first);
            runs.add(new PlacementPlan.Run(node, first, part - 1, nanos, way));
            total += nanos + way;
            before = node;
        }
        long slowest = new TreeSet<>(runs.stream().map(PlacementPlan.Run::node).toList())
                .stream()
                        .mapToLong(node -> runs.stream()
                                .filter(run -> run.node().equals(node))
                                .mapToLong(PlacementPlan.Run::nanos)
                                .sum())
                        .max()
                        .orElse(0);
        return new PlacementPlan(
                placement,
                runs,
                total + question.links().nanos(before, question.coordinator()),
                slowest,
                question.sequences(),
                notes,
                exact);
    }
}
