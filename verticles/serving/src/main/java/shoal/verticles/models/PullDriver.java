package shoal.verticles.models;

import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import shoal.codec.base.ModelName;
import shoal.core.models.DiskReport;
import shoal.core.models.ModelList;
import shoal.core.models.Pulls;
import shoal.verticles.power.SleepLock;

/** Drives {@link Pulls}. Each pull is noted on disk until its model is listed or removed. It is thread-safe, and blocks. */
final class PullDriver {
    private static final Logger LOG = LoggerFactory.getLogger(PullDriver.class);

    private final ModelsContext host;
    private final DiskReportCollector disks;
    private final Set<String> origins;
    private final PersistentJsonList<PullHandle.Note> notes;
    private final Pulls pulls;
    private final Map<Long, PullHandle> all = new HashMap<>();
    private ModelList list = ModelList.EMPTY;
    private long runs;
    private boolean stopped;

    /** @param origins {@code api.pullOrigins} */
    PullDriver(ModelsContext host, DiskReportCollector disks, Set<String> origins) throws IOException {
        this.host = host;
        this.disks = disks;
        this.origins = origins;
        pulls = new Pulls(host.book().machine());
        notes = new PersistentJsonList<>(host.book().models().folder().resolve("pulls.json"), PullHandle.Note[].class);
    }

    /** Goes on with those that the last process left. No client follows them, so each sees to its layers itself. */
    synchronized void resume(LayerPrefetcher deliveries) {
        for (PullHandle.Note note : notes.all()) {
            run(note, true, host).end().thenAccept(failure -> {
                if (failure.isEmpty()) {
                    ModelsContext.startThread(
                            "model-delivery",
                            () -> deliveries.deliver(note.name().shown(), disks.survey(), _ -> {}));
                }
            });
        }
    }

    /** Returns the pull of that name that runs already, or else a new one, which takes over what a failed one wrote. */
    synchronized PullHandle begin(PullTarget name, ModelsContext asking) {
        review();
        return pulls.running(name.shown())
                .map(all::get)
                .orElseGet(() -> run(
                        new PullHandle.Note(
                                name,
                                host.book().models().stampFor(name.shown()),
                                notes.all().stream()
                                        .filter(note -> note.isOf(name))
                                        .flatMap(note -> note.written().stream())
                                        .toList()),
                        false,
                        asking));
    }

    private PullHandle run(PullHandle.Note note, boolean isLeftOver, ModelsContext asking) {
        var pull = new PullHandle(++runs, asking, notes, note, isLeftOver, this::feed);
        all.put(runs, pull);
        feed(new Pulls.Input.Begin(runs, note.name().shown(), note.stamp(), pull.hasFiles()));
        return pull;
    }

    /** Lets the pulls see the list as it is now. */
    synchronized void review() {
        list = host.list();
        handle(new Pulls.Input.Listed(list));
    }

    private synchronized void feed(Pulls.Input input) {
        if (!list.equals(host.list())) {
            review();
        }
        handle(input);
    }

    private void handle(Pulls.Input input) {
        if (!stopped) {
            var known = Map.copyOf(all);
            if (input instanceof Pulls.Input.Ended end
                    && known.get(end.run()) instanceof PullHandle pull
                    && pull.isDeserted()) {
                pulls.keepFailure(end.run());
            }
            List<Pulls.Effect> effects = List.copyOf(pulls.handle(input, System.nanoTime()));
            all.keySet().removeIf(run -> run < runs && pulls.report(run).isEmpty()); // The last may not have begun yet.
            effects.forEach(effect -> carryOut(effect, Objects.requireNonNull(known.get(effect.run()))));
        }
    }

    private void carryOut(Pulls.Effect effect, PullHandle pull) {
        switch (effect) {
            case Pulls.Effect.Ask(long run) ->
                pull.attempt(() -> {
                    pull.save();
                    return new Pulls.Input.Surveyed(run, disks.survey());
                });
            case Pulls.Effect.Acquire(long run) ->
                pull.attempt(() -> {
                    try (var _ = SleepLock.take(host.environment())) {
                        host.book()
                                .models()
                                .put(new PullTask(pull.host(), disks, pull, origins, this::promisedBytes).run());
                    } finally {
                        host.disk().release(pull);
                    }
                    return new Pulls.Input.Ended(run, "", pull.hasFiles());
                });
            case Pulls.Effect.Cancel _ -> pull.cancel();
            // Another pull may need the same files, as two types of one checkpoint do.
            case Pulls.Effect.Discard _ when pull.written().stream().anyMatch(this::mayUse) -> {}
            case Pulls.Effect.Discard(long run) -> {
                try {
                    host.disk().discard(pull.written());
                    handle(new Pulls.Input.Discarded(run));
                } catch (IOException failure) {
                    LOG.debug("the files of an ended pull stay for now: {}", ModelsContext.reason(failure));
                }
            }
            case Pulls.Effect.Forget _ -> pull.forget();
            case Pulls.Effect.Over(long _, String failure) -> {
                if (!failure.isEmpty()) {
                    LOG.atLevel(pull.isDeserted() ? Level.WARN : Level.INFO)
                            .log("{} was not pulled: {}", pull.note().name().shown(), failure);
                }
                pull.end().complete(failure);
            }
        }
    }

    synchronized Optional<DiskReport.Pull> report(PullHandle pull) {
        return pulls.report(pull.number());
    }

    synchronized List<DiskReport.Pull> reports() {
        return pulls.reports();
    }

    Set<String> origins() {
        return origins;
    }

    /** The name under which this machine is pulling an address. @param address as {@link ModelName#qualified} */
    synchronized Optional<String> nameOf(String address) {
        return all.values().stream()
                .map(pull -> pull.note().name())
                .filter(name -> new ModelName(name.typed()).qualified().equals(address)
                        && pulls.runningNames().contains(ModelName.plain(name.shown())))
                .map(PullTarget::shown)
                .findFirst();
    }

    /** Whether a running pull may take this file, or what it was converted from, as it lies. */
    synchronized boolean mayUse(Path file) {
        return all.entrySet().stream()
                .anyMatch(run -> pulls.isOpen(run.getKey()) && run.getValue().mayUse(file));
    }

    synchronized Set<String> runningNames() {
        return pulls.runningNames();
    }

    synchronized long promisedBytes() {
        return pulls.promisedBytes();
    }

    synchronized void stop() {
        stopped = true;
        all.values().forEach(PullHandle::cancel);
    }
}
