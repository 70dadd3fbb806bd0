package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.machine.GpuOffer;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.environment.Environment;
import shoal.verticles.gpu.GpuState;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;

/** Repeats the offer that {@code run}, {@code up} and {@code join} make once. */
@Command(
        name = "gpu",
        description = "Install what this machine's GPU needs, and use it.",
        mixinStandardHelpOptions = true)
public final class GpuCommand implements Callable<Integer> {
    @Option(
            names = {"-y", "--yes"},
            description = "Install ggml without a question.")
    private boolean isAgreed;

    @Mixin
    private final SwarmStoreOption store;

    private final Environment environment;

    GpuCommand(Environment environment) {
        this.environment = environment;
        store = new SwarmStoreOption(environment);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        MachineStore machine = store.findIfAny().orElse(null);
        var offer = new GpuOffer(environment, machine == null ? store.root() : machine.path());
        GpuState idle = GpuState.lackingGgml(environment.variables(), offer.savedSettings())
                .orElse(null);
        if (idle == null ? offer.offerUpgrade(isAgreed) : !offer.make(idle, isAgreed)) {
            return CommandLine.ExitCode.OK;
        }
        if (idle == null && offer.offerCuda(isAgreed)) { // A running process keeps the back ends that it has loaded.
            Terminal.printWrapped(environment, "Shoal tries it at its next start: shoal restart");
            return CommandLine.ExitCode.OK;
        }
        if (machine == null || !machine.isRunning()) {
            Terminal.printWrapped(
                    environment, "Shoal tries this machine's GPUs when it starts. shoal doctor lists them now.");
            return CommandLine.ExitCode.OK;
        }
        Reply.Gpu now = machine.give(new Order.Gpu());
        if (List.of("lacks-ggml", "failed", "unusable").contains(now.state())) {
            offer.tryNow(machine);
        } else {
            Terminal.printWrapped(environment, now.text());
        }
        return CommandLine.ExitCode.OK;
    }
}
