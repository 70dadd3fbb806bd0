package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.verticles.cli.common.Output;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.config.ProfileException;
import shoal.verticles.environment.Environment;
import shoal.verticles.service.LogReader;

/** Shows the log of a machine that runs without a terminal. */
@Command(
        name = "logs",
        description = "Show what Shoal has said while it ran in the background.",
        mixinStandardHelpOptions = true)
public final class LogsCommand implements Callable<Integer> {
    private static final Duration POLL = Duration.ofMillis(250);

    @Option(
            names = {"-f", "--follow"},
            description = "Go on showing new lines, until Ctrl-C.")
    private boolean follows;

    @Option(
            names = {"-n", "--lines"},
            paramLabel = "N",
            description = "How many of the last lines (default: ${DEFAULT-VALUE}).")
    private int count = 100;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SwarmStoreOption store;

    private final Environment environment;

    LogsCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (count < 0) {
            throw new ProfileException("--lines is " + count + ", allowed are 0 or more.");
        }
        MachineStore machine = store.find();
        var log = new LogReader(machine.path());
        List<String> lines = log.next();
        if (lines.isEmpty()) {
            environment.note("There is no log yet. One is kept by: shoal " + machine.command() + " --background");
        }
        show(lines.subList(Math.max(0, lines.size() - count), lines.size()));
        while (follows) {
            Thread.sleep(POLL);
            show(log.next());
        }
        return CommandLine.ExitCode.OK;
    }

    private void show(List<String> lines) {
        lines.forEach(line -> Output.show(environment.out(), line + System.lineSeparator()));
    }
}
