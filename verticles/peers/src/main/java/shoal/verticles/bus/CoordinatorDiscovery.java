package shoal.verticles.bus;

import io.vertx.core.Future;
import java.nio.charset.StandardCharsets;
import java.util.List;
import shoal.codec.base.Contact;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ProviderRecord;
import shoal.codec.wire.Role;
import shoal.codec.wire.SignedRecord;
import shoal.core.dht.DhtKeys;

/** Finds a cluster's coordinators in the DHT. */
public final class CoordinatorDiscovery {
    private CoordinatorDiscovery() {}

    /** Returns all but this process. */
    public static Future<List<Contact>> listed(CommandBus bus, String cluster, NodeId self) {
        return bus.ask(BusAddresses.FIND_PROVIDERS, new DhtMessage.FindProviders(DhtKeys.cluster(cluster)))
                .map(found -> among(found.records(), self));
    }

    /** Returns those of the cluster's providers that coordinate, but for one. */
    public static List<Contact> among(List<SignedRecord> providers, NodeId except) {
        return providers.stream()
                .map(SignedRecord::record)
                .filter(record -> new String(record.payload(), StandardCharsets.UTF_8).equals(Role.COORDINATOR.text()))
                .map(ProviderRecord::provider)
                .filter(contact -> !contact.id().equals(except))
                .toList();
    }

    /** Whether a provider of the cluster's key may be a node. A machine that coordinates too names only that role there. */
    public static boolean mayCompute(ProviderRecord provider) {
        String role = new String(provider.payload(), StandardCharsets.UTF_8);
        return role.equals(Role.NODE.text()) || role.equals(Role.COORDINATOR.text());
    }
}
