package shoal.testkit.cluster;

import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.core.failover.Liveness;
import shoal.testkit.cluster.SimStreams.End;

/** Watches one machine with the real {@link Liveness}: a stream of heartbeats, and a tripwire that breaks when its process ends. */
final class SimHeartbeat {
    /** Receives what the watch finds. */
    interface Listener {
        /** What goes with a heartbeat. It runs at the other machine, and its result runs here. */
        default Supplier<Runnable> question(SimHost other, boolean answers) {
            return () -> () -> {};
        }

        /** @param ended whether its process is known to have ended */
        void lost(SimHost other, boolean ended, String why);

        void back(SimHost other);
    }

    private final SimModel model;
    private final SimHost host;
    private final SimHost other;
    private final Listener listener;
    private final Consumer<Liveness.Input> liveness;
    private final Liveness detector;
    private @Nullable End stream;
    private @Nullable SimProcess wired;
    private boolean lost;
    private boolean ending;
    private boolean stopped;

    SimHeartbeat(SimModel model, SimHost host, SimHost other, Liveness.Bounds close, Listener listener) {
        this.model = model;
        this.host = host;
        this.other = other;
        this.listener = listener;
        detector = new Liveness(close, Liveness.Bounds.LOOSE);
        liveness = host.process().drive(detector, new Liveness.Input.Tick(), this::carryOut, () -> stopped);
        host.process().after(0, () -> liveness.accept(new Liveness.Input.Reached()));
    }

    boolean isLost() {
        return lost;
    }

    SimHeartbeat whileIdle(Liveness.Bounds bounds) {
        detector.whileIdle(bounds, host.process().nowNanos());
        return this;
    }

    void watchClosely(boolean closely) {
        liveness.accept(new Liveness.Input.Serves(closely));
    }

    void stop() {
        stopped = true;
        if (stream != null) {
            stream.close();
        }
    }

    /** The operating system has closed the sockets of this process. */
    void ended(SimProcess process) {
        if (process == wired && other.process() == process && !stopped) {
            ending = true;
            liveness.accept(new Liveness.Input.Ended());
            ending = false;
        }
    }

    private void carryOut(Liveness.Effect effect) {
        switch (effect) {
            case Liveness.Effect.Beat(int number) -> beat(number);
            case Liveness.Effect.Lost(String why) -> {
                lost = true;
                if (stream != null) {
                    stream.close();
                }
                listener.lost(other, ending, why);
            }
            case Liveness.Effect.Back() -> {
                lost = false;
                listener.back(other);
            }
        }
    }

    private void beat(int number) {
        if (stream == null || stream.isClosed()) {
            stream = model.open(host, other);
        }
        Supplier<Runnable> question = listener.question(other, !lost);
        stream.send(far -> {
            Runnable reply = question.get();
            SimProcess answering = other.process();
            far.send(_ -> {
                wired = answering;
                reply.run();
                liveness.accept(new Liveness.Input.Heard(number));
            });
        });
    }
}
