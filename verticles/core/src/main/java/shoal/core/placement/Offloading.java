package shoal.core.placement;

import java.util.List;
import shoal.codec.command.Result;

/**
 * A node's GPU. The node's speed is stated for layers that fit on it, and the CPU computes the others.
 *
 * @param bytes of layers that fit
 * @param speedup how many times as long the CPU takes
 */
public record Offloading(long bytes, double speedup) {
    public static final Offloading NONE = new Offloading(0, 1);

    public static Offloading of(List<Result.ComputeDevice> devices) {
        return devices.stream()
                .filter(device -> device.layerBytes() > 0)
                .map(device -> new Offloading(device.layerBytes(), device.speedupPercent() / 100.0))
                .findFirst()
                .orElse(NONE);
    }

    /**
     * Of a node's layers, those that lie on its GPU. Only ggml's devices state how much fits. One of OpenCL or CUDA is in use if the node's
     * kernels have its name.
     *
     * @param takenBytes by the layers of other models
     */
    public static long bytesOnGpu(
            List<Result.ComputeDevice> devices, String kernels, long takenBytes, long layerBytes) {
        Offloading gpu = devices.stream()
                .filter(device -> device.layerBytes() == 0 && kernels.startsWith(device.id() + " "))
                .map(device -> new Offloading(device.memoryBytes(), 1))
                .findFirst()
                .orElseGet(() -> of(devices));
        return Math.min(layerBytes, gpu.less(takenBytes).bytes);
    }

    /** @param takenBytes by other layers */
    public Offloading less(long takenBytes) {
        return new Offloading(Math.max(0, bytes - takenBytes), speedup);
    }

    /** How many times as long layers of this size take as they would if all of them fitted. */
    public double slowdown(long layerBytes) {
        return layerBytes <= bytes ? 1 : 1 + (speedup - 1) * (layerBytes - bytes) / layerBytes;
    }

    /** The time of these layers, from what it would be if they all fitted. */
    public long nanos(long fittingNanos, long layerBytes) {
        return speedup == 1 ? fittingNanos : Math.round(fittingNanos * slowdown(layerBytes));
    }
}
