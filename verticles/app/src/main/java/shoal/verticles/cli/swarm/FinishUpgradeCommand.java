package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;
import shoal.bridge.library.Session;
import shoal.verticles.cli.common.Version;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.environment.Environment;
import shoal.verticles.install.Installation;
import shoal.verticles.install.ProgramFiles;
import shoal.verticles.machine.client.AdminClient;
import shoal.verticles.service.MachineLog;
import shoal.verticles.service.OwnProgram;
import shoal.verticles.service.UpgradeNote;

/**
 * The part of {@code upgrade} that must not stop halfway: it ends the machine, starts the fetched version, and goes back if that fails. So it
 * is a process of its own, which outlives the terminal.
 */
@Command(name = "finish-upgrade", hidden = true, description = "Start the version that upgrade has fetched.")
public final class FinishUpgradeCommand implements Callable<Integer> {
    /** {@code upgrade} has waited for the answers already. This is for those that have begun since. */
    private static final Duration LAST_ANSWERS = Duration.ofSeconds(10);

    @Parameters(index = "0")
    @SuppressWarnings("NullAway.Init")
    private Path launcher;

    @Parameters(index = "1")
    private String version = "";

    @Mixin
    private final SwarmStoreOption store;

    private final Environment environment;

    FinishUpgradeCommand(Environment environment) {
        this.environment = environment;
        store = new SwarmStoreOption(environment);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        Session.detach();
        MachineStore machine = store.find();
        var installation = new Installation(environment.path("~"));
        String result = "it was interrupted";
        try (FileChannel _ = installation.lock()) {
            switchVersions(machine, installation);
            result = "This machine runs Shoal " + version + " now.";
            environment.println(result);
        } catch (IOException failed) {
            result = String.valueOf(failed.getMessage());
            throw failed;
        } finally {
            new MachineLog(machine.path()).write(("upgrade: " + result + "\n").getBytes(StandardCharsets.UTF_8));
        }
        return CommandLine.ExitCode.OK;
    }

    private void switchVersions(MachineStore machine, Installation installation)
            throws IOException, InterruptedException {
        var background = new Background(environment, machine);
        Background.Start how = background.lastStart();
        List<String> earlier = OwnProgram.command(environment);
        var note = new UpgradeNote(
                version,
                AdminClient.process(machine.path()).map(ProcessHandle::pid).orElse(0L),
                background.typed(how));
        Path before = installation.use(launcher);
        try (FileChannel _ = note.write(machine.path())) {
            environment.println("handing over, and starting Shoal " + version + " …");
            if (starts(background, how, List.of(installation.link().toString()), LAST_ANSWERS)) {
                installation.keepOnly(launcher, ProgramFiles.ownJar());
                return;
            }
            installation.use(before);
            environment.println("going back to Shoal " + Version.number() + " …");
            boolean isBack = starts(background, how, earlier, Duration.ZERO);
            throw new IOException("Shoal " + version + " did not start"
                    + (isBack ? ", so this machine runs " + Version.number() + " again" : ", nor did the earlier one")
                    + ". shoal logs says why.");
        }
    }

    private static boolean starts(Background background, Background.Start how, List<String> program, Duration limit)
            throws InterruptedException {
        try {
            return background.restart(how, program, limit);
        } catch (IOException failed) {
            return false;
        }
    }
}
