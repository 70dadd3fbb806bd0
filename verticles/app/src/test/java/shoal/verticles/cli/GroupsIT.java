package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Sampling;
import shoal.testkit.lab.Run;
import shoal.verticles.client.GenerateClient;
import shoal.verticles.environment.Environment;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** Members of a group are killed and frozen in the middle of answers, and packets are lost. No answer changes. */
@Tag("deep")
@Tag("tensor-parallel")
final class GroupsIT {
    private static final int TOKENS = 400;
    private static final int KILLS = 4;

    @TempDir
    private Path directory;

    private Testbed testbed;
    private String bootstrap = "";

    @BeforeEach
    void open() {
        testbed = Checkout.processes(directory);
    }

    @AfterEach
    void close() {
        testbed.close();
    }

    private Run node(String name) {
        return testbed.on(name)
                .role("node", "--port", "0", "--bootstrap", bootstrap, "--set", "compute.threads=1", "--device", "cpu");
    }

    private static String id(Run node) {
        return node.awaitEvent("ready").path("id").asString();
    }

    /** @param midway runs at the tenth token */
    private static List<Integer> ask(Endpoint coordinator, Runnable midway) throws Exception {
        var heard = new AtomicInteger();
        try (var client = new GenerateClient(Environment.ofProcess(), null, "test")) {
            return client.generate(
                            List.of(coordinator),
                            new GenerationFrame.Generate("Once upon a time", TOKENS, Sampling.GREEDY),
                            _ -> {
                                if (heard.incrementAndGet() == 10) {
                                    midway.run();
                                }
                            })
                    .tokens();
        }
    }

    private static void signal(String name, Run process) {
        try {
            new ProcessBuilder("kill", "-" + name, String.valueOf(process.process.pid()))
                    .start()
                    .onExit()
                    .join();
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    @Test
    void answersOutliveHelpersAndTheLeader() throws Exception {
        var random = new Random(RunSeed.of(GroupsIT.class));
        Path seeds = Checkout.seeds(testbed, Checkout.MODEL, 1);
        bootstrap = testbed.on("rendezvous")
                .role("rendezvous", "--port", "0", "--seed-dir", seeds.toString())
                .awaitReady()
                .toString();
        var coordinator = testbed.on("coordinator")
                .role("coordinator", "--port", "0", "--bootstrap", bootstrap, "--set", "coordinator.groups=always");
        Run survivor = node("first");
        coordinator.awaitEvent("swarm_ready");
        Endpoint door = coordinator.awaitReady();
        List<Integer> alone = ask(door, () -> {});

        try (var api = new Streams(coordinator.awaitEvent("ready").path("api").asString(), TOKENS)) {
            for (int kill = 0; kill < KILLS; kill++) {
                Group group = form(api, door, alone, survivor, node("node" + kill));
                // The delay spreads the kills over the points of a token.
                long delay = random.nextLong(5_000_000);
                assertEquals(
                        alone,
                        ask(door, () -> {
                            LockSupport.parkNanos(delay);
                            group.helper().kill();
                        }),
                        group.leader()::said);
                survivor = group.leader();
            }
            survivor.awaitLog("alone for now: member 1 is lost");

            Group freezing = form(api, door, alone, survivor, node("frozen"));
            assertEquals(alone, ask(door, () -> signal("STOP", freezing.helper())), freezing.leader()::said);
            freezing.helper().kill();

            Group beheaded = form(api, door, alone, freezing.leader(), node("spare"));
            beheaded.helper().awaitLog("SHARD 0 LOADED");
            assertEquals(alone, ask(door, beheaded.leader()::kill), coordinator::said);
            form(api, door, alone, beheaded.helper(), node("last"));
        }
    }

    private record Group(Run leader, Run helper) {}

    /** Waits until two nodes have given the right answer together. The layers move to the newcomer if it has measured itself faster. */
    private static Group form(Streams api, Endpoint door, List<Integer> right, Run present, Run newcomer)
            throws Exception {
        Set<String> both = Set.of(id(present), id(newcomer));
        Predicate<JsonNode> together = swarm -> Set.copyOf(linked(swarm)).equals(both);
        api.awaitSwarm(together);
        assertEquals(right, ask(door, () -> {}), present::said);
        return linked(api.awaitSwarm(together)).getFirst().equals(id(present))
                ? new Group(present, newcomer)
                : new Group(newcomer, present);
    }

    /** The leader comes first. */
    private static List<String> linked(JsonNode swarm) {
        return swarm.at("/groups/0/members")
                .valueStream()
                .filter(member -> member.path("state").asString().matches("leading|helping|waiting"))
                .map(member -> member.path("node").asString())
                .toList();
    }

    @Test
    void lostPacketsChangeNoBit() throws Exception {
        assumeTrue(
                new ProcessBuilder("sh", "-c", "unshare -n nft list ruleset")
                                .start()
                                .waitFor()
                        == 0,
                "it needs root and nftables");
        String script = """
                ip link set lo up
                nft 'add table inet loss; add chain inet loss in { type filter hook input priority 0; }'
                nft 'add rule inet loss in numgen inc mod 199 == 198 counter drop'
                "$@"
                nft list ruleset
                """;
        var command = new ArrayList<>(List.of("unshare", "-n", "sh", "-ec", script, "sh"));
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(Relaunch.FLAGS);
        command.addAll(List.of(
                "-cp", System.getProperty("java.class.path"), LossyGroup.class.getName(), Checkout.MODEL.toString()));
        Run run = testbed.on("lossy").launch(command);
        assertEquals(0, run.awaitExit(), run::said);
        assertTrue(run.out().contains("same bits: true, linked: true"), run::said);
        assertFalse(run.out().contains("packets 0 "), run::said);
    }
}
