package shoal.core.models;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.function.ToIntFunction;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Right;
import shoal.core.swarm.Bitfield;
import shoal.testkit.sim.Simulation;

/**
 * Some days of a swarm of 2 to 33 machines with small disks. People pull models, delete their originals and ask other models, while
 * machines go off, are cut off, or die with their disks. This must hold:
 *
 * <ul>
 *   <li>No machine deletes the last living piece of a model that cannot be fetched again.
 *   <li>A machine that {@code status} does not name can be lost, and those that are on still have the model.
 *   <li>After a calm day, each model has its mirrors among the living machines that have the room, and no surplus copy is left.
 * </ul>
 */
final class CopyWorld {
    /** Faults that a test plants, to see that they are caught. */
    enum Bug {
        NONE,
        EVICTS_UNASKED,
        DELETES_UNANNOUNCED,
        COUNTS_THE_DEAD,
        NEVER_REPLACES
    }

    private static final int STEPS = 60;
    private static final int MOST_MODELS = 5;
    private static final long UNIT = 400;

    /** A witness has confirmed its copy at most so long before the deletion. Its disk may fail in between, and no protocol can know. */
    private static final long CONFIRMED_MILLIS = 3_000;

    final Simulation simulation;
    final Bug bug;
    final List<SimCopyMachine> machines = new ArrayList<>();
    final Map<String, Integer> counts = new TreeMap<>();

    private final RandomGenerator random;
    private final RandomGenerator network;
    private final Map<Hash256, ModelFiles> models = new LinkedHashMap<>();
    private final Map<NodeId, SimCopyMachine> byId = new LinkedHashMap<>();
    private final List<String> diary = new ArrayList<>();
    private ModelList list = ModelList.EMPTY;
    private final List<Loss> losses = new ArrayList<>();

    /** Pieces that a machine may have confirmed just before they went. */
    private record Loss(Hash256 root, Bitfield pieces, long millis) {}

    CopyWorld(long seed, Bug bug) {
        this.bug = bug;
        simulation = Simulation.of(seed);
        random = simulation.random("people", 0);
        network = simulation.random("network", 0);
        int count = random.nextInt(3) > 0 ? random.nextInt(2, 6) : random.nextInt(6, 34);
        boolean areAlike = random.nextInt(3) == 0; // Such disks are full at the same moment.
        for (int number = 0; number < count; number++) {
            Right right = number == 0 || random.nextInt(5) > 0
                    ? Right.COORDINATE
                    : random.nextInt(8) > 0 ? Right.COMPUTE : Right.FILES;
            long limit = UNIT * (areAlike ? 4 : List.of(0, 3, 6, 6, 9, 1000).get(random.nextInt(6)));
            machines.add(new SimCopyMachine(this, Disks.member(number, right), limit));
            byId.put(machines.getLast().id(), machines.getLast());
        }
        count(count <= 5 ? "small" : "large");
    }

    SimCopyMachine machine(NodeId id) {
        return byId.get(id);
    }

    Set<Hash256> roots() {
        return models.keySet();
    }

    ModelFiles files(Hash256 root) {
        return models.get(root);
    }

    boolean canFetchAgain(ModelFiles files) {
        return CopyPlan.hasOrigin(files);
    }

    CopyPlan plan(List<MemberDisk> disks) {
        return new CopyPlan(list, Set.of(), disks, this::canFetchAgain, nowMillis());
    }

    long nowMillis() {
        return simulation.nowNanos() / 1_000_000;
    }

    Duration delay() {
        return Duration.ofMillis(network.nextInt(1, 400));
    }

    void count(String event) {
        counts.merge(event, 1, Integer::sum);
    }

    void run() {
        machines.forEach(SimCopyMachine::start);
        pull();
        for (int step = 0; step < STEPS; step++) {
            act();
            simulation.runFor(
                    switch (random.nextInt(12)) {
                        case 0 -> Duration.ofHours(random.nextInt(1, 30));
                        case 1, 2, 3 -> Duration.ofMillis(random.nextInt(2_000));
                        default -> Duration.ofSeconds(random.nextInt(4, 600));
                    });
            checkStatus();
        }
        note("all that can come back does");
        divide(_ -> 0);
        machines.stream().filter(machine -> !machine.isOn && !machine.isDead).forEach(SimCopyMachine::start);
        simulation.runFor(CopyPlan.REPLACE_AFTER.plusHours(3));
        roots().forEach(this::checkMirrors);
    }

    private void act() {
        SimCopyMachine some =
                machines.get(random.nextInt(random.nextBoolean() ? machines.size() : Math.min(3, machines.size())));
        Hash256 model = List.copyOf(roots()).get(random.nextInt(models.size()));
        switch (random.nextInt(16)) {
            case 0, 1 -> pull();
            case 2, 3 -> deleteOriginal(model);
            case 4, 5, 6 -> toggle(some);
            case 7 -> {
                if (random.nextInt(3) == 0
                        && machines.stream().filter(machine -> !machine.isDead).count() > 2) {
                    note(some.member.name() + " dies with its disk");
                    count("dead");
                    switchOff(some);
                    some.isDead = true;
                    some.written.clear();
                    some.usersOwn.clear();
                }
            }
            case 8 -> {
                int sides = random.nextInt(1, 3);
                note("the network has " + sides + " sides");
                divide(_ -> random.nextInt(sides));
            }
            case 9 -> divide(_ -> 0);
            default -> ask(model);
        }
    }

    private void pull() {
        SimCopyMachine source = machines.get(random.nextInt(machines.size()));
        if (models.size() < MOST_MODELS && source.isOn) {
            ModelEntry entry = Disks.model(
                    "model" + models.size(),
                    models.size() + 1,
                    UNIT * random.nextInt(1, 4),
                    source.id(),
                    random.nextInt(4) == 0);
            note(source.member.name() + " pulls " + entry.name());
            list = list.merge(new ModelList(List.of(entry)));
            models.put(entry.files().root(), entry.files());
            source.usersOwn.add(entry.files().root());
            machines.stream().filter(machine -> machine.isOn).forEach(SimCopyMachine::spread);
        }
    }

    private void deleteOriginal(Hash256 model) {
        SimCopyMachine source = machine(files(model).keepers().getFirst());
        if (source.usersOwn.remove(model)) {
            note("the original of " + name(model) + " is deleted");
            losses.add(new Loss(model, Bitfield.all(Disks.PIECES), nowMillis()));
            if (source.isOn) {
                source.spread();
            }
        }
    }

    private void toggle(SimCopyMachine machine) {
        if (machine.isOn) {
            note(machine.member.name() + " goes off");
            switchOff(machine);
        } else if (!machine.isDead) {
            note(machine.member.name() + " starts");
            machine.start();
        }
    }

    private void switchOff(SimCopyMachine machine) {
        models.keySet().forEach(root -> losses.add(new Loss(root, machine.pieces(root), nowMillis())));
        machine.stop();
        machines.forEach(SimCopyMachine::peerLost);
    }

    private void divide(ToIntFunction<SimCopyMachine> side) {
        machines.forEach(machine -> machine.side = side.applyAsInt(machine));
        machines.forEach(SimCopyMachine::peerLost);
        machines.stream().filter(machine -> machine.isOn).forEach(SimCopyMachine::connect);
    }

    /** All of a model's stages and spares fetch their layers at the same moment, and so evict at the same moment. */
    private void ask(Hash256 model) {
        note("somebody asks " + name(model));
        for (SimCopyMachine machine : machines) {
            int first = random.nextBoolean() ? 0 : random.nextInt(Disks.PIECES);
            if (machine.isOn && random.nextInt(4) > 0) {
                machine.load(
                        model, Bitfield.none(Disks.PIECES).withRange(first, Disks.PIECES - first), new HashSet<>());
            }
        }
    }

    // --------------------------------------------------------------------------------------------- invariants

    void deleted(SimCopyMachine machine, Hash256 root, Bitfield pieces) {
        note(machine.member.name() + " deletes " + name(root));
        losses.removeIf(loss -> nowMillis() - loss.millis > CONFIRMED_MILLIS);
        Bitfield confirmed = losses.stream()
                .filter(loss -> loss.root.equals(root))
                .map(Loss::pieces)
                .reduce(union(root, other -> other.isOn), Bitfield::or);
        require(
                canFetchAgain(files(root)) || confirmed.containsAll(pieces),
                machine.member.name() + " has deleted the last living copy of " + name(root));
    }

    private Bitfield union(Hash256 root, Predicate<SimCopyMachine> among) {
        return machines.stream()
                .filter(among)
                .map(machine -> machine.pieces(root))
                .reduce(Bitfield.none(Disks.PIECES), Bitfield::or);
    }

    private void checkStatus() {
        SimCopyMachine asked = machines.get(random.nextInt(machines.size()));
        if (!asked.isOn) {
            return;
        }
        CopyPlan plan = asked.surveyed();
        for (ModelFiles files : models.values()) {
            Set<NodeId> named =
                    plan.lostWith(files).stream().map(member -> member.id()).collect(Collectors.toSet());
            if (!plan.survey().isWhole(files, _ -> true)) {
                continue;
            }
            boolean isAtHand = union(files.root(), asked::reaches).isFull();
            require(
                    isAtHand || named.stream().anyMatch(id -> !asked.reaches(machine(id))),
                    "status counts a copy of " + name(files.root()) + " on a machine that is off");
            // A copy that may be about to go saves no machine.
            boolean isInDoubt = machines.stream().anyMatch(machine -> machine.isDeleting(files.root()));
            for (SimCopyMachine lost : isAtHand ? machines : List.<SimCopyMachine>of()) {
                boolean survives = union(files.root(), other -> asked.reaches(other) && other != lost)
                        .isFull();
                require(
                        named.contains(lost.id()) ? !survives || isInDoubt : survives,
                        "status is wrong about " + name(files.root()) + " without " + lost.member.name());
            }
        }
    }

    /** It counts on the true disks, and takes from the plan only the rule for the room. */
    private void checkMirrors(Hash256 root) {
        ModelFiles files = files(root);
        if (!union(root, machine -> machine.isOn).isFull() && !canFetchAgain(files)) {
            count("lost by people and disks");
            return;
        }
        SimCopyMachine source = machine(files.keepers().getFirst());
        List<SimCopyMachine> standbys = machines.stream()
                .filter(machine -> machine.member.right() == Right.COORDINATE)
                .toList();
        List<SimCopyMachine> others = standbys.stream()
                .filter(machine ->
                        machine.isOn && machine != source && !(machine == machines.getFirst() && canFetchAgain(files)))
                .toList();
        int wanted = (standbys.size() > 5 ? 2 : 1) + (source.pieces(root).isFull() || canFetchAgain(files) ? 0 : 1);
        long mirrors = others.stream()
                .filter(machine ->
                        machine.duties.contains(root) && machine.pieces(root).isFull())
                .count();
        require(
                mirrors == wanted
                        || mirrors < wanted
                                && others.stream()
                                        .noneMatch(machine -> !machine.duties.contains(root)
                                                        && machine.room() >= 2 * files.size()
                                                || machine.duties.contains(root)
                                                        && !machine.pieces(root).isFull()),
                name(root) + " has " + mirrors + " living mirrors, and not " + wanted);
        require(
                mirrors == 0
                        || others.stream()
                                .noneMatch(
                                        machine -> machine.mirrored.contains(root) && !machine.duties.contains(root)),
                "a surplus copy of " + name(root) + " is left");
    }

    private String name(Hash256 root) {
        return files(root).weights().name();
    }

    private void note(String what) {
        diary.add(Duration.ofMillis(nowMillis()) + " " + what);
    }

    private void require(boolean holds, String otherwise) {
        assertTrue(
                holds,
                () -> otherwise + ", in the " + simulation + "\n" + String.join("\n", diary) + "\n"
                        + machines.stream().map(Object::toString).collect(Collectors.joining("\n")));
    }
}
