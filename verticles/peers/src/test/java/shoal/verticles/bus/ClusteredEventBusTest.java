package shoal.verticles.bus;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.hazelcast.client.HazelcastClient;
import com.hazelcast.client.config.ClientConfig;
import com.hazelcast.internal.serialization.Data;
import com.hazelcast.internal.serialization.InternalSerializationService;
import com.hazelcast.internal.serialization.SerializationService;
import com.hazelcast.internal.serialization.impl.DefaultSerializationServiceBuilder;
import com.hazelcast.internal.serialization.impl.compact.Schema;
import com.hazelcast.internal.serialization.impl.compact.SchemaService;
import com.hazelcast.nio.ObjectDataInput;
import com.hazelcast.nio.ObjectDataOutput;
import com.hazelcast.nio.serialization.DataSerializable;
import com.hazelcast.nio.serialization.HazelcastSerializationException;
import com.hazelcast.nio.serialization.genericrecord.GenericRecord;
import com.hazelcast.spi.exception.TargetNotMemberException;
import com.hazelcast.spi.impl.SerializationServiceSupport;
import io.vertx.core.VertxOptions;
import io.vertx.core.internal.VertxInternal;
import io.vertx.spi.cluster.hazelcast.HazelcastClusterManager;
import java.io.IOException;
import java.io.Serializable;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import shoal.codec.base.Endpoint;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;

@Timeout(120)
class ClusteredEventBusTest {
    private static final ClusterSecret SECRET =
            ClusterSecret.of("sixteen bytes or more".getBytes(StandardCharsets.UTF_8));

    @Test
    void aRestartedMemberTakesItsOldPortAndTellsItsPublicAddress() throws IOException {
        int port = portWithALingeringConnection();
        ClusteredEventBus cluster = ClusteredEventBus.join(
                        new VertxOptions(),
                        new ClusteredEventBus.Settings(
                                Identity.create().nodeId(),
                                "restart",
                                "127.0.0.1",
                                port,
                                0,
                                List.of(),
                                null,
                                "127.0.0.2"))
                .await();
        try {
            assertEquals(List.of(new Endpoint("127.0.0.2", port)), cluster.members());
            assertEquals("127.0.0.2", cluster.busAddress().host());
        } finally {
            cluster.leave().await();
        }
    }

    private static ClusteredEventBus found() throws IOException {
        var settings = new ClusteredEventBus.Settings(
                Identity.create().nodeId(),
                "closed",
                "127.0.0.1",
                portWithALingeringConnection(),
                0,
                List.of(),
                SECRET,
                "127.0.0.1");
        return ClusteredEventBus.join(new VertxOptions(), settings).await();
    }

    @Test
    void aClientThatKnowsTheClustersNameIsNotTaken() throws IOException {
        ClusteredEventBus cluster = found();
        try {
            Endpoint member = cluster.members().getFirst();
            var client = new ClientConfig().setClusterName("closed");
            client.getNetworkConfig().addAddress(member.toString());
            client.getConnectionStrategyConfig().getConnectionRetryConfig().setClusterConnectTimeoutMillis(0);
            assertThrows(
                    IllegalStateException.class,
                    () -> HazelcastClient.newHazelcastClient(client).shutdown());
            for (String opening : List.of("GET /hazelcast/health HTTP/1.1\r\n\r\n", "stats\r\n")) {
                try (var socket = new Socket(member.host(), member.port())) {
                    socket.getOutputStream().write(opening.getBytes(StandardCharsets.US_ASCII));
                    String answer = new String(socket.getInputStream().readAllBytes(), StandardCharsets.US_ASCII);
                    assertFalse(answer.contains("HTTP") || answer.contains("STAT"), answer);
                } catch (SocketException reset) {
                    assertEquals("Connection reset", reset.getMessage());
                }
            }
        } finally {
            cluster.leave().await();
        }
    }

    /** In each of Hazelcast's formats that names a class. */
    @Test
    void onlyListedClassesAreDeserialised() throws IOException {
        ClusteredEventBus cluster = found();
        try {
            SerializationService bytes = serialisation(cluster);
            for (Object unlisted : List.of(new Serialised(), new Streamed(), Thread.State.NEW)) {
                assertRefused(bytes, bytes.toData(unlisted));
            }
            var retry = new TargetNotMemberException("it has left");
            retry.addSuppressed(new IllegalStateException(new IOException()));
            assertEquals(retry.toString(), bytes.toObject(bytes.toData(retry)).toString());
        } finally {
            cluster.leave().await();
        }
    }

    /** With its schema and without, alone and within a list. */
    @Test
    void aCompactRecordBecomesNoObjectOfItsClass() throws IOException {
        InternalSerializationService sender = new DefaultSerializationServiceBuilder()
                .setSchemaService(new InMemorySchemas(new HashMap<>()))
                .build();
        ClusteredEventBus cluster = found();
        try {
            var harmless = new Compacted(1);
            for (Object sent : List.of(harmless, new ArrayList<>(List.of(harmless)))) {
                for (Data data : List.<Data>of(sender.toData(sent), sender.toDataWithSchema(sent))) {
                    assertEquals(sent, sender.toObject(data));
                    try {
                        assertInstanceOf(
                                GenericRecord.class, serialisation(cluster).toObject(data));
                    } catch (HazelcastSerializationException unknownSchema) {
                        assertTrue(unknownSchema.getMessage().contains("schema"), unknownSchema::toString);
                    }
                }
            }
        } finally {
            cluster.leave().await();
        }
    }

    private static SerializationService serialisation(ClusteredEventBus cluster) {
        var manager = (HazelcastClusterManager) ((VertxInternal) cluster.vertx()).clusterManager();
        return ((SerializationServiceSupport) manager.getHazelcastInstance()).getSerializationService();
    }

    private static void assertRefused(SerializationService receiver, Data data) {
        Throwable failure = assertThrows(RuntimeException.class, () -> receiver.toObject(data), data::toString);
        while (!(failure instanceof SecurityException)) {
            failure = Objects.requireNonNull(failure.getCause(), failure::toString);
        }
    }

    private record InMemorySchemas(Map<Long, Schema> byId) implements SchemaService {
        @Override
        public Schema get(long schemaId) {
            return byId.get(schemaId);
        }

        @Override
        public void put(Schema schema) {
            putLocal(schema);
        }

        @Override
        public void putLocal(Schema schema) {
            byId.put(schema.getSchemaId(), schema);
        }
    }

    record Serialised() implements Serializable {}

    record Compacted(int number) {}

    record Streamed() implements DataSerializable {
        @Override
        public void writeData(ObjectDataOutput out) {}

        @Override
        public void readData(ObjectDataInput in) {}
    }

    /** The side that closes first keeps the connection in TIME_WAIT. */
    private static int portWithALingeringConnection() throws IOException {
        try (var server = new ServerSocket(0, 1, InetAddress.ofLiteral("127.0.0.1"));
                var client = new Socket(server.getInetAddress(), server.getLocalPort())) {
            server.accept().close();
            assertEquals(-1, client.getInputStream().read());
            return server.getLocalPort();
        }
    }
}
