package shoal.bridge.kernel.device;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Slot;

/** Collects a kernel's arguments in the order of its parameters, and launches it. */
final class Launch {
    private static final int WIDE_LANES = 64;
    private static final int PLAIN_ITEMS = 128;

    private final List<Argument> arguments = new ArrayList<>();
    private final Device device;
    private final StageResources room;
    private final KernelUnit unit;
    private final String kernel;

    Launch(Device device, StageResources room, KernelUnit unit, String kernel) {
        this.device = device;
        this.room = room;
        this.unit = unit;
        this.kernel = kernel;
    }

    Launch buffers(DeviceBuffer... buffers) {
        for (DeviceBuffer buffer : buffers) {
            arguments.add(new Argument.Memory(buffer));
        }
        return this;
    }

    /** The kernel must not read an absent slot. */
    Launch read(@Nullable Slot slot) {
        return buffers(slot == null ? room.nothing() : room.slot(slot).values());
    }

    Launch change(Slot slot) {
        return buffers(room.slot(slot).change());
    }

    Launch write(Slot slot, int rows) {
        return buffers(room.slot(slot).overwrite(rows));
    }

    /** Adds a vector and its length, which is 0 for an absent one. */
    Launch vector(float @Nullable [] values) {
        return buffers(room.vector(values)).ints(values == null ? 0 : values.length);
    }

    /** Adds the words of the {@link BatchDescription}. */
    Launch batch() {
        return buffers(room.description().buffer());
    }

    Launch ints(int... values) {
        for (int value : values) {
            arguments.add(new Argument.Whole(value));
        }
        return this;
    }

    Launch flag(boolean value) {
        return ints(value ? 1 : 0);
    }

    Launch real(float value) {
        arguments.add(new Argument.Real(value));
        return this;
    }

    /** Launches so many work-items; the count is the kernel's last parameter. */
    void each(int count) {
        ints(count).grid(Math.ceilDiv(count, PLAIN_ITEMS), 1, PLAIN_ITEMS, 1);
    }

    /** Launches groups of WIDE_LANES work-items. */
    void groups(int groups0, int groups1) {
        grid(groups0, groups1, WIDE_LANES, 1);
    }

    void grid(int groups0, int groups1, int items0, int items1) {
        device.launch(
                device.function(unit, kernel), groups0, groups1, items0, items1, arguments.toArray(Argument[]::new));
    }
}
