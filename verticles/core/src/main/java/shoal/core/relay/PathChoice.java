package shoal.core.relay;

import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Backoff;
import shoal.codec.base.Endpoint;
import shoal.codec.base.StateMachine;

/**
 * Chooses the route on which one side of a link sends; each side chooses for itself. A route is used only after it has
 * returned a probe's random nonce, so an attacker cannot divert traffic to another address.
 *
 * <p>The peer's private addresses are probed at once. Its external addresses need hole punching: both sides probe at
 * the same moment, which the dialling side names in the other's clock. The timing matters because some routers assign
 * another port if the peer's packet comes first. In every other attempt each side first primes its router, so that the
 * timing is uncritical; that fails only where the two routers are neighbours. After a failure, the route stays silent
 * until such a router has dropped its mapping.
 *
 * <p>Where a peer answers at several of its own addresses, each gets a {@link PathRate}, and the widest is used.
 */
public final class PathChoice implements StateMachine<PathChoice.Input, PathChoice.Effect> {
    /** An event. */
    public sealed interface Input {
        /** The relays that this side is registered at now. */
        record Relays(List<Route.Relayed> routes) implements Input {}

        /** The peer's addresses, at first and after each change. */
        record Offered(List<Endpoint> own, List<Endpoint> outer) implements Input {}

        /** This side's addresses have changed. */
        record Moved() implements Input {}

        /** The dialling side asks for probes to its outer addresses at this time. */
        record PunchAt(long nanos) implements Input {}

        /** An authentic probe of the peer came on this route. */
        record Probed(Route route) implements Input {}

        /** An authentic answer came, with the peer's clock at the time when it answered. */
        record Answered(long nonce, long peerNanos) implements Input {}

        /** Data came on this route. It is not authenticated here, so it only delays a suspicion. */
        record Heard(Route route) implements Input {}

        /** Data was sent. */
        record Sent() implements Input {}

        record Tick() implements Input {}
    }

    /** An action for the driver. */
    public sealed interface Effect {
        /**
         * @param large whether it is padded to the size of the link's largest datagram
         * @param paddingBefore bytes of datagrams that go first, and that the peer drops
         */
        record Probe(Route route, long nonce, boolean large, int paddingBefore) implements Effect {}

        /** @param large whether the route is known to carry the link's largest datagram */
        record Use(Route route, boolean large, Reason reason) implements Effect {}

        record AskToPunch(long peerNanos) implements Effect {}

        /**
         * Send one datagram whose TTL expires just beyond this side's router, which creates the mapping before the
         * peer's probes arrive.
         */
        record Prime(Endpoint address) implements Effect {}
    }

    /** Why the route in use was chosen. */
    public enum Reason {
        DIRECT,
        SEARCHING,
        NO_DIRECT_PATH,
        DIRECT_PATH_STOPPED,
        DIRECT_PATH_SLOWER
    }

    private static final long MILLI = 1_000_000;
    private static final long NEVER = Long.MAX_VALUE;
    private static final long LONG_AGO = Long.MIN_VALUE / 2;

    private static final long PACE = 100 * MILLI;
    private static final long CLOCK_PACE = 30 * MILLI;

    /** The probe interval of backup routes. It also keeps their NAT mappings alive. */
    private static final long SLOW_PACE = 2_000 * MILLI;

    /** The same for an idle link within a local network, which has no mapping to keep. */
    private static final long REST_PACE = 30_000 * MILLI;

    /**
     * The active route is probed for this long after the last data, which exceeds a serving node's heartbeat interval.
     */
    private static final long LINGER = 350 * MILLI;

    /** This is added to two round trips, so that one lost probe raises no suspicion. */
    private static final long GRACE = 150 * MILLI;

    /** A route whose probes go unanswered for this long works in one direction only, even if data still arrives. */
    private static final long ONE_WAY = 2_000 * MILLI;

    private static final long TRY_FOR = 1_500 * MILLI;
    private static final long UNKNOWN_ROUND_TRIP = 250 * MILLI;
    private static final long ROUND_TRIP_WINDOW = 10_000 * MILLI;

    /** Linux keeps an unanswered UDP flow for 30 seconds. */
    private static final Backoff SILENCES = Backoff.of(Duration.ofSeconds(33), Duration.ofMinutes(5));

    private static final long LATEST_PUNCH = 5_000 * MILLI;

    /** A path takes over if it is so many times as wide, or if it is quicker and no narrower than by the second factor. */
    private static final double WIDER = 1.5;

    private static final double AS_WIDE = 1.2;
    private static final int CLOCK_SAMPLES = 3;
    private static final int LARGE_TRIES = 3;
    private static final int MAX_PATHS = 40;
    private static final int MAX_PENDING = 512;

    private final boolean leads;
    private final RandomGenerator random;
    private final List<Effect> effects = new ArrayList<>();
    private final Map<Route, Path> paths = new LinkedHashMap<>();
    private final LinkedHashMap<Long, Pending> pending = new LinkedHashMap<>();
    private Path current;
    private Effect.@Nullable Use told;
    private Map<Route, Long> toldRates = Map.of();
    private List<Endpoint> own = List.of();
    private List<Endpoint> outer = List.of();
    private boolean offered;
    private boolean isLocal;
    private boolean hadDirect;
    private long trafficAt = LONG_AGO;
    private long answeredAt = LONG_AGO;
    private long punchedAt = LONG_AGO;
    private long nextPunchAt = LONG_AGO;
    private int failedPunches;
    private int punches;
    private int clockSamples;
    private long clockRoundTrip = NEVER;
    private long clockOffset;

    private record Pending(Path path, long sentAt, boolean large, boolean endsBurst) {}

    private static final class Path {
        final Route route;
        final PathRate rate = new PathRate();
        boolean proven;
        boolean suspect;
        boolean large;
        int largeTries;
        long notBefore = LONG_AGO;
        long tryUntil;
        long probedAt = LONG_AGO;
        long heardAt = LONG_AGO;
        long unansweredSince = NEVER;
        long roundTrip = UNKNOWN_ROUND_TRIP;
        // The least round trips of this window and the last one; a route's own queue must not count against it.
        long least = NEVER;
        long leastBefore = NEVER;
        long windowAt = LONG_AGO;

        Path(Route route) {
            this.route = route;
        }

        boolean isDirect() {
            return route instanceof Route.Direct;
        }

        boolean works() {
            return proven && !suspect;
        }

        boolean isMeasured() {
            return least != NEVER;
        }

        void measured(long sample, long now) {
            roundTrip = isMeasured() ? roundTrip + (sample - roundTrip) / 4 : sample;
            if (now - windowAt >= ROUND_TRIP_WINDOW) {
                windowAt = now;
                leastBefore = least;
                least = NEVER;
            }
            least = Math.min(least, sample);
        }

        long suspectAt() {
            if (unansweredSince == NEVER || suspect) {
                return NEVER;
            }
            long patience = GRACE + 2 * roundTrip;
            return Math.min(Math.max(unansweredSince, heardAt) + patience, unansweredSince + ONE_WAY + 2 * patience);
        }

        boolean beats(Path other) {
            long mine = rate.bytesPerSecond();
            long its = other.rate.bytesPerSecond();
            return its > 0 && mine > WIDER * its
                    || AS_WIDE * mine >= its
                            && (isCable() == other.isCable() ? cost() < other.cost() * 4 / 5 - MILLI : isCable());
        }

        /** A direct cable gets a link-local address. It shares its medium with nobody, so it wins a tie. */
        boolean isCable() {
            return route instanceof Route.Direct(Endpoint address)
                    && address.host().startsWith("169.254.");
        }

        /** A relay has a budget and a third party's line, and TCP holds all packets up behind a lost one. */
        long cost() {
            long nanos = isMeasured() ? Math.min(least, leastBefore) : roundTrip;
            return switch (route) {
                case Route.Direct _ -> nanos;
                case Route.Relayed relayed -> nanos * 3 / 2 + (relayed.tcp() ? 100 : 50) * MILLI;
            };
        }
    }

    /**
     * @param first the route that carried the handshake
     * @param leads whether this side dialled
     * @param random gives nonces that the peer cannot guess
     */
    public PathChoice(Route first, boolean leads, RandomGenerator random) {
        this.leads = leads;
        this.random = random;
        current = new Path(first);
        current.proven = true;
        paths.put(first, current);
    }

    /** Says whether the route in use stays within a local network. */
    public void setLocal(boolean local) {
        isLocal = local;
    }

    @Override
    public List<Effect> handle(Input input, long now) {
        effects.clear();
        switch (input) {
            case Input.Relays(List<Route.Relayed> routes) -> relays(routes, now);
            case Input.Offered(List<Endpoint> itsOwn, List<Endpoint> itsOuter) -> offered(itsOwn, itsOuter, now);
            case Input.Moved() -> {
                own.forEach(address -> attempt(new Route.Direct(address), now));
                punchSoon(now);
            }
            case Input.PunchAt(long nanos) -> {
                if (!leads && now - punchedAt >= TRY_FOR) {
                    punch(Math.clamp(nanos, now, now + LATEST_PUNCH));
                }
            }
            case Input.Probed(Route route) -> probed(route, now);
            case Input.Answered(long nonce, long peerNanos) -> answered(nonce, peerNanos, now);
            case Input.Heard(Route route) -> {
                trafficAt = now;
                Path path = paths.get(route);
                if (path != null) {
                    path.heardAt = now;
                }
            }
            case Input.Sent() -> trafficAt = now;
            case Input.Tick() -> {}
        }
        judge(now);
        measure(now);
        choose();
        lead(now);
        probe(now);
        var use = new Effect.Use(current.route, current.large, reason());
        Map<Route, Long> rates = rates();
        if (!use.equals(told) || !rates.equals(toldRates)) {
            toldRates = rates;
            told = use;
            effects.add(use);
        }
        return effects;
    }

    private void relays(List<Route.Relayed> routes, long now) {
        paths.keySet().removeIf(route -> route instanceof Route.Relayed && !routes.contains(route));
        for (Route.Relayed route : routes) {
            attempt(route, now);
        }
    }

    private void offered(List<Endpoint> itsOwn, List<Endpoint> itsOuter, long now) {
        for (Endpoint address : itsOwn) {
            if (!own.contains(address)) {
                attempt(new Route.Direct(address), now);
            }
        }
        if (!outer.containsAll(itsOuter)) {
            punchSoon(now);
        }
        own = itsOwn;
        outer = itsOuter;
        offered = true;
    }

    private void punchSoon(long now) {
        nextPunchAt = Math.min(nextPunchAt, Math.max(now, punchedAt + TRY_FOR + GRACE));
        failedPunches = 0;
    }

    /** A probe from an unadvertised address comes from behind a symmetric NAT. */
    private void probed(Route route, long now) {
        Path path = paths.get(route);
        if (path == null && route instanceof Route.Direct || path != null && !path.proven) {
            attempt(route, now);
        }
    }

    private void attempt(Route route, long at) {
        Path path = paths.get(route);
        if (path == null && paths.size() < MAX_PATHS) {
            path = new Path(route);
            paths.put(route, path);
            trafficAt = isLocal ? at : trafficAt; // A new address may mean that the one in use is gone.
        }
        if (path != null && !path.proven) {
            path.notBefore = at;
            path.tryUntil = at + TRY_FOR;
        }
    }

    private void punch(long at) {
        punchedAt = at;
        if (punches++ % 2 == 0) {
            outer.forEach(address -> effects.add(new Effect.Prime(address)));
        }
        outer.forEach(address -> attempt(new Route.Direct(address), at));
        own.forEach(address -> attempt(new Route.Direct(address), at));
    }

    private void answered(long nonce, long peerNanos, long now) {
        Pending probe = pending.remove(nonce);
        if (probe == null) {
            return;
        }
        Path path = probe.path();
        long roundTrip = now - probe.sentAt();
        path.proven = true;
        path.suspect = false;
        path.unansweredSince = NEVER;
        path.large |= probe.large();
        answeredAt = now;
        if (probe.endsBurst()) {
            path.rate.answered();
            return;
        }
        path.measured(roundTrip, now);
        if (path.isDirect()) {
            hadDirect = true;
            punches = 0;
            failedPunches = 0;
        }
        if (wantsPunch(now)) { // As in NTP, the quickest exchange gives the best clock offset.
            clockSamples++;
            if (roundTrip < clockRoundTrip) {
                clockRoundTrip = roundTrip;
                clockOffset = peerNanos - (now - roundTrip / 2);
            }
        }
    }

    private void judge(long now) {
        for (var each = paths.values().iterator(); each.hasNext(); ) {
            Path path = each.next();
            if (path.proven && now >= path.suspectAt()) {
                path.suspect = true;
                path.tryUntil = now + TRY_FOR;
                if (isLocal && path == current) {
                    doubtRelays(now);
                }
            }
            // While no route answers, the peer itself may be stalled.
            boolean over = path.proven ? path.suspect && answeredAt >= path.tryUntil : now >= path.tryUntil;
            boolean mayBePluggedIn =
                    path.rate.bytesPerSecond() > 0 && isOwn(path) && current.isDirect() && current.works();
            if (over && path.isDirect() && path != current && !mayBePluggedIn) {
                each.remove();
            }
        }
    }

    /** A neighbour that is late is mostly just busy. So a relay takes over only if it answers first, and not on its old answers. */
    private void doubtRelays(long now) {
        for (Path path : paths.values()) {
            if (!path.isDirect() && path.works()) {
                path.suspect = true;
                path.tryUntil = now + TRY_FOR;
            }
        }
    }

    /** One interface has several IPv6 addresses beside its IPv4 one, so only that stands for a path of its own. */
    private boolean isOwn(Path path) {
        return path.route instanceof Route.Direct(Endpoint address)
                && own.contains(address)
                && (path == current || !address.host().contains(":"));
    }

    /** Paths are measured at the same time, so that a busy processor slows all alike. */
    private void measure(long now) {
        paths.values().forEach(path -> path.rate.endIfDue(now));
        List<Path> rivals = paths.values().stream()
                .filter(path -> path.works() && path.large && isOwn(path))
                .toList();
        if (rivals.size() > 1
                && rivals.stream().noneMatch(path -> path.rate.isRunning())
                && rivals.stream().anyMatch(path -> path.rate.isDue(now))) {
            rivals.forEach(path -> path.rate.begin(now));
        }
        for (Path path : rivals) {
            while (path.rate.takeBurst()) {
                send(path, false, PathRate.BURST_BYTES, now);
            }
        }
    }

    /** The bytes a second of each working path that was measured beside another. */
    public Map<Route, Long> rates() {
        return paths.values().stream()
                .filter(path -> path.works() && path.rate.bytesPerSecond() > 0)
                .collect(Collectors.toMap(path -> path.route, path -> path.rate.bytesPerSecond()));
    }

    private void choose() {
        Path best = null;
        for (Path path : paths.values()) {
            if (path.works() && (best == null || path.cost() < best.cost())) {
                best = path;
            }
        }
        boolean gone = paths.get(current.route) != current;
        if (best == null) {
            // A router that forgot everything lets the relay in again first.
            if (gone || current.isDirect() && !isLocal) {
                current = paths.values().stream()
                        .filter(path -> !path.isDirect() && (path.proven || gone))
                        .findFirst()
                        .orElse(current);
            }
        } else {
            current = gone || !current.works() ? best : current;
            for (Path path : paths.values()) {
                boolean mayWin = path.isDirect() || !isLocal || !current.isDirect();
                current = path.works() && mayWin && path.beats(current) ? path : current;
            }
        }
    }

    private boolean hasDirect() {
        return paths.values().stream().anyMatch(path -> path.isDirect() && path.proven);
    }

    private boolean mayPunch() {
        return leads && offered && !(own.isEmpty() && outer.isEmpty()) && !hasDirect();
    }

    private boolean wantsPunch(long now) {
        return now >= nextPunchAt && mayPunch();
    }

    private void lead(long now) {
        if (clockSamples >= CLOCK_SAMPLES && wantsPunch(now)) {
            long at = now + current.roundTrip + GRACE;
            effects.add(new Effect.AskToPunch(at + clockOffset));
            punch(at);
            nextPunchAt = at + TRY_FOR + SILENCES.nanos(failedPunches++ - 2);
            clockSamples = 0;
            clockRoundTrip = NEVER;
        }
    }

    private void probe(long now) {
        for (Path path : paths.values()) {
            if (now >= probeAt(path, now)) {
                path.probedAt = now;
                path.unansweredSince = Math.min(path.unansweredSince, now);
                send(path, false, 0, now);
                if (path.works() && !path.large && path.largeTries < LARGE_TRIES) {
                    path.largeTries++;
                    send(path, true, 0, now);
                }
            }
        }
    }

    private void send(Path path, boolean large, int padding, long now) {
        long nonce = random.nextLong();
        pending.put(nonce, new Pending(path, now, large, padding > 0));
        if (pending.size() > MAX_PENDING) {
            pending.pollFirstEntry();
        }
        effects.add(new Effect.Probe(path.route, nonce, large, padding));
    }

    private long probeAt(Path path, long now) {
        // Many machines may wait for one busy neighbour, so the pauses grow with its delay.
        long delay = isLocal && path.proven && path.unansweredSince != NEVER
                ? Math.min(SLOW_PACE, path.probedAt - path.unansweredSince + path.roundTrip)
                : 0;
        return Math.max(path.notBefore, path.probedAt + Math.max(delay, pace(path, now)));
    }

    private long pace(Path path, long now) {
        if (!path.works()) {
            return path.probedAt < path.tryUntil || !current.works() && path.probedAt < answeredAt + 10 * TRY_FOR
                    ? PACE
                    : SLOW_PACE;
        }
        if (path == current && wantsPunch(now)) {
            return CLOCK_PACE;
        }
        boolean watched = path == current && path.probedAt < trafficAt + LINGER;
        boolean unsized = !path.large && path.largeTries < LARGE_TRIES;
        boolean rests = isLocal && current.works() && path.probedAt >= trafficAt + LINGER;
        return watched || unsized || path.unansweredSince != NEVER ? PACE : rests ? REST_PACE : SLOW_PACE;
    }

    private Reason reason() {
        if (current.isDirect()) {
            return Reason.DIRECT;
        }
        if (paths.values().stream().anyMatch(path -> path.isDirect() && path.works())) {
            return Reason.DIRECT_PATH_SLOWER;
        }
        if (hadDirect) {
            return Reason.DIRECT_PATH_STOPPED;
        }
        boolean tries = paths.values().stream().anyMatch(Path::isDirect);
        boolean nowhere = offered && own.isEmpty() && outer.isEmpty();
        return nowhere || punchedAt != LONG_AGO && !tries ? Reason.NO_DIRECT_PATH : Reason.SEARCHING;
    }

    /** The probes of the route in use wake the machine often enough for all that is not named here. */
    @Override
    public long deadlineNanos() {
        long deadline = NEVER;
        for (Path path : paths.values()) {
            deadline = Math.min(deadline, probeAt(path, path.probedAt));
            deadline = Math.min(deadline, path.rate.deadlineNanos());
            deadline = Math.min(deadline, path.proven ? path.suspectAt() : NEVER);
        }
        return deadline;
    }
}
