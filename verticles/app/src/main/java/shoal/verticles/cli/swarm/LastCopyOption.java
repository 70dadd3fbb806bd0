package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import picocli.CommandLine.Option;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.machine.LastCopies;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.environment.Environment;
import shoal.verticles.order.Reply;

/** The question before a member goes that has the last copy of a model, and the option that answers it. */
final class LastCopyOption {
    @Option(
            names = {"-y", "--yes"},
            description = "Do not ask if the swarm loses the last copy of a model.")
    private boolean yes;

    /**
     * Names the models that would go with a member, and asks in a terminal. A script goes on, since no file is deleted.
     *
     * @throws IOException if the user says no
     */
    void confirmLoss(Environment environment, MachineStore machine, String member, String question) throws IOException {
        List<Reply.Copies> lost = LastCopies.on(machine, member);
        if (!lost.isEmpty()) {
            var byOthers = new TreeMap<String, List<String>>();
            for (Reply.Copies model : lost) {
                byOthers.computeIfAbsent(LastCopies.uncounted(machine, member, model), _ -> new ArrayList<>())
                        .add(model.model());
            }
            byOthers.forEach((others, models) -> Terminal.noteWrapped(
                    environment,
                    ErrorLine.printable("Without " + member + " the swarm " + (others.isEmpty() ? "has" : "may have")
                            + " no whole copy of " + String.join(", ", models)
                            + (others.isEmpty()
                                    ? ". shoal status shows how far the other copies are."
                                    : ": " + others))));
            if (!yes && environment.isInteractive() && !Terminal.confirms(environment, question)) {
                throw new IOException("nothing has changed.");
            }
        }
    }
}
