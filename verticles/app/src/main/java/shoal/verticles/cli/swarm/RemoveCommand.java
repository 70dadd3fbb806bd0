package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;
import shoal.core.member.Member;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.environment.Environment;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;

/** Ends a membership. */
@Command(
        name = "remove",
        description = "Remove a machine from this machine's swarm, and withdraw the invitation that it used.",
        mixinStandardHelpOptions = true)
public final class RemoveCommand implements Callable<Integer> {
    @Parameters(
            paramLabel = "MEMBER",
            description = "Its name, or the beginning of its id, as shoal members lists them.")
    private String member = "";

    @Mixin
    private final LastCopyOption lastCopy = new LastCopyOption();

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SwarmStoreOption store;

    private final Environment environment;

    RemoveCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        MachineStore machine = store.find();
        List<Member> meant = machine.book().roster().named(member);
        if (meant.size() == 1
                && machine.book().isAdministrator()
                && machine.isRunning()
                && !meant.getFirst().id().equals(machine.book().machine())) {
            lastCopy.confirmLoss(environment, machine, meant.getFirst().name(), "Remove it all the same?");
        }
        Reply.Named answer = machine.give(new Order.Remove(member));
        environment.println(answer.name() + " is removed, and the invitation that it used is withdrawn.");
        PeopleText.printStepsAfterTheft(environment, machine.book(), answer.name());
        if (machine.book().roster().charter().isPrivate()
                && LocalSwarmRecords.open(machine.path())
                        .filter(book -> !book.administration().hasOwner())
                        .isPresent()) {
            environment.println("A private swarm answers only through its owner. To go on: shoal up --successor");
        }
        return CommandLine.ExitCode.OK;
    }
}
