package shoal.bridge.kernel.host;

import shoal.bridge.kernel.Slot;

/** The buffers of a program's slots. */
record HostSlots(HostBuffer[] buffers) {
    HostBuffer buffer(Slot slot) {
        return buffers[slot.index()];
    }

    float[] read(Slot slot) {
        return buffer(slot).values();
    }

    float[] change(Slot slot) {
        return buffer(slot).change();
    }

    float[] overwrite(Slot slot, int rows) {
        return buffer(slot).overwrite(rows);
    }
}
