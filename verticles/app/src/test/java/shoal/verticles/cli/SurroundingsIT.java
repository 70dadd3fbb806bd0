package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Endpoint;
import shoal.core.member.InvitationCode;
import shoal.testkit.lab.Namespaces;
import shoal.testkit.lab.Run;
import shoal.testkit.lab.TestNamespaces;
import shoal.verticles.lan.HomeRouter;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** Machines whose battery, address, router or disk changes while they run. Each needs a namespace of Linux. */
final class SurroundingsIT {
    @TempDir
    private Path directory;

    private Testbed testbed;

    @BeforeEach
    void begin() {
        testbed = Checkout.processes(directory);
        testbed.variable("XDG_CONFIG_HOME", directory.toString());
    }

    @AfterEach
    void end() throws IOException {
        testbed.close();
    }

    private void stayOnLoopback(String machine) {
        testbed.on(machine).command("config", "set", "quic.host", "127.0.0.1");
        testbed.on(machine).command("config", "set", "api.port=0");
        testbed.on(machine).command("config", "set", "coordinator.warmUpSeconds", "0");
    }

    @Test
    @Tag("deep")
    @Tag("machines")
    void aMachineOnBatteryHandsItsLayersOverAndStepsInWhenItIsNeeded() throws Exception {
        assumeTrue(
                Namespaces.succeeds("unshare -m mount --bind /tmp /sys/class/power_supply"),
                "mount namespaces need Linux and root");
        stayOnLoopback("laptop");
        stayOnLoopback("desk");
        Path battery = Files.createDirectories(directory.resolve("supplies/BAT0"));
        Files.writeString(battery.resolve("type"), "Battery\n");
        Files.writeString(battery.resolve("status"), "Discharging\n");
        var command = new ArrayList<>(List.of(
                "unshare",
                "-m",
                "sh",
                "-ec",
                "mount --bind \"$0\" /sys/class/power_supply; exec \"$@\"",
                directory.resolve("supplies").toString()));
        command.addAll(Checkout.command("up", Checkout.MODEL.toString(), "--name", "laptop"));
        var laptop = testbed.on("laptop").launch(command);
        var desk = testbed.on("desk").start("join", Computer.code(laptop.awaitLine("sh1-")), "--name", "desk");
        try (var api = new Streams(Computer.api(laptop), 8)) {
            api.awaitSwarm(swarm -> serving(swarm).equals(List.of("desk")));
            List<String> texts = api.begin(1).texts();
            assertTrue(testbed.on("laptop").command("plan").contains("laptop  is on battery"));
            desk.kill();
            api.awaitSwarm(swarm -> serving(swarm).equals(List.of("laptop")));
            assertEquals(texts, api.begin(1).texts());
        }
    }

    private static List<String> serving(JsonNode swarm) {
        return swarm.path("nodes")
                .valueStream()
                .filter(node -> node.path("state").asString().equals("serving"))
                .map(node -> node.path("name").asString())
                .toList();
    }

    @Test
    @Tag("deep")
    @Tag("machines")
    void anInvitationHasTheAddressThatTheMachineHasNow() throws Exception {
        String shoal = Checkout.quoted(Checkout.launcher());
        String script = """
        %1$s up '%2$s' --no-port-mapping --no-invitation --log-level info --set coordinator.warmUpSeconds=0 2>&1 | while read -r line; do
          case $line in
            'page and API'*) ip address del 10.88.0.1/24 dev here; ip address add 10.88.0.7/24 dev here ;;
            *'address is now 10.88.0.7'*) %1$s invite </dev/null ;;
          esac
        done""".formatted(shoal, Checkout.MODEL);
        String line = testbed.on("mover")
                .launch(BrowserPrograms.offline("sh", "-c", script))
                .awaitLine("sh1-");
        assertEquals(
                List.of(Endpoint.parse("10.88.0.7:51820")),
                InvitationCode.parse(Computer.code(line)).addresses());
    }

    @Test
    @Tag("deep")
    @Tag("routers")
    void theRouterForwardsAPortOnlyWhileAnotherHomeNeedsIt() throws Exception {
        try (var lab = TestNamespaces.of("home", "router", "world")) {
            Run router = HomeRouter.between(lab, directory, "11.0.0.1").start("yes", "no");
            var local = Endpoint.parse("192.168.1.10:51820");
            try {
                // A machine that asks has got its answer before it reports its start.
                String first = Computer.code(atHome(lab, "up", Checkout.MODEL.toString(), "--background"));
                assertEquals(List.of(local), InvitationCode.parse(first).addresses());
                assertFalse(forwardsPort(lab) || router.output().contains("51820"), router::output);

                atHome(lab, "invite", "--other-home");
                assertTrue(forwardsPort(lab));
                atHome(lab, "invite", "--withdraw=all");
                Testbed.await(() -> !forwardsPort(lab), router::output);

                String code = Computer.code(atHome(lab, "invite", "--other-home", "--uses=1"));
                assertEquals(
                        List.of(Endpoint.parse("11.0.0.1:51820"), local),
                        InvitationCode.parse(code).addresses());
                lab.start(
                                "world",
                                Checkout.command("join", code, "--name=far", "--store=" + directory.resolve("world")))
                        .awaitNext("page and API");
                atHome(lab, "restart");
                assertTrue(forwardsPort(lab), "the invitation is used up, but its member lives outside");

                atHome(lab, "down");
                assertFalse(forwardsPort(lab));
                lab.run("router", "ip link set home address 02:00:00:00:ca:fe");
                lab.run("home", "ip neighbour flush all");
                assertTrue(atHome(lab, "up", "--background", "--no-invitation").contains("another router"));
                assertFalse(forwardsPort(lab));

                atHome(lab, "invite", "--other-home");
                atHome(lab, "invite", "--withdraw=all");
                assertTrue(forwardsPort(lab));
                atHome(lab, "remove", "far");
                Testbed.await(() -> !forwardsPort(lab), router::output);
            } finally {
                atHome(lab, "down");
            }
        }
    }

    /** The new version's launcher kills the upgrade that starts it, by when the old machine has ended. */
    @Test
    @Tag("deep")
    @Tag("machines")
    void theCommandAfterAKilledUpgradeSaysHowToGoOn() throws Exception {
        Computer attic = testbed.withOwnHomes().on("attic");
        stayOnLoopback("attic");
        Path launcher = Files.writeString(directory.resolve("launcher"), "#!/bin/sh\nkill -9 $PPID\n");
        assertTrue(launcher.toFile().setExecutable(true));
        attic.command("up", "--background", "--set", "threads=1");
        try {
            assertNotEquals(
                    0,
                    attic.attempt("finish-upgrade", launcher.toString(), "9.9.9")
                            .awaitExit());
            for (String next : List.of("status", "members")) {
                String said = attic.attempt(next).said();
                assertTrue(
                        said.contains("The upgrade to Shoal 9.9.9 did not finish, and has left this machine off.")
                                && said.contains("Start it with: shoal up --background --set=threads=1\n"),
                        said);
            }
            Files.delete(attic.home.resolve(".local/bin/shoal"));
            attic.command("up", "--background", "--set=threads=1");
        } finally {
            attic.command("down");
        }
        String said = attic.attempt("status").said();
        assertTrue(said.contains("Start it with: shoal up --background") && !said.contains("upgrade"), said);
    }

    private String atHome(Namespaces lab, String... words) throws Exception {
        var command = new ArrayList<>(Checkout.command(words));
        command.add("--store=" + directory.resolve("home"));
        Run run = lab.start("home", command);
        run.closeInput(); // run would read a pipe as part of its prompt.
        return run.awaitSuccess().out();
    }

    private static boolean forwardsPort(Namespaces lab) throws Exception {
        return lab.run("router", "nft list chain inet miniupnpd prerouting_miniupnpd")
                .contains("51820");
    }

    @Test
    @Tag("promise")
    void aRouterThatComesUpLateIsAskedAgainAndAnotherHomeVerifiesTheSwarm() throws Exception {
        try (var lab = TestNamespaces.of("home", "router", "world")) {
            var router = HomeRouter.between(lab, directory, "11.0.0.1");
            String home = "--store=" + directory.resolve("home");
            String world = "--store=" + directory.resolve("world");
            String code = Computer.code(lab.start(
                            "home",
                            Checkout.command(
                                    "up", Checkout.MODEL.toString(), home, "--name=desk", "--advertise-addr=11.0.0.1"))
                    .awaitNext("sh1-"));
            router.start("yes", "no").awaitNext("51820");

            lab.start("world", Checkout.command("join", code, world, "--name=far"))
                    .awaitNext("the whole model is here");
            var verify = lab.start("world", Checkout.command("verify", world));
            assertTrue(verify.awaitNext("checks").startsWith("all "), verify::output);
            assertFalse(verify.output().contains("not from"), verify::output);
        }
    }

    @Test
    @Tag("deep")
    @Tag("machines")
    void aMemberWithAFullDiskServesItsUserAndStandsByOnceThereIsRoom() throws Exception {
        assumeTrue(Namespaces.succeeds("unshare -m mount -t tmpfs tmpfs /tmp"), "mount namespaces need Linux and root");
        stayOnLoopback("kitchen");
        var kitchen = testbed.on("kitchen").start("up", Checkout.MODEL.toString());
        String disk = Files.createDirectories(directory.resolve("disk")).toString();
        var command = new ArrayList<>(
                List.of("unshare", "-m", "sh", "-ec", "mount -t tmpfs -o size=64k tmpfs \"$0\"; exec \"$@\"", disk));
        command.addAll(Checkout.command(
                "join",
                Computer.code(kitchen.awaitLine("sh1-")),
                "--store=" + disk,
                "--listen-addr=127.0.0.1",
                "--port=0",
                "--log-level=info"));
        var attic = testbed.on("attic").launch(command);
        attic.awaitLog("Make room there");
        try (var api = new Streams(Computer.api(attic), 5)) {
            assertFalse(api.begin(1).texts().getFirst().isEmpty());
        }
        assertTrue(Namespaces.succeeds(
                "nsenter -m -t " + attic.process.pid() + " mount -o remount,size=32m '" + disk + "'"));
        attic.awaitLog("stands by for ");

        kitchen.kill();
        Path note = directory.resolve("kitchen/models_cache/up/node/running.json");
        Files.writeString(note, Files.readString(note).replaceFirst("\\d+", String.valueOf(attic.process.pid())));
        assertTrue(
                testbed.on("kitchen").command("down").contains("did not run here"),
                "after a reboot, another program has its number");
    }
}
