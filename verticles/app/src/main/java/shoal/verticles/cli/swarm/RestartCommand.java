package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import shoal.verticles.cli.common.ExitCodes;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.settings.EnvironmentSettings;
import shoal.verticles.machine.settings.MachineSettings;
import shoal.verticles.machine.settings.SavedSettings;

/** Starts a machine in the background again, with the options of its last start. */
@Command(
        name = "restart",
        description = "End Shoal on this machine and start it again, so that changed settings hold.",
        mixinStandardHelpOptions = true)
public final class RestartCommand implements Callable<Integer> {
    @Mixin
    private final SwarmStoreOption store;

    @Mixin
    private final WaitOptions waiting = new WaitOptions();

    private final Environment environment;

    RestartCommand(Environment environment) {
        this.environment = environment;
        store = new SwarmStoreOption(environment);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        return restart(environment, store.find(), waiting.limit());
    }

    /** Settings that would keep the machine from starting do not end it. */
    static int restart(Environment environment, MachineStore machine, Duration limit)
            throws IOException, InterruptedException {
        machine.requireRunning();
        SavedSettings saved = SavedSettings.read(machine.path());
        MachineSettings.read(
                        environment,
                        machine.path(),
                        "",
                        "",
                        reader -> new EnvironmentSettings(environment.variables()).applyAround(saved, reader))
                .checkKeys();
        return new Background(environment, machine).restart(limit) ? CommandLine.ExitCode.OK : ExitCodes.FAILURE;
    }
}
