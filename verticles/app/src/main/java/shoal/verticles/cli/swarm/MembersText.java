package shoal.verticles.cli.swarm;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.environment.Environment;
import shoal.verticles.order.ModelStatus;
import shoal.verticles.order.Reply;

/** Lists a swarm's members in a terminal. */
final class MembersText {
    private static final int MOST_NAMED = 3;

    private MembersText() {}

    /** The first few names, and a count of the others. */
    static String some(List<String> names) {
        return names.size() <= MOST_NAMED + 1
                ? String.join(", ", names)
                : String.join(", ", names.subList(0, MOST_NAMED)) + " and " + (names.size() - MOST_NAMED) + " more";
    }

    static String table(Reply.Roster roster, List<ModelStatus> models, List<Reply.Copies> copies, TerminalSize screen) {
        return Columns.of(screen, rows(roster, models, copies));
    }

    /** One row for all members that differ only in name and id. */
    static String summary(Reply.Status status, TerminalSize screen) {
        var alike = new LinkedHashMap<List<String>, List<String>>();
        for (List<String> row : rows(status.roster(), status.readModels(), status.copies())) {
            alike.computeIfAbsent(row.subList(2, row.size()), _ -> new ArrayList<>())
                    .add(row.getFirst());
        }
        return Columns.of(
                screen,
                alike.entrySet().stream()
                        .map(each -> Stream.concat(Stream.of(some(each.getValue())), each.getKey().stream())
                                .toList())
                        .toList());
    }

    private static List<List<String>> rows(Reply.Roster roster, List<ModelStatus> models, List<Reply.Copies> copies) {
        var rows = new ArrayList<List<String>>(List.of(List.of("MEMBER", "ID", "ROLE", "STATE", "VERSION")));
        List<String> coordinating = models.stream()
                .flatMap(model -> Stream.ofNullable(model.coordinator()))
                .map(ModelStatus.Coordinator::name)
                .toList();
        for (Reply.Member member : roster.members()) {
            String role = member.role();
            String presence = member.online() == null
                    ? "unknown"
                    : member.mustUpgrade() ? "other version" : member.online() ? "online" : "offline";
            // In a large swarm, a machine that is off may never have told this one what it holds.
            boolean isCopyKnown = !roster.isLarge() || !Boolean.FALSE.equals(member.online());
            rows.add(List.of(
                    member.name(),
                    member.id().substring(0, 8),
                    (role.equals("standby") && coordinating.contains(member.name()) ? "coordinator" : role)
                            + (member.administrator() && !role.equals("owner") ? ", admin" : "")
                            + (isCopyKnown ? CopiesText.progress(copies, member.name()) : ""),
                    member.name().equals(roster.machine()) ? "this machine" : presence,
                    member.version().isEmpty() ? "unknown" : member.version()));
        }
        return rows;
    }

    /** To follow the members; empty if all that are on run this machine's version. */
    static String upgrades(Environment environment, Reply.Roster roster) {
        return roster.members().stream()
                .filter(Reply.Member::mustUpgrade)
                .map(member -> "\n\n"
                        + TerminalSize.now(environment)
                                .wrap(ErrorLine.printable(member.name() + ": " + member.versionWarning())))
                .collect(Collectors.joining());
    }
}
