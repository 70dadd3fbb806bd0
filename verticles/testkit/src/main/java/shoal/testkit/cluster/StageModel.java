package shoal.testkit.cluster;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.FloatBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.EmbeddingFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.SessionToken;
import shoal.codec.wire.Slice;
import shoal.core.failover.ReplayLog;
import shoal.core.failover.StageLedger;
import shoal.core.prefix.PageHashes;
import shoal.core.scheduling.SnapshotPlan;

/**
 * One stage of a {@link HashModel}. It decides with the real {@link StageLedger} and {@link ReplayLog}. Its public fields are for a
 * simulation to set and to read.
 */
public final class StageModel {
    private static final int PAGE = PageHashes.PAGE_POSITIONS;

    private static final int ROW_BYTES = 8;
    private static final int HIDDEN = 2;

    final LayerRange layers;
    private final boolean isLast;

    boolean isSection;

    /** Is told of each slice that it has computed. */
    Consumer<Slice> onComputed = _ -> {};

    /** Is told of each slice that counts on a copy, before that is computed. */
    Consumer<Slice> onCopied = this::takeUp;

    /** As in {@link HashModel#append}. */
    int error;

    /** Whether computing a position again gives the same bits. */
    boolean isRepeatable = true;

    public boolean alive = true;
    public boolean knowsScoring = true;
    public int batches;

    /** Whether it can go back only to snapshots. */
    public boolean recurrent;

    /** Micro-batches that it refused only for want of a snapshot. */
    public int refusals;

    /** The most live states and snapshots that it held at once. */
    public int mostStates;

    private final Map<Long, Set<Integer>> snapshots = new HashMap<>();

    /** What the ledger has called final of each session. A spare may have a copy of it. */
    private final Map<Long, List<Long>> finals = new HashMap<>();

    /** What it was sent of the stage that it stands by for: inputs of each session. */
    public Map<Long, List<Long>> shelf = Map.of();

    private final StageLedger ledger = new StageLedger();
    private final ReplayLog log;
    private final Map<Long, List<Long>> inputs = new HashMap<>();
    private final Map<Long, BatchFrame.OpenSequence> opened = new HashMap<>();
    private final Map<Long, List<Integer>> histories = new HashMap<>();

    /** The values of images that the next micro-batch takes, by their rows. */
    private final Map<Integer, Integer> images = new HashMap<>();

    private int imagesOf;

    public StageModel(LayerRange layers, boolean isLast, long logBytes) {
        this.layers = layers;
        this.isLast = isLast;
        log = new ReplayLog(logBytes);
    }

    public void join(Epoch epoch) {
        ledger.join(epoch);
    }

    /** Null unless the stage holds so many positions of the session. */
    public @Nullable List<Long> cache(long session, int positions) {
        return ledger.length(session) < positions
                ? null
                : List.copyOf(inputs.getOrDefault(session, List.of()).subList(0, positions));
    }

    int length(long session) {
        return ledger.length(session);
    }

    int confirmed(long session) {
        return ledger.confirmed(session);
    }

    List<Long> entries(long session, int from, int to) {
        return List.copyOf(inputs.getOrDefault(session, List.of()).subList(from, to));
    }

    public void restore(long session, List<Long> cache) {
        inputs.put(session, new ArrayList<>(cache));
        ledger.restored(session, cache.size());
    }

    /** Returns whether the session was at this position. Only a section goes back to it. */
    boolean append(long session, int from, List<Long> pages, boolean isSection) {
        if (isSection ? ledger.length(session) < from : ledger.length(session) != from) {
            return false;
        }
        List<Long> own = inputs.computeIfAbsent(session, _ -> new ArrayList<>());
        own.subList(from, own.size()).clear();
        own.addAll(pages);
        finals.remove(session);
        ledger.takenUp(session, own.size());
        return true;
    }

    public Set<Long> sessions() {
        return inputs.keySet();
    }

    /** Takes a frame; what is to be sent goes to the next stage or to the coordinator. */
    public void take(Frame frame, int micros, Consumer<Frame> toNext, Consumer<Frame> toCoordinator) {
        switch (frame) {
            case BatchFrame.TokenBatch(BatchHead head, List<Integer> tokens) -> {
                if (ledger.take(head)) {
                    work(
                            head,
                            IntStream.range(0, tokens.size())
                                    .mapToObj(row -> (long) tokens.get(row)
                                            + (head.number() == imagesOf ? images.getOrDefault(row, 0) : 0))
                                    .toList(),
                            List.of(),
                            micros,
                            toNext,
                            toCoordinator);
                }
            }
            case BatchFrame.Activation activation -> {
                if (ledger.take(activation.head())) {
                    var rows = new ArrayList<Long>();
                    ByteBuffer values = activation.values().duplicate();
                    while (values.hasRemaining()) {
                        rows.add(values.getLong());
                    }
                    work(activation.head(), rows, activation.busyMicros(), micros, toNext, toCoordinator);
                }
            }
            case BatchFrame.OpenSequence open -> {
                if (!ledger.isOf(open.epoch())) {
                    return;
                }
                if (isLast) {
                    opened.put(open.session(), open);
                    histories.put(open.session(), new ArrayList<>());
                } else {
                    toNext.accept(open.next());
                }
            }
            case BatchFrame.SequenceTokens tokens -> {
                if (!ledger.isOf(tokens.epoch())) {
                    return;
                }
                if (isLast) {
                    List<Integer> history = histories.get(tokens.session());
                    if (history != null && history.size() >= tokens.firstPosition()) {
                        history.subList(tokens.firstPosition(), history.size()).clear();
                        history.addAll(tokens.tokens());
                    }
                } else {
                    toNext.accept(tokens.next());
                }
            }
            case EmbeddingFrame.PictureRows rows -> {
                if (rows.microBatch() != imagesOf) {
                    images.clear();
                    imagesOf = rows.microBatch();
                }
                FloatBuffer values =
                        rows.values().duplicate().order(ByteOrder.LITTLE_ENDIAN).asFloatBuffer();
                for (int row = 0; row < values.limit(); row++) {
                    images.put(rows.firstRow() + row, (int) values.get(row));
                }
            }
            case BatchFrame.Replay(BatchHead head) -> {
                if (ledger.take(head)) {
                    replay(head, toNext, toCoordinator);
                }
            }
            case BatchFrame.Release release ->
                ledger.release(release).forEach(session -> {
                    inputs.remove(session);
                    finals.remove(session);
                    snapshots.remove(session);
                    opened.remove(session);
                    histories.remove(session);
                    log.drop(session);
                });
            default -> throw new AssertionError("a stage got " + frame);
        }
    }

    private void replay(BatchHead head, Consumer<Frame> toNext, Consumer<Frame> toCoordinator) {
        ByteBuffer rows = ByteBuffer.allocate(head.tokenCount() * ROW_BYTES);
        var gone = new ArrayList<Long>();
        for (Slice slice : head.slices()) {
            if (log.holds(slice.session(), slice.firstPosition(), slice.tokenCount())) {
                log.read(slice.session(), slice.firstPosition(), slice.tokenCount(), rows);
            } else {
                gone.add(slice.session());
            }
        }
        if (gone.isEmpty()) {
            toNext.accept(new BatchFrame.Activation(head.next(), ActivationType.F32, HIDDEN, List.of(), rows.flip()));
        } else {
            toCoordinator.accept(failed(head, gone, "evicted"));
        }
    }

    private Frame failed(BatchHead head, List<Long> sessions, String why) {
        return new BatchFrame.StageFailed(
                head.pipeline(),
                head.epoch(),
                head.number(),
                sessions,
                ErrorCode.NOT_FOUND,
                "layers " + layers + ": " + why);
    }

    private void work(
            BatchHead head,
            List<Long> rows,
            List<Integer> before,
            int micros,
            Consumer<Frame> toNext,
            Consumer<Frame> toCoordinator) {
        batches++;
        head.slices().stream().filter(Slice::copied).forEach(onCopied);
        List<Long> lacking = ledger.lacking(head, this::resumes);
        if (!lacking.isEmpty()) {
            refusals += ledger.lacking(head).isEmpty() ? 1 : 0;
            toCoordinator.accept(failed(head, lacking, "earlier positions are missing"));
            return;
        }
        ByteBuffer out = ByteBuffer.allocate(rows.size() * ROW_BYTES);
        int row = 0;
        for (Slice slice : head.slices()) {
            List<Long> own = inputs.computeIfAbsent(slice.session(), _ -> new ArrayList<>());
            if (slice.parent() != 0) {
                own.clear();
                own.addAll(inputs.getOrDefault(slice.parent(), List.of()).subList(0, slice.firstPosition()));
                log.fork(slice.parent(), slice.session(), slice.firstPosition());
            }
            own.subList(slice.firstPosition(), own.size()).clear();
            snapshot(slice);
            int from = out.position();
            for (int i = 0; i < slice.tokenCount(); i++) {
                out.putLong(HashModel.append(layers, own, rows.get(row++), error));
            }
            if (!isLast) {
                log.write(
                        slice.session(),
                        slice.firstPosition(),
                        slice.tokenCount(),
                        ROW_BYTES,
                        out.duplicate().position(from));
            }
        }
        ledger.computed(head);
        head.slices().forEach(onComputed);
        if (isRepeatable) {
            head.slices().forEach(this::checkFinals);
        }
        var times = new ArrayList<>(before);
        times.add(micros);
        if (head.stage() < head.lastStage()) {
            toNext.accept(new BatchFrame.Activation(head.next(), ActivationType.F32, HIDDEN, times, out.flip()));
        } else {
            finish(head, out, times, toCoordinator);
        }
    }

    private void checkFinals(Slice slice) {
        List<Long> own = inputs.getOrDefault(slice.session(), List.of());
        List<Long> known = finals.computeIfAbsent(slice.session(), _ -> new ArrayList<>());
        for (int position = slice.firstPosition(); position < Math.min(slice.end(), known.size()); position++) {
            Violation.unless(
                    known.get(position).equals(own.get(position)) || isGuess(slice, position),
                    "a final position was replaced");
        }
        known.addAll(own.subList(
                Math.min(known.size(), ledger.confirmed(slice.session())), ledger.confirmed(slice.session())));
    }

    /** A sequence that is computed again from its start may guess at positions that were final before. */
    private static boolean isGuess(Slice slice, int position) {
        return slice.unverified() > 0
                || position >= slice.end() - slice.drafted().size();
    }

    private boolean resumes(long session, int position) {
        return !recurrent
                || inputs.getOrDefault(session, List.of()).size() == position
                || snapshots.getOrDefault(session, Set.of()).contains(position);
    }

    private void snapshot(Slice slice) {
        Violation.unless(
                slice.snapshots().size() <= SnapshotPlan.MOST + slice.drafted().size() + slice.unverified(),
                "too many snapshots");
        Set<Integer> before = snapshots.getOrDefault(slice.parent() == 0 ? slice.session() : slice.parent(), Set.of());
        var after = new HashSet<>(slice.snapshots());
        after.removeIf(length -> length < slice.firstPosition() && !before.contains(length));
        snapshots.put(slice.session(), after);
        mostStates = Math.max(
                mostStates,
                snapshots.values().stream().mapToInt(held -> 1 + held.size()).sum());
    }

    private void takeUp(Slice slice) {
        List<Long> held = shelf.getOrDefault(slice.session(), List.of());
        if (ledger.length(slice.session()) < slice.firstPosition()
                && (recurrent ? held.size() == slice.firstPosition() : held.size() >= slice.firstPosition())) {
            inputs.put(slice.session(), new ArrayList<>(held.subList(0, slice.firstPosition())));
            ledger.takenUp(slice.session(), slice.firstPosition());
        }
    }

    /** Whole pages that are final, of each session. */
    public Map<Long, List<Long>> copy() {
        var copy = new HashMap<Long, List<Long>>();
        inputs.forEach((session, all) -> {
            int confirmed = ledger.confirmed(session);
            int positions = !recurrent
                    ? confirmed / PAGE * PAGE
                    : snapshots.getOrDefault(session, Set.of()).stream()
                            .filter(length -> length <= confirmed && length % SnapshotPlan.CHECKPOINT == 0)
                            .reduce(0, Math::max);
            if (positions > 0) {
                copy.put(session, List.copyOf(all.subList(0, positions)));
            }
        });
        return copy;
    }

    private void finish(BatchHead head, ByteBuffer out, List<Integer> times, Consumer<Frame> toCoordinator) {
        var tokens = new ArrayList<SessionToken>();
        var unknown = new ArrayList<Long>();
        int end = 0;
        for (Slice slice : head.slices()) {
            end += slice.tokenCount();
            if (!slice.sample()) {
                continue;
            }
            int known = slice.end() - slice.drafted().size();
            BatchFrame.OpenSequence how = opened.get(slice.session());
            List<Integer> history = histories.get(slice.session());
            boolean looksBack = how != null && how.sampling().needsHistory();
            if (how == null || history == null || looksBack && history.size() < known) {
                unknown.add(slice.session());
                continue;
            }
            if (knowsScoring && slice.scores(how.promptSize())) {
                if (history.size() <= slice.end()) {
                    unknown.add(slice.session());
                    continue;
                }
                for (int position = slice.firstPosition() + 1; position <= slice.end(); position++) {
                    long logits = out.getLong((end - slice.end() + position - 1) * ROW_BYTES);
                    int token = history.get(position);
                    tokens.add(new SessionToken(
                            slice.session(),
                            position,
                            token,
                            HashModel.score(logits, token),
                            List.of(),
                            SamplingState.START));
                }
                continue;
            }
            for (int i = 0; i <= slice.drafted().size(); i++) {
                long logits = out.getLong((end - slice.drafted().size() + i - 1) * ROW_BYTES);
                int token;
                if (looksBack) {
                    history.subList(known + i, history.size()).clear();
                    token = HashModel.token(logits, how.sampling(), history);
                    history.add(token);
                } else {
                    token = HashModel.token(logits, how.sampling(), List.of());
                }
                tokens.add(new SessionToken(slice.session(), known + i, token, 0, List.of(), SamplingState.START));
                if (!slice.goesOnAfter(i, token)) {
                    break;
                }
            }
        }
        toCoordinator.accept(
                unknown.isEmpty()
                        ? new BatchFrame.TokensSampled(head.pipeline(), head.epoch(), head.number(), times, tokens)
                        : failed(head, unknown, "how to sample is not known"));
    }
}
