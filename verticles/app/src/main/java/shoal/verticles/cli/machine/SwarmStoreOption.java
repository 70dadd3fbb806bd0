package shoal.verticles.cli.machine;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import shoal.verticles.config.DefaultStore;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.client.AdminClient;
import shoal.verticles.service.UpgradeNote;

/** Names the swarm that a command is about. */
public final class SwarmStoreOption {
    @Option(
            names = "--store",
            paramLabel = "DIR",
            description = "The store of shoal up or shoal join. Default: " + DefaultStore.MACHINE_HELP)
    private @Nullable Path named;

    private final Environment environment;
    private boolean hasLooked;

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
        return find(MachineStore.OWNER, MachineStore.MEMBER);
    }

    public MachineStore find() throws IOException {
        return findIfAny().orElseThrow(this::none);
    }

    /** Prefers a membership to an own swarm. */
    public MachineStore findMembership() throws IOException {
        return find(MachineStore.MEMBER, MachineStore.OWNER).orElseThrow(this::none);
    }

    private Optional<MachineStore> find(String first, String second) throws IOException {
        Optional<MachineStore> found = MachineStore.find(environment, named, first, second);
        if (found.isPresent() && !hasLooked) {
            hasLooked = true;
            tellUnfinishedUpgrade(found.get());
        }
        return found;
    }

    /** An upgrade that was killed could tell nobody. */
    private void tellUnfinishedUpgrade(MachineStore machine) throws IOException {
        if (UpgradeNote.unfinished(machine.path()).orElse(null) instanceof UpgradeNote note) {
            String cause = "The upgrade to Shoal " + note.version() + " did not finish";
            ProcessHandle running = AdminClient.process(machine.path()).orElse(null);
            if (running == null) {
                environment.note(cause + ", and has left this machine off.\nStart it with: " + note.startCommand());
            } else if (running.pid() == note.earlierPid()) {
                environment.note(cause + ", and the earlier one still runs.\nFinish it with: shoal restart");
            }
        }
    }

    private IOException none() {
        return new IOException("there is no swarm in " + root().toAbsolutePath()
                + ". Start one with shoal up or shoal join, or name its --store DIR.");
    }
}
