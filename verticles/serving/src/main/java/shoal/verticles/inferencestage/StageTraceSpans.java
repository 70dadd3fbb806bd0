package shoal.verticles.inferencestage;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Slice;
import shoal.codec.wire.TraceContext;
import shoal.verticles.trace.Tracer;

/**
 * Sums up what this node's stages compute for each sequence, and turns the sums into spans when the coordinator asks: one for the prefill
 * and one for the decode of each stage, however many tokens there are. It runs on one event loop.
 */
final class StageTraceSpans {
    /** A coordinator that dies releases nothing, so the oldest sequences are dropped beyond this count. */
    private static final int MAX_SEQUENCES = 4096;

    private final Tracer tracer;
    private final LinkedHashMap<Key, Map<Integer, StageWork>> sequences = new LinkedHashMap<>(16, 0.75f, true);

    private record Key(long pipeline, long session) {}

    StageTraceSpans(Tracer tracer) {
        this.tracer = tracer;
    }

    /** @param made the result of the micro-batch, whose last busy time is this stage's */
    void computed(Command.ExecuteTask task, BatchHead head, @Nullable Frame made) {
        if (!tracer.isOn()) {
            return;
        }
        List<Integer> busyMicros = made instanceof BatchFrame.Activation activation
                ? activation.busyMicros()
                : made instanceof BatchFrame.TokensSampled sampled ? sampled.busyMicros() : List.of();
        if (busyMicros.isEmpty()) {
            return; // The micro-batch failed, waits for layers, or was replayed from the log.
        }
        long now = System.nanoTime();
        for (Slice slice : head.slices()) {
            sequences
                    .computeIfAbsent(new Key(head.pipeline(), slice.session()), _ -> new TreeMap<>())
                    .computeIfAbsent(task.stage(), _ -> new StageWork())
                    .add(task, slice, busyMicros.getLast() * 1000L, now);
        }
        while (sequences.size() > MAX_SEQUENCES) {
            sequences.pollFirstEntry();
        }
    }

    /** Only the coordinator that gave the work may ask for its spans. */
    void export(BatchFrame.ExportSpans wish, NodeId sender) {
        for (StageWork work : sequences
                .getOrDefault(new Key(wish.pipeline(), wish.session()), Map.of())
                .values()) {
            Command.ExecuteTask task = work.task;
            if (task != null && task.coordinator().id().equals(sender)) {
                work.prefill.export(tracer, "prefill", task, wish.parent());
                if (wish.withDecode()) {
                    work.decode.export(tracer, "decode", task, wish.parent());
                }
            }
        }
    }

    void release(BatchFrame.Release release) {
        if (!sequences.isEmpty()) {
            release.sessions().forEach(session -> sequences.remove(new Key(release.pipeline(), session)));
        }
    }

    private static final class StageWork {
        final Sum prefill = new Sum();
        final Sum decode = new Sum();
        Command.@Nullable ExecuteTask task;
        boolean hasSampled;

        /** A stage does not know the prompt's length. A decode step is one token, with its drafts, that follows a sampled one. */
        void add(Command.ExecuteTask by, Slice slice, long busyNanos, long endNanos) {
            boolean decodes = hasSampled
                    && slice.sample()
                    && slice.tokenCount() == 1 + slice.drafted().size();
            (decodes ? decode : prefill).add(slice.tokenCount(), busyNanos, endNanos);
            hasSampled = slice.sample();
            task = by;
        }
    }

    private static final class Sum {
        private long firstNanos;
        private long lastNanos;
        private long busyNanos;
        private long tokens;
        private long batches;

        void add(int count, long busy, long endNanos) {
            if (batches++ == 0) {
                firstNanos = endNanos - busy;
            }
            lastNanos = endNanos;
            busyNanos += busy;
            tokens += count;
        }

        void export(Tracer tracer, String phase, Command.ExecuteTask task, TraceContext parent) {
            if (batches > 0) {
                tracer.begin("stage " + task.stage() + " " + phase, Tracer.Kind.INTERNAL, parent, firstNanos)
                        .set("shoal.stage.index", task.stage())
                        .set("shoal.stage.layers", task.layers().toString())
                        .set("shoal.stage.tokens", tokens)
                        .set("shoal.stage.batches", batches)
                        .set("shoal.stage.busy_seconds", busyNanos / 1e9)
                        .end(lastNanos);
                busyNanos = 0;
                tokens = 0;
                batches = 0;
            }
        }
    }
}
