package shoal.verticles.cli.swarm;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;

/** Says in a few sentences which machines a plan uses, how fast that is, and why each of the others does not compute. */
final class PlanText {
    private final Environment environment;
    private final JsonNode plan;
    /** What is chosen in the end: the layers' placement, a way to place experts, or groups. */
    private final JsonNode chosen;

    private PlanText(Environment environment, JsonNode plan) {
        this.environment = environment;
        this.plan = plan;
        JsonNode mixture = plan.path("mixture");
        chosen = isTogether()
                ? plan.at("/choices/together")
                : mixture.has("chosen") && !mixture.path("chosen").asString().equals("layers")
                        ? mixture.path(mixture.path("chosen").asString())
                        : plan;
    }

    static String of(Environment environment, JsonNode plan) {
        return plan.has("load") ? underLoad(environment, plan) : new PlanText(environment, plan).text();
    }

    /** While many requests run, all pipelines together tell more than the best single one. */
    private static String underLoad(Environment environment, JsonNode plan) {
        JsonNode load = plan.path("load");
        var rows = new ArrayList<List<String>>();
        var placed = new HashSet<String>();
        int number = 0;
        for (JsonNode pipeline : load.path("pipelines")) {
            var layers = new LinkedHashMap<String, ArrayNode>();
            for (JsonNode stage : pipeline) {
                layers.computeIfAbsent(
                                stage.path("node").asString(),
                                _ -> JsonMapper.shared().createArrayNode())
                        .add(stage.path("layers"));
            }
            String where = load.path("pipelines").size() == 1 ? "" : " in pipeline " + ++number;
            layers.forEach((id, ranges) ->
                    rows.add(List.of("  " + PlanCommand.name(id), "computes layers " + layers(ranges) + where)));
            placed.addAll(layers.keySet());
        }
        plan.path("nodes")
                .valueStream()
                .map(node -> node.path("node").asString())
                .filter(id -> !placed.contains(id))
                .forEach(id -> rows.add(List.of("  " + PlanCommand.name(id), "would not make it faster")));
        String summary = "With its present load of " + load.path("requests").asInt() + " requests, it runs best in "
                + (number == 0 ? "one pipeline" : number + " pipelines") + ", at about "
                + rate(load.path("tokens_per_second").asDouble()) + " tokens a second for all answers together.";
        TerminalSize terminal = TerminalSize.now(environment);
        return terminal.wrap(ErrorLine.printable(plan.path("model").asString() + " has "
                        + plan.path("layers").asInt() + " layers."))
                + "\n" + terminal.wrap(summary) + "\n\n" + Columns.of(terminal, rows)
                + "\n\n--sequences 1 plans for one answer.";
    }

    /** Puts the machines' names in the place of their ids, wherever a plan has them. */
    static JsonNode withNames(JsonNode plan) {
        String json = plan.toString();
        for (Map.Entry<String, JsonNode> each : plan.path("names").properties()) {
            String name = JsonMapper.shared()
                    .valueToTree(ErrorLine.printable(each.getValue().asString("")))
                    .toString();
            json = each.getKey().matches("[0-9a-f]{64}") ? json.replace('"' + each.getKey() + '"', name) : json;
        }
        return JsonMapper.shared().readTree(json);
    }

    static String rate(double tokensPerSecond) {
        return String.format(Locale.ROOT, tokensPerSecond < 10 ? "%.1f" : "%.0f", tokensPerSecond);
    }

    private boolean isTogether() {
        return plan.at("/choices/chosen").asString("").equals("together");
    }

    private String text() {
        var rows = new ArrayList<List<String>>();
        var working = new ArrayList<String>();
        List<JsonNode> nodes = plan.path("nodes")
                .valueStream()
                .sorted(Comparator.comparing(
                        node -> work(node.path("node").asString()).isEmpty()))
                .toList();
        for (JsonNode node : nodes) {
            String id = node.path("node").asString();
            String work = work(id);
            if (!work.isEmpty()) {
                working.add(PlanCommand.name(id));
            }
            rows.add(List.of("  " + PlanCommand.name(id), work.isEmpty() ? whyIdle(node) : work));
        }
        for (String reason : List.of("on_battery", "in_use")) {
            plan.path(reason)
                    .valueStream()
                    .map(JsonNode::asString)
                    .filter(id -> nodes.stream()
                            .noneMatch(node -> node.path("node").asString().equals(id)))
                    .forEach(id -> rows.add(List.of(
                            "  " + PlanCommand.name(id),
                            "is " + reason.replace('_', ' ') + ", and the others can do without it")));
        }
        String where = working.size() == 1
                ? working.getFirst() + " alone"
                : String.join(", ", working.subList(0, working.size() - 1)) + " and " + working.getLast();
        double one = 1000 / Math.max(1e-6, chosen.path("ms_per_token").asDouble());
        double many = chosen.has("slowest_ms")
                ? 1000 / Math.max(1e-6, chosen.path("slowest_ms").asDouble())
                : one;
        TerminalSize terminal = TerminalSize.now(environment);
        return Stream.of(
                                plan.path("model").asString() + " has "
                                        + plan.path("layers").asInt() + " layers.",
                                "It runs best on " + where + ", at about " + rate(one) + " tokens a second.",
                                working.size() > 1 && plan.path("sequences").isNull()
                                        ? "That plan is for many answers at once; --sequences 1 plans for one."
                                        : "",
                                plan.path("context").asInt(0)
                                                < plan.path("wanted_context").asInt(0)
                                        ? String.format(
                                                Locale.ROOT,
                                                "The memory limits its context to %,d tokens.",
                                                plan.path("context").asInt())
                                        : "",
                                many > 1.2 * one
                                        ? "Several answers at once reach up to " + rate(many) + " together."
                                        : "")
                        .filter(sentence -> !sentence.isEmpty())
                        .map(ErrorLine::printable)
                        .map(terminal::wrap)
                        .collect(Collectors.joining("\n"))
                + "\n\n" + Columns.of(terminal, rows) + "\n\n"
                + (plan.path("measured").asBoolean()
                        ? ""
                        : "Not every machine's speed is known yet, so that is a guess.\n")
                + "--details shows the times, the memory and the other choices.";
    }

    private String work(String id) {
        ArrayNode ranges = JsonMapper.shared().createArrayNode();
        plan.path("stages")
                .valueStream()
                .filter(stage -> stage.path("node").asString().equals(id))
                .forEach(stage -> ranges.add(stage.path("layers")));
        return Stream.of(
                        ranges.isEmpty() ? "" : "computes layers " + layers(ranges),
                        ChoiceText.help(plan.path("choices"), id).replace('-', '–'),
                        chosen.path("shares").has(id)
                                ? "holds experts "
                                        + chosen.path("shares").path(id).asString()
                                : "")
                .filter(part -> !part.isEmpty())
                .collect(Collectors.joining(", and "));
    }

    private static String layers(JsonNode ranges) {
        return StatusText.layers(ranges.valueStream()
                .map(range -> List.of(range.path(0).asInt(), range.path(1).asInt()))
                .toList());
    }

    private static String whyIdle(JsonNode node) {
        String why = !node.has("with")
                ? "is not needed"
                : node.path("with").isNull() ? "has too little memory to take a part" : "would not make it faster";
        return why
                + (node.path("copies").isEmpty()
                        ? ""
                        : "; it keeps layers " + layers(node.path("copies")) + " in reserve");
    }
}
