package shoal.core.scheduling;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.IntUnaryOperator;
import java.util.function.LongPredicate;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import shoal.codec.base.PictureSpan;
import shoal.core.prefix.KvTransferPlanner;

/** The sequences that wait for KV pages from elsewhere: the scheduler's side of the {@link KvConnector}. */
final class PendingKvLoads implements KvConnector {
    private final AdmittedSequences admitted;
    private LongPredicate matches = _ -> false;
    private int stages;

    PendingKvLoads(AdmittedSequences admitted) {
        this.admitted = admitted;
    }

    void setStages(int count) {
        stages = count;
    }

    @Override
    public void match(LongPredicate sessions) {
        matches = sessions;
    }

    /** Lets a sequence wait if that may pay. Call it when the sequence is admitted, and when stages have taken over. */
    void consider(Sequence sequence) {
        boolean isNew = sequence.isRefilled();
        int held = isNew ? sequence.computed : sequence.fromCopies();
        int text = sequence.request.pictures().stream()
                .mapToInt(PictureSpan::first)
                .reduce(sequence.request.tokens().size() - 1, Math::min);
        int most = Math.min(text, isNew ? Integer.MAX_VALUE : sequence.computed)
                / KvPagePool.PAGE_POSITIONS
                * KvPagePool.PAGE_POSITIONS;
        if (most - held < KvTransferPlanner.LEAST_GAIN || sequence.wasRetried || !matches.test(sequence.id())) {
            goOn(sequence);
            return;
        }
        sequence.awaited = new Wait(
                sequence.request,
                held,
                most,
                sequence.refill.stream()
                        .flatMap(group -> IntStream.rangeClosed(group.first(), group.last())
                                .boxed())
                        .toList());
    }

    private void goOn(Sequence sequence) {
        sequence.awaited = null;
        if (sequence.refill.contains(new FailedOverStageRange(0, stages - 1)) && sequence.fromCopies() == 0) {
            admitted.recompute(sequence);
        }
    }

    @Override
    public List<Wait> waiting() {
        var all = new ArrayList<Wait>();
        for (Sequence sequence : admitted.active()) {
            if (sequence.awaited != null) {
                all.add(sequence.awaited);
            }
        }
        return all;
    }

    private Optional<Sequence> sequenceOf(Wait wait) {
        return admitted.active().stream().filter(each -> each.awaited == wait).findFirst();
    }

    @Override
    public boolean reserve(Wait wait) {
        return sequenceOf(wait).map(admitted::unshare).orElse(false);
    }

    @Override
    public void arrived(Wait wait, int positions, Map<Integer, Integer> backups) {
        sequenceOf(wait).ifPresent(sequence -> {
            if (!sequence.isRefilled()) {
                refillFrom(sequence, backups, backup -> Math.max(positions, backup));
                if (sequence.fromCopies() == 0) { // The backups' snapshots differ.
                    refillFrom(sequence, backups, _ -> positions);
                }
            } else if (backups.size() == stages) {
                admitted.restored(sequence, positions);
            }
            goOn(sequence);
        });
    }

    private void refillFrom(Sequence sequence, Map<Integer, Integer> backups, IntUnaryOperator length) {
        backups.forEach(
                (stage, backup) -> sequence.copied(stage, length.applyAsInt(backup), admitted.pool.hasState(stage)));
        sequence.refill(sequence.refill);
    }

    @Override
    public void failed(Wait wait) {
        sequenceOf(wait).ifPresent(this::goOn);
    }

    @Override
    public void finished(long session) {
        admitted.releaseUnlessHeld(session);
    }

    @Override
    public void appended(long session, int from, int to) {
        admitted.active().stream()
                .filter(it -> it.id() == session && it.isInPrefill() && it.computed == from && it.dispatched == from)
                .findFirst()
                .ifPresent(sequence -> admitted.skip(sequence, to));
    }

    @Override
    public void makeRoom(int positions) {
        admitted.makeRoom(KvPagePool.pagesOf(positions));
    }

    @Override
    public void forget(Predicate<String> scopes) {
        admitted.active().forEach(sequence -> sequence.isForgotten |= scopes.test(sequence.scope));
        admitted.dropKept(sequence -> scopes.test(sequence.scope));
    }

    @Override
    public boolean hasStates() {
        return admitted.pool.hasStates();
    }
}
