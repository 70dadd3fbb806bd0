package shoal.bridge.kernel.device;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.MatrixDevice;
import shoal.bridge.kernel.StageLostException;
import shoal.codec.gguf.GgmlType;

/** Single matrices on a device. Each product copies its input there and its result back, and all of them share those buffers. */
final class DeviceMatrices implements MatrixDevice {
    /** This share of the device's memory stays free for activations, and for the node's own stages to grow. */
    private static final int FREE_SHARE = 8;

    private final Device device;
    private final ProductChoice products;
    private final DeviceBuffer nothing;
    private final GrowingBuffer output;
    private final Map<Integer, DeviceSlot> inputsByWidth = new HashMap<>();
    private final List<DeviceResource> owned = new ArrayList<>();
    private float[] results = new float[0];

    DeviceMatrices(Device device, ProductChoice products) {
        this.device = device;
        this.products = products;
        nothing = owned(device.allocate(Float.BYTES));
        output = owned(new GrowingBuffer(device));
    }

    private <T extends DeviceResource> T owned(T resource) {
        owned.add(resource);
        return resource;
    }

    @Override
    public @Nullable Matrix upload(GgmlType type, int rows, int columns, MemorySegment bytes) {
        synchronized (device) {
            long room = device.freeBytes() - device.info().memoryBytes() / FREE_SHARE;
            if (bytes.byteSize() > Math.min(room, device.info().largestBufferBytes())) {
                return null;
            }
            var weights = new DeviceWeights(type, rows, columns, bytes);
            DeviceBuffer buffer = owned(device.allocate(bytes.byteSize()));
            device.upload(new LinkedHashMap<>(Map.of(buffer, bytes)));
            products.check(new ProductChoice.Uploaded(weights, buffer, nothing));
            return (used, in, tokens, out, stride, column) -> {
                synchronized (device) {
                    multiply(weights, buffer, used, in, tokens);
                    for (int t = 0; t < tokens; t++) {
                        System.arraycopy(results, t * used, out, t * stride + column, used);
                    }
                }
            };
        }
    }

    private void multiply(DeviceWeights weights, DeviceBuffer matrix, int rows, float[] values, int tokens) {
        if (results.length < tokens * rows) {
            results = new float[tokens * rows];
        }
        try {
            DeviceSlot in =
                    inputsByWidth.computeIfAbsent(weights.columns(), width -> owned(new DeviceSlot(device, width)));
            device.write(in.overwrite(tokens), 0, first(values, tokens * weights.columns()));
            DeviceBuffer out = output.reserve((long) Float.BYTES * tokens * rows);
            ProductKernels kernels = products.of(weights.type());
            products.roundFor(kernels, weights, in, tokens);
            products.launch(kernels, weights, rows, matrix, in, nothing, 0, out, tokens, nothing);
            device.read(out, 0, first(results, tokens * rows));
        } catch (DeviceException failure) {
            throw failure.lost()
                    ? new StageLostException(device.info().id() + " is lost: " + failure.getMessage(), failure)
                    : failure;
        }
    }

    private static MemorySegment first(float[] values, int count) {
        return MemorySegment.ofArray(values).asSlice(0, (long) Float.BYTES * count);
    }

    @Override
    public void close() {
        synchronized (device) {
            owned.reversed().forEach(DeviceResource::close);
            owned.clear();
        }
    }
}
