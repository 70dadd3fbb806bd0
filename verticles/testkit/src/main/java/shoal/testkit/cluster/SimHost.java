package shoal.testkit.cluster;

import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;

/** A machine: what outlasts its process, and the main model's node and coordinator that the process runs. */
final class SimHost {
    final Cluster cluster;
    final int number;
    final Scenario.Host spec;
    final NodeId id;
    final Contact contact;

    private final Map<SimModel, SimKvDisk> kvDisks = new HashMap<>();

    int fullDisks;
    long sentMessages;

    /** Whether a fault keeps its process from running, or is about to. */
    boolean isDown;

    private SimProcess process;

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
        cluster.models().forEach(model -> model.boot(this));
        SimCoordinator coordinator =
                spec.coordinates() && !cluster.scenario.isOffice() ? cluster.model.addCoordinator(this) : null;
        cluster.streams.review();
        if (coordinator != null) {
            coordinator.start(leads);
        }
        cluster.models.start(this);
        cluster.models().forEach(model -> model.announce(this));
    }

    SimDimensions.Hardware hardware() {
        return cluster.model.hardware(this);
    }

    SimKvDisk kvDisk(SimModel model) {
        return kvDisks.computeIfAbsent(model, _ -> new SimKvDisk(this, model.sizes));
    }

    SimProcess process() {
        return process;
    }

    SimNode node() {
        return cluster.model.node(this);
    }

    SimCoordinator coordinator() {
        return Objects.requireNonNull(cluster.model.coordinator(this));
    }

    boolean leads() {
        return cluster.model.coordinator(this) instanceof SimCoordinator coordinator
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
