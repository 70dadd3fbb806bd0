package shoal.bench.scale;

import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;
import picocli.CommandLine;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

final class PlacementCommandTest {
    @Test
    void moreRequestsGetMoreStages() {
        JsonNode rows = JsonMapper.shared()
                .readTree(CommandLine.populateCommand(new PlacementCommand(), "--machines=40")
                        .measure()
                        .toJson())
                .get("rows");
        assertTrue(rows.at("/0/stages").asInt() >= 4 && rows.at("/1/stages").asInt() >= 16, rows::toString);
    }
}
