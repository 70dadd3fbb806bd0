package shoal.verticles.piecefetcher;

import io.vertx.core.Vertx;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SplittableRandom;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.PieceFrame;
import shoal.codec.wire.Urgency;
import shoal.core.swarm.Bitfield;
import shoal.core.swarm.Download;
import shoal.core.swarm.Download.Effect;
import shoal.core.swarm.Download.Input;
import shoal.core.swarm.PeerKey;
import shoal.core.swarm.Precedence;
import shoal.core.swarm.RateLimit;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.driver.RateLimitedLog;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.PooledBuffer;
import shoal.verticles.peer.TorrentPeer;
import shoal.verticles.store.ModelFileStore;

/**
 * Transfers the pieces of one file. It carries out the effects of {@link Download} on the joined sources, and hands
 * complete pieces to the store. Everything runs on the fetch's context, except disk access and hashing, which run on
 * workers.
 */
final class PieceTransfer {

    /** Hashing is fastest with many blocks in one call, and one batch is what another worker may wait for. */
    private static final int BATCH_PIECES = 16;

    private static final long BATCH_BYTES = 4L << 20;
    private static final int MAX_FIRST = 64;
    /** Announcements are batched for this long, since a datagram costs the same for many pieces as for one. */
    private static final long GATHERING_MILLIS = 10;

    /** The most workers that hash and write one file. More would wait for the kernel's file lock. */
    private static final int MAX_WRITERS = Math.clamp(Runtime.getRuntime().availableProcessors() / 2, 1, 4);

    /** Callbacks to the transfer's owner. */
    interface Listener {
        void firstRequest(DownloadSource source);

        void data(DownloadSource source);

        void drop(DownloadSource source, String why);

        void needsPeers();

        void finished();

        /** No source gives what is missing, which the cause names. */
        void stalled(String cause);

        /** This machine cannot go on, as when its disk is full. The cause has the remedy. */
        void failed(String cause, Bitfield missing);
    }

    private final Vertx vertx;
    private final ModelFileStore store;
    private final CommandBus bus;
    private final Metainfo metainfo;
    private final Listener listener;
    private final Pieces shape;
    private final Download.Settings settings;
    private final RateLimit limit;
    private final Map<PeerKey, DownloadSource> joined = new HashMap<>();
    private final ArrayDeque<Whole> whole = new ArrayDeque<>();
    /** The prioritised ranges, newest last, kept for a download that starts later. */
    private final ArrayDeque<Input.Prioritise> first = new ArrayDeque<>();

    private int writers;

    /** A piece whose bytes are all here, and not yet hashed. */
    private record Whole(PeerKey peer, DownloadSource source, int piece, DownloadSource.Piece data) {}

    /** Each source's pieces, kept for a download that starts later. */
    private final Map<PeerKey, BitSet> holdings = new HashMap<>();

    private @Nullable Download download;
    private @Nullable StateMachineDriver<Input, Effect> driver;
    private long earlierPeers;
    private long earlierOrigin;
    private long earlierWeb;
    /** The part of the peers' bytes that came from torrent clients and tabs. */
    private final Map<TransferMessage.Source, Long> foreignBytes = new EnumMap<>(TransferMessage.Source.class);

    private final BitSet counted = new BitSet();
    private long localBytes;
    private long wantedBytes;
    private final RateLimitedLog log = new RateLimitedLog(PieceTransfer.class);
    private boolean tells;
    private boolean storageFailed;
    private Precedence precedence = Precedence.FIRST;

    /** Creates a transfer without sources or wanted pieces. */
    PieceTransfer(
            Vertx vertx,
            ModelFileStore store,
            CommandBus bus,
            Metainfo metainfo,
            Download.Settings settings,
            RateLimit limit,
            Listener listener) {
        this.vertx = vertx;
        this.store = store;
        this.bus = bus;
        this.metainfo = metainfo;
        this.settings = settings;
        this.limit = limit;
        this.listener = listener;
        shape = metainfo.pieces();
    }

    /**
     * Fetches these pieces from current and future sources. This replaces any earlier request.
     *
     * @param verified the pieces that are here
     * @param local the pieces that were here before the transfer, for the statistics
     * @param isAll whether this is the last request; only that one reports progress
     */
    void want(Bitfield pieces, Bitfield verified, Bitfield local, boolean isAll) {
        stop();
        tells = isAll;
        if (download != null) {
            Download.Totals totals = download.totals();
            earlierPeers += totals.peers();
            earlierOrigin += totals.origin();
            earlierWeb += totals.web();
        }
        localBytes = local.and(pieces).sizeIn(shape);
        wantedBytes = pieces.sizeIn(shape);
        Download begun = new Download(shape, pieces, verified, settings, limit, new SplittableRandom());
        if (download != null && !joined.isEmpty()) {
            begun.skipFirstPause(); // A header comes in up to a dozen steps.
        }
        download = begun;
        driver = new StateMachineDriver<>(
                vertx,
                begun,
                new Input.Tick(),
                this::carryOut,
                (_, fault) -> listener.failed("this program failed with " + fault, begun.missing()));
        rank(precedence);
        joined.entrySet().stream()
                .map(each -> new Input.PeerJoined(
                        each.getKey(),
                        each.getValue().sourceClass(),
                        Bitfield.of(holdings.getOrDefault(each.getKey(), new BitSet()), shape.count())))
                .sorted(Comparator.comparing(
                        Input.PeerJoined::sourceClass)) // The origin would be asked before its peers are known.
                .toList()
                .forEach(this::feed);
        first.forEach(this::feed);
        feed(new Input.Tick());
    }

    void rank(Precedence now) {
        precedence = now;
        feed(new Input.Ranked(
                now,
                joined.keySet().stream()
                        .filter(key -> Objects.requireNonNull(joined.get(key)).isPaceable())
                        .collect(Collectors.toSet())));
    }

    /** These pieces go before others from now on. */
    void first(int firstPiece, int pieceCount) {
        first.removeIf(old -> old.firstPiece() == firstPiece && old.pieceCount() == pieceCount);
        first.add(new Input.Prioritise(firstPiece, pieceCount));
        if (first.size() > MAX_FIRST) {
            first.remove();
        }
        feed(first.getLast());
    }

    void stop() {
        if (driver != null) {
            driver.stop();
        }
        whole.forEach(next -> next.data.close());
        whole.clear();
    }

    private void feed(Input input) {
        storageFailed |= input instanceof Input.StorageFailed;
        if (driver != null) {
            driver.feed(input);
        }
    }

    /** Bytes of the pieces that are wanted. */
    long wantedBytes() {
        return wantedBytes;
    }

    boolean isOurs(Hash256 root) {
        return metainfo.piecesRoot().equals(root);
    }

    // ------------------------------------------------------------------------------------------------ what peers say

    /** A source has said what it has. */
    void join(DownloadSource source, PieceFrame.Holding holding) {
        if (!isOurs(holding.piecesRoot())) {
            return;
        }
        // A foreign torrent may have another piece length than the peer's. Blocks are the same, so a whole file is of
        // use all the same.
        source.cutsOtherwise = source.files.stream()
                .filter(file -> isOurs(file.piecesRoot()))
                .findFirst()
                .filter(file ->
                        !metainfo.plain().named(file.name()).infoHash().hash().equals(file.infoHash()))
                .isPresent();
        join(
                source,
                source.cutsOtherwise
                        ? Bitfield.all(shape.count())
                        : Bitfield.parse(Frame.copy(holding.bitfield()), shape.count()));
    }

    void join(DownloadSource source, Bitfield has) {
        PeerKey key = Objects.requireNonNull(source.key);
        source.joined = true;
        source.failures = 0;
        source.lastWord = "has " + has;
        joined.put(key, source);
        holdings.put(key, has.toBitSet());
        rank(precedence);
        feed(new Input.PeerJoined(key, source.sourceClass(), has));
    }

    void left(DownloadSource source, boolean wasJoined) {
        PeerKey key = source.key;
        if (key != null) {
            if (joined.remove(key, source)) {
                holdings.remove(key);
            }
            if (wasJoined) {
                feed(new Input.PeerLeft(key));
            }
        }
    }

    void has(DownloadSource source, PieceFrame.Have have) {
        if (source.joined && isOurs(have.piecesRoot()) && !source.cutsOtherwise) {
            has(source, have.firstPiece(), have.pieceCount());
        }
    }

    void has(DownloadSource source, int firstPiece, int pieceCount) {
        BitSet holding = holdings.get(Objects.requireNonNull(source.key));
        if (holding != null && firstPiece <= shape.count() - pieceCount) {
            holding.set(firstPiece, firstPiece + pieceCount);
        }
        feed(new Input.PeerHas(Objects.requireNonNull(source.key), firstPiece, pieceCount));
    }

    void placed(DownloadSource source, PieceFrame.Placed placed) {
        if (source.joined && isOurs(placed.piecesRoot()) && !source.cutsOtherwise) {
            feed(new Input.PeerPlaced(Objects.requireNonNull(source.key), placed.firstPiece(), placed.pieceCount()));
        }
    }

    /** @throws MalformedException if these are no whole blocks of the file */
    void arrived(DownloadSource source, PieceFrame.PieceData data, @Nullable PooledBuffer lease) {
        if (!source.joined || !isOurs(data.piecesRoot())) {
            return;
        }
        int size = data.data().remaining();
        int count = Math.ceilDiv(size, Pieces.BLOCK_SIZE);
        if (data.firstBlock() > shape.blockCount() - count || shape.sizeOfBlocks(data.firstBlock(), count) != size) {
            throw new MalformedException(size + " bytes from block " + data.firstBlock() + " on are no whole blocks of "
                    + "a file of " + shape.length() + " bytes");
        }
        listener.data(source);
        source.keep(shape, data.firstBlock(), data.data(), lease);
        feed(new Input.BlocksArrived(Objects.requireNonNull(source.key), data.firstBlock(), count));
    }

    void refused(DownloadSource source, PieceFrame.PieceRefused refusal) {
        if (!source.joined || !isOurs(refusal.piecesRoot())) {
            return;
        }
        Integer count = source.requested.remove(refusal.firstBlock());
        if (count != null) {
            source.forget(shape, refusal.firstBlock(), count);
            if (refusal.code() == ErrorCode.ELSEWHERE) {
                feed(new Input.RequestElsewhere(Objects.requireNonNull(source.key), refusal.firstBlock(), count));
                return;
            }
            feed(new Input.RequestRefused(
                    Objects.requireNonNull(source.key),
                    refusal.firstBlock(),
                    count,
                    refusal.code() == ErrorCode.NOT_FOUND));
        }
    }

    // ------------------------------------------------------------------------------------------------ what is decided

    private void carryOut(Effect effect) {
        Hash256 root = metainfo.piecesRoot();
        switch (effect) {
            case Effect.Request(PeerKey peer, long firstBlock, int blockCount) -> {
                DownloadSource source = joined.get(peer);
                if (source != null) {
                    source.expect(shape, firstBlock, blockCount);
                    listener.firstRequest(source);
                    source.send(new PieceFrame.RequestPiece(root, firstBlock, blockCount));
                }
            }
            case Effect.CancelRequest(PeerKey peer, long firstBlock, int blockCount) -> {
                DownloadSource source = joined.get(peer);
                if (source != null) {
                    source.forget(shape, firstBlock, blockCount);
                    source.send(new PieceFrame.CancelRequest(root, firstBlock, blockCount));
                }
            }
            case Effect.Verify(PeerKey peer, int piece) -> verify(peer, piece);
            case Effect.Announce(int firstPiece, int pieceCount) ->
                bus.tell(
                        BusAddresses.PIECES_VERIFIED, new TransferMessage.PiecesVerified(root, firstPiece, pieceCount));
            case Effect.TellSource(PeerKey peer, int firstPiece, int pieceCount) -> {
                DownloadSource source = joined.get(peer);
                if (source != null) {
                    if (source.news.isEmpty()) {
                        vertx.setTimer(GATHERING_MILLIS, _ -> tellNews(source));
                    }
                    source.news.set(firstPiece, firstPiece + pieceCount);
                }
            }
            case Effect.Ban(PeerKey peer, Download.BanReason reason, long untilNanos) ->
                ban(joined.get(peer), reason, untilNanos);
            case Effect.NeedPeers _ -> listener.needsPeers();
            case Effect.Progress(long verifiedBytes, long wanted, double rate) -> {
                if (tells) {
                    bus.tell(
                            BusAddresses.FETCH_PROGRESS,
                            new TransferMessage.FetchProgress(
                                    metainfo.piecesRoot(), metainfo.name(), verifiedBytes, wanted, rate, from()));
                }
            }
            case Effect.Finished _ -> listener.finished();
            case Effect.Failed(Bitfield missing, String cause) -> {
                if (storageFailed) {
                    listener.failed(cause, missing);
                } else {
                    listener.stalled(cause);
                }
            }
        }
    }

    private void tellNews(DownloadSource source) {
        if (source.stream != null && !source.news.isEmpty() && !source.cutsOtherwise) {
            source.stream.send(PieceFrame.Have.ofAll(metainfo.piecesRoot(), source.news));
        }
        source.news.clear();
    }

    private void verify(PeerKey peer, int piece) {
        DownloadSource source = joined.get(peer);
        if (source == null) { // The source was just banned, so its bytes are dropped.
            feed(new Input.PieceRefused(peer, piece));
            return;
        }
        whole.add(new Whole(peer, source, piece, source.take(piece)));
        write();
    }

    /** Hands whole pieces to workers, many at a time where there are many: a second worker begins when a full batch waits. */
    private void write() {
        while (!whole.isEmpty() && (writers == 0 || writers < MAX_WRITERS && whole.size() >= BATCH_PIECES)) {
            var batch = new ArrayList<Whole>();
            long bytes = 0;
            while (!whole.isEmpty() && batch.size() < BATCH_PIECES && bytes < BATCH_BYTES) {
                Whole next = whole.remove();
                bytes += next.data.bytes().remaining();
                batch.add(next);
            }
            writers++;
            boolean forDiskAlone = precedence.own() == Urgency.COPY;
            vertx.executeBlocking(
                            () -> {
                                try {
                                    return store.pieces()
                                            .write(
                                                    metainfo.piecesRoot(),
                                                    batch.stream()
                                                            .mapToInt(Whole::piece)
                                                            .toArray(),
                                                    batch.stream()
                                                            .map(next -> next.data.bytes())
                                                            .toList(),
                                                    forDiskAlone);
                                } finally {
                                    batch.forEach(next -> next.data.close());
                                }
                            },
                            false)
                    .onComplete(result -> {
                        writers--;
                        if (result.succeeded()) {
                            written(batch, result.result());
                        } else {
                            feed(new Input.StorageFailed(
                                    String.valueOf(result.cause().getMessage())));
                        }
                        write();
                    });
        }
    }

    private void written(List<Whole> batch, BitSet right) {
        right.stream().mapToObj(batch::get).forEach(this::count);
        feed(new Input.PiecesVerified(right.stream()
                .mapToObj(batch::get)
                .map(next -> new Download.Copy(next.peer, next.piece))
                .toList()));
        for (int i = right.nextClearBit(0); i < batch.size(); i = right.nextClearBit(i + 1)) {
            Whole next = batch.get(i);
            next.source.badPiece = next.piece;
            feed(new Input.PieceRefused(next.peer, next.piece));
        }
    }

    private void count(Whole verified) {
        TorrentPeer foreign = verified.source.foreign;
        if (foreign != null && !counted.get(verified.piece)) {
            foreignBytes.merge(
                    foreign.isBrowser() ? TransferMessage.Source.BROWSER : TransferMessage.Source.TORRENT,
                    (long) shape.sizeOf(verified.piece),
                    Long::sum);
        }
        counted.set(verified.piece);
    }

    private void ban(@Nullable DownloadSource source, Download.BanReason reason, long untilNanos) {
        if (source == null) {
            return;
        }
        String why = switch (reason) {
            case BAD_DATA -> "piece " + source.badPiece + " does not match its hash";
            case UNASKED_DATA -> "it sends pieces that were not requested";
            case STALLED -> "it owes pieces and does not send them";
        };
        log.warn("[TORRENT] dropped {}: {}", source, why);
        source.nextTryNanos = untilNanos;
        listener.drop(source, why);
    }

    // ------------------------------------------------------------------------------------------------ how far it is

    /** Bytes by where they came from; what was here at the start counts too. */
    Map<TransferMessage.Source, Long> from() {
        var from = new EnumMap<TransferMessage.Source, Long>(TransferMessage.Source.class);
        Download.Totals totals = download == null ? new Download.Totals(0, 0, 0, 0, 0) : download.totals();
        from.put(TransferMessage.Source.LOCAL, localBytes);
        from.put(TransferMessage.Source.RENDEZVOUS, earlierOrigin + totals.origin());
        long foreign = foreignBytes.values().stream().mapToLong(Long::longValue).sum();
        from.put(TransferMessage.Source.PEERS, Math.max(0, earlierPeers + totals.peers() - foreign));
        from.putAll(foreignBytes);
        from.put(TransferMessage.Source.HTTP, earlierWeb + totals.web());
        return Map.copyOf(from);
    }
}
