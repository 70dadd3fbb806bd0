package shoal.verticles.cli.swarm;

import java.io.PrintStream;
import java.util.Locale;
import java.util.stream.Collectors;
import shoal.codec.base.Bounds;
import tools.jackson.databind.JsonNode;

/** Prints the part of a plan that compares one machine alone, a pipeline by layers, and groups. */
final class ChoiceText {
    private ChoiceText() {}

    static void print(JsonNode choices, PrintStream out) {
        out.println("what each choice would give:");
        printOption(choices, "alone", "one machine", out);
        printOption(choices, "layers", "by layers", out);
        printOption(choices, "together", "together", out);
        JsonNode together = choices.path("together");
        together.path("groups").forEach(group -> printGroup(group, out));
        if (together.has("groups") && together.has("why_not")) {
            out.println("    not chosen: " + together.path("why_not").asString());
        }
        together.path("left_out")
                .forEachEntry((node, why) ->
                        out.printf(Locale.ROOT, "    without %s: %s%n", PlanCommand.name(node), why.asString()));
        out.println();
    }

    private static void printOption(JsonNode choices, String key, String label, PrintStream out) {
        JsonNode option = choices.path(key);
        if (!option.has("ms_per_token")) {
            out.printf(
                    Locale.ROOT, "  %-12s %s%n", label, option.path("why_not").asString());
            return;
        }
        out.printf(
                Locale.ROOT,
                "  %-12s %9.2f ms a token, up to %.1f tokens/s for many, on %s%s%n",
                label,
                option.path("ms_per_token").asDouble(),
                1000 / Math.max(1e-6, option.path("slowest_ms").asDouble()),
                option.path("nodes")
                        .valueStream()
                        .map(node -> PlanCommand.name(node.asString()))
                        .collect(Collectors.joining(", ")),
                key.equals(choices.path("chosen").asString()) ? "  <- chosen" : "");
    }

    private static void printGroup(JsonNode group, PrintStream out) {
        String serves = group.path("serves").asString("all");
        out.printf(
                Locale.ROOT,
                "    layers %s%s: %.2f ms, of which %d exchanges take %.2f; %s%n",
                PlanCommand.range(group.path("layers")),
                serves.equals("all") ? "" : ", for " + serves + " only",
                group.path("ms").asDouble(),
                group.path("exchanges").asInt(),
                group.path("exchanges_ms").asDouble(),
                group.path("members")
                        .valueStream()
                        .map(member ->
                                PlanCommand.name(member.path("node").asString()) + " " + percent(member.path("share")))
                        .collect(Collectors.joining(", ")));
        JsonNode running = group.path("running");
        if (running.has("ms")) {
            out.printf(
                    Locale.ROOT,
                    "      measured: %.2f ms, the median exchange %.3f ms; shares now %s%n",
                    running.path("ms").asDouble(),
                    running.path("median_exchange_ms").asDouble(),
                    running.path("shares")
                            .valueStream()
                            .map(ChoiceText::percent)
                            .collect(Collectors.joining(", ")));
        }
        if (!running.path("trouble").asString("").isEmpty()) {
            out.println("      waits for "
                    + Bounds.printable(running.path("trouble").asString()));
        }
    }

    private static String percent(JsonNode share) {
        return Math.round(100 * share.asDouble()) + " %";
    }

    /** What a node does in the chosen groups, such as "helps with layers 0-26"; empty if it is no helper. */
    static String help(JsonNode choices, String node) {
        String layers = choices.at("/together/groups")
                .valueStream()
                .filter(group -> group.path("members")
                        .valueStream()
                        .skip(1)
                        .anyMatch(member -> member.path("node").asString().equals(node)))
                .map(group -> PlanCommand.range(group.path("layers")))
                .collect(Collectors.joining(", "));
        return layers.isEmpty() || !choices.path("chosen").asString("").equals("together")
                ? ""
                : "helps with layers " + layers;
    }
}
