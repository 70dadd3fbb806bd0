package shoal.verticles.membership;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.junit5.VertxExtension;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.function.Function;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.command.CommandException;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.core.member.Charter;
import shoal.core.member.Member;
import shoal.core.member.Signed;
import shoal.core.models.ModelEntry;
import shoal.core.people.Person;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.PageAccessMessage;
import shoal.verticles.disk.WriteFaultInjector;
import shoal.verticles.identity.Identity;
import shoal.verticles.identity.LocalSecret;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.order.Reply;
import shoal.verticles.order.RequestList;
import shoal.verticles.peer.PeerAuthorizer;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.quic.QuicEndpoint;

/** Machines with real keys, stores and connections, and only the verticle that keeps the roster. */
@ExtendWith(VertxExtension.class)
@Timeout(120)
final class MembershipTest {
    private static final Duration BOUND = Duration.ofSeconds(30);
    private static final Charter CHARTER =
            new Charter("kitchen", "shoal", false, List.of(), List.of(), List.of("m.gguf"), 1);

    @TempDir
    private Path directory;

    private Vertx vertx;
    private CommandBus bus;
    private Machine owner;
    private Duration callInterval = Duration.ofSeconds(5);

    private record Machine(LocalSwarmRecords book, QuicEndpoint peers, String deployment) {
        void await(Predicate<LocalSwarmRecords> wanted) throws InterruptedException {
            var changes = new Semaphore(0);
            book.onChange(changes::release);
            book.people().onChange(changes::release);
            while (!wanted.test(book)) {
                changes.acquire();
            }
        }

        Frame ask(Machine other, StreamKind kind, Frame question) {
            return peers.connect(other.peers.contact())
                    .compose(peer -> peer.ask(kind, question, BOUND))
                    .await();
        }
    }

    @BeforeEach
    void found(Vertx given) throws IOException {
        vertx = given;
        bus = CommandBus.install(vertx);
        owner = startOwner(new SwarmStore(directory.resolve("owner")).found(CHARTER, "kitchen"));
    }

    /** No machine may write while its store is being deleted. */
    @AfterEach
    void stop() {
        vertx.close().await();
    }

    private Machine startOwner(LocalSwarmRecords book) throws IOException {
        Machine started = start(book, book.key());
        new Administrator(book).amend(charter -> charter.withAddresses(started.peers.advertised()));
        return started;
    }

    private QuicEndpoint open(Identity key, PeerAuthorizer admission) {
        return QuicEndpoint.open(
                        vertx,
                        key,
                        new QuicEndpoint.Settings(
                                new Endpoint("127.0.0.1", 0),
                                List.of(),
                                Role.NODE,
                                "shoal",
                                null,
                                "test",
                                Protocol.CURRENT,
                                admission,
                                LocalSecret.ofUser()))
                .await();
    }

    private Machine start(LocalSwarmRecords book, Identity key) {
        QuicEndpoint peers = open(key, book.admission());
        for (StreamKind kind : List.of(StreamKind.DHT, StreamKind.PROXY, StreamKind.STAGE, StreamKind.JOURNAL)) {
            peers.onStream(kind, stream -> stream.onFrame(_ -> stream.refuse(ErrorCode.BUSY, "it got through")));
        }
        return new Machine(
                book,
                peers,
                vertx.deployVerticle(new MembershipVerticle(peers, bus, book, callInterval))
                        .await());
    }

    private LocalSwarmRecords admit(String name, Right right) throws IOException {
        return admit(name, right, false);
    }

    private LocalSwarmRecords admit(String name, Right right, boolean standsBy) throws IOException {
        Path store = directory.resolve(name);
        QuicEndpoint guest = open(LocalSwarmRecords.machineKey(store), null);
        var wish = new MembershipFrame.Redeem(
                new Administrator(owner.book).invite(right, BOUND, 1, true).ticket(),
                name,
                standsBy ? 1L << 40 : 0,
                standsBy,
                List.of());
        Frame answer = guest.connectAsGuest(owner.peers.bound())
                .compose(peer -> peer.ask(StreamKind.MEMBERS, wish, BOUND))
                .await();
        guest.close().await();
        return new SwarmStore(store).admitted(owner.book.machine(), (MembershipFrame.Admitted) answer);
    }

    private Machine start(String name) throws IOException {
        Path store = directory.resolve(name);
        return start(LocalSwarmRecords.open(store).orElseThrow(), LocalSwarmRecords.machineKey(store));
    }

    private Machine join(String name, Right right) throws IOException {
        admit(name, right);
        return start(name);
    }

    private static ErrorCode answer(Machine from, Machine to, StreamKind kind) {
        return assertThrows(
                        PeerRefusedException.class,
                        () -> from.ask(to, kind, new ConnectionFrame.Refused(ErrorCode.INTERNAL, "")))
                .code();
    }

    @Test
    void aRightOpensItsStreamsAndNoOthers() throws IOException {
        List<StreamKind> kinds = List.of(StreamKind.DHT, StreamKind.PROXY, StreamKind.STAGE, StreamKind.JOURNAL);
        int allowed = 0;
        for (Right right : List.of(Right.FILES, Right.ASK, Right.COMPUTE)) {
            Machine member = join(right.text(), right);
            allowed++;
            for (StreamKind kind : kinds) {
                assertEquals(
                        kinds.indexOf(kind) < allowed ? ErrorCode.BUSY : ErrorCode.NOT_ALLOWED,
                        answer(member, owner, kind),
                        right + " " + kind);
            }
            assertEquals(ErrorCode.NOT_ALLOWED, answer(owner, member, StreamKind.PROXY), "no prompt goes to " + right);
            assertEquals(
                    right == Right.COMPUTE ? ErrorCode.BUSY : ErrorCode.NOT_ALLOWED,
                    answer(owner, member, StreamKind.STAGE));
            assertThrows(
                    PeerRefusedException.class,
                    () -> member.ask(owner, StreamKind.MEMBERS, new MembershipFrame.Order("{\"order\":\"invite\"}")));
        }
    }

    @Test
    void onlyAnAdministratorListsAndCancelsRequests() throws IOException {
        bus.answerLocally(BusAddresses.REQUESTS, _ -> Future.succeededFuture(RequestList.EMPTY));
        bus.answerLocally(BusAddresses.CANCEL_REQUESTS, _ -> Future.succeededFuture(new Reply.Cancelled(0)));
        Machine member = join("attic", Right.COMPUTE);
        for (Object order : List.of(new MemberOrder.Requests(), new MemberOrder.CancelRequests(null, "m", null))) {
            Frame frame = OrderCodec.frame(order);
            assertEquals(
                    ErrorCode.NOT_ALLOWED,
                    assertThrows(PeerRefusedException.class, () -> member.ask(owner, StreamKind.MEMBERS, frame))
                            .code());
            assertEquals(
                    frame.type(), owner.ask(member, StreamKind.MEMBERS, frame).type());
        }
    }

    @Test
    void aRemovalSpreadsWithoutTheOwner() throws Exception {
        Machine attic = join("attic", Right.COMPUTE);
        admit("cellar", Right.COMPUTE);
        admit("porch", Right.COMPUTE);
        attic.ask(owner, StreamKind.MEMBERS, attic.book.news());
        new Administrator(owner.book).remove("porch");
        attic.await(book -> !book.roster().removed().isEmpty());
        owner.peers.close().await();

        Machine cellar = start("cellar");
        Machine porch = start("porch");
        var closed = new CompletableFuture<NodeId>();
        cellar.peers.onPeerLost(peer -> closed.complete(peer.id()));
        assertEquals(ErrorCode.BUSY, answer(porch, cellar, StreamKind.DHT), "the cellar has not heard of it yet");
        cellar.peers.connect(attic.peers.contact()).await();
        assertEquals(porch.book.machine(), closed.get());
        assertEquals(ErrorCode.NOT_ALLOWED, answer(porch, attic, StreamKind.DHT));
        assertEquals(
                cellar.book.roster(),
                LocalSwarmRecords.open(directory.resolve("cellar"))
                        .orElseThrow()
                        .roster());
    }

    /** No machine calls on another by itself here, so only gossip can bring the news. The owner, pc0 and pc3 are the controllers. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void inALargeSwarmNoRemovalWaitsForAFrozenController(boolean areAllFrozen) throws Exception {
        callInterval = Duration.ofDays(1);
        var pcs = new ArrayList<Machine>();
        for (int number = 0; number < 7; number++) {
            admit("pc" + number, Right.COMPUTE, true);
            pcs.add(start("pc" + number));
        }
        Machine controller = pcs.get(0);
        Machine admin = pcs.get(1);
        Machine member = pcs.get(4);
        new Administrator(owner.book).appoint("pc1");
        new Administrator(owner.book).appoint("pc6");
        var keys = new PeopleKeys(owner.book.people());
        keys.add("Ann", PeopleKeys.Rights.UNCHANGED, "phone", true);
        keys.add("Ben", PeopleKeys.Rights.UNCHANGED, "phone", true);
        keys.add("Ben", PeopleKeys.Rights.UNCHANGED, "tablet", true);
        for (Machine each : pcs) {
            each.await(book -> book.people().all().devices().size() == 3
                    && book.administrators().size() == 3);
        }
        for (Machine frozen : areAllFrozen ? List.of(owner, controller, pcs.get(3)) : List.of(owner)) {
            vertx.undeploy(frozen.deployment).await();
            frozen.peers.onStream(StreamKind.MEMBERS, stream -> stream.onFrame(_ -> {}));
        }
        Machine between = areAllFrozen ? admin : controller;
        admin.peers.connect(controller.peers.contact()).await();
        member.peers.connect(between.peers.contact()).await();

        var removals = new PeopleKeys(admin.book.people());
        removals.remove("Ann", "");
        member.await(book -> book.people().all().persons().size() == 1);
        removals.remove("Ben", "tablet");
        member.await(book -> book.people().all().devices().size() == 1);
        new Administrator(admin.book).dismiss("pc6");
        member.await(book -> book.administrators().size() == 2);
        new Administrator(admin.book).remove("pc5");
        member.await(book -> book.roster().named("pc5").isEmpty());
    }

    @Test
    void aMemberThatWasOffLearnsOfItsRemoval() throws Exception {
        admit("attic", Right.ASK);
        new Administrator(owner.book).remove("attic");
        start("attic").await(book -> book.right() == Right.GUEST);
        assertEquals(Optional.empty(), LocalSwarmRecords.open(directory.resolve("attic")));
    }

    @Test
    void aSilentOwnerIsNotDialledAgainAsAGuest() throws Exception {
        LocalSwarmRecords book = admit("attic", Right.ASK);
        owner.peers.close().await();
        QuicEndpoint peers = open(book.key(), book.admission());
        var dials = new LinkedBlockingQueue<String>();
        var watched = (PeerNetwork) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {PeerNetwork.class}, (_, method, arguments) -> {
                    if (List.of("connect", "connectAsGuest").contains(method.getName())) {
                        dials.add(method.getName());
                    }
                    return method.invoke(peers, arguments);
                });
        vertx.deployVerticle(new MembershipVerticle(watched, bus, book, Duration.ofMillis(100)))
                .await();
        assertEquals(List.of("connect", "connect"), List.of(dials.take(), dials.take()));
    }

    @Test
    void aGuestGetsNoRosterAndLittleMemory() throws Exception {
        LocalSwarmRecords foreign = new SwarmStore(directory.resolve("foreign")).found(CHARTER, "kitchen");
        PeerConnection guest = start(foreign, foreign.key())
                .peers
                .connectAsGuest(owner.peers.bound())
                .await();
        Function<Frame, ErrorCode> refusal = question -> assertThrows(
                        PeerRefusedException.class,
                        () -> guest.ask(StreamKind.MEMBERS, question, BOUND).await())
                .code();
        assertEquals(ErrorCode.NOT_ALLOWED, refusal.apply(owner.book.news()));
        assertNotEquals(
                ErrorCode.NOT_ALLOWED,
                refusal.apply(new MembershipFrame.Order(" ".repeat(9000))),
                "it is dropped before it is read");
        var closed = new CompletableFuture<Boolean>();
        for (int i = 0; i < 9; i++) {
            guest.open(StreamKind.MEMBERS).await().onFrame(_ -> {}).onClose(() -> closed.complete(true));
        }
        assertTrue(closed.get());
    }

    @Test
    void anotherOwnersMemberIsRefused() throws IOException {
        Machine foreign = startOwner(new SwarmStore(directory.resolve("foreign")).found(CHARTER, "kitchen"));
        String said = assertThrows(
                        PeerRefusedException.class,
                        () -> foreign.peers.connect(owner.peers.bound()).await())
                .getMessage();
        assertTrue(said.contains("another owner"), said);
    }

    @Test
    void anOwnerFromABackupLearnsWhatItHadDecided() throws Exception {
        admit("attic", Right.ASK);
        Path file = SwarmFile.in(directory.resolve("owner"));
        byte[] backup = Files.readAllBytes(file);
        new Administrator(owner.book).remove("attic");
        Machine cellar = join("cellar", Right.ASK);
        owner.peers.close().await();
        Files.write(file, backup);
        owner = startOwner(LocalSwarmRecords.open(directory.resolve("owner")).orElseThrow());
        owner.peers.connect(cellar.peers.contact()).await();
        owner.await(book ->
                book.roster().members().stream().map(Member::name).toList().equals(List.of("kitchen", "cellar")));
    }

    @Test
    void aWrongClockFollowsTheOwners() throws IOException {
        LocalSwarmRecords attic = admit("attic", Right.ASK);
        var news = new MembershipFrame.RosterNews(owner.book.news().signed(), 86_400);
        attic.consider(news, new ExchangePeer(owner.book.machine(), Right.COMPUTE));
        assertNotEquals(1970, attic.clock().instant().atZone(ZoneOffset.UTC).getYear());
        attic.consider(news, new ExchangePeer(owner.book.machine(), Right.COORDINATE));
        assertEquals(1970, attic.clock().instant().atZone(ZoneOffset.UTC).getYear());
    }

    @Test
    void theStoreHoldsNoTicketAndSaysWhenItIsDamaged() throws IOException {
        Path store = directory.resolve("owner");
        byte[] ticket = Frame.copy(
                new Administrator(owner.book).invite(Right.ASK, BOUND, 1, true).ticket());
        byte[] kept = Frame.copy(SwarmFile.read(SwarmFile.in(store))
                .ledger()
                .entries()
                .getFirst()
                .signed()
                .toBytes());
        assertFalse(HexFormat.of().formatHex(kept).contains(HexFormat.of().formatHex(ticket)));

        String text = Files.readString(SwarmFile.in(store));
        Files.writeString(SwarmFile.in(store), "\uFEFF" + text.replace("\n", "\r\n"), StandardCharsets.UTF_16LE);
        assertEquals(
                owner.book.roster(), LocalSwarmRecords.open(store).orElseThrow().roster());
        for (String damaged :
                List.of("", "[]", text.substring(0, 99), text.replace("\"roster\" : \"", "\"roster\" : \"AAAA"))) {
            Files.writeString(SwarmFile.in(store), damaged);
            String said = assertThrows(IOException.class, () -> LocalSwarmRecords.open(store))
                    .getMessage();
            assertTrue(said.contains("swarm.json cannot be used") && said.contains("Restore it"), said);
        }
    }

    @Test
    void aClockThatWasAheadStampsNoChangeInTheFutureAfterARestart() {
        long now = System.currentTimeMillis();
        long day = Duration.ofDays(1).toMillis();
        new SwarmClock(directory).follow((now - day) / 1000);

        var restarted = new SwarmClock(directory);

        assertEquals(now - day, restarted.stampMillis(), day / 10.0);
        assertEquals(now, restarted.millis(), day / 10.0);
        restarted.follow(System.currentTimeMillis() / 1000);
        assertEquals(now, new SwarmClock(directory).stampMillis(), day / 10.0);
    }

    @Test
    void aRemovalThatTheDiskHasRefusedIsSavedLater() throws IOException {
        Path store = directory.resolve("owner");
        try (var _ = new WriteFaultInjector(store, 0)) {
            owner.book.models().put(ModelEntry.tombstone("gone", 1, ModelEntry.State.REMOVED));
        }

        owner.book.models().save();

        assertTrue(LocalSwarmRecords.open(store)
                .orElseThrow()
                .models()
                .list()
                .find("gone")
                .isPresent());
    }

    /** The porch was off while the attic became an administrator and admitted the cellar, and knows only machines that are gone. */
    @Test
    void aMemberThatWasOffLearnsOfAdministratorsThatItNeverKnew() throws Exception {
        Machine attic = join("attic", Right.COMPUTE);
        LocalSwarmRecords off = admit("porch", Right.COMPUTE);
        new Administrator(owner.book).appoint("attic");
        attic.await(LocalSwarmRecords::isAdministrator);
        Machine founder = owner;
        owner = attic;
        Machine cellar = join("cellar", Right.COMPUTE);
        new Administrator(attic.book).appoint("cellar");
        cellar.await(LocalSwarmRecords::isAdministrator);
        founder.peers.close().await();
        attic.peers.close().await();
        Machine porch = start(off, off.key());
        cellar.peers.introduce(porch.peers.contact());
        new Administrator(cellar.book).remove("kitchen");
        porch.await(book -> !book.administration().hasOwner());
        assertEquals(List.of(attic.book.machine(), cellar.book.machine()), porch.book.administrators());
    }

    private static String add(Machine administrator, String name, boolean isKey) throws IOException {
        return new PeopleKeys(administrator.book.people())
                .add(name, PeopleKeys.Rights.UNCHANGED, "", isKey)
                .secret();
    }

    private static Predicate<LocalSwarmRecords> takes(String key) {
        return book -> book.people().all().withKey(key).isPresent();
    }

    @Test
    void keysAndTheirRemovalSpreadWithoutTheOwnerAndAsHashesAlone() throws Exception {
        Machine attic = join("attic", Right.COMPUTE);
        admit("porch", Right.ASK);
        String anns = add(owner, "Ann", true);
        String bens = add(owner, "Ben", true);
        new PeopleKeys(owner.book.people()).remove("ben", "");
        attic.await(takes(anns).and(book -> !book.people().all().removed().isEmpty()));
        owner.peers.close().await();

        Machine porch = start("porch");
        porch.peers.connect(attic.peers.contact()).await();
        porch.await(takes(anns));
        LocalSwarmRecords restarted =
                LocalSwarmRecords.open(directory.resolve("porch")).orElseThrow();
        assertTrue(takes(anns).test(restarted));
        assertFalse(takes(bens).test(restarted));
        assertThrows(IllegalStateException.class, () -> add(attic, "Eve", true));
        for (Signed list : owner.book.people().value().signed()) {
            assertFalse(StandardCharsets.ISO_8859_1
                    .decode(list.content())
                    .toString()
                    .contains(anns.substring(6)));
        }
    }

    @Test
    void peopleOutlastTheAdministratorThatAddedThemWhoseLaterKeysCountForNothing() throws Exception {
        Machine attic = join("attic", Right.COMPUTE);
        Machine cellar = join("cellar", Right.COMPUTE);
        new Administrator(owner.book).appoint("attic");
        attic.await(LocalSwarmRecords::isAdministrator);
        String anns = add(attic, "Ann", true);
        owner.await(takes(anns));
        attic.peers.close().await();
        new Administrator(owner.book).remove("attic");
        String thiefs = add(attic, "Eve", true);
        cellar.await(takes(anns)
                .and(book -> book.roster().member(attic.book.machine()).isEmpty()));
        cellar.book.people().hear(attic.book.people().offer(cellar.book.self()), owner.book.self());
        assertFalse(takes(thiefs).test(cellar.book));
    }

    @Test
    void aMemberTakesALinkToItsAdministratorOnce() throws Exception {
        Machine attic = join("attic", Right.COMPUTE);
        var exchange = new PersonLinks(attic.peers, attic.book);
        var wish = new PageAccessMessage.RedeemLink(add(owner, "Ann", false), "iPhone");
        String key = exchange.redeem(wish).await().key();
        assertEquals(
                "iPhone", attic.book.people().all().withKey(key).orElseThrow().name());
        assertEquals(
                ErrorCode.NOT_ALLOWED,
                assertThrows(CommandException.class, () -> exchange.redeem(wish).await())
                        .code());
    }

    @Test
    void aPersonsTokensAtOneMachineCountAtAnother() throws Exception {
        Machine attic = join("attic", Right.COMPUTE);
        attic.await(takes(add(owner, "Ann", true)));
        Person ann = owner.book.people().all().named("Ann").getFirst();
        var heard = new CountDownLatch(1);
        owner.book.usage().onChange(heard::countDown);
        attic.book.people().usage().count(ann.id(), 42);
        heard.await();
        assertEquals(42, owner.book.people().usage().tokensToday(ann));

        assertEquals(
                42,
                LocalSwarmRecords.open(directory.resolve("owner"))
                        .orElseThrow()
                        .people()
                        .usage()
                        .tokensToday(ann));
    }

    @Test
    void aMachineThatHasLostItsPeopleStillAsksForKeys() throws IOException {
        Path store = directory.resolve("alone");
        new PeopleKeys(new SwarmStore(store).found(CHARTER, "alone").people())
                .add("Ann", PeopleKeys.Rights.UNCHANGED, "", true);
        PeopleRecord anew = new SwarmStore(store).found(CHARTER, "alone").people();
        assertEquals(List.of(false, true), List.of(anew.isOpen(), anew.hasHadPeople()));
        Files.writeString(store.resolve("people.json"), "{\"lists\": [");
        assertTrue(LocalSwarmRecords.open(store).orElseThrow().people().hasHadPeople());
    }
}
