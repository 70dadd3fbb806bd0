package shoal.core.placement;

import java.nio.IntBuffer;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashSet;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Finds which nodes compute which parts of a model, and in which order, by dynamic programming over (nodes used, last
 * node, parts placed). Each node computes one range of parts, and the first may also compute the last ones. Nodes and
 * parts are indexes here, and the coordinator's index follows the last node's.
 *
 * <p>With few nodes the answer is exact. With many, a few fixed node orders are each searched exactly.
 *
 * <p>Private parts go to trusted nodes only. Since the first and the last part are private, the only route may be one
 * that returns to its first node, so that shape is then searched at any size.
 */
public final class PlacementSearch {
    /** The most steps of one pass. A search takes some forty passes, and stays within a second. */
    private static final double MAX_STEPS = 4e6;

    private static final double MAX_RETURN_STEPS = 2e6;
    private static final int MAX_MASK_NODES = 16;
    private static final int MAX_RETURNING_NODES = 4;
    private static final int PASSES = 48;

    /** No speed is measured to one part in so many, and each further pass over hundreds of nodes takes long. */
    private static final int PRECISION_AMONG_MANY = 1000;

    private static final int PRECISION_OF_EVEN = 100;

    private static final long NONE = Long.MAX_VALUE;

    private final int nodes;
    private final int parts;
    private final long[][] nanos;
    private final long[][] held;
    private final long[] bytes;
    private final long[] memory;
    private final long[][] links;
    private final LocalityGroups sites;
    private int[] twin;
    private final boolean exact;
    private final boolean exactReturns;
    private long[] cutNanos;
    private Offloading[] gpus;
    private long[][] context;

    /** Whether avoiding downloads takes priority over time. */
    private boolean keep;

    private int must = -1;
    private int barredNode = -1;

    /** The node that every route begins with, or -1. */
    private int firstNode = -1;

    private boolean visitsSitesOnce;
    private boolean[] trusted;

    /** How many private parts lie before each part. */
    private long[] privateBefore;

    /** For each node, how many parts that it may not hold lie before each part. */
    private long[][] barredBefore;

    /**
     * A route through the model.
     *
     * @param owners the node of each part
     * @param total the nanoseconds from token to token, including all links
     * @param slowest the nanoseconds of the busiest node
     * @param missing the bytes that nodes have to fetch
     */
    public record Route(int[] owners, long total, long slowest, long missing) {}

    /**
     * @param nanos the time per node and part
     * @param held the bytes that a node already has, per node and part
     * @param bytes the size of each part
     * @param memory the memory of each node
     * @param links one-way delays by sender and receiver, with an extra row and column for the coordinator
     */
    public PlacementSearch(long[][] nanos, long[][] held, long[] bytes, long[] memory, long[][] links) {
        this(nanos, held, bytes, memory, links, new LocalityGroups(links));
    }

    private PlacementSearch(
            long[][] nanos, long[][] held, long[] bytes, long[] memory, long[][] links, LocalityGroups sites) {
        nodes = memory.length;
        parts = bytes.length;
        this.nanos = sums(nanos);
        this.held = sums(held);
        this.bytes = sums(bytes);
        this.memory = memory;
        this.links = links;
        cutNanos = new long[parts];
        gpus = new Offloading[nodes];
        Arrays.fill(gpus, Offloading.NONE);
        context = new long[parts][parts + 1];
        trusted = new boolean[nodes];
        privateBefore = new long[parts + 1];
        barredBefore = new long[nodes][parts + 1];
        this.sites = sites;
        twin = twins();
        double steps =
                nodes > MAX_MASK_NODES ? Double.MAX_VALUE : Math.scalb(1.0, nodes) * nodes * nodes * parts * parts / 2;
        exact = steps <= MAX_STEPS;
        exactReturns = steps * nodes * parts <= MAX_RETURN_STEPS;
    }

    /**
     * @param nanosBefore what a cut before each part adds to the link's time
     * @param contextBytes what a stage takes beside its weights, by its first part and the one after its last
     */
    public PlacementSearch withCuts(long[] nanosBefore, long[][] contextBytes) {
        cutNanos = nanosBefore;
        context = contextBytes;
        return this;
    }

    public PlacementSearch withGpus(Offloading[] ofNodes) {
        gpus = ofNodes;
        twin = twins();
        return this;
    }

    /** Only the trusted nodes may have the private parts. @param barred 1 for each part that a node may not hold, for any reason */
    public PlacementSearch withPrivacy(boolean[] trustedNodes, boolean[] privateParts, long[][] barred) {
        barredBefore = sums(barred);
        trusted = trustedNodes;
        privateBefore = sums(IntStream.range(0, parts)
                .mapToLong(part -> privateParts[part] ? 1 : 0)
                .toArray());
        twin = twins();
        return this;
    }

    /** Returns whether the search is exhaustive. */
    public boolean isExact() {
        return exact && (exactReturns || nodes == 1);
    }

    /** Routes must use this node; -1 for any. */
    public PlacementSearch through(int node) {
        must = node;
        return this;
    }

    /** Routes must not use this node. */
    public PlacementSearch without(int node) {
        barredNode = node;
        return this;
    }

    /**
     * Returns the best route, or null if the nodes cannot hold the parts. It minimises max(sequences × slowest, total),
     * then the total, then the missing bytes. With 0 sequences, the slowest node alone comes first.
     *
     * @param keep whether the missing bytes take priority over everything else
     */
    public @Nullable Route best(int sequences, boolean keep) {
        this.keep = keep;
        // The slowest node says nothing about links, so it alone would send a token to a far site and back for a
        // slightly evener cut.
        visitsSitesOnce = sequences != 1 && !keep && sites.areSeveral();
        Route found = search(sequences);
        if (found == null && visitsSitesOnce) {
            visitsSitesOnce = false;
            return search(sequences);
        }
        return found;
    }

    /**
     * A route whose busiest node is clearly less busy than this one's; null if there is none. It returns to its first node only if this one does.
     *
     * @param mostNanos that it may take from token to token
     */
    public @Nullable Route evener(Route than, long mostNanos) {
        boolean returns = than.owners()[0] == than.owners()[parts - 1];
        Route best = null;
        for (long low = 0, high = than.slowest(); high - low > high / PRECISION_OF_EVEN + 1; ) {
            long limit = low + (high - low) / 2;
            if ((returns ? within(limit) : straight(limit)) instanceof Route found && found.total() <= mostNanos) {
                best = found;
                high = found.slowest();
            } else {
                low = limit + 1;
            }
        }
        return best;
    }

    private @Nullable Route search(int sequences) {
        Route any = within(NONE);
        if (any == null || sequences == 1 && !keep) {
            return any;
        }
        long missing = keep ? any.missing() : NONE;
        Route best = any;
        long low = 0;
        long high = any.slowest();
        for (int pass = 0;
                pass < PASSES && high - low > (nodes > MAX_MASK_NODES ? high / PRECISION_AMONG_MANY : 0);
                pass++) {
            long limit = low + (high - low) / 2;
            Route found = within(limit);
            if (found != null && keep && found.missing() > missing) {
                found = null;
            }
            if (found != null && order(sequences).compare(found, best) < 0) {
                best = found;
            }
            if (found != null && (sequences == 0 || found.total() <= sequences * (double) limit)) {
                high = Math.min(limit, found.slowest()); // No higher limit can be better.
            } else {
                low = limit + 1;
            }
        }
        Route last = within(sequences == 0 ? best.slowest() : score(best, sequences) / sequences);
        return last == null
                        || keep && last.missing() > missing
                        || order(sequences).compare(best, last) <= 0
                ? best
                : last;
    }

    private static long score(Route route, int sequences) {
        return sequences == 0 ? route.slowest() : Math.max(sequences * route.slowest(), route.total());
    }

    private static Comparator<Route> order(int sequences) {
        return Comparator.comparingLong((Route route) -> score(route, sequences))
                .thenComparingLong(Route::total)
                .thenComparingLong(Route::missing);
    }

    /** The route with the least total in which no node is busy for longer than the limit. */
    private @Nullable Route within(long limit) {
        Route plain = straight(limit);
        if (!exactReturns && parts > 2 && privateBefore[parts] > privateBefore[parts - 1]) {
            for (int first : largestTrusted()) {
                plain = better(returningForLastPart(first, limit), plain);
            }
        }
        if (exactReturns) {
            for (int first = 0; first < nodes; first++) {
                for (int end = 1; end < parts - 1; end++) {
                    if (fits(first, 0, end, limit) && mayFollow(0, first)) {
                        plain = better(overSets(limit, first, end), plain);
                    }
                }
            }
        }
        return plain;
    }

    /** The best route on which no node comes twice. */
    private @Nullable Route straight(long limit) {
        return exact ? overSets(limit, -1, 0) : alongOrders(limit);
    }

    /**
     * The best route that begins on a node and returns to it for the last part alone. It is a straight route through
     * the other parts, on which that node has less memory and more work, and the link to the coordinator leads through
     * it.
     */
    private @Nullable Route returningForLastPart(int first, long limit) {
        int last = parts - 1;
        long[][] fewerNanos = Arrays.stream(nanos).map(row -> steps(row, last)).toArray(long[][]::new);
        fewerNanos[first][0] += nanos[first][parts] - nanos[first][last];
        long[] lessMemory = memory.clone();
        lessMemory[first] -= stored(last, parts);
        long[][] longerLinks = Arrays.stream(links).map(long[]::clone).toArray(long[][]::new);
        for (int node = 0; node < nodes; node++) {
            longerLinks[node][nodes] = links[node][first] + cutNanos[last] + links[first][nodes];
        }
        long[][] fewerHeld = Arrays.stream(held).map(row -> steps(row, last)).toArray(long[][]::new);
        var rest = new PlacementSearch(fewerNanos, fewerHeld, steps(bytes, last), lessMemory, longerLinks, sites)
                .withCuts(cutNanos, context)
                .through(must)
                .without(barredNode);
        rest.keep = keep;
        rest.gpus = gpus.clone();
        rest.gpus[first] = gpus[first].less(stored(last, parts));
        rest.visitsSitesOnce = visitsSitesOnce;
        rest.firstNode = first;
        rest.trusted = trusted;
        rest.barredBefore = barredBefore;
        rest.privateBefore = privateBefore;
        rest.twin = rest.twins();
        Route found = rest.straight(limit);
        if (found == null || found.owners()[last - 1] == first) {
            return null; // One node alone is a straight route.
        }
        int[] owners = Arrays.copyOf(found.owners(), parts);
        owners[last] = first;
        return route(owners, found.total(), found.missing() + missing(first, last, parts));
    }

    private int[] largestTrusted() {
        return Arrays.stream(sorted(Comparator.comparingLong(node -> -memory[node])))
                .filter(node -> trusted[node] && node != barredNode)
                .limit(MAX_RETURNING_NODES)
                .toArray();
    }

    private @Nullable Route better(@Nullable Route a, @Nullable Route b) {
        if (a == null || b == null) {
            return a == null ? b : a;
        }
        int byTotal = Long.compare(a.total(), b.total());
        int byMissing = Long.compare(a.missing(), b.missing());
        return (keep ? (byMissing != 0 ? byMissing : byTotal) : (byTotal != 0 ? byTotal : byMissing)) <= 0 ? a : b;
    }

    private long time(int node, int from, int to) {
        return gpus[node].nanos(nanos[node][to] - nanos[node][from], stored(from, to));
    }

    private boolean fits(int node, int from, int to, long limit) {
        return node != barredNode
                && mayHold(node, from, to)
                && (from > 0 || firstNode < 0 || node == firstNode)
                && time(node, from, to) <= limit
                && stored(from, to) <= memory[node];
    }

    private boolean mayHold(int node, int from, int to) {
        return barredBefore[node][from] == barredBefore[node][to];
    }

    private long stored(int from, int to) {
        return bytes[to] - bytes[from] + context[from][to];
    }

    private long missing(int node, int from, int to) {
        return bytes[to] - bytes[from] - (held[node][to] - held[node][from]);
    }

    // ---------------------------------------------------------------------------------------- few nodes

    /**
     * Searches over sets of nodes. With returnTo ≥ 0, that node computes the parts before firstEnd and also the last
     * parts. With -1, the route ends elsewhere.
     */
    private @Nullable Route overSets(long limit, int returnTo, int firstEnd) {
        int states = (1 << nodes) * nodes * (parts + 1);
        var total = new long[states];
        var missing = new long[states];
        var from = new int[states];
        Arrays.fill(total, NONE);
        for (int node = 0; node < nodes; node++) {
            if (returnTo >= 0 && node != returnTo || !mayFollow(0, node)) {
                continue;
            }
            for (int end = 1; end <= parts && fits(node, 0, end, limit); end++) {
                if (returnTo < 0 || end == firstEnd) {
                    int state = state(1 << node, node, end);
                    total[state] = links[nodes][node] + time(node, 0, end);
                    missing[state] = missing(node, 0, end);
                    from[state] = -1;
                }
            }
        }
        for (int set = 1; set < 1 << nodes; set++) {
            for (int last = 0; last < nodes; last++) {
                if ((set & 1 << last) == 0) {
                    continue;
                }
                for (int done = 1; done < parts; done++) {
                    int state = state(set, last, done);
                    if (total[state] != NONE) {
                        extend(limit, set, last, done, total, missing, from);
                    }
                }
            }
        }
        return returnTo < 0 ? closed(total, missing, from) : returned(limit, returnTo, firstEnd, total, missing, from);
    }

    private void extend(long limit, int set, int last, int done, long[] total, long[] missing, int[] from) {
        int state = state(set, last, done);
        for (int next = 0; next < nodes; next++) {
            if ((set & 1 << next) != 0 || !mayFollow(set, next) || visitsSitesOnce && !sites.mayGoOn(set, last, next)) {
                continue;
            }
            long base = total[state] + links[last][next] + cutNanos[done];
            for (int end = done + 1; end <= parts && fits(next, done, end, limit); end++) {
                int reached = state(set | 1 << next, next, end);
                long time = base + time(next, done, end);
                long fetched = missing[state] + missing(next, done, end);
                if (total[reached] == NONE || isLess(time, fetched, total[reached], missing[reached])) {
                    total[reached] = time;
                    missing[reached] = fetched;
                    from[reached] = state;
                }
            }
        }
    }

    private boolean isLess(long time, long fetched, long otherTime, long otherFetched) {
        return keep
                ? fetched < otherFetched || fetched == otherFetched && time < otherTime
                : time < otherTime || time == otherTime && fetched < otherFetched;
    }

    /** Among identical nodes, the one with the lower index must come first. */
    private boolean mayFollow(int set, int node) {
        return twin[node] < 0 || twin[node] == barredNode || node == must || (set & 1 << twin[node]) != 0;
    }

    private @Nullable Route closed(long[] total, long[] missing, int[] from) {
        int best = -1;
        long bestTime = NONE;
        for (int set = 1; set < 1 << nodes; set++) {
            if (must >= 0 && (set & 1 << must) == 0) {
                continue;
            }
            for (int last = 0; last < nodes; last++) {
                int state = state(set, last, parts);
                if (total[state] == NONE) {
                    continue;
                }
                long time = total[state] + links[last][nodes];
                if (best < 0 || isLess(time, missing[state], bestTime, missing[best])) {
                    best = state;
                    bestTime = time;
                }
            }
        }
        return best < 0 ? null : route(owners(best, from), bestTime, missing[best]);
    }

    private @Nullable Route returned(long limit, int first, int firstEnd, long[] total, long[] missing, int[] from) {
        int best = -1;
        long bestTime = NONE;
        long bestMissing = NONE;
        for (int set = 1; set < 1 << nodes; set++) {
            if (must >= 0 && (set & 1 << must) == 0) {
                continue;
            }
            for (int last = 0; last < nodes; last++) {
                if (visitsSitesOnce && !sites.mayGoOn(set, last, first)) {
                    continue;
                }
                for (int done = firstEnd + 1; last != first && done < parts; done++) {
                    int state = state(set, last, done);
                    long again = gpus[first]
                            .less(stored(0, firstEnd))
                            .nanos(nanos[first][parts] - nanos[first][done], stored(done, parts));
                    long busy = time(first, 0, firstEnd) + again;
                    long stored = stored(0, firstEnd) + stored(done, parts);
                    if (total[state] == NONE
                            || busy > limit
                            || stored > memory[first]
                            || !mayHold(first, done, parts)) {
                        continue;
                    }
                    long time = total[state] + links[last][first] + cutNanos[done] + again + links[first][nodes];
                    long fetched = missing[state] + missing(first, done, parts);
                    if (best < 0 || isLess(time, fetched, bestTime, bestMissing)) {
                        best = state;
                        bestTime = time;
                        bestMissing = fetched;
                    }
                }
            }
        }
        if (best < 0) {
            return null;
        }
        int[] owners = owners(best, from);
        for (int part = best % (parts + 1); part < parts; part++) {
            owners[part] = first;
        }
        return route(owners, bestTime, bestMissing);
    }

    private int state(int set, int last, int done) {
        return (set * nodes + last) * (parts + 1) + done;
    }

    private int[] owners(int end, int[] from) {
        var owners = new int[parts];
        int state = end;
        while (state >= 0) {
            int before = from[state];
            int node = state / (parts + 1) % nodes;
            for (int part = before < 0 ? 0 : before % (parts + 1); part < state % (parts + 1); part++) {
                owners[part] = node;
            }
            state = before;
        }
        return owners;
    }

    private Route route(int[] owners, long total, long missing) {
        var busy = new long[nodes];
        Offloading[] left = gpus.clone();
        for (int from = 0, to = 1; to <= parts; to++) {
            int node = owners[from];
            if (to == parts || owners[to] != node) {
                busy[node] += left[node].nanos(nanos[node][to] - nanos[node][from], stored(from, to));
                left[node] = left[node].less(stored(from, to));
                from = to;
            }
        }
        return new Route(owners, total, Arrays.stream(busy).max().orElse(0), missing);
    }

    // --------------------------------------------------------------------------------------- many nodes

    private @Nullable Route alongOrders(long limit) {
        Route best = null;
        var searched = new HashSet<IntBuffer>();
        for (int[] order : orders()) {
            if (!searched.add(IntBuffer.wrap(order))) {
                continue;
            }
            int[] begun = firstNode < 0 ? order : beginningWith(firstNode, order);
            best = better(along(visitsSitesOnce ? sites.together(begun) : begun, limit), best);
        }
        return best;
    }

    private static int[] beginningWith(int first, int[] order) {
        return IntStream.concat(IntStream.of(first), Arrays.stream(order).filter(node -> node != first))
                .toArray();
    }

    /**
     * Returns the node orders to try: nearest neighbour from the coordinator, fastest first, largest first, and by the first part that each may hold.
     */
    private int[][] orders() {
        var near = new int[nodes];
        var taken = new boolean[nodes];
        int at = nodes;
        for (int i = 0; i < nodes; i++) {
            int nearest = -1;
            for (int node = 0; node < nodes; node++) {
                if (!taken[node]
                        && (nearest < 0
                                || links[at][node] < links[at][nearest]
                                || links[at][node] == links[at][nearest]
                                        && nanos[node][parts] < nanos[nearest][parts])) {
                    nearest = node;
                }
            }
            near[i] = nearest;
            taken[nearest] = true;
            at = nearest;
        }
        int[][] orders = {
            near,
            sorted(Comparator.comparingLong(node -> nanos[node][parts])),
            sorted(Comparator.comparingLong(node -> -memory[node])),
            sorted(Comparator.comparingLong(this::firstAllowed))
        };
        int[] ends = largestTrusted();
        if (ends.length < 2 || firstNode >= 0) {
            return orders;
        }
        // Two trusted nodes can hold the two private ends, but only from the ends of an order.
        int[] between = IntStream.concat(Arrays.stream(near).filter(node -> node != ends[1]), IntStream.of(ends[1]))
                .toArray();
        int[][] more = Arrays.copyOf(orders, orders.length + 1);
        more[orders.length] = beginningWith(ends[0], between);
        return more;
    }

    private long firstAllowed(int node) {
        return IntStream.range(0, parts)
                .takeWhile(part -> !mayHold(node, part, part + 1))
                .count();
    }

    private int[] sorted(Comparator<Integer> by) {
        return IntStream.range(0, nodes)
                .boxed()
                .sorted(by)
                .mapToInt(Integer::intValue)
                .toArray();
    }

    /**
     * Searches this node order, in which nodes may be skipped. A state is (last node's place, parts placed, whether
     * {@link #must} was used).
     */
    private @Nullable Route along(int[] order, long limit) {
        int states = nodes * (parts + 1) * 2;
        var total = new long[states];
        var missing = new long[states];
        var from = new int[states];
        Arrays.fill(total, NONE);
        int row = (parts + 1) * 2;
        // The best state of all earlier places, for each column. Where all links to a node are alike, no other can
        // precede it.
        var leading = new int[row];
        Arrays.fill(leading, -1);
        for (int place = 0; place < nodes; place++) {
            int node = order[place];
            int flag = node == must ? 1 : 0;
            boolean areLinksAlike =
                    Arrays.stream(order, 0, place).allMatch(other -> links[other][node] == links[order[0]][node]);
            for (int column = 2; column < 2 * parts; column++) {
                int before = areLinksAlike || leading[column] < 0
                        ? leading[column]
                        : bestBefore(order, place, column, total, missing);
                int done = column / 2;
                long base = before < 0 ? NONE : total[before] + links[order[before / row]][node] + cutNanos[done];
                for (int end = done + 1; before >= 0 && end <= parts && fits(node, done, end, limit); end++) {
                    reach(
                            total,
                            missing,
                            from,
                            place * row + 2 * end + (column % 2 | flag),
                            base + time(node, done, end),
                            missing[before] + missing(node, done, end),
                            before);
                }
            }
            for (int end = 1; end <= parts && fits(node, 0, end, limit); end++) {
                reach(
                        total,
                        missing,
                        from,
                        place * row + 2 * end + flag,
                        links[nodes][node] + time(node, 0, end),
                        missing(node, 0, end),
                        -1);
            }
            for (int column = 0; column < row; column++) {
                int state = place * row + column;
                int other = leading[column];
                if (total[state] != NONE
                        && (other < 0 || isLess(total[state], missing[state], total[other], missing[other]))) {
                    leading[column] = state;
                }
            }
        }
        int best = -1;
        long bestTime = NONE;
        for (int place = 0; place < nodes; place++) {
            for (int used = must < 0 ? 0 : 1; used < 2; used++) {
                int state = (place * (parts + 1) + parts) * 2 + used;
                long time = total[state] == NONE ? NONE : total[state] + links[order[place]][nodes];
                if (time != NONE && (best < 0 || isLess(time, missing[state], bestTime, missing[best]))) {
                    best = state;
                    bestTime = time;
                }
            }
        }
        if (best < 0) {
            return null;
        }
        var owners = new int[parts];
        for (int state = best; state >= 0; state = from[state]) {
            int before = from[state];
            int end = state / 2 % (parts + 1);
            Arrays.fill(owners, before < 0 ? 0 : before / 2 % (parts + 1), end, order[state / 2 / (parts + 1)]);
        }
        return route(owners, bestTime, missing[best]);
    }

    /** Of the states in one column of the earlier places, the best to go on from at this place; -1 if there is none. */
    private int bestBefore(int[] order, int place, int column, long[] total, long[] missing) {
        int best = -1;
        long bestTime = NONE;
        for (int earlier = 0; earlier < place; earlier++) {
            int state = earlier * (parts + 1) * 2 + column;
            long time = total[state] == NONE ? NONE : total[state] + links[order[earlier]][order[place]];
            if (time != NONE && (best < 0 || isLess(time, missing[state], bestTime, missing[best]))) {
                best = state;
                bestTime = time;
            }
        }
        return best;
    }

    private void reach(long[] total, long[] missing, int[] from, int state, long time, long fetched, int before) {
        if (total[state] == NONE || isLess(time, fetched, total[state], missing[state])) {
            total[state] = time;
            missing[state] = fetched;
            from[state] = before;
        }
    }

    // ------------------------------------------------------------------------------------------- set-up

    private static long[][] sums(long[][] rows) {
        return Arrays.stream(rows).map(PlacementSearch::sums).toArray(long[][]::new);
    }

    private static long[] sums(long[] values) {
        var sums = new long[values.length + 1];
        for (int i = 0; i < values.length; i++) {
            sums[i + 1] = sums[i] + values[i];
        }
        return sums;
    }

    /** The first values of which these are the {@link #sums}. */
    private static long[] steps(long[] sums, int count) {
        return IntStream.range(0, count).mapToLong(i -> sums[i + 1] - sums[i]).toArray();
    }

    /** Returns for each node the nearest identical node before it, or -1. */
    private int[] twins() {
        var twins = new int[nodes];
        Arrays.fill(twins, -1);
        for (int node = 0; node < nodes; node++) {
            for (int other = 0; other < node; other++) {
                if (memory[node] == memory[other]
                        && trusted[node] == trusted[other]
                        && gpus[node].equals(gpus[other])
                        && Arrays.equals(barredBefore[node], barredBefore[other])
                        && node != firstNode
                        && other != firstNode
                        && Arrays.equals(nanos[node], nanos[other])
                        && Arrays.equals(held[node], held[other])
                        && hasLinksOf(node, other)) {
                    twins[node] = other;
                }
            }
        }
        return twins;
    }

    private boolean hasLinksOf(int node, int other) {
        for (int third = 0; third <= nodes; third++) {
            if (third != node
                    && third != other
                    && (links[node][third] != links[other][third] || links[third][node] != links[third][other])) {
                return false;
            }
        }
        return links[node][other] == links[other][node];
    }
}
