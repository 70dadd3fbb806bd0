package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.core.member.InvitationCode;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.Namespaces;
import shoal.testkit.lab.Run;
import shoal.testkit.lab.UdpPath;
import shoal.verticles.api.page.PageFiles;
import shoal.verticles.bus.ClusteredEventBus;
import shoal.verticles.config.Home;
import shoal.verticles.identity.Identity;
import shoal.verticles.identity.LocalSecret;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.SwarmStore;
import shoal.verticles.peer.PeerAuthorizer;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.quic.Crowd;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** What a running {@code up} lets strangers do. Ann owns the swarm; Bob has another home, as another account or machine would. */
@Tag("deep")
@Tag("members")
final class OpenPortsIT {
    private static final Duration BOUND = Duration.ofMinutes(2);
    private static final int STRANGERS = 2000;
    private static final int PLACES = 128;
    private static final long GROWTH_BYTES = 64_000_000;

    @TempDir
    private static Path directory;

    private static Testbed testbed;
    private static Computer up;
    private static Endpoint door;
    private static Vertx vertx;

    @BeforeAll
    static void begin() throws IOException {
        testbed = Checkout.processes(directory);
        vertx = Vertx.vertx(new VertxOptions().setEventLoopPoolSize(1));
        up = as("ann").on("up").up(Checkout.MODEL.toString(), "--set", "coordinator.warmUpSeconds=0");
        door = Endpoint.parse(up.machine().awaitLine("listens on ").replaceFirst(".* on (.*)\\.", "$1"));
        up.awaitLine("ready on ");
    }

    @AfterAll
    static void end() {
        testbed.close();
        vertx.close().await();
    }

    private static Path home(String user) throws IOException {
        return Files.createDirectories(directory.resolve("homes").resolve(user));
    }

    private static Testbed as(String user) throws IOException {
        testbed.variable("HOME", home(user).toString());
        return testbed;
    }

    private static Run fetch(String user, Endpoint from) throws IOException {
        return as(user).on(user)
                .attempt(
                        "fetch",
                        Checkout.MODEL.getFileName().toString(),
                        "--from",
                        from.toString(),
                        "--out",
                        "got",
                        "--stall-seconds",
                        "20");
    }

    private static QuicEndpoint open(String user, Identity key, String cluster, @Nullable PeerAuthorizer admission)
            throws IOException {
        var local = new LocalSecret(new Home(home(user)), home(user));
        var settings = new QuicEndpoint.Settings(
                null, List.of(), Role.CLIENT, cluster, null, "a test", Protocol.CURRENT, admission, local);
        return QuicEndpoint.open(vertx, key, settings).await();
    }

    @Test
    void throughAForwarderOnlyTheOwnersUserFetchesTheModel() throws Exception {
        try (var forwarder = new UdpPath(door, Conditions.of(0, 0), 1)) {
            Run stranger = fetch("bob", forwarder.entrance());
            assertNotEquals(0, stranger.awaitExit(), stranger::said);
            assertTrue(stranger.said().contains("takes members only"), stranger::said);
            try (Stream<Path> files = Files.walk(stranger.home)) {
                assertEquals(
                        List.of(),
                        files.filter(file -> file.toString().contains(".gguf")).toList());
            }
            Run owner = fetch("ann", forwarder.entrance());
            assertEquals(0, owner.awaitExit(), owner::said);
            assertEquals(
                    -1,
                    Files.mismatch(Checkout.MODEL, owner.home.resolve("got").resolve(Checkout.MODEL.getFileName())));
        }
    }

    @Test
    void aNodeWithAProfileJoinsAsItIsAndIsNoWayIn() throws Exception {
        Run node = as("ann").on("node").role("node", "--bootstrap", door.toString());
        try (var api = new Streams(up.api(), 5)) {
            Endpoint address = node.awaitReady();
            String id = node.awaitEvent("ready").path("id").asString();
            api.awaitSwarm(swarm -> List.of("standby", "serving").contains(Streams.state(swarm, id)));

            Run stranger = as("bob").on("bob").attempt("pause", "--at", address.toString());
            assertNotEquals(0, stranger.awaitExit(), stranger::said);
            assertTrue(stranger.said().contains("secret is missing"), stranger::said);
            Run owner = as("ann").on("ann").attempt("resume", "--at", address.toString());
            assertEquals(0, owner.awaitExit(), owner::said);
        } finally {
            node.kill();
        }
    }

    @Test
    void theBusTakesNobodyWithoutTheLocalSecret() throws Exception {
        QuicEndpoint owner = open("ann", Identity.create(), "shoal", null);
        owner.askForBus();
        // The welcome waits for the bus, whose start can outlast a hello. A role greets again then, too.
        Testbed.await(() -> owner.connect(door).map(true).otherwise(false).await(), up::said);
        List<Endpoint> members = owner.connect(door).await().welcome().busMembers();
        owner.close().await();
        assertFalse(members.isEmpty());
        var settings = new ClusteredEventBus.Settings(
                Identity.create().nodeId(), "shoal", "127.0.0.1", 5701, 0, members, null, "127.0.0.1");
        assertThrows(
                IllegalStateException.class,
                () -> ClusteredEventBus.join(new VertxOptions(), settings)
                        .await()
                        .leave()
                        .await());
    }

    /** The strangers have the member's address. Half of them send all that they can; the others are idle, with or without a hello. */
    @Test
    void twoThousandStrangersTakeLittleAndKeepNoMemberOut() throws Exception {
        assumeTrue(Files.exists(Path.of("/proc/self/status")), "it needs Linux");
        List<Crowd.Manner> manners =
                List.of(Crowd.Manner.SILENT, Crowd.Manner.SENDING, Crowd.Manner.GUEST, Crowd.Manner.SENDING);
        int linesBefore = up.machine().errors().size();
        long begin = System.nanoTime();
        long before = residentBytes("VmRSS");
        Files.writeString(Path.of("/proc/" + up.machine().process.pid() + "/clear_refs"), "5"); // resets the peak
        try (var crowd = new Crowd("127.0.0.1", door.port())) {
            crowd.come(STRANGERS, number -> manners.get(number % manners.size()))
                    .join();

            Path store = directory.resolve("member");
            Identity key = LocalSwarmRecords.machineKey(store);
            InvitationCode code = InvitationCode.parse(up.firstInvitation());
            QuicEndpoint guest = open("bob", key, "", null);
            PeerConnection owner = guest.connectAsGuest(door).await();
            var wish = new MembershipFrame.Redeem(code.ticket(), "bob", 0, false, List.of());
            var book = new SwarmStore(store).admitted(owner.id(), (MembershipFrame.Admitted)
                    owner.ask(StreamKind.MEMBERS, wish, BOUND).await());
            guest.close().await();
            QuicEndpoint member = open("bob", key, "", book.admission());
            assertEquals(Right.COORDINATE, member.connect(door).await().right());
            member.close().await();

            long growth = residentBytes("VmHWM") - before;
            assertTrue(growth < GROWTH_BYTES, "the owner's memory grew by " + growth + " bytes");
            long held = strangersHeld();
            assertTrue(held <= PLACES, "the owner holds " + held + " strangers");
        }
        List<String> lines = up.machine().errors().stream().skip(linesBefore).toList();
        assertTrue(
                lines.size() <= 2 + Duration.ofNanos(System.nanoTime() - begin).toMinutes(), lines::toString);
    }

    @Test
    void aThousandStalledDownloadsTakeLittleAndKeepNoClientOut() throws Exception {
        assumeTrue(Files.exists(Path.of("/proc/self/status")) && PageFiles.HAS_WLLAMA, "it needs Linux and wllama");
        String file = "/page/lib/wllama/wllama.wasm";
        assertEquals(200, up.request("GET", file, "").statusCode());
        long before = residentBytes("VmRSS");
        var crowd = new ArrayList<Socket>();
        try {
            while (crowd.size() < 1000) {
                crowd.add(new Socket("127.0.0.1", up.page().getPort()));
                crowd.getLast()
                        .getOutputStream()
                        .write(("GET " + file + " HTTP/1.1\r\nHost: localhost\r\n\r\n")
                                .getBytes(StandardCharsets.US_ASCII));
                assertEquals('H', crowd.getLast().getInputStream().read());
                long growth = residentBytes("VmRSS") - before;
                assertTrue(growth < GROWTH_BYTES, "the owner's memory grew by " + growth + " bytes");
            }
            assertFalse(Streams.answer(up, 5).isEmpty());
        } finally {
            for (Socket each : crowd) {
                each.close();
            }
        }
    }

    /** By the owner's heap. The crowd's own count is too high, since QUIC sends a close only once. */
    private static long strangersHeld() throws Exception {
        Path jcmd = Path.of(System.getProperty("java.home"), "bin", "jcmd");
        Process histogram = new ProcessBuilder(
                        jcmd.toString(), "" + up.machine().process.pid(), "GC.class_histogram")
                .redirectErrorStream(true)
                .start();
        List<String> classes = histogram.inputReader().lines().toList();
        assertTrue(
                classes.stream().anyMatch(line -> line.endsWith(".quic.UnauthenticatedConnections")),
                classes::toString);
        return classes.stream()
                .filter(line -> line.endsWith(".quic.UnauthenticatedConnections$Stranger"))
                .mapToLong(line -> Long.parseLong(line.strip().split(" +")[1]))
                .sum();
    }

    private static long residentBytes(String field) throws IOException {
        return Files.readAllLines(Path.of("/proc/" + up.machine().process.pid() + "/status")).stream()
                .filter(line -> line.startsWith(field))
                .mapToLong(line -> 1024 * Long.parseLong(line.replaceAll("\\D", "")))
                .sum();
    }

    /** In a network of its own, with a cable to nowhere, so that it listens as it would at home. */
    @Test
    void theManualListsEverySocket() throws Exception {
        assumeTrue(
                Namespaces.succeeds("unshare -n ip link set lo up"),
                "network namespaces need Linux, root and iproute2");
        String script = """
                ip link set lo up
                ip link add name lan type veth peer name nowhere
                ip address add 192.168.77.2/24 brd + dev lan
                ip link set dev lan up
                ip link set dev nowhere up
                exec "$@"
                """;
        var command = new ArrayList<>(List.of("unshare", "-n", "sh", "-ec", script, "sh"));
        command.addAll(Checkout.command("up", Checkout.MODEL.toString()));
        Run home = as("ann").on("home").launch(command);
        try {
            home.awaitLine("ready on ");
            Map<String, Integer> shown = new TreeMap<>();
            for (String[] row : table()) {
                shown.merge(String.join(", ", row[1], row[2], row[3]), Integer.parseInt(row[4]), Integer::sum);
            }
            // mDNS starts beside the roles.
            long until = System.nanoTime() + BOUND.toNanos();
            Map<String, Integer> open;
            do {
                open = new TreeMap<>();
                for (ListeningSockets.Socket socket : ListeningSockets.of(home.process.pid())) {
                    open.merge(kind(socket), 1, Integer::sum);
                }
            } while (!open.equals(shown) && System.nanoTime() < until && !home.process.waitFor(Duration.ofMillis(200)));
            assertEquals(shown, open);
        } finally {
            home.kill();
        }
    }

    /** The cells of the rows below the heading. */
    private static List<String[]> table() throws IOException {
        return Files.readAllLines(Checkout.REPOSITORY.resolve("docs/operate/SECURITY.md")).stream()
                .dropWhile(line -> !line.equals("## What `up` opens"))
                .dropWhile(line -> !line.startsWith("|---"))
                .skip(1)
                .takeWhile(line -> line.startsWith("|"))
                .map(line -> line.split(" ?\\| "))
                .toList();
    }

    /** In the table's words. A port from 32768 on is the system's choice, but for the usual one. */
    private static String kind(ListeningSockets.Socket socket) {
        int number = socket.port();
        String port = number >= 5701 && number < 5901
                ? "5701 and up"
                : number >= 32768 && number != 51820 ? "any" : "" + number;
        String scope = socket.host().isAnyLocalAddress()
                ? "all addresses"
                : socket.host().isLoopbackAddress() ? "loopback" : "the local network";
        return String.join(", ", socket.protocol(), port, scope);
    }
}
