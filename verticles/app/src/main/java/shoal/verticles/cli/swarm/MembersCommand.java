package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.verticles.cli.common.Version;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.swarm.Orders;
import shoal.verticles.swarm.SwarmView;
import tools.jackson.databind.JsonNode;

/** Lists the roster. */
@Command(name = "members", description = "List the machines of this machine's swarm.", mixinStandardHelpOptions = true)
public final class MembersCommand implements Callable<Integer> {
    @Option(names = "--json", description = "Print one JSON array.")
    private boolean json;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SwarmStoreOption store;

    @Override
    public Integer call() throws IOException {
        MachineStore found = store.find();
        JsonNode status = found.isRunning()
                ? found.give(Orders.order("status"))
                : SwarmView.roster(found.book(), "shoal " + Version.number());
        System.out.println(json ? status.path("members") : StatusText.members(status) + StatusText.upgrades(status));
        return CommandLine.ExitCode.OK;
    }
}
