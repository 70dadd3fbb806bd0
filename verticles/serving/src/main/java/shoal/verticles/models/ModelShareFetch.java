package shoal.verticles.models;

import io.vertx.core.Future;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Right;
import shoal.core.models.DiskReport;
import shoal.core.models.ModelFiles;
import shoal.core.swarm.Bitfield;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.hub.RemoteGgufReader;
import shoal.verticles.parts.RequiredPieces;
import shoal.verticles.store.StoredFile;
import shoal.verticles.web.RetryPolicy;

/**
 * Fetches this machine's part of one model: its header, its share, and on a mirror all of it. With the header comes the hash
 * tree, by which a node can take any layer from the hub while the machine that pulled the model is off.
 */
final class ModelShareFetch {
    private static final Logger LOG = LoggerFactory.getLogger(ModelShareFetch.class);
    private static final String USER = "the swarm's models";

    private final ModelsContext host;
    private final ModelFiles files;
    private final List<LayerRange> share;

    private volatile long owedBytes;
    private volatile String trouble = "";
    private volatile String awaited = "";
    private volatile boolean hasWarned;
    private volatile boolean ended;
    private volatile TransferMessage.@Nullable FetchFile copying;

    ModelShareFetch(ModelsContext host, ModelFiles files) throws IOException {
        this.host = host;
        this.files = files;
        share = files.shareOf(host.book().machine());
        owedBytes = estimate(host, files);
        if (!share.isEmpty()) {
            host.store().hold(files.root(), USER);
        }
    }

    /** What the share lacks, before its header is read. */
    static long estimate(ModelsContext host, ModelFiles files) {
        return files.origins().isEmpty() || host.disk().hasWhole(files.root())
                ? 0
                : files.shareOf(host.book().machine()).stream()
                                .mapToLong(
                                        layers -> Math.min(files.facts().layers(), layers.last() - layers.first() + 1L))
                                .sum()
                        * (files.weights().size() / Math.max(1, files.facts().layers()));
    }

    ModelFiles files() {
        return files;
    }

    long owedBytes() {
        return owedBytes;
    }

    String trouble() {
        return trouble;
    }

    Optional<DiskReport.Wait> waits() {
        return Optional.of(awaited)
                .filter(line -> !line.isEmpty())
                .map(line -> new DiskReport.Wait(files.root(), line));
    }

    /** One attempt, which blocks. Returns whether all is here. @param isKept whether the model stays loaded */
    boolean bring(boolean isKept, BooleanSupplier isMirror) {
        try {
            fetchAll(isKept, isMirror);
            return true;
        } catch (IOException | RuntimeException | Error failure) {
            trouble = owedBytes > 0 ? ModelsContext.reason(failure) : "";
            LOG.atLevel(
                            isKept && !ended && !hasWarned && (isMirror.getAsBoolean() || owedBytes > 0)
                                    ? Level.WARN
                                    : Level.DEBUG)
                    .log(
                            "{} is not whole here yet, and is tried again: {}",
                            files.weights().name(),
                            ModelsContext.reason(failure));
            hasWarned = true;
            return false;
        } finally {
            awaited = "";
        }
    }

    void stop() {
        ended = true;
    }

    void end() throws IOException {
        stop();
        host.store().release(files.root(), USER);
    }

    private void fetchAll(boolean isKept, BooleanSupplier isMirror) throws IOException {
        trouble = "";
        if (!host.disk().hasWhole(files.root())
                && !files.origins().isEmpty()
                && host.book().right().includes(Right.COMPUTE)) {
            fetch(TransferMessage.FetchFile.of(files.weights(), new TransferMessage.Part.Header()));
            bringShare(host.store().find(files.root()).orElseThrow());
        }
        owedBytes = 0;
        // They are small, and no hub has them if the machine that made a copy is off.
        for (FileEntry overlay : overlays()) {
            if (!ended
                    && host.book().right().includes(Right.COMPUTE)
                    && !host.disk().hasWhole(overlay.piecesRoot())) {
                fetch(TransferMessage.FetchFile.of(overlay, new TransferMessage.Part.Whole()));
            }
        }
        for (FileEntry file : files.all()) {
            if (!ended && isMirror.getAsBoolean() && !host.disk().hasWhole(file.piecesRoot())) {
                // The room may have shrunk since the plan, and only a model that stays loaded may evict other files.
                if (!isKept
                        && file.size() - host.store().ownBytes(file.piecesRoot())
                                > host.disk().room()) {
                    throw new IOException("the disk has no room for a copy");
                }
                copy(file, isMirror);
            } else if (host.store().find(file.piecesRoot()).orElse(null) instanceof StoredFile here && here.isWhole()) {
                host.store().settle(file.piecesRoot()); // The machine may have ended right after the last piece.
            }
        }
    }

    private void copy(FileEntry file, BooleanSupplier isMirror) {
        TransferMessage.FetchFile wish =
                TransferMessage.FetchFile.copy(file, host.book().right() == Right.FILES);
        copying = wish;
        try {
            Future<?> done = host.bus().ask(BusAddresses.FETCH, wish);
            if (!isMirror.getAsBoolean()) { // The duty has ended before the fetcher knew of this request.
                stopCopying();
            }
            host.bus().await(done);
        } finally {
            copying = null;
        }
    }

    boolean isCopying() {
        return copying != null;
    }

    /** Ends the copy of a machine that is no mirror any more. Layers that it fetches to compute go on. */
    void stopCopying() {
        if (copying instanceof TransferMessage.FetchFile wish) {
            host.bus().tell(BusAddresses.FETCH_WITHDRAWN, wish);
        }
    }

    /** Of all models with these weights. */
    private List<FileEntry> overlays() {
        return host.list().listed().stream()
                .flatMap(entry -> Stream.ofNullable(entry.files()))
                .filter(other -> other.root().equals(files.root()))
                .flatMap(other -> other.overlays().all().stream())
                .toList();
    }

    private void fetch(TransferMessage.FetchFile wish) {
        host.bus().await(host.bus().ask(BusAddresses.FETCH, wish));
    }

    private void bringShare(StoredFile here) throws IOException {
        Pieces pieces = here.metainfo().pieces();
        Bitfield missing = Bitfield.none(pieces.count());
        for (LayerRange layers : share) {
            missing = missing.or(RequiredPieces.of(here, new TransferMessage.Part.Layers(layers))
                    .pieces()
                    .minus(here.verified()));
        }
        if (missing.isEmpty()) {
            return;
        }
        long left = missing.sizeIn(pieces);
        host.store().begin(here.metainfo(), left);
        long all = left;
        owedBytes = all;
        // Once a piece has come, a lost network is no trouble to end the pull's command with.
        var waiting = new RetryPolicy.Listener() {
            @Override
            public void note(String line) {
                LOG.debug("{}: {}", files.weights().name(), line);
            }

            @Override
            public void waits(String line) {
                awaited = line;
            }

            @Override
            public Duration patience() {
                return ended || owedBytes == all ? Duration.ZERO : RetryPolicy.PATIENCE;
            }
        };
        try (var remote = new RemoteGgufReader(host.variables(), files.origins(), waiting, Thread::sleep)) {
            for (int piece = missing.nextSet(0); piece >= 0 && !ended; piece = missing.nextSet(piece + 1)) {
                owedBytes = left;
                write(host, files.root(), piece, remote.read(pieces.offsetOf(piece), pieces.sizeOf(piece)));
                left -= pieces.sizeOf(piece);
                awaited = "";
            }
        }
        host.store().settle(files.root());
    }

    /** Checks a piece, stores it, and offers it to the members. */
    static void write(ModelsContext host, Hash256 root, int piece, byte[] bytes) throws IOException {
        if (!host.store().pieces().write(root, piece, ByteBuffer.wrap(bytes))) {
            throw new IOException(
                    "piece " + piece + " has another hash than when the model was pulled. Check the proxy or mirror.");
        }
        host.bus().tell(BusAddresses.PIECES_VERIFIED, new TransferMessage.PiecesVerified(root, piece, 1));
    }
}
