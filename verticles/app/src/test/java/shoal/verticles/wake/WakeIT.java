package shoal.verticles.wake;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.testkit.lab.Namespaces;
import shoal.testkit.lab.Run;
import shoal.testkit.lab.TestNamespaces;
import shoal.verticles.cli.Relaunch;
import shoal.verticles.store.ModelSplitter;

/**
 * The only node sleeps, as a stopped process in a network namespace. A listener beside it stands in for the network card, and lets
 * it go on when its magic packet comes. The coordinator lies in another subnet, so the rendezvous must send the packet.
 */
@Timeout(600)
@Tag("deep")
@Tag("roles")
class WakeIT {
    private static final Path REPOSITORY = Path.of(System.getProperty("shoal.repository"));

    /** Longer than connections live, and than the coordinator accepts requests after a loss. */
    private static final Duration SLEEP = Duration.ofSeconds(33);

    @TempDir
    Path folder;

    private Namespaces lab;
    private boolean eventBus;

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aRequestWakesTheNodeAndASleeperThatWasForgottenComesBack(boolean withEventBus) throws Exception {
        eventBus = withEventBus;
        try (var made = TestNamespaces.of("far", "near", "sleeper")) {
            lab = made;
            lab.cable("far", "10.1.0.2/24", "near", "10.1.0.1/24");
            lab.cable("near", "192.168.1.1/24", "sleeper", "192.168.1.2/24");
            lab.run("near", "echo 1 > /proc/sys/net/ipv4/ip_forward");
            lab.run("far", "ip route add default via 10.1.0.1");
            lab.run("sleeper", "ip route add default via 192.168.1.1");
            Files.writeString(folder.resolve("secret"), "a-secret-of-more-than-16-bytes");
            Path seeds = Files.createDirectory(folder.resolve("seeds"));
            new ModelSplitter()
                    .split(REPOSITORY.resolve("verticles/src/main/resources/models/stories-q8_0.gguf"), 1, seeds, "");

            role("near", "rendezvous", "192.168.1.1", "store.seedDirectory=" + seeds);
            Run node = role("sleeper", "node", "192.168.1.2", "wake.enabled=true");
            Run coordinator = coordinator();
            coordinator.awaitNext("may sleep");
            awaitReady(coordinator);

            Run card = sleep(node, coordinator);
            assertFalse(card.process.waitFor(SLEEP), "nothing but a request wakes the node");
            String answer = lab.java("far", Ask.class).awaitNext("answer");
            assertTrue(answer.startsWith("answer 200"), answer + "\n" + coordinator.output());
            assertEquals("woken by /192.168.1.1", card.awaitNext("woken"));
            tell(answer.substring(0, answer.indexOf(':')));

            card = sleep(node, coordinator);
            Run generate = shoal(
                    "far",
                    "generate",
                    "--at",
                    "10.1.0.2:7000",
                    "--secret-file",
                    secret(),
                    "--prompt",
                    "Once",
                    "--tokens",
                    "3");
            card.awaitNext("woken");
            assertEquals(0, generate.process.waitFor(), generate::output);

            // A new coordinator knows as little of the sleeper as one that has given up asking.
            card = sleep(node, coordinator);
            coordinator.process.destroyForcibly().waitFor();
            coordinator = coordinator();
            assertFalse(card.process.waitFor(Duration.ofSeconds(15)));
            long woken = System.nanoTime();
            signal("CONT", node.process.pid());
            node.awaitNext("stood still");
            coordinator.awaitNext("INFO  ready: ");
            tell(String.format(
                    Locale.ROOT, "forgotten, and ready again after %.1f s", (System.nanoTime() - woken) / 1e9));
        }
    }

    private static void awaitReady(Run coordinator) throws InterruptedException {
        if (!coordinator.output().contains("INFO  ready: ")) {
            coordinator.awaitNext("INFO  ready: ");
        }
    }

    private void tell(String figure) {
        System.out.println("event bus " + eventBus + ": " + figure);
    }

    private Run sleep(Run node, Run coordinator) throws Exception {
        String mac =
                lab.run("sleeper", "cat /sys/class/net/near/address").strip().replace(":", "");
        Run card = lab.java("sleeper", Card.class, mac, Long.toString(node.process.pid()));
        card.awaitNext("listens");
        signal("STOP", node.process.pid());
        coordinator.awaitNext("is lost");
        return card;
    }

    private static void signal(String name, long pid) throws IOException, InterruptedException {
        if (new ProcessBuilder("kill", "-" + name, Long.toString(pid)).start().waitFor() != 0) {
            throw new IOException("no process " + pid);
        }
    }

    private Run coordinator() throws Exception {
        return role("far", "coordinator", "10.1.0.2", "coordinator.warmUpSeconds=0");
    }

    private Run role(String machine, String role, String address, String setting) throws Exception {
        var arguments = new ArrayList<>(List.of(
                role, "--config", REPOSITORY.resolve("config/" + role + ".json").toString()));
        for (String each : List.of(
                setting,
                "quic.host=" + address,
                "quic.port=7000",
                "bootstrap=" + (role.equals("rendezvous") ? "" : "192.168.1.1:7000"),
                "store.directory=" + folder.resolve(role),
                "store.shardsDirectory=" + folder.resolve(role + "-shards"),
                "cluster.secretFile=" + secret(),
                "cluster.eventBus=" + eventBus,
                "compute.device=cpu")) {
            arguments.addAll(List.of("--set", each));
        }
        Run program = shoal(machine, arguments.toArray(String[]::new));
        if (role.equals("rendezvous")) {
            program.awaitNext("listens on");
        }
        return program;
    }

    private String secret() {
        return folder.resolve("secret").toString();
    }

    private Run shoal(String machine, String... arguments) throws IOException {
        var command = new ArrayList<>(
                List.of(Path.of(System.getProperty("java.home"), "bin", "java").toString()));
        command.addAll(Relaunch.FLAGS);
        command.addAll(List.of(
                "-XX:TieredStopAtLevel=1",
                "-Dshoal.relaunched=true",
                "-cp",
                System.getProperty("shoal.jar"),
                Relaunch.class.getName()));
        command.addAll(List.of(arguments));
        return lab.start(machine, command);
    }

    /** Waits for the magic packet of a MAC address, and lets a process go on. */
    static final class Card {
        public static void main(String[] arguments) throws Exception {
            try (var socket = new DatagramSocket(9)) {
                System.out.println("listens");
                var packet = new DatagramPacket(new byte[200], 200);
                do {
                    socket.receive(packet);
                } while (!HexFormat.of()
                        .formatHex(packet.getData(), 0, packet.getLength())
                        .equals("ff".repeat(6) + arguments[0].repeat(16)));
                new ProcessBuilder("kill", "-CONT", arguments[1]).start().waitFor();
                System.out.println("woken by " + packet.getAddress());
            }
        }
    }

    /** Asks for a completion that is no stream. */
    static final class Ask {
        public static void main(String[] arguments) throws Exception {
            try (var http =
                    HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build()) {
                long began = System.nanoTime();
                HttpResponse<String> answer = http.send(
                        HttpRequest.newBuilder(URI.create("http://127.0.0.1:8080/v1/completions"))
                                .header("Content-Type", "application/json")
                                .POST(HttpRequest.BodyPublishers.ofString("{\"prompt\":\"Once\",\"max_tokens\":3}"))
                                .build(),
                        HttpResponse.BodyHandlers.ofString());
                System.out.println("answer " + answer.statusCode() + " after " + (System.nanoTime() - began) / 1_000_000
                        + " ms: " + answer.body());
            }
        }
    }
}
