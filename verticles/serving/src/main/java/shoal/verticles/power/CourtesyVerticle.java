package shoal.verticles.power;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.library.CachedFile;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.core.courtesy.Courtesy;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.environment.Environment;
import shoal.verticles.store.ModelFileStore;

/** Gives way to the user's other programs, as {@link Courtesy} decides. One event loop. */
public final class CourtesyVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(CourtesyVerticle.class);

    private final Environment environment;
    private final NodeId self;
    private final CommandBus bus;
    private final ModelFileStore store;
    private final int threads;
    private final BooleanSupplier computes;
    private final OtherPrograms others = new OtherPrograms();
    private @Nullable StateMachineDriver<Courtesy.Input, Courtesy.Effect> driver;
    private long heldBytes;
    private volatile boolean isInUse;

    /** @param computes whether it has computed within the last seconds; it must not block */
    public CourtesyVerticle(
            Environment environment,
            NodeId self,
            CommandBus bus,
            ModelFileStore store,
            int threads,
            BooleanSupplier computes) {
        this.environment = environment;
        this.self = self;
        this.bus = bus;
        this.store = store;
        this.threads = threads;
        this.computes = computes;
    }

    /** Whether the machine stands back for its user. Any thread may ask. */
    public boolean isInUse() {
        return isInUse;
    }

    @Override
    public Future<?> start() {
        driver = new StateMachineDriver<>(vertx, new Courtesy(threads), new Courtesy.Input.Tick(), this::carryOut);
        feed(new Courtesy.Input.Holds(0));
        bus.listen(BusAddresses.BUSY, _ -> feed(new Courtesy.Input.Works()));
        bus.listen(
                BusAddresses.STAGES_CHANGED,
                root -> bus.ask(BusAddresses.LOADED, new StageMessage.AskLoaded())
                        .onSuccess(loaded -> holds(loaded.shards(), root)));
        return Future.succeededFuture();
    }

    @Override
    public Future<?> stop() {
        if (driver != null) {
            driver.stop();
        }
        environment.throttle().set(Courtesy.NO_LIMIT);
        return Future.succeededFuture();
    }

    private void feed(Courtesy.Input input) {
        if (driver != null) {
            driver.feed(input);
        }
    }

    private void holds(List<StageMessage.LoadedShard> shards, Hash256 changed) {
        long before = heldBytes;
        heldBytes =
                shards.stream().mapToLong(StageMessage.LoadedShard::memoryBytes).sum();
        feed(new Courtesy.Input.Holds(heldBytes));
        if (isInUse && heldBytes < before) {
            // The system would keep weights that were read so often, and swap the user's programs out for them.
            vertx.executeBlocking(
                    () -> {
                        store.find(changed).ifPresent(file -> CachedFile.evict(file.path()));
                        return true;
                    },
                    false);
        }
    }

    private void carryOut(Courtesy.Effect effect) {
        switch (effect) {
            case Courtesy.Effect.Measure() -> {
                long held = heldBytes;
                vertx.executeBlocking(() -> others.sample(held, System.nanoTime()))
                        .onSuccess(sample -> {
                            LOG.trace("{}", sample);
                            feed(new Courtesy.Input.Measured(sample, computes.getAsBoolean()));
                        })
                        .onFailure(failure -> LOG.debug("other programs are not seen: {}", failure.getMessage()));
            }
            case Courtesy.Effect.Limit(double cores) -> environment.throttle().set(cores);
            case Courtesy.Effect.StandBack(Courtesy.Need need) -> {
                LOG.info(
                        "other programs need this machine's {}; it computes only where the others cannot hold the model",
                        need == Courtesy.Need.MEMORY ? "memory" : "processor");
                announce(true);
            }
            case Courtesy.Effect.Return() -> {
                LOG.info("other programs leave this machine room again");
                announce(false);
            }
        }
    }

    /** Coordinators of every version ask a node that says so for its capabilities, and then look for a better placement. */
    private void announce(boolean inUse) {
        isInUse = inUse;
        bus.broadcast(self, new Command.NodeReady());
    }
}
