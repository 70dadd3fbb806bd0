package shoal.codec.pipeline;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.IntSupplier;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.Machine;
import shoal.codec.base.NodeId;
import shoal.codec.pipeline.Holdings.Holding;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Urgency;

/**
 * Keeps a pipeline up while nodes join, leave, die and pause: placement, failover and draining. A {@link Way} is a route through the nodes.
 *
 * <p>At most one {@link Job} runs at a time, and it ends when a canary token has passed a new way:
 *
 * <pre>
 *   no way serves, a shard has no node:   GATHERING → PLANNING → CLEARING → LOADING → TRYING
 *   no way serves, spares have all:                                                   TRYING (one way after another)
 *   a node wants to leave:                            PLANNING →            LOADING → TRYING
 *   a node is slow, or a plan is better:                                    LOADING → TRYING
 * </pre>
 *
 * <p>In the last two rows the old way serves until the new one is proven. Between jobs, {@link #tend} has idle nodes load spares,
 * releases draining nodes, and starts the next job. Answers to abandoned jobs are known by their tickets and epochs.
 */
public final class Upkeep implements Machine<UpkeepInput, UpkeepEffect> {
    public static final Duration RETRY = Duration.ofSeconds(1);

    /** A higher epoch from a node is not believed. */
    private static final int MAX_HEARD_EPOCH = 1 << 30;

    private static final String NO_ROOM_FOR_BOTH = "no node has room for its old and its new layers at once";

    private static final long NEVER = Long.MAX_VALUE;
    private static final Duration DISCOVERY = Duration.ofMillis(300);
    private static final Duration DRAINING = Duration.ofMillis(100);
    private static final Duration LOOK_AGAIN = Duration.ofSeconds(10);
    /** So long after the last request or change of nodes, their speeds are known, and no better placement is looked for. */
    private static final Duration SETTLING = Duration.ofMinutes(2);

    /** A plan for many unlike nodes takes long, so the pause after a search is at least this multiple of it. */
    private static final long PAUSE_TO_SEARCH = 50;

    /** New requests wait for a failover until it has made no progress for so long. Later ones are refused with the reason. */
    private static final Duration TAKE_OVER = Duration.ofSeconds(30);

    /** The time allowed for a canary, counted from the last word of a stage that it is at work. */
    private static final Duration PATIENCE = Duration.ofSeconds(60);

    private static final Duration PATIENCE_WITH_CHOICE = Duration.ofSeconds(5);

    /** Loads that tell nothing are looked at so often. */
    private static final Duration LOOK_AT_LOADS = Duration.ofSeconds(5);

    /**
     * @param nodes how many nodes to wait for before the first placement
     * @param spares whether idle nodes load spare layers
     * @param placedFor as {@link PlacementPlanner.Question#sequences}; null to follow the demand
     */
    public record Settings(
            int nodes, boolean spares, @Nullable Integer placedFor) {}

    private enum Phase {
        GATHERING,
        PLANNING,
        CLEARING,
        LOADING,
        TRYING
    }

    /** One attempt to bring a route into use. */
    private static final class Job {
        /** Whether an old route was serving when the job began. */
        final boolean moves;

        final Set<Long> awaited = new HashSet<>();
        final Set<Long> unusable = new HashSet<>();
        final ArrayDeque<List<NodeId>> untried = new ArrayDeque<>();
        Phase phase = Phase.PLANNING;
        List<LayerRange> cut = List.of();
        List<NodeId> nodes = List.of();
        Set<NodeId> leaving = Set.of();
        Duration patience = PATIENCE;

        /** Whether it loads only the nodes that compute nothing yet. The others have no room before answers wait. */
        boolean prepares;

        /** The positions that its stages need room for. */
        int context;

        @Nullable String failure;

        /** The layers whose load is that failure, if their node had no room for them. */
        @Nullable Holding tooLarge;

        /** The node whose load is that failure, if it has another cause. */
        @Nullable NodeId unable;

        /** Whether a node joined or left during the job, so that its failure says nothing about the next attempt. */
        boolean outdated;

        /** During LOADING, this is the route that waiting answers take while its last layers still arrive. */
        @Nullable Way tried;

        boolean withAnswers;
        boolean passed;
        long deadlineNanos = NEVER;

        Job(boolean moves) {
            this.moves = moves;
        }
    }

    private enum Purpose {
        STAGE,
        SPARE,
        /** A load that its node was told to give up. An older node finishes it all the same. */
        ABANDONED,
        UNLOAD
    }

    private record Transfer(Holding holding, Purpose purpose) {}

    private final Settings settings;
    private final IntSupplier answers;
    private final Roster roster = new Roster();
    private final Demand demand = new Demand();
    private final Map<Long, Transfer> transfers = new LinkedHashMap<>();
    private final StageLoads loads = new StageLoads();
    private final List<UpkeepEffect> effects = new ArrayList<>();
    private @Nullable Holdings holdings;
    private @Nullable Job job;
    private @Nullable Way serving;

    /** The route that has just broken. Requests are still accepted, and wait for the next one. */
    private @Nullable Way interrupted;

    /** The route for which a better one is being searched, and the search's ticket. */
    private @Nullable Way improving;

    private long improvingTicket;
    private boolean improvementDue;

    /** A better placement that was tried. It is not tried again until something changes. */
    private List<Holding> refused = List.of();

    private Epoch nextEpoch = Epoch.FIRST;
    private boolean working;

    /** Whether the last node is leaving, so that running answers finish and no new ones start. */
    private boolean draining;

    /** Whether nodes may hold layers that nothing needs. */
    private boolean untidy;

    private boolean lean;

    /** Whether the stages are to be set up anew once no answer runs, and so offer the room that they have now. */
    private boolean rejoinDue;

    /** Whether the stages of the route in use made their offers beside layers that were dropped only afterwards. */
    private boolean offeredBesideOldLayers;

    private UpkeepInput.@Nullable Offered offered;
    private int interruptedContext;
    private int needed;
    private int failures;
    private long tickets;
    private long nowNanos;
    private long retryNanos = NEVER;
    private long lookNanos = NEVER;
    private long settledNanos;
    private long advancedNanos = Long.MIN_VALUE;
    private long interruptedUntilNanos = NEVER;
    private String waitingFor = "the bootstrap";
    private String toldWaiting = "";
    private @Nullable String trouble;

    /** As {@link Job#tooLarge}, of the job that failed with {@link #trouble}. */
    private @Nullable Holding troubleTooLarge;

    private boolean troubleIsMemory;

    /** As {@link Job#unable}, of the job that failed with {@link #trouble}. */
    private @Nullable NodeId troubleUnable;

    /** The node that the next plan leaves out. Only that plan does, since the others may not manage without it. */
    private @Nullable NodeId suspect;

    /** @param answers a gauge of the answers that run or wait */
    public Upkeep(Settings settings, IntSupplier answers) {
        this.settings = settings;
        this.answers = answers;
        needed = settings.nodes();
    }

    /** The log line for a failure that is tried again after {@link #RETRY}. */
    public static String retryNotice(String why) {
        return "not ready: " + why + (why.endsWith(".") ? "" : ".") + " Trying again every " + RETRY.toMillis()
                + " ms.";
    }

    /** Returns the route that is ready now, or null. */
    public @Nullable Way ready() {
        return draining ? null : serving;
    }

    /** Returns the route that accepts requests, because it is ready or a failover is under way; otherwise null. */
    public @Nullable Way accepting() {
        return serving != null || draining ? ready() : interrupted;
    }

    /** Explains in a sentence why no route is ready. */
    public String whyNotReady() {
        if (!awaited().isEmpty()) {
            return awaited() + ".";
        }
        return trouble == null ? "it waits for " + waitingFor + "." : trouble;
    }

    /** Tells of the load that the next route waits for, as a sentence without a full stop; empty if there is none. */
    public String awaited() {
        boolean repeatsFailure =
                trouble != null && (troubleUnable != null || troubleTooLarge != null) && !isAdvancing();
        return job == null || job.phase != Phase.LOADING || repeatsFailure ? "" : loads.describe(job.awaited);
    }

    /** When the work on the next route last made progress: bytes came, layers were opened, or a stage computed. */
    public long advancedNanos() {
        return advancedNanos;
    }

    private boolean isAdvancing() {
        return advancedNanos > nowNanos - 2 * LOOK_AT_LOADS.toNanos();
    }

    /** Returns whether another node must join first, because the nodes are too few or have too little memory. */
    public boolean waitsForNodes() {
        return working
                && ready() == null
                && (draining || roster.working().size() < needed || trouble != null && troubleIsMemory);
    }

    /** Whether the last attempt found too little memory, and the present one has found no more. */
    public boolean lacksMemory() {
        return isStuck() && trouble != null && troubleIsMemory;
    }

    /** Whether no route is in sight, as opposed to one whose layers are loading. */
    public boolean isStuck() {
        return working
                && ready() == null
                && (job == null || job.phase == Phase.GATHERING || job.phase == Phase.PLANNING && trouble != null);
    }

    /** Returns the newest epoch that this or another coordinator has issued. */
    public Epoch epoch() {
        return new Epoch(Math.max(0, nextEpoch.number() - 1));
    }

    /** Returns the number of concurrent sequences that the placement is optimised for. */
    public int sequences() {
        return Objects.requireNonNullElse(settings.placedFor(), demand.sequences());
    }

    /** The context that the planner found room for; 0 before the model is known. A node's own setting may allow less. */
    public int plannedContext() {
        return holdings == null ? 0 : holdings.context();
    }

    @Override
    public List<UpkeepEffect> handle(UpkeepInput input, long now) {
        effects.clear();
        nowNanos = now;
        switch (input) {
            case UpkeepInput.Found(ModelParts parts, List<LayerRange> cut) -> {
                holdings = new Holdings(parts, cut);
                waitingFor = needed + " node(s) to join";
            }
            case UpkeepInput.Inherit(List<LayerRange> cut, List<NodeId> nodes) -> inherit(cut, nodes);
            case UpkeepInput.Work() -> {
                working = true;
                tend();
            }
            case UpkeepInput.Rest() -> rest();
            case UpkeepInput.Asked() -> unsettle();
            case UpkeepInput.Outgrown() -> {
                improvementDue = true;
                tend();
            }
            case UpkeepInput.Room room -> room(room);
            case UpkeepInput.Came(Member node) -> {
                unsettle();
                came(node);
            }
            case UpkeepInput.Described(Member node) -> {
                if (roster.has(node.id())) {
                    described(node);
                }
            }
            case UpkeepInput.Silent(NodeId node) -> roster.remove(node);
            case UpkeepInput.Went(NodeId node, String why) -> went(node, why);
            case UpkeepInput.WantsToLeave(NodeId node) -> {
                roster.leaves(node, true);
                tend();
            }
            case UpkeepInput.Slow(NodeId node) -> slow(node);
            case UpkeepInput.Doubted(NodeId node, String why) -> doubted(node, why);
            case UpkeepInput.Faulty(Epoch epoch) -> faulty(epoch);
            case UpkeepInput.HeardOf(Epoch other) -> {
                if (other.compareTo(nextEpoch) >= 0 && other.number() < MAX_HEARD_EPOCH) {
                    nextEpoch = other.next();
                }
            }
            case UpkeepInput.Planned plan -> planned(plan);
            case UpkeepInput.NotPlanned refusal -> notPlanned(refusal);
            case UpkeepInput.Fetching(NodeId node, var progress) -> {
                if (job != null && loads.heard(node, progress, job.awaited, now)) {
                    advanced();
                }
            }
            case UpkeepInput.Computing(Epoch epoch) -> computing(epoch);
            case UpkeepInput.Usable(long ticket) -> usable(ticket);
            case UpkeepInput.Loaded(long ticket) -> {
                unsettle();
                transferred(ticket, null);
            }
            case UpkeepInput.NotLoaded refusal -> transferred(refusal.ticket(), refusal);
            case UpkeepInput.Passed(Epoch epoch) -> passed(epoch);
            case UpkeepInput.Offered offer -> {
                offered = offer;
                tend();
            }
            case UpkeepInput.NotPassed(Epoch epoch, String why) -> notPassed(epoch, why);
            case UpkeepInput.Tick() -> tick();
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return Math.min(
                Math.min(retryNanos, lookNanos),
                Math.min(interruptedUntilNanos, job == null ? NEVER : job.deadlineNanos));
    }

    // ------------------------------------------------------------------------------------------- events

    private void inherit(List<LayerRange> cut, List<NodeId> nodes) {
        holdings().cutAs(cut);
        // The last coordinator's machine has often taken a stage with it, and a spare must not wait for a plan.
        Stream.concat(
                        holdingsOf(cut, nodes).stream(),
                        roster.working().stream().flatMap(node -> roster.holdings(node.id()).stream()))
                .filter(holding -> roster.has(holding.node()) && cut.contains(holding.layers()))
                .forEach(holdings()::add);
        holdings().computedBy(nodes);
        needed = 1;
    }

    private void rest() {
        tellWaiting("");
        working = false;
        draining = false;
        job = null;
        serving = null;
        interrupted = null;
        trouble = null;
        if (holdings != null) {
            holdings.clear();
        }
        effects.add(new UpkeepEffect.Watch(Set.of()));
    }

    private void came(Member node) {
        roster.put(node);
        roster.leaves(node.id(), false);
        untidy |= node.memoryBytes() == 0;
        tellWaiting("");
        if (holdings != null) {
            holdings.forgiveFailures();
        }
        refused = List.of();
        improvementDue = true;
        draining &= !roster.leaving().isEmpty();
        changed();
        if (interrupted != null && interrupted.runsOn(node.id()) && isFetchingAround(interrupted)) {
            note(false, "node " + node.id().toShortHex() + " is back before others have its layers");
            Way before = interrupted;
            abandonJob("a node has come back");
            job = new Job(false);
            place(job, before.cut(), before.nodes(), interruptedContext);
        }
        tend();
    }

    /** A rival that had not stepped down yet may have unloaded a spare. One description can be older than a load, so it takes two. */
    private void described(Member node) {
        List<Holding> before = roster.holdings(node.id());
        roster.put(node);
        if (job == null && serving != null) {
            List<Holding> gone = holdings().of(node.id()).stream()
                    .filter(holding ->
                            !before.contains(holding) && !node.loaded().contains(holding.layers()))
                    .filter(Predicate.not(holdingsOf(serving.cut(), serving.nodes())::contains))
                    .toList();
            if (!gone.isEmpty()) {
                gone.forEach(holdings()::remove);
                tend();
            }
        }
    }

    /** Whether a replacement is still being loaded for a route that could go on with what its nodes have on their disks. */
    private boolean isFetchingAround(Way broken) {
        return job != null
                && job.phase == Phase.LOADING
                && !(job.cut.equals(broken.cut()) && job.nodes.equals(broken.nodes()))
                && roster.working().stream().map(Member::id).toList().containsAll(broken.nodes());
    }

    private void abandonJob(String why) {
        if (job != null && job.tried != null && job.withAnswers) {
            effects.add(new UpkeepEffect.Suspend(job.tried, why));
        }
        job = null;
        untidy = true;
    }

    private void went(NodeId node, String why) {
        roster.remove(node);
        if (holdings != null) {
            holdings.without(node);
        }
        changed();
        if (accepting() != null && roster.working().isEmpty()) {
            tellWaiting("the swarm waits for a node to join: its last one, " + node.toShortHex()
                    + ", is lost. Start a node.");
        }
        String lost = "node " + node.toShortHex() + " is lost: " + why;
        if (serving != null && serving.runsOn(node)) {
            interrupt(
                    serving,
                    "node " + node.toShortHex() + ", which ran layers " + serving.layersOf(node) + ", is lost: " + why);
        } else {
            note(false, lost);
        }
        if (job != null && job.tried != null && job.tried.runsOn(node)) {
            if (job.withAnswers) {
                effects.add(new UpkeepEffect.Suspend(job.tried, lost));
            }
            notPassed(job.tried.epoch(), lost);
        }
        // A lost node will never answer its open transfers.
        Map<Long, Transfer> open = new LinkedHashMap<>(transfers);
        open.forEach((ticket, transfer) -> {
            if (transfer.holding().node().equals(node)) {
                transferred(ticket, new UpkeepInput.NotLoaded(ticket, lost, ErrorCode.LOST));
            }
        });
        if (job != null && job.phase == Phase.LOADING && !job.moves && job.nodes.contains(node)) {
            abandonJob(lost); // The others' loads may take an hour, for a route that cannot be.
        }
        tend();
    }

    private void room(UpkeepInput.Room room) {
        lean = room.lean();
        untidy |= lean;
        rejoinDue |= room.differs() && serving != null;
        if (holdings != null) {
            holdings.forgiveFailures();
        }
        if (lacksMemory()) {
            changed();
        }
        unsettle();
        tend();
    }

    private void advanced() {
        advancedNanos = nowNanos;
        if (interrupted != null) {
            interruptedUntilNanos = after(TAKE_OVER);
        }
    }

    private void computing(Epoch epoch) {
        if (job != null && job.tried != null && job.tried.epoch().equals(epoch)) {
            advanced();
            if (job.phase == Phase.TRYING && job.deadlineNanos != NEVER) {
                job.deadlineNanos = after(job.patience);
            }
        }
    }

    private void changed() {
        retryNanos = NEVER;
        if (job != null) {
            job.outdated = true;
        }
    }

    private void faulty(Epoch epoch) {
        String why = "a way between two machines is gone";
        if (serving != null && serving.epoch().equals(epoch)) {
            interrupt(serving, why);
            tend();
        } else {
            notPassed(epoch, why);
        }
    }

    private void interrupt(Way broken, String message) {
        note(true, message);
        serving = null;
        draining = false;
        interrupted = broken;
        interruptedContext = holdings().context();
        interruptedUntilNanos = after(TAKE_OVER);
        retryNanos = NEVER;
        waitingFor = "others to take over; " + message;
        effects.add(new UpkeepEffect.Suspend(broken, message));
        if (job != null && job.phase != Phase.TRYING) {
            job = null; // A move may load for an hour, and answers wait now.
            untidy = true;
        }
    }

    private void slow(NodeId node) {
        Way way = serving;
        if (way == null || job != null || !way.runsOn(node)) {
            return;
        }
        List<NodeId> others = holdings().standing().computingWithout(Set.of(node));
        note(
                true,
                "node " + node.toShortHex() + ", which runs layers " + way.layersOf(node)
                        + ", computes much slower than it did" + (others == null ? "; it has no spare" : ""));
        effects.add(new UpkeepEffect.Distrust(node));
        if (others != null) {
            move(way.cut(), others, "node " + node.toShortHex() + " is slow");
        } else {
            improvementDue = true;
            tend();
        }
    }

    private void doubted(NodeId node, String why) {
        Way way = serving;
        if (way != null && job == null && way.runsOn(node)) {
            List<NodeId> others = holdings().standing().computingWithout(Set.of(node));
            if (others != null) {
                move(way.cut(), others, "node " + node.toShortHex() + " is in doubt: " + why);
            }
        }
    }

    /** False once nothing has changed and nothing was asked for a while. */
    public boolean looksForBetter() {
        return lookNanos != NEVER;
    }

    private void unsettle() {
        settledNanos = after(SETTLING);
        if (lookNanos == NEVER && serving != null) {
            lookNanos = after(LOOK_AGAIN);
        }
    }

    private void tick() {
        if (nowNanos >= interruptedUntilNanos) {
            interruptedUntilNanos = NEVER;
            interrupted = null;
        }
        if (nowNanos >= retryNanos) {
            retryNanos = NEVER;
        }
        if (nowNanos >= lookNanos) {
            boolean isSettled = answers.getAsInt() == 0
                    && job == null
                    && (nowNanos >= settledNanos || roster.working().size() < 2);
            lookNanos = isSettled ? NEVER : after(LOOK_AGAIN);
            demand.sample(answers.getAsInt());
            improvementDue = true;
        }
        if (job != null && nowNanos >= job.deadlineNanos) {
            job.deadlineNanos = NEVER;
            if (job.phase == Phase.LOADING) {
                job.deadlineNanos = after(LOOK_AT_LOADS);
                // After a failure, a node that has not told of any byte is likely to fail again.
                if (troubleUnable == null && loads.mayBeOpening(job.awaited, nowNanos)) {
                    advanced();
                }
            } else if (job.tried != null) {
                notPassed(job.tried.epoch(), "the canary token did not pass in time through " + job.tried);
            }
        }
        tend();
    }

    // ------------------------------------------------------------------------------------- between jobs

    private void tend() {
        if (holdings == null || !working) {
            return;
        }
        relieve();
        if (job != null && job.phase == Phase.GATHERING) {
            gather(job);
        }
        if (job == null && retryNanos == NEVER) {
            if (serving == null) {
                restore();
            } else if (roster.leaving().stream().anyMatch(serving::runsOn)) {
                handOver(serving);
            }
        }
        if (holdings.standing().isWhole() && (job == null || job.cut.equals(holdings.cut()))) {
            makeSpares();
        }
        if (job == null && serving != null) {
            if (untidy) {
                untidy = false;
                unloadUnwanted();
            }
            if (canOfferMore(serving)) {
                offeredBesideOldLayers = false;
                move(serving.cut(), serving.nodes(), "the old layers have made room for a longer context");
            } else if (rejoinDue && answers.getAsInt() == 0 && roster.leaving().isEmpty()) {
                rejoinDue = false;
                move(serving.cut(), serving.nodes(), "other models leave them another share of the memory");
            } else if (improvementDue && improving == null && roster.leaving().isEmpty()) {
                improvementDue = false;
                improving = serving;
                improvingTicket = ++tickets;
                effects.add(new UpkeepEffect.Improve(improvingTicket, serving, sequences()));
            }
        }
    }

    /** This cannot wait for a pause in the answers: requests that fitted before the move are refused until then. */
    private boolean canOfferMore(Way way) {
        return offeredBesideOldLayers
                && offered != null
                && offered.epoch().equals(way.epoch())
                && offered.context() < plannedContext()
                && roster.leaving().isEmpty()
                && way.nodes().stream().noneMatch(this::isUnloading);
    }

    /** Releases the draining nodes on which nothing depends any more. */
    private void relieve() {
        for (NodeId node : roster.leaving()) {
            boolean computes = serving != null && serving.runsOn(node);
            if (!computes && (job == null || !job.nodes.contains(node))) {
                holdings().without(node);
                effects.add(new UpkeepEffect.Relieve(node));
            }
        }
    }

    private void makeSpares() {
        Standing now = holdings().standing();
        List<Member> free = roster.working().stream()
                .filter(node -> job == null || !job.nodes.contains(node.id()))
                .filter(node -> !isUnloading(node.id()))
                .toList();
        for (Holding spare : settings.spares() && !lean ? holdings().nextSpares(free) : List.<Holding>of()) {
            int shard = holdings().cut().indexOf(spare.layers());
            if (shard < 0) {
                // A reserve belongs to no shard of the cut.
                load(spare, 0, List.of(), Purpose.SPARE);
            } else {
                load(spare, shard, now.besides(shard), Purpose.SPARE);
            }
        }
        if (serving != null) {
            var spares = new ArrayList<@Nullable NodeId>();
            now.holders().forEach(nodes -> spares.add(nodes.size() < 2 ? null : nodes.get(1)));
            effects.add(new UpkeepEffect.StandBy(spares));
        }
    }

    /** The memory for a spare may be free only afterwards. */
    private boolean isUnloading(NodeId node) {
        return transfers.values().stream()
                .anyMatch(each -> each.purpose() == Purpose.UNLOAD
                        && each.holding().node().equals(node));
    }

    private void unloadUnwanted() {
        for (NodeId node : roster.ids()) {
            roster.holdings(node).stream().filter(holding -> !isWanted(holding)).forEach(this::unload);
        }
    }

    private boolean isWanted(Holding holding) {
        // A node that offers no memory keeps no spares.
        return (lean || roster.memoryBytes(holding.node()) == 0) && serving != null
                ? holdingsOf(serving.cut(), serving.nodes()).contains(holding)
                : holdings().isWanted(holding);
    }

    private long unload(Holding holding) {
        holdings().remove(holding);
        roster.loaded(holding.node()).remove(holding.layers());
        transfers.put(++tickets, new Transfer(holding, Purpose.UNLOAD));
        effects.add(new UpkeepEffect.Unload(tickets, holding.node(), holding.layers()));
        return tickets;
    }

    // --------------------------------------------------------------------------------------------- jobs

    private void restore() {
        var restoring = new Job(false);
        job = restoring;
        if (holdings().standing().isWhole() && failures == 0) {
            restoring.cut = holdings().cut();
            tryAll(restoring, holdings().standing().ways());
        } else {
            restoring.phase = Phase.GATHERING;
            gather(restoring);
        }
    }

    private void gather(Job gathering) {
        int here = roster.working().size();
        if (here >= needed) {
            gathering.deadlineNanos = NEVER;
            gathering.outdated = false;
            plan(gathering, !holdings().isEmpty(), suspect);
            suspect = null;
            return;
        }
        String missing = (needed == 1 ? "a node" : needed + " nodes") + " to join, and has " + here + roster.unfit();
        if (gathering.deadlineNanos == NEVER) {
            gathering.deadlineNanos = after(DISCOVERY);
            effects.add(new UpkeepEffect.Discover());
        }
        if (!missing.equals(waitingFor)) {
            waitingFor = missing;
            note(false, "waiting for " + missing);
        }
    }

    /** If all routes fail although all nodes are alive, one node after another is left out, in case it is at fault. */
    private void suspectNext() {
        List<NodeId> all = roster.ids();
        suspect = all.size() < 2 ? null : all.get(failures % all.size());
        failures++;
    }

    private void handOver(Way way) {
        List<NodeId> others = holdings().standing().computingWithout(roster.leaving());
        if (others != null) {
            move(way.cut(), others, "hands over");
        } else {
            job = new Job(true);
            job.leaving = roster.leaving();
            plan(job, true, null);
        }
    }

    private void plan(Job planning, boolean keep, @Nullable NodeId without) {
        planning.phase = Phase.PLANNING;
        planning.awaited.add(++tickets);
        effects.add(new UpkeepEffect.Plan(tickets, holdings().cut(), sequences(), keep, without));
    }

    private void planned(UpkeepInput.Planned plan) {
        Job planning = job;
        if (plan.ticket() == improvingTicket) {
            improved(plan);
        } else if (planning == null || !planning.awaited.remove(plan.ticket())) {
            return;
        } else if (!isPossible(plan)) {
            fail(planning, "a node that was given layers is gone.", false);
        } else if (planning.moves) {
            job = null;
            if (planning.leaving.equals(roster.leaving())) {
                move(plan.cut(), plan.nodes(), plan.context(), "hands over");
            }
        } else {
            place(planning, plan.cut(), plan.nodes(), plan.context());
        }
        tend();
    }

    /** Loads a new route while none serves. */
    private void place(Job placing, List<LayerRange> cut, List<NodeId> nodes, int context) {
        placing.cut = cut;
        placing.nodes = nodes;
        countContext(placing, context);
        holdings().cutAs(cut);
        holdings().computedBy(nodes);
        waitingFor = "the machines to load their layers";
        clear(placing);
    }

    private boolean isPossible(UpkeepInput.Planned plan) {
        return roster.hasAll(plan.nodes())
                && holdingsOf(plan.cut(), plan.nodes()).stream().allMatch(holdings()::allows);
    }

    private void improved(UpkeepInput.Planned plan) {
        boolean current =
                improving == serving && job == null && roster.leaving().isEmpty();
        improving = null;
        lookNanos = Math.max(lookNanos, nowNanos + PAUSE_TO_SEARCH * plan.searchNanos());
        List<Holding> better = holdingsOf(plan.cut(), plan.nodes());
        if (current && !better.isEmpty() && !better.equals(refused) && isPossible(plan)) {
            refused = better;
            move(
                    plan.cut(),
                    plan.nodes(),
                    plan.context(),
                    isShort(plan.context()) ? "that gives a longer context" : "that suits the machines better");
        }
    }

    private void notPlanned(UpkeepInput.NotPlanned refusal) {
        Job planning = job;
        if (refusal.ticket() == improvingTicket) {
            improving = null;
        } else if (planning == null || !planning.awaited.remove(refusal.ticket())) {
            return;
        } else if (planning.moves
                && refusal.impossible()
                && !planning.outdated
                && planning.leaving.equals(roster.leaving())) {
            job = null;
            drain();
        } else {
            fail(planning, refusal.why(), refusal.impossible());
        }
        tend();
    }

    /** Stops accepting requests, because no node can take over from one that is leaving. */
    private void drain() {
        if (!draining) {
            note(true, "a node is leaving and no other can take over its layers; no new requests are taken");
        }
        waitingFor = "nodes to join";
        draining = answers.getAsInt() > 0;
        if (draining) {
            retryNanos = after(DRAINING);
        } else {
            serving = null;
            effects.add(new UpkeepEffect.Watch(Set.of()));
        }
    }

    private void move(List<LayerRange> cut, List<NodeId> nodes, String why) {
        move(cut, nodes, 0, why);
    }

    /** Loads what is missing while the current route serves, then switches. @param context as planned; 0 to leave it as it is */
    private void move(List<LayerRange> cut, List<NodeId> nodes, int context, String why) {
        note(false, "layers move: " + why);
        draining = false;
        job = new Job(true);
        job.cut = cut;
        job.nodes = nodes;
        countContext(job, context);
        if (serving != null && isCramped(job, serving)) {
            if (!isShort(job.context) && roster.leaving().stream().noneMatch(serving::runsOn)) {
                fail(job, NO_ROOM_FOR_BOTH + ".", false);
                return;
            }
            Way old = serving;
            job.prepares = roster.leaving().stream().noneMatch(old::runsOn)
                    && holdingsOf(cut, nodes).stream()
                            .anyMatch(stage ->
                                    !old.runsOn(stage.node()) && !holdings().holds(stage));
            if (!job.prepares) {
                handOver(job, old);
                return;
            }
        }
        clear(job);
    }

    private void handOver(Job moving, Way old) {
        job = null;
        interrupt(old, NO_ROOM_FOR_BOTH + ", so answers wait for the hand-over");
        roster.leaving().forEach(holdings()::without);
        job = new Job(false);
        place(job, moving.cut, moving.nodes, moving.context);
    }

    private void countContext(Job running, int planned) {
        running.context = planned == 0 ? holdings().context() : planned;
        if (!running.moves) {
            holdings().countContext(running.context);
        }
    }

    /** Whether a node that serves holds fewer positions than these. */
    private boolean isShort(int positions) {
        List<Holding> stages = serving == null ? List.of() : holdingsOf(serving.cut(), serving.nodes());
        // A node that pages experts seems to hold none.
        return stages.stream()
                .mapToInt(stage -> contextOf(stage.node(), stages, positions))
                .anyMatch(held -> held > 0 && held < positions);
    }

    /** Whether a node would offer its new stages a shorter context, because it still computes its old ones. */
    private boolean isCramped(Job moving, Way old) {
        List<Holding> next = holdingsOf(moving.cut, moving.nodes);
        // Layers that both routes have on a node lie in the same memory.
        List<Holding> both = Stream.concat(
                        next.stream(),
                        holdingsOf(old.cut(), old.nodes()).stream()
                                .filter(stage -> next.stream().noneMatch(stage::overlaps)))
                .toList();
        return moving.nodes.stream()
                .anyMatch(node -> contextOf(node, both, moving.context) < contextOf(node, next, moving.context));
    }

    private int contextOf(NodeId node, List<Holding> stages, int most) {
        return holdings()
                .longestContext(
                        stages.stream().filter(stage -> stage.node().equals(node)), roster.memoryBytes(node), most);
    }

    /** A node that lacks the memory for its new layers first drops all that it does not compute. */
    private void clear(Job running) {
        running.phase = Phase.CLEARING;
        Set<Holding> stay = new HashSet<>(holdingsOf(running.cut, running.nodes));
        if (serving != null) {
            stay.addAll(holdingsOf(serving.cut(), serving.nodes()));
        }
        if (!running.moves) {
            abandonLoads(running, stay);
        }
        for (NodeId node : new LinkedHashSet<>(running.nodes)) {
            List<Holding> loaded = roster.holdings(node);
            long bytes = Stream.concat(
                            loaded.stream(),
                            stay.stream().filter(holding -> holding.node().equals(node)))
                    .distinct()
                    .mapToLong(holding -> holdings().memory(holding, running.context))
                    .sum();
            if (bytes > roster.memoryBytes(node)) {
                loaded.stream()
                        .filter(holding -> !stay.contains(holding))
                        .forEach(holding -> running.awaited.add(unload(holding)));
            }
        }
        proceed(running);
    }

    /** Loads for other routes would take the link and the memory that this one needs. What they have fetched stays on the disks. */
    private void abandonLoads(Job running, Set<Holding> needed) {
        new LinkedHashMap<>(transfers).forEach((ticket, transfer) -> {
            Holding holding = transfer.holding();
            boolean computes = running.nodes.contains(holding.node());
            boolean isInTheWay = transfer.purpose() == Purpose.STAGE
                    || transfer.purpose() == Purpose.SPARE && (computes || !running.cut.contains(holding.layers()));
            if (isInTheWay && !needed.contains(holding)) {
                transfers.put(ticket, new Transfer(holding, Purpose.ABANDONED));
                holdings().made(holding, true);
                long unloading = unload(holding);
                if (computes) {
                    running.awaited.add(unloading);
                }
            }
        });
    }

    /** Enters the next phase once every load or unload of this phase is answered. */
    private void proceed(Job running) {
        if (running.awaited.isEmpty() && running.phase == Phase.CLEARING && roster.hasAll(running.nodes)) {
            running.phase = Phase.LOADING;
            running.deadlineNanos = after(LOOK_AT_LOADS);
            loadStages(running);
        }
        if (!running.awaited.isEmpty()) {
            return;
        }
        if (running.failure != null || !roster.hasAll(running.nodes)) {
            fail(running, Objects.requireNonNullElse(running.failure, "a node that was given layers is gone."), false);
        } else if (running.prepares && serving != null) {
            handOver(running, serving);
        } else if (running.moves) {
            tryAll(running, List.of(running.nodes));
        } else {
            holdings().computedBy(running.nodes);
            effects.add(new UpkeepEffect.Covered(running.cut.size()));
            tryAll(running, holdings().standing().ways());
        }
    }

    private void loadStages(Job running) {
        Standing then = holdings().standing(running.cut).computedBy(running.nodes);
        List<Holding> stages = holdingsOf(running.cut, running.nodes);
        for (int shard = 0; shard < stages.size(); shard++) {
            boolean isCramped = running.prepares
                    && serving != null
                    && serving.runsOn(stages.get(shard).node());
            if (!isCramped && (!running.moves || !holdings().holds(stages.get(shard)))) {
                running.awaited.add(
                        load(stages.get(shard), shard, running.moves ? then.besides(shard) : null, Purpose.STAGE));
            }
        }
        running.unusable.addAll(running.awaited);
    }

    private long load(Holding holding, int shard, @Nullable List<NodeId> neighbours, Purpose purpose) {
        transfers.put(++tickets, new Transfer(holding, purpose));
        if (purpose == Purpose.STAGE) {
            loads.begun(tickets, holding, shard, holdings().weights(holding), nowNanos);
        }
        effects.add(
                purpose == Purpose.SPARE
                        ? new UpkeepEffect.Load(
                                tickets, holding.node(), shard, holding.layers(), neighbours, Urgency.SPARE)
                        : new UpkeepEffect.Load(tickets, holding.node(), shard, holding.layers(), neighbours));
        return tickets;
    }

    /** Waiting answers resume as soon as every node has its first layers. */
    private void usable(long ticket) {
        Job loading = job;
        if (loading != null
                && loading.unusable.remove(ticket)
                && loading.unusable.isEmpty()
                && !loading.awaited.isEmpty()
                && !loading.moves
                && loading.failure == null
                && answers.getAsInt() > 0
                && roster.hasAll(loading.nodes)) {
            Way early = launch(loading, loading.nodes);
            note(
                    false,
                    "answers go on while layers still come, epoch "
                            + early.epoch().number());
        }
    }

    /** @param failure null if the load or unload succeeded */
    private void transferred(long ticket, UpkeepInput.@Nullable NotLoaded failure) {
        loads.ended(ticket);
        Transfer transfer = transfers.remove(ticket);
        if (transfer == null) {
            return;
        }
        Holding holding = transfer.holding();
        if (transfer.purpose() != Purpose.UNLOAD && failure == null && roster.has(holding.node())) {
            holdings().add(holding);
            roster.loaded(holding.node()).add(holding.layers());
            untidy |= !isWanted(holding);
        }
        if (transfer.purpose() == Purpose.SPARE) {
            holdings().made(holding, failure == null);
            if (failure != null) {
                note(true, "a spare for layers " + holding.layers() + " is missing: " + failure.why());
            }
        }
        Job running = job;
        if (running != null && running.awaited.remove(ticket)) {
            if (transfer.purpose() == Purpose.STAGE && running.failure == null && failure != null) {
                running.failure = failure.why();
                running.tooLarge = failure.code() == ErrorCode.MEMORY ? holding : null;
                running.unable = failure.code() == ErrorCode.MEMORY ? null : holding.node();
            }
            usable(ticket);
            proceed(running);
        }
        tend();
    }

    private void tryAll(Job running, List<List<NodeId>> ways) {
        running.phase = Phase.TRYING;
        running.deadlineNanos = NEVER;
        running.untried.addAll(ways);
        running.patience = ways.size() > 1 ? PATIENCE_WITH_CHOICE : PATIENCE;
        if (running.tried == null) {
            tryNext(running, "no way through the machines that are here works.");
        } else if (running.passed) {
            use(running.tried, running);
        } else {
            running.deadlineNanos = after(running.patience);
        }
    }

    /** @param why the reason for which the previous route failed */
    private void tryNext(Job running, String why) {
        String reason = why;
        for (List<NodeId> nodes = running.untried.poll(); nodes != null; nodes = running.untried.poll()) {
            if (roster.hasAll(nodes)) {
                launch(running, nodes);
                running.deadlineNanos = running.withAnswers ? after(running.patience) : NEVER;
                return;
            }
            reason = "a machine that was given layers is gone.";
        }
        if (!running.moves) {
            suspectNext();
        }
        fail(running, reason, false);
    }

    private Way launch(Job running, List<NodeId> nodes) {
        var way = new Way(nextEpoch, running.cut, nodes);
        nextEpoch = nextEpoch.next();
        running.nodes = nodes;
        running.tried = way;
        running.passed = false;
        running.withAnswers = serving == null && answers.getAsInt() > 0;
        var watched = new HashSet<>(nodes);
        if (serving != null) {
            watched.addAll(serving.nodes());
        } else if (running.phase == Phase.TRYING) {
            waitingFor = "a canary token to pass through all stages";
        }
        effects.add(new UpkeepEffect.Watch(watched));
        effects.add(
                running.withAnswers
                        ? new UpkeepEffect.TryWithAnswers(way)
                        : new UpkeepEffect.Try(way, running.patience));
        return way;
    }

    private void passed(Epoch epoch) {
        Job running = job;
        if (running == null || running.tried == null || !running.tried.epoch().equals(epoch)) {
            return;
        }
        running.passed = true;
        if (running.phase == Phase.TRYING) {
            use(running.tried, running);
            tend();
        }
    }

    private void notPassed(Epoch epoch, String why) {
        Job running = job;
        if (running == null || running.tried == null || !running.tried.epoch().equals(epoch)) {
            return;
        }
        running.tried = null;
        if (running.phase != Phase.TRYING) {
            return;
        }
        running.deadlineNanos = NEVER;
        if (running.outdated) {
            fail(running, why, false);
        } else {
            note(true, why);
            tryNext(running, why);
        }
        tend();
    }

    private void fail(Job failed, String why, boolean impossible) {
        job = null;
        untidy = true;
        if (serving != null
                && failed.tooLarge != null
                && roster.leaving().stream().anyMatch(serving::runsOn)) {
            interrupt(serving, NO_ROOM_FOR_BOTH + ", so answers wait for the hand-over");
            roster.leaving().forEach(holdings()::without);
        } else if (serving != null) {
            note(true, "layers stay where they are: " + why);
            effects.add(new UpkeepEffect.Watch(Set.copyOf(serving.nodes())));
            retryNanos = after(RETRY);
        } else if (!failed.outdated && !failed.moves) {
            // When a node's refusal comes again, the planner has found no other node.
            boolean lacksMemory =
                    impossible || trouble != null && failed.tooLarge != null && failed.tooLarge.equals(troubleTooLarge);
            if (!why.equals(trouble)) {
                note(true, retryNotice(why));
            }
            if (trouble != null && failed.unable != null && failed.unable.equals(troubleUnable)) {
                suspect = failed.unable; // Twice in a row is no mishap: its disk may be full.
            }
            trouble = why;
            troubleUnable = failed.unable;
            troubleTooLarge = failed.tooLarge;
            troubleIsMemory = lacksMemory;
            if (interrupted != null && lacksMemory) {
                tellWaiting(
                        "the swarm waits for a node to join: those that are left cannot hold the model. Start a node.");
            }
            retryNanos = after(RETRY);
        }
    }

    private void use(Way way, Job running) {
        if (!roster.hasAll(way.nodes())) {
            fail(running, "a node was lost just after the canary token had passed.", false);
            return;
        }
        if (serving != null) {
            effects.add(new UpkeepEffect.Suspend(serving, "layers move to another node"));
        }
        job = null;
        serving = way;
        interrupted = null;
        trouble = null;
        troubleUnable = null;
        failures = 0;
        suspect = null;
        needed = 1; // From now on, the remaining nodes must suffice.
        refused = List.of();
        untidy = false;
        unsettle();
        tellWaiting("");
        if (running.context > 0) {
            holdings().countContext(running.context);
        }
        holdings().cutAs(way.cut());
        holdingsOf(way.cut(), way.nodes()).forEach(holdings()::add);
        holdings().computedBy(way.nodes());
        effects.add(new UpkeepEffect.Watch(Set.copyOf(way.nodes())));
        int beforeSpares = effects.size();
        unloadUnwanted();
        offeredBesideOldLayers = way.nodes().stream().anyMatch(this::isUnloading);
        Standing now = holdings().standing();
        makeSpares();
        effects.add(beforeSpares, new UpkeepEffect.Use(way, holdings().planned()));
        for (int shard = 0; shard < way.cut().size(); shard++) {
            List<NodeId> holders = now.holders().get(shard);
            for (NodeId spare : holders.subList(1, holders.size())) {
                effects.add(new UpkeepEffect.Introduce(spare, shard, way.cut().get(shard), now.besides(shard)));
            }
        }
    }

    // ------------------------------------------------------------------------------------------- helpers

    private static List<Holding> holdingsOf(List<LayerRange> cut, List<NodeId> nodes) {
        return IntStream.range(0, cut.size())
                .mapToObj(shard -> new Holding(nodes.get(shard), cut.get(shard)))
                .toList();
    }

    private Holdings holdings() {
        return Objects.requireNonNull(holdings, "the model is not known yet");
    }

    private long after(Duration time) {
        return nowNanos + time.toNanos();
    }

    private void tellWaiting(String reason) {
        if (!reason.equals(toldWaiting)) {
            toldWaiting = reason;
            effects.add(new UpkeepEffect.Waiting(reason));
        }
    }

    private void note(boolean warning, String text) {
        effects.add(new UpkeepEffect.Note(warning, text));
    }
}
