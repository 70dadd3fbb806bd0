package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.codec.base.ByteSize;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.cli.machine.Capacities;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.environment.Environment;
import shoal.verticles.forecast.ModelRecommendation;
import shoal.verticles.forecast.ModelRequirements;
import shoal.verticles.forecast.PlacementForecast;
import shoal.verticles.forecast.SwarmCapacity;
import shoal.verticles.hub.ModelCatalogue;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Lists the catalogue, with what this swarm would make of each model. It makes no request to the hub. */
@Command(
        name = "search",
        description = "Find models by name, and say whether they fit this swarm and how fast they would be.",
        mixinStandardHelpOptions = true)
public final class SearchCommand implements Callable<Integer> {
    private static final List<String> HEADINGS = List.of("NAME", "SIZE", "FITS", "CTX", "TOK/S", "ABILITIES");
    private static final String LEGEND =
            "\n\nCTX is the longest context that fits, and TOK/S the expected tokens a second."
                    + "\nshoal plan NAME tells more, and shoal run NAME fetches a model.";

    @Parameters(
            paramLabel = "WORD",
            description = "A part of the name, such as qwen, 8b or embed; or vision, tools or thinking.")
    private List<String> words = List.of();

    @Option(names = "--json", description = "Print one JSON object, with repositories and licences.")
    private boolean json;

    @Option(names = "--all", description = "List all models below the three that are recommended, as in a pipe.")
    private boolean all;

    @Mixin
    private final SwarmStoreOption store;

    private final Environment environment;

    SearchCommand(Environment environment) {
        this.environment = environment;
        store = new SwarmStoreOption(environment);
    }

    @Override
    public Integer call() throws IOException {
        String wanted = String.join(" ", words);
        List<ModelCatalogue.Entry> found = ModelCatalogue.search(wanted);
        if (found.isEmpty() && !json) {
            throw new IOException("no short name has '" + wanted + "'." + ModelCatalogue.suggestion(wanted)
                    + " 'shoal search --all' lists all, and 'shoal plan hf.co/OWNER/REPO' tells of any other model.");
        }
        SwarmCapacity swarm = Capacities.survey(
                environment, store, found.stream().map(ModelRequirements::of).toList());
        ObjectNode report = JsonMapper.shared().createObjectNode();
        ArrayNode models = report.putArray("models");
        boolean isSeen = TerminalSize.isTerminal(environment);
        var rows = new ArrayList<List<String>>(isSeen ? List.of(HEADINGS) : List.of());
        for (ModelCatalogue.Entry entry : found) {
            PlacementForecast forecast = swarm.forecast(ModelRequirements.of(entry));
            int context = forecast.fits() ? swarm.longestContext(entry) : 0;
            models.addObject()
                    .put("name", entry.name())
                    .put("source", entry.address())
                    .put("size", entry.size())
                    .put("licence", entry.licence())
                    .put("embeds", entry.embeds())
                    .putPOJO("capabilities", entry.capabilities())
                    .put("longest_context", context == 0 ? null : Integer.valueOf(context))
                    .setAll(forecast.toJson());
            rows.add(isSeen ? forPeople(entry, forecast, context) : forScripts(entry, forecast, context));
        }
        List<ModelRecommendation> picks = words.isEmpty() ? ModelRecommendation.of(swarm) : List.of();
        if (json) {
            picks.stream().map(ModelRecommendation::toJson).forEach(report.putArray("picks")::add);
            environment.println(report.putPOJO("absent", swarm.absent()));
        } else {
            // The whole list would push the picks off the screen. Scripts read it, and get nothing else.
            picks.forEach(pick -> (isSeen ? environment.out() : environment.err()).println(pick.text() + "\n"));
            environment.println(
                    all || picks.isEmpty() || !isSeen
                            ? Columns.of(TerminalSize.now(environment), rows) + (isSeen ? LEGEND : "")
                            : "shoal run NAME fetches one, and chats with it.\nshoal search WORD finds others by name, or by vision, tools or thinking.\nshoal search --all lists all "
                                    + found.size() + ".");
        }
        return CommandLine.ExitCode.OK;
    }

    /** One line within 80 columns. */
    private static List<String> forPeople(ModelCatalogue.Entry entry, PlacementForecast forecast, int context) {
        int machines = forecast.machines().size();
        return List.of(
                entry.name(),
                size(entry),
                forecast.fits()
                        ? machines == 1 ? "on 1 machine" : "on " + machines + " machines"
                        : forecast.missingBytes() == 0 ? "barely" : "lacks " + ByteSize.text(forecast.missingBytes()),
                context < 1024 ? "" : context / 1024 + "k",
                entry.embeds() ? "" : forecast.speed().replaceAll("[^\\d.]", ""),
                entry.embeds() ? "embeddings" : String.join(" ", entry.capabilities()));
    }

    private static List<String> forScripts(ModelCatalogue.Entry entry, PlacementForecast forecast, int context) {
        return List.of(
                "  " + entry.name(),
                size(entry),
                forecast.where() + (context < 1024 ? "" : ", context " + context / 1024 + "k"),
                entry.embeds() ? "for embeddings" : forecast.speed());
    }

    private static String size(ModelCatalogue.Entry entry) {
        return String.format(Locale.ROOT, "%7s", ByteSize.text(entry.size()));
    }
}
