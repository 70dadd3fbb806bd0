package shoal.verticles.models;

import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.base.ModelName;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.engine.vision.PictureInput;
import shoal.verticles.config.Variable;
import shoal.verticles.hub.ModelPreview;
import shoal.verticles.hub.ModelResolver;
import shoal.verticles.hub.ResolveListener;
import shoal.verticles.progress.Progress;

/** Asks a model's source whether any of its files has changed since it was pulled. It blocks. */
record ModelUpdateCheck(ModelsContext host, Set<String> origins, Consumer<String> notes) implements ResolveListener {
    /** False also where that cannot be told, which the notes then say. */
    boolean isOutdated(ModelEntry entry, PullTarget asked) {
        var variables = new HashMap<>(host.variables());
        variables.put(Variable.SHOAL_HUB_REFRESH.name(), "1");
        ModelResolver resolver = ModelResolver.forClients(variables, this);
        if (!(entry.files() instanceof ModelFiles files) || entry.isCopy()) {
            return false;
        }
        boolean isOnHub = resolver.isOnHub(entry.name());
        boolean isOfAddress = entry.preset().names().stream().anyMatch(name -> name.matches(".*/.*~\\p{XDigit}{8}"));
        if (isOfAddress && !entry.preset().names().contains(new ModelName(asked.typed()).qualified())) {
            note("to look for a newer version, pull its whole address, with the query");
            return false;
        }
        try {
            return resolver.isElsewhere(asked.typed())
                    ? isOutdatedOnWeb(entry, files, asked)
                    : isOnHub && isOutdatedOnHub(resolver, isOfAddress ? asked.typed() : entry.name(), entry, files);
        } catch (IOException | MalformedException unknown) {
            note((isOnHub ? "the hub" : "the server") + " was not asked for a newer version: "
                    + ModelsContext.reason(unknown));
            return false;
        }
    }

    /**
     * The name with the type that the entry was pulled as, while the hub has that. A name without a type would otherwise come to mean another
     * one when the publisher adds it.
     */
    static String withEarlierType(ModelResolver resolver, String name, ModelEntry entry) {
        if (entry.isCopy()
                || !(entry.files() instanceof ModelFiles files)
                || files.origins().isEmpty()
                || !name.matches("(?:\\w+://)?(?:[^/?#]+/)?[^/:?#]+/[^/:?#]+(?<!\\.gguf)")) {
            return name;
        }
        String type = ModelResolver.typeOf(
                files.origins().getFirst().address().getPath().replaceFirst(".*/\\p{XDigit}{40}/", ""));
        try {
            return type.isEmpty() || resolver.preview(name + ":" + type).isConverted() ? name : name + ":" + type;
        } catch (IOException | MalformedException renamed) {
            return name;
        }
    }

    private boolean isOutdatedOnHub(ModelResolver resolver, String name, ModelEntry entry, ModelFiles files)
            throws IOException {
        ModelPreview now = resolver.preview(withEarlierType(resolver, name, entry));
        if (now.downloads().isEmpty()) {
            return false;
        }
        if (PictureInput.of(now.header()).kind() != null
                && resolver.publishedProjector(name, now.path()) instanceof ModelPreview.Download projector
                && isNew(projector, entry, files)) {
            return true;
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
        return isKeeper(files) && !now.isHere();
    }

    /** That of {@code up --mmproj} is the user's choice. */
    private boolean isNew(ModelPreview.Download projector, ModelEntry entry, ModelFiles files) {
        if (host.disk().sourceOf(entry).orElse(null) instanceof PulledSource source) {
            return !source.projector().equals(PulledSource.versionOf(projector));
        }
        return files.projector() == null
                || entry.state() == ModelEntry.State.PULLED && files.projector().size() != projector.size();
    }

    private boolean isOutdatedOnWeb(ModelEntry entry, ModelFiles files, PullTarget asked) throws IOException {
        List<PulledSource.Version> now =
                WebSource.of(asked, host.variables(), origins).versions();
        List<PulledSource.Version> before =
                host.disk().sourceOf(entry).map(PulledSource::versions).orElse(List.of());
        if (before.size() != now.size()) {
            if (now.size() == 1
                    && now.getFirst()
                                    .differsFrom(new PulledSource.Version(
                                            "", "", files.weights().size()))
                            != null) {
                return true;
            }
            return isKeeper(files); // An earlier version has noted nothing, so only a download tells.
        }
        List<@Nullable Boolean> changes = IntStream.range(0, now.size())
                .mapToObj(part -> now.get(part).differsFrom(before.get(part)))
                .toList();
        if (!changes.contains(true) && changes.contains(null)) {
            note("the server does not tell whether it has a newer version. To download it again: shoal rm "
                    + entry.name());
        }
        return changes.contains(true);
    }

    /** Else the notes say where the question can be answered. */
    private boolean isKeeper(ModelFiles files) {
        if (files.keepers().contains(host.book().machine())) {
            return true;
        }
        files.keepers().stream()
                .flatMap(id -> host.book().roster().member(id).stream())
                .forEach(keeper -> note("to look for a newer version, pull it on " + keeper.name()));
        return false;
    }

    @Override
    public void note(String line) {
        notes.accept(line);
    }

    @Override
    public void progress(Progress now) {}
}
