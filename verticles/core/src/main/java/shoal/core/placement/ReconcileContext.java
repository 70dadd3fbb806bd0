package shoal.core.placement;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.IntSupplier;

/**
 * What each part of {@link PlacementReconciler} needs while one input is handled: the time, the load, and a place
 * for its effects.
 */
final class ReconcileContext {
    static final long NEVER = Long.MAX_VALUE;

    private final IntSupplier answers;
    private final BooleanSupplier prefillsLongPrompt;
    private final List<PlacementEffect> pending = new ArrayList<>();
    private long nowNanos;
    private long lastTicket;
    private String toldWaiting = "";

    ReconcileContext(IntSupplier answers, BooleanSupplier prefillsLongPrompt) {
        this.prefillsLongPrompt = prefillsLongPrompt;
        this.answers = answers;
    }

    void begin(long now) {
        pending.clear();
        nowNanos = now;
    }

    List<PlacementEffect> effects() {
        return pending;
    }

    void add(PlacementEffect effect) {
        pending.add(effect);
    }

    /** How many answers run or wait. */
    int answers() {
        return answers.getAsInt();
    }

    boolean prefillsLongPrompt() {
        return prefillsLongPrompt.getAsBoolean();
    }

    /** A number by which the answer to an effect is known. */
    long nextTicket() {
        return ++lastTicket;
    }

    long nowNanos() {
        return nowNanos;
    }

    long after(Duration time) {
        return nowNanos + time.toNanos();
    }

    void tellWaiting(String reason) {
        if (!reason.equals(toldWaiting)) {
            toldWaiting = reason;
            add(new PlacementEffect.Waiting(reason));
        }
    }

    void note(boolean warning, String text) {
        add(new PlacementEffect.Note(warning, text));
    }
}
