package shoal.verticles.prefix;

import java.io.IOException;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteSize;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.core.prefix.KvDiskEviction;
import shoal.core.prefix.KvDiskEviction.Relation;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PrefixHeader;
import shoal.core.prefix.StateKind;
import shoal.verticles.config.Profile;
import shoal.verticles.disk.BusyFiles;
import shoal.verticles.disk.KvCacheFolder;
import shoal.verticles.membership.CacheOwners;
import shoal.verticles.prefix.PrefixStore.Entry;
import shoal.verticles.store.KvDiskQuota;

/**
 * A node's disk cache of conversations: it decides which files are admitted, evicted and deleted. Blocking. Its monitor guards the
 * files' names, and is never held while a file's content is written.
 */
final class KvDiskCache implements KvDiskQuota.Caches {
    /** The automatic quota has this part of the available disk for earlier conversations. */
    private static final int DISK_SHARE = 10;

    private final PrefixFolder folder;
    private final Profile.Prefix settings;
    private final KvRetentionPolicy rules;
    private final Set<Reservation> reservations = new HashSet<>();
    private volatile long heldBytes;
    private Instant lastUse = Instant.EPOCH;

    enum Purpose {
        FIRST_COPY,
        MIRROR,
        /** A temporary file for another node. It takes disk space, but no quota, and evicts as a mirror does. */
        LOAN
    }

    /** A file that is about to be written or fetched. @param prompt from its start, also if the file continues others */
    record Wish(StateKind kind, PageHashes prompt, LayerRange layers, KvCacheOwner owner, Purpose purpose) {}

    /** The room for one file. Whoever holds it deletes that file and closes it, at the latest once it is revoked. */
    final class Reservation implements AutoCloseable {
        final Wish wish;
        final CompletableFuture<Boolean> revoked = new CompletableFuture<>();
        private final long bytes;

        private Reservation(Wish wish, long bytes) {
            this.wish = wish;
            this.bytes = bytes;
        }

        @Override
        public void close() {
            synchronized (KvDiskCache.this) {
                reservations.remove(this);
            }
        }
    }

    KvDiskCache(PrefixFolder folder, Profile.Prefix settings, KvRetentionPolicy rules) {
        this.folder = folder;
        this.settings = settings;
        this.rules = rules;
    }

    synchronized List<Entry> entries() throws IOException {
        List<Entry> all = folder.entries();
        heldBytes = all.stream().mapToLong(Entry::size).sum();
        return all;
    }

    Path temporary(String ending) throws IOException {
        return KvCacheFolder.create(folder.directory()).resolve(UUID.randomUUID() + ending);
    }

    KvCacheOwner owner(@Nullable String scope) {
        String id = CacheOwners.ofScope(scope);
        return new KvCacheOwner(id, rules.owners().generation(id));
    }

    boolean admits(Hash256 model, LayerRange layers) {
        return !Objects.equals(settings.quotaBytes(), 0L) && rules.admits(model, layers);
    }

    long diskBytes() {
        return rules.diskBytes();
    }

    /**
     * Evicts files until a new one fits.
     *
     * @param related the files of its conversation
     * @param diskBytes as {@link #diskBytes} gave it outside the monitor
     * @throws IOException if the file is declined; nothing is evicted then
     */
    synchronized Reservation reserve(Wish wish, long bytes, Map<Path, Relation> related, long diskBytes)
            throws IOException {
        requireValid(wish);
        boolean isLoan = wish.purpose == Purpose.LOAN;
        if (!isLoan && !rules.admits(wish.kind.model(), wish.layers)) {
            throw new IOException("this machine keeps only the caches of layers that it computes");
        }
        List<Entry> all = entries();
        long own = bytes
                + all.stream()
                        .filter(entry -> related.containsKey(entry.path()))
                        .mapToLong(Entry::size)
                        .sum();
        long coming = reserved(each -> each.purpose != Purpose.LOAN);
        long quota = settings.quotaBytes() instanceof Long set
                ? set
                : diskBytes / DISK_SHARE + Math.max(own + coming, fullContextBytes(all));
        long byQuota = isLoan ? Long.MAX_VALUE : quota - coming;
        long byDisk = diskBytes - reserved(_ -> true);
        delete(KvDiskEviction.admit(
                        held(all, related),
                        bytes,
                        wish.purpose != Purpose.FIRST_COPY,
                        Math.min(byQuota, byDisk),
                        nanos(FileTime.from(Instant.now())))
                .orElseThrow(() -> new IOException("its conversation needs " + ByteSize.text(own)
                        + (byQuota < byDisk
                                ? ", and prefix.quotaBytes allows " + ByteSize.text(quota)
                                        + " for all. Raise that to keep such prompts"
                                : ", and the models leave " + ByteSize.text(Math.max(0, diskBytes))
                                        + " for all. Make room, or allow more: shoal config set disk"))));
        var reservation = new Reservation(wish, bytes);
        reservations.add(reservation);
        return reservation;
    }

    /** The most that one conversation can take of the layers that are here. It goes by the files, so a small model does not evict a large one's. */
    private long fullContextBytes(List<Entry> all) {
        var pageBytes = new HashMap<Hash256, Map<Integer, Long>>();
        var seen = new HashSet<List<Object>>();
        for (Entry entry : all) {
            PrefixHeader header = entry.header();
            if (seen.add(List.of(header.kind(), header.layers()))) {
                pageBytes
                        .computeIfAbsent(header.kind().model(), _ -> new HashMap<>())
                        .putAll(header.parts().stream()
                                .collect(Collectors.toMap(
                                        PrefixHeader.Part::layer, PrefixHeader.Part::pageBytes, Long::sum)));
            }
        }
        return pageBytes.entrySet().stream()
                .mapToLong(model -> model.getValue().values().stream().reduce(0L, Long::sum)
                        * Math.ceilDiv(rules.contextLength(model.getKey()), PageHashes.PAGE_POSITIONS))
                .max()
                .orElse(0);
    }

    private long reserved(Predicate<Wish> counts) {
        return reservations.stream()
                .filter(each -> counts.test(each.wish))
                .mapToLong(each -> each.bytes)
                .sum();
    }

    /** Where a file system's times are too coarse to tell, the later part of a chain comes first. */
    private static List<KvDiskEviction.Held<Entry>> held(List<Entry> all, Map<Path, Relation> related) {
        return all.stream()
                .map(entry -> Map.entry(entry, entry.label()))
                .sorted(Comparator.comparingInt(each -> -each.getValue().first()))
                .map(each -> new KvDiskEviction.Held<>(
                        each.getKey(),
                        each.getKey().size(),
                        nanos(each.getKey().used()),
                        each.getValue().isMirror(),
                        related.getOrDefault(each.getKey().path(), Relation.OTHER_CONVERSATION)))
                .toList();
    }

    private static long nanos(FileTime time) {
        return time.to(TimeUnit.NANOSECONDS);
    }

    private boolean isValid(Wish wish) {
        return wish.owner.isValid(rules.owners()) && rules.retains(wish.kind.model(), wish.layers);
    }

    private void requireValid(Wish wish) throws IOException {
        if (!isValid(wish)) {
            throw new IOException("its cache was cleared, or its person, model or layers have left this machine");
        }
    }

    /**
     * Gives a finished temporary file its name, and deletes the files that have nothing beyond it.
     *
     * @param before the files that it continues from position {@code first} on
     */
    synchronized Path commit(Reservation room, Entry file, int first, List<Entry> before) throws IOException {
        Wish wish = room.wish;
        requireValid(wish);
        if (room.revoked.isDone()) {
            throw new IOException("it was deleted while it was written");
        }
        PrefixHeader header = file.header();
        List<Entry> replaced = entries().stream()
                .filter(older -> older.header().kind().equals(header.kind())
                        && header.layers().contains(older.header().layers())
                        && header.pages().common(older.header().pages())
                                == older.header().positions()
                        && header.snapshots().containsAll(older.header().snapshots()))
                .toList();
        boolean isMirror = wish.purpose == Purpose.MIRROR
                && replaced.stream().allMatch(older -> older.label().isMirror());
        KvCacheFolder.create(folder.directory());
        KvCacheFolder.restrict(file.path());
        delete(replaced);
        Path place = folder.mark(file, new KvCacheFileName(wish.owner, isMirror, first), nextUse());
        heldBytes += file.size();
        room.close();
        // Page hashes depend on the scope, so a file that this one continues has the same owner.
        use(
                before,
                label -> new KvCacheFileName(
                        label.isUnowned() ? wish.owner : label.owner(), isMirror && label.isMirror(), label.first()));
        return place;
    }

    /** A file is of no use without those before it, so the first of a chain counts as used last. */
    synchronized void use(List<Entry> chain, UnaryOperator<KvCacheFileName> change) throws IOException {
        for (Entry entry : chain.reversed()) {
            if (!entry.isMade()) { // A seeder would hash a made file again after each use.
                KvCacheFileName label = entry.label().equals(KvCacheFileName.NONE)
                        ? new KvCacheFileName(owner(null), false, 0)
                        : entry.label();
                folder.mark(entry, change.apply(label), nextUse());
            }
        }
    }

    /** Uses differ by a microsecond even where the clock is coarser, unless it was set back. */
    private Instant nextUse() {
        Instant now = Instant.now().truncatedTo(ChronoUnit.MICROS);
        lastUse = now.isAfter(lastUse) || now.isBefore(lastUse.minusSeconds(1)) ? now : lastUse.plusNanos(1000);
        return lastUse;
    }

    /** Deletes what the rules, its age or a lowered limit no longer allow. Call it once before the swarm's records can change. */
    void sweep() throws IOException {
        BusyFiles.reclaim(); // On Windows, a file that was in use when it went has only lost its name.
        synchronized (this) {
            Instant now = Instant.now();
            // The age of an earlier version's files, and of those from a clock that was ahead, counts from now.
            use(
                    entries().stream()
                            .filter(entry -> entry.label().equals(KvCacheFileName.NONE)
                                    || entry.used().toInstant().isAfter(now.plusSeconds(60)))
                            .sorted(Comparator.comparing(Entry::used).reversed())
                            .toList(),
                    label -> label);
            CacheOwners owners = rules.owners();
            revoke(wish -> !isValid(wish));
            delete(entries().stream()
                    .filter(entry -> !entry.label().owner().isValid(owners)
                            || !rules.retains(
                                    entry.header().kind().model(),
                                    entry.header().layers())
                            || Duration.between(entry.used().toInstant(), now).toSeconds() >= settings.maxAgeSeconds())
                    .toList());
            if (settings.quotaBytes() instanceof Long quota) {
                evictTo(quota);
            }
            if (heldBytes > 0) {
                KvCacheFolder.create(folder.directory());
            }
            // A file that this account cannot read is no entry, but its name tells its owner.
            KvCacheFolder.deleteKept(folder.directory(), name -> {
                KvCacheFileName label = KvCacheFileName.of(name);
                return !label.equals(KvCacheFileName.NONE) && !label.owner().isValid(owners);
            });
        }
        shrinkTo(rules.diskBytes());
    }

    /** Deletes the files of some models, also those that are on their way. */
    synchronized void purge(Predicate<Hash256> model) throws IOException {
        revoke(wish -> model.test(wish.kind.model()));
        delete(entries().stream()
                .filter(entry -> model.test(entry.header().kind().model()))
                .toList());
    }

    @Override
    public long bytes() {
        return heldBytes;
    }

    /** A file on its way has already taken some of the free disk, so it counts only once it is finished. */
    @Override
    public synchronized void shrinkTo(long limitBytes) throws IOException {
        if (limitBytes <= 0) {
            revoke(_ -> true);
        }
        evictTo(limitBytes);
    }

    private void evictTo(long limitBytes) throws IOException {
        if (heldBytes > Math.max(0, limitBytes)) {
            delete(KvDiskEviction.shrink(held(entries(), Map.of()), limitBytes));
        }
    }

    private void revoke(Predicate<Wish> which) {
        List.copyOf(reservations).stream()
                .filter(each -> which.test(each.wish))
                .forEach(each -> each.revoked.complete(true));
    }

    /** A file that another program holds open does not keep the others. */
    private void delete(List<Entry> going) throws IOException {
        IOException failure = null;
        for (Entry entry : going) {
            try {
                BusyFiles.delete(entry.path());
                heldBytes -= entry.size();
            } catch (IOException refused) {
                failure = refused;
            }
        }
        if (failure != null) {
            throw failure;
        }
    }
}
