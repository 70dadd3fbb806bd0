package shoal.verticles.api.entrance;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Handler;
import io.vertx.core.Vertx;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.ext.web.Router;
import java.io.IOException;
import java.net.InetAddress;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.NodeId;
import shoal.verticles.api.http.OwnOrigins;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;
import shoal.verticles.config.Profile;
import shoal.verticles.identity.Authority;
import shoal.verticles.identity.KeyedChain;
import shoal.verticles.identity.ServerKeys;
import shoal.verticles.identity.SwarmCertificates;
import shoal.verticles.identity.SwarmNames;
import shoal.verticles.lan.NameResponder;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.peer.Peers;

/**
 * Keeps a process's listeners, certificates and names in step with its people, its address and its settings. Whatever has changed, it takes
 * one turn through all of them, and turns do not overlap. Without people and without {@code api.certFile} it reads and opens nothing. One
 * event loop.
 */
public final class Entrance implements OwnOrigins {
    private static final Logger LOG = LoggerFactory.getLogger(Entrance.class);

    /** Between the turns that nothing calls for. They renew certificates, and try again what has failed. */
    private static final Duration REST = Duration.ofSeconds(30);

    /** So long an administrator asks the others before it makes an authority, and a turn waits for a certificate. */
    private static final Duration PATIENCE = Duration.ofSeconds(2);

    /** @param address by which the local network reaches it, or loopback; it may block */
    public record Machine(SwarmBook book, Callable<InetAddress> address) {}

    private final Vertx vertx;
    private final Peers peers;
    private final CommandBus bus;
    private final Profile profile;
    private final ServerKeys keys;
    private final @Nullable Machine machine;
    private volatile SwarmOrigins known = new SwarmOrigins(
            new Local.Entrance("", null, null, null, null), PageCard.CLOSED, Map.of(), null, null, null);

    @SuppressWarnings("NullAway.Init")
    private Listeners listeners;

    private @Nullable OtherPages otherPages;
    private @Nullable SwarmCertificates certificates;
    private @Nullable NameResponder responder;
    private SwarmCertificates.Held held = SwarmCertificates.Held.NOTHING;
    private LanAddress lan = LanAddress.NO_PEOPLE;
    private @Nullable String trouble;
    private String logged = "";
    private Future<?> turns = Future.succeededFuture();
    private boolean isTurnDue;
    private boolean hasPeople;
    private volatile boolean isStopped;
    private long timer = -1;
    private int port;

    /** @param machine null for a role, which has no people */
    public Entrance(Peers peers, CommandBus bus, Profile profile, ServerKeys keys, @Nullable Machine machine) {
        vertx = peers.vertx();
        this.peers = peers;
        this.bus = bus;
        this.profile = profile;
        this.keys = keys;
        this.machine = machine;
    }

    public void mount(Router router) {
        new EntranceRoutes(bus, () -> known).mount(router);
    }

    /** @param plainPort on which {@code api.host} serves that router already */
    public Future<?> start(Handler<HttpServerRequest> router, int plainPort) {
        port = plainPort;
        listeners = new Listeners(vertx, router, keys);
        Context loop = vertx.getOrCreateContext();
        Runnable wake = () -> loop.runOnContext(_ -> wake());
        keys.onChange(wake);
        if (machine != null) {
            SwarmBook book = machine.book;
            var others = new OtherPages(peers, book, this::wake);
            otherPages = others;
            book.onChange(wake);
            book.people().onChange(wake);
            bus.answerLocally(
                    Addresses.ENTRANCE_ORDER, order -> others.answer(order, wish -> grant(book, order, wish)));
        }
        bus.answerLocally(Addresses.ENTRANCE, this::settle);
        return settle(false);
    }

    /** The verticle closes the listeners. */
    public Future<?> stop() {
        isStopped = true;
        return turns.transform(_ -> responder == null ? Future.succeededFuture() : answerFor(null));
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
    public List<String> sources() {
        return known.sources();
    }

    private void wake() {
        if (!isTurnDue) {
            isTurnDue = true;
            settle(false);
        }
    }

    private Future<Local.Entrance> settle(boolean makesAuthority) {
        Future<Local.Entrance> next = turns.transform(_ -> isStopped ? Future.succeededFuture() : turn(makesAuthority))
                .map(_ -> known.entrance());
        turns = next;
        return next;
    }

    private Future<?> turn(boolean makesAuthority) {
        isTurnDue = false;
        trouble = null;
        hasPeople = machine != null && machine.book.people().isOpen();
        vertx.cancelTimer(timer);
        if (hasPeople || keys.named() != null) {
            timer = vertx.setTimer(REST.toMillis(), _ -> wake());
        }
        if (hasPeople && machine instanceof Machine own && otherPages instanceof OtherPages others) {
            return vertx.executeBlocking(() -> locate(own))
                    .compose(found -> {
                        lan = found;
                        return listen(); // The plain address need not wait for a certificate.
                    })
                    .compose(_ -> certify(own.book, others, makesAuthority))
                    .recover(this::note)
                    .compose(_ -> listen())
                    .compose(_ -> answerFor(names(own.book)).recover(this::note))
                    .andThen(_ -> {
                        publish();
                        others.tell(known.own());
                    });
        }
        held = SwarmCertificates.Held.NOTHING;
        if (otherPages != null) {
            otherPages.close();
        }
        Future<LanAddress> served =
                machine instanceof Machine own && !profile.api().isLoopback()
                        ? vertx.executeBlocking(() -> locate(own))
                        : Future.succeededFuture(LanAddress.NO_PEOPLE);
        return served.onSuccess(found -> lan = found)
                .recover(this::note)
                .compose(_ -> listen())
                .compose(_ -> responder == null ? Future.succeededFuture() : answerFor(null));
    }

    private <T> Future<T> note(Throwable failure) {
        trouble = failure.getMessage() + (String.valueOf(failure.getMessage()).endsWith(".") ? "" : ".");
        if (!trouble.equals(logged)) {
            logged = trouble;
            LOG.warn("{}", trouble);
        }
        return Future.succeededFuture();
    }

    /** A machine that has lost its network keeps its listeners, since it most likely gets its address back. */
    private LanAddress locate(Machine own) throws Exception {
        InetAddress main = own.address.call();
        return main.isLoopbackAddress() && lan.address() != null ? lan : LanAddress.choose(profile, main);
    }

    private synchronized SwarmCertificates certificates(SwarmBook book) {
        if (certificates == null) {
            certificates = new SwarmCertificates(book.store(), SwarmNames.of(book.owner()), book.clock());
        }
        return certificates;
    }

    private Future<?> certify(SwarmBook book, OtherPages others, boolean makesAuthority) {
        if (profile.quic().isLoopback() && profile.api().isLoopback() || !OtherPages.maySeeText(book, book.machine())) {
            held = SwarmCertificates.Held.NOTHING;
            return Future.succeededFuture();
        }
        int generation = profile.api().authority();
        Future<?> heard = makesAuthority && held.server() == null
                ? patiently(others.tell(known.own()))
                : Future.succeededFuture();
        return heard.compose(_ -> others.signer()
                        .map(signer -> patiently(fetch(book, others, signer.getKey(), signer.getValue())))
                        .orElseGet(Future::succeededFuture))
                .compose(_ -> vertx.executeBlocking(() -> certificates(book)
                        .tend(book.isAdministrator(), makesAuthority || generation > 1 ? generation : 0)))
                .andThen(tended -> held = tended.succeeded() ? tended.result() : held);
    }

    private static Future<Object> patiently(Future<?> task) {
        return task.timeout(PATIENCE.toMillis(), TimeUnit.MILLISECONDS).transform(_ -> Future.succeededFuture());
    }

    private Future<?> fetch(SwarmBook book, OtherPages others, NodeId signer, Authority.Id offered) {
        return vertx.executeBlocking(
                        () -> Optional.ofNullable(certificates(book).wish(offered, book.isAdministrator())))
                .compose(wish -> wish.isEmpty()
                        ? Future.succeededFuture()
                        : others.wish(signer, wish.get())
                                .compose(granted -> vertx.executeBlocking(() -> {
                                    certificates(book).take(wish.get(), granted);
                                    return granted;
                                }))
                                .onSuccess(_ -> wake()))
                .onFailure(
                        failure -> LOG.info("no certificate from {}: {}", signer.toShortHex(), failure.getMessage()));
    }

    private Future<String> grant(SwarmBook book, Local.EntranceOrder order, String wish) {
        return book.isAdministrator() && OtherPages.maySeeText(book, order.from())
                ? vertx.executeBlocking(() ->
                        certificates(book).grant(wish, book.administrators().contains(order.from())))
                : Future.failedFuture("this machine gives that one no certificate");
    }

    private Listeners.Place place(String host, boolean isSecure) {
        return new Listeners.Place(host, isSecure ? profile.api().httpsPort() : port, isSecure);
    }

    /** Where the local network is served: {@code api.host} takes that in, unless it is loopback. */
    private Listeners.Place inLan(boolean isSecure) {
        return place(profile.api().isLoopback() ? lan.host() : profile.api().host(), isSecure);
    }

    private Future<?> listen() {
        keys.showForSwarm(held.server());
        var wanted = new LinkedHashSet<Listeners.Place>();
        if (lan.address() != null && profile.api().isLoopback()) {
            wanted.add(inLan(false));
        }
        if (lan.address() != null && keys.hasAny()) {
            wanted.add(inLan(true));
        }
        if (keys.named() != null) {
            wanted.add(place(profile.api().host(), true));
        }
        return listeners.keep(wanted).andThen(_ -> publish());
    }

    private NameResponder.@Nullable Names names(SwarmBook book) {
        PageCard own = known.own();
        SwarmNames names = SwarmNames.of(book.owner());
        return own.securePort() > 0 && lan.address() instanceof InetAddress address
                ? new NameResponder.Names(
                        address,
                        own.number(),
                        own.hasOwnName() ? names.numbered(own.number()) : null,
                        own.hasSharedName() ? names.shared() : null)
                : null;
    }

    private Future<?> answerFor(NameResponder.@Nullable Names names) {
        return vertx.executeBlocking(() -> {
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
            return null;
        });
    }

    private void publish() {
        SwarmNames names = hasPeople && machine != null ? SwarmNames.of(machine.book.owner()) : null;
        Map<NodeId, PageCard> others = hasPeople && otherPages != null ? otherPages.cards() : Map.of();
        boolean isOpen = lan.address() != null && (!profile.api().isLoopback() || listeners.port(inLan(false)) > 0);
        var own = new PageCard(
                lan.host(),
                isOpen ? port : 0,
                hasPeople && otherPages != null ? otherPages.number() : 0,
                lan.isAnnounced() && held.server() != null ? listeners.port(inLan(true)) : 0,
                namedOrigin(),
                held.signs());
        String secure = null;
        if (!own.named().isEmpty()) {
            secure = own.named();
        } else if (names != null && own.securePort() > 0) {
            secure = own.hasSharedName() || others.values().stream().anyMatch(PageCard::hasSharedName)
                    ? Listeners.origin(true, names.shared(), PageCard.SHARED_PORT)
                    : own.origins(true, names).findFirst().orElse(null);
        }
        String troubles = Stream.concat(listeners.troubles(), Stream.of(keys.trouble(), trouble, whyNoName(own)))
                .filter(Objects::nonNull)
                .collect(Collectors.joining(" "));
        known = new SwarmOrigins(
                new Local.Entrance(
                        Listeners.origin(
                                false, isOpen ? lan.host() : profile.api().hostHere(), port),
                        isOpen ? null : Objects.requireNonNullElse(lan.whyNot(), troubles),
                        secure,
                        secure != null && own.named().isEmpty() ? held.fingerprint() : null,
                        troubles.isEmpty() ? null : troubles),
                own,
                others,
                names,
                keys.named(),
                held.root());
    }

    private @Nullable String whyNoName(PageCard own) {
        if (own.securePort() > 0 && !own.hasSharedName() && profile.api().httpsPort() == PageCard.SHARED_PORT) {
            return "TCP port " + PageCard.SHARED_PORT + " is taken, so this machine serves HTTPS on " + own.securePort()
                    + " and does not answer for the swarm's name. Free that port, and restart Shoal.";
        }
        return hasPeople
                        && lan.isAnnounced()
                        && !keys.hasAny()
                        && machine != null
                        && OtherPages.maySeeText(machine.book, machine.book.machine())
                ? "This machine has no certificate for HTTPS yet. It gets one from the administrator's machine at which people are added, once both run."
                : null;
    }

    /** A name of {@code api.hosts} goes first, since a certificate may have several, or only a wildcard. */
    private String namedOrigin() {
        int securePort = listeners.port(inLan(true)) > 0
                ? listeners.port(inLan(true))
                : listeners.port(place(profile.api().host(), true));
        return securePort > 0 && keys.named() instanceof KeyedChain named
                ? Stream.concat(profile.api().allowedHosts().stream().sorted(), named.names().stream())
                        .filter(name -> name.matches("[a-z0-9.-]{1,253}") && named.covers(name))
                        .findFirst()
                        .map(name -> Listeners.origin(true, name, securePort))
                        .orElse("")
                : "";
    }
}
