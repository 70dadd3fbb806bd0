package shoal.core.serving;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.Frame;
import shoal.codec.wire.JournalFrame;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.StopReason;
import shoal.core.failover.Journal;

/**
 * Replicates the leader's {@link Journal} to its standbys. A resumable answer's events wait here until all standbys have them, so that its client can
 * fetch the rest from any of these. A standby that is too slow is dropped.
 */
final class JournalReplicator {
    /** How long a client may wait for a standby. */
    private static final long PATIENCE_NANOS = Duration.ofSeconds(1).toNanos();

    /** How long an answer that does not run can still be asked for. */
    private static final long KEEP_NANOS = Duration.ofMinutes(1).toNanos();

    private record Held(long frames, long untilNanos, RequestState row, RequestEvent event) {}

    private final Journal journal;
    private final LongSupplier clock;
    private final Consumer<EngineEffect> out;
    private final BiConsumer<RequestState, RequestEvent> deliver;
    private final Consumer<RequestState> giveUp;
    private final Set<NodeId> followers = new LinkedHashSet<>();
    private final Map<String, RequestState> running = new HashMap<>();
    private final ArrayDeque<Held> held = new ArrayDeque<>();

    /** When each answer that does not run is forgotten, the earliest first. */
    private final SequencedMap<String, Long> expiries = new LinkedHashMap<>();

    /** @param giveUp ends an answer that a standby, which is cut off, would continue differently */
    JournalReplicator(
            Journal journal,
            LongSupplier clock,
            Consumer<EngineEffect> out,
            BiConsumer<RequestState, RequestEvent> deliver,
            Consumer<RequestState> giveUp) {
        this.journal = journal;
        this.clock = clock;
        this.out = out;
        this.deliver = deliver;
        this.giveUp = giveUp;
        journal.inherit();
        journal.answers().forEach(answer -> keep(answer.begun().id()));
    }

    /** Notes where the stages are, and how they compute. */
    void placed(Pipeline pipeline, Provenance provenance) {
        var now = new JournalFrame.JournalPlaced(provenance.inJournal(), pipeline.entries());
        if (!now.equals(journal.placed())) {
            write(now);
        }
    }

    /** Journals the answer, if there is room. One that runs under the same id, for a machine that its client has left, makes way. */
    void begin(RequestState row, JournalFrame.JournalBegun begun) {
        if (journal.hasRoom(begun.prompt().size(), begun.maxTokens())) {
            RequestState before = running.put(begun.id(), row);
            if (before != null) {
                before.journalId = null;
            }
            row.journalId = begun.id();
            expiries.remove(begun.id());
            write(begun);
            row.request.progress().tokens().forEach(token -> write(begun.id(), token));
        }
    }

    /** Delivers a token or a good end, as soon as the standbys have it. */
    void tell(RequestState row, RequestEvent event) {
        String id = row.journalId;
        if (id != null && event instanceof RequestEvent.Token token) {
            write(id, token.token());
        } else if (id != null && event instanceof RequestEvent.Finished end) {
            write(new JournalFrame.JournalEnded(id, true, end.reason()));
        }
        if (id == null && row.unreplicated == 0 || held.isEmpty() && journal.heard() >= journal.written()) {
            deliver.accept(row, event);
        } else {
            row.unreplicated++;
            held.add(new Held(journal.written(), clock.getAsLong() + PATIENCE_NANOS, row, event));
        }
    }

    /** @param mayBeResumed false if the answer has failed, and would fail for another machine too */
    void ended(RequestState row, boolean mayBeResumed) {
        if (row.unreplicated > 0) {
            held.removeIf(each -> each.row() == row);
        }
        String id = row.journalId;
        if (id != null && running.remove(id, row)) {
            if (mayBeResumed) {
                keep(id);
            } else {
                forget(id);
            }
        }
    }

    /** No client could fetch an answer so far, so their time begins anew. */
    void keepAll() {
        List.copyOf(expiries.keySet()).forEach(this::keep);
    }

    private void keep(String id) {
        expiries.putLast(id, clock.getAsLong() + KEEP_NANOS);
    }

    private void forget(String id) {
        expiries.remove(id);
        if (journal.has(id)) {
            write(new JournalFrame.JournalEnded(id, false, StopReason.STOP));
        }
    }

    private void write(String id, ChosenToken token) {
        write(new JournalFrame.JournalToken(id, token.id(), token.logProbability(), token.top(), token.state()));
    }

    private void write(Frame frame) {
        List<String> over = journal.write(frame);
        followers.forEach(follower -> out.accept(new EngineEffect.Replicate(follower, frame)));
        over.forEach(this::giveUp);
    }

    private void giveUp(String id) {
        RequestState row = running.get(id);
        if (row != null) {
            giveUp.accept(row);
        }
        forget(id);
    }

    void came(NodeId follower, int term) {
        left(follower);
        followers.add(follower);
        out.accept(new EngineEffect.Replicate(follower, new JournalFrame.JournalOpened(term)));
        journal.followedBy(follower).forEach(frame -> out.accept(new EngineEffect.Replicate(follower, frame)));
    }

    void heard(NodeId follower, long frames) {
        journal.heard(follower, frames);
        flush();
    }

    void left(NodeId follower) {
        followers.remove(follower);
        journal.left(follower).forEach(this::giveUp);
        flush();
    }

    private void flush() {
        while (!held.isEmpty() && held.element().frames() <= journal.heard()) {
            Held next = held.remove();
            next.row().unreplicated--;
            deliver.accept(next.row(), next.event());
        }
    }

    long deadlineNanos() {
        return Math.min(
                held.isEmpty() ? Long.MAX_VALUE : held.element().untilNanos(),
                expiries.isEmpty() ? Long.MAX_VALUE : expiries.firstEntry().getValue());
    }

    void tick() {
        long now = clock.getAsLong();
        // One standby at a time: dropping it may end the answer that waits, and the others then hold nobody up.
        while (!held.isEmpty() && now >= held.element().untilNanos()) {
            journal.behind(held.element().frames()).stream().findFirst().ifPresentOrElse(this::drop, this::flush);
        }
        while (!expiries.isEmpty() && now >= expiries.firstEntry().getValue()) {
            forget(expiries.firstEntry().getKey());
        }
    }

    private void drop(NodeId late) {
        out.accept(new EngineEffect.Note(
                true, "coordinator " + late.toShortHex() + ", which stands by, is too slow; going on without it"));
        out.accept(new EngineEffect.DropFollower(late));
        left(late);
    }

    void close() {
        followers.clear();
        expiries.clear();
        journal.clear();
    }
}
