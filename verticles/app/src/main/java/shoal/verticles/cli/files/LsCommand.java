package shoal.verticles.cli.files;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.JsonOption;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.ExternalModel;
import shoal.verticles.hub.ExternalModelScanner;
import shoal.verticles.store.OfflineStoreListing;
import shoal.verticles.store.PartialHttpDownload;
import tools.jackson.databind.json.JsonMapper;

/** Lists the files of a store. */
@Command(
        name = "ls",
        description = "List what a store holds: how much of each file, whether it is pinned, and what uses it.",
        mixinStandardHelpOptions = true)
public final class LsCommand implements Callable<Integer> {
    @Mixin
    @SuppressWarnings("NullAway.Init")
    private StoreOptions store;

    @Mixin
    private final JsonOption jsonOption = new JsonOption();

    @Option(
            names = "--all",
            description = "Also list the models of Hugging Face's cache, Ollama, LM Studio and llama.cpp.")
    private boolean withOthers;

    private final Environment environment;

    LsCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        List<ExternalModel> others =
                withOthers ? new ExternalModelScanner(environment.variables()).models() : List.of();
        List<OfflineStoreListing> catalogs = store.isAbsent()
                ? List.of(OfflineStoreListing.absent(
                        StoredModels.of(environment.variables()).root()))
                : store.catalogs();
        // A checkout has no store in most folders, and its swarm's then stands for all.
        OfflineStoreListing catalog = catalogs.stream()
                .filter(each -> Files.exists(each.root()))
                .findFirst()
                .orElse(catalogs.getFirst());
        var items = new ArrayList<OfflineStoreListing.Item>();
        var fromWeb = new ArrayList<PartialHttpDownload.Left>();
        for (OfflineStoreListing each : catalogs) {
            items.addAll(each.items());
            fromWeb.addAll(each.fromWeb());
        }
        long own = items.stream()
                        .filter(item -> !item.elsewhere())
                        .mapToLong(OfflineStoreListing.Item::heldBytes)
                        .sum()
                + fromWeb.stream()
                        .mapToLong(PartialHttpDownload.Left::heldBytes)
                        .sum();
        if (jsonOption.isJson()) {
            var all = new LinkedHashMap<String, Object>();
            all.put("store", catalog.root().toString());
            all.put("open_in", catalog.openIn().isEmpty() ? null : catalog.openIn());
            all.put("bytes", own);
            all.put("files", items.stream().map(LsCommand::described).toList());
            all.put("from_web", fromWeb.stream().map(LsCommand::described).toList());
            if (withOthers) {
                all.put(
                        "other_programs",
                        others.stream().map(LsCommand::described).toList());
            }
            environment.println(JsonMapper.shared().writeValueAsString(all));
            return CommandLine.ExitCode.OK;
        }
        if (TerminalSize.isTerminal(environment)) {
            environment.println(StoreText.of(items, fromWeb, own, catalog.root(), TerminalSize.now(environment)));
        } else {
            printForScripts(items, fromWeb, own, catalog);
        }
        boolean isOfMachine = Files.exists(catalog.root().resolve("swarm.json")); // Then those below are its roles'.
        for (Path below : isOfMachine ? List.<Path>of() : catalog.storesBelow()) {
            Terminal.printWrapped(environment, "another store lies below: shoal ls --store " + below);
        }
        if (withOthers && TerminalSize.isTerminal(environment)) {
            environment.println("\n" + StoreText.ofOthers(others, TerminalSize.now(environment)));
        } else if (withOthers) {
            print(others);
        }
        return CommandLine.ExitCode.OK;
    }

    private void printForScripts(
            List<OfflineStoreListing.Item> items,
            List<PartialHttpDownload.Left> fromWeb,
            long own,
            OfflineStoreListing catalog) {
        for (OfflineStoreListing.Item item : items) {
            environment
                    .out()
                    .printf(
                            Locale.ROOT,
                            "%-40s %15s  %s  %s%s%s%n",
                            item.metainfo().name(),
                            item.isWhole()
                                    ? String.format(Locale.ROOT, "%,d", item.heldBytes())
                                    : String.format(
                                            Locale.ROOT,
                                            "%,d of %,d",
                                            item.heldBytes(),
                                            item.metainfo().length()),
                            item.metainfo().infoHash().toHex().substring(0, 16),
                            item.pinned() ? "pinned " : "",
                            item.elsewhere() ? "at " + item.path() + " " : "",
                            item.users().isEmpty() ? "" : "used for " + String.join(", ", item.users()));
        }
        for (PartialHttpDownload.Left left : fromWeb) {
            environment
                    .out()
                    .printf(
                            Locale.ROOT,
                            "%-40s %15s  %s  from %s%n",
                            left.name(),
                            left.size() < 0
                                    ? String.format(Locale.ROOT, "%,d of ?", left.heldBytes())
                                    : String.format(Locale.ROOT, "%,d of %,d", left.heldBytes(), left.size()),
                            left.hash().substring(0, 16),
                            left.address());
        }
        long linked = items.stream()
                .filter(OfflineStoreListing.Item::elsewhere)
                .mapToLong(OfflineStoreListing.Item::heldBytes)
                .sum();
        environment
                .out()
                .printf(
                        Locale.ROOT,
                        "%d %s, %s%,d bytes in %s%s%n",
                        items.size() + fromWeb.size(),
                        items.size() + fromWeb.size() == 1 ? "file" : "files",
                        linked == 0 ? "" : String.format(Locale.ROOT, "%,d bytes in other folders and ", linked),
                        own,
                        catalog.root(),
                        catalog.openIn().isEmpty() ? "" : ", open in " + catalog.openIn());
    }

    private void print(List<ExternalModel> models) {
        environment.out().println();
        for (ExternalModel model : models) {
            environment
                    .out()
                    .printf(
                            Locale.ROOT,
                            "%-12s %,15d  %s%s%n",
                            model.program(),
                            model.size(),
                            ErrorLine.printable(model.name()),
                            model.projector() == null ? "" : "  (with a projector)");
        }
        environment.println(models.size() + " in other programs' folders");
    }

    private static Map<String, Object> described(ExternalModel model) {
        var file = new LinkedHashMap<String, Object>();
        file.put("name", model.name());
        file.put("program", model.program());
        file.put("path", model.path().toString());
        file.put("size", model.size());
        file.put(
                "projector",
                model.projector() == null ? null : model.projector().toString());
        return file;
    }

    private static Map<String, Object> described(PartialHttpDownload.Left left) {
        var file = new LinkedHashMap<String, Object>();
        file.put("name", left.name());
        file.put("path", left.path().toString());
        file.put("size", left.size() < 0 ? null : left.size());
        file.put("held", left.heldBytes());
        file.put("address", left.address());
        file.put("address_hash", left.hash());
        return file;
    }

    private static Map<String, Object> described(OfflineStoreListing.Item item) {
        var file = new LinkedHashMap<String, Object>();
        file.put("name", item.metainfo().name());
        file.put("path", item.path().toString());
        file.put("size", item.metainfo().length());
        file.put("held", item.heldBytes());
        file.put("whole", item.isWhole());
        file.put("elsewhere", item.elsewhere());
        file.put("info_hash", item.metainfo().infoHash().toHex());
        file.put("pieces_root", item.metainfo().piecesRoot().toHex());
        file.put("pinned", item.pinned());
        file.put("used_for", item.users());
        file.put(
                "last_use",
                item.lastUse().equals(Instant.EPOCH) ? null : item.lastUse().toString());
        return file;
    }
}
