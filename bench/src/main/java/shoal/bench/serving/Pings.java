package shoal.bench.serving;

import java.io.IOException;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import shoal.bench.report.Spread;
import shoal.verticles.testbed.Testbed;

/** Pings the desk from the laptop five times a second. The desk's kernel answers, and the answer waits in the queues that its uploads fill. */
final class Pings implements AutoCloseable {
    private static final long PAUSE_MILLIS = 200;
    private static final int IDLE_PINGS = 5;

    /** A lost ping counts as this long. */
    private static final int TIMEOUT_MILLIS = 1000;

    private final FutureTask<List<Double>> pinging;
    private volatile boolean ended;

    /** Pings from now on, and keeps those pings before which files were travelling. */
    Pings(Testbed house) {
        pinging = new FutureTask<>(() -> {
            var millis = new ArrayList<Double>();
            for (long before = HomeEvening.fetchedBytes(house); !ended; ) {
                TimeUnit.MILLISECONDS.sleep(PAUSE_MILLIS);
                long now = HomeEvening.fetchedBytes(house);
                if (now - before > HomeEvening.RESTING_BYTES_PER_SECOND * PAUSE_MILLIS / 1000) {
                    millis.add(once(house));
                }
                before = now;
            }
            return millis;
        });
        Thread.ofPlatform().daemon().name("pings").start(pinging);
    }

    /** The median in milliseconds, while no machine runs. */
    static double idleMillis(Testbed house) throws IOException, InterruptedException {
        var millis = new ArrayList<Double>();
        while (millis.size() < IDLE_PINGS) {
            millis.add(once(house));
        }
        return Spread.of(millis).median();
    }

    private static double once(Testbed house) throws IOException, InterruptedException {
        InetAddress desk = InetAddress.ofLiteral(house.network().address("desk"));
        return house.on("laptop").call(() -> {
            long begun = System.nanoTime();
            return desk.isReachable(TIMEOUT_MILLIS) ? (System.nanoTime() - begun) / 1e6 : TIMEOUT_MILLIS;
        });
    }

    /** Stops, and returns the round trips in milliseconds, shortest first. */
    List<Double> end() throws IOException, InterruptedException {
        close();
        try {
            return pinging.get().stream().sorted().toList();
        } catch (ExecutionException failed) {
            throw new IOException("no ping was sent: " + failed.getMessage(), failed);
        }
    }

    @Override
    public void close() {
        ended = true;
    }
}
