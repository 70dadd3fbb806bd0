package shoal.verticles.pieceserver;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Hash256;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.PieceFrame;
import shoal.codec.wire.Right;
import shoal.core.swarm.PeerKey;
import shoal.verticles.driver.RateLimitedLog;
import shoal.verticles.peer.FrameStream;

/**
 * One peer's stream of requests. File lists, metadata and bitfields are answered in order, and pieces when their turn
 * comes. It runs on the verticle's context.
 */
final class UploadSession {
    /**
     * The most answers, refusals and announcements that may wait for the transport. A peer that never reads is dropped
     * at this limit.
     */
    private static final int MAX_UNSENT = 4096;
    /** Announcements are batched for this long, since a datagram costs the same for many pieces as for one. */
    private static final long GATHERING_MILLIS = 10;

    private final FrameStream stream;
    private final PeerKey key;
    private final SeededFileIndex catalog;
    private final RateLimitedLog log;
    private final Map<SeededFile, BitSet> news = new HashMap<>();
    private Future<Void> lastAnswer = Future.succeededFuture();
    /** The file that the peer follows, from the moment its bitfield is sent. */
    private @Nullable SeededFile follows;

    private int unsent;
    private boolean deaf;
    private boolean closed;

    UploadSession(FrameStream stream, PeerKey key, SeededFileIndex catalog, RateLimitedLog log) {
        this.log = log;
        this.stream = stream;
        this.key = key;
        this.catalog = catalog;
    }

    PeerKey key() {
        return key;
    }

    void start(
            BiConsumer<UploadSession, PieceFrame.RequestPiece> requested,
            BiConsumer<UploadSession, PieceFrame.CancelRequest> withdrawn,
            BiConsumer<UploadSession, PieceFrame.Have> told) {
        stream.onDrain(this::tellNews);
        stream.onEnd(stream::end);
        stream.onFrame(frame -> {
            if (closed) {
                return;
            }
            switch (frame) {
                case PieceFrame.ListFiles _ -> answer(() -> Future.<Frame>succeededFuture(catalog.fileList()));
                case PieceFrame.RequestMetadata(Hash256 hash) ->
                    answer(() -> catalog.metadata(hash)
                            .<Frame>map(found -> found == null || isHidden(hash) ? notHere(hash) : found));
                case PieceFrame.Follow(Hash256 root) -> answer(() -> find(root).<Frame>map(file -> follow(root, file)));
                case PieceFrame.RequestPiece request
                when isHidden(request.piecesRoot()) -> refuse(request, ErrorCode.NOT_FOUND);
                case PieceFrame.RequestPiece request -> requested.accept(this, request);
                case PieceFrame.CancelRequest cancel -> withdrawn.accept(this, cancel);
                case PieceFrame.Have have -> told.accept(this, have);
                default -> {
                    log.warn("{} sent {}, which is no question", stream.peer(), frame.type());
                    stream.refuse(ErrorCode.MALFORMED, frame.type() + " is no question");
                    stream.reset();
                }
            }
        });
    }

    /** A loan reveals a prompt. Its hash is a secret, and even with that a peer must be one that may compute. */
    private boolean isHidden(Hash256 hash) {
        SeededFile file = catalog.known(hash);
        return file != null
                && file.isLoan()
                && !(stream.peer().isTrusted() && stream.peer().right().includes(Right.COMPUTE));
    }

    /** Gives the stream up. */
    void leave() {
        stream.reset();
    }

    void leaveUnread() {
        log.warn("{} asks and does not read; its stream is closed", stream.peer());
        deaf = true;
        leave();
    }

    /** Whether it was closed because its peer does not read. */
    boolean isDeaf() {
        return deaf;
    }

    void close() {
        closed = true;
        news.clear();
    }

    private Frame follow(Hash256 root, @Nullable SeededFile file) {
        if (file == null || !file.metainfo.piecesRoot().equals(root) || isHidden(root)) {
            return notHere(root);
        }
        follows = file;
        return file.holding();
    }

    /** Where others reach the peer; null if it takes no connections. */
    @Nullable Contact contact() {
        return stream.peer().isReachable() ? stream.peer().contact() : null;
    }

    /** Sends an optional frame, unless the peer is behind with reading. */
    void hint(Frame frame) {
        if (!closed && !stream.isFull()) {
            send(frame);
        }
    }

    private Future<@Nullable SeededFile> find(Hash256 hash) {
        SeededFile file = catalog.known(hash);
        return file == null ? catalog.lookUp(hash) : Future.succeededFuture(file);
    }

    private static Frame notHere(Hash256 hash) {
        return new ConnectionFrame.Refused(ErrorCode.NOT_FOUND, "no file " + hash.toShortHex() + " is here");
    }

    /**
     * Queues an answer. Each is built only after the transport has taken the previous one, because a small request may
     * have a large answer.
     */
    private void answer(Supplier<Future<Frame>> question) {
        if (!count()) {
            return;
        }
        lastAnswer = lastAnswer
                .transform(_ -> closed ? Future.failedFuture("the stream is closed") : question.get())
                .otherwise(_ -> new ConnectionFrame.Refused(ErrorCode.INTERNAL, "the file cannot be read"))
                .compose(frame -> {
                    unsent--;
                    Promise<Void> taken = Promise.promise();
                    send(frame).onComplete(_ -> stream.context().runOnContext(_ -> taken.complete()));
                    SeededFile file = follows;
                    follows = null;
                    if (file != null && !closed) {
                        file.follow(this);
                    }
                    return taken.future();
                });
    }

    void refuse(PieceFrame.RequestPiece asked, ErrorCode code) {
        send(new PieceFrame.PieceRefused(asked.piecesRoot(), asked.firstBlock(), code));
    }

    /** Announces a piece shortly, batched with others, or when the stream has room again. */
    void tellHave(SeededFile file, int piece) {
        if (closed) {
            return;
        }
        if (news.isEmpty()) {
            stream.context().owner().setTimer(GATHERING_MILLIS, _ -> tellNews());
        }
        news.computeIfAbsent(file, _ -> new BitSet()).set(piece);
    }

    private void tellNews() {
        if (closed || stream.isFull() || news.isEmpty()) {
            return;
        }
        var frames = new ArrayList<Frame>();
        news.forEach((file, pieces) -> frames.addAll(PieceFrame.Have.ofAll(file.metainfo.piecesRoot(), pieces)));
        news.clear();
        counted(() -> stream.send(frames));
    }

    Future<Void> send(Frame frame) {
        return counted(() -> stream.send(frame));
    }

    private Future<Void> counted(Supplier<Future<Void>> sending) {
        if (closed || !count()) {
            return Future.failedFuture("the stream is closed");
        }
        return sending.get().onComplete(_ -> stream.context().runOnContext(_ -> unsent--));
    }

    /** Returns whether one more frame may wait to be sent. If not, it resets the stream. */
    private boolean count() {
        if (++unsent <= MAX_UNSENT) {
            return true;
        }
        leaveUnread();
        return false;
    }
}
