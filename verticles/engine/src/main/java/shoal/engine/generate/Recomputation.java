package shoal.engine.generate;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.ReductionOrder;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.ActivationCodec;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.core.audit.AuditMessage;
import shoal.core.audit.Choosing;
import shoal.core.audit.Claim;
import shoal.core.audit.HashChain;
import shoal.core.audit.StageSetup;
import shoal.engine.arch.Architectures;
import shoal.engine.model.Batch;
import shoal.engine.model.Corrections;
import shoal.engine.model.Stage;
import shoal.engine.model.StageArithmetic;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;
import shoal.engine.sampling.SampledToken;
import shoal.engine.sampling.Sampler;
import shoal.engine.sampling.TokenHistory;

/** Computes one sequence through one stage from position 0 on, to learn what that stage should have claimed. One thread at a time. */
public final class Recomputation implements AutoCloseable {
    private static final ValueLayout.OfFloat FLOAT =
            ValueLayout.JAVA_FLOAT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);

    private final Stage stage;
    private final StageSetup setup;
    private final @Nullable Chooser chooser;
    private final SequenceMemory memory;
    private int length;
    private Hash256 input = HashChain.EMPTY;
    private Hash256 output = HashChain.EMPTY;
    private Hash256 logitsChain = HashChain.EMPTY;

    private static final class Chooser {
        final Claim.Choice choice;
        final Sampler sampler;
        final boolean looksBack;
        final TokenHistory history;
        SamplingState state;

        Chooser(Choosing how, Function<Sampling, Sampler> samplers) {
            choice = how.summary();
            sampler = samplers.apply(how.sampling());
            looksBack = how.sampling().needsHistory();
            history = new TokenHistory(how.promptSize());
            how.history().forEach(history::add);
            state = how.state();
        }

        int choose(float[] logits, int position) {
            SampledToken chosen = sampler.sample(logits, position, history, state);
            state = chosen.next();
            if (looksBack) {
                history.add(chosen.id());
            }
            return chosen.id();
        }
    }

    /**
     * @param stage from {@link #open}; it stays the caller's
     * @throws MalformedException unless there is a choosing for a last stage, and for no other
     */
    public Recomputation(
            Stage stage, StageSetup setup, @Nullable Choosing choosing, Function<Sampling, Sampler> samplers) {
        if (stage.isLast() == (choosing == null)) {
            throw new MalformedException("layers " + stage.range()
                    + (stage.isLast() ? " choose tokens, and it is not said how" : " choose no tokens"));
        }
        this.stage = stage;
        this.setup = setup;
        chooser = choosing == null ? null : new Chooser(choosing, samplers);
        memory = stage.openSequence();
    }

    /** Whether these kernels get the very bits of a stage that was set up so. */
    public static boolean canRepeat(StageSetup setup) {
        return setup.order()
                .equals(StageArithmetic.CPU
                        .withCorrected(Arithmetic.Corrected.of(isCorrected(setup)))
                        .textInClaims());
    }

    private static boolean isCorrected(StageSetup setup) {
        return setup.arithmetic().corrected() == Arithmetic.Corrected.YES;
    }

    /** Opens the layers as the stage had them. The kernels must keep {@link ReductionOrder}. */
    public static Stage open(TensorSource file, StageSetup setup, Kernels kernels) {
        Architectures.requireGenerator(file.header());
        return Architectures.open(
                file,
                setup.layers(),
                new StageSettings(kernels, setup.contextLength(), CacheType.of(setup.cache())),
                isCorrected(setup) ? Corrections.of(file.header()) : Corrections.NONE);
    }

    /** What it holds of the sequence. */
    public long sizeBytes() {
        return length * stage.memory().cacheBytesPerToken() + stage.memory().snapshotBytes();
    }

    public int inputRowBytes() {
        return setup.inputRowBytes(stage.inputWidth());
    }

    /** What a correct stage signs for the rows so far. */
    public Claim claim() {
        return new Claim(setup, length, input, chooser == null ? null : chooser.choice, output, logitsChain);
    }

    /**
     * Computes the next rows as one batch.
     *
     * @return the rows that go on, as they travel; from a last stage the chosen tokens as {@link HashChain#rows}
     * @throws MalformedException if they are no whole rows, or too many
     */
    public ByteBuffer add(ByteBuffer rows) {
        int rowBytes = inputRowBytes();
        int count = rows.remaining() / rowBytes;
        if (rows.remaining() % rowBytes != 0 || count < 1 || count > AuditMessage.MAX_ROWS) {
            throw new MalformedException("the input of layers " + stage.range() + " has " + rows.remaining()
                    + " bytes, allowed are 1.." + AuditMessage.MAX_ROWS + " rows of " + rowBytes);
        }
        int silent = chooser == null ? 0 : Math.clamp(chooser.choice.first() - 1L - length, 0, count);
        ByteBuffer made = ByteBuffer.allocate(0);
        if (silent > 0) {
            run(rows.slice(rows.position(), silent * rowBytes), silent, Batch.Wanted.NONE);
        }
        if (silent < count) {
            int rest = count - silent;
            made = run(rows.slice(rows.position() + silent * rowBytes, rest * rowBytes), rest, Batch.Wanted.ALL);
            output = HashChain.extend(output, made, made.remaining() / rest);
        }
        input = HashChain.extend(input, rows, rowBytes);
        return made;
    }

    private ByteBuffer run(ByteBuffer rows, int count, Batch.Wanted wanted) {
        try (Arena arena = Arena.ofShared()) {
            var batch = new Batch(List.of(new Batch.Slice(memory, length, count, wanted)), decode(rows, count, arena));
            MemorySegment result = arena.allocate(Math.max(1, stage.outputBytes(batch)), Long.BYTES);
            stage.run(batch, result.asSlice(0, stage.outputBytes(batch)));
            length += count;
            return chooser == null ? encode(result, count) : choose(chooser, result, batch.wantedCount());
        }
    }

    private Batch.Input decode(ByteBuffer rows, int count, Arena arena) {
        if (stage.isFirst()) {
            int[] ids = new int[count];
            rows.asIntBuffer().get(ids);
            return new Batch.Input.Tokens(ids);
        }
        MemorySegment values = arena.allocate((long) Float.BYTES * count * stage.inputWidth(), 64);
        new ActivationCodec(stage.inputWidth()).decode(setup.input(), MemorySegment.ofBuffer(rows), count, values);
        return new Batch.Input.Activations(values);
    }

    private ByteBuffer encode(MemorySegment values, int count) {
        ByteBuffer rows = ByteBuffer.allocate(count * setup.output().sizeBytes(stage.outputWidth()));
        new ActivationCodec(stage.outputWidth()).encode(setup.output(), values, count, MemorySegment.ofBuffer(rows));
        return rows;
    }

    private ByteBuffer choose(Chooser by, MemorySegment allLogits, int count) {
        var tokens = new ArrayList<Integer>();
        float[] logits = new float[stage.outputWidth()];
        for (int row = 0; row < count; row++) {
            long rowBytes = (long) Float.BYTES * logits.length;
            MemorySegment values = allLogits.asSlice(row * rowBytes, rowBytes);
            logitsChain = HashChain.next(
                    logitsChain,
                    ByteBuffer.wrap(Hash256.sha256(values.asByteBuffer()).toBytes()));
            MemorySegment.copy(values, FLOAT, 0, logits, 0, logits.length);
            tokens.add(by.choose(logits, length - count + 1 + row));
        }
        return HashChain.rows(tokens);
    }

    @Override
    public void close() {
        memory.close();
    }
}
