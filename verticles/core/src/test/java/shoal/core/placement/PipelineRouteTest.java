package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static shoal.core.serving.PlainSurroundings.id;

import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.core.serving.Pipeline;
import shoal.core.serving.PlainSurroundings;

final class PipelineRouteTest {
    @Test
    void aLogLineNamesEachStagesLayersAndNode() {
        var way = new PipelineRoute(
                new Epoch(7),
                List.of(new LayerRange(0, 1), new LayerRange(2, 4), new LayerRange(5, 5)),
                List.of(id(1), id(2), id(1)));
        String stages = "0-1@%1$s, 2-4@%2$s, 5-5@%1$s".formatted(id(1).toShortHex(), id(2).toShortHex());
        assertEquals(stages + ", epoch 7", way.toString());
        assertEquals("0-1, 5-5", way.layersOf(id(1)));

        Pipeline pipeline = new PlainSurroundings().pipeline(way);
        assertEquals("epoch 7: " + stages, pipeline.toString());
    }
}
