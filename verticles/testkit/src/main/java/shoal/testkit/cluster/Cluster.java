package shoal.testkit.cluster;

import java.time.Duration;
import java.util.AbstractList;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.core.placement.Privacy;
import shoal.core.serving.Engine;
import shoal.core.serving.EngineInput;
import shoal.core.serving.Pipeline;
import shoal.testkit.sim.Simulation;

/**
 * A swarm's bad minute, from one seed. Machines start, clients ask, faults come and go. Throughout, and at the end, this must hold:
 *
 * <ul>
 *   <li>An answer whose own machine lives ends once, and whole. Its tokens are the undisturbed ones, unless it says that it is inexact.
 *   <li>No client gets a token of a resumable answer before the standbys have it, and no standby is dropped without need.
 *   <li>Soon after the last fault one coordinator leads, and every machine's clients are served.
 *   <li>No request, audit, stage or sequence is left over, no inexact prefix is kept as exact, and no stranger sees a token.
 *   <li>No recovery relies on a file or a KV backup that is not there.
 *   <li>A single machine that dies, sleeps or is cut off deposes no other. With a spare at hand it holds answers up for 2 s if it dies,
 *       and for 5 s if it falls silent.
 *   <li>Further models come and go meanwhile, as {@link SimModels} says.
 * </ul>
 *
 * <p>{@link #runAtRealSize} draws a model of many gigabytes instead, long prompts, and a home's links and disks. There an answer may fail
 * only for being longer than the remaining machines can hold, and "soon" counts from the last byte or step that any machine has worked on.
 *
 * <p>The method is FoundationDB's (Zhou et al., SIGMOD 2021, section 4).
 */
public final class Cluster {
    private static final Duration RECOVERY = Duration.ofSeconds(45);

    /**
     * @param violation null if all held
     * @param story what happened, one event a line
     * @param reached the faults that struck, the features that took effect, the requests' statuses, and the classes of the effects
     */
    public record Outcome(
            long seed,
            @Nullable String violation,
            List<String> story,
            int answers,
            int faults,
            int takeovers,
            Duration virtualTime,
            Set<Object> reached) {}

    final Simulation simulation;
    final RandomGenerator random;
    final Scenario scenario;
    final SimDimensions sizes;
    final SimStreams streams;
    final SimTransfers transfers = new SimTransfers(this);
    final SimFaults faults = new SimFaults(this);
    final KvCounts kv = new KvCounts(this);
    final List<SimHost> hosts = new ArrayList<>();
    final SimModel model;
    final SimModels models;
    final boolean warmsUp;
    SimCrowd crowd = new SimCrowd(this, 0);
    /** How many requests a pipeline runs at a time, and how many finished ones it keeps. Few make queues and evictions likely. */
    int sequences = SimCrowd.SEQUENCES;

    /** Whether spares may compute, as sections and as replicas. */
    boolean sharesPrefill = true;

    /** The share of its machine that a coordinator's own work takes while requests run. A machine of one core has that less for its stages. */
    double coordinatorShare;

    /** What a search for a plan takes: at worst, among many unlike nodes. */
    long searchNanos = 4_000_000_000L;

    Set<Integer> endTokens = Set.of(HashModel.END);
    /** Whether coordinators have been told of the first machine's inexact helpers. */
    boolean mayBeHelped;

    private final Map<NodeId, SimHost> byId = new HashMap<>();
    private final List<SimAnswer> answers = new ArrayList<>();
    private final List<Map.Entry<Long, String>> story = new ArrayList<>();
    private final Set<Object> reached = new HashSet<>();
    /** Whether layers come at once, as if they had been fetched before. That spares a first load of many hours. */
    boolean isPrepared;

    /** Draws the next question. */
    RandomGenerator asking;

    private int questions;
    private long workedNanos;
    private int context = SimDimensions.MODEL_CONTEXT;
    private boolean isHelped;
    private int leaderships;

    /** The leader that the scenario's only fault gives no reason to step down. */
    private @Nullable SimHost rightful;

    private @Nullable SimHost victim;
    private long allowedPauseNanos = Long.MAX_VALUE;

    Cluster(long seed, Function<RandomGenerator, Scenario> drawing) {
        simulation = Simulation.of(seed);
        random = simulation.random("cluster", 0);
        asking = random;
        scenario = drawing.apply(simulation.random("scenario", 0));
        sizes = scenario.sizes();
        warmsUp = simulation.random("warm-up", 0).nextInt(8) == 0;
        streams = new SimStreams(simulation, scenario.hosts().size(), scenario.mostDelayMicros());
        scenario.hosts().forEach(spec -> hosts.add(new SimHost(this, hosts.size(), spec)));
        hosts.forEach(host -> byId.put(host.id, host));
        Set<NodeId> trusted = hosts.stream()
                .filter(host -> !host.spec.stranger())
                .map(host -> host.id)
                .collect(Collectors.toSet());
        Privacy privacy = scenario.has(Scenario.Trait.PRIVATE_LAYERS)
                ? new Privacy(trusted, Set.of(0, sizes.layers() - 1))
                : Privacy.NONE;
        model = new SimModel(this, SimModels.MAIN.file(), sizes, privacy, random, simulation.random("network", 0));
        models = new SimModels(this);
    }

    public static Outcome run(long seed) {
        return run(new Cluster(seed, Scenario::draw));
    }

    public static Outcome runAtRealSize(long seed) {
        return run(new Cluster(seed, Scenario::drawReal));
    }

    /** The same bad minute with a {@link SimCrowd}. */
    static Outcome runWithCrowd(long seed, int clients) {
        var cluster = new Cluster(seed, Scenario::draw);
        cluster.crowd = new SimCrowd(cluster, clients);
        return run(cluster);
    }

    static Outcome run(Cluster cluster) {
        String violation = null;
        try {
            cluster.play();
        } catch (Violation broken) {
            violation = broken.getMessage();
        } catch (RuntimeException | AssertionError fault) {
            violation = fault + " at "
                    + Arrays.stream(fault.getStackTrace())
                            .filter(frame -> frame.getClassName().startsWith("shoal."))
                            .limit(3)
                            .toList();
        }
        return cluster.outcome(violation);
    }

    private void play() {
        tell("machines " + scenario.hosts() + ", features " + scenario.traits());
        if (sizes.isReal()) {
            tell("the model has " + sizes);
            model.stored(hosts.getFirst()).set(0, sizes.layers());
            isPrepared = sizes.loadSeconds() > Duration.ofMinutes(30).toSeconds();
        }
        hosts.forEach(host -> host.start(host.number == 0));
        await(() -> leader() != null, "the swarm does not start");
        isPrepared = false;
        simulation.runFor(Duration.ofMillis(random.nextInt(4) == 0 ? 16_000 : 2_000));
        context();
        models.ask();

        int lastMillis = 0;
        for (Scenario.Fault fault : scenario.faults()) {
            later(fault.atMillis(), () -> strike(fault));
            later(fault.atMillis() - random.nextInt(sizes.answerMillis()), this::ask);
            later(fault.atMillis() + random.nextInt(fault.forMillis()), this::ask);
            later(fault.atMillis() + fault.forMillis() - random.nextInt(100), this::ask);
            lastMillis = Math.max(lastMillis, fault.atMillis() + fault.forMillis());
        }
        later(0, this::ask);
        if (crowd.size() > 0) {
            later(scenario.faults().getFirst().atMillis() - 1 - random.nextInt(300), () -> answers.addAll(crowd.ask()));
        }
        if (scenario.has(Scenario.Trait.GROUPS)) {
            later(random.nextInt(lastMillis), () -> help(random.nextInt(100, 3_000)));
        }
        simulation.runFor(Duration.ofMillis(lastMillis));
        await(() -> leader() != null && allOver(), "the swarm does not serve again");
        for (SimAnswer answer : answers) {
            answer.fetchFrom(Objects.requireNonNull(leader()).coordinator().state, victim != null && !sizes.isReal());
            Violation.unless(
                    answer.door == victim || answer.isOfCrowd || answer.longestPauseNanos <= allowedPauseNanos,
                    answer + " pauses for " + answer.longestPauseNanos / 1_000_000 + " ms, with a spare at hand");
        }
        hosts.stream().filter(SimAnswer::mayAsk).forEach(door -> ask(door, 3));
        await(this::allOver, "not every machine is served");
        await(() -> leftovers().isEmpty(), "not all is cleared away");
        models.finish();
        if (sizes.isReal()) {
            kv.settle();
            tell(kv.toString());
        }
    }

    private void later(int millis, Runnable action) {
        simulation.after(Duration.ofMillis(millis), action);
    }

    void await(BooleanSupplier condition, String otherwise) {
        long begun = simulation.nowNanos();
        // Work that goes on for so long goes in circles.
        long circlesNanos = sizes.isReal()
                ? (long) (10e9 * sizes.loadSeconds() + 50e6 * sizes.answerMillis())
                : Duration.ofSeconds(crowd.size()).toNanos();
        while (!condition.getAsBoolean()) {
            if (simulation.nowNanos()
                    > Math.clamp(workedNanos, begun, begun + circlesNanos)
                            + patience().toNanos()) {
                throw new Violation(otherwise + " within " + (simulation.nowNanos() - begun) / 1_000_000_000
                        + " s; open are "
                        + answers.stream().filter(answer -> !answer.isOver()).toList() + " and " + leftovers());
            }
            simulation.runFor(Duration.ofMillis(200));
        }
    }

    /** An answer that is too long for the machines waits a minute for others. */
    private Duration patience() {
        return sizes.isReal() ? RECOVERY.plusMinutes(1) : RECOVERY;
    }

    /** A machine has fetched, read or computed. */
    void worked() {
        workedNanos = simulation.nowNanos();
    }

    /** The longest sequence that the stages last took. */
    int context() {
        if (leader() instanceof SimHost host && host.coordinator().state.engine() instanceof Engine engine) {
            context = engine.contextLength();
        }
        return context;
    }

    /** Null unless exactly one coordinator leads, and has a pipeline. */
    @Nullable SimHost leader() {
        List<SimHost> all = hosts.stream().filter(SimHost::leads).toList();
        return all.size() == 1 && all.getFirst().coordinator().state.ready() != null ? all.getFirst() : null;
    }

    private boolean allOver() {
        return answers.stream().allMatch(SimAnswer::isOver);
    }

    /** What machines still hold beside the leader's pipeline and its prefix cache. */
    private List<String> leftovers() {
        SimHost leader = leader();
        Engine engine = leader == null ? null : leader.coordinator().state.engine();
        if (engine == null) {
            return hosts.stream()
                    .filter(SimHost::leads)
                    .map(host -> host + " leads, and "
                            + (host.coordinator().state.ready() == null
                                    ? host.coordinator().state.whyNotReady()
                                    : "serves"))
                    .collect(Collectors.collectingAndThen(
                            Collectors.joining("; "), all -> List.of(all.isEmpty() ? "no leader" : all)));
        }
        var left = new ArrayList<String>();
        for (SimHost host :
                hosts.stream().filter(host -> !host.process().isDead()).toList()) {
            if (host.spec.coordinates() && !host.coordinator().isIdle()) {
                left.add("a request or an audit at " + host);
            }
            if (host.spec.layers() > 0) {
                left.addAll(host.node().beyond(engine));
            }
        }
        return left;
    }

    void strike(Scenario.Fault fault) {
        SimHost leader = leader();
        SimHost host = fault.host() >= 0 ? hosts.get(fault.host()) : leader == null ? hosts.getFirst() : leader;
        boolean isAlone = fault.kind() != Scenario.Kind.PARTITION && fault.kind() != Scenario.Kind.ONE_WAY;
        if (scenario.faults().size() == 1 && isAlone && leader != null && faults.canSpare(host) && !hasLiar()) {
            victim = host;
            rightful = host == leader ? null : leader;
            if (!scenario.audits()
                    && !sizes.isReal()
                    && fault.kind() != Scenario.Kind.NEW_ADDRESS
                    && hasSpareFor(
                            host,
                            Objects.requireNonNull(leader.coordinator().state.ready()))) {
                boolean dies = fault.kind() == Scenario.Kind.KILL || fault.kind() == Scenario.Kind.RESTART;
                allowedPauseNanos = Duration.ofSeconds(dies ? 2 : 5).toNanos();
            }
        }
        models.disturb(fault);
        faults.begin(fault, host);
    }

    private boolean hasSpareFor(SimHost host, Pipeline pipeline) {
        return pipeline.rangesOf(host.id)
                .allMatch(layers -> hosts.stream()
                        .anyMatch(other -> other != host
                                && other.spec.layers() > 0
                                && other.node().loaded.contains(layers)));
    }

    void leads(SimCoordinator coordinator, int term) {
        leaderships += coordinator.model.isMain() ? 1 : 0;
        coordinator.tell("leads under term " + term);
    }

    void steppedDown(SimCoordinator coordinator, SimHost host) {
        coordinator.tell("steps down");
        Violation.unless(
                host != rightful || !coordinator.model.isMain(),
                host + " is deposed, though only " + victim + " was away");
    }

    private void ask() {
        // At real size the questions do not depend on what the swarm has drawn, so that two versions can be compared.
        asking = sizes.isReal() ? simulation.random("question", questions++) : random;
        SimHost door = hosts.get(asking.nextInt(hosts.size()));
        if (SimAnswer.mayAsk(door)) {
            SimAnswer answer = ask(door, asking.nextInt(10, 50));
            if (asking.nextInt(8) == 0) {
                door.process().after(asking.nextInt(2_000), answer::cancel);
            }
        }
    }

    private SimAnswer ask(SimHost door, int tokens) {
        var answer = new SimAnswer(door, "answer " + (answers.size() + 1), tokens);
        answers.add(answer);
        answer.begin();
        return answer;
    }

    /** Lets a prompt of real size begin like an earlier conversation, as a further turn or a sub-agent does. */
    void continueEarlier(List<Integer> prompt) {
        RandomGenerator choice = simulation.random("conversation", answers.size());
        if (sizes.isReal() && !answers.isEmpty() && choice.nextBoolean()) {
            SimAnswer earlier = answers.get(choice.nextInt(answers.size()));
            Collections.copy(
                    prompt,
                    Stream.concat(earlier.prompt.stream(), earlier.expected.stream())
                            .limit(prompt.size() - 1)
                            .toList());
        }
    }

    /** As in the product, coordinators know of inexact helpers before they begin, and until they have ended. */
    private void help(int millis) {
        tellOfHelpers(true);
        isHelped = true;
        later(millis, () -> {
            isHelped = false;
            tellOfHelpers(false);
        });
    }

    private void tellOfHelpers(boolean may) {
        hosts.getFirst().tell(may ? "gets inexact helpers" : "computes alone again");
        mayBeHelped = may;
        hosts.stream()
                .filter(host -> host.spec.coordinates())
                .forEach(host -> host.process().run(() -> {
                    host.coordinator().mayBeHelped = may;
                    host.coordinator().feed(new EngineInput.HelpersChanged());
                }));
    }

    boolean mayReplicate(SimHost host) {
        return sharesPrefill && !host.spec.stranger();
    }

    boolean isHelped(SimHost host) {
        return isHelped && host.number == 0;
    }

    boolean hasLiar() {
        return scenario.hosts().stream().anyMatch(Scenario.Host::lies);
    }

    /** Drafts that are mostly right. */
    List<Integer> draft(List<Integer> tokens, int most) {
        for (SimAnswer answer : answers) {
            int done = tokens.size() - answer.prompt.size();
            if (done >= 0
                    && done < answer.expected.size()
                    && tokens.subList(0, answer.prompt.size()).equals(answer.prompt)) {
                return answer.expected.stream()
                        .skip(done)
                        .limit(most)
                        .map(token -> random.nextInt(4) == 0 ? 1 : token)
                        .toList();
            }
        }
        return List.of();
    }

    Stream<SimModel> models() {
        return Stream.concat(Stream.of(model), models.further.values().stream());
    }

    SimHost host(NodeId id) {
        return Objects.requireNonNull(byId.get(id));
    }

    void reach(Object what) {
        reached.add(what);
    }

    void tell(String what) {
        story.add(Map.entry(simulation.nowNanos(), what));
    }

    Outcome outcome(@Nullable String violation) {
        // Lines are written only when they are read, since most stories never are.
        List<String> lines = new AbstractList<>() {
            @Override
            public String get(int index) {
                String line = story.get(index).getValue();
                for (SimHost host : hosts) {
                    line = line.replace(host.id.toShortHex(), host.toString());
                }
                return String.format(
                        Locale.ROOT, "%7.3f s  %s", story.get(index).getKey() / 1e9, line);
            }

            @Override
            public int size() {
                return story.size();
            }
        };
        return new Outcome(
                simulation.seed(),
                violation,
                lines,
                answers.size(),
                scenario.faults().size(),
                leaderships - 1,
                Duration.ofNanos(simulation.nowNanos()),
                reached);
    }
}
