package shoal.verticles.cli.files;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.codec.base.ModelName;
import shoal.codec.metainfo.Metainfo;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelList;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.machine.LastCopies;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.ModelApiClient;
import shoal.verticles.cli.machine.SavedChats;
import shoal.verticles.environment.Environment;
import shoal.verticles.membership.CacheOwners;
import shoal.verticles.membership.SwarmStore;
import shoal.verticles.order.Order;
import shoal.verticles.prefix.PrefixStore;
import shoal.verticles.store.OfflineStoreListing;
import shoal.verticles.store.PartialHttpDownload;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Deletes the swarm's models, and files of a store. */
@Command(
        name = "rm",
        description =
                "Delete models on all machines, or files from a store. What Shoal did not write is only forgotten.",
        mixinStandardHelpOptions = true)
public final class RmCommand implements Callable<Integer> {
    @Parameters(
            arity = "1..*",
            paramLabel = "FILES",
            description =
                    "Names from shoal list or shoal ls, or the first digits of hashes. A file that is pinned or in use stays.")
    @SuppressWarnings("NullAway.Init")
    private List<String> files;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private StoreOptions store;

    @Option(names = "--json", description = "Print one JSON line for each file.")
    private boolean json;

    @Option(names = "--sources", description = "Free only the safetensors that a model was converted from.")
    private boolean sourcesOnly;

    private final Environment environment;

    RmCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        MachineStore machine = store.machine().orElse(null);
        for (String file : files) {
            var chats = new SavedChats(environment);
            if (chats.has(file) && !sourcesOnly && (machine == null || !isListed(file, machine))) {
                chats.delete(file);
                if (machine != null) {
                    clearOwnCaches(machine);
                }
                environment.println(
                        json
                                ? JsonMapper.shared().writeValueAsString(Map.of("name", file))
                                : ErrorLine.printable("the saved chat " + file + " is removed"));
                continue;
            }
            if (machine != null && meansModel(file, machine)) {
                ModelApiClient swarm = ModelApiClient.of(environment, machine);
                if (!(swarm.named(file).orElse(null) instanceof JsonNode model)) {
                    throw swarm.unknown(file);
                }
                removeModel(swarm, model);
                continue;
            }
            if (sourcesOnly) {
                throw new IOException("the swarm has no model " + file + "; shoal list shows what it has.");
            }
            OfflineStoreListing catalog = store.catalogOf(file);
            PartialHttpDownload.Left left = catalog.findFromWeb(file);
            if (left != null) {
                catalog.remove(left);
                tell(left.name(), "address_hash", left.hash(), left.heldBytes(), null);
                continue;
            }
            OfflineStoreListing.Item item = catalog.find(file);
            LastCopies.requireOtherThan(environment, catalog, item);
            catalog.remove(item);
            boolean stays = Files.exists(item.path());
            Metainfo metainfo = item.metainfo();
            tell(
                    metainfo.name(),
                    "info_hash",
                    metainfo.infoHash().toHex(),
                    stays ? 0 : item.heldBytes(),
                    stays ? item.path() : null);
        }
        return CommandLine.ExitCode.OK;
    }

    /** Only the running machine knows of a pull. A file of the store is meant unless the list has that very name. */
    private boolean meansModel(String typed, MachineStore machine) throws IOException {
        boolean isListed = isListed(typed, machine);
        return isListed && (machine.isRunning() || sourcesOnly)
                || (isListed || machine.isRunning()) && !store.has(typed);
    }

    private static boolean isListed(String typed, MachineStore machine) throws IOException {
        ModelList list = machine.book().models().list();
        return Stream.of(typed, new ModelName(typed).shown())
                .anyMatch(name -> list.find(name).filter(ModelEntry::isListed).isPresent());
    }

    /** Nothing tells which of the account's caches are a chat's. Without Shoal, the other machines hear of it at its next start. */
    private static void clearOwnCaches(MachineStore machine) throws IOException {
        if (machine.isRunning()) {
            machine.give(new Order.ClearCaches(""));
        } else {
            machine.book().clearings().clear(CacheOwners.COMMON);
            PrefixStore.deleteCommon(new SwarmStore(machine.path()).caches());
        }
    }

    private void removeModel(ModelApiClient swarm, JsonNode model) throws IOException, InterruptedException {
        String name = model.path("name").asString();
        swarm.delete(name, sourcesOnly);
        List<String> off = model.path("disks")
                .valueStream()
                .filter(disk -> !disk.path("online").asBoolean(true))
                .map(disk -> disk.path("machine").asString())
                .toList();
        environment.println(
                json
                        ? JsonMapper.shared()
                                .writeValueAsString(
                                        new TreeMap<>(Map.of("name", name, "sources_only", sourcesOnly, "off", off)))
                        : ErrorLine.printable((sourcesOnly ? "the safetensors of " + name + " are" : name + " is")
                                + " removed"
                                + (off.isEmpty()
                                        ? ""
                                        : "; from " + String.join(" and ", off) + " at the next start there")));
        if (!json
                && !sourcesOnly
                && !model.path("source").asString("").matches("(?i)[^/]*\\.gguf")
                && model.path("disks")
                        .valueStream()
                        .anyMatch(disk -> disk.path("bytes").asLong(0) > 0)) {
            Terminal.noteWrapped(
                    environment,
                    "Other programs share the hub's cache. A download stays there if one of them has left a trace of using it.");
        }
    }

    /** @param elsewhere where a file lies that was only forgotten */
    private void tell(String name, String hashKey, String hash, long freed, @Nullable Path elsewhere) {
        if (json) {
            var line = new LinkedHashMap<String, Object>();
            line.put("name", name);
            line.put(hashKey, hash);
            line.put("freed", freed);
            environment.println(JsonMapper.shared().writeValueAsString(line));
        } else if (elsewhere != null) {
            environment.println(name + ": forgotten; it lies at " + elsewhere);
        } else {
            environment.out().printf(Locale.ROOT, "%s: %,d bytes freed%n", name, freed);
        }
    }
}
