package shoal.verticles.group;

import io.vertx.core.Context;
import io.vertx.core.Future;
import java.security.SecureRandom;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.command.CommandException;
import shoal.codec.group.Assignment;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.mesh.MeshPort;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.ModelFileStore;

/** What all of a node's groups share. */
record Surroundings(
        Context context, PeerNetwork peers, CommandBus bus, ModelFileStore store, GroupHost host, MeshPort port) {
    private static final SecureRandom RANDOM = new SecureRandom();

    /** Where the members above a rank listen. Each host is the one that this node's own QUIC packets reach. */
    Future<Map<Integer, Endpoint>> higherMembers(Assignment group, int rank, List<Integer> ports) {
        var found = new HashMap<Integer, Endpoint>();
        Future<?> all = Future.succeededFuture();
        for (int i = rank + 1; i < group.members().size(); i++) {
            int higher = i;
            if (ports.get(higher - 1) != 0) {
                all = all.compose(_ -> peers.connect(group.members().get(higher)))
                        .map(peer -> found.put(higher, new Endpoint(hostOf(peer), ports.get(higher - 1))));
            }
        }
        return all.map(found);
    }

    /** For one mesh. */
    static Hash256 newKey() {
        var bytes = new byte[Hash256.SIZE_BYTES];
        RANDOM.nextBytes(bytes);
        return Hash256.of(bytes);
    }

    /** @throws CommandException if there is no direct way to it */
    static String hostOf(PeerConnection peer) {
        String host = peer.machineHost();
        if (host == null) {
            throw new CommandException("node " + peer.id().toShortHex()
                    + " is behind a router or a relay, and a group needs one local network");
        }
        return host;
    }
}
