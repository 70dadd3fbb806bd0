package shoal.verticles.api.entrance;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Handler;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.ext.web.Router;
import java.io.IOException;
import java.net.InetAddress;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.NodeId;
import shoal.verticles.api.http.AllowedOrigins;
import shoal.verticles.api.http.AnonymousConnectionLimiter;
import shoal.verticles.api.http.OriginPolicy;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.PageAccessMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.identity.Authority;
import shoal.verticles.identity.ServerKeys;
import shoal.verticles.identity.SwarmCertificates;
import shoal.verticles.identity.SwarmNames;
import shoal.verticles.lan.NameResponder;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.peer.PeerNetwork;

/** Drives the {@link EntrancePlanner}: opens its listeners, gets its certificates, and answers for its names. One event loop. */
public final class Entrance implements AllowedOrigins {
    private static final Logger LOG = LoggerFactory.getLogger(Entrance.class);

    /** @param address by which the local network reaches it, or loopback; it may block */
    public record Machine(LocalSwarmRecords book, Callable<InetAddress> address) {}

    private final Vertx vertx;
    private final PeerNetwork peers;
    private final CommandBus bus;
    private final Profile profile;
    private final ServerKeys keys;
    private final @Nullable Machine machine;
    private final ArrayDeque<Promise<PageAccessMessage.Entrance>> askers = new ArrayDeque<>();
    private volatile SwarmOrigins known = new SwarmOrigins(
            new PageAccessMessage.Entrance("", null, null, null, null, null),
            PageCard.CLOSED,
            Map.of(),
            null,
            null,
            null);

    @SuppressWarnings("NullAway.Init")
    private Listeners listeners;

    private @Nullable PageCardExchange otherPages;
    private @Nullable SwarmCertificates certificates;
    private @Nullable NameResponder responder;

    @SuppressWarnings("NullAway.Init")
    private StateMachineDriver<EntranceInput, EntranceEffect> driver;

    /** @param machine null for a role, which has no people */
    public Entrance(PeerNetwork peers, CommandBus bus, Profile profile, ServerKeys keys, @Nullable Machine machine) {
        vertx = peers.vertx();
        this.peers = peers;
        this.bus = bus;
        this.profile = profile;
        this.keys = keys;
        this.machine = machine;
    }

    public void mount(Router router) {
        new EntranceRoutes(bus, profile.api(), () -> known, machine == null ? null : machine.book()).mount(router);
    }

    /** @param plainPort on which {@code api.host} serves that router already */
    public Future<?> start(Handler<HttpServerRequest> router, AnonymousConnectionLimiter visitors, int plainPort) {
        var planner = new EntrancePlanner(profile, plainPort, machine != null, this::facts);
        driver = new StateMachineDriver<>(vertx, planner, new EntranceInput.Tick(), this::carryOut);
        listeners = new Listeners(visitors, router, keys);
        Context loop = vertx.getOrCreateContext();
        Runnable wake = () -> loop.runOnContext(_ -> wake());
        keys.onChange(wake);
        if (machine != null) {

            var others = new PageCardExchange(peers, bus, book(), this::wake);
            otherPages = others;
            book().onChange(wake);
            book().people().onChange(wake);
            bus.answerLocally(BusAddresses.ENTRANCE_ORDER, order -> others.answer(order, wish -> grant(order, wish)));
        }
        bus.answerLocally(BusAddresses.ENTRANCE, makesAuthority -> ask(new EntranceInput.Settle(makesAuthority)));
        return ask(new EntranceInput.Settle(false));
    }

    /** The verticle closes the listeners. */
    public Future<?> stop() {
        return driver == null ? Future.succeededFuture() : ask(new EntranceInput.Stop());
    }

    @Override
    public boolean hasHost(String host) {
        return known.hasHost(host);
    }

    @Override
    public boolean hasOrigin(String origin) {
        return known.hasOrigin(origin);
    }

    /** The origins that a page may go on at, as sources of a security policy. */
    public List<String> sources(HttpServerRequest page) {
        return known.sources(page, new OriginPolicy(profile.api()));
    }

    private void wake() {
        driver.feed(new EntranceInput.Changed());
    }

    private Future<PageAccessMessage.Entrance> ask(EntranceInput input) {
        Promise<PageAccessMessage.Entrance> settled = Promise.promise();
        askers.add(settled);
        driver.feed(input);
        return settled.future();
    }

    private EntranceFacts facts() {
        EntranceFacts.WithPeople people = machine == null || !book().people().isOpen()
                ? null
                : new EntranceFacts.WithPeople(
                        SwarmNames.of(book().owner()),
                        others().number(),
                        others().cards(),
                        others().signer().orElse(null));
        return new EntranceFacts(people, keys.named(), keys.trouble());
    }

    private void carryOut(EntranceEffect effect) {
        switch (effect) {
            case EntranceEffect.Locate(LanAddress before) -> work(() -> new EntranceInput.Located(locate(before)));
            case EntranceEffect.Listen listen -> {
                keys.showForSwarm(listen.certificate());
                listeners.keep(listen.places()).onSuccess(driver::feed);
            }
            case EntranceEffect.Tell(long ticket, PageCard card) -> hear(ticket, others().tell(card));
            case EntranceEffect.WithdrawCard() -> others().close();
            case EntranceEffect.Fetch(long ticket, NodeId signer, Authority.Id offered) ->
                hear(ticket, fetch(signer, offered));
            case EntranceEffect.Certify(int generation) ->
                work(() -> new EntranceInput.Certified(certificates().tend(book().isAdministrator(), generation)));
            case EntranceEffect.AnswerFor answer -> work(() -> answerFor(answer.names()));
            case EntranceEffect.Publish(SwarmOrigins origins) -> known = origins;
            case EntranceEffect.Settled(PageAccessMessage.Entrance entrance) ->
                askers.remove().complete(entrance);
            case EntranceEffect.Warn(String text) -> LOG.warn("{}", text);
        }
    }

    private void work(Callable<EntranceInput> task) {
        vertx.executeBlocking(task)
                .otherwise(failure -> new EntranceInput.Failed(String.valueOf(failure.getMessage())))
                .onSuccess(driver::feed);
    }

    private void hear(long ticket, Future<?> answers) {
        answers.onComplete(_ -> driver.feed(new EntranceInput.Heard(ticket)));
    }

    private LocalSwarmRecords book() {
        return Objects.requireNonNull(machine).book;
    }

    private PageCardExchange others() {
        return Objects.requireNonNull(otherPages);
    }

    /** A machine that has lost its network keeps its listeners, since it most likely gets its address back. */
    private LanAddress locate(LanAddress before) throws Exception {
        InetAddress main = Objects.requireNonNull(machine).address.call();
        return main.isLoopbackAddress() && before.address() != null ? before : LanAddress.choose(profile, main);
    }

    private synchronized SwarmCertificates certificates() {
        if (certificates == null) {
            certificates = new SwarmCertificates(book().folder(), SwarmNames.of(book().owner()), book().clock());
        }
        return certificates;
    }

    private Future<?> fetch(NodeId signer, Authority.Id offered) {
        return vertx.executeBlocking(() -> Optional.ofNullable(certificates().wish(offered, book().isAdministrator())))
                .compose(wish -> wish.isEmpty()
                        ? Future.succeededFuture()
                        : others().wish(signer, wish.get())
                                .compose(granted -> vertx.executeBlocking(() -> {
                                    certificates().take(wish.get(), granted);
                                    return granted;
                                }))
                                .onSuccess(_ -> wake()))
                .onFailure(
                        failure -> LOG.info("no certificate from {}: {}", signer.toShortHex(), failure.getMessage()));
    }

    private Future<String> grant(PageAccessMessage.EntranceOrder order, String wish) {
        return book().isAdministrator() && PageCardExchange.maySeeText(book(), order.from())
                ? vertx.executeBlocking(
                        () -> certificates().grant(wish, book().administrators().contains(order.from())))
                : Future.failedFuture("this machine gives that one no certificate");
    }

    private EntranceInput answerFor(NameResponder.@Nullable Names names) throws IOException {
        if (responder != null && (names == null || !responder.serves(names))) {
            responder.close();
            responder = null;
        }
        try {
            if (responder == null && names != null) {
                responder = new NameResponder(names);
            }
        } catch (IOException noMulticast) {
            throw new IOException(
                    "This machine cannot answer for the swarm's name: " + noMulticast.getMessage()
                            + ". Allow it UDP port 5353, or use the plain address.",
                    noMulticast);
        }
        return new EntranceInput.Answering();
    }
}
