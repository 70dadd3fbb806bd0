package shoal.verticles.cli.model;

import java.io.IOException;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import shoal.verticles.cli.common.JsonOption;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.environment.Environment;
import shoal.verticles.order.Order;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.order.Reply;

/** Has the running machine clear the conversations' KV caches of its whole swarm. */
@Command(
        name = "clear",
        description = "Delete the cached conversations on all machines of the swarm. Made prefixes stay.",
        mixinStandardHelpOptions = true)
final class PrefixClearCommand implements Callable<Integer> {
    @Mixin
    private final JsonOption jsonOption = new JsonOption();

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SwarmStoreOption store;

    private final Environment environment;

    PrefixClearCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        Reply.Cleared reply = store.find().give(new Order.ClearCaches(null));
        if (jsonOption.isJson()) {
            environment.println(OrderCodec.json(reply));
        } else {
            say("The cached conversations are deleted on ", reply.cleared(), ".");
            say("Not reached: ", reply.pending(), ". Each deletes them as soon as it is back in the swarm.");
            say(
                    "Another version of Shoal runs on ",
                    reply.older(),
                    ". Each deletes them once it has this machine's. On the older one, run: shoal upgrade");
            reply.failed().forEach(each -> say("Not deleted on ", List.of(each.machine()), ": " + each.trouble()));
        }
        return reply.failed().isEmpty() ? CommandLine.ExitCode.OK : CommandLine.ExitCode.SOFTWARE;
    }

    private void say(String before, List<String> machines, String after) {
        if (!machines.isEmpty()) {
            Terminal.printWrapped(environment, before + String.join(", ", machines) + after);
        }
    }
}
