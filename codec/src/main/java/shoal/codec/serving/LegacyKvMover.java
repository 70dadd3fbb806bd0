package shoal.codec.serving;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.prefix.KvTransferPlanner;

/**
 * The {@link KvMover} of a driver that has no {@link KvTransport}, and carries out the engine's effects about prefixes itself. Only
 * the tests' scripted nodes are such drivers.
 */
public final class LegacyKvMover implements KvMover {
    private record Open(Restore wish, long untilNanos) {}

    private final Consumer<EngineEffect> out;
    private final LongSupplier clock;

    /** In the order of the effects, since a session may be restored again before the first answer. */
    private final List<Open> open = new ArrayList<>();

    public LegacyKvMover(Consumer<EngineEffect> out, LongSupplier clock) {
        this.out = out;
        this.clock = clock;
    }

    @Override
    public void restore(Restore wish) {
        if (!wish.awaited().refilled().isEmpty()
                || !wish.awaited().request().pictures().isEmpty()) {
            // The effect can name neither single stages nor an end.
            wish.listener().ended(0, Map.of());
            return;
        }
        open.add(new Open(
                wish,
                clock.getAsLong()
                        + KvTransferPlanner.patienceNanos(
                                wish.nanosPerPosition() * wish.awaited().most())));
        out.accept(new EngineEffect.RestorePrefix(
                wish.prefix(), wish.awaited().held() + KvTransferPlanner.LEAST_GAIN, KvTransferPlanner.LEAST_GAIN));
    }

    @Override
    public void advance(EngineInput input) {
        if (input instanceof EngineInput.Restored result) {
            open.stream()
                    .filter(each -> each.wish.prefix().session() == result.session())
                    .findFirst()
                    .ifPresent(first -> {
                        open.remove(first);
                        restored(first.wish, result);
                    });
        }
        for (Open each : open) {
            if (clock.getAsLong() >= each.untilNanos && each.wish.listener().isWaiting()) {
                each.wish.listener().ended(0, Map.of());
            }
        }
    }

    private static void restored(Restore wish, EngineInput.Restored result) {
        Listener listener = wish.listener();
        if (!listener.isWaiting()) {
            listener.cameLate();
            return;
        }
        int stages = result.positions() > 0 && listener.reserve(result.foreign())
                ? wish.prefix().pipeline().hops().size()
                : 0;
        listener.ended(
                result.positions(),
                IntStream.range(0, stages).boxed().collect(Collectors.toMap(stage -> stage, _ -> 0)));
    }

    @Override
    public long deadlineNanos() {
        return open.stream()
                .filter(each -> each.wish.listener().isWaiting())
                .mapToLong(Open::untilNanos)
                .min()
                .orElse(Long.MAX_VALUE);
    }

    @Override
    public void protect(EngineEffect.KeepPrefix wish, int positions, boolean hasStates) {
        out.accept(wish);
    }

    /** The driver answers with an input of the engine. */
    @Override
    public void copy(
            EngineEffect.CopyPages wish, EngineEffect.@Nullable Prefix prefix, Consumer<EngineInput.PagesCopied> done) {
        out.accept(wish);
    }

    @Override
    public void introduce(EngineEffect.Prefix prefix, int positions, List<@Nullable NodeId> mirrors) {}

    @Override
    public void cancelCopies(Predicate<String> scopes) {}

    @Override
    public void lost(NodeId node) {}

    @Override
    public boolean keepsAnyLayers(NodeId node) {
        return true;
    }
}
