package shoal.core.swarm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameDecoder;
import shoal.codec.wire.KvCacheFrame;
import shoal.codec.wire.StreamKind;
import shoal.core.swarm.PacedFrames.Effect;
import shoal.core.swarm.PacedFrames.Input;
import shoal.testkit.sim.SimMachine;
import shoal.testkit.sim.Simulation;

/** Pages of a large model's KV cache, on a line that is a queue and drains at a fixed rate. */
class PacedFramesTest {
    private static final long MILLI = 1_000_000;
    private static final int PAGE_BYTES = 3_600_000;

    private final Simulation world = Simulation.of(1);
    private final SimMachine<Input, Effect> sender =
            world.drive(new PacedFrames(world.nowNanos()), new Input.Tick(), this::carryOut);
    private final FrameDecoder receiver = new FrameDecoder(StreamKind.STAGE);
    private final List<Frame> received = new ArrayList<>();
    private double bytesPerNano;
    private long roundTripNanos;
    private long lineFreeNanos;
    private long longestQueueNanos;
    private boolean hasArrived;

    private void carryOut(Effect effect) {
        switch (effect) {
            case Effect.Send(KvCacheFrame.CopySlice(ByteBuffer bytes)) -> {
                lineFreeNanos = Math.max(lineFreeNanos, world.nowNanos()) + (long) (bytes.remaining() / bytesPerNano);
                longestQueueNanos = Math.max(longestQueueNanos, lineFreeNanos - world.nowNanos());
                world.at(lineFreeNanos + roundTripNanos, () -> {
                    receiver.feed(bytes, received::add);
                    sender.feed(new Input.Taken());
                });
            }
            case Effect.Arrived() -> hasArrived = true;
        }
    }

    @ParameterizedTest
    @CsvSource({"40,1", "100,1", "100,20", "300,5", "1000,1"})
    void pagesArriveWholeAndAPingGainsAtMostTenMilliseconds(int megabits, int roundTripMillis) {
        bytesPerNano = megabits * 1e6 / 8e9;
        roundTripNanos = roundTripMillis * MILLI;
        var page = new byte[PAGE_BYTES];
        var release = new BatchFrame.Release(5, 1, List.of(7L));
        long tookNanos = 0;
        for (int number = 0; number < 6; number++) {
            new Random(number).nextBytes(page);
            var pages = new KvCacheFrame.KeyValues(
                    5, Hash256.sha256(page), new LayerRange(0, 13), 7, 16 * number, 16, "o", ByteBuffer.wrap(page));
            long begun = world.nowNanos();
            hasArrived = false;
            received.clear();
            sender.feed(new Input.Queue(pages));
            sender.feed(new Input.Queue(release));
            world.runUntil(() -> hasArrived, Duration.ofMinutes(1));
            tookNanos = world.nowNanos() - begun;
            assertEquals(List.of(pages, release), received);
            world.runFor(Duration.ofSeconds(1));
        }
        assertTrue(longestQueueNanos <= 10 * MILLI, longestQueueNanos + " ns");
        assertTrue(tookNanos < 1.25 * PAGE_BYTES / bytesPerNano, tookNanos + " ns for the last page");
    }
}
