package shoal.bench.nat;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import shoal.testkit.lab.Run;
import shoal.verticles.cli.Main;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Real routers of Linux in network namespaces. Times are not looked at. */
class NatIT {
    @TempDir
    Path folder;

    @BeforeEach
    void needsNamespaces() throws InterruptedException {
        Optional<String> whyNot = RoutedHomes.whyNot();
        assumeTrue(whyNot.isEmpty(), () -> whyNot.orElse(""));
    }

    @Test
    @Tag("deep")
    @Tag("routers")
    void eachPairIsConnectedAndDirectWhereItCanBe() throws Exception {
        Path report = folder.resolve("report.json");
        assertEquals(
                0,
                new CommandLine(new NatCommand())
                        .execute("--routers=careless,shut", "--parts=paths,tokens", "--report=" + report));
        JsonNode rows = JsonMapper.shared().readTree(Files.readString(report)).path("rows");
        assertEquals(
                List.of("direct", "relay, TCP", "relay, TCP", "relay, TCP"),
                rows.valueStream().map(row -> row.path("way").asString()).toList());
        assertTrue(rows.get(0).path("relayed, %").asDouble() < 50, rows::toString);
        assertEquals(100, rows.get(1).path("relayed, %").asDouble());
        rows.forEach(row -> assertTrue(row.path("first token, s").asDouble() > 0, rows::toString));
    }

    /** The bench fails if the text differs, or if the layers do not lie in both homes. */
    @Test
    @Tag("deep")
    @Tag("routers")
    void routersThatForgetCostNoToken() {
        assertEquals(0, new CommandLine(new NatCommand()).execute("--routers=port", "--parts=forget"));
    }

    @Test
    @Tag("deep")
    @Tag("routers")
    void theDoctorTellsTheRoutersApartAndFindsANarrowLine() throws Exception {
        try (var lab = new RoutedHomes(List.of(Router.values()), 5)) {
            lab.startRelay(folder.resolve("relay"));
            lab.narrow(Router.PORT.ordinal(), 1400);

            Map<String, String> open = doctor(lab, Router.OPEN);
            has(open, "UDP out", "sees this machine at 203.0.113.5:");
            has(open, "TCP out", "can be used over TCP");
            has(open, "mapping", "one outer port");
            has(open, "strangers", "gets in");
            has(open, "path MTU", "of 1452 bytes");

            Map<String, String> port = doctor(lab, Router.PORT);
            has(port, "mapping", "one outer port");
            has(port, "TCP out", "can be used over TCP");
            has(port, "strangers", "kept out, so peers need a relay");
            int bytes = Integer.parseInt(port.get("path MTU").replaceFirst("\\D+(\\d+).*", "$1"));
            assertTrue(bytes > 1200 && bytes <= 1372, port::toString);

            has(doctor(lab, Router.CARELESS), "strangers", "make the router change ports");
            has(doctor(lab, Router.SYMMETRIC), "mapping", "a new port for each peer");
            has(doctor(lab, Router.SHUT), "UDP out", "only TCP reaches");
        }
    }

    @Test
    @Tag("promise")
    void aNodeWithAProfileJoinsFromBehindARouter() throws Exception {
        String secret = "cluster.secretFile=" + Files.writeString(folder.resolve("secret"), "0123456789abcdef0123");
        try (var lab = new RoutedHomes(List.of(Router.PORT, Router.SHUT), 5)) {
            lab.startRelay(folder.resolve("relay"), "--set", secret);
            for (int home = 0; home < 2; home++) {
                List<String> command =
                        RoutedHomes.java(Main.class, "node", "--listen-addr", "0.0.0.0", "--set", secret);
                command.addAll(List.of("--bootstrap", RoutedHomes.RELAY + ":51820"));
                command.addAll(List.of("--set", "store.directory=" + folder.resolve("node" + home)));
                command.addAll(home == 0 ? List.of() : List.of("--relay", RoutedHomes.RELAY));
                try (Run node = lab.inHome(home, "the node", command)) {
                    node.awaitMatch("commands travel by QUIC");
                    node.awaitMatch("through the relay 203.0.113.1:51820" + (home == 0 ? "," : " over TCP"));
                    node.awaitMatch("node [0-9a-f]+ of cluster .* listens on");
                }
            }
        }
    }

    private Map<String, String> doctor(RoutedHomes lab, Router router) throws Exception {
        String json = lab.inHome(
                        router.ordinal(),
                        "the doctor",
                        RoutedHomes.java(
                                Main.class,
                                "doctor",
                                "--json",
                                "--relay",
                                RoutedHomes.RELAY,
                                "--set",
                                "store.directory=" + folder))
                .awaitMatch("^\\{.*")
                .group();
        var found = new HashMap<String, String>();
        JsonMapper.shared()
                .readTree(json)
                .path("checks")
                .forEach(check -> found.put(
                        check.path("what").asString(), check.path("found").asString()));
        return found;
    }

    private static void has(Map<String, String> findings, String what, String text) {
        assertTrue(findings.getOrDefault(what, "").contains(text), () -> what + " in " + findings);
    }
}
