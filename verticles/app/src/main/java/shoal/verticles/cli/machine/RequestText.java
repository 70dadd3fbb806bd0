package shoal.verticles.cli.machine;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.order.RequestList;
import tools.jackson.databind.JsonNode;

/** The replies of {@code /v1/shoal/requests}, as a terminal shows them. */
final class RequestText {
    private static final int MOST_DETAILS = 2;
    private static final int LEAST_ROWS = 4;

    /** The columns FROM, MODEL and ON, which may be shortened. */
    private static final List<Integer> NAMES = List.of(1, 2, 4);

    private RequestText() {}

    /** @param room what is left of the screen */
    static String list(JsonNode reply, TerminalSize room) {
        RequestList all = OrderCodec.read(RequestList.class, reply);
        if (all.total() == 0) {
            return room.wrap(gaps(reply));
        }
        String notes = room.wrap(Stream.concat(
                        all.requests().stream()
                                .filter(row -> !row.detail().isEmpty())
                                .limit(MOST_DETAILS)
                                .map(row -> row.id() + " is " + row.detail() + "."),
                        Stream.of(gaps(reply), "To end some: shoal cancel ID, or --model MODEL, or --from WHO"))
                .filter(line -> !line.isEmpty())
                .map(ErrorLine::printable)
                .collect(Collectors.joining("\n")));
        // The heading, the line of the omitted requests and an empty one take three.
        RequestList shown = all.within(
                Math.max(LEAST_ROWS, room.rows() - 3 - (int) notes.lines().count()));
        return Columns.shortening(room, NAMES, table(shown)) + "\n\n" + notes;
    }

    private static List<List<String>> table(RequestList shown) {
        var table = new ArrayList<>(List.of(List.of("ID", "FROM", "MODEL", "AGE", "ON", "STATE")));
        for (RequestList.Row row : shown.requests()) {
            table.add(List.of(
                    row.id(),
                    row.who(),
                    row.model(),
                    time(row.seconds()),
                    String.join("+", row.machines()),
                    row.state()));
        }
        for (RequestList.Sum sum : shown.more()) {
            String state = sum.running() == 0
                    ? number(sum.waiting()) + " waiting"
                    : number(sum.running()) + " running"
                            + (sum.waiting() == 0 ? "" : ", " + number(sum.waiting()) + " waiting");
            table.add(List.of("", sum.who(), sum.model(), time(sum.seconds()), "", state));
        }
        if (shown.omitted() > 0) {
            table.add(List.of("", "others", "", "", "", requests(shown.omitted())));
        }
        return table;
    }

    static String cancelled(JsonNode reply) {
        return ("Cancelled " + requests(reply.path("cancelled").asInt()) + ". " + gaps(reply)).strip();
    }

    /** Says which requests a reply does not cover; empty if it covers all. */
    static String gaps(JsonNode reply) {
        if (!reply.path("whole_swarm").asBoolean(true)) {
            return "Requests at other machines are left out: only an administrator sees them.";
        }
        String silent = ModelsCommand.joined(reply.path("silent"), ", ");
        String older = ModelsCommand.joined(reply.path("older"), ", ");
        return ErrorLine.printable(
                ((silent.isEmpty() ? "" : "No reply from " + silent + ", so requests there may be left out. ")
                                + (older.isEmpty()
                                        ? ""
                                        : "Requests at " + older
                                                + " are left out, since another version of Shoal runs there."))
                        .strip());
    }

    static String requests(int count) {
        return number(count) + (count == 1 ? " request" : " requests");
    }

    private static String number(int count) {
        return String.format(Locale.ROOT, "%,d", count);
    }

    static String time(long seconds) {
        return seconds < 100
                ? seconds + " s"
                : seconds < 6000 ? Math.ceilDiv(seconds, 60) + " min" : Math.ceilDiv(seconds, 3600) + " h";
    }
}
