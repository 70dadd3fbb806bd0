package shoal.verticles.cli.files;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteRange;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerBytes;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.core.swarm.Bitfield;
import shoal.engine.model.ArrivingBytes;
import shoal.engine.model.ModelFile;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.store.StoredFile;

/**
 * A model whose header is in the store, and whose tensors are fetched in the order in which they are computed. It owns the peer that
 * fetches them. Safe for several threads; one at a time waits for bytes that are missing.
 */
public final class ModelArrival implements ArrivingBytes, AutoCloseable {
    private static final long POLL_MILLIS = 100;

    private final CommandPeer peer;
    private final Metainfo file;
    private final Gguf header;
    private final TorrentLink link;
    private final WishList wishes;
    private final CompletableFuture<Boolean> begun = new CompletableFuture<>();
    private final BitSet held;
    private List<WishList.Run> awaited = List.of();

    /**
     * When this run of pieces has arrived, the priorities are renewed. It is null while the download knows all of them.
     */
    private WishList.@Nullable Run renewal;

    private @Nullable String failure;
    private boolean closed;
    private volatile boolean whole;
    private volatile BooleanSupplier cancelled = () -> false;
    private volatile Listener listener = new Listener() {};

    /** It is called on an event loop. */
    public interface Listener {
        default void progress(long verifiedBytes) {}

        /** The rest will not come. @param reason one line with cause and remedy */
        default void failed(String reason) {}
    }

    ModelArrival(CommandPeer peer, StoredFile here, Gguf header, TorrentLink link) {
        this.link = link;
        this.peer = peer;
        this.header = header;
        file = here.metainfo();
        held = here.verified().toBitSet();
        wishes = new WishList(file.pieceLength(), LayerBytes.inComputingOrder(header));
    }

    public String name() {
        return file.name();
    }

    public long size() {
        return file.length();
    }

    public Gguf header() {
        return header;
    }

    /** Its link, with the file's pieces root. */
    public TorrentLink link() {
        return link;
    }

    /** Where the file lies now; it moves when it becomes whole. */
    public Path path() {
        return stored().path();
    }

    private StoredFile stored() {
        return peer.store
                .find(file.piecesRoot())
                .orElseThrow(() -> new IllegalStateException(name() + " has left the store"));
    }

    public synchronized long verifiedBytes() {
        return Bitfield.of(held, file.pieces().count()).sizeIn(file.pieces());
    }

    public void listen(Listener next) {
        listener = next;
    }

    /** A wait ends with a {@link CancellationException} while this is true. */
    public void cancelWhen(BooleanSupplier condition) {
        cancelled = condition;
    }

    /** Starts to fetch the tensors, and maps the file. The caller closes it before this. */
    public ModelFile begin() throws IOException {
        peer.bus.listen(BusAddresses.PIECES_VERIFIED, this::verified);
        peer.bus.listen(BusAddresses.FETCH_PROGRESS, news -> listener.progress(news.verifiedBytes()));
        peer.bus.listen(BusAddresses.FETCH_BEGUN, _ -> {
            wish();
            begun.complete(true);
        });
        peer.bus
                .ask(
                        BusAddresses.FETCH,
                        new TransferMessage.FetchFile(
                                file.piecesRoot(), name(), List.of(), new TransferMessage.Part.Whole(), 0, null))
                .onComplete(result -> ended(result.succeeded() ? null : ErrorLine.of(result.cause())));
        begun.join(); // Until then a copy on this machine may take the sparse file's place.
        StoredFile now = stored();
        synchronized (this) {
            if (failure != null) {
                throw new IOException(failure);
            }
            held.or(now.verified().toBitSet());
        }
        try {
            return ModelFile.openSparse(now.path(), this);
        } catch (IOException moved) {
            return ModelFile.openSparse(path(), this);
        }
    }

    private synchronized void verified(TransferMessage.PiecesVerified news) {
        if (!news.piecesRoot().equals(file.piecesRoot())) {
            return;
        }
        held.set(news.firstPiece(), news.firstPiece() + news.pieceCount());
        if (renewal != null && renewal.isIn(held)) {
            wish();
        }
        notifyAll();
    }

    private void ended(@Nullable String reason) {
        synchronized (this) {
            if (reason == null) {
                held.set(0, file.pieces().count());
                whole = true;
            }
            failure = reason;
            begun.complete(true);
            notifyAll();
            if (closed) {
                return;
            }
        }
        if (reason == null) {
            listener.progress(size());
        } else {
            listener.failed(reason);
        }
    }

    /** The download serves the latest wish first, so the least urgent one is sent first. */
    private synchronized void wish() {
        List<WishList.Run> runs = wishes.next(awaited, held);
        renewal = runs.size() < WishList.MAX_RUNS ? null : runs.get(WishList.MAX_RUNS / 4);
        for (WishList.Run run : runs.reversed()) {
            peer.bus.tell(
                    BusAddresses.FETCH_FIRST,
                    new TransferMessage.FetchFirst(file.piecesRoot(), run.first(), run.end() - run.first()));
        }
    }

    @Override
    public boolean isWhole() {
        return whole;
    }

    @Override
    public synchronized boolean holds(long offset, long size) {
        return areHere(wishes.runs(List.of(new ByteRange(offset, size))));
    }

    private boolean areHere(List<WishList.Run> runs) {
        return runs.stream().allMatch(run -> run.isIn(held));
    }

    @Override
    public synchronized void await(List<ByteRange> ranges) {
        List<WishList.Run> runs = wishes.runs(ranges.stream()
                .sorted(Comparator.comparingLong(ByteRange::offset))
                .toList());
        if (!areHere(runs)) {
            awaited = runs;
            wish();
            waitUntil(() -> areHere(runs));
        }
    }

    /** Waits until the file is whole, and fails as {@link #await}. */
    public synchronized void awaitWhole() {
        waitUntil(() -> whole);
    }

    private void waitUntil(BooleanSupplier done) {
        try {
            while (!done.getAsBoolean()) {
                if (failure != null) {
                    throw new UncheckedIOException(failure, new IOException(failure));
                }
                if (cancelled.getAsBoolean()) {
                    throw new CancellationException("the wait for " + name() + " was stopped");
                }
                wait(POLL_MILLIS);
            }
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw new CancellationException("the wait for " + name() + " was interrupted");
        }
    }

    /** What has arrived stays in the store. */
    @Override
    public void close() throws IOException {
        synchronized (this) {
            closed = true;
        }
        peer.close();
    }
}
