package shoal.testkit.cluster;

import java.util.ArrayDeque;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import shoal.codec.base.StateMachine;
import shoal.testkit.sim.Simulation;

/** One run of Shoal on a machine. While it is frozen, its timers and messages wait. While it sleeps, its monotonic clock stands too. */
final class SimProcess {
    private final Simulation simulation;
    private final ArrayDeque<Runnable> postponed = new ArrayDeque<>();
    private long lagNanos;
    private long asleepSinceNanos = -1;
    private boolean paused;
    private boolean dead;

    SimProcess(Simulation simulation) {
        this.simulation = simulation;
        lagNanos = simulation.nowNanos();
    }

    boolean isDead() {
        return dead;
    }

    boolean runs() {
        return !dead && !paused;
    }

    long nowNanos() {
        return (asleepSinceNanos < 0 ? simulation.nowNanos() : asleepSinceNanos) - lagNanos;
    }

    void run(Runnable action) {
        if (runs()) {
            action.run();
        } else if (!dead) {
            postponed.add(action);
        }
    }

    void after(long millis, Runnable action) {
        at(nowNanos() + millis * 1_000_000, action);
    }

    void at(long nanos, Runnable action) {
        simulation.at(
                nanos + lagNanos,
                () -> run(() -> {
                    if (nowNanos() < nanos) {
                        at(nanos, action);
                    } else {
                        action.run();
                    }
                }));
    }

    void kill() {
        dead = true;
        postponed.clear();
    }

    void pause(boolean stopsClock) {
        paused = true;
        asleepSinceNanos = stopsClock ? simulation.nowNanos() : -1;
    }

    void resume() {
        lagNanos += asleepSinceNanos < 0 ? 0 : simulation.nowNanos() - asleepSinceNanos;
        asleepSinceNanos = -1;
        paused = false;
        while (!postponed.isEmpty()) {
            postponed.remove().run();
        }
    }

    /** Returns the way to feed the machine. As on an event loop, inputs that its own effects cause wait for their turn. */
    <I, O> Consumer<I> drive(StateMachine<I, O> machine, I tick, Consumer<O> effects) {
        return drive(machine, tick, effects, () -> false);
    }

    /** @param hasEnded from then on the machine gets no input */
    <I, O> Consumer<I> drive(StateMachine<I, O> machine, I tick, Consumer<O> effects, BooleanSupplier hasEnded) {
        return new Consumer<>() {
            private final ArrayDeque<I> waiting = new ArrayDeque<>();
            private long plannedNanos = Long.MAX_VALUE;
            private boolean busy;

            @Override
            public void accept(I input) {
                if (hasEnded.getAsBoolean()) {
                    return;
                }
                waiting.add(input);
                if (busy) {
                    return;
                }
                busy = true;
                while (!waiting.isEmpty()) {
                    machine.handle(waiting.remove(), nowNanos()).forEach(effects);
                }
                busy = false;
                plan();
            }

            private void plan() {
                long deadline = machine.deadlineNanos();
                if (deadline < plannedNanos) {
                    plannedNanos = deadline;
                    at(deadline, () -> fire(deadline));
                }
            }

            private void fire(long deadline) {
                if (plannedNanos == deadline) {
                    plannedNanos = Long.MAX_VALUE;
                    if (machine.deadlineNanos() <= nowNanos()) {
                        accept(tick);
                    } else {
                        plan();
                    }
                }
            }
        };
    }
}
