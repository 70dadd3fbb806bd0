package shoal.testkit.cluster;

import java.util.ArrayDeque;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import shoal.testkit.sim.Simulation;
import shoal.testkit.sim.Stalls;

/**
 * The network, as QUIC shows it: streams that keep their order, and overtake each other. A stream stalls while its path is cut or its
 * peer does not run. Each end then gives up by its own clock, and tells the other nothing.
 */
final class SimStreams {
    static final int IDLE_MILLIS = 10_000;
    private static final int DIAL_MILLIS = 5_000;

    /** A network with longer delays is Wi-Fi, which also loses packets and {@link Stalls}. */
    private static final int WIRED_MICROS = 1_000;

    private static final double LOSS = 0.01;
    private static final long RESEND_NANOS = 25_000_000;

    private final Simulation simulation;
    private final int mostDelayMicros;
    private final Set<End> open = new LinkedHashSet<>();

    /** How many faults cut the path from one host to another, by their numbers. */
    private final int[][] cuts;

    SimStreams(Simulation simulation, int hosts, int mostDelayMicros) {
        this.simulation = simulation;
        this.mostDelayMicros = mostDelayMicros;
        cuts = new int[hosts][hosts];
    }

    /** One end of a stream. A message is an action that runs in the peer's process. */
    final class End {
        private final SimHost host;
        private final SimHost target;
        private final RandomGenerator delays;
        private final ArrayDeque<Consumer<End>> unsent = new ArrayDeque<>(2);
        private final SimProcess process;
        private @Nullable End peer;
        private Runnable onClose = () -> {};
        private long lastArrivalNanos;
        private int stalls;
        private boolean stalled;
        private boolean closed;
        private boolean severed;

        private End(SimHost host, SimHost target, RandomGenerator delays) {
            this.delays = delays;
            this.host = host;
            this.target = target;
            process = host.process();
            open.add(this);
        }

        boolean isClosed() {
            return closed;
        }

        /** Whether the peer has started anew, or moved. It then dials, and its new connection replaces this one. */
        boolean isReplaced() {
            return peer != null && (severed || peer.process != target.process());
        }

        /** It does not run for this end's own {@link #close}. */
        End onClose(Runnable action) {
            onClose = action;
            return this;
        }

        /** @param message is given the peer's end */
        void send(Consumer<End> message) {
            if (!closed) {
                unsent.add(message);
                host.sentMessages += host == target ? 0 : 1;
                flush();
            }
        }

        void close() {
            send(End::broke);
            closed = true;
            if (unsent.isEmpty()) {
                open.remove(this);
            }
        }

        private void broke() {
            open.remove(this);
            unsent.clear();
            if (!closed) {
                closed = true;
                onClose.run();
            }
        }

        private void flush() {
            End to = peer;
            while (to != null && !severed && reaches(host, target) && !unsent.isEmpty()) {
                Consumer<End> message = unsent.remove();
                lastArrivalNanos = Math.max(lastArrivalNanos, arrivalNanos());
                simulation.at(
                        lastArrivalNanos,
                        () -> to.process.run(() -> {
                            if (!to.closed) {
                                message.accept(to);
                            }
                        }));
            }
        }

        private long arrivalNanos() {
            long nanos = simulation.nowNanos() + 1000L * (host == target ? 20 : 100 + delays.nextInt(mostDelayMicros));
            if (host == target || mostDelayMicros <= WIRED_MICROS) {
                return nanos;
            }
            return Stalls.passesAt(nanos + (delays.nextDouble() < LOSS ? RESEND_NANOS + 2000L * mostDelayMicros : 0));
        }

        private void review() {
            boolean works = reaches(host, target) && reaches(target, host) && !severed;
            if (peer == null && works && process.runs() && target.process().runs()) {
                var accepted = new End(target, host, delays);
                accepted.peer = this;
                peer = accepted;
            }
            End other = peer;
            works &= other != null && (other.process == process || other.process.runs());
            if (!works && !stalled) {
                int stall = ++stalls;
                process.after(other == null ? DIAL_MILLIS : IDLE_MILLIS, () -> timeOut(stall));
            }
            stalled = !works;
            flush();
            if (closed && unsent.isEmpty() || process.isDead()) {
                open.remove(this);
            }
        }

        private void timeOut(int stall) {
            End other = peer;
            if (stalled && stall == stalls) {
                broke();
                if (other != null) {
                    other.severed = true;
                    other.review();
                }
            }
        }
    }

    /** Traffic with a generator of its own leaves the rest of a seed's story as it is. */
    End open(SimHost from, SimHost to, RandomGenerator delays) {
        var end = new End(from, to, delays);
        end.review();
        return end;
    }

    /** Has the other host answer a question. The reply is null if the stream breaks first. */
    static <T> void ask(End end, Consumer<Consumer<T>> answer, Consumer<@Nullable T> reply) {
        end.onClose(() -> reply.accept(null));
        end.send(far -> answer.accept(result -> far.send(_ -> {
            end.close();
            reply.accept(result);
        })));
    }

    boolean reaches(SimHost from, SimHost to) {
        return cuts[from.number][to.number] == 0;
    }

    /** @param change 1 to cut the path, -1 to mend it */
    void cut(SimHost from, SimHost to, int change) {
        cuts[from.number][to.number] += from == to ? 0 : change;
    }

    /** The host has a new address, so none of its streams to others carries anything again. */
    void sever(SimHost host) {
        open.forEach(end -> end.severed |= end.host == host != (end.target == host));
    }

    /** Call it when a path or a process has changed. */
    void review() {
        List.copyOf(open).forEach(End::review);
    }
}
