package shoal.bench.serving;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import shoal.bench.report.Report;
import shoal.verticles.order.ModelStatus;

/** Ten nodes, of which a computing one is killed: how long it takes until answers come again, and each shard has two copies. */
public final class Healing {
    private static final int SHARDS = 5;
    private static final int COPIES = 2;
    private static final int TOKENS = 8;
    private static final double AIM_SECONDS = 5;
    private static final long PATIENCE_SECONDS = 120;
    private static final String PROMPT = "Once upon a time";

    private Healing() {}

    public static void measure(Path scratch, int kills, Report report) throws IOException, InterruptedException {
        Path model = scratch.resolve("stories.gguf");
        try (InputStream bundled = Healing.class.getResourceAsStream("/models/stories-q8_0.gguf")) {
            Files.copy(Objects.requireNonNull(bundled), model);
        }
        var settings = new ServingCommand.Settings(model, TOKENS, 0, 1, kills, 1, COPIES - 1, 1, 1, "auto", null);
        double answering = 0;
        double whole = 0;
        try (var swarm = new ServingRoles(
                        settings, new ServingRoles.Shape(SHARDS, COPIES, true, true, false), null, List.of());
                var client = new Client(swarm.api())) {
            for (int kill = 0; kill < kills; kill++) {
                swarm.addNodes(kill == 0 ? List.of() : List.of(0));
                awaitCopies(client, "", SHARDS * COPIES);
                Client.Answer before = client.ask(PROMPT, TOKENS);
                String victim = before.nodes().get(kill % before.nodes().size());
                long killed = System.nanoTime();
                swarm.kill(victim);
                Client.Answer after = client.ask(PROMPT, TOKENS);
                if (!after.text().equals(before.text())) {
                    report.fail("an answer changed when a node was killed. " + after.error());
                    return;
                }
                answering = Math.max(answering, (after.tokenNanos()[0] - killed) / 1e9);
                awaitCopies(client, victim, SHARDS * COPIES - 1);
                whole = Math.max(whole, (System.nanoTime() - killed) / 1e9);
            }
        }
        report.row(
                        "what",
                        "heal: one of ten nodes is killed, until the next token, slowest",
                        "value",
                        answering,
                        "unit",
                        "s")
                .row("what", "heal: until each shard has two copies again, slowest", "value", whole, "unit", "s")
                .ratio("heal: 5 s / that", AIM_SECONDS / whole, 1);
    }

    private static void awaitCopies(Client client, String dead, int nodes) throws IOException, InterruptedException {
        long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(PATIENCE_SECONDS);
        for (ModelStatus swarm = client.machines(); !hasCopies(swarm, dead, nodes); swarm = client.machines()) {
            if (System.nanoTime() > until) {
                throw new IOException("a shard has no two copies after " + PATIENCE_SECONDS + " s: " + swarm);
            }
            TimeUnit.MILLISECONDS.sleep(50);
        }
    }

    private static boolean hasCopies(ModelStatus swarm, String dead, int nodes) {
        var copies = new HashMap<List<Integer>, Integer>();
        List<ModelStatus.Node> living = swarm.nodes().stream()
                .filter(node -> node.role().equals("node") && !node.id().equals(dead))
                .toList();
        living.stream()
                .filter(node -> List.of("serving", "standby").contains(node.state()))
                .forEach(node -> node.layers().forEach(range -> copies.merge(range, 1, Integer::sum)));
        return swarm.ready()
                && living.size() >= nodes
                && copies.size() == SHARDS
                && copies.values().stream().allMatch(count -> count >= COPIES);
    }
}
