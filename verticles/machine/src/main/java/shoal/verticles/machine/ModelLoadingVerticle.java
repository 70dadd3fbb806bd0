package shoal.verticles.machine;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Executors;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.NodeId;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Right;
import shoal.core.lifecycle.Inventory;
import shoal.core.lifecycle.LifecycleEffect;
import shoal.core.lifecycle.LifecycleInput;
import shoal.core.lifecycle.Loadable;
import shoal.core.lifecycle.Runner;
import shoal.core.member.Charter;
import shoal.core.member.Member;
import shoal.core.models.ModelFacts;
import shoal.core.models.SwarmModel;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.inferencestage.NodeMemoryBudget;
import shoal.verticles.launcher.CoordinatorConfig;
import shoal.verticles.launcher.LocalCoordinators;
import shoal.verticles.launcher.Machine;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.peer.PeerNetwork;

/** Feeds the roster and the list of models into the cluster state, and starts and stops the machine's coordinators. One event loop. */
final class ModelLoadingVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(ModelLoadingVerticle.class);
    private static final long GARBAGE_MILLIS = 60_000;

    /** A pull, a load and an unload leave vocabularies on the heap, and are over by then or looked at again. */
    private static final long SETTLING_MILLIS = 3000;

    private final PeerNetwork peers;
    private final CommandBus bus;
    private final LocalSwarmRecords book;
    private final LocalCoordinators coordinators;
    private final Coordinations coordinations;
    private final UnusedLayerUnloader layers;
    private final HeapTrimmer garbage = new HeapTrimmer();
    private final Machine process;
    private long settling = -1;
    private volatile Inventory inventory = Inventory.NONE;
    private LifecycleInput.@Nullable Swarm known;
    private Runnable stopListening = () -> {};
    private volatile boolean hasRoleCoordinators;

    @FunctionalInterface
    interface Coordinations {
        CoordinatorConfig of(SwarmModel model) throws IOException;
    }

    ModelLoadingVerticle(Machine process, LocalSwarmRecords book, Coordinations coordinations) {
        this.process = process;
        this.book = book;
        this.coordinations = coordinations;
        peers = process.running().peers();
        bus = process.running().bus();
        coordinators = process.coordinators();
        layers = new UnusedLayerUnloader(bus, files -> {
            feed(new LifecycleInput.Holds(files));
            collectGarbageSoon();
        });
    }

    @Override
    public Future<?> start() {
        layers.start();
        vertx.setPeriodic(GARBAGE_MILLIS, _ -> collectGarbage());
        bus.listen(BusAddresses.DECISIONS, this::carryOut);
        bus.listen(BusAddresses.RUNNERS, runners -> runners.forEach(layers::learn));
        peers.onPeer(_ -> lookAtRoles());
        peers.onPeerLost(_ -> lookAtRoles());
        stopListening = book.models().onChange(this::look);
        look();
        lookAtRoles();
        return Future.succeededFuture();
    }

    @Override
    public Future<?> stop() {
        stopListening.run();
        return Future.succeededFuture();
    }

    private void feed(LifecycleInput input) {
        bus.tell(BusAddresses.CLUSTER_STATE_UPDATES, input);
    }

    /** It runs on the thread of the change, so that no later request finds the cluster state without it. */
    private synchronized void look() {
        Inventory listed = book.inventory();
        if (!listed.equals(inventory)) {
            inventory = listed;
            feed(listed);
            context.runOnContext(_ -> collectGarbageSoon());
        }
        var now = new LifecycleInput.Swarm(
                machines(Right.ASK),
                machines(Right.COORDINATE),
                listed.models().stream().map(this::loadable).toList());
        if (!now.equals(known)) {
            known = now;
            feed(now);
        }
    }

    private List<NodeId> machines(Right right) {
        return book.roster().members().stream()
                .filter(member -> member.right().includes(right))
                .map(Member::id)
                .toList();
    }

    /** An edition is made of what all machines know alike. The roster's size tells a model from another one of the same name. */
    private Loadable loadable(SwarmModel model) {
        Charter charter = book.roster().charter();
        String weights = model.weights() instanceof FileEntry file
                ? file.piecesRoot().toHex()
                : model.facts() instanceof ModelFacts facts && !facts.digest().isEmpty()
                        ? facts.digest()
                        : model.servedFile();
        String edition = model.kept()
                ? charter.modelBytes() + " "
                        + Arrays.hashCode(charter.presetOf(model.file()).toBytes())
                : weights.hashCode() + " " + model.modified().toEpochMilli();
        return new Loadable(
                model.servedFile(),
                model.name(),
                edition + " " + charter.settings().hashCode() + " " + charter.isPrivate(),
                model.overlays().isEmpty()
                        ? weights
                        : Objects.requireNonNull(model.facts()).digest(),
                model.facts() instanceof ModelFacts facts ? facts.sizeBytes() : 0,
                model.kept(),
                model.kept() && hasRoleCoordinators);
    }

    private void lookAtRoles() {
        peers.connected().onSuccess(all -> {
            hasRoleCoordinators = all.stream()
                    .anyMatch(peer -> !peer.info().isMachine(Right.ASK)
                            && peer.isCoordinatorOf(book.roster().charter().cluster()));
            look();
        });
    }

    private void carryOut(LifecycleEffect effect) {
        switch (effect) {
            case LifecycleEffect.Start task -> begin(task);
            case LifecycleEffect.Steer order -> inTurn(() -> coordinators.steer(order));
            case LifecycleEffect.Stop order -> {
                if (order.unloads()) {
                    LOG.info("{} is unloaded", order.file());
                }
                inTurn(() -> {
                    coordinators.stop(order);
                    garbage.unloaded();
                });
            }
            case LifecycleEffect.Keep(Set<String> files) -> {
                layers.keep(files);
                collectGarbage();
                collectGarbageSoon();
            }
            case LifecycleEffect.Admit _,
                    LifecycleEffect.Wait _,
                    LifecycleEffect.Refuse _,
                    LifecycleEffect.Exchange _,
                    LifecycleEffect.Probe _,
                    LifecycleEffect.AskSupply _,
                    LifecycleEffect.Confirmed _ -> {}
        }
    }

    private void begin(LifecycleEffect.Start task) {
        Consumer<Runner> listener = runner -> context.runOnContext(_ -> {
            layers.learn(task.file(), runner);
            feed(new LifecycleInput.Ran(task.run(), runner));
        });
        if (inventory.model(task.file()).orElse(null) instanceof SwarmModel model) {
            inTurn(() -> {
                try {
                    coordinators.start(coordinations.of(model), task, listener);
                } catch (IOException | RuntimeException failure) {
                    LOG.error("{} cannot be coordinated here: {}", model.name(), failure.getMessage());
                    listener.accept(Runner.withoutModel(Runner.State.NOT_FOUND, null));
                }
            });
        }
    }

    private void collectGarbageSoon() {
        vertx.cancelTimer(settling);
        settling = vertx.setTimer(SETTLING_MILLIS, _ -> collectGarbage());
    }

    private void collectGarbage() {
        bus.clusterState(false)
                .map(swarm -> swarm.loads().stream().allMatch(model -> model.running() == 0))
                .onSuccess(isIdle -> inTurn(() -> garbage.collectIfMuch(
                        isIdle, NodeMemoryBudget.memoryBytes(process.profile().compute()))));
    }

    private void inTurn(Runnable step) {
        context.executeBlocking(Executors.callable(step), true)
                .onFailure(failure -> LOG.warn("a coordinator was not changed: {}", failure.toString()));
    }
}
