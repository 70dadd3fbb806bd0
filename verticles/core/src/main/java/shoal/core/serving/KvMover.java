package shoal.core.serving;

import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.core.scheduling.KvConnector;

/**
 * Moves KV pages for an engine, as {@link KvTransferScheduler} does. Listeners are called only within these methods.
 */
public interface KvMover {
    /** A prompt as one pipeline computes it, and the session that holds it. @param scope as {@link Users#scope} */
    record Prefix(long engine, Pipeline pipeline, String order, List<Integer> prompt, long session, String scope) {}

    /** @param mirrors for each stage the node that gets a copy of its file, or null */
    record KeepPrefix(Prefix prefix, List<@Nullable NodeId> mirrors) {}

    /** One sequence in one stage. */
    record StageSession(Contact node, LayerRange layers, long pipeline, int stage, long session) {
        /** The layers that both have, or null. */
        public @Nullable LayerRange sharedWith(StageSession other) {
            int first = Math.max(layers.first(), other.layers.first());
            int last = Math.min(layers.last(), other.layers.last());
            return first <= last ? new LayerRange(first, last) : null;
        }
    }

    /**
     * Append the KV pages of these positions to each target, from the sources that have its layers.
     *
     * @param snapshots that the targets hold afterwards. The state at the end is copied if it is among them
     */
    record CopyPages(
            long engine,
            List<StageSession> sources,
            List<StageSession> targets,
            int from,
            int to,
            List<Integer> snapshots) {
        public boolean goesToSections() {
            return targets.getFirst().pipeline() == engine;
        }
    }

    /**
     * @param bytesPerSecond at which each section's pages have crossed a link
     * @param failure empty if all targets have the pages
     */
    record PagesCopied(CopyPages wish, Map<NodeId, Double> bytesPerSecond, String failure) {}

    /**
     * The restore of one waiting sequence.
     *
     * @param mayBeForeign whether pages of other kernels would do
     * @param nanosPerPosition of computing
     */
    record Restore(
            Prefix prefix,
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

    void restore(Restore wish);

    /** Tells each stage's spare which prompt a session continues, so that its KV backup skips what the spare's disk has. */
    void introduce(Prefix prefix, int positions, List<@Nullable NodeId> mirrors);

    /** Has each stage write so many positions to its disk, and makes a second copy at its mirror. */
    void protect(KeepPrefix wish, int positions, boolean hasStates);

    /** @param prefix the prompt of these pages, so that a target takes what it can from its own KV backup and disk; null lets all travel */
    void copy(CopyPages wish, @Nullable Prefix prefix, Consumer<PagesCopied> done);

    /** Calls off the copies of these scopes that have not begun. */
    void cancelCopies(Predicate<String> scopes);

    void lost(NodeId node);

    /** Does what is due. Call it after each of the engine's inputs. */
    void advance(EngineInput input);

    long deadlineNanos();
}
