package shoal.testkit.cluster;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.wire.Slice;
import shoal.core.prefix.KvBackupIndex;
import shoal.core.prefix.KvBackupQueue;
import shoal.core.prefix.KvBackupSource;
import shoal.core.prefix.KvMessage;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PageMessage;
import shoal.testkit.cluster.SimStreams.End;

/** A node's KV backups: its stages send by the real {@link KvBackupQueue}, and as a spare it keeps them on the real {@link KvBackupIndex}. */
final class SimBackups {
    private static final int PAGE = PageHashes.PAGE_POSITIONS;
    private static final long SHELF_BYTES = 256 << 20;
    private static final long REST_STEP_MILLIS = 250;

    /** One simulated frame stands for a batch of real ones. */
    private static final long FRAME_BYTES = 8 << 20;

    private record Mirror(KvMessage.MirrorBackup wish, KvBackupIndex.Key key, SimKvNode.Asker asker) {}

    private final SimHost host;
    private final SimModel model;
    private final Cluster cluster;
    private final SimKvDisk disk;
    private final KvBackupIndex<List<Long>> shelf = new KvBackupIndex<>(SHELF_BYTES, _ -> {}, _ -> {});
    private final Map<StageModel, Sender> senders = new HashMap<>();
    private final List<Mirror> mirrors = new ArrayList<>();

    SimBackups(SimHost host, SimModel model) {
        this.host = host;
        this.model = model;
        cluster = host.cluster;
        disk = host.kvDisk(model);
    }

    private int positions(long bytes, LayerRange layers) {
        return Math.clamp(bytes / model.sizes.kvBytes(layers, PAGE), 1, PageHashes.MAX_PAGES) * PAGE;
    }

    private final class Sender {
        final StageModel stage;
        final KvBackupSource source;

        /** The stage that this one has replaced. */
        final KvBackupSource earlier;

        final KvBackupQueue queue = new KvBackupQueue();
        SimHost spare = host;

        @Nullable End stream;

        boolean busy;

        Sender(StageModel stage, Command.ExecuteTask task) {
            this.stage = stage;
            source = new KvBackupSource(task.pipeline(), task.layers(), host.id);
            earlier = new KvBackupSource(
                    task.pipeline(),
                    task.layers(),
                    Objects.requireNonNullElse(
                            Objects.requireNonNull(task.senders()).copied(), host.id));
        }

        void open(SimHost to) {
            if (stream != null) {
                stream.close();
            }
            queue.close();
            spare = to;
            if (to == host || !to.spec.order().equals(host.spec.order())) {
                stream = null;
                return;
            }
            End opened = model.open(host, to);
            stream = opened.onClose(() -> host.process().after(5_000, () -> {
                if (stream == opened) {
                    open(to);
                }
            }));
            queue.open();
            look();
        }

        void look() {
            long now = host.process().nowNanos();
            while (!busy
                    && stream instanceof End open
                    && !open.isClosed()
                    && queue.next(from -> from + positions(FRAME_BYTES, stage.layers), now)
                            instanceof KvBackupQueue.Item item) {

                SimHost to = spare;
                List<Long> entries = item instanceof KvBackupQueue.Pages pages
                        ? stage.entries(pages.session(), pages.from(), pages.to())
                        : List.of();
                Runnable send = () -> open.send(far -> model.node(to).backups.receive(this, far, item, entries));
                if (entries.isEmpty()) {
                    send.run();
                    continue;
                }
                long bytes = model.sizes.kvBytes(stage.layers, entries.size());
                long millis = (long) (1000 * model.sizes.linkSeconds(bytes, host.hardware(), to.hardware()));
                cluster.kv.copiedBytes += bytes;
                busy = true;
                host.process().after(millis, () -> {
                    send.run();
                    rest(queue.isBusy(now) ? 3 * millis : 0);
                });
            }
        }

        void rest(long millis) {
            host.process().after(Math.min(millis, REST_STEP_MILLIS), () -> {
                if (millis > REST_STEP_MILLIS && queue.isBusy(host.process().nowNanos())) {
                    rest(millis - REST_STEP_MILLIS);
                } else {
                    busy = false;
                    look();
                }
            });
        }
    }

    /** Returns the backups that a new stage can take up without a disk. */
    Map<Long, Integer> join(StageModel stage, Command.ExecuteTask task) {
        var sender = new Sender(stage, task);
        senders.put(stage, sender);
        return shelf.keys().stream()
                .filter(key -> key.source().equals(sender.earlier) && shelf.reach(key, 0) > 0)
                .limit(Result.HeldCopies.MAX_SESSIONS)
                .collect(Collectors.toMap(KvBackupIndex.Key::session, key -> shelf.promise(key, 0)));
    }

    void leave(StageModel stage) {
        copyTo(stage, host);
        senders.remove(stage);
    }

    /** @param spare this host for none */
    void copyTo(StageModel stage, SimHost spare) {
        if (senders.get(stage) instanceof Sender sender && sender.spare != spare) {
            sender.open(spare);
        }
    }

    void grown(StageModel stage, long session, long parent) {
        if (session != 0 && senders.get(stage) instanceof Sender sender) {
            sender.queue.grown(
                    session,
                    parent,
                    stage.confirmed(session),
                    stage.length(session),
                    host.process().nowNanos());
            sender.look();
        }
    }

    void released(StageModel stage, List<Long> sessions) {
        if (senders.get(stage) instanceof Sender sender) {
            sessions.stream().filter(session -> stage.length(session) == 0).forEach(sender.queue::forget);
            sessions.forEach(session -> shelf.release(new KvBackupIndex.Key(sender.earlier, session)));
            sender.look();
        }
    }

    void unload(LayerRange layers) {
        shelf.keys().stream()
                .filter(key -> key.source().layers().equals(layers))
                .forEach(shelf::release);
    }

    private void receive(Sender sender, End stream, KvBackupQueue.Item item, List<Long> entries) {
        KvBackupSource source = sender.source;
        switch (item) {
            case KvBackupQueue.Begin(long session, long parent, int shared) -> {
                Consumer<KvMessage.Window> tell = window -> stream.send(_ -> {
                    sender.queue.take(window);
                    sender.look();
                });
                stream.onClose(() -> {
                    shelf.close(tell);
                    advanceMirrors(false);
                });
                shelf.begin(
                        new KvBackupIndex.Key(source, session),
                        parent,
                        shared,
                        new KvBackupIndex.Line(tell, positions(SHELF_BYTES - 2 * FRAME_BYTES, source.layers())));
            }
            case KvBackupQueue.Release(long session) -> shelf.release(new KvBackupIndex.Key(source, session));
            case KvBackupQueue.Pages(long session, int from, int to) -> {
                shelf.add(
                        new KvBackupIndex.Key(source, session),
                        from,
                        to,
                        model.sizes.kvBytes(source.layers(), to - from),
                        () -> entries);
                Violation.unless(shelf.sizeBytes() <= SHELF_BYTES, "KV backups take more than their room");
                mirrors.forEach(mirror -> mirror.asker.tell().accept(new KvMessage.Working(0).toFrame()));
            }
        }
        advanceMirrors(false);
    }

    private List<Long> entries(KvBackupIndex.Key key, int from, int to) {
        var entries = new ArrayList<>(Collections.nCopies(to - from, 0L));
        List<KvBackupIndex.Run<List<Long>>> runs = shelf.pin(key, from, to);
        for (var run : runs) {
            for (int at = Math.max(from, run.first); at < Math.min(to, run.first + run.pages.size()); at++) {
                entries.set(at - from, run.pages.get(at - run.first));
            }
        }
        shelf.unpin(runs);
        Violation.unless(!entries.contains(0L), "a KV backup has a gap");
        return entries;
    }

    int reach(StageModel stage, long session, int from) {
        return senders.get(stage) instanceof Sender sender
                ? shelf.promise(new KvBackupIndex.Key(sender.earlier, session), from)
                : 0;
    }

    /** The first entries of a seed's span that this node has in its backup, or on its disk and in the backup behind that. */
    List<Long> held(KvMessage.Seed seed, PageMessage.Source source) {
        KvBackupIndex.Key key = seed.backups().get(seed.append().sources().indexOf(source));
        PageMessage.Span span = seed.append().span();
        var held = new ArrayList<Long>();
        int stored = disk.longest(seed.subject(), source.layers());
        if (shelf.continuation(key, span.from(), span.to()) == span.from() && stored > span.from()) {
            held.addAll(Objects.requireNonNull(disk.read(seed.subject().upTo(stored), source.layers()))
                    .subList(span.from(), stored));
        }
        int from = span.from() + held.size();
        held.addAll(entries(key, from, shelf.continuation(key, from, span.to())));
        return held;
    }

    /** Gives a stage what a refill counts on. */
    void takeUp(StageModel stage, Slice slice) {
        int length = stage.length(slice.session());
        if (length >= slice.firstPosition() || !(senders.get(stage) instanceof Sender sender)) {
            return;
        }
        int from = length % PAGE == 0 ? length : 0;
        Violation.unless(
                reach(stage, slice.session(), from) >= slice.firstPosition(),
                "a recovery relies on a copy that " + host + " lacks");
        var key = new KvBackupIndex.Key(sender.earlier, slice.session());
        stage.append(slice.session(), from, entries(key, from, slice.firstPosition()), true);
        shelf.release(key);
        if (from > 0) {
            cluster.reach(KvCounts.Event.BACKUP_CONTINUES_DISK);
        }
    }

    void mirror(KvMessage.MirrorBackup wish, SimKvNode.Asker asker) {
        var mirror = new Mirror(wish, new KvBackupIndex.Key(wish.source(), wish.session()), asker);
        stored(mirror);
        if (wish.writes()) {
            shelf.beginMirror(mirror.key, wish.subject().pages().positions());
            mirrors.add(mirror);
            asker.stream().onClose(() -> advanceMirrors(false));
            advanceMirrors(false);
        } else {
            asker.doneIf(true);
        }
    }

    private int stored(Mirror mirror) {
        int positions =
                disk.continuation(mirror.wish.subject(), mirror.key.source().layers());
        shelf.stored(mirror.key, positions, mirror.wish.subject().pages().positions());
        return positions;
    }

    /** @param hurries as in {@link KvBackupIndex#writable} */
    void advanceMirrors(boolean hurries) {
        for (Mirror mirror : List.copyOf(mirrors)) {
            boolean isLast = mirror.asker.stream().isClosed();
            int to;
            do {
                to = shelf.writable(mirror.key, mirror.wish.subject().pages().positions(), hurries || isLast);
            } while (to > 0 && write(mirror, to));
            if (to != KvBackupIndex.LATER || isLast) {
                mirrors.remove(mirror);
                shelf.endMirror(mirror.key);
                mirror.asker.doneIf(true);
            }
        }
    }

    private boolean write(Mirror mirror, int to) {
        int from = stored(mirror);
        if (from < to && shelf.reach(mirror.key, from) >= to) {
            disk.write(
                    mirror.wish.subject().upTo(to), mirror.key.source().layers(), entries(mirror.key, from, to), true);
            cluster.reach(KvCounts.Event.MIRRORED_FROM_BACKUP);
        }
        return stored(mirror) >= to;
    }
}
