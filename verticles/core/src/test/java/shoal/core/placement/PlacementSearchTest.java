package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class PlacementSearchTest {
    private static final int WORLDS = 60;

    /** Costs drawn from a seed. */
    private record World(
            long[][] nanos, long[][] held, long[] bytes, long[] memory, long[][] links, long[] cuts, long[][] context) {
        static World of(Random random, int nodes, int parts, boolean equalNodes) {
            var bytes = random.longs(parts, 1, 5).toArray();
            var memory = random.longs(nodes, 2, 3L * parts).toArray();
            var nanos = new long[nodes][parts];
            var held = new long[nodes][parts];
            var links = new long[nodes + 1][nodes + 1];
            for (int node = 0; node < nodes; node++) {
                long speed = 1 + random.nextInt(4);
                for (int part = 0; part < parts; part++) {
                    nanos[node][part] = bytes[part] * speed + (random.nextInt(4) == 0 ? 7 : 0);
                    held[node][part] = random.nextBoolean() ? bytes[part] : 0;
                }
                if (equalNodes && node > 0 && random.nextBoolean()) {
                    nanos[node] = nanos[0];
                    held[node] = held[0];
                    memory[node] = memory[0];
                }
            }
            for (int from = 0; from <= nodes; from++) {
                for (int to = 0; to < from; to++) {
                    links[from][to] = equalNodes ? 2 : random.nextInt(12);
                    links[to][from] = random.nextInt(5) == 0 ? random.nextInt(12) : links[from][to];
                }
            }
            var cuts = new long[parts];
            var context = new long[parts][parts + 1];
            for (int part = 1; part < parts && !equalNodes; part++) {
                cuts[part] = random.nextInt(9);
                Arrays.fill(context[part], random.nextInt(3));
            }
            return new World(nanos, held, bytes, memory, links, cuts, context);
        }

        PlacementSearch search() {
            return new PlacementSearch(nanos, held, bytes, memory, links).withCuts(cuts, context);
        }
    }

    /** Every assignment of parts to nodes that is allowed, one after the other. */
    private static final class Trial {
        private final World world;
        private final Comparator<PlacementSearch.Route> order;
        private final int must;
        private final int barred;
        private final int[] owners;
        private PlacementSearch.Route best;

        Trial(World world, Comparator<PlacementSearch.Route> order, int must, int barred) {
            this.world = world;
            this.order = order;
            this.must = must;
            this.barred = barred;
            owners = new int[world.bytes.length];
            go(0);
        }

        /** What one assignment costs; null if it is not allowed. */
        static PlacementSearch.Route of(World world, int must, int[] owners) {
            var one = new Trial(world, must, owners);
            one.judge();
            return one.best;
        }

        private Trial(World world, int must, int[] owners) {
            this.world = world;
            this.must = must;
            this.owners = owners;
            order = order(1, false);
            barred = -1;
        }

        private void go(int part) {
            if (part == owners.length) {
                judge();
                return;
            }
            for (int node = 0; node < world.memory.length; node++) {
                if (node != barred) {
                    owners[part] = node;
                    if (isAllowed(part)) {
                        go(part + 1);
                    }
                }
            }
        }

        /** Each node one range, but the first may come again at the end. */
        private boolean isAllowed(int part) {
            int now = owners[part];
            if (part == 0 || owners[part - 1] == now) {
                return true;
            }
            boolean seen = Arrays.stream(owners, 0, part).anyMatch(owner -> owner == now);
            boolean firstCameAgain = part > 1
                    && owners[part - 1] == owners[0]
                    && Arrays.stream(owners, 0, part).anyMatch(owner -> owner != owners[0]);
            return !firstCameAgain && (!seen || now == owners[0]);
        }

        private void judge() {
            int nodes = world.memory.length;
            var busy = new long[nodes];
            var taken = new long[nodes];
            long missing = 0;
            int before = nodes;
            long total = 0;
            for (int part = 0; part < owners.length; part++) {
                int node = owners[part];
                if (node != before) {
                    total += world.links[before][node] + world.cuts[part];
                    taken[node] += world.context[part][part + 1];
                }
                before = node;
                total += world.nanos[node][part];
                busy[node] += world.nanos[node][part];
                taken[node] += world.bytes[part];
                missing += world.bytes[part] - world.held[node][part];
            }
            total += world.links[before][nodes];
            for (int node = 0; node < nodes; node++) {
                if (taken[node] > world.memory[node] || node == must && taken[node] == 0) {
                    return;
                }
            }
            var route = new PlacementSearch.Route(
                    owners.clone(), total, Arrays.stream(busy).max().orElseThrow(), missing);
            if (best == null || order.compare(route, best) < 0) {
                best = route;
            }
        }
    }

    private static Comparator<PlacementSearch.Route> order(int sequences, boolean keep) {
        Comparator<PlacementSearch.Route> bySpeed = Comparator.comparingLong((PlacementSearch.Route route) ->
                        sequences == 0 ? route.slowest() : Math.max(sequences * route.slowest(), route.total()))
                .thenComparingLong(PlacementSearch.Route::total);
        return keep
                ? Comparator.comparingLong(PlacementSearch.Route::missing).thenComparing(bySpeed)
                : bySpeed.thenComparingLong(PlacementSearch.Route::missing);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 2, 8})
    void findsWhatTryingAllFinds(int sequences) {
        for (long seed = 1; seed <= WORLDS; seed++) {
            var random = new Random(seed);
            int nodes = 1 + random.nextInt(5);
            int parts = 1 + random.nextInt(nodes > 3 ? 6 : 8);
            World world = World.of(random, nodes, parts, random.nextBoolean());
            boolean keep = random.nextInt(4) == 0;
            int must = random.nextInt(3) == 0 ? random.nextInt(nodes) : -1;
            int barred = must < 0 && random.nextInt(3) == 0 ? random.nextInt(nodes) : -1;
            var search = world.search();
            if (must >= 0) {
                search.through(must);
            } else if (barred >= 0) {
                search.without(barred);
            }
            PlacementSearch.Route found = search.best(sequences, keep);
            var trial = new Trial(world, order(sequences, keep), must, barred);
            String which = "seed " + seed + ", " + nodes + " nodes, " + parts + " parts, " + sequences
                    + " sequences, keep " + keep + ", must " + must + ", barred " + barred;
            assertTrue(search.isExact(), which);
            if (trial.best == null) {
                assertNull(found, which);
                continue;
            }
            assertNotNull(found, which);
            assertEquals(
                    0,
                    order(sequences, keep).compare(trial.best, found),
                    () -> which + ": by trying all " + Arrays.toString(trial.best.owners()) + " " + trial.best
                            + ", found " + Arrays.toString(found.owners()) + " " + found);
        }
    }

    /** What a route says of itself is what its owners cost. */
    @Test
    void aRouteCostsWhatItSays() {
        for (long seed = 1; seed <= WORLDS; seed++) {
            var random = new Random(seed);
            World world = World.of(random, 4, 6, false);
            PlacementSearch.Route found = world.search().best(8, false);
            if (found == null) {
                continue;
            }
            var trial = new Trial(world, order(8, false), -1, -1);
            var same = new Trial(
                    world,
                    Comparator.comparing(route -> Arrays.equals(route.owners(), found.owners()) ? 0 : 1),
                    -1,
                    -1);
            assertArrayEquals(same.best.owners(), found.owners(), "seed " + seed + " is no allowed route");
            assertEquals(same.best.total(), found.total(), "seed " + seed);
            assertEquals(same.best.slowest(), found.slowest(), "seed " + seed);
            assertEquals(same.best.missing(), found.missing(), "seed " + seed);
            assertNotNull(trial.best);
        }
    }

    /** With too many nodes to try all sets: never over memory, never worse than on one node alone, better with more nodes. */
    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3, 4, 5, 6})
    void manyNodesHoldAndHelp(long seed) {
        var random = new Random(seed);
        int nodes = 20 + random.nextInt(20);
        int parts = 30 + random.nextInt(30);
        World world = World.of(random, nodes, parts, true);
        Arrays.fill(world.memory, 20);
        PlacementSearch search = world.search();
        PlacementSearch.Route found = search.best(0, false);
        assertNotNull(found, "seed " + seed);
        assertTrue(!search.isExact(), "seed " + seed);
        var taken = new long[nodes];
        for (int part = 0; part < parts; part++) {
            taken[found.owners()[part]] += world.bytes[part];
        }
        assertTrue(Arrays.stream(taken).allMatch(bytes -> bytes <= 20), "seed " + seed + " " + Arrays.toString(taken));
        int used = Arrays.stream(found.owners()).max().orElseThrow();
        PlacementSearch.Route without = world.search().without(used).best(0, false);
        assertTrue(without == null || without.slowest() >= found.slowest(), "seed " + seed);
        PlacementSearch.Route one = world.search().best(1, false);
        assertNotNull(one);
        assertTrue(one.total() <= found.total(), "seed " + seed + ": one sequence looks at the total");
    }

    /** Each node has a second neighbour that is as near and slower, so the search has to break ties too. */
    @Test
    void tooManyNodesToTryAllAreVisitedFromNeighbourToNeighbour() {
        int parts = 12;
        var places = new ArrayList<>(IntStream.range(0, 2 * parts).boxed().toList());
        Collections.shuffle(places, new Random(1));
        int nodes = places.size();
        var nanos = new long[nodes][parts];
        var links = new long[nodes + 1][nodes + 1];
        for (int from = 0; from <= nodes; from++) {
            int stop = from == nodes ? parts : places.get(from) / 2;
            for (int to = 0; to <= nodes; to++) {
                int next = to == nodes ? parts : places.get(to) / 2;
                links[from][to] = from == to ? 0 : next == (stop + 1) % (parts + 1) ? 1 : 1000;
            }
            if (from < nodes) {
                Arrays.fill(nanos[from], 10 + 10L * (places.get(from) % 2));
            }
        }
        long[] bytes = LongStream.generate(() -> 1).limit(parts).toArray();
        long[] memory = LongStream.generate(() -> 1).limit(nodes).toArray();

        PlacementSearch.Route found =
                new PlacementSearch(nanos, new long[nodes][parts], bytes, memory, links).best(1, false);

        assertEquals(10 * parts + parts + 1, found.total());
    }

    private static PlacementSearch withPrivateEnds(World world, int... trustedNodes) {
        int parts = world.bytes.length;
        var trusted = new boolean[world.memory.length];
        var ends = new boolean[parts];
        var barred = new long[trusted.length][parts];
        IntStream.of(trustedNodes).forEach(node -> trusted[node] = true);
        for (int end : new int[] {0, parts - 1}) {
            ends[end] = true;
            IntStream.range(0, trusted.length).forEach(node -> barred[node][end] = trusted[node] ? 0 : 1);
        }
        return world.search().withPrivacy(trusted, ends, barred);
    }

    @Test
    void aRouteAmongManyNodesCostsWhatItSaysAndUsesTheNodeThatItMust() {
        for (int seed = 1; seed <= 20; seed++) {
            World world = World.of(new Random(seed), 18, 8, false);
            int must = seed % 3;
            Arrays.fill(world.memory, 0, 4, 12);
            PlacementSearch.Route found = (seed % 2 == 0 ? world.search() : withPrivateEnds(world, 3))
                    .through(must)
                    .best(seed % 5, seed % 4 == 0);
            PlacementSearch.Route real = Trial.of(world, must, found.owners());
            assertEquals(
                    List.of(real.total(), real.slowest(), real.missing()),
                    List.of(found.total(), found.slowest(), found.missing()),
                    "seed " + seed);
        }
    }

    /** With equal links and one part for each node, the order of the nodes does not matter. */
    @Test
    void ofManyNodesTheFastestAreTaken() {
        World world = World.of(new Random(1), 18, 4, true);
        Arrays.fill(world.bytes, 1);
        Arrays.fill(world.memory, 1);
        Stream.of(world.links).forEach(row -> Arrays.fill(row, 2));
        Arrays.setAll(
                world.nanos,
                node -> LongStream.generate(() -> 10 + node * 7 % 18).limit(4).toArray());
        assertEquals(10 + 11 + 12 + 13 + 5 * 2, world.search().best(1, false).total());
        assertEquals(
                17 + 10 + 11 + 24 + 5 * 2,
                withPrivateEnds(world, 1, 2).best(1, false).total());
        world.memory[0] = 4;
        assertEquals(4 * 10 + 2 * 2, world.search().through(0).best(1, false).total());
    }

    @ParameterizedTest
    @CsvSource({"1, 200, true", "3, 26, true", "3, 27, false", "6, 6, true", "6, 7, false"})
    void everyRouteIsTriedOnlyWhereThatIsQuick(int nodes, int parts, boolean exact) {
        assertEquals(exact, World.of(new Random(1), nodes, parts, true).search().isExact());
    }
}
