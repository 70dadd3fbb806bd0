package shoal.testkit.lab;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.locks.LockSupport;

/** Carries frames between two TAP devices with delay, jitter and loss. Many kernels of containers lack netem, which would do the same. */
final class NoisyCable {
    private static final int MAX_FRAME_BYTES = 2048;

    private final int one;
    private final int other;
    private final List<Thread> carriers;
    private volatile Conditions conditions = Conditions.PERFECT;

    /** Makes the two devices in the calling thread's namespace. */
    NoisyCable(String oneDevice, String otherDevice) throws IOException {
        one = Libc.openTap(oneDevice);
        other = Libc.openTap(otherDevice);
        carriers = List.of(
                Thread.ofPlatform()
                        .daemon()
                        .name(oneDevice)
                        .start(() -> carry(one, other, new Lane(oneDevice.hashCode()))),
                Thread.ofPlatform()
                        .daemon()
                        .name(otherDevice)
                        .start(() -> carry(other, one, new Lane(otherDevice.hashCode()))));
    }

    /** For the scripts of verticles/browser/test: DEVICE DEVICE MILLISECONDS delays each way until the process is killed. */
    static void main(String[] words) throws IOException, InterruptedException {
        var cable = new NoisyCable(words[0], words[1]);
        cable.become(Conditions.of(0, Long.parseLong(words[2])));
        IO.println("plugged in");
        cable.close();
    }

    void become(Conditions next) {
        conditions = next;
    }

    private void carry(int from, int to, Lane lane) {
        try (Arena arena = Arena.ofShared();
                var inOrder = Executors.newSingleThreadExecutor()) {
            MemorySegment input = arena.allocate(MAX_FRAME_BYTES);
            MemorySegment output = arena.allocate(MAX_FRAME_BYTES);
            for (int size = Libc.read(from, input); size > 0; size = Libc.read(from, input)) {
                var frame = MemorySegment.ofArray(input.asSlice(0, size).toArray(ValueLayout.JAVA_BYTE));
                lane.arrival(conditions, size, System.nanoTime())
                        .ifPresent(due -> inOrder.execute(() -> {
                            while (due - System.nanoTime() > 0) {
                                LockSupport.parkNanos(due - System.nanoTime());
                            }
                            Libc.write(to, output.asSlice(0, frame.byteSize()).copyFrom(frame));
                        }));
            }
        }
    }

    /** Call it once both devices are deleted, which ends the reads. */
    void close() throws InterruptedException {
        for (Thread carrier : carriers) {
            carrier.join();
        }
        Libc.close(one);
        Libc.close(other);
    }
}
