package shoal.core.placement;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import shoal.codec.base.NodeId;

/**
 * All pipelines under a load.
 *
 * @param pipelines the primary first
 * @param tokensPerSecond of all answers together
 * @param isRunning whether the layers lie so already
 */
public record LoadForecast(Demand demand, List<PipelineRoute> pipelines, double tokensPerSecond, boolean isRunning) {
    /** As a JSON-like map. @param names how machines are called */
    public Map<String, Object> report(Function<NodeId, String> names) {
        var report = new LinkedHashMap<String, Object>();
        report.put("requests", demand.requests());
        report.put("prompt_tokens_per_token", demand.promptTokens());
        report.put("tokens_per_second", tokensPerSecond);
        report.put("running", isRunning);
        report.put(
                "pipelines",
                pipelines.stream()
                        .map(way -> Holding.stagesOf(way).stream()
                                .map(stage -> Map.of(
                                        "node", names.apply(stage.node()),
                                        "layers",
                                                List.of(
                                                        stage.layers().first(),
                                                        stage.layers().last())))
                                .toList())
                        .toList());
        return report;
    }
}
