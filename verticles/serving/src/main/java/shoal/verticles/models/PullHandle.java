package shoal.verticles.models;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import shoal.codec.base.ModelName;
import shoal.core.models.Pulls;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.hub.ResolveListener;
import shoal.verticles.progress.Progress;
import shoal.verticles.web.RetryPolicy;

/** The handle of one run of {@link Pulls}, by which its work reports steps and notes files. Any thread may call it. */
final class PullHandle implements ResolveListener {
    private static final long BUSY_NANOS = 500_000_000;

    private final long number;
    private final ModelsContext host;
    private final PersistentJsonList<Note> notes;
    private final Consumer<Pulls.Input> pulls;
    private final CompletableFuture<String> end = new CompletableFuture<>();
    private final Set<String> warned = ConcurrentHashMap.newKeySet();
    private final Queue<String> untold = new ConcurrentLinkedQueue<>();
    private final Set<Object> followers = ConcurrentHashMap.newKeySet();
    private volatile Note note;
    private volatile Predicate<Path> uses = _ -> true;
    private volatile long unfinishedBytes;
    private volatile long busyNanos = System.nanoTime();
    private volatile boolean cancelled;
    private volatile boolean isDeserted;

    /** Whether its server is known to be the right one. Until then a failure is told at once, since the name may be wrong. */
    private volatile boolean isUnderWay;

    /** @param written the files to delete if it is abandoned */
    record Note(PullTarget name, long stamp, List<String> written) {
        boolean isOf(PullTarget other) {
            return ModelName.areSame(name.shown(), other.shown());
        }
    }

    /** @param isLeftOver whether the last process has left it, so that no client waits for a refusal */
    PullHandle(
            long number,
            ModelsContext host,
            PersistentJsonList<Note> notes,
            Note note,
            boolean isLeftOver,
            Consumer<Pulls.Input> pulls) {
        this.number = number;
        this.host = host;
        this.notes = notes;
        this.note = note;
        this.pulls = pulls;
        isDeserted = isLeftOver;
        isUnderWay = isLeftOver && !note.written.isEmpty();
    }

    /** Does a part of the work on a thread of its own, and tells the outcome. Not even an {@link Error} leaves the pull running. */
    void attempt(Callable<Pulls.Input> work) {
        ModelsContext.startThread("pull", () -> {
            Pulls.Input outcome;
            try {
                outcome = work.call();
            } catch (Exception | Error failure) {
                outcome = new Pulls.Input.Ended(number, ModelsContext.reason(failure), hasFiles());
            }
            pulls.accept(outcome);
        });
    }

    /** @throws CancellationException if the machine stops, or the list has overtaken this pull */
    void step(String status, long completed, long total) {
        unfinishedBytes = completed == total ? 0 : completed;
        pulls.accept(new Pulls.Input.Stepped(number, status, completed, total));
        if (cancelled) {
            throw new CancellationException();
        }
    }

    /** Until its source is known, a pull may use any file that is here. */
    boolean mayUse(Path file) {
        return uses.test(file);
    }

    void usesOnly(Predicate<Path> files) {
        uses = files;
    }

    void followedBy(Object client, boolean listens) {
        boolean _ = listens ? followers.add(client) : followers.remove(client);
        isDeserted = followers.isEmpty();
    }

    /** Whether no client would hear of its failure. */
    boolean isDeserted() {
        return isDeserted;
    }

    /** Steps are only sampled, and the client must not miss this line. */
    void warn(String line) {
        if (warned.add(line)) {
            untold.add(line);
        }
    }

    void tellWarnings(Consumer<String> client) {
        while (untold.poll() instanceof String line) {
            client.accept(line);
        }
    }

    @Override
    public void note(String line) {
        step(line, 0, 0);
    }

    @Override
    public void progress(Progress now) {
        isUnderWay = true;
        step("pulling " + now.what(), now.done(), now.total());
    }

    @Override
    public void hashing(Progress now) {
        compute("hashing " + now.what(), now.done(), now.total());
    }

    @Override
    public void converting(Progress now) {
        compute("converting to " + now.what(), now.done(), now.total());
    }

    /** A machine looks at its user's other programs only while it is busy. */
    private void compute(String status, long completed, long total) {
        long now = System.nanoTime();
        if (now - busyNanos >= BUSY_NANOS) {
            busyNanos = now;
            host.bus().tell(BusAddresses.BUSY, new LifecycleMessage.Busy());
        }
        step(status, completed, total);
    }

    @Override
    public Duration patience() {
        return isUnderWay ? RetryPolicy.PATIENCE : Duration.ZERO;
    }

    /** A step with completed bytes and no total is a pause in the step before it. */
    @Override
    public void waits(String line) {
        step(line, unfinishedBytes, 0);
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

    void save() {
        notes.replace(other -> other.isOf(note.name), note);
    }

    void forget() {
        notes.replace(note::equals, null);
    }

    /** Keeps other pulls from counting on the same room. */
    void promise(long bytes) {
        pulls.accept(new Pulls.Input.Promised(number, bytes));
        isUnderWay |= bytes > 0;
    }

    ModelsContext host() {
        return host;
    }

    long number() {
        return number;
    }

    Note note() {
        return note;
    }

    List<Path> written() {
        return note.written.stream().map(Path::of).toList();
    }

    boolean hasFiles() {
        return LocalModelFiles.bytes(written()) > 0;
    }

    /** Completes with why it has failed, or with an empty text. */
    CompletableFuture<String> end() {
        return end;
    }

    void cancel() {
        cancelled = true;
    }

    /** Its thread notices that only with the server's next bytes, or when the download's timeout is up. */
    boolean isCancelled() {
        return cancelled;
    }
}
