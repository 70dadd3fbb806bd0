package shoal.bridge.kernel.device;

import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ActivationScale;
import shoal.codec.gguf.GgmlType;

/**
 * Activations on the device: rows of width F32 values, and on demand the same rows rounded to 8 bits, or to F16 or
 * BF16. The buffer only grows.
 */
final class DeviceSlot implements DeviceResource {
    private static final int PART = 32;

    private final int width;
    private final GrowingBuffer values;
    private final GrowingBuffer levels;
    private final GrowingBuffer scales;
    private final GrowingBuffer sums;
    private final GrowingBuffer halves;
    private final GrowingBuffer halfScales;
    private int quantisedRows;
    private ActivationScale scale = ActivationScale.EXACT;
    private int halvedRows;
    private @Nullable GgmlType halvedTo;

    DeviceSlot(Device device, int width) {
        this.width = width;
        values = new GrowingBuffer(device);
        levels = new GrowingBuffer(device);
        scales = new GrowingBuffer(device);
        sums = new GrowingBuffer(device);
        halves = new GrowingBuffer(device);
        halfScales = new GrowingBuffer(device);
    }

    int width() {
        return width;
    }

    /** Makes room for this many rows, discarding their values and their rounded form. */
    DeviceBuffer overwrite(int rows) {
        forgetRounded();
        return values.reserve((long) rows * width * Float.BYTES);
    }

    /** The rows, to be changed in place. */
    DeviceBuffer change() {
        forgetRounded();
        return values.buffer();
    }

    private void forgetRounded() {
        quantisedRows = 0;
        halvedRows = 0;
    }

    DeviceBuffer values() {
        return values.buffer();
    }

    /** Whether the rounded form of the first rows has to be made; makes room for it then, and counts it as made. One of them is kept. */
    boolean wantsQuantising(ActivationScale wanted, int rows) {
        if (wanted == scale && rows <= quantisedRows) {
            return false;
        }
        long size = (long) rows * width;
        levels.reserve(size);
        scales.reserve(size / PART * Float.BYTES);
        sums.reserve(size / PART * 2 * Integer.BYTES);
        quantisedRows = rows;
        scale = wanted;
        return true;
    }

    /** As {@link #wantsQuantising}, of the form in F16 or BF16; one of the two is kept. */
    boolean wantsHalves(GgmlType type, int rows) {
        if (type == halvedTo && rows <= halvedRows) {
            return false;
        }
        halves.reserve((long) rows * width * Short.BYTES);
        halfScales.reserve((long) rows * Float.BYTES);
        halvedRows = rows;
        halvedTo = type;
        return true;
    }

    /** Laid out as {@link #values}, in the type that was wanted last. */
    DeviceBuffer halves() {
        return halves.buffer();
    }

    /** For each row, the power of two by which {@link #halves} were divided to fit their type. */
    DeviceBuffer halfScales() {
        return halfScales.buffer();
    }

    /** As {@link #overwrite}, by a kernel that makes the rounded form too. */
    DeviceBuffer overwriteRounded(ActivationScale scale, int rows) {
        DeviceBuffer to = overwrite(rows);
        wantsQuantising(scale, rows);
        return to;
    }

    /** As {@link #change}, of so many rows, by a kernel that makes the rounded form too. */
    DeviceBuffer changeRounded(ActivationScale scale, int rows) {
        DeviceBuffer to = change();
        wantsQuantising(scale, rows);
        return to;
    }

    /** Signed bytes, laid out as {@link #values}. */
    DeviceBuffer levels() {
        return levels.buffer();
    }

    /** One per 32 values. */
    DeviceBuffer scales() {
        return scales.buffer();
    }

    /** Two per 32 values: the sums of each half's levels. */
    DeviceBuffer sums() {
        return sums.buffer();
    }

    @Override
    public void close() {
        values.close();
        levels.close();
        scales.close();
        sums.close();
        halves.close();
        halfScales.close();
    }
}
