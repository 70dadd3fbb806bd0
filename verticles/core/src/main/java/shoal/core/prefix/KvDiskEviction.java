package shoal.core.prefix;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/** Chooses the KV cache files that leave a full disk. A file must count as used after those that continue it, so that chains shrink from their ends. */
public final class KvDiskEviction {
    public static final int MOST_FILES = 8192;

    /** A first copy outlasts the mirrors that were used up to this much later. */
    private static final long FIRST_COPY_LEAD_NANOS = Duration.ofHours(1).toNanos();

    private KvDiskEviction() {}

    /** What a file has to do with the one that needs room. */
    public enum Relation {
        OTHER_CONVERSATION,
        SAME_CONVERSATION,
        /** The new file is of no use without it. */
        CONTINUED
    }

    public record Held<F>(F file, long bytes, long usedNanos, boolean isMirror, Relation relation) {
        private boolean isOwnFirstCopy() {
            return !isMirror && relation != Relation.OTHER_CONVERSATION;
        }
    }

    /**
     * The files that go for a new one; empty if that is declined. A mirror takes only the room of other conversations: that of their
     * mirrors, and of first copies that are known to be older than its conversation.
     *
     * @param limitBytes what all files may take together
     */
    public static <F> Optional<List<F>> admit(
            List<Held<F>> held, long bytes, boolean isMirror, long limitBytes, long nowNanos) {
        // A mirror arrives late, so only its conversation's first copy on this disk tells when that was used.
        long olderThan = Math.max(
                nowNanos - FIRST_COPY_LEAD_NANOS,
                held.stream()
                        .filter(Held::isOwnFirstCopy)
                        .mapToLong(Held::usedNanos)
                        .min()
                        .orElse(Long.MIN_VALUE));
        return choose(
                held,
                limitBytes - bytes,
                MOST_FILES - 1,
                each -> isMirror
                        ? each.relation == Relation.OTHER_CONVERSATION && (each.isMirror || each.usedNanos < olderThan)
                        : each.relation != Relation.CONTINUED);
    }

    /** The files that go when the limit has fallen. */
    public static <F> List<F> shrink(List<Held<F>> held, long limitBytes) {
        return choose(held, Math.max(0, limitBytes), MOST_FILES, _ -> true).orElseThrow();
    }

    private static <F> Optional<List<F>> choose(
            List<Held<F>> held, long mostBytes, int mostFiles, Predicate<Held<F>> mayGo) {
        Iterator<Held<F>> candidates = held.stream()
                .filter(mayGo)
                .sorted(Comparator.<Held<F>, Boolean>comparing(Held::isOwnFirstCopy)
                        .thenComparingLong(each -> each.usedNanos - (each.isMirror ? FIRST_COPY_LEAD_NANOS : 0)))
                .iterator();
        var going = new ArrayList<F>();
        long bytes = held.stream().mapToLong(Held::bytes).sum();
        while (bytes > mostBytes || held.size() - going.size() > mostFiles) {
            if (!candidates.hasNext()) {
                return Optional.empty();
            }
            Held<F> next = candidates.next();
            going.add(next.file);
            bytes -= next.bytes;
        }
        return Optional.of(going);
    }
}
