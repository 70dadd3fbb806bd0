package shoal.core.scheduling;

import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.StageEntry;
import shoal.core.placement.NodeSpeeds;
import shoal.core.placement.PipelineSpeed;

/** Reads a scheduler's {@link SchedulerLoad} from its table of sequences. */
final class SchedulerLoadView implements SchedulerLoad {
    /** Turning machines to another prompt takes time, so the begun one stays foremost until it is this many times as long. */
    private static final int LEAD_OF_BEGUN = 2;

    private final AdmittedSequences admitted;
    private final Map<Long, Sequence> sequences;
    private final PipelineCostModel cost;
    private final Function<SchedulerRequest, Sequence> sequenceOf;
    private long moved;
    private boolean isMovedForgotten;

    /** @param sequences the scheduler's table, which this class only reads */
    SchedulerLoadView(
            AdmittedSequences admitted,
            Map<Long, Sequence> sequences,
            PipelineCostModel cost,
            Function<SchedulerRequest, Sequence> sequenceOf) {
        this.admitted = admitted;
        this.sequences = sequences;
        this.cost = cost;
        this.sequenceOf = sequenceOf;
    }

    @Override
    public List<Job> running() {
        return admitted.active().stream().map(this::jobOf).toList();
    }

    @Override
    public @Nullable Job job(long session) {
        return sequences.get(session) instanceof Sequence sequence ? jobOf(sequence) : null;
    }

    private Job jobOf(Sequence sequence) {
        int held = sequence.leader == null ? sequence.computed : sequence.leader.positions();
        return new Job(
                sequence.id(),
                held,
                sequence.size() - held,
                SchedulerLoad.expectedTokens(sequence.request, sequence.size()),
                isTied(sequence));
    }

    private boolean isTied(Sequence sequence) {
        return sequence.leader != null
                || !sequence.isRefilled()
                || !sequence.hasAnswered()
                        && admitted.active().stream()
                                .anyMatch(other -> other.leader != null && other.leader.sequence() == sequence);
    }

    @Override
    public long freePositions() {
        long held = admitted.active().stream()
                .mapToLong(sequence -> sequence.pages.size())
                .sum();
        return (admitted.pool.capacity() - Math.min(held, admitted.pool.used())) * KvPagePool.PAGE_POSITIONS;
    }

    @Override
    public Reuse reuse(SchedulerRequest request) {
        Sequence wanted = sequenceOf.apply(request);
        int cached = admitted.cachedFor(wanted);
        return new Reuse(
                cached,
                InFlightPrefix.of(wanted, cached, admitted) instanceof InFlightPrefix leader
                        ? leader.positions()
                        : cached);
    }

    @Override
    public PipelineSpeed speed() {
        return cost.speed();
    }

    @Override
    public void crowdedIf(BooleanSupplier isSo) {
        cost.isSwarmCrowded = isSo;
    }

    /** It is the one with the least left. Answers and queues keep their bounds only while the stages compute alone. */
    @Override
    public long foremostPrompt(long begun) {
        Sequence foremost = null;
        int least = Integer.MAX_VALUE;
        for (Sequence sequence : admitted.active()) {
            if (sequence.awaitsPages() && sequence.isRefilled()) {
                continue;
            }
            if (!sequence.isInPrefill() || sequence.yields) {
                return 0;
            }
            int left = (sequence.size() - sequence.computed) / (sequence.id() == begun ? LEAD_OF_BEGUN : 1);
            if (left < least) {
                foremost = sequence;
                least = left;
            }
        }
        return foremost == null || sequences.size() > admitted.active().size() ? 0 : foremost.id();
    }

    @Override
    public void runsOn(List<StageEntry> stages, NodeSpeeds speeds) {
        cost.runsOn(stages, speeds);
    }

    @Override
    public void expectMoved(long session, boolean isForgotten) {
        isMovedForgotten = isForgotten;
        moved = session;
    }

    boolean hasMoved(long session) {
        return moved == session;
    }

    boolean isForgotten(long session) {
        return hasMoved(session) && isMovedForgotten;
    }

    @Override
    public int cachedOf(long session) {
        return sequences.get(session) instanceof Sequence sequence && sequence.computed > sequence.cached
                ? sequence.cached
                : Integer.MAX_VALUE;
    }
}
