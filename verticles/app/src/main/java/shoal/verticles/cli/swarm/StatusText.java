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
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.core.member.Roster;
import shoal.core.models.MirrorCandidates;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.order.ModelStatus;
import shoal.verticles.order.Reply;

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
        parts.add(status.readModels().stream()
                .sorted(Comparator.comparing(ModelStatus::ready))
                .map(model -> isBrief ? size.wrap(brief(model)) : model(model, sumsUp, size))
                .collect(Collectors.joining(isBrief ? "\n" : "\n\n")));
        if (status.models().isEmpty() && status.pages().page() != null) {
            parts.add(status.idle() ? "No model is loaded. shoal run MODEL loads one." : "No coordinator answers yet.");
        }
        parts.add(
                sumsUp
                        ? MembersText.summary(status, size)
                        : MembersText.table(status.roster(), status.readModels(), status.copies(), size));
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
    static String brief(ModelStatus model) {
        var byDuty = new LinkedHashMap<String, List<String>>();
        for (ModelStatus.Node node : model.nodes()) {
            String spared =
                    node.resources().inUse() ? "in use:" : node.resources().onBattery() ? "on battery:" : null;
            if (DUTIES.getOrDefault(node.state(), spared) instanceof String duty) {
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
        return head(model) + (duties.isEmpty() ? "" : "\n  " + ErrorLine.printable(duties)) + audits(model);
    }

    private static String head(ModelStatus model) {
        int requests = model.generations();
        String head = ErrorLine.printable(Objects.toString(model.name(), Objects.toString(model.model(), "")) + ": "
                + (model.ready()
                        ? "ready" + (requests == 0 ? "" : ", " + requests + (requests == 1 ? " request" : " requests"))
                        : whyNotReady(model)));
        return model.prompts().isEmpty()
                ? head
                : head + "\n  "
                        + ErrorLine.printable(model.prompts().getFirst().text()).replace("; ", "\n  ");
    }

    private static String model(ModelStatus model, boolean sumsUp, TerminalSize screen) {
        String head = head(model);
        if (model.coordinator() instanceof ModelStatus.Coordinator leader) {
            head += "\n" + ErrorLine.printable("  coordinated by " + name(leader.name(), leader.id()));
        }
        List<List<String>> rows = model.nodes().stream()
                .filter(node -> node.role().equals(Role.NODE.text()))
                .sorted(Comparator.comparingInt(StatusText::firstLayer).thenComparing(node -> name(node)))
                .map(StatusText::row)
                .toList();
        return (rows.isEmpty() ? head : head + "\n" + (sumsUp ? summary(rows, screen) : Columns.of(screen, rows)))
                + groups(model, sumsUp, screen)
                + audits(model);
    }

    static int firstLayer(ModelStatus.Node node) {
        return node.stages().isEmpty()
                ? Integer.MAX_VALUE
                : node.stages().getFirst().getFirst();
    }

    private static List<String> row(ModelStatus.Node node) {
        List<List<Integer>> layers = node.stages().isEmpty() ? node.layers() : node.stages();
        String state = node.state();
        ModelStatus.Resources has = node.resources();
        return List.of(
                "  " + name(node),
                state.equals("standby")
                        ? "spare"
                        : state.equals("helping") && !layers.isEmpty() ? "helping, spare" : state,
                layers.isEmpty() ? "" : "layers " + layers(layers),
                has.memoryBytes() instanceof Long offered ? MemberConsole.amounts(has.usedBytes(), offered) : "",
                (speed(has) + device(node)).strip());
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

    static String whyNotReady(ModelStatus model) {
        return Objects.toString(model.reason(), "") + (model.remedy().isEmpty() ? "" : " " + model.remedy());
    }

    private static String speed(ModelStatus.Resources has) {
        double rate = has.tokensPerSecondAlone();
        return has.inUse()
                ? "in use"
                : has.onBattery() ? "on battery" : rate == 0 ? "" : PlanText.rate(rate) + " tokens/s";
    }

    /** A device's name has a colon, and those of a CPU's kernels have none. */
    private static String device(ModelStatus.Node node) {
        return node.kernels().contains(":") ? " on " + node.kernels() : "";
    }

    private static String groups(ModelStatus model, boolean sumsUp, TerminalSize screen) {
        var text = new StringBuilder();
        for (ModelStatus.Group group : model.groups()) {
            var head = new StringJoiner(", ");
            head.add("  layers " + layers(List.of(group.layers())) + " are computed together");
            if (group.gain() > 0) {
                head.add(String.format(Locale.ROOT, "%.2f × as fast as alone", group.gain()));
            }
            if (group.exchangeMs() > 0) {
                head.add(String.format(
                        Locale.ROOT, "%d exchanges of %.3f ms a token", group.exchanges(), group.exchangeMs()));
            }
            List<List<String>> rows = group.members().stream()
                    .filter(member -> !sumsUp || !member.trouble().isEmpty())
                    .map(member -> List.of(
                            "    " + nameIn(model, member.node()),
                            member.state(),
                            String.format(Locale.ROOT, "%3.0f %%", 100 * member.share()),
                            member.trouble()))
                    .toList();
            text.append("\n").append(head).append(rows.isEmpty() ? "" : "\n" + Columns.of(screen, rows));
        }
        return text.toString();
    }

    private static String audits(ModelStatus model) {
        var lines = new ArrayList<String>();
        if (model.audits() instanceof ModelStatus.Audits audits) {
            if (!audits.excluded().isEmpty()) {
                lines.add("  kept out of groups after a false result: "
                        + audits.excluded().stream()
                                .map(id -> nameIn(model, id))
                                .collect(Collectors.joining(", ")));
            }
            for (ModelStatus.Liar liar : audits.liars()) {
                lines.add("  " + nameIn(model, liar.id()) + " is barred since " + liar.time() + ": it " + liar.charge()
                        + ".");
                lines.add("    evidence, at coordinator " + Bounds.abridge(liar.judge(), 17) + ": " + liar.evidence());
            }
        }
        return lines.stream().map(line -> "\n" + ErrorLine.printable(line)).collect(Collectors.joining());
    }

    /** A node that has left is no longer listed, and goes by its id. */
    private static String nameIn(ModelStatus model, String id) {
        return name(
                model.nodes().stream()
                        .filter(each -> each.id().equals(id))
                        .findFirst()
                        .map(ModelStatus.Node::name)
                        .orElse(""),
                id);
    }

    static String name(ModelStatus.Node node) {
        return name(node.name(), node.id());
    }

    /** A node that joined with a profile has no name. */
    private static String name(String name, String id) {
        return name.isEmpty() ? id.substring(0, 8) : name;
    }

    /** Neighbouring ranges are told as one. */
    static String layers(List<List<Integer>> ranges) {
        var all = new BitSet();
        ranges.forEach(range -> all.set(range.getFirst(), range.getLast() + 1));
        var text = new StringJoiner(", ");
        for (int first = all.nextSetBit(0); first >= 0; first = all.nextSetBit(all.nextClearBit(first))) {
            int last = all.nextClearBit(first) - 1;
            text.add(first == last ? String.valueOf(first) : first + "–" + last);
        }
        return text.toString();
    }
}
