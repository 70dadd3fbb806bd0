package shoal.verticles.bus;

import java.util.Map;
import org.jspecify.annotations.Nullable;

/** The messages within a process about the prediction of experts. */
public interface ExpertPredictorQuery {
    /** A prompt, perhaps typed only in part, whose experts are to be prefetched. */
    record AnnouncePrompt(String text) {}

    /** @param trainClusters null to look only; 0 to train as many clusters as the requests allow */
    record AskExpertPredictor(@Nullable Integer trainClusters) {}

    /** With keys as in JSON. */
    record ExpertPredictorReport(Map<String, Object> report) {}
}
