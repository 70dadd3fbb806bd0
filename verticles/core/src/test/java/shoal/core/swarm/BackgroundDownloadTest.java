package shoal.core.swarm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.DoubleSummaryStatistics;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.LongUnaryOperator;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.Urgency;
import shoal.core.swarm.Download.Effect;
import shoal.core.swarm.Download.Input;
import shoal.testkit.sim.SimMachine;
import shoal.testkit.sim.Simulation;
import shoal.testkit.sim.Stalls;

/** Downloads from one source, whose line is a queue that drains at a fixed rate. */
class BackgroundDownloadTest {
    private static final PeerKey SOURCE = new PeerKey(1);
    private static final long MILLI = 1_000_000;

    private final Simulation world = Simulation.of(1);
    private final Set<PeerKey> asked = new HashSet<>();
    private double bytesPerNano = 100e6 / 8e9;
    private long oneWayNanos = MILLI / 2;
    private long lineFreeNanos;
    private long diskFreeNanos;
    private long jitterNanos;

    /** When the source gets the processor for a request that arrives at this time. */
    private LongUnaryOperator senderRuns = nanos -> nanos;

    private final RandomGenerator noise = world.random("noise", 0);
    private final long[] lastArrivals = new long[2];

    /** When the last of some packets arrives that leave now, in one of the two directions. They keep their order. */
    private long arrival(int direction, long nanos, int packets) {
        for (int i = 0; i < packets; i++) {
            long again = noise.nextInt(2000) == 0 ? 2 * oneWayNanos : 0;
            lastArrivals[direction] = jitterNanos == 0
                    ? nanos + oneWayNanos
                    : Math.max(
                            lastArrivals[direction],
                            Stalls.passesAt(nanos) + oneWayNanos + again + noise.nextLong(-jitterNanos, jitterNanos));
        }
        return lastArrivals[direction];
    }

    private final class Downloader {
        final Download download;
        final SimMachine<Input, Effect> machine;
        long receivedBytes;

        Downloader(long size, int pieceBytes, Urgency own, Urgency... underWay) {
            var shape = new Pieces(size, pieceBytes);
            download = new Download(
                    shape,
                    Bitfield.all(shape.count()),
                    Bitfield.none(shape.count()),
                    Download.Settings.DEFAULT,
                    RateLimit.none(),
                    world.random("picks", 0));
            machine = world.drive(download, new Input.Tick(), this::carryOut);
            rank(own, underWay);
            machine.feed(new Input.PeerJoined(SOURCE, SourceClass.PEER, Bitfield.all(shape.count())));
        }

        Downloader(Urgency own, Urgency... underWay) {
            this(16L << 30, 1 << 18, own, underWay);
        }

        void rank(Urgency own, Urgency... underWay) {
            machine.feed(new Input.Ranked(new Precedence(own, Set.of(underWay)), Set.of(SOURCE)));
        }

        private void carryOut(Effect effect) {
            if (effect instanceof Effect.Request(PeerKey source, long first, int count)) {
                asked.add(source);
                world.at(senderRuns.applyAsLong(arrival(0, world.nowNanos(), 1)), () -> send(first, count));
            } else if (effect instanceof Effect.Verify(var peer, int piece)) {
                world.at(
                        Math.max(diskFreeNanos, world.nowNanos() + MILLI),
                        () -> machine.feed(new Input.PiecesVerified(List.of(new Download.Copy(peer, piece)))));
            }
        }

        private void send(long first, int count) {
            long bytes = (long) count * Pieces.BLOCK_SIZE;
            lineFreeNanos = Math.max(lineFreeNanos, world.nowNanos()) + (long) (bytes / bytesPerNano);
            world.at(arrival(1, lineFreeNanos, 12 * count), () -> {
                receivedBytes += bytes;
                machine.feed(new Input.BlocksArrived(SOURCE, first, count));
            });
        }

        /** The part of the line that it takes in the time to come. */
        double share(int seconds) {
            long before = receivedBytes;
            world.runFor(Duration.ofSeconds(seconds));
            return (receivedBytes - before) / (bytesPerNano * seconds * 1e9);
        }
    }

    /** Pings in the time to come wait 10 ms at most; on a line so slow that two blocks take longer, on average. */
    private void requireShortQueue(int seconds) {
        requireShortQueue(seconds, 10);
    }

    private void requireShortQueue(int seconds, int mostMillis) {
        var waits = new DoubleSummaryStatistics();
        for (int i = 0; i < seconds * 100; i++) {
            world.runFor(Duration.ofMillis(10));
            waits.accept(Math.max(0, lineFreeNanos - world.nowNanos()));
        }
        assertTrue(
                waits.getMax() <= Math.max(mostMillis * MILLI, 2 * Pieces.BLOCK_SIZE / bytesPerNano), waits::toString);
        assertTrue(waits.getAverage() <= 10 * MILLI, waits::toString);
    }

    @ParameterizedTest
    @CsvSource({
        "20,1,65536",
        "20,40,65536",
        "20,1,4194304",
        "50,10,65536",
        "100,1,65536",
        "100,40,262144",
        "300,5,65536",
        "1000,1,1048576"
    })
    void aSpareFillsTheLineAndAPingGainsAtMostTenMilliseconds(int megabits, int roundTripMillis, int pieceBytes) {
        bytesPerNano = megabits * 1e6 / 8e9;
        oneWayNanos = roundTripMillis * MILLI / 2;
        var spare = new Downloader(2L << 30, pieceBytes, Urgency.SPARE);
        requireShortQueue(10);
        double share = spare.share(6);
        assertTrue(share > 0.9, share + " of the line");
    }

    @ParameterizedTest
    @CsvSource({"60,6,5", "20,6,5", "300,3,2", "300,6,5", "100,12,10"})
    void jitterLossAndStallsAreNoQueueButAnotherTransferIs(int megabits, int delayMillis, int jitterMillis) {
        bytesPerNano = megabits * 1e6 / 8e9;
        oneWayNanos = delayMillis * MILLI;
        jitterNanos = jitterMillis * MILLI;
        var spare = new Downloader(Urgency.SPARE);
        double alone = spare.share(40);
        assertTrue(alone > 0.8, alone + " of the line");
        new Downloader(Urgency.NOW);
        double beside = spare.share(20);
        assertTrue(beside < 0.15, beside + " of the line beside another");
    }

    /** As under a container's quota, or beside four busy threads. */
    @ParameterizedTest
    @CsvSource({"100,20", "100,5", "20,4", "500,100"})
    void aSourceThatSeldomGetsTheProcessorIsNoFullLine(int periodMillis, int runsMillis) {
        bytesPerNano = 1000e6 / 8e9;
        oneWayNanos = MILLI / 5;
        long period = periodMillis * MILLI;
        senderRuns = nanos -> nanos % period < runsMillis * MILLI ? nanos : nanos - nanos % period + period;
        var spare = new Downloader(Urgency.SPARE);
        requireShortQueue(5);
        double share = spare.share(10);
        assertTrue(share > 0.8 * runsMillis / periodMillis, share + " of the line");
    }

    /** The source shares a fifth of a core with its own answers, so a request also waits for those. */
    @Test
    void aSourceThatAnswersOnAFifthOfACoreFillsItsTurns() {
        bytesPerNano = 1000e6 / 8e9;
        oneWayNanos = MILLI / 5;
        long period = 100 * MILLI;
        senderRuns = nanos -> {
            long turn = nanos + noise.nextLong(2 * MILLI, 12 * MILLI);
            return turn % period < period / 5 ? turn : turn - turn % period + period;
        };
        double share = new Downloader(Urgency.SPARE, Urgency.NOW).share(30);
        assertTrue(share > 0.1 * 0.2, share + " of the line");
    }

    @Test
    void severalDownloadsShareOneQueue() {
        for (int i = 0; i < 3; i++) {
            new Downloader(Urgency.SPARE);
            world.runFor(Duration.ofSeconds(2));
        }
        // Each takes the others' blocks for a little jitter.
        requireShortQueue(5, 15);
    }

    @Test
    void theQueueDoesNotCreepInHalfAnHour() {
        bytesPerNano = 20e6 / 8e9;
        new Downloader(Urgency.COPY);
        world.runFor(Duration.ofMinutes(30));
        requireShortQueue(5);
    }

    @Test
    void itYieldsToATransferThatNobodyToldItOf() {
        new Downloader(Urgency.SPARE);
        world.runFor(Duration.ofSeconds(2));
        double share = new Downloader(Urgency.NOW).share(10);
        assertTrue(share > 0.9, share + " of the line");
    }

    @ParameterizedTest
    @CsvSource({
        "SPARE,NOW,0.08,0.13",
        "COPY,SPARE,0.01,0.03",
        "SPEEDUP,COPY,0.01,0.03",
        "SPARE,SOON,0.01,0.03",
        "SPARE,COPY,0.9,1",
        "SOON,NOW,0.9,1"
    })
    void itTakesShortTurnsBehindMoreUrgentWork(Urgency own, Urgency other, double least, double most) {
        double share = new Downloader(own, other).share(20);
        assertTrue(share >= least && share <= most, share + " of the line");
    }

    @Test
    void aFailoverHurriesASpareThatHasWaitedForLong() {
        var spare = new Downloader(Urgency.SPARE, Urgency.SOON);
        world.runFor(Duration.ofSeconds(305));
        assertFalse(spare.download.isOver());
        spare.rank(Urgency.NOW, Urgency.SOON, Urgency.NOW);
        assertTrue(spare.share(2) > 0.9);
        assertEquals(0, spare.download.totals().duplicate());
    }

    @Test
    void aTorrentClientIsAskedOnlyForWhatNoPacedPeerHas() {
        var spare = new Downloader(Urgency.SPARE);
        spare.machine.feed(new Input.PeerJoined(new PeerKey(2), SourceClass.PEER, Bitfield.all(1 << 16)));
        requireShortQueue(5);
        assertEquals(Set.of(SOURCE), asked);
    }

    @Test
    void aSmallFileDoesNotWaitForATurn() {
        var small = new Downloader(Precedence.SMALL_BYTES, 1 << 16, Urgency.COPY, Urgency.NOW);
        world.runUntil(small.download::isOver, Duration.ofSeconds(1));
        assertTrue(small.download.missing().isEmpty());
    }

    @Test
    void aDiskThatStandsStillForMinutesIsNoSilentSource() {
        diskFreeNanos = 200_000 * MILLI;
        var slow = new Downloader(32L << 20, 1 << 16, Urgency.NOW);
        world.runUntil(slow.download::isOver, Duration.ofHours(1));
        assertTrue(slow.download.missing().isEmpty());
    }
}
