package shoal.verticles.launcher;

import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.stream.Stream;
import shoal.codec.wire.ModelPreset;
import shoal.core.lifecycle.LifecycleEffect;
import shoal.core.lifecycle.LifecycleInput;
import shoal.core.lifecycle.Runner;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.CoordinatorVerticle;
import shoal.verticles.coordinator.groups.TensorParallelAssignments;
import shoal.verticles.coordinator.model.ModelOrigin;
import shoal.verticles.environment.Environment;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.trace.Tracer;
import shoal.verticles.wake.Sleepers;

/** The coordinators that run in a process: one for the role, and on a machine one for each loaded model. Changing them blocks. */
public final class LocalCoordinators {
    private final Environment environment;
    private final Machine.Running process;
    private final Tracer tracer;
    private final TensorParallelAssignments groups = new TensorParallelAssignments();
    private final List<Deployed> running = new CopyOnWriteArrayList<>();
    private int indexes;
    private boolean closed;

    private record Deployed(String file, CoordinatorConfig wish, CommandBus bus, List<String> deployments) {}

    LocalCoordinators(Environment environment, Machine.Running process, Tracer tracer) {
        this.environment = environment;
        this.process = process;
        this.tracer = tracer;
        list();
    }

    /** That of the coordinator's role. */
    void start(Profile profile) throws IOException {
        start(
                new CoordinatorConfig(profile, ModelPreset.NONE, ModelOrigin.BOOTSTRAP, true, true, List::of),
                new LifecycleEffect.Start(0, "", !profile.coordinator().standby(), List.of()),
                runner -> process.bus()
                        .tell(
                                BusAddresses.CLUSTER_STATE_UPDATES,
                                new LifecycleInput.Cards(
                                        process.peers().nodeId(),
                                        Stream.ofNullable(runner.card()).toList())));
    }

    public synchronized void start(CoordinatorConfig wish, LifecycleEffect.Start task, Consumer<Runner> listener)
            throws IOException {
        if (closed) {
            return;
        }
        QuicEndpoint quic = process.peers();
        boolean isFirst = wish.isDefault()
                && running.stream().noneMatch(each -> each.bus().coordinator() == 0);
        CommandBus bus = process.bus().ofCoordinator(isFirst ? 0 : ++indexes);
        var coordinator = new CoordinatorVerticle(environment, quic, bus, wish.profile(), wish.withOwnTemplate())
                .tracedBy(tracer)
                .inMachine(wish.origin(), wish.generators(), task, wish.warmsUp(), listener, groups);
        List<String> deployments = List.of(
                process.deploy(new Sleepers(quic, bus, wish.profile().cluster().name())),
                process.deploy(quic.beside(coordinator)));
        running.add(isFirst ? 0 : running.size(), new Deployed(task.file(), wish, bus, deployments));
        list();
    }

    public void steer(LifecycleEffect.Steer order) {
        find(order.file()).ifPresent(each -> each.bus().tell(BusAddresses.STEER, order));
    }

    public synchronized void stop(LifecycleEffect.Stop order) {
        find(order.file()).ifPresent(each -> {
            process.await(each.bus().ask(BusAddresses.RETIRE, order).otherwiseEmpty());
            undeploy(each);
        });
    }

    /** Their answers go on at other machines' coordinators. */
    public synchronized void close() {
        closed = true;
        running.forEach(this::undeploy);
    }

    private Optional<Deployed> find(String file) {
        return running.stream().filter(each -> each.file().equals(file)).findFirst();
    }

    private void undeploy(Deployed coordinator) {
        running.remove(coordinator);
        list();
        coordinator.deployments().reversed().forEach(process::undeploy);
    }

    private void list() {
        process.bus()
                .listCoordinators(
                        running.stream().map(each -> each.bus().coordinator()).toList());
    }

    /** The default model's comes first. Any thread may ask. */
    public List<CoordinatorConfig> all() {
        return running.stream().map(Deployed::wish).toList();
    }
}
