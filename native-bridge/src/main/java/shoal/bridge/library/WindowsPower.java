package shoal.bridge.library;

import java.io.Closeable;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.concurrent.CompletableFuture;

/** Windows' power state, by kernel32. Call it only there. */
public final class WindowsPower {
    private static final int ES_SYSTEM_REQUIRED = 0x1;
    private static final int ES_CONTINUOUS = 0x80000000;
    private static final int SYSTEM_POWER_STATUS_BYTES = 12;

    private static final int PROCESS_POWER_THROTTLING = 4;
    private static final int EXECUTION_SPEED = 0x1;

    private WindowsPower() {}

    /** Windows would move a process without a window in front to efficiency cores, at a low clock rate. Returns whether it agrees not to. */
    public static boolean declineThrottling() {
        try (Arena arena = Arena.ofConfined()) {
            // The structure's version, what the process decides itself, and which of that is throttled.
            MemorySegment state = arena.allocateFrom(ValueLayout.JAVA_INT, 1, EXECUTION_SPEED, 0);
            return Windows.kernel32(
                            "SetProcessInformation", Windows.currentProcess(), PROCESS_POWER_THROTTLING, state, (int)
                                    state.byteSize())
                    != 0;
        } catch (IOException absent) {
            return false;
        }
    }

    public static boolean isOnBattery() throws IOException {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment status = arena.allocate(SYSTEM_POWER_STATUS_BYTES, Integer.BYTES);
            // The first byte is ACLineStatus: 0 offline, 1 online, 255 unknown.
            return Windows.kernel32("GetSystemPowerStatus", status) != 0 && status.get(ValueLayout.JAVA_BYTE, 0) == 0;
        }
    }

    /** The wish belongs to a thread and ends with it, so it gets one of its own. */
    public static Closeable stayAwake() {
        var released = new CompletableFuture<Boolean>();
        Thread.ofPlatform().daemon().name("awake").start(() -> {
            try {
                Windows.kernel32("SetThreadExecutionState", ES_CONTINUOUS | ES_SYSTEM_REQUIRED);
                released.join();
            } catch (IOException absent) {
                released.complete(false);
            }
        });
        return () -> released.complete(true);
    }
}
