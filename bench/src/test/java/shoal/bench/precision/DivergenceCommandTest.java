package shoal.bench.precision;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

class DivergenceCommandTest {
    @Test
    void divergenceIsThatOfTheDistributions() {
        assertEquals(
                0.5 * Math.log(0.5 / 0.25) + 0.5 * Math.log(0.5 / 0.75),
                TextReading.divergence(new float[] {7, 7}, new float[] {0, (float) Math.log(3)}),
                1e-7);
    }

    @Test
    void onlyARoundedCacheDivergesFromTheSameModel(@TempDir Path folder) throws Exception {
        Path model = Path.of(
                System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf");
        Path text = Files.writeString(
                folder.resolve("text"), "Once upon a time, a little girl lived near a river. ".repeat(30));
        Path file = folder.resolve("report.json");
        assertEquals(
                0,
                new CommandLine(new DivergenceCommand())
                        .execute(
                                "--model=" + model,
                                "--reference=" + model,
                                "--text=" + text,
                                "--context=200",
                                "--scored=70",
                                "--cache-types=int8,f32",
                                "--report=" + file));
        JsonNode rows = JsonMapper.shared().readTree(Files.readString(file)).get("rows");
        double rounded = rows.at("/0/KL divergence, millinats").asDouble();
        assertTrue(rounded > 0 && rounded < 5, rows::toString);
        assertEquals(-100, rows.at("/1/growth %").asDouble());
    }
}
