package shoal.verticles.bus;

import com.hazelcast.cluster.MembershipEvent;
import com.hazelcast.cluster.MembershipListener;
import com.hazelcast.config.ClassFilter;
import com.hazelcast.config.Config;
import com.hazelcast.config.JavaSerializationFilterConfig;
import com.hazelcast.config.MapConfig;
import com.hazelcast.config.MultiMapConfig;
import com.hazelcast.config.ServerSocketEndpointConfig;
import com.hazelcast.core.HazelcastInstance;
import com.hazelcast.core.HazelcastInstanceNotActiveException;
import com.hazelcast.instance.impl.DefaultNodeContext;
import com.hazelcast.instance.impl.DefaultNodeExtension;
import com.hazelcast.instance.impl.HazelcastInstanceFactory;
import com.hazelcast.instance.impl.HazelcastManagedContext;
import com.hazelcast.instance.impl.Node;
import com.hazelcast.instance.impl.NodeExtension;
import com.hazelcast.internal.cluster.impl.JoinMessage;
import com.hazelcast.internal.cluster.impl.JoinRequest;
import com.hazelcast.internal.serialization.InternalSerializationService;
import com.hazelcast.internal.serialization.impl.CodebaseClusterVersionAware;
import com.hazelcast.internal.serialization.impl.DefaultSerializationServiceBuilder;
import com.hazelcast.partition.strategy.DefaultPartitioningStrategy;
import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.eventbus.EventBusOptions;
import io.vertx.core.http.ClientAuth;
import io.vertx.core.net.PemKeyCertOptions;
import io.vertx.core.net.PemTrustOptions;
import io.vertx.spi.cluster.hazelcast.HazelcastClusterManager;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.bridge.library.LibraryLoading;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.verticles.identity.ClusterSecret;

/**
 * The clustered event bus: one Hazelcast member per process, joined over TCP at addresses that a peer's welcome named. Hazelcast
 * keeps the bus's subscriptions and nothing else; the DHT records which peer has which file.
 */
public final class ClusteredEventBus {
    /** Copies of the bus's subscriptions beside the first: so many machines may die at once. */
    private static final int BACKUPS = 3;

    private static final String TOKEN = "shoal.token";

    private static final String NODE = "shoal.node";

    private final Vertx vertx;
    private final HazelcastInstance hazelcast;
    private final Endpoint busAddress;
    private final Set<NodeId> formerMembers = ConcurrentHashMap.newKeySet();

    private ClusteredEventBus(Vertx vertx, HazelcastInstance hazelcast, Endpoint busAddress) {
        this.busAddress = busAddress;
        this.vertx = vertx;
        this.hazelcast = hazelcast;
        onMemberLost(formerMembers::add);
    }

    /**
     * What a member needs to join.
     *
     * @param self told to the others, so that they know which node is gone when it is
     * @param port first TCP port to try for Hazelcast
     * @param busPort TCP port of the event bus, 0 for any free one
     * @param members where the cluster already is; empty to found it
     * @param secret checked when a member joins, and source of the bus's TLS; null for a cluster without invitations on loopback
     * @param publicHost where others reach both ports: the host, or a router that forwards them
     */
    public record Settings(
            NodeId self,
            String name,
            String host,
            int port,
            int busPort,
            List<Endpoint> members,
            @Nullable ClusterSecret secret,
            String publicHost) {}

    /**
     * Joins, or founds the cluster. Blocks while it does: call it on a thread that may. Fails if there are members to join and
     * none of them took this one in.
     */
    public static Future<ClusteredEventBus> join(VertxOptions options, Settings settings) {
        System.setProperty("hazelcast.logging.type", "slf4j");
        HazelcastInstance hazelcast = HazelcastInstanceFactory.newHazelcastInstance(
                config(settings), "shoal-" + UUID.randomUUID(), new Gate(settings));
        if (!settings.members().isEmpty() && hazelcast.getCluster().getMembers().size() < 2) {
            hazelcast.getLifecycleService().terminate();
            return Future.failedFuture(
                    new IllegalStateException("cluster '" + settings.name() + "' did not take this machine in at "
                            + settings.members() + ". Check that its TCP ports can be reached from here."));
        }
        options.setEventBusOptions(busOptions(settings));
        var manager = new HazelcastClusterManager(hazelcast);
        var builder = Vertx.builder().with(options).withClusterManager(manager);
        return LibraryLoading.toItsEnd(builder::buildClustered)
                .map(vertx -> new ClusteredEventBus(
                        vertx,
                        hazelcast,
                        new Endpoint(
                                settings.publicHost(), manager.getNodeInfo().port())));
    }

    private static Config config(Settings settings) {
        var config = new Config();
        config.setClusterName(settings.name());
        config.setProperty("hazelcast.wait.seconds.before.join", "0");
        config.setProperty("hazelcast.phone.home.enabled", "false");
        config.setProperty("hazelcast.shutdownhook.enabled", "false");
        config.setProperty("hazelcast.socket.bind.any", "false");
        config.setProperty("hazelcast.partition.count", "31");
        config.setProperty("hazelcast.operation.thread.count", "2");
        config.setProperty("hazelcast.operation.generic.thread.count", "2");
        config.setProperty("hazelcast.event.thread.count", "1");
        config.setProperty("hazelcast.io.thread.count", "1");
        // a connection that breaks means a process that died, unless it can be made anew at once
        config.setProperty("hazelcast.connection.monitor.interval", "20");
        config.setProperty("hazelcast.connection.monitor.max.faults", "2");
        config.setProperty("hazelcast.heartbeat.interval.seconds", "1");
        config.setProperty("hazelcast.max.no.heartbeat.seconds", "15");
        // A member that was frozen for longer forms a cluster of its own, which soon merges back.
        config.setProperty("hazelcast.merge.first.run.delay.seconds", "5");
        config.setProperty("hazelcast.merge.next.run.delay.seconds", "5");
        config.setProperty("hazelcast.max.join.seconds", "20");
        config.setProperty("hazelcast.initial.min.cluster.size", "1");
        if (settings.host().contains(":")) {
            config.setProperty("hazelcast.prefer.ipv4.stack", "false");
        }
        config.getJetConfig().setEnabled(false);
        // Nothing reads the metrics that it would gather every second.
        config.getMetricsConfig().setEnabled(false);
        config.setProperty("hazelcast.health.monitoring.level", "OFF");
        config.setProperty("hazelcast.slow.operation.detector.enabled", "false");
        config.getMemberAttributeConfig()
                .setAttribute("__vertx.nodeId", UUID.randomUUID().toString());
        config.getMemberAttributeConfig().setAttribute(NODE, settings.self().toHex());
        if (settings.secret() != null) {
            config.getMemberAttributeConfig()
                    .setAttribute(TOKEN, settings.secret().joinToken(settings.name()));
        }
        config.getSerializationConfig().setJavaSerializationFilterConfig(DeserializationAllowList.javaFilter());
        // The bus uses no Compact records, which would fill the fields of any class that they name.
        config.getSerializationConfig()
                .getCompactSerializationConfig()
                .setZeroConfigFilter(
                        new JavaSerializationFilterConfig().setBlacklist(new ClassFilter().addPrefixes("")));
        // A port for members alone. The usual one also takes clients, who need only the cluster's name.
        var network = new ServerSocketEndpointConfig();
        config.getAdvancedNetworkConfig().setEnabled(true).setMemberEndpointConfig(network);
        // SO_REUSEADDR stays at Hazelcast's default, so that a restarted member gets its old port.
        network.setPort(settings.port()).setPortAutoIncrement(true).setPortCount(200);
        if (!settings.publicHost().equals(settings.host())) {
            network.setPublicAddress(settings.publicHost());
            // Hazelcast would bind outgoing sockets to the public address, which is not this machine's.
            config.setProperty("hazelcast.socket.client.bind.any", "true");
        }
        network.getInterfaces().setEnabled(true).addInterface(settings.host());
        var join = config.getAdvancedNetworkConfig().getJoin();
        join.getAutoDetectionConfig().setEnabled(false);
        join.getMulticastConfig().setEnabled(false);
        join.getTcpIpConfig()
                .setEnabled(true)
                .setConnectionTimeoutSeconds(5)
                .setMembers(settings.members().stream().map(Endpoint::toString).toList());
        config.addMultiMapConfig(new MultiMapConfig("__vertx.subs")
                .setBackupCount(BACKUPS)
                .setValueCollectionType(MultiMapConfig.ValueCollectionType.SET));
        config.addMapConfig(new MapConfig("__vertx.haInfo").setBackupCount(BACKUPS));
        config.addMapConfig(new MapConfig("__vertx.nodeInfo").setBackupCount(BACKUPS));
        return config;
    }

    private static EventBusOptions busOptions(Settings settings) {
        var options = new EventBusOptions().setHost(settings.host()).setPort(settings.busPort());
        options.setClusterPublicHost(settings.publicHost());
        if (settings.secret() != null) {
            var credentials = settings.secret().busCredentials();
            var trusted = new PemTrustOptions().addCertValue(Buffer.buffer(credentials.certificatePem()));
            options.setSsl(true)
                    .setTrustAll(false)
                    .setClientAuth(ClientAuth.REQUIRED)
                    .setKeyCertOptions(new PemKeyCertOptions()
                            .addKeyValue(Buffer.buffer(credentials.keyPem()))
                            .addCertValue(Buffer.buffer(credentials.certificatePem())))
                    .setTrustOptions(trusted);
        }
        return options;
    }

    public Vertx vertx() {
        return vertx;
    }

    /** The TCP address to which others send this member's messages. */
    public Endpoint busAddress() {
        return busAddress;
    }

    /** TCP addresses of the members, this one first; what a welcome hands out. */
    public List<Endpoint> members() {
        var local = hazelcast.getCluster().getLocalMember();
        return hazelcast.getCluster().getMembers().stream()
                .sorted((a, b) -> Boolean.compare(b.equals(local), a.equals(local)))
                .limit(shoal.codec.wire.ConnectionFrame.Welcome.MAX_BUS_MEMBERS)
                .map(member -> new Endpoint(
                        member.getAddress().getHost(), member.getAddress().getPort()))
                .toList();
    }

    /** Whether the node is a member, or was one: the bus then says at once that it is gone. */
    public boolean knows(NodeId node) {
        String id = node.toHex();
        return formerMembers.contains(node)
                || hazelcast.getCluster().getMembers().stream()
                        .anyMatch(member -> id.equals(member.getAttribute(NODE)));
    }

    /** Tells which member is gone; called on a thread of Hazelcast's. */
    public void onMemberLost(Consumer<NodeId> listener) {
        hazelcast.getCluster().addMembershipListener(new MembershipListener() {
            @Override
            public void memberAdded(MembershipEvent event) {}

            @Override
            public void memberRemoved(MembershipEvent event) {
                String node = event.getMember().getAttribute(NODE);
                if (node != null) {
                    listener.accept(NodeId.parse(node));
                }
            }
        });
    }

    /** Closes Vert.x and leaves. */
    public Future<Void> leave() {
        return vertx.close().onComplete(_ -> hazelcast.getLifecycleService().terminate());
    }

    /**
     * Checks the token of a joining member, and the classes that are deserialised. Hazelcast's internal API; its open-source edition has
     * no other place for this.
     */
    private static final class Gate extends DefaultNodeContext {
        private final Settings settings;

        Gate(Settings settings) {
            this.settings = settings;
        }

        @Override
        public NodeExtension createNodeExtension(Node node) {
            return new DefaultNodeExtension(node) {
                /** As Hazelcast's own but for the loader. The configuration's loader would become its threads' too. */
                @Override
                public InternalSerializationService createSerializationService() {
                    return new DefaultSerializationServiceBuilder()
                            .setClassLoader(new DeserializationAllowList())
                            .setConfig(node.getConfig().getSerializationConfig())
                            .setManagedContext(new HazelcastManagedContext(node.hazelcastInstance, null))
                            .setPartitioningStrategy(new DefaultPartitioningStrategy())
                            .setHazelcastInstance(node.hazelcastInstance)
                            .setSchemaService(node.getSchemaService())
                            .setNotActiveExceptionSupplier(HazelcastInstanceNotActiveException::new)
                            .setVersionedSerializationEnabled(true)
                            .setClusterVersionAware(new CodebaseClusterVersionAware())
                            .build();
                }

                @Override
                public void validateJoinRequest(JoinMessage message) {
                    super.validateJoinRequest(message);
                    ClusterSecret secret = settings.secret();
                    if (secret != null && message instanceof JoinRequest request) {
                        if (!secret.joinToken(settings.name())
                                .equals(request.getAttributes().get(TOKEN))) {
                            throw new SecurityException(
                                    "the cluster's secret is missing or another one. Set cluster.secretFile to a copy of the cluster's file.");
                        }
                    }
                }
            };
        }
    }
}
