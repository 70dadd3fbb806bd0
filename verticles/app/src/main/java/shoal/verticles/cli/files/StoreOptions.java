package shoal.verticles.cli.files;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.config.DefaultStore;
import shoal.verticles.config.Profile;
import shoal.verticles.environment.Environment;
import shoal.verticles.store.OfflineStoreListing;

/** Which store a command looks at: the one that a profile names, or a directory. */
final class StoreOptions {
    @Option(names = "--config", paramLabel = "FILE", description = "The profile that names the store.")
    private @Nullable Path config;

    @Option(
            names = "--store",
            paramLabel = "DIR",
            description = "store.directory: the store itself; else what the profile says, or " + DefaultStore.HELP)
    private @Nullable Path directory;

    private final Environment environment;

    StoreOptions(Environment environment) {
        this.environment = environment;
    }

    /** Whether no store is named and the default one has not been made yet. */
    boolean isAbsent() {
        StoredModels usual = StoredModels.of(environment.variables());
        return isDefault() && !Files.exists(usual.root()) && usual.swarmStores().isEmpty();
    }

    private boolean isDefault() {
        return config == null && directory == null;
    }

    /** The store, and those of the {@code up} and {@code join} in it. */
    List<OfflineStoreListing> catalogs() throws IOException {
        StoredModels usual = StoredModels.of(environment.variables());
        boolean hasOnlySwarms = isDefault() && !Files.exists(usual.root()) && !isAbsent();
        OfflineStoreListing top = hasOnlySwarms ? OfflineStoreListing.absent(usual.root()) : catalog();
        var all = new ArrayList<>(List.of(top));
        for (Path node : (isDefault() ? usual : new StoredModels(top.root(), top.root())).swarmStores()) {
            all.add(OfflineStoreListing.open(node, node.resolve("shards")));
        }
        return all;
    }

    /** The first of {@link #catalogs} that has such a file; the store itself if none has. */
    OfflineStoreListing catalogOf(String file) throws IOException {
        List<OfflineStoreListing> all = catalogs();
        for (OfflineStoreListing each : all) {
            if (has(each, file)) {
                return each;
            }
        }
        return all.getFirst();
    }

    boolean has(String file) throws IOException {
        return has(catalogOf(file), file);
    }

    private static boolean has(OfflineStoreListing catalog, String file) throws IOException {
        return catalog.findFromWeb(file) != null || catalog.items().stream().anyMatch(item -> item.isCalled(file));
    }

    Optional<MachineStore> machine() throws IOException {
        return config != null
                ? Optional.empty()
                : MachineStore.find(environment, directory, MachineStore.OWNER, MachineStore.MEMBER);
    }

    private OfflineStoreListing catalog() throws IOException {
        var reader = environment.profileReader();
        if (config != null) {
            reader.file(config);
        }
        if (directory != null) {
            reader.storeDirectory(directory);
        } else if (config == null) {
            reader.storeDirectory(environment.defaultStore().root());
        }
        Profile profile = reader.read();
        return OfflineStoreListing.open(
                profile.store().directoryPath(), profile.store().shardsPath());
    }
}
