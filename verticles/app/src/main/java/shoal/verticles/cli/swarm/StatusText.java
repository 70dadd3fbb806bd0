package shoal.verticles.cli.swarm;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.StringJoiner;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.Bounds;
import shoal.codec.base.NodeId;
import shoal.codec.internal.models.MirrorCandidates;
import shoal.codec.member.Roster;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.order.Reply;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.JsonNodeFactory;

/** Lays a swarm's status out for a terminal. Other machines wrote much of it, so all of it is made printable. */
final class StatusText {
    /** By a node's state. */
    private static final Map<String, String> DUTIES = Map.of(
            "serving",
            "runs on",
            "helping",
            "runs on",
            "standby",
            "in reserve:",
            "resting",
            "paused:",
            "leaving",
            "paused:");

    private StatusText() {}

    /** What a member does, to follow its name. */
    static String duty(Roster roster, NodeId machine, Right right) {
        return switch (right) {
            case COORDINATE ->
                new MirrorCandidates(roster.members()).firstChoice().contains(machine)
                        ? "computes, and copies the models to stand by"
                        : "computes and can take over as coordinator";
            case COMPUTE -> "computes when it is given layers";
            case ASK -> "may ask the model";
            case FILES, GUEST -> "hands out the model's files";
        };
    }

    static String of(Reply.Status status, boolean details, TerminalSize size) {
        boolean sumsUp = !details && status.roster().isLarge();
        var parts = new ArrayList<String>();
        parts.add(ErrorLine.printable("\"" + status.roster().swarm() + "\""
                        + (status.roster().isPrivate() ? ", private" : "")
                        + (status.pages().page() != null
                                ? "      page and API  " + status.pages().page()
                                : ""))
                + forPeople(status.pages()));
        parts.add(troubles(status, size));
        boolean isBrief = !details && size.columns() < Integer.MAX_VALUE; // Scripts read the tables.
        parts.add(status.models().stream()
                .sorted(Comparator.comparing(model -> model.path("ready").asBoolean(false)))
                .map(model -> isBrief ? size.wrap(brief(model)) : model(model, sumsUp, size))
                .collect(Collectors.joining(isBrief ? "\n" : "\n\n")));
        if (status.models().isEmpty() && status.pages().page() != null) {
            parts.add(status.idle() ? "No model is loaded. shoal run MODEL loads one." : "No coordinator answers yet.");
        }
        parts.add(
                sumsUp
                        ? MembersText.summary(status, size)
                        : MembersText.table(status.roster(), status.models(), status.copies(), size));
        parts.add(CopiesText.table(status, sumsUp, size));
        parts.add(
                details
                        ? LinksText.table(status, size)
                        : sumsUp || isBrief ? "shoal status --details lists each machine and each link." : "");
        parts.removeIf(String::isEmpty);
        return size.wrap(String.join("\n\n", parts));
    }

    /** One line for each thing that is wrong, the worst first. A model that is not ready follows with its own reason. */
    private static String troubles(Reply.Status status, TerminalSize size) {
        List<String> offline = status.roster().members().stream()
                .filter(member -> Boolean.FALSE.equals(member.online()))
                .map(Reply.Member::name)
                .toList();
        List<String> detours = LinksText.detours(status);
        return Stream.concat(
                        Stream.concat(CopiesText.troubles(status), warnings(status)),
                        Stream.of(
                                offline.isEmpty()
                                        ? ""
                                        : MembersText.some(offline) + (offline.size() == 1 ? " is" : " are")
                                                + " offline.",
                                detours.isEmpty()
                                        ? ""
                                        : "No direct link for " + MembersText.some(detours) + "; --details says why."))
                .filter(line -> !line.isEmpty())
                .map(line -> size.wrap("! ", ErrorLine.printable(line)))
                .collect(Collectors.joining("\n"));
    }

    /** Machines with the same warning share its line. */
    private static Stream<String> warnings(Reply.Status status) {
        var alike = new LinkedHashMap<String, List<String>>();
        status.warnings()
                .forEach(each -> alike.computeIfAbsent(each.text(), _ -> new ArrayList<>())
                        .add(each.machine()));
        return alike.entrySet().stream().map(each -> MembersText.some(each.getValue()) + ": " + each.getKey());
    }

    /** The lines that follow the page's address, each after a line break. */
    static String forPeople(Reply.Pages pages) {
        String plain = Objects.toString(pages.lanPage(), "");
        String lasting = Objects.toString(pages.lastingPage(), "");
        String secure = Objects.toString(pages.securePage(), "");
        boolean isNews = !plain.isEmpty() && !plain.equals(pages.page());
        String unencrypted = lasting.isEmpty() ? (isNews ? plain : "") : lasting + (isNews ? ", or " + plain : "");

        return Stream.of(
                        secure.isEmpty() ? "" : "other devices " + secure,
                        unencrypted.isEmpty()
                                ? ""
                                : (secure.isEmpty() ? "other devices " : "unencrypted   ") + unencrypted,
                        Objects.toString(pages.pageTrouble(), ""))
                .filter(line -> !line.isEmpty())
                .map(line -> "\n" + ErrorLine.printable(line))
                .collect(Collectors.joining());
    }

    /** Which machines answer, and which could take their place. */
    static String brief(JsonNode model) {
        var byDuty = new LinkedHashMap<String, List<String>>();
        for (JsonNode node : model.path("nodes")) {
            String spared = node.path("in_use").asBoolean(false)
                    ? "in use:"
                    : node.path("on_battery").asBoolean(false) ? "on battery:" : null;
            if (DUTIES.getOrDefault(node.path("state").asString(""), spared) instanceof String duty) {
                byDuty.computeIfAbsent(duty, _ -> new ArrayList<>())
                        .add(name(node)
                                + (spared == null || spared.equals(duty) ? "" : " (" + spared.replace(":", ")"))
                                + device(node).replaceFirst("^ on (.*)", " ($1)"));
            }
        }
        String duties = Stream.of("runs on", "in reserve:", "paused:", "in use:", "on battery:")
                .filter(byDuty::containsKey)
                .map(duty -> duty + " "
                        + MembersText.some(byDuty.getOrDefault(duty, List.of()).stream()
                                .sorted()
                                .toList()))
                .collect(Collectors.joining("; "));
        return head(model)
                + (duties.isEmpty() ? "" : "\n  " + ErrorLine.printable(duties))
                + excluded(model)
                + liars(model);
    }

    private static String head(JsonNode model) {
        int requests = model.path("generations").asInt();
        String head = ErrorLine.printable(model.path(model.has("name") ? "name" : "model")
                        .asString("") + ": "
                + (model.path("ready").asBoolean()
                        ? "ready" + (requests == 0 ? "" : ", " + requests + (requests == 1 ? " request" : " requests"))
                        : model.path("reason").asString("") + remedy(model)));
        for (JsonNode prompt : model.path("prompts").valueStream().limit(1).toList()) {
            head += "\n  "
                    + ErrorLine.printable(prompt.path("text").asString("")).replace("; ", "\n  ");
        }
        return head;
    }

    private static String model(JsonNode model, boolean sumsUp, TerminalSize screen) {
        String head = head(model);
        if (model.has("coordinator")) {
            head += "\n" + ErrorLine.printable("  coordinated by " + name(model.path("coordinator")));
        }
        List<List<String>> rows = model.path("nodes")
                .valueStream()
                .filter(node -> node.path("role").asString().equals(Role.NODE.text()))
                .sorted(Comparator.<JsonNode>comparingInt(
                                node -> node.path("stages").path(0).path(0).asInt(Integer.MAX_VALUE))
                        .thenComparing(StatusText::name))
                .map(node -> {
                    boolean serves = !node.path("stages").isEmpty();
                    JsonNode layers = node.path(serves ? "stages" : "layers");
                    String state = node.path("state").asString();
                    return List.of(
                            "  " + name(node),
                            state.equals("standby")
                                    ? "spare"
                                    : state.equals("helping") && !layers.isEmpty() ? "helping, spare" : state,
                            layers.isEmpty() ? "" : "layers " + layers(layers),
                            memory(node),
                            (speed(node) + device(node)).strip());
                })
                .toList();
        return (rows.isEmpty() ? head : head + "\n" + (sumsUp ? summary(rows, screen) : Columns.of(screen, rows)))
                + groups(model, sumsUp, screen)
                + excluded(model)
                + liars(model);
    }

    /** The serving nodes keep their rows, and the others get one line for each state. */
    private static String summary(List<List<String>> rows, TerminalSize screen) {
        var byState = new TreeMap<String, List<List<String>>>(
                Comparator.comparing("idle"::equals).thenComparing(Object::toString));
        rows.forEach(row ->
                byState.computeIfAbsent(row.get(1), _ -> new ArrayList<>()).add(row));
        var lines = new StringJoiner("\n");
        if (byState.remove("serving") instanceof List<List<String>> serving) {
            lines.add(Columns.of(screen, serving));
        }
        byState.forEach((state, alike) -> lines.add(ErrorLine.printable("  " + alike.size() + " " + state + ": "
                + MembersText.some(
                        alike.stream().map(row -> row.getFirst().strip()).toList()))));
        return lines.toString();
    }

    /** To follow a model's reason. */
    static String remedy(JsonNode model) {
        String remedy = model.path("remedy").asString("");
        return remedy.isEmpty() ? "" : " " + remedy;
    }

    /** An older coordinator tells neither this nor the speed. */
    private static String memory(JsonNode node) {
        return node.has("memory_bytes")
                ? MemberConsole.amounts(
                        node.path("used_bytes").asLong(),
                        node.path("memory_bytes").asLong())
                : "";
    }

    private static String speed(JsonNode node) {
        double rate = node.path("tokens_per_second_alone").asDouble(0);
        if (node.path("in_use").asBoolean(false)) {
            return "in use";
        }
        return node.path("on_battery").asBoolean(false)
                ? "on battery"
                : rate == 0 ? "" : PlanText.rate(rate) + " tokens/s";
    }

    /** A device's name has a colon, and those of a CPU's kernels have none. */
    private static String device(JsonNode node) {
        String kernels = node.path("kernels").asString("");
        return kernels.contains(":") ? " on " + kernels : "";
    }

    private static String groups(JsonNode model, boolean sumsUp, TerminalSize screen) {
        var text = new StringBuilder();
        for (JsonNode group : model.path("groups")) {
            var head = new StringJoiner(", ");
            head.add("  layers " + layers(JsonNodeFactory.instance.arrayNode().add(group.path("layers")))
                    + " are computed together");
            if (group.path("gain").asDouble() > 0) {
                head.add(String.format(
                        Locale.ROOT,
                        "%.2f × as fast as alone",
                        group.path("gain").asDouble()));
            }
            if (group.path("exchange_ms").asDouble() > 0) {
                head.add(String.format(
                        Locale.ROOT,
                        "%d exchanges of %.3f ms a token",
                        group.path("exchanges").asInt(),
                        group.path("exchange_ms").asDouble()));
            }
            List<List<String>> rows = group.path("members")
                    .valueStream()
                    .filter(member ->
                            !sumsUp || !member.path("trouble").asString("").isEmpty())
                    .map(member -> List.of(
                            "    " + nameIn(model, member.path("node")),
                            member.path("state").asString(),
                            String.format(
                                    Locale.ROOT,
                                    "%3.0f %%",
                                    100 * member.path("share").asDouble()),
                            member.path("trouble").asString()))
                    .toList();
            text.append("\n").append(head).append(rows.isEmpty() ? "" : "\n" + Columns.of(screen, rows));
        }
        return text.toString();
    }

    private static String excluded(JsonNode model) {
        JsonNode nodes = model.path("audits").path("excluded");
        return nodes.isEmpty()
                ? ""
                : "\n"
                        + ErrorLine.printable("  kept out of groups after a false result: "
                                + nodes.valueStream()
                                        .map(id -> nameIn(model, id))
                                        .collect(Collectors.joining(", ")));
    }

    /** A node that has left is no longer listed, and goes by its id. */
    private static String nameIn(JsonNode model, JsonNode id) {
        return name(model.path("nodes")
                .valueStream()
                .filter(each -> each.path("id").equals(id))
                .findFirst()
                .orElse(JsonNodeFactory.instance.objectNode().set("id", id)));
    }

    private static String liars(JsonNode model) {
        var text = new StringBuilder();
        for (JsonNode liar : model.path("audits").path("liars")) {
            text.append("\n")
                    .append(ErrorLine.printable("  " + nameIn(model, liar.path("id")) + " is barred since "
                            + liar.path("time").asString("") + ": it "
                            + liar.path("charge").asString("") + "."))
                    .append("\n")
                    .append(ErrorLine.printable("    evidence, at coordinator "
                            + Bounds.abridge(liar.path("judge").asString(""), 17) + ": "
                            + liar.path("evidence").asString("")));
        }
        return text.toString();
    }

    /** A node that joined with a profile has no name. */
    static String name(JsonNode machine) {
        String name = machine.path("name").asString("");
        return name.isEmpty() ? machine.path("id").asString().substring(0, 8) : name;
    }

    /** Neighbouring ranges are told as one. */
    static String layers(JsonNode ranges) {
        var all = new BitSet();
        ranges.forEach(range -> all.set(range.path(0).asInt(), range.path(1).asInt() + 1));
        var text = new StringJoiner(", ");
        for (int first = all.nextSetBit(0); first >= 0; first = all.nextSetBit(all.nextClearBit(first))) {
            int last = all.nextClearBit(first) - 1;
            text.add(first == last ? String.valueOf(first) : first + "–" + last);
        }
        return text.toString();
    }
}
