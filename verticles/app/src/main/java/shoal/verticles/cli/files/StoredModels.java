package shoal.verticles.cli.files;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.verticles.config.DefaultStore;
import shoal.verticles.store.OfflineStoreListing;

/** The files of the default store and of the stores directly below it, as commands that take a model see them. */
record StoredModels(Path root, Path machineRoot) {
    static StoredModels of(Map<String, String> variables) {
        DefaultStore store = DefaultStore.of(variables);
        return new StoredModels(store.root(), store.machineRoot());
    }

    List<OfflineStoreListing.Item> items() throws IOException {
        var items = new ArrayList<OfflineStoreListing.Item>();
        if (Files.isDirectory(root)) {
            OfflineStoreListing top = catalog(root);
            items.addAll(top.items());
            for (Path below : top.storesBelow()) {
                items.addAll(catalog(below).items());
            }
        }
        return items;
    }

    /** Also what the nodes of {@code up} and {@code join} hold. */
    List<OfflineStoreListing.Item> itemsWithSwarms() throws IOException {
        var items = new ArrayList<>(items());
        for (Path node : swarmStores()) {
            items.addAll(catalog(node).items());
        }
        return items;
    }

    /** Returns the stores of the nodes that {@code up} and {@code join} run. */
    List<Path> swarmStores() {
        return Stream.concat(
                        Stream.of(machineRoot).filter(own -> Files.exists(own.resolve("swarm.json"))),
                        Stream.of("up", "join").map(machineRoot::resolve))
                .map(swarm -> swarm.resolve("node"))
                .filter(Files::isDirectory)
                .toList();
    }

    /** The store to download into: the default one, or one below it while a node has that open. */
    Path writable() throws IOException {
        return Files.isDirectory(root) && !catalog(root).openIn().isEmpty() ? root.resolve("fetched") : root;
    }

    /** The file that a name or the first digits of a hash mean; null if there is none. */
    @Nullable Path find(String name) throws IOException {
        List<OfflineStoreListing.Item> named =
                items().stream().filter(item -> item.isCalled(name)).toList();
        List<OfflineStoreListing.Item> whole =
                named.stream().filter(OfflineStoreListing.Item::isWhole).toList();
        if (named.isEmpty()) {
            return null;
        }
        if (whole.isEmpty()) {
            throw new IOException(
                    "only a part of " + name + " is in " + root + ". Give its magnet link to fetch the rest.");
        }
        List<String> hashes = whole.stream()
                .map(item -> item.metainfo().piecesRoot().toHex())
                .distinct()
                .toList();
        if (hashes.size() > 1) {
            throw new IOException("'" + name + "' means " + hashes.size() + " files in " + root
                    + ". Name one by its hash: " + String.join(", ", hashes));
        }
        return whole.getFirst().path();
    }

    private static OfflineStoreListing catalog(Path store) throws IOException {
        return OfflineStoreListing.open(store, store.resolve("shards"));
    }
}
