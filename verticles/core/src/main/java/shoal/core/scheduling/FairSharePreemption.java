package shoal.core.scheduling;

import java.util.HashMap;
import java.util.Map;

/**
 * Pauses the sequences of a user with many requests while a prompt of a user with few is prefilled. That user then has no precedence for as
 * long as it has lasted, so whoever asks without pause gets it half of the time.
 */
final class FairSharePreemption {
    private record Granted(Sequence prompt, long sinceNanos) {}

    private final AdmittedSequences admitted;
    private final Map<String, Granted> granted = new HashMap<>();
    private final Map<String, Long> restsUntilNanos = new HashMap<>();

    FairSharePreemption(AdmittedSequences admitted) {
        this.admitted = admitted;
    }

    /** Sets {@link Sequence#precedes} and {@link Sequence#yields} of the running sequences. */
    void review(long nowNanos) {
        restsUntilNanos.values().removeIf(untilNanos -> untilNanos <= nowNanos);
        granted.values().removeIf(each -> {
            boolean isOver = !each.prompt().active || each.prompt().hasAnswered();
            if (isOver) {
                each.prompt().precedes = false;
                restsUntilNanos.put(each.prompt().user, nowNanos + (nowNanos - each.sinceNanos()));
            }
            return isOver;
        });
        for (Sequence sequence : admitted.active()) {
            if (!sequence.hasAnswered()
                    && !granted.containsKey(sequence.user)
                    && !restsUntilNanos.containsKey(sequence.user)
                    && admitted.queue.isCrowded(sequence.user)) {
                sequence.precedes = true;
                granted.put(sequence.user, new Granted(sequence, nowNanos));
            }
        }
        for (Sequence sequence : admitted.active()) {
            sequence.yields =
                    admitted.awaitsRoom() instanceof Sequence next && admitted.queue.crowds(sequence.user, next.user);
            for (Granted each : granted.values()) {
                // Nobody is paused for a prompt that waits for its experts or pages.
                sequence.yields |= each.prompt().asideUntilNanos == 0
                        && !each.prompt().putBack
                        && !each.prompt().awaitsPages()
                        && admitted.queue.crowds(sequence.user, each.prompt().user);
            }
        }
    }
}
