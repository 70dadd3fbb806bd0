package shoal.verticles.prefix;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.WorkerExecutor;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.LongConsumer;
import shoal.codec.base.Contact;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.wire.Urgency;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PrefixMessage;
import shoal.core.prefix.StateKind;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;

/** Lends KV cache files to other nodes through the piece server, and fetches theirs. One event loop. */
final class KvFileExchange {
    private static final int MOST_LOANS = 64;

    /** A loan ends so long after its coordinator has last seen it travel. */
    private static final long LOAN_MILLIS = Duration.ofMinutes(15).toMillis();

    private final Context context;
    private final PeerNetwork peers;
    private final CommandBus bus;
    private final ModelFileStore store;
    private final PrefixStore shelf;
    private final WorkerExecutor workers;
    private final Map<Hash256, PrefixStore.Cut> lent = new HashMap<>();
    private final Map<Hash256, Long> expiries = new HashMap<>();
    private final Map<Hash256, LongConsumer> arriving = new HashMap<>();

    KvFileExchange(
            Context context,
            PeerNetwork peers,
            CommandBus bus,
            ModelFileStore store,
            PrefixStore shelf,
            WorkerExecutor workers) {
        this.context = context;
        this.peers = peers;
        this.bus = bus;
        this.store = store;
        this.shelf = shelf;
        this.workers = workers;
        bus.listen(
                BusAddresses.FETCH_PROGRESS,
                news -> arriving.getOrDefault(news.piecesRoot(), _ -> {}).accept(news.verifiedBytes()));
    }

    Future<PrefixMessage> lend(StateKind kind, PageHashes pages, LayerRange layers, int from, KvCacheOwner owner) {
        if (lent.size() >= MOST_LOANS) {
            return Future.failedFuture(MOST_LOANS + " prefixes are lent already");
        }
        return workers.executeBlocking(() -> shelf.cut(kind, pages, layers, from, owner), false)
                .compose(cut -> workers.executeBlocking(() -> store.adoption().adopt(cut.path()), false)
                        .onFailure(_ -> discard(cut))
                        .map(file -> offer(cut, file)));
    }

    private PrefixMessage offer(PrefixStore.Cut cut, StoredFile file) {
        Hash256 root = file.piecesRoot();
        lent.put(root, cut);
        renew(root);
        onRevoked(cut.room(), () -> end(root));
        return new PrefixMessage.Lent(
                new PrefixMessage.Loan(peers.nodeId(), root, file.metainfo().length(), peers.advertised()));
    }

    void renew(Hash256 root) {
        if (lent.containsKey(root)) {
            cancelExpiry(root);
            expiries.put(root, context.owner().setTimer(LOAN_MILLIS, _ -> end(root)));
        }
    }

    private void cancelExpiry(Hash256 root) {
        if (expiries.remove(root) instanceof Long timer) {
            context.owner().cancelTimer(timer);
        }
    }

    /** Ends a loan at its lender, or at its borrower. */
    Future<?> end(Hash256 piecesRoot) {
        cancelExpiry(piecesRoot);
        if (arriving.containsKey(piecesRoot)) {
            bus.tell(BusAddresses.FETCH_CANCEL, piecesRoot);
        }
        return lent.remove(piecesRoot) instanceof PrefixStore.Cut cut
                ? context.executeBlocking(() -> store.remove(piecesRoot), false).eventually(() -> discard(cut))
                : Future.succeededFuture();
    }

    Future<?> endAll() {
        return Future.join(List.copyOf(lent.keySet()).stream().map(this::end).toList())
                .otherwiseEmpty();
    }

    private Future<?> discard(PrefixStore.Cut cut) {
        return context.executeBlocking(
                () -> {
                    cut.room().close();
                    return Files.deleteIfExists(cut.path());
                },
                false);
    }

    /** A file that the store declines fails before any byte travels. */
    Future<?> fetch(PrefixMessage.Loan loan, KvDiskCache.Wish wish, KvProgressReporter progress) {
        var file = new TransferMessage.FetchFile(
                loan.piecesRoot(),
                UUID.randomUUID() + StoredFile.LOAN,
                List.of(new Contact(loan.lender(), loan.addresses())),
                new TransferMessage.Part.Whole(),
                loan.size(),
                null,
                List.of(),
                wish.purpose() == KvDiskCache.Purpose.MIRROR ? Urgency.SOON : Urgency.NOW,
                true);
        return workers.executeBlocking(() -> shelf.reserve(wish, loan.size(), 0), false)
                .compose(room -> {
                    arriving.put(loan.piecesRoot(), progress.step(loan.size()));
                    var fetching = bus.ask(BusAddresses.FETCH, file).andThen(_ -> arriving.remove(loan.piecesRoot()));
                    onRevoked(room, () -> bus.tell(BusAddresses.FETCH_CANCEL, loan.piecesRoot()));
                    return fetching.compose(fetched -> workers.executeBlocking(() -> take(fetched.path(), room), false))
                            .eventually(() -> context.executeBlocking(
                                    () -> {
                                        room.close();
                                        return store.find(loan.piecesRoot())
                                                        .filter(StoredFile::isLoan)
                                                        .isPresent()
                                                && store.remove(loan.piecesRoot());
                                    },
                                    false));
                });
    }

    private Path take(Path fetched, KvDiskCache.Reservation room) throws IOException {
        if (!StoredFile.isLoan(fetched.toString())) {
            throw new IOException("the lender named a file that is no prefix");
        }
        return shelf.take(fetched, room);
    }

    private void onRevoked(KvDiskCache.Reservation room, Runnable action) {
        Future.fromCompletionStage(room.revoked, context).onSuccess(_ -> action.run());
    }
}
