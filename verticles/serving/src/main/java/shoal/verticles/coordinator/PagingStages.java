package shoal.verticles.coordinator;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertUse;
import shoal.codec.wire.Frame;

/** The stages of one model that page their experts, as they report it. One event loop. */
final class PagingStages {
    /** Requests whose usage is still awaited; more are forgotten, as are those of a pipeline that was left. */
    private static final int MOST_AWAITED = 256;

    private record Awaited(Set<Integer> stages, List<ExpertUse> uses, Consumer<List<ExpertUse>> told) {}

    private final long pipeline;
    private final BiConsumer<Integer, Frame> send;
    private final Map<Integer, ExpertCounts> counts = new TreeMap<>();
    private final SequencedMap<Long, Awaited> awaited = new LinkedHashMap<>();
    private Epoch epoch;

    /** @param send takes a stage's index */
    PagingStages(long pipeline, Epoch epoch, BiConsumer<Integer, Frame> send) {
        this.pipeline = pipeline;
        this.epoch = epoch;
        this.send = send;
    }

    /** Stages report anew when they join. */
    void moveTo(Epoch now) {
        epoch = now;
        counts.clear();
        awaited.clear();
    }

    boolean isEmpty() {
        return counts.isEmpty();
    }

    /** Null for a stage that does not page. */
    @Nullable ExpertCounts counts(int stage) {
        return counts.get(stage);
    }

    void hear(Frame.ExpertReport report) {
        counts.put(report.stage(), report.counts());
        Awaited request = awaited.get(report.finished());
        if (request != null && request.stages().remove(report.stage())) {
            request.uses().addAll(report.usage());
            if (request.stages().isEmpty()) {
                awaited.remove(report.finished());
                request.told().accept(request.uses());
            }
        }
    }

    /** Each stage is told of its own layers' experts alone. */
    void announce(List<ExpertId> experts, Pipeline through) {
        for (int stage : counts.keySet()) {
            LayerRange layers = through.hops().get(stage).shard().layers();
            List<ExpertId> own = experts.stream()
                    .filter(id -> layers.contains(id.layer()))
                    .limit(Frame.ExpertReport.MAX_EXPERTS)
                    .toList();
            if (!own.isEmpty()) {
                send.accept(stage, new Frame.ExpertWish(pipeline, epoch, stage, own, 0));
            }
        }
    }

    /** Asks which experts a request has used. */
    void collect(long session, Consumer<List<ExpertUse>> told) {
        awaited.put(session, new Awaited(new HashSet<>(counts.keySet()), new ArrayList<>(), told));
        if (awaited.size() > MOST_AWAITED) {
            awaited.pollFirstEntry();
        }
        counts.keySet()
                .forEach(stage -> send.accept(stage, new Frame.ExpertWish(pipeline, epoch, stage, List.of(), session)));
    }
}
