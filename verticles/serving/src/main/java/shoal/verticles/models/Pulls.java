package shoal.verticles.models;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import shoal.codec.base.ModelName;
import shoal.codec.models.DiskReport;

/** The pulls that this machine runs. Each is noted on disk until its model is listed or removed. It is thread-safe, and blocks. */
final class Pulls {
    private final Host host;
    private final Set<String> origins;
    private final Notes<Pull.Note> notes;
    private final Map<String, Pull> all = new ConcurrentHashMap<>();

    /** @param origins {@code api.pullOrigins} */
    Pulls(Host host, Set<String> origins) throws IOException {
        this.host = host;
        this.origins = origins;
        notes = new Notes<>(host.book().models().folder().resolve("pulls.json"), Pull.Note[].class);
    }

    /** Goes on with those that the last process left. No client follows them, so each sees to its layers itself. */
    synchronized void resume(ModelGossip gossip, Deliveries deliveries) {
        for (Pull.Note note : notes.all()) {
            Pull pull = run(note, true, gossip);
            Host.startThread("model-delivery", () -> {
                pull.awaitEnd();
                if (pull.hasListed()) {
                    deliveries.deliver(note.name().shown(), gossip.survey(), _ -> {});
                }
            });
        }
    }

    /** Returns the pull of that name that runs already, or else a new one, which takes over what a failed one wrote. */
    synchronized Pull begin(PullName name, ModelGossip gossip) {
        Pull earlier = all.get(ModelName.plain(name.shown()));
        if (earlier != null && earlier.isRunning() && !earlier.report().isOver(host.list())) {
            return earlier;
        }
        return run(
                new Pull.Note(
                        name,
                        host.book().models().stampFor(name.shown()),
                        earlier == null ? List.of() : earlier.note().written()),
                false,
                gossip);
    }

    private Pull run(Pull.Note note, boolean isLeftOver, ModelGossip gossip) {
        var pull = new Pull(host, notes, note, isLeftOver);
        Pull earlier = all.put(ModelName.plain(note.name().shown()), pull);
        Host.startThread("pull", () -> {
            if (earlier != null) {
                earlier.awaitEnd();
            }
            pull.run(gossip, new Acquisition(host, gossip, pull, origins, this::promisedBytes));
        });
        return pull;
    }

    /** Deletes what the pulls wrote that the list has overtaken. Returns false while that has to wait for a pull that runs. */
    synchronized boolean endOvertaken() throws IOException {
        boolean done = true;
        for (Pull pull : all.values()) {
            if (pull.report().isOver(host.list())) {
                // Another pull may need the same files, as two types of one checkpoint do.
                if (pull.isRunning()
                        || !pull.written().isEmpty() && !runningNames().isEmpty()) {
                    done = false;
                } else {
                    host.disk().discard(pull.written());
                    pull.forget();
                    all.values().remove(pull);
                }
            }
        }
        return done;
    }

    /** One that has failed before it wrote anything, as by a misspelt name, leaves no trace. */
    List<DiskReport.Pull> report() {
        all.values().removeIf(pull -> !pull.isRunning() && !notes.all().contains(pull.note()));
        return all.values().stream().map(Pull::report).toList();
    }

    /** As {@link ModelName#plain} gives them. */
    Set<String> runningNames() {
        return all.entrySet().stream()
                .filter(each -> each.getValue().isRunning())
                .map(Map.Entry::getKey)
                .collect(Collectors.toSet());
    }

    long promisedBytes() {
        return all.values().stream().mapToLong(Pull::promisedBytes).sum();
    }

    void stop() {
        all.values().forEach(Pull::stop);
    }
}
