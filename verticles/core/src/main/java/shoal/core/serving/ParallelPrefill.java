package shoal.core.serving;

import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.LongPredicate;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.Slice;
import shoal.codec.wire.StageEntry;
import shoal.core.placement.NodeSpeeds;
import shoal.core.prefix.KvTransferPlanner;
import shoal.core.prefix.PageHashes;
import shoal.core.scheduling.PrefillProgress;
import shoal.core.scheduling.Scheduler;
import shoal.core.scheduling.SchedulerRequest;

/**
 * Has the spares prefill a long prompt together with the stages (ADR 68). They form a {@link PrefillPipeline} of sections, whose KV pages are
 * copied into the answering stages as they come. The prompt stays the {@link Scheduler}'s, which only pauses it. So whatever fails here,
 * the stages go on from the last copied page.
 */
final class ParallelPrefill {
    private static final int PAGE = PageHashes.PAGE_POSITIONS;

    /** A cut must promise less than this share of the present time, since measurements are noisy. */
    private static final double WORTH = 0.94;

    /** The cut is weighed again after so many tokens, because deeper ones take longer and the links do not. */
    private static final int REVIEW_TOKENS = 512;

    /** The stages go on alone once nothing has come for this multiple of the expected time. */
    private static final int PATIENCE = 3;

    private static final long LEAST_PATIENCE_NANOS = Duration.ofSeconds(1).toNanos();

    /** Sections may be silent for so long while no prompt depends on them. A node that fails is left out as long. */
    private static final long SETBACK_NANOS = Duration.ofSeconds(60).toNanos();

    private static final long IDLE_NANOS = Duration.ofMinutes(10).toNanos();

    private enum Phase {
        /** The stages prefill alone, if there is a prompt. */
        ALONE,
        /** The stages still do, while the sections open and get the pages so far. That measures their links. */
        PREPARING,
        /** The prompt is paused, and the sections get its last pages. */
        SEEDING,
        PREFILLING
    }

    private final long number;
    private final long engine;
    private final ActivePipeline answering;
    private final Scheduler scheduler;
    private final Surroundings world;
    private final KvMover mover;
    private final Runnable schedule;
    /** Whether a node has nothing to do for another pipeline. */
    private final Predicate<NodeId> isFree;

    private final LongSupplier clock;
    private final Consumer<EngineEffect> out;
    private final Map<NodeId, Long> sectionPositions;
    private final SharedReplicaContext context;
    private final NodeSpeeds speeds;

    /** Until when each of these nodes is left out. */
    private final Map<NodeId, Long> barred = new HashMap<>();

    /** Where the sections keep snapshots that are still to be copied. */
    private final TreeSet<Integer> stops = new TreeSet<>();

    private final Set<NodeId> everUsed = new HashSet<>();
    private Phase phase = Phase.ALONE;
    private Epoch epoch = Epoch.FIRST;
    private @Nullable PrefillPipeline sections;
    private KvMover.@Nullable CopyPages copy;
    private PrefillProgress.@Nullable Chunk measured;
    private LayerHolders holders = LayerHolders.NONE;
    /** A token's time in one layer at the prompt's present depth, as a multiple of a node's {@link NodeSpeeds.Speed#tokenNanos}. */
    private double layerScale;

    private long session;

    /** The stages prefill the prompt only up to here. */
    private int bound = Integer.MAX_VALUE;

    private int reviewAt;
    private int briefUntil;
    private int prefilled;
    private int end;
    private int chunk;
    private boolean linkSlows;
    /** Whether the other prompts are paused, since their chunks would hold up the sections. */
    private boolean othersWait;

    private long deadlineNanos = Long.MAX_VALUE;
    private long advancedNanos;
    private long nowNanos;

    ParallelPrefill(
            long engine,
            ActivePipeline answering,
            Scheduler scheduler,
            SharedReplicaContext context,
            Runnable schedule,
            Predicate<NodeId> isFree) {
        number = ~engine;
        this.engine = engine;
        this.answering = answering;
        this.scheduler = scheduler;
        this.schedule = schedule;
        this.isFree = isFree;
        this.context = context;
        speeds = context.speeds();
        world = context.world();
        mover = context.mover();
        clock = context.clock();
        out = context.out();
        sectionPositions = context.sectionPositions();
        scheduler.pausingPrompts(asked -> asked == session ? bound : othersWait ? 0 : Integer.MAX_VALUE);
    }

    /** Names the sections' pipeline in frames. */
    long number() {
        return number;
    }

    Set<NodeId> everUsed() {
        return everUsed;
    }

    boolean isAtWork() {
        return phase != Phase.ALONE;
    }

    boolean prefills(long asked) {
        return asked == session && isAtWork();
    }

    boolean prefillsOn(NodeId node) {
        return isAtWork() && sections != null && sections.stages.runOn(node);
    }

    /** Whether these sections are idle, and hold memory on a node where another pipeline's are at work. */
    boolean isDisplacedBy(ParallelPrefill other) {
        return !isAtWork()
                && sections instanceof PrefillPipeline open
                && open.remote()
                        .mapToObj(open::node)
                        .anyMatch(node -> other.prefillsOn(node) && !other.answering.runOn(node));
    }

    /** The memory that the sections take on another pipeline's nodes, in positions of that pipeline. */
    int positionsIn(Pipeline other) {
        return sections == null ? 0 : sections.positionsIn(other, isAtWork() ? end : 0);
    }

    /** A node has become free. */
    void reviewSoon() {
        reviewAt = 0;
    }

    private long foremost() {
        return scheduler.workload().foremostPrompt(isAtWork() ? session : 0);
    }

    /** Whether no other request needs the stages or the sections' nodes. */
    private boolean mayGoOn() {
        return foremost() == session
                && (!isAtWork()
                        || sections instanceof PrefillPipeline open
                                && open.all().mapToObj(open::node).allMatch(isFree));
    }

    long deadlineNanos() {
        return deadlineNanos;
    }

    /** The pipeline that prefills this session now. */
    Pipeline prefillersOf(long asked) {
        return asked == session && isPaused() && sections != null ? sections.stages.pipeline() : answering.pipeline();
    }

    /** Whether this session would be prefilled much faster over better links. */
    boolean isSlowedByLink(long asked) {
        return asked == session && linkSlows;
    }

    private boolean isPaused() {
        return phase == Phase.SEEDING || phase == Phase.PREFILLING;
    }

    /** Call it before a prompt's first chunk. With spares at hand, that is only long enough to be timed. */
    void expect(SchedulerRequest request, int cached) {
        if ((sections != null || answering.haveSpares())
                && foremost() == request.session()
                && phase == Phase.ALONE
                && request.tokens().size() - cached > KvTransferPlanner.LEAST_GAIN) {
            turnTo(request.session());
            bound = cached + ParallelPrefillPlanner.LEAST_CHUNK;
        }
    }

    private void turnTo(long next) {
        session = next;
        bound = Integer.MAX_VALUE;
        reviewAt = 0;
        linkSlows = false;
    }

    /** Takes what concerns the sections' pipeline. */
    void hear(EngineInput.Addressed input, long now) {
        nowNanos = now;
        if (!(sections instanceof PrefillPipeline open)) {
            return;
        }
        switch (input) {
            case EngineInput.Joined joined when open.stages.isAt(joined.epoch()) -> joined(open, joined.stages());
            case EngineInput.Unreachable gone when open.stages.isAt(gone.epoch()) -> fail(gone.why());
            case EngineInput.Unsent unsent -> fail(unsent.message());
            case EngineInput.Heard(NodeId sender, BatchFrame.StageFailed failure)
            when open.stages.isAt(failure.epoch()) && open.stages.runOn(sender) -> fail(failure.message());
            case EngineInput.Heard(NodeId sender, BatchFrame.TokensSampled result)
            when open.stages.runOn(sender) -> {
                if (open.passed(result) instanceof Slice passed) {
                    reviewAt = isTimed(open) ? reviewAt : 0;
                    var batch = new NodeSpeeds.Batch(passed.tokenCount(), 0, passed.firstPosition());
                    speeds.computed(open.stages.pipeline().entries(), batch, result.busyMicros(), now);
                    rescale(open.stages.pipeline(), passed.tokenCount(), result.busyMicros());
                    for (StageEntry section : open.stages.pipeline().entries()) {
                        sectionPositions.merge(
                                section.node(),
                                (long) passed.tokenCount() * section.layers().count(),
                                Long::sum);
                    }
                    prefilled = passed.end();
                    advancedNanos = now;
                }
            }
            default -> {}
        }
    }

    /** A token costs more the deeper it lies, so the last chunk gives the scale. A node that has become slow must not move it. */
    private void rescale(Pipeline through, int tokens, List<Integer> busyMicros) {
        var micros = new HashMap<NodeId, Double>();
        for (int stage = 0; stage < Math.min(busyMicros.size(), through.hops().size()); stage++) {
            NodeId node = through.node(stage);
            int layers = through.rangesOf(node).mapToInt(LayerRange::count).sum();
            micros.merge(node, Math.max(1.0, busyMicros.get(stage)) / tokens / layers, Double::sum);
        }
        layerScale = micros.entrySet().stream()
                .mapToDouble(
                        each -> each.getValue() / speeds.recent(each.getKey()).tokenNanos())
                .min()
                .orElse(layerScale);
    }

    private void joined(PrefillPipeline open, List<Result.TaskAccepted> accepted) {
        List<NodeId> unfit = open.all()
                .filter(stage -> !accepted.get(stage).open()
                        || !Arithmetic.parse(accepted.get(stage).order()).equals(answering.arithmetic()))
                .mapToObj(open::node)
                .toList();
        unfit.forEach(node -> barred.put(node, nowNanos + IDLE_NANOS));
        if (unfit.isEmpty()) {
            open.stages.joined(accepted, true);
            everUsed.addAll(open.stages.pipeline().nodes());
            advancedNanos = nowNanos;
        } else {
            close();
        }
    }

    private void copied(PrefillPipeline open, KvMover.PagesCopied done) {
        KvMover.CopyPages wish = done.wish();
        boolean seeds = wish.goesToSections();
        copy = null;
        advancedNanos = nowNanos;
        // The transfers have shared the air, or the answering node's cable.
        done.bytesPerSecond()
                .forEach((node, rate) -> speeds.carried(
                        node, (double) rate * done.bytesPerSecond().size()));
        if (!done.failure().isEmpty()) {
            if (phase != Phase.ALONE) {
                fail(done.failure());
            } else if (seeds) {
                close();
            }
        } else if (seeds) {
            wish.targets().forEach(target -> open.holds(target.stage(), wish.to()));
        } else if (phase == Phase.PREFILLING) {
            stops.headSet(wish.to(), true).clear();
            bound = wish.to();
            scheduler.connector().appended(session, wish.from(), wish.to());
            schedule.run();
        }
    }

    /** A node is gone. That explains a failure for which all were left out. */
    void lost(NodeId node, long now) {
        if (barred.containsKey(node) || sections != null && sections.stages.runOn(node)) {
            barred.clear();
            barred.put(node, now + SETBACK_NANOS);
            close();
        }
    }

    private void fail(String why) {
        if (sections instanceof PrefillPipeline open) {
            out.accept(new EngineEffect.Note(false, "the stages read prompts without their spares for now: " + why));
            open.all().forEach(stage -> barred.put(open.node(stage), nowNanos + SETBACK_NANOS));
            close();
        }
    }

    /** Closes the sections, and leaves the prompt to the stages. */
    void close() {
        if (sections != null) {
            sections.stages.close();
        }
        sections = null;
        copy = null;
        phase = Phase.ALONE;
        reviewAt = 0;
        deadlineNanos = Long.MAX_VALUE;
    }

    /**
     * Does what is due. Call it after each of the engine's inputs.
     *
     * @param mayShare whether other nodes than its stages may compute a session
     */
    void advance(LongPredicate mayShare, long now) {
        nowNanos = now;
        if (now >= deadlineNanos && advancedNanos != now) {
            timeOut();
        }
        long wanted = phase == Phase.ALONE ? foremost() : session;
        PrefillProgress prompt = mayShare.test(wanted) ? scheduler.prompt(wanted) : null;
        int before = bound;
        if (prompt == null
                || prompt.computed() < bound
                        && (phase == Phase.PREFILLING || phase == Phase.SEEDING && prompt.isAtRest())) {
            phase = Phase.ALONE; // It has ended, or was preempted.
        } else {
            advance(prompt);
        }
        if (phase == Phase.PREPARING
                && prompt != null
                && prompt.computed()
                        < briefUntil) { // Each step of the preparation waits for the chunk that a stage is computing.
            bound = Math.max(
                    prompt.dispatched(),
                    prompt.computed()
                            + ParallelPrefillPlanner.LEAST_CHUNK
                                    * answering.pipeline().hops().size());
        } else if (!isPaused() && (prompt == null || prompt.isAtRest())) {
            bound = Integer.MAX_VALUE;
        }
        if (sections instanceof PrefillPipeline open) {
            if (phase == Phase.ALONE && isQuiet(open)) {
                open.releaseLocal();
            }
            advancedNanos = phase != Phase.ALONE && isQuiet(open) ? now : advancedNanos;
            deadlineNanos = advancedNanos + patienceNanos(open);
        }
        boolean haveWaited = othersWait;
        othersWait = isAtWork() && mayGoOn();
        if (bound > before || haveWaited && !othersWait) {
            schedule.run();
        }
    }

    private boolean isQuiet(PrefillPipeline open) {
        return open.stages.areJoined() && open.inFlight() == 0 && copy == null;
    }

    private long patienceNanos(PrefillPipeline open) {
        if (isQuiet(open)) {
            return IDLE_NANOS;
        }
        if (!isPaused()) {
            return SETBACK_NANOS;
        }
        double micros = planner().tokenMicros(open.cut) * open.cut.size() * chunk(open)
                + (copy == null ? 0 : planner().copyMicros(open.cut, copy.to() - copy.from()));
        return LEAST_PATIENCE_NANOS + (long) (PATIENCE * 1000 * micros);
    }

    /** What is late may still come, and then tells which node or link is slow. */
    private void timeOut() {
        if (sections != null && isQuiet(sections)) {
            close();
        } else if (isPaused()) {
            phase = Phase.ALONE;
        } else {
            fail("a node has not answered");
        }
    }

    private void advance(PrefillProgress prompt) {
        if (prompt.request().session() != session) {
            turnTo(prompt.request().session());
        }
        if (prompt.lastChunk() instanceof PrefillProgress.Chunk last && last != measured) {
            measured = last;
            rescale(answering.pipeline(), last.tokens(), last.busyMicros());
        }
        if (phase != Phase.PREFILLING && !mayGoOn()) {
            phase = Phase.ALONE;
        } else if (phase == Phase.ALONE
                && prompt.lastChunk() != null
                && prompt.computed() >= reviewAt
                && (sections == null || isQuiet(sections))) {
            choose(prompt);
        }
        if (phase == Phase.PREPARING && sections != null && isQuiet(sections)) {
            prepare(sections, prompt);
        }
        if (phase == Phase.SEEDING
                && sections != null
                && isQuiet(sections)
                && prompt.isAtRest()
                && prompt.computed() == bound) {
            seed(sections, prompt);
        }
        if (phase == Phase.PREFILLING && sections != null) {
            prefilled(sections, prompt);
        }
    }

    private ParallelPrefillPlanner planner() {
        return new ParallelPrefillPlanner(
                answering.pipeline(), holders, speeds, layerScale, Float.BYTES * world.rowWidth(1));
    }

    /** The stages prefill the last page themselves, which gives the first token and the prompt's last snapshot. */
    private static int lastPage(PrefillProgress prompt) {
        return (prompt.request().tokens().size() / PAGE - 1) * PAGE;
    }

    /** The present cut, unless another is clearly better from this position on. Empty if the stages should prefill alone. */
    private List<ParallelPrefillPlanner.Section> bestCut(PrefillProgress prompt, int from) {
        reviewAt = from + REVIEW_TOKENS;
        barred.values().removeIf(until -> nowNanos >= until);
        LayerHolders all = context.holders(answering.pipeline());
        holders = new LayerHolders(
                all.holders().stream()
                        .filter(each -> !barred.containsKey(each.node().id())
                                && isFree.test(each.node().id()))
                        .toList(),
                all.positionBytes(),
                all.snapshotBytes(),
                all.bound());
        Set<NodeId> able = all.holders().stream()
                .map(each -> each.node().id())
                .filter(isFree)
                .collect(Collectors.toSet());
        if (!able.containsAll(answering.pipeline().nodes())) {
            return List.of();
        }

        ParallelPrefillPlanner planner = planner();
        int tokens = lastPage(prompt) - from;
        // A spare has the earlier pages in its backup and on its disk, but for the last few.
        int lacking = able.stream().allMatch(node -> answering.runOn(node) || answering.isSpare(node))
                ? Math.min(from, REVIEW_TOKENS)
                : from;
        List<ParallelPrefillPlanner.Section> best = List.of();
        double least = planner.aloneMicros() * tokens;
        if (sections instanceof PrefillPipeline open
                && able.containsAll(open.stages.pipeline().nodes())) {
            double present = phase == Phase.PREFILLING
                    ? planner.tokenMicros(open.cut) * tokens
                    : planner.micros(open.cut, Math.clamp(from - open.heldRemotely(), 0, lacking), tokens);
            if (present < (phase == Phase.PREFILLING ? 1 : WORTH) * least) {
                best = open.cut;
                least = present;
            }
        }
        List<ParallelPrefillPlanner.Section> other = planner.plan(lacking, lacking + tokens);
        // Between two machines, noise alone would move a layer back and forth within a prompt.
        best = !other.isEmpty()
                        && planner.micros(other, lacking, tokens)
                                < (best.size() == 2 && phase == Phase.PREFILLING ? WORTH * WORTH : WORTH) * least
                ? other
                : best;
        linkSlows = planner.isSlowedByLink(best, tokens);
        return best;
    }

    private void choose(PrefillProgress prompt) {
        int tokens = lastPage(prompt) - prompt.dispatched();
        if (!KvTransferPlanner.sharingMayPay(tokens, 1000 * planner().aloneMicros() * tokens)) {
            return;
        }
        if (sections != null) {
            sections.turnTo(prompt);
        }
        List<ParallelPrefillPlanner.Section> cut = bestCut(prompt, prompt.dispatched());
        end = Math.min(
                lastPage(prompt),
                (int) Math.min(
                                Integer.MAX_VALUE,
                                Math.max(1, prompt.sparePositions()) / planner().doubledShare(cut, world::sharesPages))
                        / PAGE
                        * PAGE);
        if (cut.isEmpty() || end - prompt.dispatched() < KvTransferPlanner.LEAST_GAIN) {
            return;
        }
        if (sections == null || !sections.cut.equals(cut)) {
            close();
            epoch = epoch.next();
            sections = new PrefillPipeline(
                    number, world.nextId(), epoch, cut, answering.pipeline(), answering.sections(number));
            sections.turnTo(prompt);
        }
        phase = Phase.PREPARING;
        briefUntil = prompt.dispatched() + REVIEW_TOKENS;
        advancedNanos = nowNanos;
    }

    private void prepare(PrefillPipeline open, PrefillProgress prompt) {
        int from = Math.ceilDiv(prompt.dispatched(), PAGE) * PAGE;
        int samples = open.remote()
                .map(stage -> speeds.linkSamples(open.node(stage)))
                .min()
                .orElse(Integer.MAX_VALUE);
        end = Math.min(end, open.stages.contextLength() / PAGE * PAGE);
        boolean pays = bestCut(prompt, from).equals(open.cut);
        if (end - from < KvTransferPlanner.LEAST_GAIN || !pays && samples >= NodeSpeeds.LINK_SAMPLES) {
            phase = Phase.ALONE;
            reviewAt = pays ? reviewAt : 0;
        } else if (pays
                && samples > 0
                && prompt.computed() - open.heldRemotely()
                        <= Math.max(REVIEW_TOKENS, planner().step())) {
            phase = Phase.SEEDING;
            bound = from;
            chunk = ParallelPrefillPlanner.chunk(open.cut, end - from);
            scheduler.connector().makeRoom((int) (end * planner().doubledShare(open.cut, world::sharesPages)));
            schedule.run();
        } else {
            // The last page is left for SEEDING, since a state travels only with pages.
            int most = (prompt.computed() / PAGE - 1) * PAGE;
            sendPages(
                    open,
                    open.remote(),
                    samples == 0 ? Math.min(most, open.heldRemotely() + KvTransferPlanner.LEAST_GAIN) : most,
                    false,
                    // Only pages that travel measure a link.
                    pays && samples > 0 ? prefix(prompt) : null);
        }
    }

    private void seed(PrefillPipeline open, PrefillProgress prompt) {
        sendPages(open, open.all(), bound, prompt.hasStates(), prefix(prompt));
        if (copy == null) {
            phase = Phase.PREFILLING;
            prefilled = bound;
            stops.clear();
            out.accept(new EngineEffect.Note(
                    false, "a prompt is read together from token " + bound + ", in " + open.stages.pipeline()));
        }
    }

    private KvMover.Prefix prefix(PrefillProgress prompt) {
        return new KvMover.Prefix(
                engine,
                answering.pipeline(),
                answering.arithmetic().text(),
                prompt.request().tokens(),
                session,
                Users.scope(prompt.request().user()));
    }

    /** Copies one step of the stages' pages to those of these sections that hold the least. */
    private void sendPages(
            PrefillPipeline open, IntStream some, int most, boolean withState, KvMover.@Nullable Prefix prefix) {
        List<Integer> lacking =
                some.filter(stage -> open.held(stage) < most).boxed().toList();
        if (!lacking.isEmpty()) {
            int from = lacking.stream().mapToInt(open::held).min().orElseThrow();
            int to = Math.min(most, from + planner().step());
            copy(
                    stagesOfPrompt(),
                    lacking.stream()
                            .filter(stage -> open.held(stage) == from)
                            .map(open::place)
                            .toList(),
                    from,
                    to,
                    withState && to == most ? List.of(to) : List.of(),
                    prefix);
        }
    }

    private List<KvMover.StageSession> stagesOfPrompt() {
        List<Pipeline.Hop> hops = answering.pipeline().hops();
        return IntStream.range(0, hops.size())
                .mapToObj(stage -> new KvMover.StageSession(
                        hops.get(stage).node(), hops.get(stage).shard().layers(), engine, stage, session))
                .toList();
    }

    private void copy(
            List<KvMover.StageSession> sources,
            List<KvMover.StageSession> targets,
            int from,
            int to,
            List<Integer> snapshots,
            KvMover.@Nullable Prefix prefix) {
        copy = new KvMover.CopyPages(number, sources, targets, from, to, snapshots);
        mover.copy(copy, prefix, done -> {
            nowNanos = clock.getAsLong();
            if (sections instanceof PrefillPipeline open && done.wish() == copy) {
                copied(open, done);
            }
        });
    }

    /** A node's first chunk also pays for cold code and memory. */
    private boolean isTimed(PrefillPipeline open) {
        return open.all().allMatch(stage -> speeds.chunks(open.node(stage)) > 2);
    }

    /** Chunks are short until each node has shown its speed. */
    private int chunk(PrefillPipeline open) {
        return isTimed(open) ? chunk : ParallelPrefillPlanner.LEAST_CHUNK;
    }

    private void prefilled(PrefillPipeline open, PrefillProgress prompt) {
        int sent = open.held(0);
        // Other requests keep their turns and their bounds only under the scheduler.
        if (sent < end
                && (!mayGoOn()
                        || isTimed(open)
                                && sent >= reviewAt
                                && !bestCut(prompt, sent).equals(open.cut))) {
            end = sent;
            stops.add(end);
            reviewAt = 0;
        }
        if (bound == end) {
            phase = Phase.ALONE;
            return;
        }
        sendChunks(open, prompt);
        Integer to = prompt.hasStates()
                ? stops.higher(bound)
                : Integer.valueOf(Math.min(prefilled, bound + planner().step()));
        if (copy == null && to != null && to > bound && to <= prefilled) {
            copy(
                    open.all().mapToObj(open::place).toList(),
                    stagesOfPrompt(),
                    bound,
                    to,
                    prompt.hasStates()
                            ? Stream.concat(prompt.snapshots().stream(), Stream.of(bound, to))
                                    .distinct()
                                    .toList()
                            : List.of(),
                    null);
        }
    }

    /** A state can be copied only where the sections have kept a snapshot, and they keep two at most. */
    private void sendChunks(PrefillPipeline open, PrefillProgress prompt) {
        while (open.held(0) < end && open.inFlight() <= open.cut.size() && stops.size() < 2) {
            int sent = open.held(0);
            int stop = !prompt.hasStates()
                    ? end
                    : prompt.landmarks().stream()
                            .filter(at -> at > sent)
                            .reduce(
                                    Math.min(
                                            end,
                                            (sent / planner().step() + 1)
                                                    * planner().step()),
                                    Math::min);
            int to = Math.min(stop, sent + chunk(open));
            if (prompt.hasStates() && to == stop) {
                stops.add(stop);
            }
            open.prefill(to, List.copyOf(stops));
        }
    }
}
