package shoal.verticles.cli.swarm;

import java.io.PrintStream;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;
import shoal.codec.wire.Right;
import shoal.core.member.Charter;
import shoal.core.member.Invitation;
import shoal.core.member.Ledger;
import shoal.core.member.Member;
import shoal.core.member.Roster;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.TerminalQr;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** What the owner reads about invitations. */
final class InvitationText {
    private static final String ROW = "%-8s  %-19s  %-5s  %-11s  %s";

    /** What the start has printed above the invitation. */
    private static final int START_ROWS = 12;

    private InvitationText() {}

    /**
     * The code goes to standard output, and never through a logger. What its holder sees goes to {@code notes}.
     *
     * @param keptRows how many rows must stay in sight beside the QR code, which is otherwise left out; negative to draw it anyway
     */
    static void print(
            Environment environment, String code, String terms, PrintStream notes, String sees, int keptRows) {
        if (!TerminalSize.isTerminal(environment) && keptRows >= 0) {
            environment.println("others join with:  shoal join " + code + "    (" + terms + ")");
            notes.println(sees);
            return;
        }
        TerminalSize size = TerminalSize.now(environment);
        String qr = TerminalQr.render(code);
        String text = size.wrap("\nOthers join with the invitation below (" + terms + "). " + sees.replace('\n', ' '))
                + "\n\n";
        if (keptRows < 0 || (qr + text).lines().count() + keptRows + 1 <= size.rows()) {
            Terminal.control(environment.out(), qr);
        }
        environment.println(text + "shoal join " + code);
    }

    /** The invitation that {@code up} ends its start with. */
    static void printFirst(Environment environment, String code, Charter charter, String ownPage) {
        if (TerminalSize.isTerminal(
                environment)) { // The proof outlasts the invitation, so it stays out of captured output.
            environment.println("page that can invite  " + ownPage);
        }
        print(
                environment,
                code,
                "24 hours; shoal invite makes more, with a QR code",
                environment.out(),
                sees(Right.COMPUTE, true, charter.isPrivate()),
                START_ROWS);
    }

    /** What an invitation's holder can learn of other people's text. */
    static String sees(Right right, boolean mayCoordinate, boolean isPrivate) {
        if (!right.includes(Right.COMPUTE)) {
            return "Its holder never sees other people's prompts or answers.";
        }
        if (isPrivate) {
            return "Its holder computes and caches layers, from which an expert could rebuild text.\nIt may "
                    + (mayCoordinate
                            ? "come to see all text if the swarm stops being private."
                            : "never stand by or coordinate.");
        }
        return mayCoordinate
                ? "Its holder may come to see all text, by standing by or coordinating. For one\n"
                        + "that only computes: shoal invite --no-standby"
                : "Its holder never stands by or coordinates. It can still rebuild text from the\n"
                        + "layers that it computes, whose cache lies on its disk: see shoal up --private.";
    }

    /** The invitations that can still be used, and those by which present members have come. */
    static ArrayNode list(Ledger ledger, Roster roster, long nowSeconds) {
        ArrayNode all = JsonMapper.shared().createArrayNode();
        for (Ledger.Entry entry : ledger.entries()) {
            List<String> members = members(entry, roster);
            Ledger.State state = entry.state(nowSeconds);
            if (state == Ledger.State.OPEN || !members.isEmpty()) {
                Invitation invitation = entry.invitation();
                ObjectNode row = all.addObject()
                        .put("id", invitation.id())
                        .put("right", invitation.right().text())
                        .put("may_coordinate", invitation.mayCoordinate())
                        .put("state", state.name().toLowerCase(Locale.ROOT))
                        .put(
                                "issued_at",
                                Instant.ofEpochSecond(invitation.issuedAt()).toString())
                        .put(
                                "expires_at",
                                Instant.ofEpochSecond(invitation.expiresAt()).toString())
                        .put("uses", invitation.uses())
                        .put("used", entry.usedBy().size());
                members.forEach(row.putArray("members")::add);
            }
        }
        return all;
    }

    static List<String> members(Ledger.Entry entry, Roster roster) {
        return entry.usedBy().stream()
                .distinct()
                .map(roster::member)
                .flatMap(Optional::stream)
                .map(Member::name)
                .toList();
    }

    static String table(ArrayNode invitations, long nowSeconds, TerminalSize screen) {
        if (invitations.isEmpty()) {
            return "No invitation can be used now. Make one with: shoal invite";
        }
        Stream<List<String>> rows = invitations.valueStream().map(row -> {
            String right = row.path("right").asString();
            String state = row.path("state").asString();
            Duration left = Duration.between(
                    Instant.ofEpochSecond(nowSeconds),
                    Instant.parse(row.path("expires_at").asString()));
            return List.of(
                    row.path("id").asString(),
                    right.equals(Right.COMPUTE.text())
                                    && !row.path("may_coordinate").asBoolean()
                            ? right + ", no standby"
                            : right,
                    row.path("used").asInt() + "/" + row.path("uses").asInt(),
                    state.equals("open") ? span(left) + " left" : state.replace('_', ' '),
                    String.join(
                            ", ",
                            row.path("members")
                                    .valueStream()
                                    .map(name -> name.asString())
                                    .toList()));
        });
        return Columns.of(
                screen,
                Stream.concat(Stream.of(List.of("ID", "RIGHT", "USED", "STATE", "MEMBERS")), rows)
                        .toList(),
                ROW);
    }

    static String span(Duration time) {
        return time.toHours() >= 48
                ? time.toDays() + " d"
                : time.toMinutes() >= 120 ? time.toHours() + " h" : time.toMinutes() + " min";
    }
}
