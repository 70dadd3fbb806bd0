package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import shoal.verticles.cli.common.StatusLine;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.Orders;
import shoal.verticles.service.Restarts;

/** Ends the machine, as Ctrl-C in its terminal would. */
@Command(
        name = "down",
        description = "End Shoal on this machine. Its swarm and settings are kept.",
        mixinStandardHelpOptions = true)
public final class DownCommand implements Callable<Integer> {
    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SwarmStoreOption store;

    private final Environment environment;

    DownCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        MachineStore machine = store.find();
        environment
                .out()
                .println("Shoal " + (end(environment, machine) ? "runs here no more" : "did not run here")
                        + ". Start it with: shoal " + machine.command() + " --background");
        return CommandLine.ExitCode.OK;
    }

    /** Waits until others have taken the machine's layers over and it has ended. Returns whether it ran. */
    static boolean end(Environment environment, MachineStore machine) throws IOException, InterruptedException {
        ProcessHandle process = Orders.process(machine.path()).orElse(null);
        boolean wouldRestart = Restarts.end(machine.path());
        if (process == null) {
            return wouldRestart;
        }
        if (!process.destroy() && process.isAlive()) {
            throw new IOException("process " + process.pid() + " is another user's. Run shoal down as that user.");
        }
        var out = new StatusLine(environment);
        out.show("ending");
        // A process whose parent never asks for its exit code stays alive, but has no command any more.
        while (process.isAlive() && process.info().command().isPresent()) {
            Thread.sleep(50);
        }
        out.show("");
        return true;
    }
}
