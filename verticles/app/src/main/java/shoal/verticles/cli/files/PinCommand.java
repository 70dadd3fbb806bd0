package shoal.verticles.cli.files;

import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.verticles.environment.Environment;
import shoal.verticles.store.OfflineStoreListing;
import tools.jackson.databind.json.JsonMapper;

/** Keeps files of a store from being evicted. */
@Command(
        name = "pin",
        description = "Keep files in a store, whatever its quota says; --off lets them go again.",
        mixinStandardHelpOptions = true)
public final class PinCommand implements Callable<Integer> {
    @Parameters(arity = "1..*", paramLabel = "FILES", description = "Names, or the first digits of hashes.")
    @SuppressWarnings("NullAway.Init")
    private List<String> files;

    @Option(names = "--off", description = "Unpin.")
    private boolean off;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private StoreOptions store;

    @Option(names = "--json", description = "Print one JSON line for each file.")
    private boolean json;

    private final Environment environment;

    PinCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        for (String file : files) {
            OfflineStoreListing catalog = store.catalogOf(file);
            OfflineStoreListing.Item item = catalog.find(file);
            catalog.pin(item, !off);
            if (json) {
                var line = new LinkedHashMap<String, Object>();
                line.put("name", item.metainfo().name());
                line.put("info_hash", item.metainfo().infoHash().toHex());
                line.put("pinned", !off);
                environment.println(JsonMapper.shared().writeValueAsString(line));
            } else {
                environment.println(item.metainfo().name() + (off ? " is no longer pinned" : " is pinned"));
            }
        }
        return CommandLine.ExitCode.OK;
    }
}
