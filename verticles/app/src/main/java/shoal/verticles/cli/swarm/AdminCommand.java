package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.environment.Environment;
import shoal.verticles.order.Order;

/** Appoints and dismisses the machines that can stand in for the owner. */
@Command(
        name = "admin",
        description = "Let a member invite, remove and change the swarm's settings too, or end that.",
        customSynopsis = {"shoal admin add MEMBER", "       shoal admin remove MEMBER"},
        mixinStandardHelpOptions = true)
public final class AdminCommand implements Callable<Integer> {
    private enum Action {
        ADD,
        REMOVE
    }

    @Parameters(
            index = "0",
            paramLabel = "ACTION",
            description = "add or remove. shoal members lists the administrators.")
    private Action action = Action.ADD;

    @Parameters(index = "1", paramLabel = "MEMBER", description = "Its name, or the beginning of its id.")
    private String member = "";

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SwarmStoreOption store;

    private final Environment environment;

    AdminCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        MachineStore machine = store.find();
        String name = machine.give(action == Action.ADD ? new Order.Appoint(member) : new Order.Dismiss(member))
                .name();
        Terminal.printWrapped(
                environment,
                name
                        + (action == Action.ADD
                                ? " is an administrator. It can invite, change the swarm's settings, and remove any machine, the owner's too."
                                : " is no administrator any more, and stays a member."));
        if (action == Action.REMOVE) {
            PeopleText.printStepsAfterTheft(environment, machine.book(), name);
        }
        return CommandLine.ExitCode.OK;
    }
}
