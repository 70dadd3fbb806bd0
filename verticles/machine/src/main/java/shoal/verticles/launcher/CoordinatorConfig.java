package shoal.verticles.launcher;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Supplier;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.ModelPreset;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.model.ModelOrigin;
import shoal.verticles.machine.settings.TemplateFile;

/**
 * What a coordinator is to serve.
 *
 * @param profile names the model, and has the keys that it is served with
 * @param isDefault whether it takes the streams and envelopes that name no model
 * @param warmsUp false where a request waits already
 * @param generators the swarm's models that generate text
 */
public record CoordinatorConfig(
        Profile profile,
        ModelPreset preset,
        ModelOrigin origin,
        boolean isDefault,
        boolean warmsUp,
        Supplier<List<FileEntry>> generators) {
    ModelPreset withOwnTemplate() throws IOException {
        String file = profile.coordinator().chatTemplate();
        return file == null ? preset : preset.withChatTemplate(TemplateFile.read(Path.of(file)));
    }
}
