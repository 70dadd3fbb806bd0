package shoal.verticles.models;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.ModelName;
import shoal.codec.models.DiskReport;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.Local;
import shoal.verticles.hub.ResolveListener;
import shoal.verticles.power.SleepLock;
import shoal.verticles.web.Retries;

/** One pull's life and progress. It runs on a thread of its own, and any other may look at it. */
final class Pull implements ResolveListener {
    /** Ollama's word for the first step. */
    static final String BEGINNING = "pulling manifest";

    private static final Logger LOG = LoggerFactory.getLogger(Pull.class);

    private static final long BUSY_NANOS = 500_000_000;

    private final Host host;
    private final Notes<Note> notes;
    private final CompletableFuture<Boolean> end = new CompletableFuture<>();

    private volatile Note note;
    private volatile DiskReport.Pull report;
    private volatile long promisedBytes;
    private volatile long busyNanos = System.nanoTime();
    private volatile boolean stopped;
    private volatile boolean hasListed;
    /** Whether its server is known to be the right one. Until then a failure is told at once, since the name may be wrong. */
    private volatile boolean isUnderWay;

    /** @param written the files to delete if it is abandoned */
    record Note(PullName name, long stamp, List<String> written) {}

    /** @param isLeftOver whether the last process has left it, so that no client waits for a refusal */
    Pull(Host host, Notes<Note> notes, Note note, boolean isLeftOver) {
        isUnderWay = isLeftOver && !note.written.isEmpty();
        this.host = host;
        this.notes = notes;
        this.note = note;
        report = new DiskReport.Pull(note.name.shown(), note.stamp, BEGINNING, 0, 0, false);
    }

    void run(ModelGossip gossip, Acquisition acquisition) {
        boolean isResumed = ModelDisk.bytes(written()) > 0;
        try (var _ = SleepLock.take()) {
            save();
            if (isFirst(gossip)) {
                step("looking up " + report.name(), 0, 0);
                host.book().models().put(acquisition.run());
                hasListed = true;
            } else {
                host.disk().discard(written());
                forget();
            }
        } catch (IOException | RuntimeException | Error failure) { // Its report must not stay at pulling.
            if (!stopped && !report.isOver(host.list())) {
                LOG.info("{} was not pulled: {}", report.name(), Host.reason(failure));
                report = new DiskReport.Pull(
                        report.name(), note.stamp, Host.reason(failure), report.completed(), report.total(), true);
                // One that was refused has at most a checkpoint's small files, and is not tried again at the next
                // start.
                if (!isResumed && promisedBytes == 0 || ModelDisk.bytes(written()) == 0) {
                    forget();
                }
            }
        } finally {
            promisedBytes = 0;
            end.complete(true);
        }
    }

    /** Two members may have begun at the same moment. One that has got further goes first, and else the older. */
    private boolean isFirst(ModelGossip gossip) {
        return gossip.survey().pullsOf(report.name()).stream()
                .filter(each -> each.machine().isOn() && !each.pull().failed())
                .min(Comparator.comparing(each -> each.pull().status().equals(BEGINNING)))
                .filter(first ->
                        first.machine().member().id().equals(host.book().machine()))
                .isPresent();
    }

    /** @throws CancellationException if the machine stops, or the list has overtaken this pull */
    void step(String status, long completed, long total) {
        if (stopped || report.isOver(host.list())) {
            throw new CancellationException();
        }
        report = new DiskReport.Pull(report.name(), note.stamp, status, completed, Math.max(0, total), false);
    }

    @Override
    public void note(String line) {
        step(line, 0, 0);
    }

    @Override
    public void progress(String file, long done, long total) {
        isUnderWay = true;
        step("pulling " + file, done, total);
    }

    @Override
    public void hashing(String file, long done, long total) {
        compute("hashing " + file, done, total);
    }

    @Override
    public void converting(String file, long done, long total) {
        compute("converting to " + file, done, total);
    }

    /** A machine looks at its user's other programs only while it is busy. */
    private void compute(String status, long completed, long total) {
        long now = System.nanoTime();
        if (now - busyNanos >= BUSY_NANOS) {
            busyNanos = now;
            host.bus().tell(Addresses.BUSY, new Local.Busy());
        }
        step(status, completed, total);
    }

    @Override
    public Duration patience() {
        return isUnderWay ? Retries.PATIENCE : Duration.ZERO;
    }

    /** A step with completed bytes and no total is a pause in the step before it. */
    @Override
    public void waits(String line) {
        step(line, report.completed() == report.total() ? 0 : report.completed(), 0);
    }

    @Override
    public void writes(Path file) {
        note = new Note(
                note.name,
                note.stamp,
                Stream.concat(note.written.stream(), Stream.of(file.toString()))
                        .distinct()
                        .toList());
        save();
    }

    private void save() {
        notes.replace(this::isOwn, note);
    }

    void forget() {
        notes.replace(this::isOwn, null);
    }

    private boolean isOwn(Note other) {
        return ModelName.areSame(other.name.shown(), note.name.shown());
    }

    /** Keeps other pulls from counting on the same room. */
    void promise(long bytes) {
        promisedBytes = bytes;
        isUnderWay |= bytes > 0;
    }

    long promisedBytes() {
        return promisedBytes;
    }

    Note note() {
        return note;
    }

    List<Path> written() {
        return note.written.stream().map(Path::of).toList();
    }

    DiskReport.Pull report() {
        return report;
    }

    boolean hasListed() {
        return hasListed;
    }

    boolean isRunning() {
        return !end.isDone();
    }

    void awaitEnd() {
        end.join();
    }

    void stop() {
        stopped = true;
    }
}
