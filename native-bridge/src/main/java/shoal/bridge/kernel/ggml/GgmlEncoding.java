package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.EncoderDevice;
import shoal.bridge.kernel.EncoderRows;
import shoal.bridge.kernel.device.DeviceException;
import shoal.codec.gguf.GgmlType;

/** Keeps a picture's rows on the device from one layer to the next. */
final class GgmlEncoding implements EncoderDevice.Encoding {
    /** @param cos (head size, 1, rows), and so {@code sin} */
    record Angles(Tensor cos, Tensor sin, int distance) {}

    private record Held(
            Backend device,
            Backend host,
            Tensors tensors,
            long buffer,
            Tensor stream,
            @Nullable Angles angles) {}

    private final GgmlKernels kernels;
    private final Workspaces workspaces = new Workspaces();
    private final Held held;

    GgmlEncoding(GgmlKernels kernels, float[] stream, int width, EncoderDevice.@Nullable Rotation rotation) {
        this.kernels = kernels;
        held = kernels.call((device, host) -> upload(device, host, stream, width, rotation));
    }

    private static Held upload(
            Backend device, Backend host, float[] values, int width, EncoderDevice.@Nullable Rotation rotation) {
        int rows = values.length / width;
        var tensors = new Tensors(device.ggml, 3);
        Tensor stream = tensors.create(GgmlType.F32, width, rows);
        Angles angles = rotation == null
                ? null
                : new Angles(
                        tensors.create(GgmlType.F32, rotation.headSize(), 1, rows),
                        tensors.create(GgmlType.F32, rotation.headSize(), 1, rows),
                        rotation.distance());
        long buffer;
        try {
            buffer = device.allocate(tensors);
        } catch (DeviceException full) {
            tensors.close();
            throw full;
        }
        Transfers.copy(device.ggml, stream, 0, MemorySegment.ofArray(values), true);
        if (rotation != null && angles != null) {
            Transfers.copy(device.ggml, angles.cos(), 0, MemorySegment.ofArray(rotation.cos()), true);
            Transfers.copy(device.ggml, angles.sin(), 0, MemorySegment.ofArray(rotation.sin()), true);
        }
        return new Held(device, host, tensors, buffer, stream, angles);
    }

    @Override
    public void compute(Function<EncoderDevice.Layer, EncoderRows> lowering) {
        kernels.call((device, host) -> {
            if (device != held.device() || device == host) {
                throw new DeviceException("the device has failed");
            }
            try (var layer = new EncoderLowering(device, host, held.stream(), held.angles())) {
                layer.compute(lowering.apply(layer), workspaces);
            }
            return true;
        });
    }

    @Override
    public void close() {
        kernels.release(held.host(), () -> {
            workspaces.free();
            held.device().free(held.buffer());
            held.tensors().close();
        });
    }
}
