package shoal.verticles.coordinator.state;

import io.vertx.core.Context;
import io.vertx.core.Vertx;
import java.util.Locale;
import java.util.Objects;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.command.CommandException;
import shoal.codec.wire.CoordinatorState;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.GenerationFrame;
import shoal.core.failover.LeaderElection;
import shoal.core.placement.MemoryAccount;
import shoal.core.placement.PlacementInput;
import shoal.core.serving.Coordinator;
import shoal.core.serving.CoordinatorEffect;
import shoal.core.serving.CoordinatorInput;
import shoal.core.serving.Engine;
import shoal.core.serving.EngineInput;
import shoal.core.serving.Pipeline;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.driver.StateMachineDriver;

/** Runs the {@link Coordinator} once its model is known, and is every other part's way to it. One event loop. */
public final class CoordinatorDriver {
    private final Vertx vertx;
    private final Context context;
    private volatile @Nullable ServedModel model;
    private @Nullable Coordinator machine;
    private @Nullable StateMachineDriver<CoordinatorInput, CoordinatorEffect> driver;

    /** Why the model is not found yet. */
    private String trouble = "it waits for the model's vocabulary file.";

    public CoordinatorDriver(Vertx vertx) {
        this.vertx = vertx;
        context = vertx.getOrCreateContext();
    }

    /** Call it on the verticle's own context. */
    public void begin(
            ServedModel found,
            Coordinator decides,
            Consumer<CoordinatorEffect> effects,
            BiConsumer<CoordinatorEffect, Throwable> failed) {
        model = found;
        machine = decides;
        driver = new StateMachineDriver<>(vertx, decides, new EngineInput.Tick(), effects, failed);
    }

    public void stop() {
        if (driver != null) {
            driver.stop();
        }
    }

    /** Returns whether the reason is news. */
    public boolean troubled(String reason) {
        boolean isNews = !reason.equals(trouble);
        trouble = reason;
        return isNews;
    }

    /** Replies of the bus come on duplicates of the context, and the driver would queue their inputs behind later ones. So all are queued. */
    public void feed(CoordinatorInput input) {
        context.runOnContext(_ -> feedNow(input));
    }

    public void feed(PlacementInput input) {
        feed(new CoordinatorInput.Placement(input));
    }

    public void feed(LeaderElection.Input input) {
        feed(new CoordinatorInput.Election(input));
    }

    /** For the token path, whose inputs come on the context itself. */
    public void feedNow(CoordinatorInput input) {
        if (driver != null) {
            driver.feed(input);
        }
    }

    /** Null until the model is known. */
    public @Nullable ServedModel model() {
        return model;
    }

    /** Whether its model is known, and has this root. Any thread may ask. */
    public boolean isFor(@Nullable Hash256 root) {
        return model instanceof ServedModel known
                && known.manifest().modelRoot().equals(root);
    }

    public ServedModel knownModel() {
        return Objects.requireNonNull(model, "the model is not known yet");
    }

    /** For queries; null until the model is known. */
    public @Nullable Coordinator state() {
        return machine;
    }

    /** Null unless this coordinator leads. */
    public @Nullable Engine engine() {
        return machine == null ? null : machine.engine();
    }

    /** As {@link Coordinator#ready}. */
    public @Nullable Pipeline ready() {
        return machine == null ? null : machine.ready();
    }

    /** As {@link Coordinator#accepting}. */
    public @Nullable Pipeline accepting() {
        return machine == null ? null : machine.accepting();
    }

    /** @throws CommandException with the reason, while requests are refused */
    public ServedModel serving() {
        if (accepting() == null) {
            throw new CommandException(ErrorCode.NOT_READY, whyNotReady());
        }
        return knownModel();
    }

    public String whyNotReady() {
        return machine == null ? "the swarm is not ready: " + trouble : machine.whyNotReady();
    }

    public GenerationFrame.StateReport onDuty() {
        CoordinatorState duty =
                machine == null ? CoordinatorState.NOT_READY : machine.duty(StateMachineDriver.nowNanos());
        String awaited = machine == null ? "" : machine.awaited();
        String reason = duty == CoordinatorState.SERVING || !awaited.isEmpty() ? awaited : whyNotReady();
        return new GenerationFrame.StateReport(
                model == null ? Hash256.ZERO : model.manifest().modelRoot(),
                duty,
                Bounds.abridge(reason, Frame.MAX_TEXT_BYTES / 3));
    }

    /** Says so if the stages' memory holds less than the context that placements are made for; else it is empty. */
    public String shortContext(Profile profile) {
        int wanted = MemoryAccount.wantedContext(
                knownModel().contextLength(0), profile.compute().contextLength());
        int held = contextLength(profile);
        int planned = machine == null ? 0 : machine.reconciler().plannedContext();
        return held >= wanted || planned == 0 || planned >= wanted
                ? ""
                : String.format(
                        Locale.ROOT,
                        "the machines hold a context of only %,d tokens; more memory, or another machine, makes it longer",
                        held);
    }

    /** The shortest context among the model's, this machine's and that of the roomiest placement. */
    public int contextLength(Profile profile) {
        return Math.min(
                machine == null ? Integer.MAX_VALUE : machine.contextLength(),
                knownModel().contextLength(profile.compute().contextLength()));
    }
}
