package shoal.verticles.cli.swarm;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.core.placement.Demand;
import shoal.core.placement.LoadForecast;
import shoal.core.placement.PipelineRoute;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.json.JsonMapper;

class PlanTextTest {
    private static final List<String> NAMES = List.of("desk", "attic", "laptop", "box", "phone");

    private static PipelineRoute way(int... machines) {
        return new PipelineRoute(
                Epoch.FIRST,
                List.of(new LayerRange(0, 9), new LayerRange(10, 11), new LayerRange(12, 23)),
                Stream.of(0, 1, 2).map(stage -> id(machines[stage])).toList());
    }

    private static NodeId id(int number) {
        return new NodeId(Hash256.sha256(new byte[number]));
    }

    @Test
    void underALoadItNamesEveryPipelineAndTheirRateTogether() {
        Map<NodeId, String> names = Map.of(id(0), "desk", id(1), "attic", id(2), "laptop", id(3), "box");
        Map<String, Object> plan = Map.of(
                "model",
                "smol.gguf",
                "layers",
                24,
                "nodes",
                NAMES.stream().map(name -> Map.of("node", name)).toList(),
                "load",
                new LoadForecast(new Demand(18, 4, 300), List.of(way(0, 0, 1), way(2, 3, 3)), 61.7, true)
                        .report(names::get));
        assertEquals(
                """
                smol.gguf has 24 layers. With its present load of 18 requests, it runs best in 2 pipelines, at about 62 tokens a second \
                for all answers together. desk computes layers 0–11 in pipeline 1 attic computes layers 12–23 in pipeline 1 \
                laptop computes layers 0–9 in pipeline 2 box computes layers 10–23 in pipeline 2 phone would not make it faster \
                --sequences 1 plans for one answer.""",
                PlanText.of(Environment.ofProcess(), JsonMapper.shared().valueToTree(plan))
                        .replaceAll("\\s+", " "));
    }
}
