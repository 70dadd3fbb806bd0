package shoal.testkit.cluster;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;
import shoal.codec.base.Arithmetic;
import shoal.core.member.ControlPlane;

/**
 * What one seed draws: the machines, the features and the faults.
 *
 * @param mostDelayMicros of a message between two machines
 * @param faults in the order of their times
 */
record Scenario(List<Host> hosts, Set<Trait> traits, int mostDelayMicros, List<Fault> faults, SimDimensions sizes) {
    private static final int LAYERS = SimDimensions.TOY_LAYERS;

    private static final List<String> NAMES =
            List.of("ada", "bob", "cyd", "dan", "eve", "fay", "gus", "hal", "ivy", "jon", "kim", "lea");

    /** Faults begin within this time after the swarm first stands. */
    private static final int FAULT_WINDOW_MILLIS = 8_000;

    /**
     * @param layers how many it has memory for; 0 if it runs no node
     * @param isRole whether its node runs from a profile, and so has no clients and loads no models on demand
     * @param order the text of its arithmetic
     */
    record Host(
            String name,
            int layers,
            boolean coordinates,
            boolean isRole,
            boolean stranger,
            boolean lies,
            String order) {
        static final String USUAL_ORDER = "cpu";

        /** Hosts that differ have these in turn. */
        private static final List<String> OTHER_ORDERS = List.of("gpu", USUAL_ORDER + ", q8_0 cache");

        String cache() {
            return Arithmetic.parse(order).cache();
        }

        /** As in {@link HashModel#append}, where 1 is a lie. */
        int error() {
            return order.equals(USUAL_ORDER) ? 0 : 2 + OTHER_ORDERS.indexOf(order);
        }

        @Override
        public String toString() {
            return name + " (" + layers + " layers" + (coordinates ? ", coordinates" : "") + (isRole ? ", role" : "")
                    + (stranger ? ", stranger" : "") + (lies ? ", lies" : "")
                    + (order.equals(USUAL_ORDER) ? "" : ", " + order) + ")";
        }
    }

    enum Trait {
        AUDITS,
        /** Tokens wait for their audit, and a node may lie. */
        HELD_AUDITS,
        /** Tensor-parallel workers with a reduction order of their own come and go. */
        GROUPS,
        PREFIXES,
        DRAFTS,
        DRAFT_MODEL,
        EXPERTS,
        IMAGES,
        PRIVATE_LAYERS,
        ROLES,
        OTHER_ORDERS
    }

    enum Kind {
        KILL,
        RESTART,
        /** A restart after a death that nobody is told of. */
        POWER_CUT,
        FREEZE,
        SLEEP,
        CUT_OFF,
        PARTITION,
        ONE_WAY,
        NEW_ADDRESS,
        FULL_DISK
    }

    /**
     * @param host its number; negative for whichever leads then
     * @param others a bit for each host on its side of a partition, or for each that cannot hear it
     */
    record Fault(int atMillis, int forMillis, Kind kind, int host, int others) {}

    boolean has(Trait trait) {
        return traits.contains(trait);
    }

    /** Whether so many may coordinate that only the control plane does. */
    boolean isOffice() {
        return ControlPlane.leavesOut(
                (int) hosts.stream().filter(Host::coordinates).count());
    }

    boolean audits() {
        return has(Trait.AUDITS) || has(Trait.HELD_AUDITS);
    }

    /** Whether all nodes compute the same bits, lies apart. */
    boolean isExact() {
        return !has(Trait.GROUPS) && !has(Trait.OTHER_ORDERS);
    }

    static Scenario draw(RandomGenerator random) {
        var traits = EnumSet.noneOf(Trait.class);
        Arrays.stream(Trait.values()).filter(_ -> random.nextInt(5) == 0).forEach(traits::add);
        if (traits.contains(Trait.AUDITS) || traits.contains(Trait.HELD_AUDITS)) {
            traits.remove(Trait.GROUPS);
        }
        if (traits.contains(Trait.HELD_AUDITS)) {
            traits.removeAll(Set.of(Trait.IMAGES, Trait.OTHER_ORDERS)); // Both would hide a lie.
        }
        List<Host> hosts = hosts(random, traits);
        List<Fault> faults = IntStream.range(0, random.nextBoolean() ? 1 : random.nextInt(2, 6))
                .mapToObj(_ -> new Fault(
                        random.nextInt(500, FAULT_WINDOW_MILLIS),
                        random.nextBoolean() ? random.nextInt(100, 4_000) : random.nextInt(4_000, 16_000),
                        Kind.values()[random.nextInt(Kind.values().length)],
                        random.nextInt(3) == 0 ? -1 : random.nextInt(hosts.size()),
                        random.nextInt()))
                .sorted(Comparator.comparingInt(Fault::atMillis))
                .toList();
        return new Scenario(hosts, traits, random.nextInt(4) == 0 ? 20_000 : 1_000, faults, SimDimensions.toy(hosts));
    }

    /** Real sizes, and faults that strike while answers run. Half of them take a machine for good. */
    static Scenario drawReal(RandomGenerator random) {
        SimDimensions sizes = SimDimensions.real(random);
        List<Host> hosts = IntStream.range(0, sizes.machines().size())
                .mapToObj(number -> new Host(
                        NAMES.get(number),
                        (int) (sizes.machines().get(number).memoryBytes() / sizes.layerBytes()),
                        number < 2,
                        false,
                        false,
                        false,
                        Host.USUAL_ORDER))
                .toList();
        List<Fault> faults = IntStream.range(0, random.nextInt(1, 4))
                .mapToObj(_ -> new Fault(
                        sizes.answerMillis() + random.nextInt(sizes.answerMillis()),
                        random.nextInt(100, 16_000),
                        random.nextBoolean() ? Kind.KILL : Kind.values()[random.nextInt(Kind.values().length)],
                        random.nextInt(4) == 0 ? -1 : random.nextInt(hosts.size()),
                        random.nextInt()))
                .sorted(Comparator.comparingInt(Fault::atMillis))
                .toList();
        return new Scenario(hosts, random.nextInt(4) == 0 ? Set.of(Trait.DRAFTS) : Set.of(), 5_000, faults, sizes);
    }

    /** The first two hosts can hold the model between them, and are trusted, honest and whole machines. */
    private static List<Host> hosts(RandomGenerator random, Set<Trait> traits) {
        var hosts = new ArrayList<Host>();
        for (String name : NAMES.subList(0, random.nextInt(2, 6))) {
            boolean mayBeOdd = hosts.size() >= 2;
            boolean isRole = mayBeOdd && traits.contains(Trait.ROLES) && random.nextBoolean();
            boolean stranger = mayBeOdd && traits.contains(Trait.PRIVATE_LAYERS) && random.nextBoolean();
            hosts.add(new Host(
                    name,
                    random.nextInt(mayBeOdd ? 0 : LAYERS / 2, LAYERS + 1),
                    hosts.size() < 2 || !isRole && !stranger && random.nextInt(3) > 0,
                    isRole,
                    stranger,
                    hosts.size() == 2 && traits.contains(Trait.HELD_AUDITS) && random.nextBoolean(),
                    traits.contains(Trait.OTHER_ORDERS) && random.nextInt(3) == 0
                            ? Host.OTHER_ORDERS.get(hosts.size() % 2)
                            : Host.USUAL_ORDER));
        }
        return hosts;
    }
}
