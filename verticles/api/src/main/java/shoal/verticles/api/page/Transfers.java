package shoal.verticles.api.page;

import java.time.Duration;
import java.util.LinkedHashMap;
import shoal.codec.command.Command;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** The latest progress that nodes have broadcast of their downloads. One event loop. */
final class Transfers {
    /** A download on a fast network is over between two looks, so it stays visible for a while. */
    private static final Duration KEPT = Duration.ofSeconds(20);

    private static final int MAX_ENTRIES = 1024;

    private record Entry(String node, Command.ShardProgress progress, long heardNanos) {}

    private final LinkedHashMap<String, Entry> entries = new LinkedHashMap<>();

    void heard(String node, Command.ShardProgress progress, long nowNanos) {
        entries.put(node + "/" + progress.shardId(), new Entry(node, progress, nowNanos));
        if (entries.size() > MAX_ENTRIES) {
            entries.pollFirstEntry();
        }
    }

    void write(ArrayNode to, long nowNanos) {
        entries.values().removeIf(entry -> nowNanos - entry.heardNanos() > KEPT.toNanos());
        for (Entry entry : entries.values()) {
            Command.ShardProgress progress = entry.progress();
            ObjectNode sources = to.addObject()
                    .put("node", entry.node())
                    .put("shard", progress.shardId())
                    .put("verified_bytes", progress.verifiedBytes())
                    .put("size", progress.size())
                    .put("seconds_left", progress.secondsLeft())
                    .putObject("sources");
            progress.sources().forEach(sources::put);
        }
    }
}
