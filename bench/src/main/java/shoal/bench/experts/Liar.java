package shoal.bench.experts;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.StageBatch;

/** Stands between one node and its kernels, and lies while it is told to. The node signs the results in good faith. */
final class Liar {
    /** Of a Llama's layer. */
    private static final int MATRICES = 7;

    private static final int NOW_AND_THEN = 50;

    private final int vocabulary;
    private final List<Matrix> firstLayers = new CopyOnWriteArrayList<>();
    private volatile @Nullable Lie lie;
    private volatile int firstLie = -1;
    private boolean hasStages;

    /** @param used the copy that the kernels read */
    private record Matrix(byte[] right, MemorySegment used) {}

    Liar(int vocabulary) {
        this.vocabulary = vocabulary;
    }

    /** Call it while the node computes nothing. @param next null for the truth */
    void tell(@Nullable Lie next) {
        lie = next;
        firstLie = -1;
        for (int i = 0; i < firstLayers.size(); i++) {
            Matrix matrix = firstLayers.get(i);
            matrix.used().copyFrom(MemorySegment.ofArray(matrix.right()));
            int half = matrix.right().length / 2;
            if (next == Lie.SKIPPED_LAYER) {
                matrix.used().fill((byte) 0); // Attention and feed-forward then add nothing to their input.
            } else if (next == Lie.OTHER_WEIGHTS && i % MATRICES == MATRICES - 1) {
                matrix.used().copyFrom(MemorySegment.ofArray(matrix.right()).asSlice(half, half));
            }
        }
    }

    /** The position of the first lie since {@link #tell}, or -1. */
    int firstLie() {
        return firstLie;
    }

    /** A node opens the kernels of its stages first, and those of its audits later. */
    Kernels around(Kernels kernels) {
        boolean audits = hasStages;
        hasStages = true;
        var prepared = new AtomicInteger();
        return intercept(Kernels.class, kernels, (method, arguments) -> {
            if (!audits
                    && method.getName().equals("prepare")
                    && (int) arguments[1] != vocabulary
                    && prepared.getAndIncrement() < MATRICES) {
                byte[] right = ((MemorySegment) arguments[3]).toArray(ValueLayout.JAVA_BYTE);
                var matrix = new Matrix(
                        right, Arena.ofAuto().allocate(right.length, 64).copyFrom(MemorySegment.ofArray(right)));
                firstLayers.add(matrix);
                arguments[3] = matrix.used();
            }
            if (method.getName().equals("readsWeightsInPlace")) {
                return false; // The copies above need the weights to be here.
            }
            Object result = method.invoke(kernels, arguments);
            if (result instanceof CompiledStage stage) {
                prepared.set(0);
                return around(stage, audits);
            }
            return result;
        });
    }

    private CompiledStage around(CompiledStage stage, boolean audits) {
        return intercept(CompiledStage.class, stage, (method, arguments) -> {
            Object result = method.invoke(stage, arguments);
            Lie now = lie;
            if (now != null && method.getName().equals("run") && audits == (now == Lie.AS_AUDITOR)) {
                tamper(now, (StageBatch) arguments[0]);
            }
            return result;
        });
    }

    private void tamper(Lie now, StageBatch batch) {
        int position = batch.slices().getFirst().firstPosition();
        MemorySegment output = batch.output();
        boolean hasLogits = output.byteSize() == (long) Float.BYTES * vocabulary * batch.logitRows().length;
        if (output.byteSize() == 0
                || !hasLogits && (now == Lie.WRONG_TOKEN || now == Lie.ONE_LOGIT_BIT)
                || now == Lie.NOW_AND_THEN && position % NOW_AND_THEN != NOW_AND_THEN - 1) {
            return;
        }
        if (firstLie < 0) {
            firstLie = position;
        }
        switch (now) {
            case ONE_BIT, ONE_LOGIT_BIT, NOW_AND_THEN, AS_AUDITOR ->
                output.set(ValueLayout.JAVA_BYTE, 0, (byte) (output.get(ValueLayout.JAVA_BYTE, 0) ^ 1));
            case WRONG_TOKEN -> output.setAtIndex(ValueLayout.JAVA_FLOAT_UNALIGNED, vocabulary / 2, 1000f);
            case SKIPPED_LAYER, OTHER_WEIGHTS -> {}
        }
    }

    private interface Call {
        @Nullable Object make(Method method, Object[] arguments) throws ReflectiveOperationException;
    }

    private static <T> T intercept(Class<T> type, T target, Call call) {
        return type.cast(java.lang.reflect.Proxy.newProxyInstance(
                target.getClass().getClassLoader(), new Class<?>[] {type}, (_, method, arguments) -> {
                    try {
                        return call.make(method, arguments);
                    } catch (InvocationTargetException thrown) {
                        throw Objects.requireNonNull(thrown.getCause());
                    }
                }));
    }
}
