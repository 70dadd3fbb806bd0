package shoal.core.swarm;

import static shoal.codec.base.Bounds.requireRange;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.StateMachine;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.PieceFrame;
import shoal.core.swarm.Precedence.Pace;

/**
 * Downloads the wanted pieces of one file from many sources at once. Each piece comes from a single source, so a bad
 * hash has one culprit. In the endgame a piece may also be requested from a faster source, and the first complete copy
 * wins. The caller keeps a buffer per (peer, piece), hashes and writes it on {@link Effect.Verify}, and reports the
 * result.
 *
 * <p>Peers come before the origin, which is asked for a piece that a peer has only if the peers are much slower. Each
 * source's request window grows with its bandwidth-delay product, so no piece waits for a round trip.
 *
 * <p>A download that is not urgent yields to other work, as its {@link Precedence} says.
 */
public final class Download implements StateMachine<Download.Input, Download.Effect> {
    private static final int MAX_REQUEST_BLOCKS = PieceFrame.RequestPiece.MAX_BLOCKS;

    /**
     * Requests pause while more than 1/8 of the memory budget waits to be hashed. A longer backlog would keep touching
     * new memory, and would leave the CPU caches before it is hashed.
     */
    private static final int VERIFYING_PART = 8;

    private static final long PLACED_NANOS = 1_000_000_000L;
    private static final int MAX_PLACED_KEPT = 1 << 17;
    private static final int MAX_RUNS_TOLD = 1024;
    /** The endgame does not wait for a source that would take this many times longer for a piece. */
    private static final double HOPELESS = 20;
    /** At most one piece in this many is requested twice, which keeps all duplicates below 1 %. */
    private static final int PIECES_PER_SECOND_COPY = 200;

    private static final long SPARING_PATIENCE_NANOS = 2_000_000_000L;
    private static final long GUESSED_DELAY_NANOS = 200_000_000L;
    private static final long ENDGAME_INTERVAL_NANOS = 20_000_000L;
    private static final long ENDGAME_SLACK_NANOS = 50_000_000L;
    /** An origin that peers could replace still sends one piece in this many, so that its rate is known. */
    private static final int PIECES_PER_TRIAL_PIECE = 100;
    /**
     * The trial repeats after this time, and whenever the download's age doubles, since the origin may have been busy.
     */
    private static final long TRIAL_AGAIN_NANOS = 60_000_000_000L;

    private static final double GUESSED_ORIGIN_RATE = 1 << 20;
    private static final double ORIGIN_MUST_BE_FASTER_BY = 4;
    private static final int MAX_FAILURES = 8;
    private static final int UNASKED_BLOCKS_ALLOWED = 64;

    /**
     * Tuning parameters.
     *
     * @param firstWindowPieces the request window of a source that is not yet measured
     * @param maxWindowBytes the largest request window of one source
     * @param maxHeldBytes the total of pieces that are requested or being hashed, which bounds the caller's buffers
     * @param originPauseNanos how long the origin is not asked, at the start and after a peer with pieces has joined
     * @param stallNanos how long a source may owe blocks and send none before it counts as failed
     * @param giveUpNanos how long all sources may be silent before the download fails
     * @param needPeersNanos the interval between searches for peers
     * @param progressNanos the interval between progress reports
     * @param bytesPerSecondPerPeer the rate limit per source, or {@link RateLimit#UNLIMITED}
     * @param maxPeers the most sources at once; further ones are ignored
     */
    public record Settings(
            int firstWindowPieces,
            long maxWindowBytes,
            long maxHeldBytes,
            long originPauseNanos,
            long stallNanos,
            long giveUpNanos,
            long needPeersNanos,
            long progressNanos,
            long bytesPerSecondPerPeer,
            int maxPeers) {
        public static final Settings DEFAULT = new Settings(
                4,
                16L << 20,
                64L << 20,
                100_000_000L,
                10_000_000_000L,
                120_000_000_000L,
                2_000_000_000L,
                250_000_000L,
                RateLimit.UNLIMITED,
                256);

        public Settings {
            requireRange("first window", firstWindowPieces, 1, 1 << 16);
            requireRange("window", maxWindowBytes, Pieces.BLOCK_SIZE, Long.MAX_VALUE);
            requireRange("held bytes", maxHeldBytes, Pieces.BLOCK_SIZE, Long.MAX_VALUE);
            requireRange("origin pause", originPauseNanos, 0, Long.MAX_VALUE / 4);
            requireRange("stall time", stallNanos, 1, Long.MAX_VALUE / 64);
            requireRange("give-up time", giveUpNanos, 1, Long.MAX_VALUE / 4);
            requireRange("call interval", needPeersNanos, 1, Long.MAX_VALUE / 4);
            requireRange("progress interval", progressNanos, 1, Long.MAX_VALUE / 4);
            requireRange("bytes per second and peer", bytesPerSecondPerPeer, 1, RateLimit.UNLIMITED);
            requireRange("sources", maxPeers, 1, 1 << 16);
        }

        public Settings withGiveUpNanos(long nanos) {
            return new Settings(
                    firstWindowPieces,
                    maxWindowBytes,
                    maxHeldBytes,
                    originPauseNanos,
                    stallNanos,
                    nanos,
                    needPeersNanos,
                    progressNanos,
                    bytesPerSecondPerPeer,
                    maxPeers);
        }

        /** @param heldBytes the total of pieces that are requested or being hashed */
        public Settings withBudget(long heldBytes, int peers, long ratePerPeer) {
            return new Settings(
                    firstWindowPieces,
                    Math.min(maxWindowBytes, heldBytes),
                    heldBytes,
                    originPauseNanos,
                    stallNanos,
                    giveUpNanos,
                    needPeersNanos,
                    progressNanos,
                    ratePerPeer,
                    peers);
        }
    }

    /** An event. Piece and block numbers come from peers, so they are checked against the file's shape. */
    public sealed interface Input {
        /** A source has connected. A banned one is ignored, and a second join replaces its piece set. */
        record PeerJoined(PeerKey peer, SourceClass sourceClass, Bitfield has) implements Input {}

        /** A source has verified further pieces. */
        record PeerHas(PeerKey peer, int firstPiece, int pieceCount) implements Input {}

        /**
         * A source has given these pieces to another peer, and redirects requests there ({@link SuperSeeding}). From now
         * on it is asked only for pieces that other peers lack.
         */
        record PeerPlaced(PeerKey peer, int firstPiece, int pieceCount) implements Input {}

        record PeerLeft(PeerKey peer) implements Input {}

        /** Whole blocks have arrived from a source, whether requested or not. */
        record BlocksArrived(PeerKey peer, long firstBlock, int blockCount) implements Input {}

        /** A source will not send these blocks. It no longer has them if {@code gone} is set, and is busy otherwise. */
        record RequestRefused(PeerKey peer, long firstBlock, int blockCount, boolean gone) implements Input {}

        /** A source redirects these blocks, as with {@link PeerPlaced}. This does not count as a failure. */
        record RequestElsewhere(PeerKey peer, long firstBlock, int blockCount) implements Input {}

        /** The bytes of these pieces have the right hashes and are written. */
        record PiecesVerified(List<Copy> copies) implements Input {}

        /** The bytes of a piece from this source have a wrong hash. */
        record PieceRefused(PeerKey peer, int piece) implements Input {}

        /** A reader waits for these pieces, so they go first. */
        record Prioritise(int firstPiece, int pieceCount) implements Input {}

        /**
         * Replaces the download's place among the swarm's work, which is {@link Precedence#FIRST} at the start.
         *
         * @param paceable the sources that a {@link RequestPacer} suits: across a network, and content with small requests
         */
        record Ranked(Precedence precedence, Set<PeerKey> paceable) implements Input {}

        /** The disk is full or broken. */
        record StorageFailed(String cause) implements Input {}

        record Cancel() implements Input {}

        record Tick() implements Input {}
    }

    /** A piece as it came from a source. */
    public record Copy(PeerKey peer, int piece) {}

    /** An action for the driver. */
    public sealed interface Effect {
        /** Request consecutive blocks from a source, at most {@link PieceFrame.RequestPiece#MAX_BLOCKS}. */
        record Request(PeerKey peer, long firstBlock, int blockCount) implements Effect {}

        /** Cancel these blocks and drop their buffer. They may still arrive. */
        record CancelRequest(PeerKey peer, long firstBlock, int blockCount) implements Effect {}

        /** Hash this source's complete piece, write it if it is correct, and report either way. */
        record Verify(PeerKey peer, int piece) implements Effect {}

        /** Tell all peers that these pieces are here. */
        record Announce(int firstPiece, int pieceCount) implements Effect {}

        /** Tell a seeder of first copies that these pieces are here, so that it can redirect other peers. */
        record TellSource(PeerKey peer, int firstPiece, int pieceCount) implements Effect {}

        /** Close the connection to a source, and do not reopen it before the given time. */
        record Ban(PeerKey peer, BanReason reason, long untilNanos) implements Effect {}

        /** Search for more sources, since none has these pieces. The effect repeats while that is so. */
        record NeedPeers(Bitfield missing) implements Effect {}

        record Progress(long verifiedBytes, long wantedBytes, double bytesPerSecond) implements Effect {}

        /** All wanted pieces are verified. This is the last effect. */
        record Finished(Totals totals) implements Effect {}

        /** The download has failed, but its verified pieces stay valid. This is the last effect. */
        record Failed(Bitfield missing, String cause) implements Effect {}
    }

    public enum BanReason {
        BAD_DATA,
        UNASKED_DATA,
        STALLED
    }

    /**
     * Byte counts by source.
     *
     * @param peers verified bytes from peers
     * @param origin verified bytes from the origin
     * @param web verified bytes from web servers
     * @param duplicate bytes that came a second time or too late
     * @param refused bytes with a wrong hash
     */
    public record Totals(long peers, long origin, long web, long duplicate, long refused) {}

    private static final class Claim {
        final Peer peer;
        final int piece;
        final long askedNanos;
        final BitSet missing = new BitSet();
        int requestedBlocks; // Fewer than all only while a pacer holds the others back.

        Claim(Peer peer, int piece, int blocks, long askedNanos) {
            this.peer = peer;
            this.piece = piece;
            this.askedNanos = askedNanos;
            missing.set(0, blocks);
        }
    }

    /** A paced request, which ends before this block of a claim's piece. */
    private record Timed(Claim last, int endBlock, long bytes, boolean alone, long sentNanos) {}

    private static final class Peer {
        final PeerKey key;
        final SourceClass sourceClass;
        final BitSet has;
        boolean hasAll; // True from its join until it refuses a piece as gone.
        final PeerScore score;
        final Map<Integer, Claim> claims = new LinkedHashMap<>();
        long owedBytes;
        long waitingSinceNanos; // The last block, or the first request after an idle time.
        long lastEndgameNanos = Long.MIN_VALUE / 2;
        long unaskedBlocks;
        long betterAreSlowSinceNanos = Long.MAX_VALUE; // A peer whose window still grows is not yet slow.
        boolean onTrial; // It is asked for pieces that peers have, to measure its rate.
        long trialEndBytes; // The trial ends at this total of received bytes.
        long nextTrialNanos;
        int near = -1;
        boolean sparing; // It gives out first copies, and redirects further requests.
        final BitSet placed = new BitSet();
        final ArrayDeque<Placed> placedLately = new ArrayDeque<>();
        final ArrayDeque<Claim> heldBack = new ArrayDeque<>();
        long heldBackBytes; // A part of owedBytes.
        final List<Timed> timed = new ArrayList<>();

        @Nullable RequestPacer pacer;

        final RateLimit limit;

        Peer(PeerKey key, SourceClass sourceClass, BitSet has, PeerScore score, RateLimit limit) {
            this.limit = limit;
            this.key = key;
            this.sourceClass = sourceClass;
            this.has = has;
            this.score = score;
        }
    }

    /** Pieces that are not requested from a source again before the given time. */
    private record Placed(long untilNanos, int firstPiece, int pieceCount) {}

    private final Pieces shape;
    private final Settings settings;
    private final RateLimit limit;
    private final Bitfield wanted;
    private final long wantedBytes;
    private final PiecePicker picker;
    private final BitSet verified;
    private final BitSet lacking; // wanted and not verified
    private final Map<PeerKey, Peer> peers = new TreeMap<>();
    private final Bans<PeerKey> bans = new Bans<>();
    /** The open requests for each piece: one, or two in the endgame. */
    private final Map<Integer, List<Claim>> claimed = new HashMap<>();
    /** The pieces that are being hashed, with the source of each copy. */
    private final Map<Integer, List<Peer>> verifying = new HashMap<>();

    private long verifyingBytes;

    private final BitSet nothing = new BitSet();
    private final List<Effect> effects = new ArrayList<>();

    private boolean started;
    private boolean over;
    private Precedence precedence = Precedence.FIRST;
    private Set<PeerKey> paceable = Set.of();
    private Pace pace = Pace.FULL;
    private final long trialBytes;
    private final int secondCopiesAllowed;
    private int secondCopies;
    private long heldBytes; // Requested or being hashed, so held in the caller's buffers.
    private long verifiedBytes;
    private long startNanos;
    private boolean knowsItsPeers;
    private long lastBlockNanos;
    private long peersJoinedNanos;
    private long lastNeedNanos;
    private boolean needsPeers;
    private long lastProgressNanos;
    private long lastProgressBytes;
    private long peerBytes;
    private long originBytes;
    private long webBytes;
    private long duplicateBytes;
    private long refusedBytes;
    private long deadline = Long.MIN_VALUE;

    /** @param limit the total request rate, which other downloads on the same thread may share */
    public Download(
            Pieces shape,
            Bitfield wanted,
            Bitfield verified,
            Settings settings,
            RateLimit limit,
            RandomGenerator random) {
        this.limit = limit;
        requireRange("wanted pieces", wanted.size(), shape.count(), shape.count());
        requireRange("verified pieces", verified.size(), shape.count(), shape.count());
        this.shape = shape;
        this.settings = settings;
        this.wanted = wanted;
        this.verified = verified.toBitSet();
        wantedBytes = wanted.sizeIn(shape);
        verifiedBytes = wanted.and(verified).sizeIn(shape);
        lastProgressBytes = verifiedBytes;
        trialBytes = (long) Math.max(settings.firstWindowPieces, wanted.count() / PIECES_PER_TRIAL_PIECE)
                * shape.pieceLength();
        secondCopiesAllowed = wanted.count() / PIECES_PER_SECOND_COPY;
        lacking = wanted.minus(verified).toBitSet();
        picker = new PiecePicker(wanted.minus(verified), random);
    }

    /** It takes over the sources of an earlier download, so it need not leave the origin alone until peers have shown up. */
    public void skipFirstPause() {
        knowsItsPeers = true;
    }

    /** The pieces that are here. */
    public Bitfield verified() {
        return Bitfield.of(verified, shape.count());
    }

    /** The wanted pieces that are not here. */
    public Bitfield missing() {
        return wanted.minus(verified());
    }

    public Totals totals() {
        return new Totals(peerBytes, originBytes, webBytes, duplicateBytes, refusedBytes);
    }

    /** Whether it has finished, failed or been cancelled. */
    public boolean isOver() {
        return over;
    }

    @Override
    public List<Effect> handle(Input input, long nowNanos) {
        effects.clear();
        if (over) {
            return effects;
        }
        if (!started) {
            started = true;
            startNanos = nowNanos;
            lastNeedNanos = nowNanos - settings.needPeersNanos;
            lastBlockNanos = nowNanos;
            peersJoinedNanos = nowNanos;
            lastProgressNanos = nowNanos;
        }
        switch (input) {
            case Input.PeerJoined(PeerKey key, SourceClass sourceClass, Bitfield has) ->
                join(key, sourceClass, has, nowNanos);
            case Input.PeerHas(PeerKey key, int firstPiece, int pieceCount) ->
                learn(key, firstPiece, pieceCount, nowNanos);
            case Input.PeerLeft(PeerKey key) -> leave(key);
            case Input.BlocksArrived(PeerKey key, long firstBlock, int blockCount) ->
                arrive(key, firstBlock, blockCount, nowNanos);
            case Input.RequestRefused(PeerKey key, long firstBlock, int blockCount, boolean gone) ->
                refuse(key, firstBlock, blockCount, gone, nowNanos);
            case Input.PeerPlaced(PeerKey key, int firstPiece, int pieceCount) ->
                spare(key, firstPiece, pieceCount, nowNanos);
            case Input.RequestElsewhere(PeerKey key, long firstBlock, int blockCount) ->
                sendElsewhere(key, firstBlock, blockCount, nowNanos);
            case Input.PiecesVerified(List<Copy> copies) -> {
                lastBlockNanos = nowNanos; // Requests may have waited for a slow disk.
                accept(copies);
            }
            case Input.Ranked ranked -> {
                precedence = ranked.precedence();
                paceable = Set.copyOf(ranked.paceable());
            }
            case Input.PieceRefused(PeerKey key, int piece) -> blame(key, piece, nowNanos);
            case Input.Prioritise(int firstPiece, int pieceCount) -> {
                if (hasPieces(firstPiece, pieceCount)) {
                    picker.prioritise(firstPiece, pieceCount);
                }
            }
            case Input.StorageFailed(String cause) -> end(new Effect.Failed(missing(), cause));
            case Input.Cancel() -> end(null);
            case Input.Tick() -> {}
        }
        if (!over) {
            next(nowNanos);
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return over ? Long.MAX_VALUE : deadline;
    }

    // ------------------------------------------------------------------------------------------------ inputs

    private boolean hasPieces(int firstPiece, int pieceCount) {
        return firstPiece >= 0 && pieceCount >= 0 && firstPiece <= shape.count() - pieceCount;
    }

    private boolean hasBlocks(long firstBlock, int blockCount) {
        return firstBlock >= 0 && blockCount > 0 && firstBlock <= shape.blockCount() - blockCount;
    }

    private void join(PeerKey key, SourceClass sourceClass, Bitfield has, long nowNanos) {
        if (has.size() != shape.count() || bans.has(key, nowNanos)) {
            return;
        }
        Peer old = peers.get(key);
        if (old == null && peers.size() >= settings.maxPeers) {
            return;
        }
        PeerScore score = old == null ? new PeerScore() : old.score;
        RateLimit its = old == null ? new RateLimit(settings.bytesPerSecondPerPeer, Pieces.BLOCK_SIZE) : old.limit;
        leave(key);
        Peer peer = new Peer(key, sourceClass, has.toBitSet(), score, its);
        peer.hasAll = has.isFull();
        peer.trialEndBytes = trialBytes;
        peer.nextTrialNanos = nowNanos + TRIAL_AGAIN_NANOS;
        peers.put(key, peer);
        if (sourceClass == SourceClass.PEER) {
            picker.availability().add(peer.has);
            if (!has.isEmpty()) {
                peersJoinedNanos = nowNanos;
            }
        }
    }

    private void learn(PeerKey key, int firstPiece, int pieceCount, long nowNanos) {
        Peer peer = peers.get(key);
        if (peer == null || !hasPieces(firstPiece, pieceCount)) {
            return;
        }
        if (peer.has.isEmpty()) {
            peersJoinedNanos = nowNanos;
        }
        for (int piece = firstPiece; piece < firstPiece + pieceCount; piece++) {
            if (!peer.has.get(piece)) {
                peer.has.set(piece);
                if (peer.sourceClass == SourceClass.PEER) {
                    picker.availability().add(piece);
                }
            }
        }
    }

    private void spare(PeerKey key, int firstPiece, int pieceCount, long nowNanos) {
        Peer peer = peers.get(key);
        if (peer == null || !hasPieces(firstPiece, pieceCount)) {
            return;
        }
        if (!peer.sparing) {
            peer.sparing = true;
            tellVerified(key);
        }
        peer.placed.set(firstPiece, firstPiece + pieceCount);
        peer.placedLately.add(new Placed(nowNanos + PLACED_NANOS, firstPiece, pieceCount));
        if (peer.placedLately.size() > MAX_PLACED_KEPT) { // No file has this many pieces, so the source repeats itself.
            forgetPlaced(peer, peer.placedLately.remove());
        }
    }

    /** Announces the pieces that were already here, in runs. A very fragmented file announces only its first runs. */
    private void tellVerified(PeerKey key) {
        int first = verified.nextSetBit(0);
        for (int told = 0; first >= 0 && told < MAX_RUNS_TOLD; told++) {
            int end = verified.nextClearBit(first);
            effects.add(new Effect.TellSource(key, first, end - first));
            first = verified.nextSetBit(end);
        }
    }

    private void forgetPlaced(Peer peer, Placed old) {
        peer.placed.clear(old.firstPiece, old.firstPiece + old.pieceCount);
    }

    private void sendElsewhere(PeerKey key, long firstBlock, int blockCount, long nowNanos) {
        Peer peer = peers.get(key);
        if (peer == null || !hasBlocks(firstBlock, blockCount)) {
            return;
        }
        int first = (int) (firstBlock / shape.blocksPerPiece());
        int last = (int) ((firstBlock + blockCount - 1) / shape.blocksPerPiece());
        for (int piece = first; piece <= last; piece++) {
            Claim claim = peer.claims.get(piece);
            if (claim != null) {
                release(claim, false);
            }
        }
        spare(key, first, last - first + 1, nowNanos);
    }

    private void leave(PeerKey key) {
        Peer peer = peers.remove(key);
        if (peer == null) {
            return;
        }
        if (peer.sourceClass == SourceClass.PEER) {
            picker.availability().remove(peer.has);
        }
        releaseAll(peer, false);
    }

    private void releaseAll(Peer peer, boolean cancel) {
        for (Claim claim : List.copyOf(peer.claims.values())) {
            release(claim, cancel);
        }
    }

    /** Drops a request for a piece, and reopens the piece unless another source is asked for it. */
    private void release(Claim claim, boolean cancel) {
        forget(claim);
        Peer peer = claim.peer;
        long first = shape.firstBlockOf(claim.piece);
        long owed = 0;
        for (int b = claim.missing.nextSetBit(0); b >= 0; b = claim.missing.nextSetBit(b + 1)) {
            owed += shape.sizeOfBlocks(first + b, 1);
        }
        peer.owedBytes -= owed;
        peer.timed.removeIf(request -> request.last == claim);
        heldBytes -= shape.sizeOf(claim.piece);
        int blocks = shape.blockCountOf(claim.piece);
        duplicateBytes += shape.sizeOf(claim.piece) - owed; // The received part is discarded.
        if (cancel) {
            peer.unaskedBlocks -= claim.missing.get(0, claim.requestedBlocks).cardinality(); // These may be in flight.
            for (int done = 0; done < blocks; done += MAX_REQUEST_BLOCKS) {
                effects.add(
                        new Effect.CancelRequest(peer.key, first + done, Math.min(MAX_REQUEST_BLOCKS, blocks - done)));
            }
        }
        reopen(claim.piece);
    }

    private void forget(Claim claim) {
        claim.peer.claims.remove(claim.piece);
        int unrequested = shape.blockCountOf(claim.piece) - claim.requestedBlocks;
        if (unrequested > 0) {
            claim.peer.heldBack.remove(claim);
            claim.peer.heldBackBytes -= shape.sizeOfBlocks(nextBlock(claim), unrequested);
        }
        List<Claim> all = claimed.get(claim.piece);
        if (all != null) {
            all.remove(claim);
            if (all.isEmpty()) {
                claimed.remove(claim.piece);
            }
        }
    }

    private void reopen(int piece) {
        if (!verified.get(piece) && !claimed.containsKey(piece) && !verifying.containsKey(piece)) {
            picker.open(piece);
        }
    }

    private void arrive(PeerKey key, long firstBlock, int blockCount, long nowNanos) {
        Peer peer = peers.get(key);
        if (peer == null) {
            return;
        }
        if (!hasBlocks(firstBlock, blockCount)) {
            ban(peer, BanReason.UNASKED_DATA, nowNanos);
            return;
        }
        long useful = 0;
        long block = firstBlock;
        while (block < firstBlock + blockCount) {
            int piece = (int) (block / shape.blocksPerPiece());
            long end = Math.min(firstBlock + blockCount, shape.firstBlockOf(piece) + shape.blockCountOf(piece));
            Claim claim = peer.claims.get(piece);
            for (; block < end; block++) {
                int inPiece = (int) (block - shape.firstBlockOf(piece));
                long bytes = shape.sizeOfBlocks(block, 1);
                if (claim == null || !claim.missing.get(inPiece)) {
                    duplicateBytes += bytes;
                    peer.unaskedBlocks++;
                    continue;
                }
                if (claim.missing.cardinality() == shape.blockCountOf(piece)) {
                    peer.score.answeredAfter(nowNanos - claim.askedNanos);
                }
                claim.missing.clear(inPiece);
                useful += bytes;
            }
            if (claim != null && claim.missing.isEmpty()) {
                complete(claim);
            }
        }
        peer.owedBytes -= useful;
        if (useful > 0) {
            peer.score.gap(nowNanos - peer.waitingSinceNanos);
            peer.waitingSinceNanos = nowNanos;
            lastBlockNanos = nowNanos;
            peer.score.received(useful, nowNanos);
            time(peer, nowNanos);
        }
        if (peer.unaskedBlocks > UNASKED_BLOCKS_ALLOWED) {
            ban(peer, BanReason.UNASKED_DATA, nowNanos);
        }
    }

    private static void time(Peer peer, long nowNanos) {
        if (peer.pacer instanceof RequestPacer pacer) {
            peer.timed.removeIf(request -> {
                boolean isAnswered = request.last.missing.previousSetBit(request.endBlock - 1) < 0;
                if (isAnswered) {
                    pacer.answered(request.bytes, nowNanos - request.sentNanos, request.alone, nowNanos);
                }
                return isAnswered;
            });
        }
    }

    private void complete(Claim claim) {
        forget(claim);
        verifying.computeIfAbsent(claim.piece, _ -> new ArrayList<>(1)).add(claim.peer);
        verifyingBytes += shape.sizeOf(claim.piece);
        effects.add(new Effect.Verify(claim.peer.key, claim.piece));
    }

    private void refuse(PeerKey key, long firstBlock, int blockCount, boolean gone, long nowNanos) {
        Peer peer = peers.get(key);
        if (peer == null || !hasBlocks(firstBlock, blockCount)) {
            return;
        }
        int last = (int) ((firstBlock + blockCount - 1) / shape.blocksPerPiece());
        boolean asked = false;
        for (int piece = (int) (firstBlock / shape.blocksPerPiece()); piece <= last; piece++) {
            Claim claim = peer.claims.get(piece);
            if (claim != null) {
                asked = true;
                release(claim, false);
            }
            if (gone && peer.has.get(piece)) { // It is asked again only if it announces the piece again.
                peer.has.clear(piece);
                peer.hasAll = false;
                if (peer.sourceClass == SourceClass.PEER) {
                    picker.availability().remove(piece);
                }
            }
        }
        if (asked) {
            peer.score.failed(nowNanos);
        }
    }

    /** Returns the source of a hashed copy, or null if no such copy was being verified. */
    private @Nullable Peer takeVerifying(PeerKey key, int piece) {
        List<Peer> hashed = verifying.getOrDefault(piece, List.of());
        for (Peer peer : hashed) {
            if (peer.key.equals(key)) {
                hashed.remove(peer);
                if (hashed.isEmpty()) {
                    verifying.remove(piece);
                }
                heldBytes -= shape.sizeOf(piece);
                verifyingBytes -= shape.sizeOf(piece);
                return peer;
            }
        }
        return null;
    }

    private void accept(List<Copy> copies) {
        var fresh = new BitSet();
        for (Copy copy : copies) {
            if (accept(copy.peer, copy.piece)) {
                fresh.set(copy.piece);
            }
        }
        int first = fresh.nextSetBit(0);
        while (first >= 0) {
            int end = fresh.nextClearBit(first);
            effects.add(new Effect.Announce(first, end - first));
            for (Peer peer : peers.values()) {
                if (peer.sparing) {
                    effects.add(new Effect.TellSource(peer.key, first, end - first));
                }
            }
            first = fresh.nextSetBit(end);
        }
    }

    /** Returns whether the piece is new. */
    private boolean accept(PeerKey key, int piece) {
        Peer from = takeVerifying(key, piece);
        if (from == null) {
            return false;
        }
        int bytes = shape.sizeOf(piece);
        if (verified.get(piece)) {
            duplicateBytes += bytes;
            return false;
        }
        verified.set(piece);
        lacking.clear(piece);
        picker.close(piece);
        verifiedBytes += bytes;
        switch (from.sourceClass) {
            case PEER -> peerBytes += bytes;
            case ORIGIN -> originBytes += bytes;
            case WEB -> webBytes += bytes;
        }
        for (Claim other : List.copyOf(claimed.getOrDefault(piece, List.of()))) {
            release(other, true);
        }
        return true;
    }

    private void blame(PeerKey key, int piece, long nowNanos) {
        if (takeVerifying(key, piece) == null) {
            return;
        }
        refusedBytes += shape.sizeOf(piece);
        reopen(piece);
        Peer peer = peers.get(key);
        if (peer != null) {
            ban(peer, BanReason.BAD_DATA, nowNanos);
        } else {
            bans.add(key, nowNanos);
        }
    }

    private void ban(Peer peer, BanReason reason, long nowNanos) {
        leave(peer.key);
        effects.add(new Effect.Ban(peer.key, reason, bans.add(peer.key, nowNanos)));
    }

    private void end(@Nullable Effect last) {
        over = true;
        for (Peer peer : peers.values()) {
            releaseAll(peer, true);
        }
        if (last != null) {
            effects.add(last);
        }
    }

    // --------------------------------------------------------------------------------------------- decisions

    private void next(long nowNanos) {
        if (lacking.isEmpty()) {
            effects.add(progress(nowNanos));
            end(null);
            effects.add(new Effect.Finished(totals()));
            return;
        }
        if (pace == Pace.HELD) {
            lastBlockNanos = nowNanos; // Its sources are not to blame for the silence.
        }
        pace = precedence.pace(wantedBytes - verifiedBytes, nowNanos);
        punishStalled(nowNanos);
        if (verifying.isEmpty() && nowNanos - lastBlockNanos >= settings.giveUpNanos) {
            Bitfield missing = missing();
            String cause = peers.isEmpty()
                    ? "no source was found for " + missing
                    : "no data came from " + peers.size() + " sources for " + missing;
            end(new Effect.Failed(missing, cause));
            return;
        }
        if (pace != Pace.HELD) {
            request(nowNanos);
        }
        for (Peer peer : peers.values()) {
            requestHeldBack(peer, nowNanos);
        }
        callForPeers(nowNanos);
        if (nowNanos - lastProgressNanos >= settings.progressNanos && verifiedBytes != lastProgressBytes) {
            effects.add(progress(nowNanos));
        }
        deadline = nextDeadline(nowNanos);
    }

    private Effect.Progress progress(long nowNanos) {
        double seconds = (nowNanos - lastProgressNanos) / 1e9;
        double rate = seconds > 0 ? (verifiedBytes - lastProgressBytes) / seconds : 0;
        lastProgressNanos = nowNanos;
        lastProgressBytes = verifiedBytes;
        return new Effect.Progress(verifiedBytes, wantedBytes, rate);
    }

    private long stallNanos(Peer peer) {
        return settings.stallNanos << Math.min(3, peer.score.failures());
    }

    private void punishStalled(long nowNanos) {
        var stalled = new ArrayList<Peer>(0);
        for (Peer peer : peers.values()) {
            if (!peer.claims.isEmpty() && nowNanos - peer.waitingSinceNanos >= stallNanos(peer)) {
                stalled.add(peer);
            }
        }
        for (Peer peer : stalled) {
            releaseAll(peer, true);
            peer.score.failed(nowNanos);
            if (peer.score.failures() >= MAX_FAILURES) {
                ban(peer, BanReason.STALLED, nowNanos);
            }
        }
    }

    private void request(long nowNanos) {
        var order = new ArrayList<Peer>();
        for (Peer peer : peers.values()) {
            // Most inputs leave no peer with room.
            if (peer.score.mayBeAsked(nowNanos) && room(peer, window(peer)) > 0) {
                order.add(peer);
            }
        }
        if (order.size() > 1) {
            order.sort(Comparator.<Peer, SourceClass>comparing(peer -> peer.sourceClass)
                    .thenComparing(peer -> -peer.score.rate(nowNanos)));
        }
        for (Peer peer : order) {
            if (mayAsk(peer, nowNanos) && room(peer, window(peer)) > 0 && peer.has.intersects(lacking)) {
                BitSet not = notFrom(peer, nowNanos);
                if (not != null) {
                    fill(peer, not, nowNanos);
                }
            }
        }
    }

    /** Returns the pieces not to request from this source, or null to request none at all. */
    private @Nullable BitSet notFrom(Peer peer, long nowNanos) {
        while (!peer.placedLately.isEmpty() && peer.placedLately.getFirst().untilNanos <= nowNanos) {
            forgetPlaced(peer, peer.placedLately.remove());
        }
        BitSet not = notWhatOthersHave(peer, nowNanos);
        if (not == null || peer.placed.isEmpty()) {
            return not;
        }
        BitSet both = (BitSet) not.clone();
        both.or(peer.placed);
        return both;
    }

    private boolean isSpared(Peer peer) {
        return peer.sparing || peer.sourceClass != SourceClass.PEER;
    }

    private @Nullable BitSet notWhatOthersHave(Peer peer, long nowNanos) {
        peer.onTrial = false;
        if (pace != Pace.FULL && !paceable.contains(peer.key) && peer.sourceClass != SourceClass.WEB) {
            var paced = new BitSet();
            peers.values().stream()
                    .filter(other -> isPaced(other) && answers(other, nowNanos))
                    .forEach(other -> paced.or(other.has));
            if (!paced.isEmpty()) {
                return paced; // This source would fill the line's queue.
            }
        }
        if (!isSpared(peer)) {
            return nothing;
        }
        if (peer.sourceClass != SourceClass.PEER
                && !peer.sparing
                && !knowsItsPeers
                && nowNanos - startNanos < settings.originPauseNanos) {
            return null;
        }
        BitSet better = new BitSet();
        double betterRate = 0;
        boolean untried = false;
        for (Peer other : peers.values()) {
            int order = other.sourceClass.compareTo(peer.sourceClass);

            if ((order < 0 || order == 0 && peer.sparing && !other.sparing) && answers(other, nowNanos)) {
                better.or(other.has);
                betterRate += other.score.rate(nowNanos);
                untried |= !other.score.measured();
            }
        }
        if (better.isEmpty()) {
            return nothing;
        }
        if (pace != Pace.FULL && peer.sourceClass == SourceClass.WEB) {
            return better; // The others are slow on purpose.
        }
        boolean tooEarly = untried && nowNanos - peersJoinedNanos < settings.originPauseNanos;
        if (tooEarly || betterRate * ORIGIN_MUST_BE_FASTER_BY >= Math.max(peer.score.bestRate(), GUESSED_ORIGIN_RATE)) {
            peer.betterAreSlowSinceNanos = Long.MAX_VALUE;
            peer.onTrial = !tooEarly && !peer.sparing && isOnTrial(peer, nowNanos);
            return peer.onTrial ? nothing : better;
        }
        peer.betterAreSlowSinceNanos = Math.min(peer.betterAreSlowSinceNanos, nowNanos);
        return nowNanos - peer.betterAreSlowSinceNanos
                        < (peer.sparing ? SPARING_PATIENCE_NANOS : 5 * settings.originPauseNanos)
                ? better
                : nothing;
    }

    private boolean answers(Peer peer, long nowNanos) {
        return peer.score.mayBeAsked(nowNanos) && (peer.claims.isEmpty() || !isStuck(peer, nowNanos));
    }

    private boolean isOnTrial(Peer peer, long nowNanos) {
        if (nowNanos >= peer.nextTrialNanos) {
            peer.score.measureAnew();
            peer.trialEndBytes = peer.score.bytes() + trialBytes;
            peer.nextTrialNanos = nowNanos + Math.max(TRIAL_AGAIN_NANOS, nowNanos - startNanos);
        }
        return peer.score.bytes() < peer.trialEndBytes;
    }

    private boolean mayAsk(Peer peer, long nowNanos) {
        return limit.isFree(nowNanos) && peer.limit.isFree(nowNanos);
    }

    private boolean isPaced(Peer peer) {
        return pace != Pace.FULL && paceable.contains(peer.key);
    }

    private long window(Peer peer) {
        if (isPaced(peer)) {
            return (peer.pacer == null ? 0 : peer.pacer.windowBytes() * 3 / 2) + 2L * shape.pieceLength();
        }
        return peer.score.window(
                (long) settings.firstWindowPieces * shape.pieceLength(),
                peer.onTrial ? peer.trialEndBytes - peer.score.bytes() : settings.maxWindowBytes,
                shape.pieceLength());
    }

    /**
     * Returns the bytes to request now, or 0 if the window is full or hashing lags. It waits until a quarter of the
     * window is free, which gives fewer and longer requests.
     */
    private long room(Peer peer, long window) {
        if (verifyingBytes > settings.maxHeldBytes / VERIFYING_PART) {
            return 0;
        }
        long room = Math.min(window - peer.owedBytes, settings.maxHeldBytes - heldBytes);
        boolean full = room < Math.max(shape.pieceLength(), window / 4) && !peer.claims.isEmpty()
                || room < shape.pieceLength() && heldBytes > 0;
        return full ? 0 : Math.max(1, room);
    }

    private void fill(Peer peer, BitSet not, long nowNanos) {
        long window = window(peer);
        while (true) {
            long room = room(peer, window);
            if (room == 0 || !mayAsk(peer, nowNanos)) {
                return;
            }
            long most = Math.max(1, Math.min(room, Math.max(window / 4, shape.pieceLength())) / shape.pieceLength());
            int pieces = (int) Math.min(most, Math.max(1, MAX_REQUEST_BLOCKS / shape.blocksPerPiece()));
            PiecePicker.Run run = picker.pick(peer.has, not, peer.near, pieces);
            if (run.pieceCount() == 0) {
                if (room >= window / 2) {
                    endgame(peer, not, nowNanos);
                }
                return;
            }
            ask(peer, run.firstPiece(), run.pieceCount(), nowNanos);
            peer.near = run.firstPiece() + run.pieceCount();
        }
    }

    private void ask(Peer peer, int firstPiece, int pieceCount, long nowNanos) {
        if (peer.claims.isEmpty()) {
            peer.waitingSinceNanos = nowNanos;
            peer.score.busy(nowNanos);
        }
        long firstBlock = shape.firstBlockOf(firstPiece);
        long bytes = shape.sizeOfBlocks(firstBlock, (long) pieceCount * shape.blocksPerPiece());
        limit.spend(bytes, nowNanos);
        peer.limit.spend(bytes, nowNanos);
        for (int piece = firstPiece; piece < firstPiece + pieceCount; piece++) {
            Claim claim = new Claim(peer, piece, shape.blockCountOf(piece), nowNanos);
            peer.claims.put(piece, claim);
            claimed.computeIfAbsent(piece, _ -> new ArrayList<>(2)).add(claim);
            picker.close(piece);
            peer.heldBack.add(claim);
            peer.heldBackBytes += shape.sizeOf(piece);
            peer.owedBytes += shape.sizeOf(piece);
            heldBytes += shape.sizeOf(piece);
        }
        requestHeldBack(peer, nowNanos);
    }

    /** Requests the blocks of claimed pieces: all of them, or as many as the source's pacer allows. */
    private void requestHeldBack(Peer peer, long nowNanos) {
        while (!peer.heldBack.isEmpty()) {
            if (!isPaced(peer)) {
                requestRun(peer, MAX_REQUEST_BLOCKS);
                continue;
            }
            if (peer.pacer == null) {
                peer.pacer = new RequestPacer(nowNanos);
            }
            RequestPacer pacer = peer.pacer;
            long inFlight = peer.owedBytes - peer.heldBackBytes;
            if (pacer.freeAtNanos(inFlight) > nowNanos) {
                return;
            }
            Claim last = requestRun(peer, Math.min(MAX_REQUEST_BLOCKS, pacer.blocksPerRequest()));
            long bytes = peer.owedBytes - peer.heldBackBytes - inFlight;
            peer.timed.add(new Timed(last, last.requestedBlocks, bytes, inFlight <= 0, nowNanos));
            pacer.requested(bytes, nowNanos);
        }
    }

    /** Requests the next blocks that are held back, as far as they are neighbours. Returns the claim of the last one. */
    private Claim requestRun(Peer peer, int mostBlocks) {
        long first = nextBlock(peer.heldBack.getFirst());
        int count = 0;
        Claim claim;
        do {
            claim = peer.heldBack.getFirst();
            int taken = Math.min(mostBlocks - count, shape.blockCountOf(claim.piece) - claim.requestedBlocks);
            claim.requestedBlocks += taken;
            count += taken;
            if (claim.requestedBlocks == shape.blockCountOf(claim.piece)) {
                peer.heldBack.removeFirst();
            }
        } while (count < mostBlocks
                && !peer.heldBack.isEmpty()
                && nextBlock(peer.heldBack.getFirst()) == first + count);
        peer.heldBackBytes -= shape.sizeOfBlocks(first, count);
        effects.add(new Effect.Request(peer.key, first, count));
        return claim;
    }

    private long nextBlock(Claim claim) {
        return shape.firstBlockOf(claim.piece) + claim.requestedBlocks;
    }

    /**
     * Lets an idle source take over the piece that a slower source would deliver last. Duplicating a request to a
     * source that still sends wastes data, so only a few such requests are allowed.
     */
    private void endgame(Peer peer, BitSet not, long nowNanos) {
        if (nowNanos - peer.lastEndgameNanos < ENDGAME_INTERVAL_NANOS || claimed.isEmpty()) {
            return;
        }
        peer.lastEndgameNanos = nowNanos;
        double rate = peer.score.rate(nowNanos);
        double here = rate > 0
                ? peer.score.delay() + (peer.owedBytes + shape.pieceLength()) / rate * 1e9
                : GUESSED_DELAY_NANOS;
        boolean few = !picker.hasOpen() && secondCopies < secondCopiesAllowed;
        @Nullable Claim slowest = null;
        double slowestNanos = 0;
        for (List<Claim> claims : claimed.values()) {
            Claim claim = claims.getFirst();
            if (claims.size() > 1 || claim.peer == peer || !peer.has.get(claim.piece) || not.get(claim.piece)) {
                continue;
            }
            double expected = expectedNanos(claim, nowNanos);
            boolean hopeless = !picker.hasOpen() && expected > HOPELESS * here + ENDGAME_SLACK_NANOS;
            if (!few && !hopeless && !isStuck(claim.peer, nowNanos)) {
                continue;
            }
            if (expected > slowestNanos || expected == slowestNanos && slowest != null && claim.piece < slowest.piece) {
                slowest = claim;
                slowestNanos = expected;
            }
        }
        if (slowest == null) {
            return;
        }
        if (slowestNanos > 2 * here + ENDGAME_SLACK_NANOS) {
            if (isStuck(slowest.peer, nowNanos)) {
                release(slowest, true); // In a crowd the request is only queued, and would arrive twice.
            }
            secondCopies++;
            ask(peer, slowest.piece, 1, nowNanos);
        }
    }

    /** Returns whether the source has been silent for much longer than its usual long gaps. */
    private boolean isStuck(Peer peer, long nowNanos) {
        double patience =
                Math.clamp(4 * peer.score.longGapNanos(), settings.stallNanos / 8.0, settings.stallNanos / 2.0);
        return nowNanos - peer.waitingSinceNanos > patience;
    }

    /** Estimates the time until a requested piece is complete, at its source's current rate. */
    private double expectedNanos(Claim claim, long nowNanos) {
        Peer holder = claim.peer;
        double rate = holder.score.rate(nowNanos);
        double waited = nowNanos - holder.waitingSinceNanos;
        if (rate <= 0) {
            return 2 * waited;
        }
        return Math.max(2 * (waited - holder.score.delay()), holder.owedBytes / rate * 1e9);
    }

    private void callForPeers(long nowNanos) {
        for (Peer peer : peers.values()) {
            if (peer.hasAll && peer.score.failures() < 2) {
                needsPeers = false;
                return;
            }
        }
        BitSet orphans = (BitSet) picker.openPieces().clone();
        for (Peer peer : peers.values()) {
            if (orphans.isEmpty()) {
                break;
            }
            if (peer.score.failures() < 2) {
                orphans.andNot(peer.has);
            }
        }
        needsPeers = !orphans.isEmpty();
        if (needsPeers && nowNanos - lastNeedNanos >= settings.needPeersNanos) {
            lastNeedNanos = nowNanos;
            effects.add(new Effect.NeedPeers(Bitfield.of(orphans, shape.count())));
        }
    }

    private long nextDeadline(long nowNanos) {
        long at = lastBlockNanos + settings.giveUpNanos;
        if (at <= nowNanos) {
            at = nowNanos + settings.giveUpNanos; // Pieces are still being hashed.
        }
        if (picker.hasOpen() || !claimed.isEmpty()) {
            if (needsPeers) {
                at = Math.min(at, lastNeedNanos + settings.needPeersNanos);
            }
            if (!limit.isFree(nowNanos)) {
                at = Math.min(at, limit.freeAtNanos(nowNanos));
            }
            boolean idle = false;
            for (Peer peer : peers.values()) {
                if (!peer.limit.isFree(nowNanos)) {
                    at = Math.min(at, peer.limit.freeAtNanos(nowNanos));
                }
                if (peer.pacer != null && !peer.heldBack.isEmpty()) {
                    at = Math.min(at, peer.pacer.freeAtNanos(peer.owedBytes - peer.heldBackBytes));
                }
                if (!peer.claims.isEmpty()) {
                    at = Math.min(at, peer.waitingSinceNanos + stallNanos(peer));
                } else if (!peer.score.mayBeAsked(nowNanos)) {
                    at = Math.min(at, peer.score.backoffUntilNanos());
                } else if (peer.has.intersects(lacking)) {
                    idle = true; // It is a spared origin, or may take over from a slow source.
                }
            }
            if (idle && pace != Pace.HELD) {
                at = Math.min(at, nowNanos + ENDGAME_SLACK_NANOS);
            }
            at = Math.min(at, precedence.changesAtNanos(nowNanos));
        }
        if (verifiedBytes != lastProgressBytes) {
            at = Math.min(at, lastProgressNanos + settings.progressNanos);
        }
        return Math.max(at, nowNanos + 1);
    }
}
