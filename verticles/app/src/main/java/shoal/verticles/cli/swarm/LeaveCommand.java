package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.time.Duration;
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
    private static final Duration ENDING = Duration.ofSeconds(15);

    @Mixin
    private final LastCopyOption lastCopy = new LastCopyOption();

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SwarmStoreOption store;

    private final Environment environment;

    LeaveCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        MachineStore found = store.findMembership();
        String name = found.book().roster().charter().name();
        if (found.book().isOwner()) {
            throw new IOException("this machine owns \"" + name
                    + "\" and cannot leave it, though another administrator can remove it. shoal down stops it; to end the swarm, remove its members and delete "
                    + found.path() + ".");
        }
        lastCopy.confirmLoss(environment, found, found.book().name(), "Leave all the same?");
        boolean told = found.isRunning() && found.give(new Order.Leave()).ownerTold();
        found.book().end();
        awaitEnd(found);
        environment.println("This machine has left \"" + name + "\"; the model's files stay in " + found.path()
                + ".\nIts cached conversations are deleted.\nThe swarm's records are set aside, and shoal forget deletes them."
                + (told
                        ? ""
                        : "\nThe owner was not told, and takes it off the list with: shoal remove "
                                + found.book().name()));
        return CommandLine.ExitCode.OK;
    }

    /** The machine ends by itself, and the user's next command may be one that needs its store. */
    private static void awaitEnd(MachineStore machine) throws IOException, InterruptedException {
        long until = System.nanoTime() + ENDING.toNanos();
        while (machine.isRunning() && System.nanoTime() - until < 0) {
            Thread.sleep(Duration.ofMillis(50));
        }
    }
}
