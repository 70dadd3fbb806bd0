package shoal.verticles.torrent;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.util.BitSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.IntConsumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash160;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentInfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.core.bittorrent.FileSpan;
import shoal.core.bittorrent.PeerMessage;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.TorrentPeerSink;
import shoal.verticles.torrent.spi.Announcement;
import shoal.verticles.torrent.spi.Swarm;

/**
 * This process's part in one torrent: the files that it has in the store, the fetches that run for them, and the
 * announcements.
 */
final class TorrentSwarm {
    /** Interest outlasts a fetch, since the header's is followed by that of the layers, and a client may take 10 s to unchoke again. */
    private static final long INTEREST_NANOS = 10_000_000_000L;

    private static final long FIND_MORE_NANOS = 5_000_000_000L;
    private static final int ENOUGH_PEERS = 8;

    /** One file of the torrent, and the stored file that stands for it. */
    record Binding(TorrentInfo.File file, HeldFile held, FileSpan span, Runnable stopListening) {}

    final TorrentNetwork network;
    final HeldFiles files;
    final Connections connections;
    final MetadataFetches metadata = new MetadataFetches(this);

    /** The fetches that run in this process, by pieces root; the verticle keeps the map. */
    private final Map<Hash256, TransferMessage.FetchOpened> running;

    private final Map<Integer, Binding> bindings = new LinkedHashMap<>();
    private final Map<TorrentPeerSink, FileSpan> fetches = new LinkedHashMap<>();
    private final Map<Hash160, List<Announcement>> announcements = new LinkedHashMap<>();
    private final BitSet pieces = new BitSet();
    private final Promise<Void> informed = Promise.promise();
    private TorrentLink link;
    private boolean described;
    private boolean wasWhole;
    private boolean closed;
    private long interestedUntilNanos;
    private long findMoreNanos;
    private long uploaded;
    private long downloaded;

    TorrentSwarm(
            TorrentLink link,
            TorrentNetwork network,
            HeldFiles files,
            Map<Hash256, TransferMessage.FetchOpened> running) {
        this.link = link;
        this.network = network;
        this.files = files;
        this.running = running;
        connections = new Connections(this, network);
    }

    /** Announces the swarm under each hash that is not announced yet, and dials the peers that the link names. */
    void start() {
        if (closed) {
            return;
        }
        wasWhole |= announcements.isEmpty() && isWhole();
        findMoreNanos = StateMachineDriver.nowNanos() + FIND_MORE_NANOS;
        link.wireHashes()
                .forEach(hash ->
                        announcements.computeIfAbsent(hash, _ -> network.announce(new AnnouncedSwarm(this, hash))));
        connections.found(link.peers(), true);
    }

    TorrentLink link() {
        return link;
    }

    /** Merges the sources and the info dictionary of another link to the same torrent. */
    void merge(TorrentLink other) {
        boolean learns = link.info() == null && other.info() != null;
        link = learns
                ? other.with(link.trackers(), link.peers(), link.webSeeds())
                : link.with(other.trackers(), other.peers(), other.webSeeds());
        if (learns) {
            metadata.stopInfo();
            network.log.forEach(connections.sessions(), PeerSession::metadataArrived);
            informed.tryComplete();
        }
    }

    /** Completes when the info dictionary is known. */
    Future<Void> informed() {
        return link.info() == null ? informed.future() : Future.succeededFuture();
    }

    /** Binds a file of the torrent to a stored file, and releases any earlier placeholder. */
    void bind(TorrentInfo.File file, HeldFile held) {
        FileSpan span = FileSpan.of(Objects.requireNonNull(link.info()), file, held.metainfo());
        IntConsumer tell = stored -> held.piecesAround(stored, span).forEach(this::gained);
        Binding earlier = bindings.put(file.index(), new Binding(file, held, span, held.onVerified(tell)));
        if (earlier != null) {
            earlier.stopListening.run();
            pieces.clear();
            bindings.values()
                    .forEach(each -> each.held.verified().stream()
                            .flatMap(stored -> each.held.piecesAround(stored, each.span))
                            .forEach(pieces::set));
        }
        held.verified().stream().forEach(tell);
        fetchesChanged();
    }

    /** All files that are wanted of it are bound. */
    void allBound() {
        described = true;
        interestedUntilNanos = StateMachineDriver.nowNanos() + INTEREST_NANOS;
    }

    /** A stored file has taken the place of another, or has come back with another piece length. */
    void rebind(Hash256 before, Metainfo now) {
        for (Binding binding : List.copyOf(bindings.values())) {
            Metainfo bound = binding.held.metainfo();
            if (bound.piecesRoot().equals(before) && files.of(now) != binding.held) {
                bind(binding.file, files.of(now));
            }
        }
    }

    private void gained(int piece) {
        if (!pieces.get(piece)) {
            pieces.set(piece);
            connections.sessions().forEach(session -> session.wire.send(new PeerMessage.Have(piece)));
        }
    }

    void fetchesChanged() {
        Set<TorrentPeerSink> before = Set.copyOf(fetches.keySet());
        fetches.clear();
        for (Binding binding : bindings.values()) {
            TransferMessage.FetchOpened fetch =
                    running.get(binding.held.metainfo().piecesRoot());
            if (fetch != null
                    && fetch.file().pieces().equals(binding.span.stored())
                    && fetches.putIfAbsent(fetch.sources(), binding.span) == null
                    && !before.contains(fetch.sources())) {
                link.webSeeds().forEach(address -> fetch.sources().webSeed(address, webFiles(binding.span)));
            }
        }
        if (!before.isEmpty()) {
            interestedUntilNanos = StateMachineDriver.nowNanos() + INTEREST_NANOS;
        }
        network.log.forEach(connections.sessions(), PeerSession::update);
    }

    private List<TorrentPeerSink.WebFile> webFiles(FileSpan span) {
        TorrentInfo info = Objects.requireNonNull(link.info());
        return info.files().stream()
                .filter(file -> info.isFolder()
                        && file.end() > span.start()
                        && file.offset() < span.start() + span.stored().length())
                .map(file -> new TorrentPeerSink.WebFile(
                        info.name() + "/" + file.path(), file.offset() - span.start(), file.length()))
                .toList();
    }

    Map<TorrentPeerSink, FileSpan> fetches() {
        return fetches;
    }

    /** Returns the pieces that can be served. The set is not a copy. */
    BitSet pieces() {
        return pieces;
    }

    @Nullable Binding holderOf(int piece) {
        if (pieces.get(piece)) {
            for (Binding binding : bindings.values()) {
                if (binding.held.holds(piece, binding.span)) {
                    return binding;
                }
            }
        }
        return null;
    }

    Future<PeerMessage> hashes(PeerMessage.HashRange range) {
        return bindings.values().stream()
                .map(Binding::held)
                .filter(held -> held.metainfo().piecesRoot().equals(range.root())
                        && !held.metainfo().isProvisional()
                        && held.metainfo().pieces().hasLayer())
                .findFirst()
                .map(held -> held.layers().map(layers -> layers.answer(range)))
                .orElseGet(() -> Future.succeededFuture(new PeerMessage.HashReject(range)));
    }

    /** The file of a torrent of one file, if it has a v2 tree. */
    @Nullable HeldFile onlyFile() {
        TorrentInfo info = link.info();
        Binding binding = bindings.get(0);
        return info == null
                        || info.isFolder()
                        || binding == null
                        || binding.held.metainfo().isProvisional()
                ? null
                : binding.held;
    }

    /** Whether a fetch under this hash may be served by this torrent. */
    boolean has(Hash256 hash) {
        TorrentInfo info = link.info();
        return hash.equals(link.shoalHash())
                || new InfoHash(hash).equals(link.v2Hash())
                || info != null && info.files().stream().anyMatch(file -> hash.equals(file.root()))
                || bindings.values().stream()
                        .anyMatch(
                                binding -> binding.held.metainfo().piecesRoot().equals(hash));
    }

    /** Whether all that is wanted of it is here. */
    boolean isWhole() {
        return described && missingBytes() == 0;
    }

    private long missingBytes() {
        return bindings.values().stream()
                .mapToLong(binding -> binding.held.missingBytes())
                .sum();
    }

    boolean wantsPieces() {
        return !isWhole() && (!described || !fetches.isEmpty() || StateMachineDriver.nowNanos() < interestedUntilNanos);
    }

    boolean mayBeV2() {
        return link.info() == null || link.v2Hash() != null;
    }

    /** Whether peers may come from the DHT and from other peers. */
    boolean isPublic() {
        TorrentInfo info = link.info();
        return network.isPublic() && (info == null || !info.isPrivate());
    }

    Swarm.Progress progress() {
        return new Swarm.Progress(uploaded, downloaded, described ? missingBytes() : -1);
    }

    void countUploaded(int bytes) {
        uploaded += bytes;
    }

    void countDownloaded(int bytes) {
        downloaded += bytes;
    }

    void tick(long nowNanos) {
        connections.dial();
        metadata.tick(nowNanos);
        List<PeerSession> sessions = connections.sessions();
        network.log.forEach(sessions, session -> session.tick(nowNanos));
        tellIfWhole();
        if (wantsPieces() && sessions.size() < ENOUGH_PEERS && nowNanos >= findMoreNanos) {
            findMoreNanos = nowNanos + FIND_MORE_NANOS;
            announcements().forEach(Announcement::findMore);
        }
    }

    private void tellIfWhole() {
        if (isWhole() && !wasWhole) {
            wasWhole = true;
            announcements().forEach(Announcement::completed);
        }
    }

    private Stream<Announcement> announcements() {
        return announcements.values().stream().flatMap(List::stream);
    }

    /** Describes each source and its outcome. The text is empty if there are no sources. */
    String describe() {
        return Stream.concat(
                        connections.describe(),
                        announcements().map(Announcement::status).distinct().limit(8))
                .collect(Collectors.joining(", "));
    }

    boolean isClosed() {
        return closed;
    }

    Future<?> close(String why) {
        closed = true;
        tellIfWhole();
        bindings.values().forEach(binding -> binding.stopListening.run());
        connections.sessions().forEach(session -> session.wire.close(why));
        return Future.join(announcements().map(Announcement::stop).toList());
    }

    @Override
    public String toString() {
        return link.label();
    }
}
