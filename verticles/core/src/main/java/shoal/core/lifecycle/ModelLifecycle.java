package shoal.core.lifecycle;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.NodeId;
import shoal.codec.base.StateMachine;
import shoal.core.member.ControlPlane;
import shoal.core.member.Member;
import shoal.core.models.DiskReport;
import shoal.core.models.Supply;

/**
 * Keeps one process's {@link ClusterState}, and takes its part in loading on demand. Machines exchange {@link Report}s. The first coordinator of the roster that answers
 * is the {@link ModelLoadController}, and the others copy its plan. A model is loaded while coordinators run for it, on the machines of the
 * {@link ControlPlane}.
 *
 * <p>Nothing is stored and nothing is elected. Each side of a partition has a steward. When they meet, the earlier one first takes over the
 * other's loads, and only then is it followed, so no change of steward unloads a model.
 */
public final class ModelLifecycle implements StateMachine<LifecycleInput, LifecycleEffect> {
    /** Every change is told at once. Beats only find the machines that have gone or come back. */
    private static final long BEAT_NANOS = Duration.ofSeconds(1).toNanos();

    private static final long REST_NANOS = Duration.ofSeconds(30).toNanos();

    /** A cluster state that is read again within this time is not refreshed for it. */
    private static final long FRESH_NANOS = Duration.ofSeconds(2).toNanos();

    private static final long FRESH_AMONG_MANY_NANOS = Duration.ofSeconds(5).toNanos();

    /** A handful settle any input. No report, however wrong, may hold the event loop for ever. */
    private static final int MAX_STEPS = 32;

    private final NodeId self;
    private final long boot;
    private long memoryBytes;
    private final List<LifecycleEffect> effects = new ArrayList<>();
    private final PeerLiveness neighbours;
    private final ModelKeepAlive uses = new ModelKeepAlive();
    private final ModelLoadController steward;
    private final RequestAdmission admissions;
    private final CoordinatorReconciler runners;
    private final WaitDiagnosis diagnosis;

    private final Map<NodeId, List<CoordinatorStatus>> polled = new LinkedHashMap<>();
    private final Deque<Long> looks = new ArrayDeque<>();
    private Inventory inventory = Inventory.NONE;
    private DiskReport disk = DiskReport.NONE;
    private List<NodeId> partners = List.of();
    private long staleNanos;
    private Map<String, Loadable> models = Map.of();
    private List<NodeId> coordinators = List.of();
    private Map<String, Load> plan = Map.of();
    private Map<String, RequestStatus> waits = Map.of();
    private Set<String> held = Set.of();
    private Set<String> kept = Set.of();
    private List<String> busy = List.of();
    private long followed;
    private boolean isOrphan;
    private long serial;
    private long beatNanos = Long.MAX_VALUE;
    private long searchNanos;
    private ClusterSummary summary = ClusterSummary.NONE;
    private long summaryNanos;

    /** @param boot a random number other than 0 */
    public ModelLifecycle(NodeId self, long boot, long memoryBytes) {
        this.self = self;
        this.boot = boot;
        this.memoryBytes = memoryBytes;
        neighbours = new PeerLiveness(self);
        steward = new ModelLoadController(self, boot, uses);
        admissions = new RequestAdmission(uses, effects::add);
        runners = new CoordinatorReconciler(self, effects::add);
        diagnosis = new WaitDiagnosis(admissions.files, () -> inventory, this::machines);
    }

    /** The machine gives so much to models from now on. The others hear of it after the next input. */
    public void offer(long bytes) {
        memoryBytes = bytes;
        neighbours.tellAll();
    }

    /** What follows this machine's reply to a report. */
    public ClusterSummary summary(long nowNanos) {
        if (!neighbours.areMany() || !neighbours.isController(self)) {
            return ClusterSummary.NONE;
        }
        ClusterReports swarm = reports(nowNanos);
        var loads = new HashMap<Long, ClusterSummary.Use>();
        plan.values().forEach(load -> loads.put(load.number(), use(load, swarm, nowNanos)));
        return new ClusterSummary(neighbours.summary(), loads);
    }

    /** Takes in what has followed a reply. The reply itself must be the next input. */
    public void hear(NodeId from, ClusterSummary told, long nowNanos) {
        if (!neighbours.watchesAll() && neighbours.isController(from) && !told.equals(ClusterSummary.NONE)) {
            neighbours.hear(told, nowNanos);
            summary = told;
            summaryNanos = nowNanos;
        }
    }

    private ClusterSummary.Use use(Load load, ClusterReports swarm, long nowNanos) {
        if (nowNanos - summaryNanos < FRESH_NANOS
                && summary.loads().get(load.number()) instanceof ClusterSummary.Use told) {
            return told;
        }
        long expiry = load.leaving() ? nowNanos : uses.expiryNanos(load.file(), swarm);
        return new ClusterSummary.Use(
                swarm.running(load.file()), expiry == Long.MAX_VALUE ? -1 : Math.max(0, expiry - nowNanos) / 1_000_000);
    }

    /** What this machine would tell another now. */
    public Report report(long nowNanos) {
        return new Report(
                boot,
                ++serial,
                followed,
                memoryBytes,
                List.copyOf(plan.values()),
                admissions.demands(nowNanos),
                runners.states(),
                held);
    }

    /** Whether a request could have its model loaded now. */
    public boolean hasSteward() {
        return followed != 0 && !isOrphan;
    }

    /** Why each model that is loaded or asked for does not answer, by its file. Those that answer have no entry. */
    public Map<String, RequestStatus> waits() {
        return waits;
    }

    private Map<NodeId, ClusterState.Seen> machines() {
        Map<NodeId, ClusterState.Seen> machines = neighbours.seen();
        machines.put(self, new ClusterState.Seen(ClusterState.Presence.ON, disk, true));
        return machines;
    }

    public ClusterState picture(long nowNanos) {
        Map<NodeId, ClusterState.Seen> machines = machines();
        List<String> order = List.copyOf(models.keySet());
        Predicate<CoordinatorStatus> isOn =
                card -> !(machines.get(card.coordinator()) instanceof ClusterState.Seen seen)
                        || seen.presence() != ClusterState.Presence.OFF;
        List<CoordinatorStatus> all = reports(nowNanos).cards().toList();
        Set<String> led = all.stream()
                .filter(isOn.and(CoordinatorStatus::leads))
                .map(CoordinatorStatus::file)
                .collect(Collectors.toSet());
        // A machine that is late keeps its report for a while, but must not hide its successor.
        Stream<CoordinatorStatus> reported = all.stream()
                .filter(isOn.or(card -> !led.contains(card.file())))
                .sorted(Comparator.comparingInt(card -> order.indexOf(card.file())));
        Stream<CoordinatorStatus> madeUp =
                polled.values().stream().flatMap(List::stream).filter(isOn);
        List<CoordinatorStatus> cards = Stream.concat(reported, madeUp)
                .sorted(Comparator.comparing(card -> !card.coordinator().equals(self)))
                .toList();
        return new ClusterState(self, inventory, machines, cards, hasSteward(), states(nowNanos));
    }

    /** The most recently used model comes first. */
    public List<ModelState> states(long nowNanos) {
        ClusterReports swarm = reports(nowNanos);
        return Stream.concat(plan.keySet().stream(), models.keySet().stream().filter(swarm::isAwaited))
                .distinct()
                .sorted(Comparator.comparingLong(uses::usedNanos).reversed())
                .map(file -> state(file, swarm, nowNanos))
                .toList();
    }

    private ModelState state(String file, ClusterReports swarm, long nowNanos) {
        String reason = waits.get(file) instanceof RequestStatus wait ? wait.sentence() : "";
        if (!(plan.get(file) instanceof Load load)) {
            return new ModelState(file, ModelState.Phase.WAITING, reason, null, 0, List.of(), List.of());
        }
        ModelState.Phase phase = load.leaving()
                ? ModelState.Phase.LEAVING
                : RequestAdmission.isServed(load, swarm) ? ModelState.Phase.LOADED : ModelState.Phase.LOADING;
        ClusterSummary.Use use = use(load, swarm, nowNanos);
        Collection<Runner> runners = swarm.currentRunners(load);
        return new ModelState(
                file,
                phase,
                phase == ModelState.Phase.LOADED ? "" : reason,
                use.expiresInMillis() < 0 ? null : Duration.ofMillis(use.expiresInMillis()),
                use.running(),
                runners.stream()
                        .flatMap(runner -> runner.nodes().all())
                        .distinct()
                        .toList(),
                runners.stream()
                        .flatMap(runner -> runner.nodes().replicas().stream())
                        .distinct()
                        .toList(),
                swarm.foremost(load).state() == Runner.State.LOADING);
    }

    @Override
    public List<LifecycleEffect> handle(LifecycleInput input, long nowNanos) {
        effects.clear();
        if (input instanceof LifecycleInput.Look(boolean confirms)
                && !confirms
                && neighbours.areMany()
                && nowNanos < staleNanos) {
            return effects; // Each request reads the cluster state several times, and a turn passes through all
            // reports.
        }
        busy.forEach(file -> uses.note(file, nowNanos, Demand.UNSAID));
        boolean changed = take(input, nowNanos);
        neighbours.expire(nowNanos);
        for (int step = 0; step < MAX_STEPS && advance(nowNanos); step++) {
            changed = true;
        }
        ClusterReports swarm = reports(nowNanos);
        waits = diagnosis.review(plan, swarm, isOrphan);
        admissions.explain(waits);
        busy = plan.keySet().stream().filter(swarm::isBusy).toList();
        if (!kept.equals(plan.keySet())) {
            kept = Set.copyOf(plan.keySet());
            effects.add(new LifecycleEffect.Keep(kept));
        }
        tell(changed, swarm, nowNanos);
        while (!looks.isEmpty() && looks.getFirst() <= neighbours.confirmedNanos()) {
            looks.removeFirst();
            effects.add(new LifecycleEffect.Confirmed());
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return Math.min(beatNanos, Math.min(neighbours.deadlineNanos(), admissions.files.deadlineNanos()));
    }

    /** Each part reads the report that the one before has changed. */
    private boolean advance(long nowNanos) {
        neighbours.review(runners.any());
        ClusterReports swarm = reports(nowNanos);
        return decide(swarm, nowNanos)
                || runners.follow(plan, swarm, neighbours.isController(self))
                || admissions.review(plan, swarm, isOrphan, nowNanos);
    }

    /** Returns whether this machine's report has changed. */
    private boolean take(LifecycleInput input, long nowNanos) {
        switch (input) {
            case LifecycleInput.Swarm swarm -> know(swarm);
            case LifecycleInput.Acquire wish -> admissions.add(wish, nowNanos);
            case LifecycleInput.Release(long request) -> admissions.release(request, nowNanos);
            case LifecycleInput.Unload(String file) -> admissions.used(file, 0, nowNanos);
            case LifecycleInput.Ran(long run, Runner runner) -> runners.ran(run, runner);
            case LifecycleInput.Holds(Set<String> files) -> held = files;
            case Inventory known -> {
                inventory = known;
                meet();
            }
            case LifecycleInput.Heard(NodeId from, Report report) -> {
                if (neighbours.heard(from, report, nowNanos)) {
                    noteUses(report, nowNanos);
                }
                if (!neighbours.watchesAll()
                        && report.hasRequests()
                        && report.runners().isEmpty()) {
                    // That member may have lost the controllers, and wait for this one to succeed them.
                    look(false, nowNanos);
                }
            }
            case LifecycleInput.Answered(NodeId machine) -> neighbours.answered(machine, nowNanos);
            case LifecycleInput.Stirred(NodeId machine) -> neighbours.stirred(machine);
            case LifecycleInput.Unreachable(NodeId machine) -> neighbours.unreachable(machine);
            case LifecycleInput.Cards(NodeId coordinator, List<CoordinatorStatus> cards) ->
                polled.compute(coordinator, (_, _) -> cards.isEmpty() ? null : cards);
            case LifecycleInput.Disk own when own.machine().equals(self) -> disk = own.report();
            case LifecycleInput.Disk other -> neighbours.told(other);
            case LifecycleInput.Look(boolean confirms) -> look(confirms, nowNanos);
            case LifecycleInput.Supplied(String file, Supply supply) ->
                admissions.files.supplied(file, supply, nowNanos);
            case LifecycleInput.Tick() -> {}
        }
        return input instanceof LifecycleInput.Swarm && !neighbours.areMany()
                || input instanceof LifecycleInput.Acquire
                || input instanceof LifecycleInput.Release
                || input instanceof LifecycleInput.Unload
                || input instanceof LifecycleInput.Ran
                || input instanceof LifecycleInput.Holds;
    }

    private void look(boolean confirms, long nowNanos) {
        if (confirms) {
            looks.add(nowNanos);
            neighbours.confirm();
        } else if (nowNanos >= staleNanos) {
            staleNanos = nowNanos + (neighbours.areMany() ? FRESH_AMONG_MANY_NANOS : FRESH_NANOS);
            if (neighbours.areMany()) {
                neighbours.tellCoordinators();
            } else {
                neighbours.tellAll();
            }
        }
    }

    private void meet() {
        neighbours.are(
                partners,
                inventory.members().stream()
                        .map(Member::id)
                        .filter(id -> !id.equals(self))
                        .toList(),
                coordinators);
    }

    private void know(LifecycleInput.Swarm swarm) {
        var now = new LinkedHashMap<String, Loadable>();
        for (Loadable model : swarm.models()) {
            now.put(model.file(), model);
            if (models.get(model.file()) instanceof Loadable before
                    && before.isHashed()
                    && model.isHashed()
                    && !before.weights().equals(model.weights())) {
                admissions.weightsChanged(before);
            }
            if (model.kept()
                    && !(models.get(model.file()) instanceof Loadable before
                            && before.kept()
                            && before.edition().equals(model.edition()))) {
                steward.owe(model.file());
            }
        }
        models = now;
        coordinators = swarm.coordinators();
        partners = (coordinators.contains(self)
                        ? swarm.machines()
                        : swarm.machines().contains(self) ? coordinators : List.<NodeId>of())
                .stream().filter(id -> !id.equals(self)).toList();
        meet();
    }

    private void noteUses(Report report, long nowNanos) {
        report.demands().forEach((file, demand) -> {
            if (demand.idleMillis() >= 0
                    && plan.get(file) instanceof Load load
                    && report.echo(load).isPresent()) {
                uses.note(
                        file, nowNanos - Duration.ofMillis(demand.idleMillis()).toNanos(), demand.keepMillis());
            }
        });
    }

    private ClusterReports reports(long nowNanos) {
        Map<NodeId, ClusterReports.Dated> reports = neighbours.reports();
        reports.put(self, new ClusterReports.Dated(report(nowNanos), nowNanos));
        return new ClusterReports(models, reports, coordinators);
    }

    /** Makes or copies the plan, and returns whether that or its author has changed. */
    private boolean decide(ClusterReports swarm, long nowNanos) {
        NodeId first = coordinators.stream()
                .filter(id -> !neighbours.makesNoReports(id))
                .findFirst()
                .orElse(null);
        isOrphan = first == null;
        if (self.equals(first)) {
            return adopt(boot, withForeignLoads(swarm), nowNanos)
                    || adopt(boot, steward.review(plan, swarm, nowNanos), nowNanos);
        }
        if (first == null || !(swarm.reports().get(first) instanceof ClusterReports.Dated(Report report, long _))) {
            return false;
        }
        isOrphan = report.steward() != report.boot();
        var told = new LinkedHashMap<String, Load>();
        report.plan().forEach(load -> told.put(load.file(), load));
        boolean losesNothing = followed == report.boot()
                || !coordinators.contains(self)
                || told.keySet().containsAll(plan.keySet());
        if (isOrphan || !losesNothing) {
            return false;
        }
        steward.resign();
        return adopt(report.boot(), told, nowNanos);
    }

    /** Also takes back a load that was ended while a machine with running answers was out of reach. */
    private Map<String, Load> withForeignLoads(ClusterReports swarm) {
        var all = new LinkedHashMap<>(plan);
        for (NodeId id : coordinators) {
            if (swarm.reports().get(id) instanceof ClusterReports.Dated(Report report, long _)) {
                report.plan().stream()
                        .filter(load -> !all.containsKey(load.file()))
                        .filter(load -> report.steward() != boot || swarm.isBusy(load.file()))
                        .forEach(load -> all.putIfAbsent(load.file(), load.started()));
            }
        }
        return all;
    }

    private boolean adopt(long author, Map<String, Load> next, long nowNanos) {
        if (author == followed && next.equals(plan)) {
            return false;
        }
        Stream.concat(plan.keySet().stream(), next.keySet().stream())
                .distinct()
                .filter(file -> !(plan.get(file) instanceof Load before
                        && next.get(file) instanceof Load after
                        && (before.number() == after.number() || author != followed)))
                .forEach(file -> {
                    admissions.forget(file);
                    uses.forget(file);
                    if (next.containsKey(file)) {
                        uses.note(file, nowNanos, Demand.UNSAID);
                    }
                });
        followed = author;
        plan = next;
        return true;
    }

    private void tell(boolean changed, ClusterReports swarm, long nowNanos) {
        boolean waits = models.keySet().stream().anyMatch(swarm::isAwaited);
        boolean beats = nowNanos >= beatNanos;
        boolean isChanging = waits || plan.values().stream().anyMatch(Load::leaving);

        boolean searches = beats && (nowNanos >= searchNanos || waits && isOrphan);
        if (searches) {
            searchNanos = nowNanos + REST_NANOS;
            neighbours.search();
        }
        if (changed) {
            summary = ClusterSummary.NONE;
        }
        if (changed || searches || beats && !neighbours.areMany()) {
            neighbours.tellAll();
        } else if (beats && neighbours.watchesAll()) {
            neighbours.tellCoordinators();
        }
        if (beats && !neighbours.watchesAll() && admissions.hasWaiting()) {
            look(false, nowNanos);
        }
        neighbours
                .takeDue(nowNanos)
                .forEach(id -> effects.add(
                        neighbours.takesReports(id)
                                ? new LifecycleEffect.Exchange(id, report(nowNanos))
                                : new LifecycleEffect.Probe(id)));
        boolean isLively = neighbours.watchesAll() ? isChanging || !busy.isEmpty() : admissions.hasWaiting();
        long expiry = plan.keySet().stream()
                .mapToLong(file -> uses.expiryNanos(file, swarm))
                .filter(nanos -> nanos > nowNanos)
                .min()
                .orElse(Long.MAX_VALUE);
        beatNanos = Math.min(
                beats ? Long.MAX_VALUE : beatNanos,
                isLively ? nowNanos + BEAT_NANOS : Math.min(expiry, nowNanos + REST_NANOS));
    }
}
