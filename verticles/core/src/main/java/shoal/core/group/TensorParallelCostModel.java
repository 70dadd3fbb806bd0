package shoal.core.group;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.ToDoubleFunction;
import shoal.codec.base.NodeId;
import shoal.codec.group.Division;
import shoal.codec.group.RowShares;
import shoal.core.group.GroupPlan.StageGroup;
import shoal.core.placement.LinkTimes;
import shoal.core.placement.NodeSpeeds;

/** Predicts a group's time for a decode token and a prefill token near the start of a sequence, from the nodes' speeds and their links. */
final class TensorParallelCostModel {
    /** Members of equal speed still finish a step at different times, and each repeats the norms. */
    private static final double STRAGGLING = 1.08;

    /** What a member spends on sending one message and receiving one. */
    private static final double MESSAGE_NANOS = 10_000;

    /** Sealing, copying and opening a byte. */
    private static final double HANDLING_NANOS_PER_BYTE = 1;

    /** An Ethernet frame of 1,538 bytes carries 1,448 of TCP. */
    static final double FRAMING = 1538.0 / 1448;

    /** The tokens of a short chunk of a prompt, which share each exchange's delay. */
    private static final int PROMPT_BATCH = 32;

    final GroupQuestion question;

    /** As {@link NodeSpeeds#promptSpeedup}. */
    private final double promptSpeedup;

    /** @param exchangeNanos the part of it in which values travel */
    record Time(double nanos, double exchangeNanos) {}

    TensorParallelCostModel(GroupQuestion question) {
        this(question, NodeSpeeds.ASSUMED_PROMPT_SPEEDUP);
    }

    TensorParallelCostModel(GroupQuestion question, double promptSpeedup) {
        this.question = question;
        this.promptSpeedup = promptSpeedup;
    }

    double aloneNanos(int stage) {
        return nanos(stage, question.stages().get(stage).leader());
    }

    private double nanos(int stage, NodeId node) {
        return 1e9
                * question.stages().get(stage).work().tokenBytes()
                / question.node(node).bytesPerSecond();
    }

    Time of(int stage, StageGroup crew) {
        return crew.isGroup() && crew.serves().answers()
                ? of(stage, crew.members(), Division.asPlanned(crew.deal()))
                : new Time(aloneNanos(stage), 0);
    }

    /** A prompt's token sends as many bytes as an answer's, and takes a fraction of its arithmetic. So it needs a faster link. */
    double promptNanos(int stage, StageGroup crew) {
        if (!crew.isGroup() || !crew.serves().prompts()) {
            return aloneNanos(stage) / promptSpeedup;
        }
        ToDoubleFunction<Division> nanos = division -> computingNanos(stage, crew.members(), division) / promptSpeedup
                + exchangeNanos(stage, crew.members(), division, PROMPT_BATCH);
        return Math.min(nanos.applyAsDouble(Division.asPlanned(crew.deal())), nanos.applyAsDouble(bySpeed(crew)));
    }

    /** A prompt's chunks keep all stages busy at once, so its token takes what it takes of the busiest node or machine. */
    double promptNanos(List<StageGroup> crews) {
        var busy = new HashMap<NodeId, Double>();
        for (int stage = 0; stage < crews.size(); stage++) {
            StageGroup crew = crews.get(stage);
            occupy(busy, crew, crew.serves().prompts(), promptNanos(stage, crew));
        }
        return busiest(busy);
    }

    private static void occupy(Map<NodeId, Double> busy, StageGroup crew, boolean together, double nanos) {
        (together ? crew.members() : crew.members().subList(0, 1))
                .forEach(member -> busy.merge(member, nanos, Double::sum));
    }

    private Time of(int stage, List<NodeId> members, Division division) {
        double exchanges = exchangeNanos(stage, members, division, 1);
        return new Time(computingNanos(stage, members, division) + exchanges, exchanges);
    }

    private double computingNanos(int stage, List<NodeId> members, Division division) {
        StageWork work = question.stages().get(stage).work();
        StageWork.Experts experts = work.experts();
        double rows = 0;
        double heads = 0;
        var owned = new int[members.size()];
        var eachExpert = new double[members.size()];
        for (int rank = 0; rank < members.size(); rank++) {
            double perByte = nanos(stage, members.get(rank)) / Math.max(1, work.readBytes());
            rows = Math.max(rows, perByte * work.weights().rowBytes() * division.share(rank) / RowShares.WHOLE);
            heads = Math.max(
                    heads,
                    perByte
                            * work.heads().bytes()
                            * work.headsOf(division, rank)
                            / work.heads().count());
            owned[rank] = work.expertsOf(division, rank);
            eachExpert[rank] = perByte * experts.bytes() / Math.max(1, experts.count());
        }
        double mixture = experts.count() == 0 ? 0 : ExpertImbalance.longest(owned, eachExpert, experts.used());
        return STRAGGLING * (rows + heads + mixture);
    }

    /** Each exchange waits for the longest way, and for the member that sends the largest part to all others through its one port. */
    private double exchangeNanos(int stage, List<NodeId> members, Division division, int batchTokens) {
        StageWork.Exchanges exchanges = question.stages().get(stage).work().exchanges();
        long way = 0;
        double bitsPerSecond = Double.POSITIVE_INFINITY;
        int largest = 0;
        for (int rank = 0; rank < members.size(); rank++) {
            largest = Math.max(largest, division.share(rank));
            for (NodeId other : members.subList(0, rank)) {
                way = Math.max(way, question.network().ways().nanos(members.get(rank), other));
                bitsPerSecond = Math.min(
                        bitsPerSecond, question.network().bitsPerSecond().applyAsDouble(members.get(rank), other));
            }
        }
        int others = members.size() - 1;
        double bytes = ((double) exchanges.sharedBytes() * largest * others
                        + (double) exchanges.leaderBytes() * (RowShares.WHOLE - division.share(0)))
                / RowShares.WHOLE;
        return exchanges.count() * (way + others * MESSAGE_NANOS) / batchTokens
                + bytes * (FRAMING * Byte.SIZE * 1e9 / bitsPerSecond + HANDLING_NANOS_PER_BYTE);
    }

    /** As {@link #of(int, StageGroup)}, once {@code Balance} has moved the shares as far towards the members' speeds as the held rows allow. */
    Time balanced(int stage, StageGroup crew) {
        Time planned = of(stage, crew);
        if (!crew.isGroup() || !crew.serves().answers()) {
            return planned;
        }
        Time moved = of(stage, crew.members(), bySpeed(crew));
        return moved.nanos() < planned.nanos() ? moved : planned;
    }

    private Division bySpeed(StageGroup crew) {
        double all = crew.members().stream()
                .mapToDouble(member -> question.node(member).bytesPerSecond())
                .sum();
        var used = new ArrayList<Integer>();
        for (int rank = 1; rank < crew.members().size(); rank++) {
            double speed = question.node(crew.members().get(rank)).bytesPerSecond();
            used.add(Math.clamp(
                    Math.round(RowShares.WHOLE * speed / all),
                    1,
                    crew.deal().share(rank).held()));
        }
        return new Division(crew.deal(), used);
    }

    GroupPlan plan(List<StageGroup> crews) {
        LinkTimes ways = question.network().ways();
        var busy = new HashMap<NodeId, Double>();
        NodeId before = question.network().coordinator();
        double token = 0;
        for (int stage = 0; stage < crews.size(); stage++) {
            double nanos = balanced(stage, crews.get(stage)).nanos();
            occupy(busy, crews.get(stage), crews.get(stage).serves().answers(), nanos);
            NodeId leader = question.stages().get(stage).leader();
            token += ways.nanos(before, leader) + nanos;
            before = leader;
        }
        token += ways.nanos(before, question.network().coordinator());
        return new GroupPlan(crews, Math.round(token), Math.round(busiest(busy)));
    }

    private double busiest(Map<NodeId, Double> busy) {
        var hosts = new HashMap<GroupQuestion.Host, Double>();
        busy.forEach((id, nanos) -> {
            GroupQuestion.Node node = question.node(id);
            hosts.merge(
                    node.host(),
                    nanos * Math.min(1, (double) node.threads() / node.host().cores()),
                    Double::sum);
        });
        return Math.max(Collections.max(busy.values()), Collections.max(hosts.values()));
    }
}
