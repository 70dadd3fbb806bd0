package shoal.verticles.inferencestage;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.function.LongSupplier;
import shoal.bridge.kernel.DryRun;
import shoal.bridge.kernel.SequenceMemory;
import shoal.engine.model.Batch;
import shoal.engine.model.Stage;

/** Measures how fast a stage computes one token, which also warms up its code and its weights. */
final class StageSpeedProbe {
    /** It is short, because a request may come that waits for the stage. */
    private static final long BUDGET_NANOS = 15_000_000;

    private static final int MAX_TOKENS = 8;

    private StageSpeedProbe() {}

    /** Nanoseconds of one token at the start of a sequence: the least of a few. Takes memory of one sequence meanwhile. */
    static long tokenNanos(Stage stage) {
        return tokenNanos(stage, BUDGET_NANOS, MAX_TOKENS);
    }

    static long tokenNanos(Stage stage, long budgetNanos, int mostTokens) {
        return tokenNanos(stage, budgetNanos, mostTokens, System::nanoTime);
    }

    /** @param clock in nanoseconds. Windows counts a thread's time in steps that are longer than a token, so it may stand still */
    static long tokenNanos(Stage stage, long budgetNanos, int mostTokens, LongSupplier clock) {
        long best = Long.MAX_VALUE;
        long until = System.nanoTime() + budgetNanos;
        int tokens = Math.min(mostTokens, stage.contextLength());
        try (SequenceMemory sequence = stage.openSequence();
                Arena arena = Arena.ofConfined()) {
            MemorySegment input = arena.allocate((long) Float.BYTES * stage.inputWidth(), Float.BYTES);
            MemorySegment output = arena.allocate((long) Float.BYTES * stage.outputWidth(), Float.BYTES);
            for (int position = 0; position < tokens && (position == 0 || System.nanoTime() < until); position++) {
                int start = stage.pooling() == null ? position : 0; // An encoder cannot continue a sequence.
                int token = position % stage.config().vocabulary();
                Batch batch = stage.isFirst()
                        ? Batch.ofTokens(sequence, start, new int[] {token}, Batch.Wanted.LAST)
                        : Batch.ofActivations(sequence, start, 1, input, Batch.Wanted.LAST);
                long began = System.nanoTime();
                long before = clock.getAsLong();
                DryRun.of(() -> stage.run(batch, output));
                long counted = clock.getAsLong() - before;
                best = Math.min(best, counted > 0 ? counted : System.nanoTime() - began);
            }
        }
        return best;
    }
}
