package shoal.codec.wire;

import java.util.Collection;
import java.util.Locale;

/** What a machine's work is for, the most urgent first. Its place in this list is its bit in {@link PieceFrame.Work}. */
public enum Urgency {
    /** Computing an answer, and fetching what an answer or a command waits for. */
    NOW,
    /** Layers that are going to compute, while no answer waits for them: those of a pull, or of a move. */
    SOON,
    /** Layers with which a node takes over at once. */
    SPARE,
    /** A whole model, from which layers can be loaded while its first holder is off. */
    COPY,
    /** What makes answers faster and is of no use in a failover, such as a group's rows. */
    SPEEDUP;

    public boolean isBefore(Urgency other) {
        return compareTo(other) < 0;
    }

    public boolean isBehindAny(Collection<Urgency> others) {
        return others.stream().anyMatch(other -> other.isBefore(this));
    }

    /** Whether nobody waits for it. */
    public boolean isBackground() {
        return SOON.isBefore(this);
    }

    public String text() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** A command that names none means {@link #NOW}. */
    public static Urgency ofText(String text) {
        for (Urgency each : values()) {
            if (each.text().equals(text)) {
                return each;
            }
        }
        return NOW;
    }
}
