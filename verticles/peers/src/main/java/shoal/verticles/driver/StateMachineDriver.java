package shoal.verticles.driver;

import io.vertx.core.Context;
import io.vertx.core.Vertx;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import shoal.codec.base.StateMachine;

/**
 * Feeds a state machine real events and has its effects carried out, on the context that is current when it is made. It is
 * an {@link EffectLoop} with one timer, which wakes the machine at its deadline.
 *
 * @param <I> what can happen
 * @param <O> what the machine can want
 */
public final class StateMachineDriver<I, O> {
    private static final long START_NANOS = System.nanoTime();
    private static final long NANOS_PER_MILLI = 1_000_000;
    private static final long MAX_TIMER_MILLIS = 3_600_000;

    /** A machine that throws at each tick must not fill the log. */
    private static final long PAUSE_AFTER_FAULT_NANOS = 1_000_000_000;

    private final Vertx vertx;
    private final Context context;
    private final StateMachine<I, O> machine;
    private final I tick;
    private final EffectLoop<I, O> loop;
    private boolean stopped;
    private long timer = -1;
    private long timerAtNanos;

    /** For a machine whose own timeouts make up for an effect that throws, as they do for a lost packet. */
    public StateMachineDriver(Vertx vertx, StateMachine<I, O> machine, I tick, Consumer<O> effects) {
        this(vertx, machine, tick, effects, (_, _) -> {});
    }

    /**
     * @param tick what the machine takes when its deadline has come
     * @param effects carries out one effect; may feed
     * @param failed ends whatever waits for an effect that threw; may feed
     */
    public StateMachineDriver(
            Vertx vertx, StateMachine<I, O> machine, I tick, Consumer<O> effects, BiConsumer<O, Throwable> failed) {
        this.vertx = vertx;
        this.context = vertx.getOrCreateContext();
        this.machine = machine;
        this.tick = tick;
        loop = new EffectLoop<>(machine, effects, failed);
    }

    /** The clock of all driven machines: nanoseconds since the process began to have one. */
    public static long nowNanos() {
        return System.nanoTime() - START_NANOS;
    }

    /** Hands in what happened; from any thread. Nothing happens after {@link #stop}. */
    public void feed(I input) {
        if (Vertx.currentContext() == context) {
            take(input);
            return;
        }
        try {
            context.runOnContext(_ -> take(input));
        } catch (RejectedExecutionException closed) { // A worker may outlive its Vert.x, which has stopped this driver.
        }
    }

    /** No input is taken and no effect carried out any more. On the driver's context. */
    public void stop() {
        stopped = true;
        loop.stop();
        vertx.cancelTimer(timer);
    }

    private void take(I input) {
        try {
            if (loop.feed(input)) {
                setTimer(0);
            }
        } catch (RuntimeException refusal) {
            setTimer(nowNanos() + PAUSE_AFTER_FAULT_NANOS);
            throw refusal;
        }
    }

    /** A deadline that moves away lets the timer be: it looks again when it fires. */
    private void setTimer(long notBeforeNanos) {
        long deadline = Math.max(notBeforeNanos, machine.deadlineNanos());
        if (stopped || deadline == Long.MAX_VALUE || timer >= 0 && timerAtNanos <= deadline) {
            return;
        }
        if (timer >= 0) {
            vertx.cancelTimer(timer);
        }
        long now = nowNanos();
        long millis = Math.ceilDiv(Math.max(0, deadline - now), NANOS_PER_MILLI);
        timerAtNanos = deadline;
        timer = vertx.setTimer(Math.clamp(millis, 1, MAX_TIMER_MILLIS), _ -> {
            timer = -1;
            if (!stopped && machine.deadlineNanos() <= nowNanos()) {
                take(tick);
            } else if (!stopped) {
                setTimer(0);
            }
        });
    }
}
