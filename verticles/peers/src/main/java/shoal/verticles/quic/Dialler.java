package shoal.verticles.quic;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.internal.ContextInternal;
import io.vertx.core.net.QuicConnection;
import io.vertx.core.net.SocketAddress;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ErrorCode;
import shoal.verticles.peer.PeerRefusedException;

/** Makes connections: to an address, or by a {@link DialRace} to an id. On the endpoint's event loop. */
final class Dialler {
    private final NatTraversal routing;
    private final ContextInternal loop;
    private final HelloHandshake greeting;
    private final Set<DialRace> races = new HashSet<>();
    private final Map<NodeId, Shared> shared = new HashMap<>();
    private UdpTuning.@Nullable Client client;
    private UdpTuning.@Nullable Client beside;

    private static final class Shared {
        final Promise<QuicPeer> connected = Promise.promise();

        @Nullable DialRace race;
    }

    Dialler(NatTraversal routing, ContextInternal loop, HelloHandshake greeting) {
        this.routing = routing;
        this.loop = loop;
        this.greeting = greeting;
    }

    /**
     * @param onSocket dials from the endpoint's socket
     * @param elsewhere opens a socket of its own when it is first used
     */
    void use(UdpTuning.Client onSocket, UdpTuning.Client elsewhere) {
        client = onSocket;
        beside = elsewhere;
    }

    /** Connects to any peer at the address. Only a named relay is tried over TCP too. */
    Future<QuicPeer> dial(Endpoint target, boolean guest) {
        if (routing.relays().isNamed(target)) {
            return race(new byte[0], List.of(target), guest).outcome();
        }
        return resolve(target)
                .compose(address -> handshake(target, address))
                .compose(connection -> greet(connection, target, guest));
    }

    /** Callers that want the same peer at the same time share one race, and add their hints to it. */
    Future<QuicPeer> reach(NodeId id, List<Endpoint> hints) {
        Shared running = shared.get(id);
        if (running != null) {
            Objects.requireNonNull(running.race).add(hints);
            return running.connected.future();
        }
        var begun = new Shared();
        shared.put(id, begun);
        DialRace race = race(id.hash().toBytes(), hints, false);
        begun.race = race;
        race.outcome().onComplete(_ -> shared.remove(id)).onComplete(begun.connected);
        return begun.connected.future();
    }

    Future<QuicPeer> reachAsGuest(byte[] idPrefix, List<Endpoint> hints) {
        return race(idPrefix, hints, true).outcome();
    }

    boolean isRacing(NodeId id) {
        return shared.containsKey(id);
    }

    private DialRace race(byte[] idPrefix, List<Endpoint> hints, boolean guest) {
        var race = new DialRace(routing, idPrefix, (connection, target) -> greet(connection, target, guest));
        races.add(race);
        race.outcome().onComplete(_ -> races.remove(race));
        race.add(hints);
        return race;
    }

    void relaysChanged() {
        List.copyOf(races).forEach(race -> race.add(List.of()));
    }

    /** A guest connection from the endpoint's own socket, whose address the relay is to see. */
    Future<QuicPeer> dialRelay(Endpoint name, InetSocketAddress address) {
        return handshake(Objects.requireNonNull(client), name, address)
                .compose(connection -> greet(connection, name, true));
    }

    Future<InetSocketAddress> resolve(Endpoint target) {
        InetSocketAddress literal = Ip.literal(target);
        Future<InetSocketAddress> found = literal != null
                ? Future.succeededFuture(literal)
                : loop.owner()
                        .nameResolver()
                        .resolve(target.host())
                        .map(host -> Ip.of(host.getAddress(), target.port()));
        return found.compose(address -> Ip.isAlias(address)
                        ? Future.<InetSocketAddress>failedFuture("no network has this address")
                        : Future.succeededFuture(address))
                .recover(failure -> Future.failedFuture(silent(target, failure)));
    }

    Future<InetSocketAddress> tunnel(Endpoint name, InetSocketAddress address) {
        return routing.tunnels().connect(address).recover(failure -> Future.failedFuture(silent(name, failure)));
    }

    /** TLS without the hello. @param name for the message of a failure */
    Future<QuicConnection> handshake(Endpoint name, InetSocketAddress address) {
        return handshake(Objects.requireNonNull(isInReach(address) ? client : beside), name, address);
    }

    /** A socket that is bound to one address reaches only its own family, and loopback only if it is on it. */
    boolean isInReach(InetSocketAddress address) {
        InetAddress own = routing.underlay().local().getAddress();
        InetAddress other = address.getAddress();
        return Ip.isAlias(address)
                || own.isAnyLocalAddress()
                || own.getClass() == other.getClass() && own.isLoopbackAddress() == other.isLoopbackAddress();
    }

    private static Future<QuicConnection> handshake(UdpTuning.Client from, Endpoint name, InetSocketAddress address) {
        return from.connect(SocketAddress.inetSocketAddress(address))
                .onSuccess(from::made)
                .recover(failure -> Future.failedFuture(silent(name, failure)));
    }

    private Future<QuicPeer> greet(QuicConnection connection, Endpoint target, boolean guest) {
        return greeting.greet(connection, target, guest, loop);
    }

    private static PeerRefusedException silent(Endpoint target, Throwable failure) {
        return new PeerRefusedException(
                ErrorCode.LOST,
                target + " does not answer: " + QuicEndpoint.rootMessage(failure)
                        + ". Is it running, and can its UDP port be reached from here?");
    }

    void cancel() {
        List.copyOf(races).forEach(DialRace::cancel);
    }

    Future<Void> close() {
        return client == null || beside == null
                ? Future.succeededFuture()
                : Future.join(client.close(), beside.close()).mapEmpty();
    }
}
