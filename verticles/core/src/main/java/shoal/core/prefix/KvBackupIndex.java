package shoal.core.prefix;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * A spare's index of its KV backups. Sequences share runs of pages as they do in the stage. Runs that the spare's disk has too are
 * evicted first, so a backup of any length passes through a bounded memory. It is not thread-safe.
 *
 * @param <P> the memory of a run
 */
public final class KvBackupIndex<P> {
    /** From {@link #writable}: more pages are on their way. */
    public static final int LATER = -1;

    private static final int MOST_BACKUPS = 4096;

    public record Key(KvBackupSource source, long session) {}

    /** Pages that came in one frame. In a backup, a run counts up to where the next one begins. */
    public static final class Run<P> {
        public final int first;
        public final P pages;
        private final long bytes;
        private int holders = 1;

        private Run(int first, P pages, long bytes) {
            this.first = first;
            this.pages = pages;
            this.bytes = bytes;
        }
    }

    /** The way back to a stage. @param room the positions of one of its sequences that the memory holds */
    public record Line(Consumer<KvMessage.Window> tell, int room) {}

    private final class Backup {
        final List<Run<P>> runs = new ArrayList<>();
        int end;

        /** The first positions that the disk has. */
        int stored;

        int awaited;
        long parent;
        int shared;
        long snapshotBytes;
        boolean isBegun;
        boolean isReleased;

        /** Whether a stage that takes over counts on it. */
        boolean isPromised;

        int first() {
            return runs.isEmpty() ? end : runs.getFirst().first;
        }

        void restartAt(int position) {
            unpin(runs);
            runs.clear();
            end = position;
        }
    }

    private final long maxBytes;
    private final Consumer<P> free;
    private final Consumer<Key> dropped;

    /** The one that grew least recently comes first. */
    private final LinkedHashMap<Key, Backup> backups = new LinkedHashMap<>();

    private final Map<KvBackupSource, Line> lines = new HashMap<>();

    /** One entry for each mirror that is being written from a backup. */
    private final List<Key> mirrored = new ArrayList<>();

    private long bytes;

    public KvBackupIndex(long maxBytes, Consumer<P> free, Consumer<Key> dropped) {
        this.maxBytes = maxBytes;
        this.free = free;
        this.dropped = dropped;
    }

    public long sizeBytes() {
        return bytes;
    }

    /** The one that grew last comes first. */
    public List<Key> keys() {
        return List.copyOf(backups.sequencedKeySet().reversed());
    }

    /** How far the memory continues a sequence from this position; 0 if it begins later. */
    public int reach(Key key, int from) {
        return backups.get(key) instanceof Backup backup && backup.first() <= from ? backup.end : 0;
    }

    /** As {@link #reach}, for a stage that takes over. The backup then stays as it is, while any other can make room. */
    public int promise(Key key, int from) {
        int end = reach(key, from);
        if (end > 0 && backups.get(key) instanceof Backup backup) {
            backup.isPromised = true;
        }
        return end;
    }

    /** Where the memory's part of positions from..to-1 of a running sequence ends. A released backup may have other bits, and gives none. */
    public int continuation(Key key, int from, int to) {
        return backups.get(key) instanceof Backup backup && !backup.isReleased
                ? Math.clamp(reach(key, from), from, to)
                : from;
    }

    /** Asks a running sequence's stage for its pages up to a position. Returns whether they are still to come. */
    public boolean expect(Key key, int positions) {
        if (!(backups.get(key) instanceof Backup backup)
                || !(lines.get(key.source()) instanceof Line line)
                || !backup.isBegun
                || backup.isReleased
                || positions <= backup.end
                || positions > backup.stored + line.room()) {
            return false;
        }
        if (positions > backup.awaited) {
            backup.awaited = positions;
            tell(key, backup);
        }
        return true;
    }

    /** Takes a {@link KvMessage.BeginBackup}. */
    public void begin(Key key, long parentSession, int shared, Line line) {
        lines.put(key.source(), line);
        if (key.session() == 0) {
            return;
        }
        Backup backup = open(key);
        // A mirror is still written from a released backup, and the sequence may come in other bits this time.
        if (backup.isReleased) {
            stop(key);
            return;
        }
        backup.isBegun = true;
        backup.parent = parentSession;
        backup.shared = shared / PageHashes.PAGE_POSITIONS * PageHashes.PAGE_POSITIONS;
        if (backups.get(new Key(key.source(), parentSession)) instanceof Backup parent && parent != backup) {
            int common = Math.min(backup.shared, parent.end);
            int stored = common < KvTransferPlanner.LEAST_CONTINUED ? 0 : Math.min(common, parent.stored);
            if (common >= backup.end && Math.min(common, parent.first()) <= stored) {
                backup.restartAt(common);
                parent.runs.stream().filter(run -> run.first < common).forEach(backup.runs::add);
                backup.runs.forEach(run -> run.holders++);
                backup.stored = Math.max(backup.stored, stored);
            }
        }
        tell(key, backup);
    }

    private Backup open(Key key) {
        if (backups.size() >= MOST_BACKUPS && !backups.containsKey(key)) {
            evict(backups.firstEntry().getKey());
        }
        return backups.computeIfAbsent(key, _ -> new Backup());
    }

    /** The stream behind a line has ended. Its backups stay, since this node may take over. */
    public void close(Consumer<KvMessage.Window> tell) {
        lines.values().removeIf(line -> line.tell() == tell);
    }

    public boolean isConnected(KvBackupSource source) {
        return lines.containsKey(source);
    }

    private void tell(Key key, Backup backup) {
        if (lines.get(key.source()) instanceof Line line
                && !backup.isReleased
                && (backup.isBegun || backup.awaited > 0)) {
            line.tell()
                    .accept(new KvMessage.Window(
                            key.session(), backup.end, backup.awaited, backup.stored + line.room()));
        }
    }

    private void stop(Key key) {
        if (lines.get(key.source()) instanceof Line line) {
            line.tell().accept(new KvMessage.Window(key.session(), 0, 0, 0));
        }
    }

    /** Keeps pages that continue a backup, and passes over all others. */
    public void add(Key key, int first, int end, long size, Supplier<P> pages) {
        Backup backup = first == 0 && size <= maxBytes && !isConnected(key.source()) ? open(key) : backups.get(key);
        if (backup == null || backup.isReleased || end <= backup.end) {
            return;
        }
        if (first > backup.end) { // The stage has followed an outdated window.
            stop(key);
            tell(key, backup);
            return;
        }
        backup.runs.add(new Run<>(first, pages.get(), size));
        backup.end = end;
        grow(key, backup, size);
    }

    /** Counts a sequence's snapshots. Returns false if the backup had to go for them. */
    public boolean charge(Key key, long snapshotBytes) {
        Backup backup = open(key);
        long more = snapshotBytes - backup.snapshotBytes;
        backup.snapshotBytes = snapshotBytes;
        grow(key, backup, more);
        return backups.containsKey(key);
    }

    private void grow(Key key, Backup grown, long size) {
        backups.putLast(key, grown);
        bytes += size;
        for (Backup backup : backups.values()) {
            while (bytes > maxBytes
                    && !backup.isPromised
                    && !backup.runs.isEmpty()
                    && (backup.runs.size() > 1 ? backup.runs.get(1).first : backup.end) <= backup.stored) {
                unpin(List.of(backup.runs.removeFirst()));
            }
        }
        if (bytes > maxBytes) {
            for (Key victim : backups.keySet().stream()
                    .sorted(Comparator.comparing(
                                    (Key each) -> backups.get(each) instanceof Backup backup && backup.isPromised)
                            .thenComparing(mirrored::contains))
                    .toList()) {
                if (bytes > maxBytes
                        && backups.get(victim) instanceof Backup backup
                        && (!backup.runs.isEmpty() || backup.snapshotBytes > 0)) {
                    evict(victim);
                }
            }
        }
    }

    private void evict(Key key) {
        stop(key);
        drop(key);
    }

    /** The disk has so many of a sequence's first positions. @param asked the positions that were looked up */
    public void stored(Key key, int positions, int asked) {
        Backup backup = isConnected(key.source()) ? open(key) : backups.get(key);
        if (backup == null || positions == asked && positions <= backup.stored) {
            return;
        }
        if (positions > backup.end && backup.isPromised) {
            backup.stored = backup.end;
            return;
        }
        if (positions < backup.first()) { // The disk has lost what the memory has given up.
            stop(key);
        }
        if (positions < backup.first() || positions > backup.end) {
            backup.restartAt(positions);
        }
        backup.stored = positions;
        tell(key, backup);
        storedToo(new Key(key.source(), backup.parent), Math.min(positions, backup.shared));
        backups.forEach((other, child) -> {
            if (child.parent == key.session() && other.source().equals(key.source())) {
                storedToo(other, Math.min(positions, child.shared));
            }
        });
    }

    /** The disk has the shared pages of relatives too. Otherwise one of them would run out of room, and both would send the same. */
    private void storedToo(Key relative, int positions) {
        if (positions >= KvTransferPlanner.LEAST_CONTINUED && backups.containsKey(relative)) {
            stored(relative, positions, positions);
        }
    }

    /** A mirror is written from this backup, which outlasts its release until {@link #endMirror}. */
    public void beginMirror(Key key, int positions) {
        mirrored.add(key);
        if (backups.get(key) instanceof Backup backup) {
            backup.awaited = Math.max(backup.awaited, positions);
            tell(key, backup);
        }
    }

    public void endMirror(Key key) {
        mirrored.remove(key);
        if (backups.get(key) instanceof Backup backup && backup.isReleased) {
            release(key);
        }
    }

    /**
     * Up to where a mirror should be written now: {@link #LATER}, or 0 if the backup will give no more.
     *
     * @param hurries whether what has come is needed at once
     */
    public int writable(Key key, int wanted, boolean hurries) {
        if (!(backups.get(key) instanceof Backup backup) || backup.stored >= wanted) {
            return 0;
        }
        int room = !backup.isReleased && lines.get(key.source()) instanceof Line line ? line.room() : 0;
        int unwritten = backup.end - backup.stored;
        boolean isFull = unwritten >= room;
        // The other half of the room takes the pages that come during the write.
        boolean isDue = backup.end >= wanted
                || isFull
                || (hurries || 2 * unwritten >= room) && backup.end >= KvTransferPlanner.LEAST_CONTINUED;
        return isDue && unwritten > 0 ? Math.min(wanted, backup.end) : isFull ? 0 : LATER;
    }

    /** The runs that have these positions. Their memory stays until {@link #unpin}. */
    public List<Run<P>> pin(Key key, int from, int to) {
        var runs = new ArrayList<Run<P>>();
        if (reach(key, from) >= to && backups.get(key) instanceof Backup backup) {
            for (Run<P> run : backup.runs) {
                if (run.first <= from) {
                    runs.clear();
                }
                if (run.first < to) {
                    runs.add(run);
                }
            }
        }
        runs.forEach(run -> run.holders++);
        return runs;
    }

    public void unpin(List<Run<P>> runs) {
        for (Run<P> run : runs) {
            if (--run.holders == 0) {
                bytes -= run.bytes;
                free.accept(run.pages);
            }
        }
    }

    /** The sequence has ended, or this node has taken it over. */
    public void release(Key key) {
        if (mirrored.contains(key) && backups.get(key) instanceof Backup backup) {
            backup.isReleased = true;
        } else {
            drop(key);
        }
    }

    private void drop(Key key) {
        if (backups.remove(key) instanceof Backup backup) {
            unpin(backup.runs);
            bytes -= backup.snapshotBytes;
            dropped.accept(key);
        }
    }
}
