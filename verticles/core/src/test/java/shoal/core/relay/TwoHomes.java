package shoal.core.relay;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;
import shoal.codec.base.Endpoint;
import shoal.codec.base.StateMachine;
import shoal.core.relay.PathChoice.Effect;
import shoal.core.relay.PathChoice.Input;
import shoal.testkit.sim.SimMachine;
import shoal.testkit.sim.Simulation;

/** Both ends of one link in virtual time, each behind a router as Linux makes them, with two relays between. Side a beats. */
final class TwoHomes {
    static final long MILLI = 1_000_000;
    static final Route.Relayed FIRST = new Route.Relayed(1, false);
    static final Route.Relayed SECOND = new Route.Relayed(2, false);

    private static final long FLOW_NANOS = 30_000 * MILLI;

    /** What {@link RelayUpkeep} takes at most beside its two round trips. */
    private static final long REBIND_NANOS = 150 * MILLI;

    final Simulation simulation;
    final Side a;
    final Side b;
    final Set<Route> deadRelays = new HashSet<>();
    long legNanos = 20 * MILLI;
    long directNanos = 20 * MILLI;
    long jitterNanos = 2 * MILLI;
    double loss;

    /** Whether a datagram that is to die at the second hop reaches the other router. */
    boolean neighbours;

    /** Whether the systems can send such a datagram. */
    boolean primes = true;

    long longestSilenceNanos;
    private final RandomGenerator random;
    private long echoedNanos;

    enum Kind {
        OPEN,
        PORT,
        CARELESS,
        SYMMETRIC
    }

    private record Flow(int port, long untilNanos) {}

    TwoHomes(long seed, Kind ofA, Kind ofB) {
        simulation = Simulation.of(seed);
        random = simulation.random("net", 0);
        a = new Side(ofA, "203.0.113.5", true);
        b = new Side(ofB, "203.0.113.9", false);
    }

    TwoHomes start() {
        for (Side side : List.of(a, b)) {
            side.feed(new Input.Relays(List.of(FIRST, SECOND)));
            side.offer();
        }
        beat();
        return this;
    }

    void runFor(long millis) {
        simulation.runFor(Duration.ofMillis(millis));
        longestSilenceNanos = Math.max(longestSilenceNanos, now() - echoedNanos);
    }

    boolean isDirect() {
        return a.route instanceof Route.Direct && b.route instanceof Route.Direct;
    }

    private long now() {
        return simulation.nowNanos();
    }

    private void beat() {
        a.data(() -> b.data(() -> {
            longestSilenceNanos = Math.max(longestSilenceNanos, now() - echoedNanos);
            echoedNanos = now();
        }));
        simulation.after(Duration.ofMillis(100), this::beat);
    }

    private void after(long nanos, Runnable action) {
        simulation.at(now() + nanos + random.nextLong(jitterNanos + 1), action);
    }

    final class Side {
        final Kind kind;
        final String host;
        final List<Long> directProbes = new ArrayList<>();
        Route route = FIRST;
        PathChoice.Reason reason = PathChoice.Reason.SEARCHING;
        Endpoint told;

        /** Whether the router drops all that comes directly. */
        boolean deaf;

        private final long clockOffset = random.nextLong(1_000_000 * MILLI);
        private final SimMachine<Input, Effect> machine;
        private final Map<Endpoint, Flow> flows = new HashMap<>();
        private final Map<Endpoint, Flow> strangers = new HashMap<>();
        private final Set<Route> answered = new HashSet<>();
        private int port = 7000;
        private long unboundUntil;

        Side(Kind kind, String host, boolean leads) {
            this.kind = kind;
            this.host = host;
            told = new Endpoint(host, port);
            var choice = new PathChoice(FIRST, leads, simulation.random("nonces", leads ? 0 : 1));
            machine = simulation.drive(
                    new StateMachine<Input, Effect>() {
                        @Override
                        public List<Effect> handle(Input input, long nowNanos) {
                            return choice.handle(input, nowNanos + clockOffset);
                        }

                        @Override
                        public long deadlineNanos() {
                            long deadline = choice.deadlineNanos();
                            return deadline == Long.MAX_VALUE ? deadline : deadline - clockOffset;
                        }
                    },
                    new Input.Tick(),
                    this::carryOut);
        }

        private Side other() {
            return this == a ? b : a;
        }

        void feed(Input input) {
            machine.feed(input);
        }

        /** Both homes use the same private address, so a probe to it reaches nobody. */
        void offer() {
            var offer = new Input.Offered(List.of(new Endpoint("192.168.1.10", 7000)), List.of(told));
            after(2 * legNanos, () -> other().feed(offer));
        }

        void forget() {
            flows.clear();
            strangers.clear();
            port += kind == Kind.OPEN ? 0 : 1000;
            unboundUntil = now() + REBIND_NANOS + 3 * legNanos;
            told = new Endpoint(host, port);
            simulation.at(unboundUntil + legNanos, () -> {
                feed(new Input.Moved());
                offer();
            });
        }

        private void carryOut(Effect effect) {
            switch (effect) {
                case Effect.Probe probe -> probe(probe);
                case Effect.AskToPunch(long nanos) -> after(2 * legNanos, () -> other().feed(new Input.PunchAt(nanos)));
                case Effect.Prime(Endpoint address) -> {
                    if (primes && neighbours) {
                        send(new Route.Direct(address), _ -> {});
                    } else if (primes) {
                        mapped(address);
                    }
                }
                case Effect.Use use -> {
                    assertTrue(
                            use.route() instanceof Route.Relayed || answered.contains(use.route()),
                            () -> use + " was never answered");
                    route = use.route();
                    reason = use.reason();
                }
            }
        }

        private void probe(Effect.Probe probe) {
            if (probe.route() instanceof Route.Direct) {
                directProbes.add(now());
            }
            send(probe.route(), from -> {
                var answer = new Input.Answered(probe.nonce(), now() + other().clockOffset);
                other().send(from, _ -> {
                    answered.add(probe.route());
                    feed(answer);
                });
                other().feed(new Input.Probed(from));
            });
        }

        private void data(Runnable arrives) {
            send(route, from -> {
                other().feed(new Input.Heard(from));
                arrives.run();
            });
            feed(new Input.Sent());
        }

        private void send(Route on, Consumer<Route> arrives) {
            boolean lost = random.nextDouble() < loss;
            if (on instanceof Route.Direct(Endpoint to)) {
                if (to.host().equals(other().host)) {
                    var from = new Endpoint(host, mapped(to));
                    after(directNanos, () -> {
                        if (!lost && other().admits(from, to.port())) {
                            arrives.accept(new Route.Direct(from));
                        }
                    });
                }
            } else if (!lost && !deadRelays.contains(on) && now() + legNanos >= unboundUntil) {
                after(2 * legNanos, () -> {
                    if (now() - legNanos >= other().unboundUntil) {
                        arrives.accept(on);
                    }
                });
            }
        }

        private int mapped(Endpoint to) {
            Flow flow = flows.get(to);
            Flow stranger = strangers.get(to);
            boolean taken = stranger != null && stranger.untilNanos() > now() && stranger.port() == port;
            int outer = flow != null && flow.untilNanos() > now()
                    ? flow.port()
                    : kind == Kind.SYMMETRIC || taken ? random.nextInt(30_000, 60_000) : port;
            flows.put(to, new Flow(outer, now() + FLOW_NANOS));
            return outer;
        }

        private boolean admits(Endpoint from, int toPort) {
            Flow flow = flows.get(from);
            if (flow != null && flow.untilNanos() > now() && flow.port() == toPort) {
                return !deaf;
            }
            if (kind == Kind.OPEN && toPort == port) {
                flows.put(from, new Flow(port, now() + FLOW_NANOS));
                return !deaf;
            }
            if (kind == Kind.CARELESS) {
                strangers.put(from, new Flow(toPort, now() + FLOW_NANOS));
            }
            return false;
        }
    }
}
