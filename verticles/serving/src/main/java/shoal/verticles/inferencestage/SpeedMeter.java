package shoal.verticles.inferencestage;

import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.host.GroupLeader;
import shoal.codec.command.Result;
import shoal.engine.model.Stage;
import shoal.verticles.inferencestage.StageRegistry.Open;

/** Measures how fast a node's open stages compute, by trial tokens and by real ones. */
public final class SpeedMeter {
    private final @Nullable MeasuredSpeedStore book;
    private final NodeDevices devices;
    private final Supplier<List<Open>> open;
    private final Consumer<Stage> requireSound;
    private final AtomicBoolean speedsAreWanted = new AtomicBoolean();

    /** Which of the stages is measured next; of the computing thread. */
    private int measuredNext;

    /** @param book null not to measure @param requireSound throws if a stage must not compute */
    SpeedMeter(
            @Nullable MeasuredSpeedStore book,
            NodeDevices devices,
            Supplier<List<Open>> open,
            Consumer<Stage> requireSound) {
        this.book = book;
        this.devices = devices;
        this.open = open;
        this.requireSound = requireSound;
    }

    /** Tries out for some milliseconds how fast one of the open stages is, each time another; on the computing thread. */
    void measure() {
        List<Open> all = open.get().stream().filter(Open::isResident).toList();
        if (book != null && !all.isEmpty()) {
            Open chosen = all.get(measuredNext++ % all.size());
            requireSound.accept(chosen.stage());
            note(chosen, StageSpeedProbe.tokenNanos(chosen.stage()));
            book.keep(System.nanoTime());
        }
    }

    /** A stage has computed one token, near the beginning of its sequence, in earnest. */
    void computed(Stage stage, long nanos) {
        for (Open known : open.get()) {
            if (known.stage() == stage && known.isResident()) {
                note(known, nanos);
            }
        }
    }

    private void note(Open of, long tokenNanos) {
        if (book != null
                && !GroupLeader.isHelped(of.stage().compiled())
                && !of.stage().compiled().isDisplaced()) {
            // The planner adds the cost of the layers that do not fit a GPU.
            double slowdown =
                    of.stage().placement().isEmpty() ? 1 : devices.offloading().slowdown(of.takenBytes());
            book.measured(of.kind(), slowdown * of.tokenBytes() * 1e9 / Math.max(1, tokenNanos), System.nanoTime());
        }
    }

    /** How often the least known of the open stages' kinds of weights was measured. It does not block. */
    int samples() {
        return book == null
                ? 0
                : open.get().stream()
                        .mapToInt(known -> book.samples(known.kind()))
                        .min()
                        .orElse(0);
    }

    /** Whether {@link #speeds} was called since the last call. */
    boolean takeWishForSpeeds() {
        return speedsAreWanted.getAndSet(false);
    }

    /** How fast stages ran here, for each kind of weights. */
    public List<Result.Speed> speeds() {
        speedsAreWanted.set(true);
        List<Result.Speed> measured = book == null ? List.of() : book.all();
        return measured.isEmpty() ? devices.triedSpeeds() : measured;
    }

    /** The bytes of weights that its device read in a second of its trial, or 0. */
    long triedSpeed() {
        return devices.triedSpeed();
    }
}
