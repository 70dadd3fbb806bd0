package shoal.verticles.torrent;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.eventbus.ReplyException;
import io.vertx.core.eventbus.ReplyFailure;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.function.Function;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.core.swarm.RateLimit;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.PooledBuffer;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;

/** The store's files as the swarms see them, and the way by which their bytes leave: in turns under the piece server's upload limits. */
final class HeldFiles {
    private static final int MAX_BATCH_BYTES = 512 * 1024;
    /** Under a limit, a batch is what leaves in this part of a second, or a client would take the pauses for a stall. */
    private static final int BATCHES_PER_SECOND = 8;

    final Vertx vertx;
    final ModelFileStore store;

    private final CommandBus bus;
    private final long lowestLimit;
    private long sentBytes;
    private final Map<Hash256, HeldFile> files = new HashMap<>();
    /** The turns that each leecher waits for; the piece server does not answer those of one that has left. */
    private final Map<String, Set<Promise<TransferMessage.UploadTurn>>> waiting = new HashMap<>();

    HeldFiles(Vertx vertx, ModelFileStore store, CommandBus bus, Profile.Upload limits) {
        this.vertx = vertx;
        this.store = store;
        this.bus = bus;
        lowestLimit = Math.min(
                RateLimit.orUnlimited(limits.bytesPerSecond()), RateLimit.orUnlimited(limits.bytesPerSecondPerPeer()));
    }

    /** One object for each content, however many torrents have it. It learns from the store which pieces are there. */
    HeldFile of(Metainfo stored) {
        HeldFile held = files.compute(
                stored.piecesRoot(),
                (_, known) -> known != null && known.metainfo().pieces().equals(stored.pieces())
                        ? known
                        : new HeldFile(this, stored));
        vertx.executeBlocking(() -> store.find(stored.piecesRoot()).orElse(null), false)
                .onSuccess(file -> {
                    if (file != null && file.metainfo().pieces().equals(stored.pieces())) {
                        held.add(file.verified().toBitSet());
                    }
                });
        return held;
    }

    /** Returns the shared object for a file whose pieces are already known. */
    HeldFile of(StoredFile stored) {
        HeldFile held = of(stored.metainfo());
        held.add(stored.verified().toBitSet());
        return held;
    }

    void verified(TransferMessage.PiecesVerified news) {
        HeldFile held = files.get(news.piecesRoot());
        for (int i = 0; held != null && i < news.pieceCount(); i++) {
            held.add(news.firstPiece() + i);
        }
    }

    void forget(Hash256 piecesRoot) {
        files.remove(piecesRoot);
    }

    long sentBytes() {
        return sentBytes;
    }

    int batchBytes() {
        return Math.clamp(lowestLimit / BATCHES_PER_SECOND, Pieces.BLOCK_SIZE, MAX_BATCH_BYTES);
    }

    /** Waits for the leecher's turn, reads on a worker, and sends. */
    Future<Void> upload(String taker, int bytes, Callable<PooledBuffer> read, Function<ByteBuffer, Future<Void>> send) {
        Promise<TransferMessage.UploadTurn> turn = Promise.promise();
        Set<Promise<TransferMessage.UploadTurn>> turns = waiting.computeIfAbsent(taker, _ -> new HashSet<>());
        turns.add(turn);
        bus.ask(BusAddresses.ASK_UPLOAD, new TransferMessage.AskUpload(taker, bytes))
                .recover(this::withoutPieceServer)
                .onSuccess(turn::tryComplete)
                .onFailure(turn::tryFail);
        return turn.future()
                .andThen(_ -> turns.remove(turn))
                .compose(given -> vertx.executeBlocking(read, false)
                        .compose(lease -> Future.succeededFuture()
                                .compose(_ -> send.apply(lease.bytes()))
                                .andThen(_ -> lease.release()))
                        .onSuccess(_ -> sentBytes += bytes)
                        .andThen(_ ->
                                bus.tell(BusAddresses.UPLOAD_SENT, new TransferMessage.UploadSent(given.ticket()))));
    }

    /** A process that only fetches has no piece server, and may still upload unless a limit is set. */
    private Future<TransferMessage.UploadTurn> withoutPieceServer(Throwable failure) {
        boolean absent = failure instanceof ReplyException reply && reply.failureType() == ReplyFailure.NO_HANDLERS;
        return absent && lowestLimit == RateLimit.UNLIMITED
                ? Future.succeededFuture(new TransferMessage.UploadTurn(-1))
                : Future.failedFuture(failure);
    }

    void left(String taker) {
        Set<Promise<TransferMessage.UploadTurn>> turns = waiting.remove(taker);
        if (turns != null) {
            bus.tell(BusAddresses.UPLOAD_LEFT, new TransferMessage.UploadLeft(taker));
            List.copyOf(turns).forEach(turn -> turn.tryFail("it has left"));
        }
    }
}
