package shoal.verticles.cli.machine;

import java.io.IOException;
import java.net.URI;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.verticles.environment.Environment;

/** The options that say where a swarm's page is. */
public final class CoordinatorHttp {

    @Option(
            names = "--at",
            paramLabel = "URL",
            description = "The address of a swarm's page (default: this machine's).")
    private @Nullable String at;

    @Mixin
    private final PageAccessOptions access;

    public CoordinatorHttp(Environment environment) {
        access = new PageAccessOptions(environment);
    }

    public void name(String page) {
        at = page;
    }

    public SwarmStoreOption store() {
        return access.store;
    }

    public boolean isNamed() {
        return at != null;
    }

    /** The page that is named, or else that of the machine that runs here; empty if there is neither. */
    public Optional<SwarmHttpClient> find() throws IOException {
        return access.find(at);
    }

    /** The same, and last the usual address, at which a coordinator from a profile answers. */
    public SwarmHttpClient page() throws IOException {
        return find().orElse(new SwarmHttpClient(URI.create("http://127.0.0.1:8080/"), access.keyFile));
    }

    /** The machine that runs here, if its swarm has one of these ids among its members. */
    public Optional<MachineStore> machineAmong(List<String> ids) throws IOException {
        MachineStore own = access.store.findIfAny().orElse(null);
        return own != null
                        && own.isRunning()
                        && own.book().roster().members().stream()
                                .anyMatch(each -> ids.contains(each.id().toHex()))
                ? Optional.of(own)
                : Optional.empty();
    }
}
