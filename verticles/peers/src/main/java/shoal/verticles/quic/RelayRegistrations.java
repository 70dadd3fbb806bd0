package shoal.verticles.quic;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.ErrorCode;
import shoal.core.relay.RelayUpkeep;
import shoal.core.relay.Route;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.AddressScopes;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.peer.RelayRegistration;

/** The relays that this process was told to use, with a {@link RelayUpkeep} for each. On the endpoint's event loop. */
final class RelayRegistrations {
    private static final Logger LOG = LoggerFactory.getLogger(RelayRegistrations.class);

    /** A registration that was replaced still takes the datagrams that are on their way. */
    private static final long OVERLAP_MILLIS = 1000;

    private final NatTraversal routing;
    private final Dialler dialler;
    private final Map<Endpoint, Named> named = new LinkedHashMap<>();
    private final Map<Long, RelaySession> tickets = new HashMap<>();
    private int numbers;

    RelayRegistrations(NatTraversal routing, Dialler dialler) {
        this.routing = routing;
        this.dialler = dialler;
    }

    void use(List<Endpoint> relays) {
        for (Named each : List.copyOf(named.values())) {
            if (!relays.contains(each.name)) {
                named.remove(each.name);
                each.stop();
            }
        }
        for (Endpoint relay : relays) {
            named.computeIfAbsent(relay, Named::new).want();
        }
        routing.relaysChanged();
    }

    Future<RelayRegistration> await(Endpoint relay) {
        Named known = named.get(relay);
        if (known == null) {
            return Future.failedFuture(new IllegalArgumentException(relay + " is not among the relays in use"));
        }
        return known.session == null ? known.outcome.future() : Future.succeededFuture(known.session.status());
    }

    boolean isNamed(Endpoint relay) {
        return named.containsKey(relay);
    }

    /** Whether a registration is being made for the first time, or again because it was asked for. */
    boolean isPending() {
        return named.values().stream().anyMatch(each -> !each.outcome.future().isComplete());
    }

    List<RelaySession> live() {
        return named.values().stream()
                .map(each -> each.session)
                .filter(Objects::nonNull)
                .toList();
    }

    /** Tells that links carry data. */
    void busy() {
        named.values().forEach(each -> each.driver.feed(new RelayUpkeep.Input.Busy()));
    }

    /** False if another relay has given the same ticket. */
    boolean hold(long ticket, RelaySession session) {
        return tickets.putIfAbsent(ticket, session) == null;
    }

    void release(long ticket, RelaySession session) {
        tickets.remove(ticket, session);
    }

    @Nullable RelaySession holderOf(long ticket) {
        return tickets.get(ticket);
    }

    void close() {
        new ArrayList<>(named.values()).forEach(Named::stop);
        named.clear();
    }

    private final class Named {
        private final Endpoint name;
        private final int number = ++numbers;
        private final StateMachineDriver<RelayUpkeep.Input, RelayUpkeep.Effect> driver;
        private Promise<RelayRegistration> outcome = Promise.promise();
        private @Nullable RelaySession session;
        private @Nullable RelaySession offered;
        private @Nullable Throwable failure;
        private final RelayUpkeep upkeep = new RelayUpkeep();
        private boolean warned;
        private boolean stopped;

        Named(Endpoint name) {
            this.name = name;
            driver = new StateMachineDriver<>(routing.vertx(), upkeep, new RelayUpkeep.Input.Tick(), this::carryOut);
        }

        void want() {
            if (outcome.future().failed()) {
                outcome = Promise.promise();
            }
            driver.feed(new RelayUpkeep.Input.Wanted());
        }

        private void carryOut(RelayUpkeep.Effect effect) {
            switch (effect) {
                case RelayUpkeep.Effect.Dial(boolean tcp) -> dial(tcp);
                case RelayUpkeep.Effect.Adopt _ -> adopt(Objects.requireNonNull(offered));
                case RelayUpkeep.Effect.Bind() -> {
                    if (session != null) {
                        session.bind();
                    }
                }
                case RelayUpkeep.Effect.Unavailable() -> unavailable(Objects.requireNonNull(failure));
            }
        }

        private void dial(boolean tcp) {
            dialler.resolve(name)
                    .compose(address -> tcp ? dialler.tunnel(name, address) : Future.succeededFuture(address))
                    .compose(address -> dialler.dialRelay(name, address).compose(peer -> {
                        var made = new RelaySession(routing, name, new Route.Relayed(number, tcp), peer, address);
                        return peer.id().equals(routing.id()) ? Future.succeededFuture(made) : made.register();
                    }))
                    // Later, so that the machine is never fed while it carries out the effect that began this.
                    .onComplete(done -> routing.later(() -> {
                        if (done.succeeded()) {
                            registered(done.result());
                        } else {
                            failed(tcp, done.cause());
                        }
                    }));
        }

        private void registered(RelaySession made) {
            if (made.id().equals(routing.id())) { // its own relay needs no registration
                driver.stop();
                outcome.tryComplete(made.status());
                routing.relaysChanged();
            } else if (made.closed().isComplete()) {
                failed(made.route().tcp(), new PeerRefusedException(ErrorCode.LOST, name + " closed the connection."));
            } else if (!stopped) {
                offered = made;
                driver.feed(new RelayUpkeep.Input.Registered(made.route().tcp()));
                offered = null;
            }
            if (session != made) {
                made.close();
            }
        }

        private void failed(boolean tcp, Throwable cause) {
            boolean refused = cause instanceof PeerRefusedException said && said.code() != ErrorCode.LOST;
            if (refused || !tcp || failure == null) {
                failure = cause;
            }
            driver.feed(new RelayUpkeep.Input.Failed(tcp, refused));
        }

        private void unavailable(Throwable cause) {
            if (!warned) {
                warned = true;
                LOG.warn("no relay: {}", cause.getMessage());
            }
            if (!outcome.tryFail(cause)) {
                outcome = Promise.promise();
                outcome.fail(cause);
            }
            routing.relaysChanged();
        }

        private void adopt(RelaySession made) {
            RelaySession before = session;
            session = made;
            failure = null;
            Endpoint seenAt = made.status().observed();
            upkeep.setLocal(!made.route().tcp()
                    && routing.ownAddresses().contains(seenAt)
                    && !AddressScopes.isLoopback(seenAt)
                    && !AddressScopes.isPublic(seenAt));
            warned = false;
            if (before != null) {
                routing.after(OVERLAP_MILLIS, before::close);
            }
            if (before == null || before.route().tcp() != made.route().tcp()) {
                LOG.info(
                        "reachable through the relay {}{}, which sees {}",
                        name,
                        made.route().tcp() ? " over TCP" : "",
                        made.status().observed());
            }
            made.onBound(moved -> {
                if (session == made) {
                    driver.feed(new RelayUpkeep.Input.Bound(moved));
                    if (moved) {
                        routing.moved();
                    }
                }
            });
            made.closed().onComplete(_ -> {
                if (session == made) {
                    session = null;
                    outcome = Promise.promise();
                    outcome.fail(new PeerRefusedException(ErrorCode.LOST, name + " closed the connection."));
                    driver.feed(new RelayUpkeep.Input.Closed());
                    routing.relaysChanged();
                }
            });
            outcome.tryComplete(made.status());
            routing.relaysChanged();
        }

        void stop() {
            stopped = true;
            driver.stop();
            RelaySession before = session;
            session = null;
            outcome.tryFail(new PeerRefusedException(ErrorCode.CANCELLED, name + " is no longer used as a relay."));
            if (before != null) {
                before.close();
            }
        }
    }
}
