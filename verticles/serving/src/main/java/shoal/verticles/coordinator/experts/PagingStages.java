package shoal.verticles.coordinator.experts;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertUse;
import shoal.codec.wire.ExpertFrame;
import shoal.core.serving.Engine;
import shoal.core.serving.Pipeline;
import shoal.verticles.coordinator.nodes.CoordinatorStageStreams;
import shoal.verticles.coordinator.state.CoordinatorDriver;

/** The stages of the pipeline in use that page their experts, as they report it. One event loop. */
public final class PagingStages {
    /** Requests whose usage is still awaited; more are forgotten, as are those of a pipeline that was left. */
    private static final int MOST_AWAITED = 256;

    private record Awaited(Set<Integer> stages, List<ExpertUse> uses, Consumer<List<ExpertUse>> told) {}

    private final CoordinatorDriver driver;
    private final CoordinatorStageStreams streams;
    private final Map<Integer, ExpertCounts> counts = new TreeMap<>();
    private final SequencedMap<Long, Awaited> awaited = new LinkedHashMap<>();

    /** Stages report anew when they join, so only those of this one's epoch count. */
    private ExpertFrame.@Nullable ExpertReport last;

    PagingStages(CoordinatorDriver driver, CoordinatorStageStreams streams) {
        this.driver = driver;
        this.streams = streams;
    }

    /** Null unless its stages have reported. */
    private @Nullable Pipeline pipeline() {
        Engine engine = driver.engine();
        Pipeline now = engine == null ? null : engine.pipeline();
        return now != null && last != null && now.epoch().equals(last.epoch()) ? now : null;
    }

    boolean isEmpty() {
        return pipeline() == null;
    }

    /** Null for a stage that does not page. */
    public @Nullable ExpertCounts counts(int stage) {
        return isEmpty() ? null : counts.get(stage);
    }

    void hear(ExpertFrame.ExpertReport report) {
        if (last != null && !last.epoch().equals(report.epoch())) {
            counts.clear();
            awaited.clear();
        }
        last = report;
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
    void announce(List<ExpertId> experts) {
        if (pipeline() instanceof Pipeline through) {
            for (int stage : counts.keySet()) {
                LayerRange layers = through.hops().get(stage).shard().layers();
                List<ExpertId> own = experts.stream()
                        .filter(id -> layers.contains(id.layer()))
                        .limit(ExpertFrame.ExpertReport.MAX_EXPERTS)
                        .toList();
                if (!own.isEmpty()) {
                    send(through, stage, own, 0);
                }
            }
        }
    }

    /** Asks which experts a request has used. */
    void collect(long session, Consumer<List<ExpertUse>> told) {
        if (pipeline() instanceof Pipeline through) {
            awaited.put(session, new Awaited(new HashSet<>(counts.keySet()), new ArrayList<>(), told));
            if (awaited.size() > MOST_AWAITED) {
                awaited.pollFirstEntry();
            }
            counts.keySet().forEach(stage -> send(through, stage, List.of(), session));
        }
    }

    private void send(Pipeline through, int stage, List<ExpertId> experts, long finished) {
        long engine = Objects.requireNonNull(last).pipeline();
        streams.offer(
                through.node(stage), new ExpertFrame.ExpertWish(engine, through.epoch(), stage, experts, finished));
    }
}
