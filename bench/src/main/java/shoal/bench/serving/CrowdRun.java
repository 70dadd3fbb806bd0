package shoal.bench.serving;

import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import shoal.verticles.testbed.HttpCrowd;

/** Clients of one server that all begin at once. Each asks again as soon as it has its answer, and gives up at its first failure. */
final class CrowdRun implements AutoCloseable {
    private static final Duration LOOK = Duration.ofMillis(500);

    /** A server that answers nobody for so long, and mostly rests, has lost the other requests. */
    private static final Duration SILENCE = Duration.ofMinutes(2);

    /** A server that answers nobody for so many silences in a row has lost them too, however busy it is. */
    private static final int MOST_SILENCES = 15;

    /** @param slowestLookSeconds the longest wait for one of the pages that were asked for beside the crowd */
    record Result(double perSecond, double processorMillis, double slowestLookSeconds) {}

    private final DailyServer server;
    private final String model;
    private final CrowdWork work;
    private final HttpCrowd crowd;
    private final CountDownLatch present;
    private final AtomicInteger numbers;
    private final AtomicInteger answered = new AtomicInteger();
    private final Queue<HttpCrowd.Reply> failures = new ConcurrentLinkedQueue<>();
    private volatile boolean isOver;

    CrowdRun(DailyServer server, DailyServer.Launch launch, CrowdWork work, int clients, int firstNumber) {
        this.server = server;
        this.work = work;
        model = launch.model();
        numbers = new AtomicInteger(firstNumber);
        crowd = new HttpCrowd(URI.create("http://127.0.0.1:" + launch.port()));
        present = new CountDownLatch(clients);
        for (int client = 0; client < clients; client++) {
            ask();
        }
    }

    private void ask() {
        var _ = crowd.post(
                        work.path,
                        work.request(model, numbers.getAndIncrement()).toString())
                .thenAccept(reply -> {
                    boolean isAnswered = work.isAnswered(reply);
                    if (isAnswered) {
                        answered.incrementAndGet();
                    } else {
                        failures.add(reply);
                    }
                    if (isAnswered && !isOver) {
                        ask();
                    } else {
                        present.countDown();
                    }
                });
    }

    /** Counts the answers of one window, after half as long in which the server's batches fill. */
    Result measure(Duration window, List<String> pages) throws IOException, InterruptedException {
        double slowest = look(window.dividedBy(2), pages);
        Duration used = server.processorTime();
        long begun = System.nanoTime();
        int before = answered.get();
        slowest = Math.max(slowest, look(window, pages));
        int count = answered.get() - before;
        return new Result(
                count * 1e9 / (System.nanoTime() - begun),
                (double) server.processorTime().minus(used).toMillis() / Math.max(1, count),
                slowest);
    }

    private double look(Duration time, List<String> pages) throws IOException, InterruptedException {
        long slowestNanos = 0;
        for (long end = System.nanoTime() + time.toNanos(); System.nanoTime() - end < 0; Thread.sleep(LOOK)) {
            for (String page : pages) {
                long begun = System.nanoTime();
                server.get(page);
                slowestNanos = Math.max(slowestNanos, System.nanoTime() - begun);
            }
        }
        return slowestNanos / 1e9;
    }

    /** Waits for each client's last answer. */
    void drain() throws InterruptedException {
        isOver = true;
        int silences = 0;
        while (present.getCount() > 0) {
            long left = present.getCount();
            Duration used = server.processorTime();
            if (present.await(SILENCE.toSeconds(), TimeUnit.SECONDS) || present.getCount() < left) {
                silences = 0;
            } else if (++silences == MOST_SILENCES
                    || server.processorTime().minus(used).compareTo(SILENCE.dividedBy(2)) < 0) {
                failures.addAll(Collections.nCopies((int) left, new HttpCrowd.Reply(0, "", "no answer came")));
                return;
            }
        }
    }

    List<HttpCrowd.Reply> failures() {
        return List.copyOf(failures);
    }

    @Override
    public void close() {
        isOver = true;
        crowd.close();
    }
}
