package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.environment.Environment;
import shoal.verticles.order.Order;

/** Ends this machine's own membership. */
@Command(
        name = "leave",
        description = "Leave the swarm that this machine has joined; others take its layers over first.",
        mixinStandardHelpOptions = true)
public final class LeaveCommand implements Callable<Integer> {
    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SwarmStoreOption store;

    private final Environment environment;

    LeaveCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        MachineStore found = store.findMembership();
        String name = found.book().roster().charter().name();
        if (found.book().isOwner()) {
            throw new IOException("this machine owns \"" + name
                    + "\" and cannot leave it, though another administrator can remove it. shoal down stops it; to end the swarm, remove its members and delete "
                    + found.path() + ".");
        }
        boolean told = found.isRunning() && found.give(new Order.Leave()).ownerTold();
        found.book().end();
        environment.println("This machine has left \"" + name + "\"; the model's files stay in " + found.path() + "."
                + (told
                        ? ""
                        : " The owner was not told, and takes it off the list with: shoal remove "
                                + found.book().name()));
        return CommandLine.ExitCode.OK;
    }
}
