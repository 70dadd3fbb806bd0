package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.environment.Environment;
import shoal.verticles.models.ModelCopies;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;

/** Tells in a terminal which models would survive the loss of which machine. */
final class CopiesText {
    private CopiesText() {}

    /** A machine alone gets no table, since it has the only copy of everything. */
    static String table(Reply.Status status) {
        Stream<List<String>> rows = status.copies().stream()
                .map(model -> List.of(
                        model.model(),
                        model.machines().stream()
                                .map(copy -> copy.machine() + (copy.percent() < 100 ? " " + copy.percent() + " %" : ""))
                                .collect(Collectors.joining(", ")),
                        survival(model, status.roster())));
        boolean hasTable =
                !status.copies().isEmpty() && status.roster().members().size() > 1;
        return Stream.concat(
                        hasTable
                                ? Stream.of(Columns.of(Stream.concat(
                                                Stream.of(List.of("MODEL", "COPIES", "SURVIVES THE LOSS OF")), rows)
                                        .toList()))
                                : Stream.empty(),
                        status.copies().stream()
                                .filter(model -> !model.trouble().isEmpty())
                                .map(model -> ErrorLine.printable(model.model() + ": " + model.trouble())))
                .collect(Collectors.joining("\n"));
    }

    private static String survival(Reply.Copies model, Reply.Roster roster) {
        if (!model.whole()) {
            return "(incomplete)";
        }
        return model.lostWith().isEmpty()
                ? "any machine"
                : model.lostWith().size() == roster.members().size()
                        ? "no machine"
                        : "any but " + String.join(", ", model.lostWith());
    }

    /** To follow a standby's role: how far its least complete copy is, unless all are whole. */
    static String progress(List<Reply.Copies> models, String machine) {
        int least = models.stream()
                .mapToInt(model -> model.machines().stream()
                        .filter(copy -> copy.machine().equals(machine))
                        .mapToInt(Reply.Copy::percent)
                        .sum())
                .min()
                .orElse(100);
        return least == 100 ? "" : ", copy " + least + " %";
    }

    /**
     * Names the models that would go with a member, and asks in a terminal. A script goes on, since no file is deleted.
     *
     * @throws IOException if the user says no
     */
    static void confirmLoss(Environment environment, MachineStore machine, String member, boolean yes, String question)
            throws IOException {
        List<String> lost = (machine.isRunning()
                        ? machine.give(new Order.Members()).copies()
                        : ModelCopies.remembered(machine.book()))
                .stream()
                        .filter(model -> model.lostWith().contains(member))
                        .map(Reply.Copies::model)
                        .toList();
        if (!lost.isEmpty()) {
            Terminal.noteWrapped(
                    environment,
                    ErrorLine.printable("Without " + member + " the swarm has no whole copy of "
                            + String.join(", ", lost) + ". shoal status shows how far the other copies are."));
            if (!yes && environment.isInteractive() && !Terminal.confirms(environment, question)) {
                throw new IOException("nothing has changed.");
            }
        }
    }
}
