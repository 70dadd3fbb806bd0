package shoal.verticles.machine.settings;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;

class SavedSettingsTest {
    @TempDir
    Path store;

    @Test
    void aFileWithSectionsFromNotepadReadsLikeOneThatShoalWrote() throws IOException {
        Files.writeString(
                store.resolve("settings.json"),
                "{\"compute\": {\"threads\": 3},\r\n \"api.port\": 0}\r\n",
                StandardCharsets.UTF_16);
        var reader = new ProfileReader();
        SavedSettings.read(store).applyTo(reader);
        assertEquals(
                new ProfileReader().set("compute.threads=3").set("api.port=0").read(), reader.read());
    }

    @Test
    void aWrongValueIsNamedWithItsFileAndCanBeTakenOut() throws IOException {
        Files.writeString(store.resolve("settings.json"), "{\"compute.threads\": \"n/a\"}");
        SavedSettings saved = SavedSettings.read(store);
        var reader = new ProfileReader();
        saved.applyTo(reader);
        String message = assertThrows(ProfileException.class, reader::read).getMessage();
        assertTrue(message.startsWith(saved.file() + ": compute.threads is"), message);
        saved.with("compute.threads", null).write();
        assertEquals(Map.of(), SavedSettings.read(store).values());
    }
}
