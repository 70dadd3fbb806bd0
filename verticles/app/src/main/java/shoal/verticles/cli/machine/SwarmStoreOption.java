package shoal.verticles.cli.machine;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import shoal.verticles.config.DefaultStore;
import shoal.verticles.environment.Environment;

/** Names the swarm that a command is about. */
public final class SwarmStoreOption {
    @Option(
            names = "--store",
            paramLabel = "DIR",
            description = "The store of shoal up or shoal join. Default: " + DefaultStore.MACHINE_HELP)
    private @Nullable Path named;

    private final Environment environment;

    public SwarmStoreOption(Environment environment) {
        this.environment = environment;
    }

    /** The same option for another command. */
    List<String> words() {
        return named == null ? List.of() : List.of("--store=" + named);
    }

    public Path root() {
        return MachineStore.root(environment, named);
    }

    public Optional<MachineStore> findIfAny() throws IOException {
        return MachineStore.find(environment, named, MachineStore.OWNER, MachineStore.MEMBER);
    }

    public MachineStore find() throws IOException {
        return findIfAny().orElseThrow(this::none);
    }

    /** Prefers a membership to an own swarm. */
    public MachineStore findMembership() throws IOException {
        return MachineStore.find(environment, named, MachineStore.MEMBER, MachineStore.OWNER)
                .orElseThrow(this::none);
    }

    private IOException none() {
        return new IOException("there is no swarm in " + root().toAbsolutePath()
                + ". Start one with shoal up or shoal join, or name its --store DIR.");
    }
}
