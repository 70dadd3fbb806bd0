package shoal.verticles.api.entrance;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Vertx;
import io.vertx.core.http.HttpServer;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.ext.web.Router;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Endpoint;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.core.member.Charter;
import shoal.core.member.Roster;
import shoal.verticles.api.http.AnonymousConnectionLimiter;
import shoal.verticles.api.http.OriginPolicy;
import shoal.verticles.api.page.PageFiles;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.PageAccessMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.identity.Identity;
import shoal.verticles.identity.LocalSecret;
import shoal.verticles.identity.ServerKeys;
import shoal.verticles.identity.SwarmNames;
import shoal.verticles.membership.Administrator;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.MembershipVerticle;
import shoal.verticles.membership.PeopleKeys;
import shoal.verticles.membership.SwarmStore;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.peer.PeerAuthorizer;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.quic.QuicEndpoint;

/** Machines with real stores and connections, all on loopback. PhoneIT has them in a network. */
@Timeout(120)
final class EntranceTest {
    private static final Duration BOUND = Duration.ofSeconds(30);

    @TempDir
    private Path directory;

    private final List<Vertx> running = new ArrayList<>();

    private record Machine(LocalSwarmRecords book, QuicEndpoint peers, CommandBus bus, ServerKeys keys) {
        /** Returns the root of its certificate, once it is one that this accepts. */
        String awaitCertificate(Predicate<String> wanted) throws Exception {
            var changes = new Semaphore(0);
            keys.onChange(changes::release);
            while (!keys.hasAny() || !wanted.test(root())) {
                changes.acquire();
            }
            return root();
        }

        private String root() throws IOException {
            String pem = Files.readString(book.folder().resolve("https.pem"));
            return pem.substring(pem.lastIndexOf("-----BEGIN"));
        }

        boolean hasAuthority() {
            return Files.exists(book.folder().resolve("authority.pem"));
        }

        void addPerson() throws IOException {
            new PeopleKeys(book.people()).add("Ann", PeopleKeys.Rights.UNCHANGED, "", true);
            bus.ask(BusAddresses.ENTRANCE, true).await();
        }
    }

    @AfterEach
    void stop() {
        running.forEach(vertx -> vertx.close().await());
    }

    private Vertx vertx() {
        running.add(Vertx.vertx());
        return running.getLast();
    }

    private static QuicEndpoint open(Vertx vertx, Identity key, PeerAuthorizer admission) {
        var settings = new QuicEndpoint.Settings(
                new Endpoint("127.0.0.1", 0),
                List.of(),
                Role.NODE,
                "shoal",
                null,
                "test",
                Protocol.CURRENT,
                admission,
                LocalSecret.ofUser());
        return QuicEndpoint.open(vertx, key, settings).await();
    }

    /** Its profile says that it would serve a network, and it finds none. */
    private Machine start(LocalSwarmRecords book, int generation) throws IOException {
        Vertx vertx = vertx();
        CommandBus bus = CommandBus.install(vertx);
        QuicEndpoint peers = open(vertx, LocalSwarmRecords.machineKey(book.store()), book.admission());
        Profile profile = new ProfileReader()
                .set("quic.host=0.0.0.0")
                .set("api.authority=" + generation)
                .read();
        var keys = new ServerKeys(profile.api());
        var entrance =
                new Entrance(peers, bus, profile, keys, new Entrance.Machine(book, InetAddress::getLoopbackAddress));
        vertx.deployVerticle(new MembershipVerticle(peers, bus, book, MembershipVerticle.CALL_INTERVAL))
                .await();
        vertx.deployVerticle(_ -> entrance.start(
                        _ -> {}, new AnonymousConnectionLimiter(vertx, AnonymousConnectionLimiter.PATIENCE), 8080))
                .await();
        return new Machine(book, peers, bus, keys);
    }

    private Machine found(boolean isPrivate) throws IOException {
        var charter = new Charter("home", "shoal", isPrivate, List.of(), List.of(), List.of(), 0);
        Machine owner = start(new SwarmStore(directory.resolve("desk")).found(charter, "desk"), 1);
        new Administrator(owner.book).amend(before -> before.withAddresses(owner.peers.advertised()));
        return owner;
    }

    private Machine join(Machine owner, String name, int generation, boolean mayCoordinate) throws IOException {
        Path store = directory.resolve(name);
        QuicEndpoint guest = open(running.getFirst(), LocalSwarmRecords.machineKey(store), null);
        var wish = new MembershipFrame.Redeem(
                new Administrator(owner.book)
                        .invite(Right.COMPUTE, BOUND, 1, mayCoordinate)
                        .ticket(),
                name,
                1L << 40,
                true,
                List.of());
        Frame answer = guest.connectAsGuest(owner.peers.bound())
                .compose(peer -> peer.ask(StreamKind.MEMBERS, wish, BOUND))
                .await();
        guest.close().await();
        return start(
                new SwarmStore(store).admitted(owner.book.machine(), (MembershipFrame.Admitted) answer), generation);
    }

    private static Frame wish(Machine from, Machine to, String wish) {
        var order = OrderCodec.frame(PageCard.CLOSED.toOrder(wish, null));
        return from.peers
                .connect(to.book.machine())
                .compose(peer -> peer.ask(StreamKind.MEMBERS, order, BOUND))
                .await();
    }

    @Test
    void certificatesReachEveryMemberAndTheAuthorityOnlyAdministrators() throws Exception {
        Machine desk = found(false);
        Machine attic = join(desk, "attic", 1, true);
        Machine laptop = join(desk, "laptop", 2, true);
        assertNull(desk.bus.ask(BusAddresses.ENTRANCE, true).await().fingerprint());
        assertFalse(desk.hasAuthority(), "without people");

        desk.addPerson();
        String first = desk.awaitCertificate(_ -> true);
        attic.awaitCertificate(first::equals);
        laptop.awaitCertificate(first::equals);
        assertThrows(PeerRefusedException.class, () -> wish(attic, desk, "authority"));

        new Administrator(desk.book).appoint("laptop");
        String second = laptop.awaitCertificate(root -> !root.equals(first));
        desk.awaitCertificate(second::equals);
        attic.awaitCertificate(second::equals);
        assertEquals(
                List.of(true, true, false),
                Stream.of(desk, laptop, attic).map(Machine::hasAuthority).toList());
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aMemberThatMustNotSeeTextGetsNoCertificate(boolean isPrivate) throws Exception {
        Machine desk = found(isPrivate);
        Machine attic = join(desk, "attic", 1, isPrivate);
        desk.addPerson();
        assertTrue(desk.hasAuthority());
        String key = Base64.getEncoder().encodeToString(Identity.create().publicKey());
        var refused = assertThrows(PeerRefusedException.class, () -> wish(attic, desk, key));
        assertTrue(refused.getMessage().contains("no certificate"), refused.getMessage());
    }

    @Test
    void httpsTakesTheNextFreePortAndClosingEndsConnections() throws Exception {
        var asked = new CompletableFuture<HttpServerRequest>();
        var listeners = new Listeners(
                new AnonymousConnectionLimiter(vertx(), AnonymousConnectionLimiter.PATIENCE),
                asked::complete,
                new ServerKeys(new ProfileReader().read().api()));
        try (var taken = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            var secure = new Listeners.Place("127.0.0.1", taken.getLocalPort(), true);
            var blocked = new Listeners.Place("127.0.0.1", taken.getLocalPort(), false);
            var plain = new Listeners.Place("127.0.0.1", 0, false);
            EntranceInput.Listening open =
                    listeners.keep(Set.of(secure, blocked, plain)).await();
            assertTrue(open.ports().get(secure) > taken.getLocalPort());
            assertEquals(1, open.troubles().size());
            try (var client = new Socket("127.0.0.1", open.ports().get(plain))) {
                client.getOutputStream().write("GET / HTTP/1.1\r\nHost: a\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
                asked.get();
                open = listeners.keep(Set.of()).await();
                assertEquals(-1, client.getInputStream().read());
            }
            assertEquals(0, open.troubles().size());
        }
    }

    /** The head of the answer. */
    private static String ask(int port, String lines) throws IOException {
        try (var client = new Socket("127.0.0.1", port)) {
            client.getOutputStream()
                    .write((lines + "\r\nConnection: close\r\n\r\n").getBytes(StandardCharsets.US_ASCII));
            return new String(client.getInputStream().readAllBytes(), StandardCharsets.US_ASCII).split("\r\n\r\n")[0];
        }
    }

    /** By default nginx answers 502 for more than 4 KiB of headers. */
    @Test
    void aProxyGetsShortHeadersAmongTheMostMembers() throws IOException {
        var others = new HashMap<NodeId, PageCard>();
        for (int number = 2; number <= Roster.MAX_MEMBERS; number++) {
            others.put(
                    Identity.create().nodeId(),
                    new PageCard(
                            "192.168.100." + (number - 2),
                            8080,
                            number,
                            8443,
                            "https://pc" + number + ".example.org",
                            null));
        }
        var known = new SwarmOrigins(
                new PageAccessMessage.Entrance("", null, null, null, null, null),
                new PageCard("192.168.7.2", 8080, 1, 8443, "", null),
                others,
                new SwarmNames("shoal-12ab34"),
                null,
                null);
        Vertx vertx = vertx();
        Router router = Router.router(vertx);
        int proxyPort = vertx.createHttpServer()
                .requestHandler(router)
                .listen(0, "127.0.0.1")
                .await()
                .actualPort();
        int plainPort = vertx.createHttpServer()
                .requestHandler(router)
                .listen(0, "127.0.0.1")
                .await()
                .actualPort();
        var access = new OriginPolicy(
                new ProfileReader().set("api.proxyPort=" + proxyPort).read().api(), known);
        new PageFiles(
                        new AnonymousConnectionLimiter(vertx, AnonymousConnectionLimiter.PATIENCE),
                        page -> known.sources(page, access))
                .mount(router);

        assertEquals(255, others.size());
        for (String path : List.of("/", "/join", "/page/main.js")) {
            String request = "GET " + path + " HTTP/1.1\r\nHost: localhost";
            String head = ask(proxyPort, request);
            assertTrue(head.startsWith("HTTP/1.1 200") && head.contains("connect-src") && head.length() < 4096, head);
            assertEquals(!path.endsWith(".js"), ask(plainPort, request).contains("http://192.168.100.254:8080"), path);
        }
    }

    @Test
    void theSwarmsPagesGetNothingThatNeedsNoKey() throws IOException {
        var names = new SwarmNames("shoal-12ab34");
        var near = new PageCard("192.168.7.3", 8080, 2, 8444, "", null);
        var far = new PageCard("192.168.7.4", 8080, 3, 8443, "https://llm.example", null).fromAfar();
        var known = new SwarmOrigins(
                new PageAccessMessage.Entrance("", null, null, null, null, null),
                new PageCard("192.168.7.2", 8080, 1, 8443, "", null),
                Map.of(Identity.create().nodeId(), near, Identity.create().nodeId(), far),
                names,
                null,
                null);
        assertFalse(near.hasSharedName());
        assertEquals(
                Set.of("https://shoal-12ab34-1.local:8443", "https://shoal-12ab34-2.local:8444", "https://llm.example"),
                known.origins(true, _ -> true).collect(Collectors.toSet()));
        assertThrows(MalformedException.class, () -> new PageCard("a; script-src *", 1, 1, 1, "", null));

        Vertx vertx = vertx();
        var access = new OriginPolicy(new ProfileReader().read().api(), known);
        Router router = Router.router(vertx);
        router.route().handler(access::checkHost).handler(access::checkOrigin).handler(request -> request.end());
        HttpServer server = vertx.createHttpServer()
                .requestHandler(router)
                .listen(0, "127.0.0.1")
                .await();
        for (String row : List.of(
                "192.168.7.2 http://192.168.7.3:8080 true",
                "shoal-12ab34-1.local https://shoal-12ab34.local:8443 true",
                "192.168.7.2 http://192.168.7.99:8080 true",
                "192.168.7.2 http://203.0.113.4:8080 false",
                "192.168.7.2 http://192.168.7.999:8080 false",
                "192.168.7.2 http://192.168.7.4.example.org:8080 false",
                "192.168.7.2 http://shoal-999999.local:8080 false",
                "192.168.7.2 http://192.168.7.3:3000 false",
                "192.168.7.2 http://shoal-12ab34.local:8080 true",
                "localhost http://192.168.7.3:8080 false")) {
            String[] parts = row.split(" ");
            String answer =
                    ask(server.actualPort(), "OPTIONS / HTTP/1.1\r\nHost: " + parts[0] + "\r\nOrigin: " + parts[1]);
            assertEquals(parts[2], String.valueOf(answer.contains("Allow-Origin") && answer.contains("DELETE")), row);
        }
    }
}
