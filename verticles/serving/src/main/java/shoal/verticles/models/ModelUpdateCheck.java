package shoal.verticles.models;

import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.function.Consumer;
import shoal.codec.base.MalformedException;
import shoal.codec.models.ModelEntry;
import shoal.codec.models.ModelFiles;
import shoal.verticles.config.Variable;
import shoal.verticles.hub.ModelPreview;
import shoal.verticles.hub.ModelResolver;
import shoal.verticles.hub.ResolveListener;
import shoal.verticles.progress.Progress;

/** Asks the hub whether a model's publisher has changed it since it was pulled. It blocks. */
record ModelUpdateCheck(ModelsContext host, Consumer<String> notes) implements ResolveListener {
    /** False also where that cannot be told, which the notes then say. */
    boolean isOutdated(ModelEntry entry) {
        var variables = new HashMap<>(host.variables());
        variables.put(Variable.SHOAL_HUB_REFRESH.name(), "1");
        ModelResolver resolver = ModelResolver.forClients(variables, this);
        if (!(entry.files() instanceof ModelFiles files) || entry.isCopy() || !resolver.isOnHub(entry.name())) {
            return false;
        }
        try {
            ModelPreview now = resolver.preview(entry.name());
            if (now.downloads().isEmpty()) {
                return false;
            }
            if (!now.isConverted() && !files.origins().isEmpty()) {
                List<String> before =
                        files.origins().stream().map(ModelFiles.Origin::sha256).toList();
                return !now.downloads().stream()
                        .map(ModelPreview.Download::sha256)
                        .toList()
                        .equals(before);
            }
            // The list does not say what the file was made of. Only the cache that has it knows.
            if (files.keepers().contains(host.book().machine())) {
                return !now.isHere();
            }
            files.keepers().stream()
                    .flatMap(id -> host.book().roster().member(id).stream())
                    .forEach(keeper -> note("to look for a newer version, pull it on " + keeper.name()));
        } catch (IOException | MalformedException unknown) {
            note("the hub was not asked for a newer version: " + ModelsContext.reason(unknown));
        }
        return false;
    }

    @Override
    public void note(String line) {
        notes.accept(line);
    }

    @Override
    public void progress(Progress now) {}
}
