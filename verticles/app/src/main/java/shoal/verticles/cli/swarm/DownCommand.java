package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.client.AdminClient;
import shoal.verticles.machine.client.DrainWait;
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

    @Mixin
    private final WaitOptions waiting = new WaitOptions();

    private final Environment environment;

    DownCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        MachineStore machine = store.find();
        environment.println(
                "Shoal " + (end(environment, machine, waiting.limit()) ? "runs here no more" : "did not run here")
                        + ". Start it with: shoal " + machine.command() + " --background");
        return CommandLine.ExitCode.OK;
    }

    static boolean end(Environment environment, MachineStore machine) throws IOException, InterruptedException {
        return end(environment, machine, WaitOptions.USUAL);
    }

    /** Lets the machine's answers finish within the limit, and waits until it has ended. Returns whether it ran. */
    static boolean end(Environment environment, MachineStore machine, Duration limit)
            throws IOException, InterruptedException {
        try (var display = new ProgressDisplay(environment)) {
            awaitAnswers(display, machine, limit);
            ProcessHandle process = AdminClient.process(machine.path()).orElse(null);
            boolean wouldRestart = Restarts.end(machine.path());
            if (process == null) {
                return wouldRestart;
            }
            display.show("ending");
            environment.lifetime().terminate(process);
        }
        return true;
    }

    /** The machine takes requests again a few seconds later, unless it is ended. */
    static void awaitAnswers(ProgressDisplay display, MachineStore machine, Duration limit)
            throws IOException, InterruptedException {
        if (machine.isRunning()) {
            display.show("ending");
            try (AdminClient orders = machine.orders()) {
                DrainWait.await(
                        order -> orders.give(order, DrainWait.ORDER_TIMEOUT),
                        limit,
                        "Ctrl-C keeps Shoal running; shoal down --now ends it at once.",
                        display::println,
                        display::show);
            } catch (IOException unreachable) {
                display.println("Not waiting for answers: " + unreachable.getMessage());
            }
        }
    }
}
