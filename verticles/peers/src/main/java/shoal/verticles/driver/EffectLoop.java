package shoal.verticles.driver;

import java.util.ArrayDeque;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.StateMachine;

/**
 * Hands inputs to a machine one at a time, and has their effects carried out in order. What comes in meanwhile waits its turn, so the
 * machine is never entered twice. The machine has changed its state before its effects run, so an effect that throws must not take the
 * others with it. For one thread.
 *
 * @param <I> what can happen
 * @param <O> what the machine can want
 */
public final class EffectLoop<I, O> {
    private static final Logger LOG = LoggerFactory.getLogger(EffectLoop.class);

    private final StateMachine<I, O> machine;
    private final Consumer<O> effects;
    private final BiConsumer<O, Throwable> failed;
    private final ArrayDeque<I> waiting = new ArrayDeque<>();
    private boolean running;
    private boolean stopped;

    /**
     * @param effects carries out one effect; may feed
     * @param failed ends whatever waits for an effect that threw, which is logged already; may feed
     */
    public EffectLoop(StateMachine<I, O> machine, Consumer<O> effects, BiConsumer<O, Throwable> failed) {
        this.machine = machine;
        this.effects = effects;
        this.failed = failed;
    }

    /**
     * @return whether all inputs are through now; false within an effect, and after {@link #stop}
     * @throws RuntimeException the first that the machine itself threw, once all inputs are through
     */
    public boolean feed(I input) {
        if (stopped) {
            return false;
        }
        waiting.add(input);
        if (running) {
            return false;
        }
        RuntimeException refusal = null;
        running = true;
        try {
            while (!waiting.isEmpty()) {
                try {
                    for (O effect : machine.handle(waiting.remove(), StateMachineDriver.nowNanos())) {
                        carryOut(effect);
                    }
                } catch (RuntimeException failure) {
                    if (refusal == null) {
                        refusal = failure;
                    } else {
                        LOG.error("{} failed again", machine.getClass().getSimpleName(), failure);
                    }
                }
            }
        } finally {
            running = false;
        }
        if (refusal != null) {
            throw refusal;
        }
        return !stopped;
    }

    private void carryOut(O effect) {
        if (stopped) {
            return;
        }
        try {
            effects.accept(effect);
        } catch (RuntimeException | Error failure) {
            // Only the effect's kind is logged, since its fields may hold a prompt's tokens.
            LOG.error("{} failed", effect.getClass().getName(), failure);
            try {
                failed.accept(effect, failure);
            } catch (RuntimeException | Error again) {
                LOG.error("what waits for {} was not ended", effect.getClass().getName(), again);
            }
        }
    }

    /** No input is taken and no effect carried out any more. */
    public void stop() {
        stopped = true;
        waiting.clear();
    }
}
