package shoal.verticles.prefix;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.WorkerExecutor;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.KeyValuePages;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.core.prefix.KvBackupIndex;
import shoal.core.prefix.KvMessage;
import shoal.core.prefix.KvTransferPlanner;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PrefixHeader;
import shoal.core.prefix.PrefixMessage;
import shoal.core.prefix.StateKind;
import shoal.engine.prefix.KvPageCopyEndpoints;
import shoal.engine.prefix.PrefixStates;
import shoal.engine.prefix.SpareKvBackups;

/** Writes a spare's mirrors from its KV backups, as their pages arrive. One event loop, and one worker for the files. */
final class KvMirrorWriter {
    private static final Logger LOG = LoggerFactory.getLogger(KvMirrorWriter.class);
    private static final long LOOK_MILLIS = 50;

    private final Vertx vertx;
    private final PrefixStore files;
    private final String cache;
    private final WorkerExecutor worker;
    private final List<Mirror> open = new ArrayList<>();

    KvMirrorWriter(Vertx vertx, PrefixStore files, String cache) {
        this.vertx = vertx;
        this.files = files;
        this.cache = cache;
        worker = vertx.createSharedWorkerExecutor("prefix-mirror", 1, 1, TimeUnit.HOURS);
    }

    /** Completes when the disk has all that the backup will give. */
    Future<?> mirror(
            KvMessage.MirrorBackup wish, SpareKvBackups backups, KvCacheOwner owner, KvProgressReporter progress) {
        var mirror = new Mirror(wish, backups, owner, progress);
        if (!wish.writes()) {
            return worker.executeBlocking(mirror::stored, false);
        }
        open.add(mirror);
        Promise<Void> done = Promise.promise();
        worker.executeBlocking(mirror::begin, false)
                .onSuccess(_ -> follow(mirror, done))
                .onFailure(done::fail);
        return done.future().andThen(_ -> open.remove(mirror));
    }

    private void follow(Mirror mirror, Promise<Void> done) {
        worker.executeBlocking(() -> mirror.advance(false), false)
                .onFailure(done::fail)
                .onSuccess(isOver -> {
                    if (isOver) {
                        done.complete();
                    } else {
                        vertx.setTimer(LOOK_MILLIS, _ -> follow(mirror, done));
                    }
                });
    }

    /**
     * Writes what has arrived of a prompt that a coordinator looks up. Its stage may have died, and that stream would say so only later.
     * It never fails.
     */
    Future<?> flush(PrefixMessage.Subject subject) {
        return Future.join(open.stream()
                        .filter(mirror -> mirror.pages.common(subject.pages()) >= KvTransferPlanner.LEAST_CONTINUED)
                        .map(mirror -> worker.executeBlocking(() -> mirror.advance(true), false))
                        .toList())
                .otherwiseEmpty();
    }

    /** Its methods run on the worker. */
    private final class Mirror {
        private final SpareKvBackups backups;
        private final KvCacheOwner owner;
        private final KvProgressReporter progress;
        private final KvBackupIndex.Key key;
        private final StateKind kind;
        private final PageHashes pages;
        private final LayerRange layers;
        private long arrivedBytes;
        private boolean isUnderWay;

        Mirror(KvMessage.MirrorBackup wish, SpareKvBackups backups, KvCacheOwner owner, KvProgressReporter progress) {
            this.backups = backups;
            this.owner = owner;
            this.progress = progress;
            key = new KvBackupIndex.Key(wish.source(), wish.session());
            kind = wish.subject().kind(cache);
            pages = wish.subject().pages();
            layers = wish.source().layers();
        }

        /** Looks up what the disk has, and tells the shelf. */
        int stored() throws IOException {
            int positions = files.continuation(kind, pages, layers);
            backups.change(shelf -> shelf.stored(key, positions, pages.positions()));
            return positions;
        }

        boolean begin() throws IOException {
            isUnderWay = files.admits(kind.model(), layers) && stored() < pages.positions();
            if (isUnderWay) {
                backups.change(shelf -> shelf.beginMirror(key, pages.positions()));
            }
            return isUnderWay;
        }

        /** Returns whether it is over. */
        boolean advance(boolean hurries) throws IOException {
            if (!isUnderWay) {
                return true;
            }
            isUnderWay = false;
            try {
                boolean isLast = progress.isAbandoned();
                isUnderWay = writeWhatIsDue(hurries || isLast) && !isLast;
            } finally {
                if (!isUnderWay) {
                    backups.change(shelf -> shelf.endMirror(key));
                }
            }
            return !isUnderWay;
        }

        /** Returns whether more may come. */
        private boolean writeWhatIsDue(boolean hurries) throws IOException {
            if (arrivedBytes != backups.arrivedBytes()) {
                arrivedBytes = backups.arrivedBytes();
                progress.advanced();
            }
            int to = backups.with(shelf -> shelf.writable(key, pages.positions(), hurries));
            if (to <= 0) {
                return to == KvBackupIndex.LATER;
            }
            int from = stored();
            var runs = backups.with(shelf -> shelf.pin(key, from, to));
            try {
                if (from < to && !runs.isEmpty()) {
                    write(runs.stream().map(run -> run.pages.pages()).toList(), from, to);
                }
            } finally {
                backups.change(shelf -> shelf.unpin(runs));
            }
            return stored() >= to && to < pages.positions();
        }

        private void write(List<KeyValuePages> runs, int from, int to) throws IOException {
            CacheShape shape = runs.getFirst().shape();
            var header = new PrefixHeader(
                    kind,
                    layers,
                    pages.upTo(to).from(from),
                    List.of(),
                    PrefixStates.parts(layers, shape),
                    List.of(),
                    Hash256.ZERO);
            files.keep(
                    header,
                    pages.upTo(to),
                    owner,
                    true,
                    file -> KvPageCopyEndpoints.copy(
                            shape,
                            KvPageCopyEndpoints.reader(runs),
                            file.pagesFrom(from),
                            from,
                            to,
                            _ -> progress.advanced()));
            LOG.info(
                    "layers {}: another node's prefix of {} tokens has its second copy here, from its KV backup",
                    layers,
                    to);
        }
    }
}
