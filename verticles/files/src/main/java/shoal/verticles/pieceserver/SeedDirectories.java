package shoal.verticles.pieceserver;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.Metainfo;
import shoal.verticles.driver.BackoffTimer;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;

/**
 * Seeds the files of some directories, and single files. While the process runs, new files are hashed and seeded,
 * changed ones are seeded under their new hash, and removed ones are withdrawn. It runs on the verticle's context, and
 * uses workers for scanning and hashing.
 */
final class SeedDirectories {
    private static final Logger LOG = LoggerFactory.getLogger(SeedDirectories.class);
    private static final long LOOK_MILLIS = 500;
    private static final long REST_MILLIS = 10_000;

    /** A large or remote tree is listed less often, so that listing takes at most one part in this many of the time. */
    private static final int REST_FACTOR = 20;

    /** One stall, such as a suspended process, must not end the watching for long. */
    private static final long MAX_REST_NANOS = 10_000_000_000L;

    private final Vertx vertx;
    private final ModelFileStore store;
    private final SeededFileIndex catalog;
    private final @Nullable SplitGgufSeeder sets; // Null where only single files are seeded.
    private final SeedDirectoryPoller watch;
    private final @Nullable Path tree;
    private final Map<Path, Metainfo> watched = new HashMap<>();
    private final Set<String> complained = ConcurrentHashMap.newKeySet();
    private boolean looking;
    private boolean over;
    private @Nullable BackoffTimer pulse;
    /** Until then something has happened of late, or a file may still settle. */
    private long activeUntilNanos;

    private volatile long nextLookNanos = System.nanoTime();

    SeedDirectories(
            Vertx vertx,
            ModelFileStore store,
            SeededFileIndex catalog,
            @Nullable SplitGgufSeeder sets,
            Collection<Path> directories,
            Collection<Path> files,
            @Nullable Path tree) {
        this.tree = tree;
        this.vertx = vertx;
        this.store = store;
        this.catalog = catalog;
        this.sets = sets;
        watch = new SeedDirectoryPoller(List.copyOf(directories), List.copyOf(files), tree, LOG::info);
    }

    /** Hashes the current files, and starts the periodic scan. */
    Future<Void> start() {
        return vertx.executeBlocking(() -> {
                    var here = store.list();
                    return new First(here, adopt(watch.first().settled()));
                })
                .compose(first -> {
                    var found = new ArrayList<>(first.here);
                    found.forEach(file -> watched.put(file.path(), file.metainfo()));
                    for (Adopted file : first.adopted) {
                        found.add(file.stored());
                        watched.put(file.watched(), file.stored().metainfo());
                    }
                    found.sort(Comparator.comparing(file -> file.metainfo().name()));
                    catalog.addAtStart(found);
                    if (!over) {
                        pulse = new BackoffTimer(vertx, LOOK_MILLIS, REST_MILLIS, () -> {
                            look();
                            return System.nanoTime() - activeUntilNanos < 0;
                        });
                        stir();
                    }
                    return joinSets();
                });
    }

    private Future<Void> joinSets() {
        return sets == null ? Future.succeededFuture() : sets.update(watched);
    }

    /** Stops scanning, since an ending process may have no workers left. */
    void stop() {
        over = true;
        if (pulse != null) {
            pulse.stop();
        }
    }

    /** The files are in use or have changed, so they are watched closely for a while. */
    void stir() {
        activeUntilNanos = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(REST_MILLIS);
        if (pulse != null) {
            pulse.wake();
        }
    }

    private record First(List<StoredFile> here, List<Adopted> adopted) {}

    private record Adopted(Path watched, StoredFile stored) {}

    private void look() {
        if (looking || System.nanoTime() - nextLookNanos < 0) {
            return;
        }
        looking = true;
        Map<Path, Metainfo> told = Map.copyOf(watched);
        vertx.executeBlocking(() -> {
                    store.sweep();
                    // These were known under another path, which no longer holds them.
                    List<Path> orphans = told.entrySet().stream()
                            .filter(entry ->
                                    store.find(entry.getValue().piecesRoot()).isEmpty()
                                            && Files.isRegularFile(entry.getKey()))
                            .map(Map.Entry::getKey)
                            .toList();
                    orphans.forEach(watch::forget);
                    long begun = System.nanoTime();
                    SeedDirectoryPoller.Change change = watch.look();
                    nextLookNanos = begun + Math.min(REST_FACTOR * (System.nanoTime() - begun), MAX_REST_NANOS);
                    List<Adopted> adopted = adopt(change.settled());
                    return new Looked(change, adopted, orphans, watch.isSettling());
                })
                .onComplete(result -> {
                    looking = false;
                    if (over) {
                        return;
                    }
                    if (result.succeeded()) {
                        var before = new ArrayList<@Nullable Metainfo>();
                        result.result().orphans.forEach(watched::remove);
                        result.result().adopted.forEach(file -> {
                            before.add(watched.put(file.watched(), file.stored().metainfo()));
                            catalog.add(file.stored());
                        });
                        result.result().change.gone().forEach(file -> before.add(watched.remove(file)));
                        if (!before.isEmpty() || result.result().isSettling) {
                            stir();
                        }
                        before.stream().filter(Objects::nonNull).forEach(this::lost);
                        joinSets();
                    } else {
                        LOG.warn(
                                "cannot look into the seed directory: {}",
                                result.cause().toString());
                    }
                });
    }

    private record Looked(
            SeedDirectoryPoller.Change change, List<Adopted> adopted, List<Path> orphans, boolean isSettling) {}

    /** On a worker. */
    private List<Adopted> adopt(List<Path> files) {
        var adopted = new ArrayList<Adopted>();
        for (Path file : files) {
            try {
                StoredFile stored = tree != null && file.startsWith(tree)
                        ? store.adoption().adopt(tree, file)
                        : store.adoption().adopt(file);
                adopted.add(new Adopted(file, stored));
            } catch (MalformedException refused) {
                LOG.warn("{} is not seeded: {}", file, refused.getMessage());
            } catch (IOException changing) { // The file is changing or unreadable, so the next scan tries again.
                String reason =
                        changing instanceof AccessDeniedException ? "this user cannot read it" : changing.getMessage();
                if (complained.add(file + ": " + reason)) {
                    LOG.warn("{} is not seeded yet: {}", file, reason);
                }
                watch.forget(file);
            }
        }
        if (!adopted.isEmpty()) {
            reportNamesakes();
        }
        return adopted;
    }

    private void reportNamesakes() {
        store.list().stream()
                .filter(StoredFile::isWhole)
                .collect(Collectors.groupingBy(file -> file.metainfo().name()))
                .forEach((name, files) -> {
                    String all = files.stream()
                            .map(file -> file.path() + " is " + file.metainfo().infoHash())
                            .sorted()
                            .collect(Collectors.joining(", "));
                    if (files.size() > 1 && complained.add(all)) {
                        LOG.info(
                                "{} different files are seeded as {}; ask for them by info-hash: {}",
                                files.size(),
                                name,
                                all);
                    }
                });
    }

    /** Withdraws a file that was removed or replaced. Other names of the same content are scanned again. */
    private void lost(Metainfo file) {
        Hash256 root = file.piecesRoot();
        boolean isElsewhere = watched.containsValue(file);
        vertx.executeBlocking(() -> isElsewhere ? store.names(root) : store.forgetName(file), false)
                .onSuccess(names -> {
                    catalog.keepNames(root, names);
                    List<Path> others = watched.entrySet().stream()
                            .filter(entry -> entry.getValue().piecesRoot().equals(root))
                            .filter(entry -> !names.contains(entry.getValue()))
                            .map(Map.Entry::getKey)
                            .toList();
                    others.forEach(watch::forget);
                    others.forEach(watched::remove);
                });
    }
}
