package shoal.verticles.cli.swarm;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.verticles.cli.Checkout;
import shoal.verticles.cli.model.ContextOptions;
import shoal.verticles.hub.ModelPreview;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The bundled mixture has 7.1 MB of experts and 1.6 MB of other weights. */
class MixturePlanTest {
    private static final Path MIXTURE = Checkout.MODEL.resolveSibling("stories-moe-q4_0.gguf");

    @TempDir
    Path folder;

    private JsonNode plan(Path model, double roundTripMillis, String nodes) throws IOException {
        Path file = Files.writeString(
                folder.resolve("nodes.json"),
                ("{'round_trip_ms': " + roundTripMillis + ", 'nodes': [" + nodes + "]}").replace('\'', '"'));
        return JsonMapper.shared()
                .valueToTree(ImaginedSwarm.read(file).plan(ModelPreview.of(model), 1, new ContextOptions()))
                .path("mixture");
    }

    @Test
    void aMixtureThatFitsIsPlacedByLayersAndOneThatDoesNotIsPaged() throws IOException {
        JsonNode together = plan(MIXTURE, 0.2, "{'name': 'a', 'memory': '7M'}, {'name': 'b', 'memory': '7M'}");
        assertEquals("layers", together.path("chosen").asString());
        assertEquals(2, together.at("/layers/nodes").size());
        JsonNode alone = plan(MIXTURE, 0.2, "{'name': 'a', 'memory': '6M'}");
        assertEquals("paged", alone.path("chosen").asString());
        assertEquals(0.5, alone.at("/paged/experts_in_memory").asDouble(), 0.1);
    }

    @Test
    void holdersPayWhereTheyAreNearAndExpertsAreLarge() throws IOException {
        Path large = folder.resolve("large.gguf");
        RandomModel.write(
                new Recipe("large", Recipe.Family.LLAMA, 2, 256, 4, 4, 64, 4096, 1024, 128, 1e6f, 8, 2, 4096, true),
                FileType.Q8_0,
                false,
                1,
                large,
                _ -> {});
        String nodes =
                "{'name': 'a', 'memory': '1G', 'expert_bytes': '14M'}, {'name': 'b', 'memory': '1G', 'hold_experts': 'odd'}, {'name': 'c', 'memory': '1G', 'hold_experts': '0-3'}";
        JsonNode near = plan(large, 0.2, nodes);
        assertEquals("experts", near.path("chosen").asString(), near::toString);
        assertEquals("[\"a\"]", near.at("/experts/nodes").toString());
        assertEquals("1,3,5,7", near.at("/experts/shares/b").asString());
        assertEquals("4", near.at("/experts/shares/a").asString());
        assertEquals("paged", plan(large, 20, nodes).path("chosen").asString());
    }
}
