package shoal.bench.race;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.SplittableRandom;
import java.util.function.IntUnaryOperator;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.host.ComputePool;
import shoal.bridge.kernel.host.HostKernels;
import shoal.bridge.kernel.host.PieceRunner;
import shoal.codec.base.LayerRange;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.engine.arch.Architectures;
import shoal.engine.model.Batch;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;
import shoal.engine.sampling.Sampler;
import shoal.engine.sampling.TokenHistory;

/** One step of a model behind a long context, with sampling. Its first layers stand for all, and the context's values are not computed. */
final class CutStep implements PieceRunner, AutoCloseable {
    /** Hybrids repeat their kinds of layers after so many. */
    static final int LAYERS = 4;

    private static final int FILLED_TOGETHER = 256;
    static final int REHEARSED_TOKENS = 64;

    private final Stage body;
    private final Stage head;
    private final SequenceMemory context;
    private final Sampler sampler;
    private final double weight;
    private final Arena arena = Arena.ofShared();
    private final MemorySegment rows;
    private final float[] logits;

    /** Null while the pieces are left out. */
    private @Nullable CriticalPath timing;

    private boolean stores;

    /** How often the operations after the next embedding count. */
    private double times;

    /** @param layers of the whole model, of which the source has more than {@link #LAYERS} */
    CutStep(TensorSource model, int layers, HostKernels kernels, int depth, int mostTokens) {
        var settings = new StageSettings(
                kernels.runBy(this), depth + Math.max(REHEARSED_TOKENS, mostTokens + 1), CacheType.F16);
        int last = Architectures.config(model.header()).layers() - 1;
        body = Architectures.open(model, new LayerRange(0, LAYERS - 1), settings);
        head = Architectures.open(model, new LayerRange(last, last), settings);
        weight = (double) layers / LAYERS;
        sampler = Sampler.of(new Sampling(0.8f, 40, 0.95f, 0.05f, 1))
                .on(head.compiled().threads());
        rows = arena.allocate((long) Float.BYTES * Math.max(FILLED_TOGETHER, mostTokens) * body.outputWidth(), 64);
        logits = new float[head.outputWidth()];
        context = body.openSequence();
        while (context.length() < depth) {
            pass(context, Math.min(FILLED_TOGETHER, depth - context.length()));
        }
    }

    private void pass(SequenceMemory sequence, int tokens) {
        body.run(
                Batch.ofTokens(
                        sequence,
                        sequence.length(),
                        new SplittableRandom(sequence.length())
                                .ints(tokens, 0, logits.length)
                                .toArray(),
                        Batch.Wanted.LAST),
                rows);
    }

    /** Repeats the work between the pieces, which the JIT compiler would otherwise reach only after thousands of tokens. It is for an instance that is never timed. */
    void rehearse() {
        try (SequenceMemory sequence = context.fork(context.length())) {
            for (int i = 0; i < REHEARSED_TOKENS; i++) {
                pass(sequence, 1);
            }
        }
    }

    void time(CriticalPath path, int tokens) {
        timing = path;
        path.beginStep();
        try (SequenceMemory sequence = context.fork(context.length());
                SequenceMemory empty = head.openSequence()) {
            pass(sequence, 1); // A fork's first token copies pages and states.
            path.count("batch", 1);
            times = weight;
            pass(sequence, tokens);
            path.count("", 0);
            head.run(
                    Batch.ofActivations(
                            empty, 0, 1, rows.asSlice(0, (long) Float.BYTES * head.inputWidth()), Batch.Wanted.LAST),
                    MemorySegment.ofArray(logits));
            path.count("sampling", 1);
            sampler.sample(logits, new TokenHistory(0), SamplingState.START);
            path.count("", 0);
        }
    }

    @Override
    public int threads() {
        return timing == null ? 16 : timing.threads();
    }

    @Override
    public void begins(Op op) {
        stores = op instanceof Op.Store;
        if (timing != null) {
            if (times > 0 && !(op instanceof Op.Embed)) {
                timing.count("batch", times);
                times = 0;
            }
            timing.begins(op);
        }
    }

    @Override
    public void run(int size, IntUnaryOperator endOf, ComputePool.RangeBody work) {
        if (timing != null) {
            timing.run(size, endOf, work);
        } else if (stores) {
            work.accept(0, size);
        }
    }

    @Override
    public void close() {
        context.close();
        body.close();
        head.close();
        arena.close();
    }
}
