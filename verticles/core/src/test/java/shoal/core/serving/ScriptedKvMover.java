package shoal.core.serving;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.KvCacheFrame;
import shoal.core.prefix.KvTransferPlanner;

/** Lets a test play all nodes of a transfer at once. Each wish of the engine is one question, which stands for that wish. */
public final class ScriptedKvMover implements KvMover {
    private static final KvCacheFrame.Prefix ANY = new KvCacheFrame.Prefix(ByteBuffer.allocate(1));

    private record Open(Restore wish, long untilNanos) {}

    private final long engine;
    private final Consumer<EngineEffect> out;
    private final LongSupplier clock;
    private final List<Object> wishes = new ArrayList<>();
    private final List<Runnable> replies = new ArrayList<>();

    /** In their order, since a session may be restored again before the first answer. */
    private final List<Open> restores = new ArrayList<>();

    private final Map<CopyPages, Consumer<PagesCopied>> copies = new IdentityHashMap<>();

    public ScriptedKvMover(long engine, Consumer<EngineEffect> out, LongSupplier clock) {
        this.engine = engine;
        this.out = out;
        this.clock = clock;
    }

    /** A {@link Restore}, {@link KeepPrefix} or {@link CopyPages}. */
    public Object wishOf(EngineEffect.AskKv question) {
        return wishes.get((int) question.question());
    }

    /** The input by which the session's oldest open restore ends. */
    public EngineInput restored(long session, int positions, boolean areForeign) {
        return reply(() -> restores.stream()
                .filter(each -> each.wish.prefix().session() == session)
                .findFirst()
                .ifPresent(first -> {
                    restores.remove(first);
                    end(first.wish, positions, areForeign);
                }));
    }

    public EngineInput copied(PagesCopied result) {
        return reply(() -> copies.remove(result.wish()).accept(result));
    }

    private EngineInput reply(Runnable action) {
        replies.add(action);
        return new EngineInput.KvReply(engine, replies.size() - 1, ANY);
    }

    private void ask(Object wish) {
        wishes.add(wish);
        out.accept(new EngineEffect.AskKv(engine, wishes.size() - 1, new NodeId(Hash256.ZERO), ANY));
    }

    @Override
    public void restore(Restore wish) {
        if (!wish.awaited().refilled().isEmpty()
                || !wish.awaited().request().pictures().isEmpty()) {
            wish.listener().ended(0, Map.of());
            return;
        }
        restores.add(new Open(
                wish,
                clock.getAsLong()
                        + KvTransferPlanner.patienceNanos(
                                wish.nanosPerPosition() * wish.awaited().most())));
        ask(wish);
    }

    @Override
    public void advance(EngineInput input) {
        if (input instanceof EngineInput.KvReply reply) {
            replies.get((int) reply.question()).run();
        }
        for (Open each : restores) {
            if (clock.getAsLong() >= each.untilNanos && each.wish.listener().isWaiting()) {
                each.wish.listener().ended(0, Map.of());
            }
        }
    }

    private static void end(Restore wish, int positions, boolean areForeign) {
        Listener listener = wish.listener();
        if (!listener.isWaiting()) {
            listener.cameLate();
            return;
        }
        int stages = positions > 0 && listener.reserve(areForeign)
                ? wish.prefix().pipeline().hops().size()
                : 0;
        listener.ended(positions, IntStream.range(0, stages).boxed().collect(Collectors.toMap(stage -> stage, _ -> 0)));
    }

    @Override
    public long deadlineNanos() {
        return restores.stream()
                .filter(each -> each.wish.listener().isWaiting())
                .mapToLong(Open::untilNanos)
                .min()
                .orElse(Long.MAX_VALUE);
    }

    @Override
    public void protect(KeepPrefix wish, int positions, boolean hasStates) {
        ask(wish);
    }

    @Override
    public void copy(CopyPages wish, @Nullable Prefix prefix, Consumer<PagesCopied> done) {
        copies.put(wish, done);
        ask(wish);
    }

    @Override
    public void introduce(Prefix prefix, int positions, List<@Nullable NodeId> mirrors) {}

    @Override
    public void cancelCopies(Predicate<String> scopes) {}

    @Override
    public void lost(NodeId node) {}
}
