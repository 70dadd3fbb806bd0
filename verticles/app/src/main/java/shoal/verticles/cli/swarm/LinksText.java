package shoal.verticles.cli.swarm;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.order.ModelStatus;
import shoal.verticles.order.Reply;
import shoal.verticles.peer.NetworkPath;

/** Tells in a terminal how the machines reach each other. */
final class LinksText {
    private LinksText() {}

    static String table(Reply.Status status, TerminalSize screen) {
        List<List<String>> rows = rows(status);
        return rows.isEmpty()
                ? ""
                : Columns.of(
                        screen,
                        Stream.concat(Stream.of(List.of("LINK", "WAY", "WHY")), rows.stream())
                                .toList());
    }

    /** The pairs that need a relay or a tunnel. */
    static List<String> detours(Reply.Status status) {
        String direct = new NetworkPath(null, false, "").toString();
        return rows(status).stream()
                .filter(row -> !row.get(1).equals(direct) && !row.get(2).equals(NetworkPath.SEARCHING))
                .map(List::getFirst)
                .toList();
    }

    /** One row for each pair of machines: this machine's own links, and those that the nodes report. */
    private static List<List<String>> rows(Reply.Status status) {
        var rows = new TreeMap<String, List<String>>();
        for (Reply.Member member : status.roster().members()) {
            if (member.way() instanceof String way) {
                link(rows, status.roster().machine(), member.name(), way, Objects.toString(member.why(), ""));
            }
        }
        for (ModelStatus model : status.readModels()) {
            var names = new HashMap<String, String>();
            model.nodes().forEach(node -> names.put(node.id(), StatusText.name(node)));
            for (ModelStatus.Node node : model.nodes()) {
                node.ways()
                        .forEach(way -> link(rows, StatusText.name(node), names.get(way.to()), way.way(), way.why()));
            }
        }
        return List.copyOf(rows.values());
    }

    private static void link(Map<String, List<String>> rows, String from, @Nullable String to, String way, String why) {
        if (to != null && !from.equals(to)) {
            String pair = from.compareTo(to) < 0 ? from + " – " + to : to + " – " + from;
            rows.putIfAbsent(pair, List.of(pair, way, why));
        }
    }
}
