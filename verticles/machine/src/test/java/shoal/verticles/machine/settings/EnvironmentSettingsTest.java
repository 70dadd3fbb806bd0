package shoal.verticles.machine.settings;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.StringJoiner;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.config.Variable;
import shoal.verticles.environment.Environment;

class EnvironmentSettingsTest {
    @TempDir
    Path directory;

    @Test
    void shoalsVariablesWinOverSettingsAndThoseOverOllamas() throws IOException {
        var variables = new EnvironmentSettings(Map.of(
                "SHOAL_MEMORY", "3G",
                "OLLAMA_KEEP_ALIVE", "24h",
                "OLLAMA_CONTEXT_LENGTH", "2048",
                "OLLAMA_KV_CACHE_TYPE", "q4_0",
                "OLLAMA_HOST", "0.0.0.0"));
        Files.writeString(
                directory.resolve("settings.json"),
                "{\"compute\": {\"memoryBytes\": \"1G\", \"contextLength\": \"8k\"}}");
        SavedSettings saved = SavedSettings.read(directory);
        ProfileReader reader = MachineSettings.defaults(Environment.ofProcess());
        variables.applyAround(saved, reader);
        Profile profile = reader.read();

        assertEquals(3L << 30, profile.compute().memoryBytes());
        assertEquals(86_400, profile.api().keepAliveSeconds());
        assertEquals(Map.of("compute.contextLength", "8192"), SettingScope.forCharter(reader));
        assertTrue(profile.api().isLoopback());
        assertEquals(
                List.of(
                        "Taken from Ollama's variables: OLLAMA_KEEP_ALIVE=24h",
                        "Not used: OLLAMA_CONTEXT_LENGTH (see compute.contextLength), OLLAMA_HOST (see api.host and api.port),"
                                + " OLLAMA_KV_CACHE_TYPE (see compute.cache). Shoal's settings: shoal config"),
                variables.notes(saved, true));
    }

    @Test
    void aServiceGetsNoSecretAndNothingThatIsNotShoals() {
        var variables = new EnvironmentSettings(Map.of(
                "HF_HOME",
                "/mnt/big",
                "HF_TOKEN_PATH",
                "/mnt/token",
                "https_proxy",
                "http://proxy:3128",
                "HTTP_PROXY",
                "ann:secret@proxy:3128",
                "HF_TOKEN",
                "hf_secret",
                "OTEL_EXPORTER_OTLP_HEADERS",
                "Authorization=secret",
                "OLLAMA_API_KEY",
                "secret",
                "HF_API_TOKEN",
                "secret",
                "EDITOR",
                "vi"));
        assertEquals(
                Set.of("HF_HOME", "HF_TOKEN_PATH", "https_proxy"),
                variables.forService().keySet());
        assertEquals(List.of("HF_TOKEN", "HTTP_PROXY", "OTEL_EXPORTER_OTLP_HEADERS"), variables.secrets());
        assertFalse(variables.ofDownloads().toString().contains("secret"));
    }

    @Test
    void settingsThatAFailedStartHasTakenInAreStillTheMachines() throws IOException {
        Files.writeString(directory.resolve("settings.json"), "{}");
        SavedSettings.adopt(directory, directory.resolve("join"));
        assertEquals(directory.resolve("join"), SavedSettings.whileAlone(directory));
        SavedSettings.adopt(directory, directory.resolve("up"));
        assertEquals(directory.resolve("up"), SavedSettings.whileAlone(directory));
    }

    @Test
    void theManualHasTheTableOfVariables() throws IOException {
        var rows = new LinkedHashMap<String, StringJoiner>();
        for (Variable each : Variable.values()) {
            String name = each.name().replaceFirst("_$", "_ANY");
            boolean isKept =
                    !new EnvironmentSettings(Map.of(name, "1")).forService().isEmpty();
            rows.computeIfAbsent(
                            " | " + each.meaning() + " | " + (isKept ? "yes" : "no") + " |\n",
                            rest -> new StringJoiner(", ", "| ", rest))
                    .add("`" + name.replace("_ANY", "_…") + "`");
        }
        String table = rows.values().stream().map(Object::toString).collect(Collectors.joining("", "---|\n", "\n"));
        Path manual = Path.of(System.getProperty("shoal.repository"), "docs/operate/CONFIG.md");
        assertTrue(Files.readString(manual).contains(table), "CONFIG.md must have these rows:\n" + table);
    }
}
