package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Run;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** Ten nodes, of which one after another is killed: answers go on, and every shard has its copies again. */
@Tag("deep")
@Tag("failover")
final class SelfHealingIT {
    private static final int NODES = 10;
    private static final int SHARDS = 4;
    private static final int DROPS = 3;
    private static final int COPIES = 2;
    private static final int STREAMS = 2;
    private static final int TOKENS = 100;

    @TempDir
    private Path directory;

    private Testbed testbed;
    private final Map<String, Run> nodes = new HashMap<>();

    @BeforeEach
    void open() {
        testbed = Checkout.processes(directory);
    }

    @AfterEach
    void close() {
        testbed.close();
    }

    @Test
    void everyShardKeepsItsCopiesThoughNodesAreKilled() throws Exception {
        long seed = RunSeed.of(getClass());
        var random = new Random(seed);
        Path seeds = Checkout.seeds(testbed, Checkout.MODEL, SHARDS);
        var rendezvous = testbed.on("rendezvous").role("rendezvous", "--port", "0", "--seed-dir", seeds.toString());
        String bootstrap = rendezvous.awaitReady().toString();
        var coordinator = testbed.on("coordinator")
                .role("coordinator", "--port", "0", "--bootstrap", bootstrap, "--set", "coordinator.nodes=" + NODES);
        for (int i = 0; i < NODES; i++) {
            start("node" + i, bootstrap);
        }
        coordinator.awaitEvent("swarm_ready");
        String base = coordinator.awaitEvent("ready").path("api").asString();
        try (var streams = new Streams(base, TOKENS)) {
            List<String> undisturbed = streams.begin(STREAMS).texts();
            streams.awaitSwarm(SelfHealingIT::hasAllCopies);
            for (int drop = 0; drop < DROPS; drop++) {
                Streams.UnderWay answers = streams.begin(STREAMS);
                answers.awaitAll();
                var ids = new ArrayList<>(nodes.keySet());
                ids.sort(Comparator.comparing(id -> nodes.get(id).name));
                nodes.remove(ids.get(random.nextInt(ids.size()))).kill();
                assertEquals(undisturbed, answers.texts(), () -> "seed " + seed + "\n" + coordinator.said());
                streams.awaitSwarm(SelfHealingIT::hasAllCopies);
                start("later" + drop, bootstrap);
            }
        }
    }

    private void start(String name, String bootstrap) {
        var node = testbed.on(name).role("node", "--port", "0", "--bootstrap", bootstrap);
        nodes.put(node.awaitEvent("ready").path("id").asString(), node);
    }

    /** Every shard is loaded on two nodes at least, and the dead are not among them. */
    private static boolean hasAllCopies(JsonNode swarm) {
        Map<String, Integer> copies = new HashMap<>();
        for (JsonNode node : swarm.path("nodes")) {
            if (List.of("serving", "standby").contains(node.path("state").asString())) {
                node.path("layers").forEach(range -> copies.merge(range.toString(), 1, Integer::sum));
            }
        }
        return swarm.path("ready").asBoolean()
                && copies.size() == SHARDS
                && copies.values().stream().allMatch(count -> count >= COPIES);
    }
}
