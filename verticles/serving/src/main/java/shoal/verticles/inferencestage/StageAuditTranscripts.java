package shoal.verticles.inferencestage;

import java.lang.foreign.MemorySegment;
import java.lang.ref.WeakReference;
import java.nio.ByteBuffer;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.Hash256;
import shoal.codec.command.Command;
import shoal.codec.command.CommandException;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.Frame;
import shoal.codec.wire.SessionToken;
import shoal.codec.wire.Slice;
import shoal.core.audit.AuditMessage;
import shoal.core.audit.Claim;
import shoal.core.audit.HashChain;
import shoal.core.audit.HelpedPositions;
import shoal.core.audit.StageSetup;
import shoal.core.audit.Transcript;
import shoal.core.failover.ReplayLog;
import shoal.engine.model.Batch;
import shoal.engine.model.Stage;
import shoal.engine.model.StageHelpers;

/**
 * Keeps a {@link Transcript} of each sequence of one stage, once a coordinator has asked for it. A transcript must never say anything
 * that this stage did not compute, or the node would sign a false claim. So it is dropped whenever a sequence's memory has another
 * source than the rows seen here. It outlives its sequence, because an answer's last checkpoint comes after the answer's end. On the
 * computing thread alone.
 */
final class StageAuditTranscripts {
    /** A position takes about 130 bytes. */
    private static final int MAX_POSITIONS = 1 << 19;

    private static final int MAX_SEQUENCES = 1024;

    private final LinkedHashMap<Long, Entry> entries = new LinkedHashMap<>(16, 0.75f, true);
    private final Stage stage;
    private boolean on;
    private ReplayLog inputs = new ReplayLog(0);
    private boolean keepsInputs;
    private @Nullable Frame coming;

    private static final class Entry {
        final Transcript transcript;
        final HelpedPositions helped;
        final WeakReference<SequenceMemory> memory;
        final ActivationType input;
        final ActivationType output;
        int rowBytes;

        Entry(
                Transcript transcript,
                HelpedPositions helped,
                @Nullable SequenceMemory memory,
                ActivationType input,
                ActivationType output) {
            this.transcript = transcript;
            this.helped = helped;
            this.memory = new WeakReference<>(memory);
            this.input = input;
            this.output = output;
        }

        /** Whether a slice goes on from just what this transcript covers. */
        boolean leadsTo(Slice slice, @Nullable SequenceMemory from, ActivationType in, ActivationType out) {
            return from != null
                    && memory.get() == from
                    && input == in
                    && output == out
                    && transcript.length() >= slice.firstPosition();
        }
    }

    StageAuditTranscripts(Stage stage) {
        this.stage = stage;
    }

    /** @param inputBytes what it may keep of its input, 0 for nothing */
    void begin(long inputBytes) {
        on = true;
        if (!keepsInputs && inputBytes > 0 && !stage.isFirst()) {
            keepsInputs = true;
            inputs = new ReplayLog(inputBytes);
        }
    }

    /** The transcripts stay, since the prefix cache may hand their sequences to a later answer with a receipt. */
    void pause() {
        on = false;
    }

    boolean isOn() {
        return on;
    }

    /** The frame whose micro-batch {@link #took} may be told of next. */
    void comes(Frame batch) {
        coming = on ? batch : null;
    }

    /** The micro-batch is about to be computed, in these sequences. */
    void took(Command.ExecuteTask task, BatchHead head, Batch batch, Map<Long, SequenceMemory> sequences) {
        Frame frame = coming;
        coming = null;
        stage.helpers().take(); // A trial of the stage's speed may have left some.
        if (frame == null || batch.pictures() != null) {
            if (!entries.isEmpty()) {
                forget(head);
            }
            return;
        }
        ActivationType in = frame instanceof BatchFrame.Activation rows ? rows.activationType() : ActivationType.F32;
        ActivationType out = stage.isLast() ? ActivationType.F32 : task.activations();
        // The stage forks all sequences before it computes any.
        head.slices().forEach(slice -> open(slice, sequences, in, out));
        ByteBuffer rows = frame instanceof BatchFrame.Activation activation
                ? activation.values()
                : HashChain.rows(((BatchFrame.TokenBatch) frame).tokens());
        int rowBytes = rows.remaining() / head.tokenCount();
        int at = rows.position();
        for (Slice slice : head.slices()) {
            note(slice, rows.slice(at, slice.tokenCount() * rowBytes), rowBytes);
            at += slice.tokenCount() * rowBytes;
        }
    }

    private void open(Slice slice, Map<Long, SequenceMemory> sequences, ActivationType in, ActivationType out) {
        long session = slice.session();
        long source = slice.parent() == 0 ? session : slice.parent();
        Entry from = entries.get(source);
        boolean continues = from != null && from.leadsTo(slice, sequences.get(source), in, out);
        if (continues && source == session) {
            return;
        }
        forget(session);
        if (from != null && continues) {
            entries.put(
                    session,
                    new Entry(
                            from.transcript.fork(slice.firstPosition()),
                            from.helped.fork(slice.firstPosition()),
                            sequences.get(session),
                            in,
                            out));
            inputs.fork(source, session, slice.firstPosition());
        } else if (slice.firstPosition() == 0) {
            entries.put(session, new Entry(new Transcript(), new HelpedPositions(), sequences.get(session), in, out));
        }
        long positions = entries.values().stream()
                .mapToLong(entry -> entry.transcript.length())
                .sum();
        while (entries.size() > MAX_SEQUENCES || positions > MAX_POSITIONS && entries.size() > 1) {
            Map.Entry<Long, Entry> oldest = entries.firstEntry();
            positions -= oldest.getValue().transcript.length();
            forget(oldest.getKey());
        }
    }

    private void note(Slice slice, ByteBuffer rows, int rowBytes) {
        Entry entry = entries.get(slice.session());
        if (entry == null || entry.transcript.length() < slice.firstPosition()) {
            forget(slice.session());
            return;
        }
        entry.rowBytes = rowBytes;
        boolean changed = false;
        for (int i = 0; i < slice.tokenCount(); i++) {
            changed |= entry.transcript.took(slice.firstPosition() + i, rows.slice(i * rowBytes, rowBytes));
        }
        if (changed) {
            inputs.write(slice.session(), slice.firstPosition(), slice.tokenCount(), rowBytes, rows);
        }
    }

    /** The micro-batch has been computed, perhaps with helpers. */
    void computed(BatchHead head) {
        List<StageHelpers.Member> helpers = stage.helpers().take();
        if (!on || helpers.isEmpty()) {
            return;
        }
        for (Slice slice : head.slices()) {
            Entry entry = entries.get(slice.session());
            if (entry != null) {
                helpers.forEach(helper ->
                        entry.helped.add(helper.node(), helper.exact(), slice.firstPosition(), slice.tokenCount()));
            }
        }
    }

    /** @param rows as they travel, from index 0 on */
    void gave(BatchHead head, ByteBuffer rows, int rowBytes) {
        if (!on) {
            return;
        }
        int at = 0;
        for (Slice slice : head.slices()) {
            Entry entry = entries.get(slice.session());
            for (int i = 0; entry != null && i < slice.tokenCount(); i++) {
                entry.transcript.gave(slice.firstPosition() + i, rows.slice(at + i * rowBytes, rowBytes));
            }
            at += slice.tokenCount() * rowBytes;
        }
    }

    /** Call it right after the token was sampled, with the place of its logits in the stage's output. */
    void chose(SessionToken token, SequenceSampler sampling, MemorySegment logits) {
        Entry entry = on ? entries.get(token.session()) : null;
        if (entry != null && sampling.isGenerated(token.position())) {
            entry.transcript.chose(
                    token,
                    Hash256.sha256(logits.asByteBuffer()),
                    sampling.before(token.position()),
                    () -> sampling.choosing(token.position()));
        }
    }

    /** The sequence's sampler was told something new. */
    void resampled(long session) {
        Entry entry = entries.get(session);
        if (entry != null) {
            entry.transcript.forgetChoices();
        }
    }

    /** The micro-batch failed, and may have left its sequences half computed. */
    void forget(BatchHead head) {
        head.slices().forEach(slice -> forget(slice.session()));
    }

    void forget(long session) {
        entries.remove(session);
        inputs.drop(session);
    }

    /**
     * @param shard the file that the layers are of
     * @throws CommandException if the transcript does not cover these positions
     */
    Claim claim(AuditMessage.AskClaim wish, Hash256 model, Hash256 shard, String order, CacheType cache) {
        Entry entry = entries.get(wish.session());
        Claim claim = entry == null
                ? null
                : entry.transcript.claim(
                        new StageSetup(
                                model,
                                shard,
                                stage.range(),
                                order,
                                cache.name().toLowerCase(Locale.ROOT),
                                stage.contextLength(),
                                entry.input,
                                entry.output),
                        wish.length());
        if (entry == null || claim == null) {
            throw new CommandException("it has no transcript of " + wish.length() + " positions of this answer");
        }
        return claim.helpedBy(entry.helped.upTo(wish.length()));
    }

    /** @throws CommandException if they are not kept */
    ByteBuffer rows(AuditMessage.AskRows wish) {
        Entry entry = entries.get(wish.session());
        if (entry == null
                || !inputs.holds(wish.session(), wish.first(), wish.count())
                || wish.count() > AuditMessage.rowsAtOnce(entry.rowBytes)) {
            throw new CommandException("it has not kept its input; raise audit.logBytes there");
        }
        ByteBuffer rows = ByteBuffer.allocate(wish.count() * entry.rowBytes);
        inputs.read(wish.session(), wish.first(), wish.count(), rows);
        return rows.flip();
    }
}
