package shoal.verticles.launcher;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.library.LibraryLoading;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Role;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.BusBridge;
import shoal.verticles.bus.ClusteredEventBus;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.bus.QuicCommandTransport;
import shoal.verticles.config.Profile;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.machine.settings.OwnAddresses;
import shoal.verticles.quic.ElasticWorkers;
import shoal.verticles.quic.QuicEndpoint;

/**
 * A process's Vert.x, and its place on the clustered event bus. A role joins that bus when it starts. A machine starts without one, and
 * founds it when a role or a program comes that wants it.
 */
final class ProcessBus {
    private static final Logger LOG = LoggerFactory.getLogger(Machine.class);

    private final Environment environment;
    private final Profile profile;
    private final Role role;
    private final NodeId self;
    private final @Nullable ClusterSecret secret;
    private final Vertx vertx;
    private final OwnAddresses.@Nullable Choice addresses;
    private volatile @Nullable ClusteredEventBus cluster;
    private @Nullable Future<?> opening;
    private boolean closed;

    /**
     * Blocks while it joins.
     *
     * @param addresses null to join no bus now
     * @param members of the bus; empty to found it
     */
    ProcessBus(
            Environment environment,
            Profile profile,
            Role role,
            NodeId self,
            @Nullable ClusterSecret secret,
            OwnAddresses.@Nullable Choice addresses,
            List<Endpoint> members) {
        this.environment = environment;
        this.profile = profile;
        this.role = role;
        this.self = self;
        this.secret = secret;
        this.addresses = addresses;
        ClusteredEventBus joined = addresses == null ? null : join(addresses, members, secret);
        cluster = joined;
        vertx = joined != null ? joined.vertx() : LibraryLoading.toItsEnd(ElasticWorkers::vertx);
        if (addresses != null
                && addresses.bind().isLoopbackAddress()
                && !profile.quic().isLoopback()) {
            LOG.warn(
                    "QUIC listens on {}, but the cluster's bus on {} only: other machines can fetch files and use a relay here, and cannot join. {}",
                    profile.quic().host(),
                    OwnAddresses.text(addresses.bind()),
                    profile.cluster().secretFile() == null
                            ? "Set cluster.secretFile."
                            : "Set cluster.host to this machine's address.");
        }
    }

    private ClusteredEventBus join(OwnAddresses.Choice own, List<Endpoint> members, @Nullable ClusterSecret shared) {
        return Machine.awaitWithoutBus(ClusteredEventBus.join(
                new VertxOptions().setPreferNativeTransport(true),
                new ClusteredEventBus.Settings(
                        self,
                        profile.cluster().name(),
                        OwnAddresses.text(own.bind()),
                        profile.cluster().port(),
                        profile.cluster().busPort(),
                        members,
                        shared,
                        OwnAddresses.text(own.told()))));
    }

    Vertx vertx() {
        return vertx;
    }

    /** Has envelopes carried, by the bus where it reaches and by QUIC elsewhere. */
    QuicCommandTransport carry(Machine.Running process) {
        QuicEndpoint quic = process.peers();
        var streams = new QuicCommandTransport(
                quic,
                process.bus(),
                profile.cluster().name(),
                node -> cluster instanceof ClusteredEventBus joined && joined.knows(node));
        if (cluster instanceof ClusteredEventBus joined && addresses != null) {
            // This comes first: a welcome with commands and no members means that there is no bus.
            attach(process, streams, joined, addresses);
        } else {
            LOG.info(
                    "others are told UDP {}; commands travel by QUIC",
                    quic.advertised().getFirst());
        }
        process.deploy(streams);
        return streams;
    }

    private void attach(
            Machine.Running process, QuicCommandTransport streams, ClusteredEventBus joined, OwnAddresses.Choice own) {
        QuicEndpoint quic = process.peers();
        process.deploy(new BusReach(quic, profile.cluster(), role, joined.busAddress(), streams::bypassBus));
        quic.askForBus();
        quic.tellBusMembers(joined::members);
        joined.onMemberLost(
                node -> process.bus().tell(BusAddresses.MEMBER_LOST, new LifecycleMessage.MemberLost(node)));
        if (!own.bind().isLoopbackAddress()) {
            LOG.info(
                    "others are told UDP {}, and TCP {} and {}",
                    quic.advertised().getFirst(),
                    joined.members().getFirst(),
                    joined.busAddress());
        }
    }

    /** Founds the bus, once. If that fails, roles take their commands by QUIC. Any thread may call it. */
    synchronized Future<?> open(Machine.Running process, QuicCommandTransport streams) {
        if (opening == null) {
            Promise<ClusteredEventBus> founded = Promise.promise();
            // On a worker, the second Vert.x and its verticles would be tied to the caller's context.
            Thread.ofPlatform().daemon().name("event bus").start(() -> {
                try {
                    founded.complete(found(process, streams));
                } catch (IOException | RuntimeException failure) {
                    founded.fail(failure);
                }
            });
            opening = founded.future()
                    .onFailure(failure -> LOG.warn(
                            "the event bus did not start, so commands travel by QUIC: {}", failure.getMessage()));
        }
        return opening;
    }

    private ClusteredEventBus found(Machine.Running process, QuicCommandTransport streams) throws IOException {
        OwnAddresses.Choice own = new OwnAddresses(profile).choose(null);
        // The bus carries commands, and loopback is open to every account and every forwarder.
        ClusteredEventBus joined =
                join(own, List.of(), secret == null ? environment.localSecret().findOrMake() : secret);
        synchronized (this) {
            if (closed) {
                joined.leave();
                throw new IOException("this machine ends");
            }
            cluster = joined;
        }
        process.await(BusBridge.open(vertx, process.bus(), joined, self));
        attach(process, streams, joined, own);
        return joined;
    }

    /** Closes Vert.x, and leaves the bus. */
    synchronized Future<?> close() {
        closed = true;
        ClusteredEventBus joined = cluster;
        return joined == null
                ? vertx.close()
                : joined.vertx() == vertx ? joined.leave() : Future.join(joined.leave(), vertx.close());
    }
}
