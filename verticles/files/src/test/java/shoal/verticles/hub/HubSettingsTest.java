package shoal.verticles.hub;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.MalformedException;

class HubSettingsTest {
    @Test
    void eachVariableOverridesThoseBeforeIt() {
        var environment = new HashMap<String, String>();
        for (List<String> step : List.of(
                List.of("HOME", "/u", "/u/.cache/huggingface/hub"),
                List.of("XDG_CACHE_HOME", "/x", "/x/huggingface/hub"),
                List.of("HF_HOME", "~/hf", "/u/hf/hub"),
                List.of("HUGGINGFACE_HUB_CACHE", "$HOME/old", "/u/old"),
                List.of("HF_HUB_CACHE", "${HOME}/$UNSET", "/u/$UNSET"))) {
            environment.put(step.get(0), step.get(1));
            assertEquals(Path.of(step.get(2)).toAbsolutePath(), new HubSettings(environment).hubCache());
        }
    }

    @Test
    void findsTheTokenAndNeverShowsIt(@TempDir Path home) throws IOException {
        var environment = new HashMap<>(Map.of("HF_HOME", home.toString(), "HF_TOKEN", ""));
        var settings = new HubSettings(environment);
        assertEquals("", settings.token());
        Files.writeString(home.resolve("token"), "\uFEFFhf_file\r\n");
        assertEquals("hf_file", settings.token());
        environment.put("HF_TOKEN", "hf_variable");
        assertEquals("hf_variable", settings.token());
        environment.put("HF_TOKEN", "hf_one\nhf_two");
        assertFalse(assertThrows(MalformedException.class, settings::token)
                .toString()
                .contains("hf_"));
        environment.put("HF_HUB_DISABLE_IMPLICIT_TOKEN", "Yes");
        assertEquals("", settings.token());
    }
}
