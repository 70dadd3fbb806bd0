package shoal.verticles.cli.machine;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import shoal.codec.base.ByteSize;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;

/** Lists the swarm's models, with a line for each disk that has a part. */
@Command(
        name = "list",
        description = "List the swarm's models, and what they take on which machine.",
        mixinStandardHelpOptions = true)
public final class ListCommand extends ModelsCommand {

    ListCommand(Environment environment) {
        super(environment);
    }

    @Override
    void run(ModelApiClient swarm) throws IOException, InterruptedException {
        List<JsonNode> all = swarm.all();
        if (json) {
            all.forEach(environment::println);
            return;
        }
        if (all.isEmpty()) {
            environment.println("The swarm has no model yet. shoal search lists some, shoal pull adds one.");
            return;
        }
        var rows = new ArrayList<List<String>>(List.of(List.of("NAME", "SIZE", "ON DISK")));
        for (JsonNode model : all) {
            List<String> disks = disks(model);
            long size = model.path("size").asLong(0);
            rows.add(List.of(
                    model.path("name").asString(),
                    size == 0 ? "" : ByteSize.text(size),
                    disks.isEmpty() ? "" : disks.getFirst()));
            disks.stream().skip(1).forEach(disk -> rows.add(List.of("", "", disk)));
        }
        environment.println(Columns.of(TerminalSize.now(environment), rows));
        Stream<String> sources = all.stream()
                .flatMap(model -> model.findValues("source_bytes").stream())
                .filter(bytes -> bytes.asLong(0) > 0)
                .limit(1)
                .map(_ -> "shoal rm --sources MODEL frees a converted model's safetensors.");
        String notes = Stream.concat(all.stream().map(ListCommand::trouble), sources)
                .filter(line -> !line.isEmpty())
                .map(ErrorLine::printable)
                .collect(Collectors.joining("\n"));
        if (!notes.isEmpty()) {
            Terminal.printWrapped(environment, "\n" + notes);
        }
    }

    static List<String> disks(JsonNode model) {
        var lines = new ArrayList<String>();
        for (JsonNode disk : model.path("disks")) {
            String machine =
                    disk.path("machine").asString() + (disk.path("online").asBoolean(true) ? ": " : " (off): ");
            for (var kind : List.of(
                    Map.entry("bytes", ""),
                    Map.entry("source_bytes", " safetensors"),
                    Map.entry("linked_bytes", " linked"))) {
                long bytes = disk.path(kind.getKey()).asLong(0);
                if (bytes > 0) {
                    lines.add(machine + ByteSize.text(bytes) + kind.getValue());
                }
            }
        }
        return lines;
    }

    /** Empty for a model that is whole. */
    static String trouble(JsonNode model) {
        String name = model.path("name").asString();
        String reason = model.path("reason").asString("");
        long total = model.path("total").asLong(0);
        return switch (model.path("state").asString()) {
            case "pulling" ->
                name + " is being pulled" + (reason.isEmpty() ? "" : ": " + reason)
                        + (total == 0
                                ? ""
                                : ", " + ByteSize.text(model.path("completed").asLong(0)) + " of "
                                        + ByteSize.text(total));
            case "incomplete" -> name + " is incomplete: " + reason;
            case "failed" -> name + " was not pulled: " + reason;
            default ->
                model.has("update_failure")
                        ? name + " was not updated: "
                                + model.path("update_failure").asString()
                        : "";
        };
    }
}
