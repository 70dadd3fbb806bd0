package shoal.verticles.cli.swarm;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.order.Reply;

/** Tells in a terminal which models would survive the loss of which machine. */
final class CopiesText {
    private CopiesText() {}

    /** A machine alone gets no table, since it has the only copy of everything. */
    static String table(Reply.Status status, boolean sumsUp, TerminalSize screen) {
        var rows = new ArrayList<List<String>>(List.of(List.of("MODEL", "COPIES", "SURVIVES THE LOSS OF")));
        for (Reply.Copies model : status.copies()) {
            List<String> copies = model.machines().stream()
                    .sorted(Comparator.comparing(copy -> sumsUp ? -copy.percent() : 0))
                    .map(copy -> copy.machine()
                            + (copy.percent() < 100 ? " " + copy.percent() + " %" : "")
                            + (copy.off() ? whyOutOfReach(copy, status.roster()) : ""))
                    .toList();
            rows.add(List.of(
                    model.model(),
                    sumsUp ? MembersText.some(copies) : String.join(", ", copies),
                    survival(model, status.roster())));
        }
        return status.copies().isEmpty() || status.roster().members().size() < 2 ? "" : Columns.of(screen, rows);
    }

    private static String whyOutOfReach(Reply.Copy copy, Reply.Roster roster) {
        return roster.members().stream()
                        .anyMatch(member -> member.name().equals(copy.machine()) && member.mustUpgrade())
                ? " (other version)"
                : " (off)";
    }

    static Stream<String> troubles(Reply.Status status) {
        return status.copies().stream()
                .filter(model -> !model.trouble().isEmpty())
                .map(model -> model.model() + ": " + model.trouble());
    }

    private static String survival(Reply.Copies model, Reply.Roster roster) {
        if (!model.whole()) {
            return "(incomplete)";
        }
        List<String> needed = model.machines().stream()
                .filter(copy -> copy.off() && model.lostWith().contains(copy.machine()))
                .map(Reply.Copy::machine)
                .toList();
        if (!needed.isEmpty()) {
            return "(needs " + MembersText.some(needed) + ")";
        }
        return model.lostWith().isEmpty()
                ? "any machine"
                : model.lostWith().size() == roster.members().size()
                        ? "no machine"
                        : "any but " + String.join(", ", model.lostWith());
    }

    /** To follow a member's role: how far the least complete copy is of those that it mirrors, unless all are whole. */
    static String progress(List<Reply.Copies> models, String machine) {
        int least = models.stream()
                .filter(model -> model.mirrors().contains(machine))
                .mapToInt(model -> model.machines().stream()
                        .filter(copy -> copy.machine().equals(machine))
                        .mapToInt(Reply.Copy::percent)
                        .sum())
                .min()
                .orElse(100);
        return least == 100 ? "" : ", copy " + least + " %";
    }
}
