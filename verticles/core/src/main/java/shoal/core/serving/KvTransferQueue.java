package shoal.core.serving;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.Consumer;

/** Bounds the transfers of each kind that run at a time, and starts the more urgent kinds first. One user's transfers leave a place for another's. */
final class KvTransferQueue {
    /** The bounds keep a coordinator's questions below what a node accepts. */
    enum Kind {
        LOOKUP(6),
        /** A node has four readers, and lookups need one. */
        RESTORE(2),
        MIRROR(16),
        /** A mirror's files travel one at a time, so that each continues the last, and none begins beside a restore. */
        MIRROR_LOAN(1);

        private final int most;

        Kind(int most) {
            this.most = most;
        }
    }

    private record Job(Kind kind, String user, Consumer<Runnable> start) {}

    private final List<Job> waiting = new ArrayList<>();
    private final List<Job> running = new ArrayList<>();
    private boolean hasChanged;

    /**
     * @param user who waits for it; empty if nobody does
     * @param start is given what the transfer must run once, when it has ended
     */
    void add(Kind kind, String user, Consumer<Runnable> start) {
        waiting.add(new Job(kind, user, start));
        hasChanged = true;
    }

    void advance() {
        while (hasChanged
                && waiting.stream()
                                .filter(this::hasRoom)
                                .min(Comparator.comparing(Job::kind))
                                .orElse(null)
                        instanceof Job next) {
            waiting.remove(next);
            running.add(next);
            next.start.accept(() -> {
                running.remove(next);
                hasChanged = true;
            });
        }
        hasChanged = false;
    }

    private boolean hasRoom(Job job) {
        int alike = 0;
        int extra = 1;
        for (Job other : running) {
            if (job.kind == Kind.MIRROR_LOAN && other.kind == Kind.RESTORE) {
                return false;
            }
            alike += other.kind == job.kind ? 1 : 0;
            extra = other.kind == job.kind && other.user.equals(job.user) ? 0 : extra;
        }
        return alike < job.kind.most + extra;
    }
}
