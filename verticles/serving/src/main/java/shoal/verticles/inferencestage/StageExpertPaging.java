package shoal.verticles.inferencestage;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.LateExperts;
import shoal.bridge.kernel.MissingExpertException;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertUse;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.ExpertFrame;
import shoal.codec.wire.Slice;
import shoal.engine.expert.ExpertCache;
import shoal.engine.model.Batch;
import shoal.engine.model.Stage;

/**
 * Schedules sequences in a stage with paged experts: it sets aside one whose experts are slow to come, so that the others go on, and
 * it counts the experts that each one uses. The computing thread runs batches; the event loop takes what they leave.
 */
final class StageExpertPaging {
    /** A disk brings an expert well within this time; a far or dying holder does not. */
    static final long TIMEOUT_NANOS = 100_000_000;

    /** Such a chunk needs nearly all experts. Setting it aside would only read them twice. */
    private static final int LONG_CHUNK = 256;

    /** Sequences whose usage and deferrals are remembered. */
    private static final int REMEMBERED = 512;

    /** Sessions that may go on once the future is done. */
    record Deferral(List<Long> sessions, CompletableFuture<?> experts) {}

    /** The micro-batch was given up, and only these sessions are the cause. */
    record Setback(List<Long> sessions, ErrorCode code, String why) {}

    /** Where a sequence was last set aside. */
    private record Place(int position, int layer) {}

    @SuppressWarnings("serial")
    private static final class SetAside extends RuntimeException {
        final Setback setback;

        SetAside(Setback setback) {
            super(setback.why(), null, false, false);
            this.setback = setback;
        }
    }

    private final ExpertCache cache;
    private final long timeoutNanos;
    private final boolean canGoBack;
    private final SequencedMap<Long, Place> places = new LinkedHashMap<>();
    private final SequencedMap<Long, Map<ExpertId, Integer>> usage = new LinkedHashMap<>();
    private final List<Deferral> deferrals = new ArrayList<>();

    StageExpertPaging(Stage stage, ExpertCache cache, long timeoutNanos) {
        this.cache = cache;
        this.timeoutNanos = timeoutNanos;
        // A recurrent state would go back to its last snapshot, which costs the other sequences more than the wait.
        canGoBack =
                !stage.layout().cache(stage.config().allLayers(), CacheType.F32).needsSnapshots();
    }

    ExpertCache cache() {
        return cache;
    }

    /** Runs a micro-batch. Returns null if it has passed. */
    @Nullable Setback run(BatchHead head, Batch batch, Runnable computing) {
        try {
            cache.watching(canGoBack && head.tokenCount() < LONG_CHUNK ? watcher(head, batch) : null, computing);
        } catch (SetAside late) {
            batch.slices().forEach(this::undo);
            return late.setback;
        } catch (MissingExpertException missing) {
            batch.slices().forEach(this::undo);
            return new Setback(
                    slicesOf(missing.sequences(), head, batch).stream()
                            .map(Slice::session)
                            .toList(),
                    ErrorCode.INTERNAL,
                    String.valueOf(missing.getMessage()));
        }
        for (int i = 0; i < head.slices().size(); i++) {
            count(
                    head.slices().get(i).session(),
                    cache.usage().take(batch.slices().get(i).sequence()));
        }
        return null;
    }

    private void undo(Batch.Slice slice) {
        SequenceMemory memory = slice.sequence();
        memory.truncate(memory.resumePoint(slice.firstPosition()));
        cache.usage().take(memory);
    }

    private LateExperts watcher(BatchHead head, Batch batch) {
        return new LateExperts() {
            @Override
            public long patienceNanos() {
                return timeoutNanos;
            }

            @Override
            public void waiting(int layer, int[] experts, Set<SequenceMemory> sequences) {
                List<Slice> late = slicesOf(sequences, head, batch);
                if (!late.isEmpty() && late.stream().allMatch(slice -> hasAdvanced(slice, layer))) {
                    throw setAside(late, layer, experts);
                }
            }
        };
    }

    /** A slice that is late again at no later layer has lost experts meanwhile. It waits in place then, or it might never pass. */
    private boolean hasAdvanced(Slice slice, int layer) {
        Place last = places.get(slice.session());
        if (last != null && last.position() == slice.firstPosition() && last.layer() >= layer) {
            places.put(slice.session(), new Place(last.position(), Integer.MAX_VALUE));
            return false;
        }
        return slice.session() != 0; // The token that tries a pipeline is alone in its batch.
    }

    private synchronized SetAside setAside(List<Slice> late, int layer, int[] experts) {
        late.forEach(slice -> remember(places, slice.session(), new Place(slice.firstPosition(), layer)));
        List<Long> sessions = late.stream().map(Slice::session).toList();
        deferrals.add(new Deferral(sessions, cache.whenRead(layer, experts)));
        return new SetAside(
                new Setback(sessions, ErrorCode.WAITING, new ExpertId(layer, experts[0]) + " is on its way"));
    }

    private static List<Slice> slicesOf(Set<SequenceMemory> sequences, BatchHead head, Batch batch) {
        return IntStream.range(0, head.slices().size())
                .filter(i -> sequences.contains(batch.slices().get(i).sequence()))
                .mapToObj(head.slices()::get)
                .toList();
    }

    private synchronized void count(long session, Map<ExpertId, Integer> tokens) {
        Map<ExpertId, Integer> all = Objects.requireNonNullElseGet(usage.get(session), HashMap::new);
        tokens.forEach((id, count) -> all.merge(id, count, Integer::sum));
        remember(usage, session, all);
    }

    private static <T> void remember(SequencedMap<Long, T> bySession, long session, T value) {
        bySession.putLast(session, value);
        if (bySession.size() > REMEMBERED) {
            bySession.pollFirstEntry();
        }
    }

    synchronized List<ExpertUse> takeUsage(long session) {
        return ExpertUse.ranked(
                Objects.requireNonNullElse(usage.remove(session), Map.of()), ExpertFrame.ExpertReport.MAX_EXPERTS);
    }

    /** The deferral that a {@link Setback} of these sessions has left, if there is one. */
    synchronized Optional<Deferral> takeDeferral(List<Long> sessions) {
        Optional<Deferral> found = deferrals.stream()
                .filter(each -> each.sessions().equals(sessions))
                .findFirst();
        found.ifPresent(deferrals::remove);
        return found;
    }
}
