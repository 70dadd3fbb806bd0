package shoal.verticles.pieceserver;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.PieceFrame;
import shoal.core.swarm.Bans;
import shoal.core.swarm.PeerKey;
import shoal.core.swarm.UploadScheduler;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.driver.RateLimitedLog;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PooledBuffer;

/**
 * Serves piece requests. Streams come in, {@link UploadScheduler} chooses the next request, and workers read the
 * pieces. It runs on the verticle's context.
 */
final class PieceUploader {
    private static final Logger LOG = LoggerFactory.getLogger(PieceUploader.class);
    private static final int MAX_STREAMS_PER_PEER = 16;
    private static final int FRAME_BYTES = 256 * 1024;
    private static final int MAX_FRAME_BYTES = PieceFrame.RequestPiece.MAX_BLOCKS * Pieces.BLOCK_SIZE;

    private final Vertx vertx;
    private final Context vertxContext;
    private final SplitGgufSeeder files;
    private final SeededFileIndex catalog;
    private final RateLimitedLog rateLimitedLog = new RateLimitedLog(PieceUploader.class);

    /** The files that have had their warning. Requests that were under way would each repeat it. */
    private final Set<Hash256> unreadable = new HashSet<>();

    private final StateMachineDriver<UploadScheduler.Input, UploadScheduler.Effect> scheduler;
    private final Map<NodeId, Requester> requesters = new HashMap<>();
    private final Map<PeerKey, NodeId> requesterIds = new HashMap<>();
    private final Map<Long, Request> requests = new HashMap<>();
    private final Set<UploadSession> sessions = new HashSet<>();
    /** Peers that requested pieces and did not read them, which blocks memory that other peers need. */
    private final Bans<NodeId> deaf = new Bans<>();

    private final AtomicLong sentBytes = new AtomicLong();
    /** Senders in this process that use another transport, keyed by their recipient's name. */
    private final Map<String, PeerKey> others = new HashMap<>();

    private final Map<Long, Turn> turns = new HashMap<>();
    /** The promises that complete when no session is left. */
    private final List<Promise<Void>> leaving = new ArrayList<>();

    private long nextKey;
    private long nextRequest;
    private boolean stopped;

    private record Turn(PeerKey to, Promise<TransferMessage.UploadTurn> come) {}

    /** Streams of one peer, which share one place in the queue. */
    private static final class Requester {
        final PeerKey key;
        int streams;

        Requester(PeerKey key) {
            this.key = key;
        }
    }

    private record Request(
            UploadSession session,
            PieceFrame.RequestPiece asked,
            long bytes,
            int frameBytes,
            SeededFile file,
            int firstPiece,
            int pieceCount,
            BitSet cancelled) {
        /**
         * Removes pieces from the request, and returns whether none are left. This has no effect once sending has
         * begun.
         */
        boolean cancel(PieceFrame.CancelRequest cancel) {
            long from = Math.max(cancel.firstBlock(), asked.firstBlock()) - asked.firstBlock();
            long to = Math.min(cancel.firstBlock() + cancel.blockCount(), asked.firstBlock() + asked.blockCount())
                    - asked.firstBlock();
            if (from < to) {
                cancelled.set((int) from, (int) to);
            }
            return cancelled.cardinality() == asked.blockCount();
        }

        void sent() {
            if (file.firstCopies != null) {
                file.firstCopies.sent(session.key(), firstPiece, pieceCount, StateMachineDriver.nowNanos());
            }
        }

        void notSent() {
            if (file.firstCopies != null) {
                file.firstCopies.takeBack(session.key(), firstPiece, pieceCount);
            }
        }
    }

    PieceUploader(Vertx vertx, SplitGgufSeeder files, SeededFileIndex catalog, UploadScheduler.Settings settings) {
        this.vertx = vertx;
        vertxContext = vertx.getOrCreateContext();
        this.files = files;
        this.catalog = catalog;
        scheduler = new StateMachineDriver<>(
                vertx, new UploadScheduler(settings), new UploadScheduler.Input.Tick(), this::carryOut);
    }

    /** Resets all streams, so that no peer waits for an answer. Returns whether there were any. */
    boolean stop() {
        stopped = true;
        scheduler.stop();
        boolean any = !sessions.isEmpty();
        Set.copyOf(sessions).forEach(UploadSession::leave);
        return any;
    }

    /** Succeeds as soon as no stream is open. */
    Future<Void> alone() {
        if (sessions.isEmpty()) {
            return Future.succeededFuture();
        }
        Promise<Void> alone = Promise.promise();
        leaving.add(alone);
        return alone.future();
    }

    /** Returns the total of piece bytes that the transport has taken. Any thread may call this. */
    long sentBytes() {
        return sentBytes.get();
    }

    void accept(FrameStream stream) {
        NodeId peer = stream.peer().id();
        if (deaf.has(peer, StateMachineDriver.nowNanos())) {
            stream.refuse(ErrorCode.BUSY, "what was sent to this peer before was not read; it may ask again later");
            return;
        }
        Requester requester = requesters.computeIfAbsent(peer, id -> {
            var key = new PeerKey(nextKey++);
            requesterIds.put(key, id);
            return new Requester(key);
        });
        if (requester.streams >= MAX_STREAMS_PER_PEER) {
            stream.refuse(ErrorCode.BUSY, "a peer may have " + MAX_STREAMS_PER_PEER + " streams for pieces");
            return;
        }
        requester.streams++;
        var session = new UploadSession(stream, requester.key, catalog, rateLimitedLog);
        sessions.add(session);
        stream.onClose(() -> {
            long now = StateMachineDriver.nowNanos();
            if (session.isDeaf() && !deaf.has(peer, now)) { // The ban applies once for all of its streams.
                deaf.add(peer, now);
            }
            closed(session, requester);
        });
        session.start(this::requested, this::withdrawn, this::told);
    }

    private void closed(UploadSession session, Requester requester) {
        session.close();
        sessions.remove(session);
        catalog.unfollow(session);
        withdraw(session, _ -> true);
        if (--requester.streams == 0) {
            scheduler.feed(new UploadScheduler.Input.PeerLeft(requester.key));
            NodeId id = requesterIds.remove(requester.key);
            if (id != null) {
                requesters.remove(id);
            }
            catalog.left(requester.key);
        }
        if (sessions.isEmpty()) {
            leaving.forEach(Promise::tryComplete);
            leaving.clear();
        }
    }

    private void requested(UploadSession session, PieceFrame.RequestPiece asked) {
        SeededFile file = catalog.at(asked.piecesRoot());
        if (file == null || !file.has(asked.firstBlock(), asked.blockCount())) {
            session.refuse(asked, ErrorCode.NOT_FOUND);
            return;
        }
        int firstPiece = file.pieceOf(asked.firstBlock());
        int pieceCount = file.pieceOf(asked.firstBlock() + asked.blockCount() - 1) - firstPiece + 1;
        if (!file.give(session, firstPiece, pieceCount, StateMachineDriver.nowNanos())) {
            session.refuse(asked, ErrorCode.ELSEWHERE);
            return;
        }
        long request = nextRequest++;
        long bytes = file.bytesOf(asked.firstBlock(), asked.blockCount());
        int frameBytes = Math.clamp(file.metainfo.pieceLength(), FRAME_BYTES, MAX_FRAME_BYTES);
        requests.put(
                request, new Request(session, asked, bytes, frameBytes, file, firstPiece, pieceCount, new BitSet()));
        scheduler.feed(new UploadScheduler.Input.Requested(session.key(), request, bytes));
    }

    /** Records a requester's pieces, so that other peers can be redirected to it. */
    private void told(UploadSession session, PieceFrame.Have have) {
        SeededFile file = catalog.at(have.piecesRoot());
        if (file != null) {
            file.told(session, have.firstPiece(), have.pieceCount());
        }
    }

    private void withdrawn(UploadSession session, PieceFrame.CancelRequest cancel) {
        withdraw(session, request -> request.asked.piecesRoot().equals(cancel.piecesRoot()) && request.cancel(cancel));
    }

    /**
     * Removes all these requests before the scheduler learns of any, since it could otherwise schedule another of them.
     */
    private void withdraw(UploadSession session, Predicate<Request> unwanted) {
        var gone = new ArrayList<Long>();
        requests.forEach((number, request) -> {
            if (request.session == session && unwanted.test(request)) {
                gone.add(number);
                request.notSent();
            }
        });
        gone.forEach(requests::remove);
        gone.forEach(number -> scheduler.feed(new UploadScheduler.Input.Withdrawn(session.key(), number)));
    }

    /** Queues an upload that uses another transport. It takes turns like any other. */
    Future<TransferMessage.UploadTurn> ask(TransferMessage.AskUpload wish) {
        PeerKey key = others.computeIfAbsent(wish.to(), _ -> new PeerKey(nextKey++));
        var turn = new Turn(key, Promise.promise());
        long request = nextRequest++;
        turns.put(request, turn);
        scheduler.feed(new UploadScheduler.Input.Requested(key, request, wish.bytes()));
        return turn.come.future();
    }

    void sent(TransferMessage.UploadSent news) {
        Turn turn = turns.remove(news.ticket());
        if (turn != null) {
            scheduler.feed(new UploadScheduler.Input.Sent(turn.to, news.ticket()));
        }
    }

    void left(TransferMessage.UploadLeft news) {
        PeerKey key = others.remove(news.to());
        if (key != null) {
            turns.values().removeIf(turn -> turn.to.equals(key));
            scheduler.feed(new UploadScheduler.Input.PeerLeft(key));
        }
    }

    private void carryOut(UploadScheduler.Effect effect) {
        switch (effect) {
            case UploadScheduler.Effect.Send(PeerKey peer, long request) -> send(peer, request);
            case UploadScheduler.Effect.Refuse(PeerKey _, long number) -> {
                Request request = requests.remove(number);
                Turn turn = turns.remove(number);
                if (turn != null) {
                    turn.come.tryFail("too much waits to be sent already; ask again later");
                }
                if (request != null) {
                    request.notSent();
                    request.session.refuse(request.asked, ErrorCode.BUSY);
                }
            }
            case UploadScheduler.Effect.Drop(PeerKey peer) -> drop(peer);
        }
    }

    /** Closes a peer's streams, which frees its reserved pieces and the memory of those in flight. */
    private void drop(PeerKey peer) {
        List<Turn> its =
                turns.values().stream().filter(turn -> turn.to.equals(peer)).toList();
        turns.values().removeAll(its);
        its.forEach(turn -> turn.come.tryFail("nothing is taken of what was sent before"));
        for (UploadSession session : Set.copyOf(sessions)) {
            if (session.key().equals(peer)) {
                session.leaveUnread();
            }
        }
    }

    /**
     * Reads on a worker, and reports when the transport has taken the bytes, so that reading never runs ahead of
     * sending.
     */
    private void send(PeerKey peer, long number) {
        Turn turn = turns.get(number);
        if (turn != null) {
            turn.come.tryComplete(new TransferMessage.UploadTurn(number));
            return;
        }
        Request request = requests.remove(number);
        if (request == null) {
            scheduler.feed(new UploadScheduler.Input.Sent(peer, number));
            return;
        }
        PieceFrame.RequestPiece asked = request.asked;
        vertx.executeBlocking(() -> read(request), false)
                .onFailure(failure -> {
                    if (stopped) { // A worker was interrupted, and the piece is no longer needed.
                        return;
                    }
                    LOG.atLevel(unreadable.add(asked.piecesRoot()) ? Level.WARN : Level.DEBUG)
                            .log("[TORRENT] cannot read a piece: {}", failure.getMessage());
                    request.session.refuse(asked, ErrorCode.NOT_FOUND);
                    catalog.recheck(asked.piecesRoot());
                })
                .compose(parts -> send(request, parts))
                .onSuccess(_ -> {
                    sentBytes.addAndGet(request.bytes);
                    vertxContext.runOnContext(_ -> request.sent());
                })
                .onFailure(_ -> vertxContext.runOnContext(_ -> request.notSent()))
                .onComplete(_ -> scheduler.feed(new UploadScheduler.Input.Sent(peer, number)));
    }

    /**
     * Reads a request on a worker, in one buffer per frame. The receiver can then hash the first frame while the last
     * is in flight, and each buffer is reusable as soon as the transport has taken it.
     */
    private List<PooledBuffer> read(Request request) throws IOException {
        PieceFrame.RequestPiece asked = request.asked;
        var parts = new ArrayList<PooledBuffer>();
        try {
            int frameBlocks = request.frameBytes / Pieces.BLOCK_SIZE;
            for (int block = 0; block < asked.blockCount(); block += frameBlocks) {
                int blocks = Math.min(frameBlocks, asked.blockCount() - block);
                PooledBuffer part = PooledBuffer.of((int) request.file.bytesOf(asked.firstBlock() + block, blocks));
                parts.add(part);
                files.read(asked.piecesRoot(), asked.firstBlock() + block, blocks, part.bytes());
            }
            return parts;
        } catch (IOException | RuntimeException failure) {
            parts.forEach(PooledBuffer::release);
            throw failure;
        }
    }

    private Future<?> send(Request request, List<PooledBuffer> parts) {
        var sent = new ArrayList<Future<Void>>();
        int block = 0;
        for (PooledBuffer part : parts) {
            ByteBuffer data = part.bytes();
            int blocks = Math.ceilDiv(data.remaining(), Pieces.BLOCK_SIZE);
            if (request.cancelled.nextClearBit(block) >= block + blocks) {
                part.release();
            } else {
                var frame =
                        new PieceFrame.PieceData(request.asked.piecesRoot(), request.asked.firstBlock() + block, data);
                sent.add(request.session
                        .send(frame)
                        .onSuccess(_ -> scheduler.feed(new UploadScheduler.Input.Taken(request.session.key())))
                        .onComplete(_ -> part.release()));
            }
            block += blocks;
        }
        return Future.join(sent);
    }
}
