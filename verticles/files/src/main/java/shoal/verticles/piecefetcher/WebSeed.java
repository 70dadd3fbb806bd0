package shoal.verticles.piecefetcher;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.PieceFrame;
import shoal.core.swarm.Bitfield;
import shoal.verticles.web.HttpDownloadClient;
import shoal.verticles.web.HttpStatusException;
import shoal.verticles.web.PermanentFailureException;

/**
 * Adapts a {@link WebSeedClient} to behave like a peer, until its first failure. It has the whole file if the server
 * supports ranges on a file of that size, and its data is verified like any peer's. Each request runs on a virtual
 * thread, where an interrupt closes the socket. This class is thread-safe.
 */
final class WebSeed {
    private static final long MAX_PAUSE_SECONDS = 86_400;

    /** These callbacks run on the requests' threads, and must not block. */
    interface Listener {
        void heard(WebSeed seed, Frame frame);

        /**
         * @param forLong whether the failure is likely to last
         * @param pause that the server asks for; may be zero
         */
        void failed(WebSeed seed, String why, boolean forLong, Duration pause);
    }

    private interface Request {
        Frame answer() throws IOException;
    }

    private final WebSeedClient server;
    private final Supplier<@Nullable Metainfo> known;
    private final Listener listener;
    private final ArrayDeque<PieceFrame.RequestPiece> waiting = new ArrayDeque<>();
    private final Map<Thread, Frame> running = new HashMap<>();
    private boolean closed;

    WebSeed(WebSeedClient server, Supplier<@Nullable Metainfo> known, Listener listener) {
        this.server = server;
        this.known = known;
        this.listener = listener;
    }

    /** Handles a frame that the fetch would send to a peer. */
    synchronized void send(Frame frame) {
        if (closed) {
            return;
        }
        switch (frame) {
            case PieceFrame.ListFiles _ -> listener.heard(this, new PieceFrame.FileList(List.of()));
            case PieceFrame.RequestMetadata(Hash256 hash) -> start(frame, () -> metadata(hash));
            case PieceFrame.Follow(Hash256 root) -> start(frame, () -> probe(root));
            case PieceFrame.RequestPiece request -> waiting.add(request);
            case PieceFrame.CancelRequest(Hash256 root, long firstBlock, int blockCount) ->
                cancel(new PieceFrame.RequestPiece(root, firstBlock, blockCount));
            default -> throw new IllegalStateException("a web server is not told " + frame.type());
        }
        startWaiting();
    }

    synchronized void close() {
        closed = true;
        waiting.clear();
        running.keySet().forEach(Thread::interrupt);
        running.clear();
    }

    private Frame metadata(Hash256 hash) throws IOException {
        return server.torrent(hash)
                .<Frame>map(found -> new PieceFrame.Metadata(
                        ByteBuffer.wrap(found.infoBytes()), ByteBuffer.wrap(found.pieceLayer())))
                .orElseGet(() -> new ConnectionFrame.Refused(
                        ErrorCode.NOT_FOUND, "there is no .torrent beside it; fetch takes one by --torrent"));
    }

    /** Requests one byte. The response shows the file's size, and whether ranges are supported. */
    private Frame probe(Hash256 root) throws IOException {
        server.range(metainfo(), 0, 1);
        return new PieceFrame.Holding(
                root, ByteBuffer.wrap(Bitfield.all(metainfo().pieces().count()).toBytes()));
    }

    private Frame blocks(PieceFrame.RequestPiece asked) throws IOException {
        int size = (int) metainfo().pieces().sizeOfBlocks(asked.firstBlock(), asked.blockCount());
        byte[] bytes = server.range(metainfo(), asked.firstBlock() * Pieces.BLOCK_SIZE, size);
        return new PieceFrame.PieceData(asked.piecesRoot(), asked.firstBlock(), ByteBuffer.wrap(bytes));
    }

    private Metainfo metainfo() {
        return Objects.requireNonNull(known.get(), "pieces are asked for only after the metadata");
    }

    private void startWaiting() {
        while (!waiting.isEmpty() && running.size() < server.concurrency()) {
            PieceFrame.RequestPiece next = waiting.remove();
            start(next, () -> blocks(next));
        }
    }

    private void start(Frame question, Request request) {
        Thread thread = Thread.ofVirtual().name("web-seed").unstarted(() -> {
            try {
                answered(request.answer());
            } catch (IOException failure) {
                failed(failure);
            } catch (RuntimeException failure) {
                failed(new IOException(failure.getMessage(), failure));
            }
        });
        running.put(thread, question);
        thread.start();
    }

    private synchronized void answered(Frame answer) {
        if (running.remove(Thread.currentThread()) != null) {
            listener.heard(this, answer);
            startWaiting();
        }
    }

    private synchronized void failed(IOException failure) {
        Frame question = running.remove(Thread.currentThread());
        if (question == null) {
            return; // The request was cancelled.
        }
        if (failure instanceof HttpStatusException refusal) {
            int status = refusal.status();
            if ((status == 429 || status == 503) && question instanceof PieceFrame.RequestPiece) {
                server.slowDown();
            }
            long seconds = Math.min(refusal.retryAfterSeconds(), MAX_PAUSE_SECONDS);
            String why = "answers " + status
                    + (seconds > 0 ? " and asks to wait " + seconds + " s" : "")
                    + (status == 401 || status == 403 ? "; it needs a valid login or a new link" : "");
            listener.failed(
                    this,
                    why,
                    !refusal.isTransient() && question instanceof PieceFrame.Follow,
                    Duration.ofSeconds(seconds));
        } else {
            listener.failed(
                    this,
                    HttpDownloadClient.reason(failure),
                    failure instanceof PermanentFailureException,
                    Duration.ZERO);
        }
        close();
    }

    private void cancel(PieceFrame.RequestPiece request) {
        waiting.remove(request);
        for (Thread thread : List.copyOf(running.keySet())) {
            if (running.remove(thread, request)) {
                thread.interrupt();
            }
        }
    }
}
