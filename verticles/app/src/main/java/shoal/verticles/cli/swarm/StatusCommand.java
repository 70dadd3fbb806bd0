package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.client.AdminClient;
import shoal.verticles.order.Order;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.order.Reply;

/** Shows what the swarm does now. */
@Command(
        name = "status",
        description = "Show this machine's swarm: what is wrong, and which machine computes which layers.",
        mixinStandardHelpOptions = true)
public final class StatusCommand implements Callable<Integer> {
    private static final Duration INTERVAL = Duration.ofSeconds(1);

    @Option(names = "--watch", description = "Show it anew whenever it changes, until Ctrl-C.")
    private boolean watch;

    @Option(names = "--json", description = "Print one JSON object; with --watch, one a line.")
    private boolean json;

    @Option(names = "--details", description = "List each machine, and the link between each pair.")
    private boolean details;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SwarmStoreOption store;

    private final Environment environment;

    StatusCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        MachineStore found = store.find();
        try (AdminClient orders = found.orders()) {
            String shown = "";
            while (true) {
                Reply.Status status = orders.give(new Order.Status());
                String text = json
                        ? OrderCodec.json(status).toString()
                        : StatusText.of(status, details, TerminalSize.now(environment));
                if (!text.equals(shown)) {
                    boolean redraws = watch && !json && TerminalSize.isTerminal(environment);
                    Terminal.control(
                            environment.out(), redraws ? "\u001b[H\u001b[2J" : shown.isEmpty() || json ? "" : "\n");
                    environment.println(text);
                    shown = text;
                }
                if (!watch) {
                    return CommandLine.ExitCode.OK;
                }
                Thread.sleep(INTERVAL);
            }
        }
    }
}
