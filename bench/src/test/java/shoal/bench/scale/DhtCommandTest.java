package shoal.bench.scale;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

class DhtCommandTest {
    @Test
    void aTinyNetworkReachesTheAims() throws Exception {
        JsonNode report = measure("--nodes 60 --lookups 30 --minutes 1 --parts churn,liars");
        assertEquals(3, report.get("ratios").size());
        report.get("ratios").forEach(ratio -> assertTrue(ratio.get("value").asDouble() >= 1, ratio.toString()));
    }

    @Test
    @Tag("deep")
    @Tag("benches")
    void realProcessesMeetInEveryRound() throws Exception {
        assertEquals(5, measure("--processes 3 --parts processes").get("rows").size());
    }

    private static JsonNode measure(String arguments) throws Exception {
        DhtCommand command = CommandLine.populateCommand(new DhtCommand(), arguments.split(" "));
        return JsonMapper.shared().readTree(command.measure().toJson());
    }
}
