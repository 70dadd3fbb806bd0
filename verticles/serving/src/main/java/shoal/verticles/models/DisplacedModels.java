package shoal.verticles.models;

import java.io.IOException;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import shoal.codec.base.Hash256;
import shoal.codec.wire.FileEntry;
import shoal.core.models.CopyPlan;
import shoal.core.models.DiskReport;
import shoal.core.models.DiskSurvey;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.core.models.ModelList;
import shoal.verticles.membership.ModelListRecord;

/**
 * The members delete a model whose name is given to other weights. If it came from a user's file that is gone, theirs are its last
 * copies, so it stays under another name. So does one that the user has changed. Refusing the new one instead would break the scripts that replace a model.
 */
public final class DisplacedModels {
    private DisplacedModels() {}

    /** Whether this model came from a user's file, and no other name has its weights. */
    public static boolean hasNoOtherName(ModelList list, ModelEntry old) {
        return old.isListed()
                && old.files() instanceof ModelFiles files
                && old.source().matches("(?i)[^/]*\\.gguf")
                && !CopyPlan.hasOrigin(files)
                && CopyPlan.entriesWith(list, files.root()).count() == 1;
    }

    /** The same model under a free name. */
    public static ModelEntry renamed(ModelList list, ModelEntry old, ModelFiles files, long nowMillis) {
        String name = Stream.iterate(1, number -> number + 1)
                .map(number ->
                        old.name().replaceFirst("(?i)(\\.gguf)?$", "-earlier" + (number > 1 ? number : "") + "$1"))
                .filter(free -> list.find(free).filter(ModelEntry::isListed).isEmpty())
                .findFirst()
                .orElseThrow();
        return ModelEntry.of(name, list.stampFor(name, nowMillis), old.source(), old.preset(), files);
    }

    /** For the user, who gives the old name away. */
    public static String note(ModelEntry old, ModelEntry kept) {
        return note(old, kept, "a member may have its last copy");
    }

    private static String note(ModelEntry old, ModelEntry kept, String reason) {
        return "the earlier " + old.name() + " stays as " + kept.name() + ", since " + reason
                + ". To delete it: shoal rm " + kept.name();
    }

    /** For a model whose own system prompt, parameters or adapter the next one of its name does not get. It blocks. */
    static void keepChanged(ModelsContext host, ModelEntry old, Consumer<String> notes) throws IOException {
        ModelListRecord book = host.book().models();
        ModelEntry kept = renamed(book.list(), old, Objects.requireNonNull(old.files()), book.stampFor(old.name()));
        book.put(kept);
        notes.accept(note(old, kept, "it has its own system prompt, parameters or adapter"));
    }

    /** Call it before these weights get the name. It blocks. @param survey is asked only if it decides */
    static void keep(
            ModelsContext host, String name, Hash256 weights, Supplier<DiskSurvey> survey, Consumer<String> notes)
            throws IOException {
        ModelListRecord book = host.book().models();
        if (book.list().find(name).orElse(null) instanceof ModelEntry old
                && old.files() instanceof ModelFiles files
                && !files.root().equals(weights)
                && hasNoOtherName(book.list(), old)
                && hasOnlyCopies(survey.get(), files)) {
            ModelEntry kept = renamed(book.list(), old, files, book.stampFor(name));
            book.put(kept);
            notes.accept(note(old, kept));
        }
    }

    /** A model that is described again keeps a projector whose file is gone from here, as long as a member has it. It blocks. */
    static ModelFiles withLastProjector(ModelsContext host, ModelFiles earlier, ModelFiles now) {
        boolean stays = now.projector() == null
                && now.root().equals(earlier.root())
                && earlier.projector() instanceof FileEntry projector
                && !host.disk().hasOriginal(projector.piecesRoot())
                && DiskReport.cover(
                        host.bus().await(host.bus().clusterState(false)).survey(host.list()).machines().stream()
                                .filter(seen ->
                                        !seen.member().id().equals(host.book().machine()))
                                .map(DiskSurvey.Seen::report)
                                .toList(),
                        projector.piecesRoot());
        return stays
                ? new ModelFiles(
                        now.weights(),
                        earlier.projector(),
                        earlier.facts(),
                        now.origins(),
                        now.shares(),
                        now.overlays())
                : now;
    }

    /** An original on a machine that is off may never return. */
    private static boolean hasOnlyCopies(DiskSurvey survey, ModelFiles files) {
        return survey.isWhole(CopyPlan.weightsOf(files), _ -> true)
                && survey.machines().stream()
                        .filter(DiskSurvey.Seen::isOn)
                        .flatMap(seen -> seen.report().of(files.root()).stream())
                        .noneMatch(held -> held.pieces().isFull() && held.linkedBytes() > 0);
    }
}
