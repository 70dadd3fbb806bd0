package shoal.verticles.cli.machine;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ModelName;
import shoal.core.member.Member;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.verticles.hub.ModelPreview;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.ModelListRecord;
import shoal.verticles.order.Order;
import shoal.verticles.store.OfflineStoreListing;

/** A model of {@code shoal list}, for a command that opens the file itself, such as {@code plan}, {@code inspect} or {@code generate}. */
public record ListedModel(MachineStore machine, ModelEntry entry, ModelFiles files) {
    /** Null if the machine's swarm has no model of that name. */
    public static @Nullable ListedModel find(MachineStore machine, String typed) {
        ModelListRecord book = machine.book().models();
        return new ModelName(typed)
                                        .amongFiles(book.all())
                                        .flatMap(model -> book.list().find(model.name()))
                                        .orElse(null)
                                instanceof ModelEntry entry
                        && entry.files() instanceof ModelFiles files
                ? new ListedModel(machine, entry, files)
                : null;
    }

    /** The file, or the first of its parts, if all of it is on this machine. */
    public Optional<Path> wholeFile() throws IOException {
        Path node = LocalSwarmRecords.files(machine.path());
        List<OfflineStoreListing.Item> items = Files.isDirectory(node)
                ? OfflineStoreListing.open(node, node.resolve("shards")).items()
                : List.of();
        // The store knows a set only by its parts, which are linked under the joined file's name.
        String firstPart = files.weights().name().replaceFirst("\\.gguf$", "") + "-00001-of-";
        return items.stream()
                .filter(item -> item.isWhole() && Files.exists(item.path()))
                .filter(item -> item.metainfo().piecesRoot().equals(files.root())
                        || item.metainfo().name().startsWith(firstPart))
                .map(OfflineStoreListing.Item::path)
                .findFirst();
    }

    /** Its header, which a running machine fetches from the others if it has to. Empty if it is not to be had here. */
    public Optional<ModelPreview> preview() throws IOException {
        return preview(true);
    }

    private Optional<ModelPreview> preview(boolean mayAskAgain) throws IOException {
        Optional<Path> file = wholeFile();
        if (file.isEmpty() && machine.isRunning()) {
            file = Optional.of(machine.give(new Order.Header(entry.name())).path())
                    .filter(path -> !path.isEmpty())
                    .map(Path::of);
        }
        if (file.isEmpty()) {
            return Optional.empty();
        }
        Path shown = Path.of(ModelName.withoutFolders(entry.name()).replaceAll("[:*?\"<>|]", "-"));
        try {
            return Optional.of(new ModelPreview(
                    shown, files.weights().size(), ModelPreview.of(file.get()).header(), false, List.of()));
        } catch (IOException unreadable) {
            // A download that ends meanwhile moves its file.
            if (mayAskAgain && !Files.exists(file.get())) {
                return preview(false);
            }
            throw unreadable;
        }
    }

    public IOException notHere() {
        String keepers = files.keepers().stream()
                .flatMap(id -> machine.book().roster().member(id).stream())
                .filter(member -> !member.id().equals(machine.book().machine()))
                .map(Member::name)
                .collect(Collectors.joining(" and "));
        return new IOException(
                keepers.isEmpty()
                        ? "the file of " + entry.name() + " was changed, moved or deleted. Pull it again."
                        : "the file of " + entry.name() + " is on " + keepers
                                + ". Run this command there; shoal run uses the model from any machine.");
    }
}
