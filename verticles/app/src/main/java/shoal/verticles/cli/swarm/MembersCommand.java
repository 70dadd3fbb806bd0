package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.cli.common.Version;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.client.RecordReplies;
import shoal.verticles.models.ModelReplicationReport;
import shoal.verticles.order.ModelStatus;
import shoal.verticles.order.Order;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.order.Reply;

/** Lists the roster. */
@Command(name = "members", description = "List the machines of this machine's swarm.", mixinStandardHelpOptions = true)
public final class MembersCommand implements Callable<Integer> {
    @Option(names = "--json", description = "Print one JSON array.")
    private boolean json;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SwarmStoreOption store;

    private final Environment environment;

    MembersCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        MachineStore found = store.find();
        Reply.Status status = found.isRunning() ? found.give(new Order.Status()) : null;
        Reply.Roster roster =
                status == null ? RecordReplies.roster(found.book(), "shoal " + Version.number()) : status.roster();
        List<ModelStatus> models = status == null ? List.of() : status.readModels();
        environment.println(
                json
                        ? OrderCodec.json(roster.members())
                        : MembersText.table(
                                        roster,
                                        models,
                                        status == null
                                                ? ModelReplicationReport.remembered(found.book())
                                                : status.copies(),
                                        TerminalSize.now(environment))
                                + MembersText.upgrades(environment, roster));
        return CommandLine.ExitCode.OK;
    }
}
