package shoal.bench.race;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.ffm.NativeOperations;
import shoal.bridge.kernel.host.HostBuffer;
import shoal.bridge.kernel.host.HostKernels;
import shoal.bridge.kernel.host.HostOperations;
import shoal.bridge.kernel.host.HostWeights;
import shoal.bridge.kernel.scalar.ScalarOperations;
import shoal.bridge.library.NativeLibrary;
import shoal.codec.gguf.GgmlType;

/**
 * Native kernels that do all of a model's arithmetic on the same few rows, which stay in the processor's cache. Their results mean nothing,
 * and their rate is what a memory of any speed could give.
 */
final class CachedWeights implements InvocationHandler {
    /** In place of a provider's name. */
    static final String NAME = "weights-in-cache";

    private static final int CACHED_BYTES = 256 << 10;

    private record Shape(GgmlType type, int columns) {}

    private final Map<Shape, HostWeights> standIns = new ConcurrentHashMap<>();
    private final HostOperations real;

    private CachedWeights(HostOperations real) {
        this.real = real;
    }

    /** @throws IllegalStateException without the native library */
    static Kernels open(int threads) {
        if (!(NativeLibrary.get() instanceof NativeLibrary.Loaded library)) {
            throw new IllegalStateException("this build has no native kernels");
        }
        var real =
                new NativeOperations(library, NativeOperations.levels(library).getLast(), new ScalarOperations());
        var operations = (HostOperations) Proxy.newProxyInstance(
                HostOperations.class.getClassLoader(), new Class<?>[] {HostOperations.class}, new CachedWeights(real));
        return new HostKernels(NAME, operations, threads);
    }

    @Override
    public @Nullable Object invoke(Object proxy, Method method, Object[] given) throws ReflectiveOperationException {
        if (!method.getName().equals("multiply")) {
            return method.invoke(real, given);
        }
        var asked = (HostWeights) given[0];
        HostWeights weights = standIns.computeIfAbsent(new Shape(asked.type(), asked.columns()), _ -> asked);
        int most = Math.clamp(CACHED_BYTES / weights.rowBytes() / 4 * 4, 1, weights.rows());
        for (int done = 0, rows = (int) given[2]; done < rows; done += most) {
            real.multiply(
                    weights,
                    0,
                    Math.min(most, rows - done),
                    (HostBuffer) given[3],
                    (int) given[4],
                    (float[]) given[5],
                    (int) given[6],
                    (int) given[7] + done);
        }
        return null;
    }
}
