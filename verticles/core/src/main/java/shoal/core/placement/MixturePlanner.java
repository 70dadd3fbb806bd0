package shoal.core.placement;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.Comparator;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.expert.ExpertShare;
import shoal.codec.gguf.LayerWeights;
import shoal.core.expert.ExpertSlots;

/**
 * Chooses how a mixture is placed: by layers with all experts in memory, by layers with some experts paged from the disks, or by experts,
 * where one node runs the trunk and others compute the experts that it does not keep.
 */
public final class MixturePlanner {
    /** Disks are not measured before a plan is made. This is what an ordinary SSD gives for reads of an expert's size. */
    public static final double DISK_BYTES_PER_SECOND = 1e9;

    /** The assumed cost of asking a holder in each layer, beyond the round trip. */
    private static final long ASKING_NANOS = 1_000_000;

    private static final List<Double> RESIDENT_SHARES = List.of(0.75, 0.5, 0.25, 0.125, 0.0);

    private final PlacementPlanner.Question question;
    /** Gives all options their times. A node that is not measured is timed by its parts' bytes, which each option counts differently. */
    private final PlacementPlanner.Question timed;

    private final Mixture mixture;
    private final Map<NodeId, Result.Paging> paging;

    public enum Kind {
        LAYERS,
        EXPERTS,
        PAGED
    }

    /** @param parts those of the question */
    public record Mixture(ExpertRegistry experts, List<LayerWeights.Part> parts) {
        long expertBytes(int firstPart, int lastPart) {
            return experts.within(new LayerRange(
                            parts.get(firstPart).layers().first(),
                            parts.get(lastPart).layers().last()))
                    .totalBytes();
        }

        double usedShare() {
            return (double) experts.usedPerToken() / experts.expertsPerLayer();
        }

        /** The experts' share of the bytes that a token reads. */
        double shareOfToken() {
            long trunk = parts.stream().mapToLong(LayerWeights.Part::tokenBytes).sum() - experts.totalBytes();
            return (double) experts.tokenBytes() / (trunk + experts.tokenBytes());
        }
    }

    /**
     * One way to place the mixture.
     *
     * @param question the problem that the plan solves, with this option's memory per part
     * @param tokenNanos the time per token, with the waits for disks and holders
     * @param inMemory the share of the experts that is in some node's memory
     * @param shares the experts of each layer that each node keeps; empty unless it is placed by experts
     */
    public record Option(
            Kind kind,
            PlacementPlanner.Question question,
            PlacementPlan plan,
            long tokenNanos,
            double inMemory,
            Map<NodeId, ExpertShare> shares) {}

    /** @param options those that fit */
    public record Choice(Option chosen, List<Option> options) {}

    /**
     * @param question with all experts counted
     * @param paging of the nodes that can page
     */
    public MixturePlanner(PlacementPlanner.Question question, Mixture mixture, Map<NodeId, Result.Paging> paging) {
        this.question = question;
        this.mixture = mixture;
        this.paging = paging;
        timed = question.candidates().stream().anyMatch(PlacementPlanner.Candidate::isMeasured)
                ? question
                : asking(bytesWith(mixture.usedShare()), question.candidates());
    }

    private long tokenNanos(PlacementPlan plan) {
        return PlacementPlanner.predict(timed, plan.placement()).tokenNanos();
    }

    /**
     * @param placeBy auto, layers or experts
     * @param trunk the node that runs all layers now, which keeps the trunk if it can; or null
     * @return null if not even the trunk fits
     */
    public @Nullable Choice choose(String placeBy, @Nullable NodeId trunk) {
        var nodes = new ArrayList<>(question.candidates().stream()
                .filter(node -> heldBytes(node) == 0)
                .toList());
        // Holders compute layers only as far as the others cannot, and those that hold least first.
        Iterator<PlacementPlanner.Candidate> holders = question.candidates().stream()
                .filter(node -> heldBytes(node) > 0)
                .sorted(Comparator.comparing(
                                (PlacementPlanner.Candidate node) -> !node.id().equals(trunk))
                        .thenComparingLong(this::heldBytes))
                .iterator();
        Choice choice = choose(placeBy, trunk, nodes);
        while (choice == null && holders.hasNext()) {
            nodes.add(holders.next());
            choice = choose(placeBy, trunk, nodes);
        }
        return choice;
    }

    /** Returns the bytes of experts that the node's profile makes it hold. */
    private long heldBytes(PlacementPlanner.Candidate node) {
        Result.Paging pages = paging.get(node.id());
        ExpertShare holds = pages == null ? null : pages.holds();
        return holds == null ? 0 : holds.bytesIn(mixture.experts());
    }

    private @Nullable Choice choose(String placeBy, @Nullable NodeId trunk, List<PlacementPlanner.Candidate> nodes) {
        Option layers = byLayers(nodes, 1);
        Option paged = layers != null ? null : paged(nodes);
        Option experts = nodes.stream()
                .map(node -> byExperts(node, placeBy.equals("experts")))
                .filter(Objects::nonNull)
                .min(Comparator.comparing((Option option) ->
                                !option.plan().placement().first(0).equals(trunk))
                        .thenComparingLong(Option::tokenNanos))
                .orElse(null);
        Option plain = layers != null ? layers : paged;
        if (plain == null) {
            return null;
        }
        // Holders serve one sequence's layer at a time, and a pipeline serves several sequences at once.
        boolean pays = experts != null
                && experts.tokenNanos() < RebalancePolicy.WORTH * plain.tokenNanos()
                && (plain == paged || question.sequences() == 1);
        Option chosen =
                experts != null && (placeBy.equals("experts") || placeBy.equals("auto") && pays) ? experts : plain;
        return new Choice(
                chosen,
                Stream.of(layers, experts, paged).filter(Objects::nonNull).toList());
    }

    private @Nullable Option paged(List<PlacementPlanner.Candidate> nodes) {
        return RESIDENT_SHARES.stream()
                .map(share -> byLayers(nodes, share))
                .filter(Objects::nonNull)
                .findFirst()
                .orElse(null);
    }

    /** The quickest plan in which one node pages all layers from its own disk; null if no node has them all. */
    public @Nullable Choice fromOneDisk() {
        return question.candidates().stream()
                .filter(node -> heldBytes(node) == 0
                        && node.held().size() == mixture.parts().size())
                .map(node -> paged(List.of(node)))
                .filter(Objects::nonNull)
                .min(Comparator.comparingLong(Option::tokenNanos))
                .map(option -> new Choice(option, List.of(option)))
                .orElse(null);
    }

    private long limitOf(NodeId node) {
        return paging.get(node) instanceof Result.Paging pages && pages.limitBytes() > 0
                ? pages.limitBytes()
                : Long.MAX_VALUE;
    }

    private long contextBytes(int firstPart, int lastPart) {
        return question.cuts().contextBytes(firstPart, lastPart);
    }

    /** The question with memory for a share of the experts. A node's limit for experts becomes a bound of its memory. */
    private PlacementPlanner.Question with(List<PlacementPlanner.Candidate> nodes, double share) {
        List<Long> bytes = bytesWith(share);
        long all = bytes.stream().mapToLong(Long::longValue).sum() + contextBytes(0, bytes.size() - 1);
        double kept = share * mixture.experts().totalBytes();
        List<PlacementPlanner.Candidate> bounded = nodes.stream()
                .filter(node -> share == 1 || paging.containsKey(node.id()))
                .map(node -> {
                    long limit = limitOf(node.id());
                    long memory = share == 0
                            ? Math.max(0, node.memoryBytes() - ExpertSlots.leastBytes(mixture.experts()))
                            : limit >= kept
                                    ? node.memoryBytes()
                                    : Math.min(node.memoryBytes(), (long) (limit / kept * all));
                    return node.withMemory(memory);
                })
                .toList();
        return asking(bytes, bounded);
    }

    private List<Long> bytesWith(double shareOfExperts) {
        return IntStream.range(0, mixture.parts().size())
                .mapToObj(part -> question.partBytes().get(part)
                        - Math.round((1 - shareOfExperts) * mixture.expertBytes(part, part)))
                .toList();
    }

    private PlacementPlanner.Question asking(List<Long> bytes, List<PlacementPlanner.Candidate> nodes) {
        return new PlacementPlanner.Question(
                bytes,
                nodes,
                question.coordinator(),
                question.links(),
                question.sequences(),
                question.keep(),
                question.cuts(),
                question.privacy());
    }

    private static @Nullable PlacementPlan place(PlacementPlanner.Question asked) {
        try {
            return PlacementPlanner.place(asked);
        } catch (PlacementPlanner.NoPlacementException tooLittleMemory) {
            return null;
        }
    }

    private @Nullable Option byLayers(List<PlacementPlanner.Candidate> nodes, double share) {
        PlacementPlanner.Question asked = with(nodes, share);
        PlacementPlan plan = place(asked);
        if (plan == null) {
            return null;
        }
        long absent = 0;
        for (PlacementPlanner.Candidate node : share == 1 ? List.<PlacementPlanner.Candidate>of() : nodes) {
            List<PlacementPlan.Run> runs = plan.runs().stream()
                    .filter(run -> run.node().equals(node.id()))
                    .toList();
            long experts = runs.stream()
                    .mapToLong(run -> mixture.expertBytes(run.firstPart(), run.lastPart()))
                    .sum();
            long trunk = runs.stream()
                    .mapToLong(run -> trunkBytes(run.firstPart(), run.lastPart()))
                    .sum();
            absent += Math.max(0, experts - Math.min(limitOf(node.id()), node.memoryBytes() - trunk));
        }
        return new Option(
                share == 1 ? Kind.LAYERS : Kind.PAGED,
                asked,
                plan,
                tokenNanos(plan) + diskNanos(absent),
                1 - (double) absent / mixture.experts().totalBytes(),
                Map.of());
    }

    /** With the memory of one sequence. */
    private long trunkBytes(int firstPart, int lastPart) {
        return question.partBytes().subList(firstPart, lastPart + 1).stream()
                        .mapToLong(Long::longValue)
                        .sum()
                - mixture.expertBytes(firstPart, lastPart)
                + contextBytes(firstPart, lastPart);
    }

    /** All experts count as equally likely, so a hot set does better than this. */
    private long diskNanos(double absentBytes) {
        return Math.round(absentBytes * mixture.usedShare() / DISK_BYTES_PER_SECOND * 1e9);
    }

    private @Nullable Option byExperts(PlacementPlanner.Candidate trunk, boolean isAsked) {
        PlacementPlanner.Question asked = with(List.of(trunk), 0);
        PlacementPlan plan = trunk.pinned() == null ? place(asked) : null;
        if (plan == null) {
            return null;
        }
        List<PlacementPlanner.Candidate> holders = Stream.concat(
                        Stream.of(trunk),
                        question.candidates().stream()
                                .filter(node -> !node.id().equals(trunk.id()) && paging.containsKey(node.id()))
                                .sorted(Comparator.comparingLong(
                                        node -> question.links().nanos(trunk.id(), node.id()))))
                .toList();
        Map<NodeId, BitSet> shares = shares(holders, isAsked);
        int count = mixture.experts().expertsPerLayer();
        var covered = new BitSet();
        double nanos = tokenNanos(plan);
        long farthest = 0;
        for (PlacementPlanner.Candidate holder : holders) {
            int before = covered.cardinality();
            covered.or(shares.getOrDefault(holder.id(), new BitSet()));
            double part = (double) (covered.cardinality() - before) / count;
            if (holder != trunk && part > 0) {
                // Holders compute in parallel, but each expert on one thread, so no gain is counted for that.
                nanos += part * mixture.shareOfToken() * (modelNanos(holder) - modelNanos(trunk));
                farthest = Math.max(farthest, 2 * question.links().nanos(trunk.id(), holder.id()) + ASKING_NANOS);
            }
        }
        if (farthest == 0 && !isAsked) {
            return null;
        }
        double inMemory = (double) covered.cardinality() / count;
        nanos += mixture.experts().layers().size() * farthest
                + diskNanos((1 - inMemory) * mixture.experts().totalBytes());
        var named = new LinkedHashMap<NodeId, ExpertShare>();
        shares.forEach((node, share) -> named.put(node, ExpertShare.of(share)));
        return new Option(Kind.EXPERTS, asked, plan, Math.round(nanos), inMemory, named);
    }

    private long modelNanos(PlacementPlanner.Candidate node) {
        return PlacementPlanner.nanosOf(timed, node).stream()
                .mapToLong(Long::longValue)
                .sum();
    }

    /**
     * Assigns experts to nodes. Shares from profiles stay as they are. The other experts go to the trunk's node, which
     * is the first, and then to the nearest nodes.
     *
     * @param evenly whether all nodes get a part, even if the first ones have room for all
     */
    private Map<NodeId, BitSet> shares(List<PlacementPlanner.Candidate> holders, boolean evenly) {
        int count = mixture.experts().expertsPerLayer();
        var shares = new LinkedHashMap<NodeId, BitSet>();
        var rooms = new LinkedHashMap<NodeId, Integer>();
        var open = new BitSet();
        open.set(0, count);
        for (PlacementPlanner.Candidate node : holders) {
            long memory = node.memoryBytes()
                    - (node == holders.getFirst()
                            ? trunkBytes(0, mixture.parts().size() - 1)
                            : 0);
            long bytes = Math.min(memory, limitOf(node.id()));
            long all = mixture.experts().totalBytes();
            int room = bytes >= all
                    ? count
                    : Math.clamp((bytes - ExpertSlots.leastBytes(mixture.experts())) / (all / count), 0, count);
            ExpertShare own = Objects.requireNonNull(paging.get(node.id())).holds();
            if (own == null) {
                rooms.put(node.id(), room);
            } else if (!own.isEmpty()) {
                BitSet held = new BitSet();
                own.among(count).stream().limit(room).forEach(held::set);
                shares.put(node.id(), held);
                open.andNot(held);
            }
        }
        int most = evenly ? 1 : count;
        while (most < count && sumUpTo(rooms.values(), most) < open.cardinality()) {
            most++;
        }
        for (Map.Entry<NodeId, Integer> room : rooms.entrySet()) {
            var share = new BitSet();
            open.stream().limit(Math.min(most, room.getValue())).forEach(share::set);
            open.andNot(share);
            if (!share.isEmpty()) {
                shares.put(room.getKey(), share);
            }
        }
        return shares;
    }

    private static int sumUpTo(Collection<Integer> rooms, int most) {
        return rooms.stream().mapToInt(room -> Math.min(room, most)).sum();
    }
}
