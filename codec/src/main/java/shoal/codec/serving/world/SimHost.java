package shoal.codec.serving.world;

import java.nio.charset.StandardCharsets;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.serving.world.SimStreams.End;

/** A machine: what outlasts its process, and the node and the coordinator that the process runs. */
final class SimHost {
    final Cluster cluster;
    final int number;
    final Scenario.Host spec;
    final NodeId id;
    final Contact contact;

    /** The layers on its disk. */
    final BitSet stored = new BitSet();

    /** Its files of prefixes, by the reduction order and the tokens. */
    final Map<Map.Entry<String, List<Integer>>, List<Long>> prefixes = new HashMap<>();

    int fullDisks;

    /** Whether a fault keeps its process from running, or is about to. */
    boolean isDown;

    private SimProcess process;
    private @Nullable SimNode node;
    private @Nullable SimCoordinator coordinator;

    SimHost(Cluster cluster, int number, Scenario.Host spec) {
        this.cluster = cluster;
        this.number = number;
        this.spec = spec;
        id = new NodeId(Hash256.sha256((spec.name() + cluster.simulation.seed()).getBytes(StandardCharsets.UTF_8)));
        contact = new Contact(id, List.of(new Endpoint("10.0.0." + (number + 1), 1)));
        process = new SimProcess(cluster.simulation);
        process.kill();
    }

    /** @param leads whether it takes the lead without looking for others first, as a swarm's owner does at its first start */
    void start(boolean leads) {
        process = new SimProcess(cluster.simulation);
        node = spec.layers() == 0 ? null : new SimNode(this);
        coordinator = spec.coordinates() ? new SimCoordinator(this) : null;
        cluster.streams.review();
        if (coordinator != null) {
            coordinator.start(leads);
        }
        cluster.models.start(this);
        for (SimHost other : cluster.hosts) {
            if (node != null && other.coordinator != null) {
                End news = cluster.streams.open(this, other);
                news.send(_ -> other.coordinator().nodes.meet(this));
                news.close();
            }
        }
    }

    Sizes.Hardware hardware() {
        return cluster.sizes.machines().get(number);
    }

    SimProcess process() {
        return process;
    }

    SimNode node() {
        return Objects.requireNonNull(node);
    }

    SimCoordinator coordinator() {
        return Objects.requireNonNull(coordinator);
    }

    boolean leads() {
        return coordinator != null
                && !process.isDead()
                && coordinator.state.succession().isWorking();
    }

    void tell(String what) {
        cluster.tell(this + " " + what);
    }

    @Override
    public String toString() {
        return spec.name();
    }
}
