package shoal.verticles.piecefetcher;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Frame;
import shoal.codec.wire.PieceFrame;
import shoal.codec.wire.SignedRecord;
import shoal.codec.wire.Urgency;
import shoal.core.swarm.Bitfield;
import shoal.core.swarm.Download;
import shoal.core.swarm.Precedence;
import shoal.core.swarm.RateLimit;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.DhtMessage;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.bus.StartupMilestone;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.parts.PartialFileVerifier;
import shoal.verticles.parts.RequiredPieces;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.LocalFileFinder;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;
import shoal.verticles.store.V1TorrentUpgrade;
import shoal.verticles.web.HttpDownloadClient;

/**
 * Downloads one file into the store. It keeps searching for sources ({@link DownloadSourceList}), gets the metadata from one of them, and
 * leaves the pieces to a {@link PieceTransfer}. Everything runs on one context, except disk access and hashing, which
 * run on workers.
 */
final class FileDownload implements DownloadSourceList.Listener {
    private static final Logger LOG = LoggerFactory.getLogger(FileDownload.class);
    private static final String FETCHING = "fetching";
    private static final long MILLI = 1_000_000L;
    private static final long HEARTBEAT_MILLIS = 250;
    private static final long LOOK_NANOS = 3_000 * MILLI;
    private static final long ANSWER_NANOS = 10_000 * MILLI;
    private static final long ASK_AGAIN_NANOS = 1_000 * MILLI;

    /** A download that could have had data for so long, and had none, holds up no other any more. */
    private static final long STANDSTILL_NANOS = 5_000 * MILLI;

    /** A download that stood still and gave way leaves its file to others for so long. */
    private static final long STANDSTILL_PAUSE_MILLIS = 30_000;

    /** No layer needs every tensor that a file may have. */
    private static final double NEARLY_ALL = 0.9;

    /** The download has ended in favour of another part of its file, and is to be begun again. */
    static final class GaveWay extends IllegalStateException {
        private static final long serialVersionUID = 1L;

        final long pauseMillis;

        private GaveWay(long pauseMillis) {
            super("another part of the file goes first");
            this.pauseMillis = pauseMillis;
        }
    }

    private final Vertx vertx;
    private final ModelFileStore store;
    private final CommandBus bus;
    private final TransferMessage.FetchFile wanted;
    private final Settings settings;
    private final BiFunction<Metainfo, FileDownload, @Nullable FileDownload> claim;
    private final Promise<TransferMessage.FileFetched> done = Promise.promise();
    private final DownloadSourceList sources;
    private final Set<StartupMilestone> reached = EnumSet.noneOf(StartupMilestone.class);
    private long startNanos = StateMachineDriver.nowNanos();

    private final LocalFileFinder localFileFinder;
    private final Runnable changed;

    /**
     * The profile's download settings.
     *
     * @param lookIn directories with local files to reuse
     * @param otherFiles lists the files of other programs and stores; it blocks
     * @param webSeeds web servers, which are asked last
     * @param limit the rate of all downloads together
     */
    record Settings(
            int stallSeconds,
            List<Path> lookIn,
            Supplier<List<Path>> otherFiles,
            List<URI> webSeeds,
            HttpDownloadClient web,
            Download.Settings download,
            RateLimit limit) {}

    private @Nullable DownloadSource metadataFrom;
    private boolean deciding;
    private boolean identifying;
    private @Nullable Metainfo metainfo;
    private @Nullable PieceTransfer transfer;
    private @Nullable TorrentPeerSet foreign;
    private @Nullable Metainfo confirmed;
    private @Nullable Metainfo described;
    private long lookedNanos = Long.MIN_VALUE / 2;
    private boolean looking;
    private @Nullable String lacks; // Why the local files do not suffice, once they have been searched.
    private @Nullable Bitfield local;
    private boolean begun;
    private boolean lastPart;
    private boolean finishing;
    private Precedence precedence;
    private boolean mayRelay;
    private boolean completesModel; // Whether these layers and those on the disk are nearly all of the file.
    private boolean isSeededHere;
    private boolean moving;
    private long movedNanos;
    private boolean isAwaited; // Whether another part of its file waits for it.
    private @Nullable Future<Hash256> hold;
    private boolean over;
    private long heartbeat = -1;

    /** @param changed runs when {@link #isMoving} or {@link #urgency} has changed */
    FileDownload(
            Vertx vertx,
            PeerNetwork endpoint,
            ModelFileStore store,
            CommandBus bus,
            TransferMessage.FetchFile wanted,
            Settings settings,
            BiFunction<Metainfo, FileDownload, @Nullable FileDownload> claim,
            Runnable changed) {
        this.changed = changed;
        precedence = new Precedence(wanted.urgency(), Set.of());
        mayRelay = wanted.mayRelay();
        this.vertx = vertx;
        this.store = store;
        this.bus = bus;
        this.wanted = wanted;
        this.settings = settings;
        this.claim = claim;
        sources = new DownloadSourceList(endpoint, settings.download.maxPeers(), this, () -> metainfo);
        localFileFinder = new LocalFileFinder(store, settings.lookIn, settings.otherFiles);
    }

    Future<TransferMessage.FileFetched> result() {
        return done.future();
    }

    /** Completes without a transfer, because the file is already here. */
    void wasHere(StoredFile file) {
        Metainfo known = file.metainfo();
        tellWhole(known);
        over = true;
        done.tryComplete(new TransferMessage.FileFetched(
                known.piecesRoot(), file.path(), known.length(), Map.of(TransferMessage.Source.LOCAL, known.length())));
    }

    private void tellWhole(Metainfo known) {
        bus.tell(
                BusAddresses.FETCH_PROGRESS,
                new TransferMessage.FetchProgress(
                        known.piecesRoot(),
                        known.name(),
                        known.length(),
                        known.length(),
                        0,
                        Map.of(TransferMessage.Source.LOCAL, known.length())));
    }

    /** How much of the file is asked for. */
    TransferMessage.Part part() {
        return wanted.part();
    }

    Urgency urgency() {
        return precedence.own();
    }

    /** Whether it uses the network, or would if it were its turn. */
    boolean isMoving() {
        return moving && !over;
    }

    /** @param underWay what the swarm is doing from now on */
    void beside(Set<Urgency> underWay) {
        rank(new Precedence(urgency(), underWay));
    }

    private void rank(Precedence now) {
        precedence = now;
        if (transfer != null) {
            transfer.rank(now);
        }
    }

    /** Serves another request for the same part too, and becomes as urgent as that. */
    void share(TransferMessage.FetchFile other) {
        mayRelay |= other.mayRelay();
        other.hints().forEach(sources::add);
        if (other.urgency().isBefore(urgency())) {
            rank(new Precedence(other.urgency(), precedence.underWay()));
            movedNanos = StateMachineDriver.nowNanos();
            changed.run();
        }
        if (begun && metainfo != null) {
            bus.tell(BusAddresses.FETCH_BEGUN, new TransferMessage.FetchBegun(other.hash(), metainfo.piecesRoot()));
        }
    }

    /** Another part of its file waits for its end, which comes at once if that part goes first. */
    void giveWayTo(TransferMessage.FetchFile other) {
        isAwaited = true;
        if (other.urgency().isBefore(urgency())
                || other.urgency() == urgency() && part() instanceof TransferMessage.Part.Rest) {
            giveWay(1);
        }
    }

    /** Ends it, so that the requests that remain begin again, as urgently as they are themselves. */
    void lostRequest() {
        giveWay(1);
    }

    /**
     * The store has the whole file now. That may be this download's own doing, so it goes on while it advances. Otherwise its requests
     * begin again, and find the file.
     */
    void seededHere() {
        isSeededHere = true;
    }

    private boolean giveWay(long pauseMillis) {
        if (finishing || over) {
            return false;
        }
        end();
        return done.tryFail(new GaveWay(pauseMillis));
    }

    void addSourcesOf(TorrentLink link) {
        if (isLoan()) {
            return;
        }
        link.peers().forEach(sources::addStranger);
        link.webSeeds().forEach(this::addWebSeed);
    }

    void addWebSeed(URI address) {
        if (!isLoan()) {
            sources.add(new WebSeedClient(settings.web, address, wanted.isUnnamed() ? null : wanted.name()));
        }
    }

    /** Only the lender may learn the hash of a loan. */
    private boolean isLoan() {
        return StoredFile.isLoan(wanted.name());
    }

    /** @param partial what an earlier fetch has left of the file */
    void start(@Nullable StoredFile partial, List<Endpoint> origins) {
        if (over) {
            return;
        }
        startNanos = StateMachineDriver.nowNanos(); // The store may have been busy until now.
        movedNanos = startNanos;
        wanted.hints().forEach(sources::add);
        if (!isLoan()) {
            origins.forEach(sources::add);
        }
        wanted.strangers().forEach(sources::addStranger);
        heartbeat = vertx.setPeriodic(HEARTBEAT_MILLIS, _ -> heartbeat());
        settings.webSeeds.forEach(this::addWebSeed);
        if (partial != null) {
            accept(partial.metainfo());
        } else if (described != null) {
            accept(named(described));
        } else if (sources.isEmpty() && !settings.lookIn.isEmpty()) {
            identify();
        }
        heartbeat();
    }

    /**
     * Takes the metadata that a torrent has supplied for the hash. A provisional file does not satisfy a download that
     * waits for pieces under the true hash.
     */
    void described(Metainfo file) {
        if (over || metainfo != null || file.isProvisional() && !(part() instanceof TransferMessage.Part.Metadata)) {
            return;
        }
        described = file;
        if (heartbeat >= 0 && !deciding) {
            accept(named(file));
        }
    }

    /** Searches the local files for the hash, since no peer can resolve it. */
    private void identify() {
        identifying = true;
        vertx.executeBlocking(() -> localFileFinder.identify(wanted.hash(), wanted.name()), false)
                .onFailure(this::failWith)
                .onSuccess(found -> {
                    identifying = false;
                    if (over || metainfo != null) {
                        return;
                    }
                    startNanos = StateMachineDriver.nowNanos();
                    if (found.isPresent()) {
                        accept(named(found.get()));
                        return;
                    }
                    lacks = "no file below " + settings.lookIn + " has the hash "
                            + wanted.hash().toShortHex() + ", which is also that of its name if it is an info-hash";
                    look();
                });
    }

    /** Fails the download with a one-line reason, unless it has already ended. */
    void fail(String reason) {
        if (!over) {
            String line = reason.startsWith(wanted.name() + " ") ? reason : wanted.name() + ": " + reason;
            end();
            done.tryFail(new IllegalStateException(line));
        }
    }

    private void end() {
        over = true;
        vertx.cancelTimer(heartbeat);
        if (transfer != null) {
            transfer.stop();
        }
        sources.end();
        Metainfo known = metainfo;
        if (foreign != null && known != null) {
            foreign.end();
            bus.tell(
                    BusAddresses.FETCH_CLOSED, new TransferMessage.FetchClosed(known.piecesRoot(), foreign, confirmed));
        }
        if (hold != null) { // A worker may be about to take it.
            hold.compose(root -> vertx.executeBlocking(
                    () -> {
                        store.release(root, FETCHING);
                        return root;
                    },
                    false));
        }
    }

    // ------------------------------------------------------------------------------------------------ sources

    /** Does the periodic work: reconnecting, repeating queries, searching for sources and detecting a stall. */
    private void heartbeat() {
        long now = StateMachineDriver.nowNanos();
        if (over) {
            return;
        }
        if (urgency().isBackground() && urgency().isBehindAny(precedence.underWay())) {
            movedNanos = now;
        }
        if (moving != now - movedNanos < STANDSTILL_NANOS) {
            moving = !moving;
            changed.run();
        }
        if (isSeededHere && (metainfo == null ? !identifying && !deciding : !moving) && giveWay(1)) {
            return;
        }
        if (!moving && isAwaited && urgency().isBackground() && giveWay(STANDSTILL_PAUSE_MILLIS)) {
            return;
        }
        if (metainfo == null && !identifying && !deciding && now - startNanos > settings.stallSeconds * 1000L * MILLI) {
            failAfterAsking(
                    "no peer that was asked within " + settings.stallSeconds + " s gave its metadata"
                            + (wanted.isUnnamed() ? "" : " (" + wanted.hash().toShortHex() + ")"),
                    ". Start a seeder, or name one.");
            return;
        }
        if (now - lookedNanos > LOOK_NANOS) {
            look();
        }
        sources.connectDue(now);
        if (metadataFrom != null && now - metadataFrom.askedNanos > ANSWER_NANOS) {
            metadataFrom = null; // Another source is asked too, since 2 MiB take long on a slow link.
        }
        sources.forEach(source -> {
            if (!source.isTalking() || dropIfRelayed(source)) {
                return;
            }
            boolean isLong = source.questions.peek() == DownloadSource.Question.METADATA;
            long timeout = isLong ? settings.stallSeconds * 1000L * MILLI : ANSWER_NANOS;
            if (!source.questions.isEmpty() && now - source.askedNanos > timeout) {
                sources.drop(source, "does not answer");
            } else {
                askOn(source);
            }
        });
    }

    /** Returns whether it was dropped. It is tried again later, since a direct way may be found meanwhile. */
    private boolean dropIfRelayed(DownloadSource source) {
        boolean isWholeCopy = !mayRelay || completesModel && urgency() == Urgency.SPARE;
        boolean isBarred =
                isWholeCopy && source.peer != null && !source.peer.way().isDirect();
        if (isBarred) {
            sources.drop(source, "is behind a relay, which no whole copy crosses unasked");
        }
        return isBarred;
    }

    /** Asks the DHT for providers. In a process without a DHT, a download that has no source by now never will. */
    private void look() {
        lookedNanos = StateMachineDriver.nowNanos();
        if (looking || isLoan()) {
            return;
        }
        looking = true;
        Hash256 key = metainfo == null ? wanted.hash() : metainfo.piecesRoot();
        bus.ask(BusAddresses.FIND_PROVIDERS, new DhtMessage.FindProviders(key)).onComplete(result -> {
            looking = false;
            if (over) {
                return;
            }
            if (result.succeeded()) {
                for (SignedRecord found : result.result().records()) {
                    sources.add(found.record().provider());
                }
                heartbeat();
            } else if (sources.areUselessWebSeeds()) {
                torrentSources(key).onSuccess(others -> {
                    if (others.isEmpty() && sources.areUselessWebSeeds()) {
                        fail(
                                "no source can give it. Asked: " + sources
                                        + ". Name a peer, or a web server that has the file and its .torrent, and gives ranges.");
                    }
                });
            } else if (lacks != null && sources.isEmpty()) {
                String reason = lacks + ". No source is known: name a peer that has it.";
                torrentSources(key).onSuccess(others -> {
                    if (others.isEmpty() && sources.isEmpty()) {
                        fail(reason);
                    }
                });
            }
        });
    }

    /** Describes the sources that the torrent verticle has tried. The text is empty if it has none, or does not run. */
    private Future<String> torrentSources(Hash256 key) {
        return bus.ask(BusAddresses.TORRENT_SOURCES, key).otherwise("");
    }

    /** Fails with a line that names every source that was tried. */
    private void failAfterAsking(String cause, String remedy) {
        torrentSources(metainfo == null ? wanted.hash() : metainfo.piecesRoot())
                .onSuccess(others -> fail(cause + ". Asked: "
                        + (others.isEmpty() ? sources : sources.isEmpty() ? others : sources + ", " + others)
                        + remedy));
    }

    @Override
    public void talks(DownloadSource source) {
        if (dropIfRelayed(source)) {
            return;
        }
        reach(StartupMilestone.LIST_ASKED, "LIST_FILES asked of " + source);
        ask(source, DownloadSource.Question.LIST, new PieceFrame.ListFiles());
        askOn(source);
    }

    @Override
    public void left(DownloadSource source, boolean wasJoined) {
        if (metadataFrom == source) {
            metadataFrom = null;
        }
        if (transfer != null) {
            transfer.left(source, wasJoined);
        }
    }

    // ------------------------------------------------------------------------------------------------ queries

    private void ask(DownloadSource source, DownloadSource.Question question, Frame frame) {
        if (source.questions.isEmpty()) {
            source.askedNanos = StateMachineDriver.nowNanos();
        }
        source.questions.add(question);
        source.send(frame);
    }

    /** Web servers are asked last, but not only when the last peer has given up. */
    private boolean isTurnOfPeers() {
        return StateMachineDriver.nowNanos() - startNanos < ANSWER_NANOS && sources.areHopeful();
    }

    /** Sends a connected source its next query: for the metadata while that is unknown, then for its pieces. */
    private void askOn(DownloadSource source) {
        boolean waits = StateMachineDriver.nowNanos() - source.refusedNanos < ASK_AGAIN_NANOS;
        if (!source.isTalking() || waits) {
            return;
        }
        Metainfo known = metainfo;
        if (known != null && transfer != null) {
            if (!source.joined && !source.questions.contains(DownloadSource.Question.FOLLOW)) {
                ask(source, DownloadSource.Question.FOLLOW, new PieceFrame.Follow(known.piecesRoot()));
            }
        } else if (known == null
                && !deciding
                && metadataFrom == null
                && source.listed
                && source.questions.isEmpty()
                && !(source.web != null && isTurnOfPeers())) {
            metadataFrom = source;
            reach(
                    StartupMilestone.LIST_ANSWERED,
                    "LIST_FILES answered by " + source + ", which does not list " + wanted.name() + " as whole");
            reach(StartupMilestone.METADATA_ASKED, "REQUEST_METADATA " + wanted.name() + " asked of " + source);
            ask(source, DownloadSource.Question.METADATA, new PieceFrame.RequestMetadata(wanted.hash()));
        }
    }

    /**
     * Handles one frame.
     *
     * @throws MalformedException if no honest peer would send it; the reader then closes the stream
     */
    @Override
    public void heard(DownloadSource source, Frame frame) {
        switch (frame) {
            case PieceFrame.FileList(List<FileEntry> files) -> {
                answered(source, DownloadSource.Question.LIST);
                listed(source, files);
            }
            case PieceFrame.Metadata metadata -> {
                answered(source, DownloadSource.Question.METADATA);
                decide(source, metadata);
            }
            case PieceFrame.Holding holding -> {
                answered(source, DownloadSource.Question.FOLLOW);
                if (transfer != null) {
                    transfer.join(source, holding);
                }
            }
            case PieceFrame.Have have -> {
                if (transfer != null) {
                    transfer.has(source, have);
                }
            }
            case PieceFrame.Placed placed -> {
                if (transfer != null) {
                    transfer.placed(source, placed);
                }
            }
            case PieceFrame.Followers(Hash256 root, List<Contact> contacts) -> {
                if (transfer != null && transfer.isOurs(root)) {
                    contacts.forEach(sources::add);
                    sources.connectDue(StateMachineDriver.nowNanos());
                }
            }
            case PieceFrame.PieceData data -> {
                if (transfer != null) {
                    transfer.arrived(source, data, source.stream == null ? null : source.stream.lease());
                }
            }
            case PieceFrame.PieceRefused refusal -> {
                if (transfer != null) {
                    transfer.refused(source, refusal);
                }
            }
            case ConnectionFrame.Refused(ErrorCode code, String message) -> refused(source, code, message);
            default -> throw new MalformedException("frame " + frame.type() + " answers nothing that was asked");
        }
    }

    private static void answered(DownloadSource source, DownloadSource.Question question) {
        DownloadSource.Question first = source.questions.peek();
        if (first != question) {
            throw new MalformedException("an answer to " + question + " came, asked was " + first);
        }
        source.questions.remove();
        source.askedNanos = StateMachineDriver.nowNanos();
    }

    private void listed(DownloadSource source, List<FileEntry> files) {
        source.listed = true;
        source.files = files;
        source.offersFile = files.stream()
                .anyMatch(file -> file.infoHash().equals(wanted.hash())
                        || file.piecesRoot().equals(wanted.hash()));
        source.lastWord = source.offersFile ? "has it" : "does not have it";
        if (source.offersFile) {
            reach(
                    StartupMilestone.LIST_ANSWERED,
                    "LIST_FILES answered by " + source + ": " + files.size() + " files, " + wanted.name()
                            + " among them");
        }
        askOn(source);
    }

    private void refused(DownloadSource source, ErrorCode code, String message) {
        DownloadSource.Question question = source.questions.poll();
        source.lastWord = message;
        source.useless = source.web != null && metainfo == null && code == ErrorCode.NOT_FOUND;
        source.refusedNanos = StateMachineDriver.nowNanos();
        source.askedNanos = source.refusedNanos;
        if (metadataFrom == source) {
            metadataFrom = null;
            sources.forEach(this::askOn);
        }
        if (question == null || question == DownloadSource.Question.LIST || code != ErrorCode.NOT_FOUND) {
            sources.drop(source, message);
        }
    }

    // ------------------------------------------------------------------------------------------------ metadata

    private void decide(DownloadSource source, PieceFrame.Metadata metadata) {
        metadataFrom = null;
        if (metainfo != null || deciding) {
            return;
        }
        deciding = true;
        byte[] info = Frame.copy(metadata.info());
        byte[] layer = Frame.copy(metadata.pieceLayer());
        vertx.executeBlocking(() -> check(info, layer), false).onComplete(result -> {
            deciding = false;
            if (over) {
                return;
            }
            if (result.succeeded()) {
                Metainfo checked = result.result();
                reach(
                        StartupMilestone.METADATA_RECEIVED,
                        "metadata of " + checked.name() + " from " + source + ": "
                                + String.format(Locale.ROOT, "%,d", checked.length()) + " bytes in "
                                + checked.pieces().count() + " pieces of " + checked.pieceLength() / 1024 + " KiB");
                accept(checked);
            } else {
                LOG.warn("[TORRENT] dropped {}: {}", source, result.cause().getMessage());
                sources.dropForLong(source, String.valueOf(result.cause().getMessage()));
                if (described != null) {
                    described(described);
                }
                sources.forEach(this::askOn);
            }
        });
    }

    /**
     * Checks that the metadata belongs to the wanted hash. A pieces root does not cover the name, so the file then gets
     * the requested name. A peer's name is used only if there is no other, and if it does not hide the file.
     */
    private Metainfo check(byte[] info, byte[] layer) {
        Metainfo got = Metainfo.ofInfo(info, layer, store.hasher());
        if (got.infoHash().hash().equals(wanted.hash())) {
            return got;
        }
        if (!got.piecesRoot().equals(wanted.hash())) {
            throw new MalformedException(
                    "its metadata is that of " + got.infoHash().hash().toShortHex() + ", not of "
                            + wanted.hash().toShortHex());
        }
        if (!wanted.mayHave(got.length())) { // Otherwise the last piece would never match.
            throw new MalformedException(
                    "its metadata is that of a file of " + got.length() + " bytes, not of " + wanted.size());
        }
        return named(got);
    }

    private Metainfo named(Metainfo got) {
        boolean isRight = got.infoHash().hash().equals(wanted.hash())
                || wanted.isUnnamed() && !got.name().startsWith(".");
        return isRight || got.name().equals(wanted.name()) ? got : got.named(wanted.name());
    }

    private void accept(Metainfo known) {
        FileDownload other = claim.apply(known, this);
        if (other != null && other.part().equals(part())) {
            end();
            other.share(wanted.as(urgency()));
            other.result().onComplete(done);
            return;
        }
        if (other != null) { // Another part of this file is being fetched, and its pieces need not travel twice.
            deciding = true; // The metadata is already known.
            other.giveWayTo(wanted.as(urgency()));
            other.result().onComplete(_ -> {
                if (!over) {
                    accept(known);
                }
            });
            return;
        }
        metainfo = known;
        sources.forEach(source -> source.useless = false);
        hold = vertx.executeBlocking(
                () -> {
                    store.hold(known.piecesRoot(), FETCHING);
                    return known.piecesRoot();
                },
                false);
        hold.compose(_ -> vertx.executeBlocking(() -> begin(known), false))
                .onSuccess(this::run)
                .onFailure(this::failWith);
    }

    private void failWith(Throwable failure) {
        fail(String.valueOf(failure.getMessage()));
    }

    private StoredFile begin(Metainfo known) throws IOException {
        if (wanted.folder() != null && !known.isProvisional()) {
            store.adoption().adoptIfThere(wanted.folder().resolve(known.name()), known.piecesRoot());
        }
        return store.begin(known, 0); // Room is made later, once the needed pieces are known.
    }

    // ------------------------------------------------------------------------------------------------ which pieces

    private void run(StoredFile begun) {
        if (over) {
            return;
        }
        local = begun.verified();
        transfer = new PieceTransfer(
                vertx,
                store,
                bus,
                begun.metainfo(),
                settings.download.withGiveUpNanos(settings.stallSeconds * 1000L * MILLI),
                settings.limit,
                new Pieces());
        transfer.rank(precedence);
        if (!(part() instanceof TransferMessage.Part.Metadata) && !isLoan()) {
            foreign = new TorrentPeerSet(vertx.getOrCreateContext(), transfer, sources, settings, begun.metainfo());
            bus.tell(BusAddresses.FETCH_OPENED, new TransferMessage.FetchOpened(begun.metainfo(), foreign));
        }
        next(begun);
    }

    /** Prioritises pieces that a reader waits for. */
    void first(int firstPiece, int pieceCount) {
        if (transfer != null && !over) {
            transfer.first(firstPiece, pieceCount);
        }
    }

    /** What is needed next and what of it is here, in the store or elsewhere on this machine. */
    private record Step(RequiredPieces.Need need, StoredFile now, Bitfield found) {}

    /**
     * Fetches what is still needed. For a part of a model that is first the header, which determines the other pieces.
     */
    private void next(StoredFile here) {
        vertx.executeBlocking(() -> find(here), false).onFailure(this::failWith).onSuccess(step -> {
            if (over) {
                return;
            }
            local = Objects.requireNonNull(local).or(step.found).and(step.now.verified());
            lastPart = step.need.isLast();
            completesModel = part() instanceof TransferMessage.Part.Layers
                    && step.need
                                    .pieces()
                                    .or(step.now.verified())
                                    .sizeIn(here.metainfo().pieces())
                            > NEARLY_ALL * here.metainfo().length();
            sources.forEach(source -> {
                if (source.isTalking()) {
                    dropIfRelayed(source);
                }
            });
            if (!begun) {
                begun = true;
                bus.tell(BusAddresses.FETCH_BEGUN, new TransferMessage.FetchBegun(wanted.hash(), here.piecesRoot()));
            }
            boolean tells = lastPart && !(part() instanceof TransferMessage.Part.Metadata);
            Objects.requireNonNull(transfer).want(step.need.pieces(), step.now.verified(), local, tells);
            look();
            sources.forEach(this::askOn);
        });
    }

    private Step find(StoredFile stored) throws IOException {
        PartialFileVerifier.beforeUse(store, stored.piecesRoot(), part());
        StoredFile here = store.begin(stored.metainfo(), 0); // A damaged file can be written to again after this.
        Bitfield none = Bitfield.none(here.verified().size());
        if (part() instanceof TransferMessage.Part.Metadata) {
            return new Step(RequiredPieces.of(here, part()), here, none);
        }
        if (here.metainfo().isProvisional()) { // Only the whole file can be confirmed.
            store.begin(here.metainfo());
            return new Step(RequiredPieces.of(here, new TransferMessage.Part.Whole()), here, none);
        }
        List<Path> versions = localFileFinder.otherVersions(here.metainfo());
        RequiredPieces.Need need =
                versions.isEmpty() ? RequiredPieces.of(here, part()) : RequiredPieces.headerFirst(here, part());
        if (here.verified().containsAll(need.pieces())) {
            return new Step(need, here, none);
        }
        StoredFile now = localFileFinder.take(here.metainfo(), need.pieces(), _ -> {});
        if (now.isWhole()
                && !PartialFileVerifier.beforeUse(store, now.piecesRoot(), part())
                        .isWhole()) {
            return find(now); // The copy on this machine was trusted for its size and time.
        }
        if (need.isLast()) {
            now = localFileFinder.takeShifted(now, need.pieces(), versions);
        }
        Bitfield found = now.verified().minus(here.verified());
        for (int piece = found.nextSet(0); piece >= 0; piece = found.nextSet(piece + 1)) {
            bus.tell(BusAddresses.PIECES_VERIFIED, new TransferMessage.PiecesVerified(now.piecesRoot(), piece, 1));
        }
        return new Step(need, now, found);
    }

    private final class Pieces implements PieceTransfer.Listener {
        @Override
        public void firstRequest(DownloadSource source) {
            reach(StartupMilestone.FIRST_PIECE_ASKED, "first REQUEST_PIECE of " + wanted.name() + " to " + source);
        }

        @Override
        public void data(DownloadSource source) {
            movedNanos = StateMachineDriver.nowNanos();
            reach(StartupMilestone.FIRST_PIECE_RECEIVED, "first PIECE_DATA of " + wanted.name() + " from " + source);
        }

        @Override
        public void drop(DownloadSource source, String why) {
            if (source.foreign != null) {
                Objects.requireNonNull(foreign).drop(source, why);
            } else {
                sources.drop(source, why);
            }
        }

        @Override
        public void needsPeers() {
            lacks = "only a part of it is on this machine";
            look();
        }

        @Override
        public void finished() {
            Hash256 root = Objects.requireNonNull(metainfo).piecesRoot();
            if (lastPart) {
                finish(root);
            } else {
                vertx.executeBlocking(() -> store.find(root).orElseThrow(), false)
                        .onSuccess(FileDownload.this::next)
                        .onFailure(FileDownload.this::failWith);
            }
        }

        @Override
        public void stalled(String cause) {
            failAfterAsking(cause, ". What is here is kept; start it again when a source can give the rest.");
        }

        @Override
        public void failed(String cause, Bitfield missing) {
            failAfterAsking(cause + ". Missing: " + missing, ".");
        }
    }

    // ------------------------------------------------------------------------------------------------ the end

    private void finish(Hash256 root) {
        if (finishing) {
            return;
        }
        finishing = true;
        vertx.cancelTimer(heartbeat);
        reach(StartupMilestone.PIECES_COMPLETE, "all pieces of " + wanted.name() + " are here");
        reach(
                StartupMilestone.PIECES_CHECKED,
                "every piece of " + wanted.name() + " has the hash that its metadata names");
        PieceTransfer pieces = Objects.requireNonNull(transfer);
        var from = pieces.from();
        vertx.executeBlocking(() -> settle(root), false)
                .onFailure(this::failWith)
                .onSuccess(file -> {
                    Metainfo known = file.metainfo();
                    confirmed = known.piecesRoot().equals(root) ? null : known;
                    reach(StartupMilestone.FILE_SAVED, wanted.name() + " saved to " + file.path());
                    end();
                    if (file.isWhole()) {
                        bus.tell(
                                BusAddresses.FILE_STORED,
                                new TransferMessage.FileStored(
                                        known.piecesRoot(), known.infoHash().hash(), known.name(), known.length()));
                    }
                    done.tryComplete(new TransferMessage.FileFetched(
                            known.piecesRoot(),
                            file.path(),
                            file.isWhole() ? known.length() : pieces.wantedBytes(),
                            from));
                });
    }

    private StoredFile settle(Hash256 root) throws IOException {
        StoredFile file = store.settle(root);
        Metainfo.Provisional provisional = file.metainfo().provisional();
        if (provisional == null || part() instanceof TransferMessage.Part.Metadata) {
            return file;
        }
        StoredFile whole = V1TorrentUpgrade.confirm(store, file);
        if (provisional.expected() == null) {
            LOG.warn(
                    "{} comes from a v1 torrent: only SHA-1 vouches for it, which a torrent's maker can forge. Its pieces root is {}; compare that with a copy you trust.",
                    whole.metainfo().name(),
                    whole.piecesRoot());
        }
        return whole;
    }

    private void reach(StartupMilestone milestone, String text) {
        if (reached.add(milestone)) {
            bus.tell(BusAddresses.MILESTONE, new LifecycleMessage.Reached(milestone, text));
        }
    }
}
