package shoal.verticles.cli.machine;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.verticles.environment.Environment;

/** What lets a command in at a swarm's page: a key, or the store of the machine that runs here. */
public final class PageAccessOptions {
    @Option(
            names = "--api-key-file",
            paramLabel = "FILE",
            description = "With a page's address: a file with the key that api.keyFile asks for.")
    @Nullable Path keyFile;

    @Mixin
    final SwarmStoreOption store;

    public PageAccessOptions(Environment environment) {
        store = new SwarmStoreOption(environment);
    }

    /** @param at null or empty for this machine */
    public Optional<SwarmHttpClient> find(@Nullable String at) throws IOException {
        return SwarmHttpClient.find(at, keyFile, store);
    }
}
