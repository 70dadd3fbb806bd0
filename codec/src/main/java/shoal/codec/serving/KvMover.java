package shoal.codec.serving;

import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.pipeline.KvConnector;

/** Moves KV pages for an engine: {@link KvTransferScheduler}, or a test's driver through {@link LegacyKvMover}. Listeners are called only within these methods. */
public interface KvMover {
    /**
     * The restore of one waiting sequence.
     *
     * @param mayBeForeign whether pages of other kernels would do
     * @param nanosPerPosition of computing
     */
    record Restore(
            EngineEffect.Prefix prefix,
            KvConnector.Wait awaited,
            boolean mayBeForeign,
            double nanosPerPosition,
            Listener listener) {}

    interface Listener {
        boolean isWaiting();

        /** Pages were found. Returns whether the stages have room for them. */
        boolean reserve(boolean areForeign);

        /** As {@link KvConnector#arrived}; without stages if nothing has come. */
        void ended(int positions, Map<Integer, Integer> backups);

        /** As {@link KvConnector#finished}. */
        void cameLate();
    }

    /** As {@link KvTransport#keepsAnyLayers}. */
    boolean keepsAnyLayers(NodeId node);

    void restore(Restore wish);

    /** Tells each stage's spare which prompt a session continues, so that its KV backup skips what the spare's disk has. */
    void introduce(EngineEffect.Prefix prefix, int positions, List<@Nullable NodeId> mirrors);

    /** Has each stage write so many positions to its disk, and makes a second copy at its mirror. */
    void protect(EngineEffect.KeepPrefix wish, int positions, boolean hasStates);

    /** @param prefix the prompt of these pages, so that a target takes what it can from its own KV backup and disk; null lets all travel */
    void copy(
            EngineEffect.CopyPages wish, EngineEffect.@Nullable Prefix prefix, Consumer<EngineInput.PagesCopied> done);

    /** Calls off the copies of these scopes that have not begun. */
    void cancelCopies(Predicate<String> scopes);

    void lost(NodeId node);

    /** Does what is due. Call it after each of the engine's inputs. */
    void advance(EngineInput input);

    long deadlineNanos();
}
