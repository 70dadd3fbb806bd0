package shoal.verticles.demo;

import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.SortedMap;
import java.util.stream.Collectors;

/**
 * How much of a model had arrived when its first token came.
 *
 * @param size of the model's file
 * @param nodes the verified bytes on each node, by its name
 * @param fromSeeder what the seeder had sent to all of them
 * @param traded what they had got from each other
 */
record Arrived(long size, SortedMap<String, Long> nodes, long fromSeeder, long traded) {
    List<String> lines() {
        return List.of(
                nodes.entrySet().stream()
                        .map(node -> node.getKey() + " " + 100 * node.getValue() / size + " %")
                        .collect(Collectors.joining(", ", "of the file had arrived at the first token: ", "")),
                String.format(
                        Locale.ROOT,
                        "until then the seeder had sent %s (%.2f copies), and the nodes had traded %s",
                        Summary.kib(fromSeeder),
                        (double) fromSeeder / size,
                        Summary.kib(traded)));
    }

    Map<String, Object> report() {
        return Map.of("size", size, "nodes", nodes, "from_seeder", fromSeeder, "traded", traded);
    }
}
