package shoal.core.serving;

import java.util.ArrayDeque;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import shoal.codec.base.StateMachine;

/** A state machine within another. Inputs that its own effects cause wait for their turn, so it is never entered twice. */
final class NestedStateMachine<I, O> {
    private final StateMachine<I, O> machine;
    private final LongSupplier clock;
    private final Consumer<O> effects;
    private final ArrayDeque<I> waiting = new ArrayDeque<>();
    private boolean busy;

    NestedStateMachine(StateMachine<I, O> machine, LongSupplier clock, Consumer<O> effects) {
        this.machine = machine;
        this.clock = clock;
        this.effects = effects;
    }

    void feed(I input) {
        waiting.add(input);
        if (busy) {
            return;
        }
        busy = true;
        try {
            while (!waiting.isEmpty()) {
                machine.handle(waiting.remove(), clock.getAsLong()).forEach(effects);
            }
        } finally {
            busy = false;
        }
    }

    void tickIfDue(I tick) {
        if (machine.deadlineNanos() <= clock.getAsLong()) {
            feed(tick);
        }
    }

    long deadlineNanos() {
        return machine.deadlineNanos();
    }
}
