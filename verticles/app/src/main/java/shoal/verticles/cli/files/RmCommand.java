package shoal.verticles.cli.files;

import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.codec.metainfo.Metainfo;
import shoal.verticles.store.StoreCatalog;
import shoal.verticles.store.WebPart;
import tools.jackson.databind.json.JsonMapper;

/** Deletes files of a store. */
@Command(
        name = "rm",
        description =
                "Delete files from a store; one that lies elsewhere is only forgotten. What is pinned or in use stays.",
        mixinStandardHelpOptions = true)
public final class RmCommand implements Callable<Integer> {
    @Parameters(arity = "1..*", paramLabel = "FILES", description = "Names, or the first digits of hashes.")
    @SuppressWarnings("NullAway.Init")
    private List<String> files;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private StoreOptions store;

    @Option(names = "--json", description = "Print one JSON line for each file.")
    private boolean json;

    @Override
    public Integer call() throws IOException {
        for (String file : files) {
            StoreCatalog catalog = store.catalogOf(file);
            WebPart.Left left = catalog.findFromWeb(file);
            if (left != null) {
                catalog.remove(left);
                tell(left.name(), "address_hash", left.hash(), left.heldBytes(), null);
                continue;
            }
            StoreCatalog.Item item = catalog.find(file);
            catalog.remove(item);
            Metainfo metainfo = item.metainfo();
            tell(
                    metainfo.name(),
                    "info_hash",
                    metainfo.infoHash().toHex(),
                    item.elsewhere() ? 0 : item.heldBytes(),
                    item.elsewhere() ? item.path() : null);
        }
        return CommandLine.ExitCode.OK;
    }

    /** @param elsewhere where a file lies that was only forgotten */
    private void tell(String name, String hashKey, String hash, long freed, @Nullable Path elsewhere) {
        if (json) {
            var line = new LinkedHashMap<String, Object>();
            line.put("name", name);
            line.put(hashKey, hash);
            line.put("freed", freed);
            System.out.println(JsonMapper.shared().writeValueAsString(line));
        } else if (elsewhere != null) {
            System.out.println(name + ": forgotten; it lies at " + elsewhere);
        } else {
            System.out.printf(Locale.ROOT, "%s: %,d bytes freed%n", name, freed);
        }
    }
}
