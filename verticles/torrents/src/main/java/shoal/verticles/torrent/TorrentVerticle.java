package shoal.verticles.torrent;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.io.IOException;
import java.net.URI;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash160;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentInfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.core.bittorrent.PeerMessage;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.environment.Environment;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;
import shoal.verticles.torrent.mse.CalledStream;
import shoal.verticles.torrent.spi.ByteStream;
import shoal.verticles.torrent.webrtc.TabGenerator;

/**
 * Makes torrent clients and tabs peers of this process. It answers {@link BusAddresses#OPEN_TORRENT}, and lends the peers of each open
 * torrent to the piece fetcher. With {@code torrent.public} or a tracker of its own it also listens, and seeds every whole file of the
 * store; without them it only dials the peers that a link names. Deploy it after the piece server.
 */
public final class TorrentVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(TorrentVerticle.class);
    private static final long TICK_MILLIS = 250;

    private final Environment environment;
    private final ModelFileStore store;
    private final CommandBus bus;
    private final Profile profile;
    private final List<URI> ownTrackers;
    private final boolean seedsStore;
    private final Set<TorrentSwarm> swarms = new LinkedHashSet<>();
    private final Map<Hash256, TransferMessage.FetchOpened> fetches = new HashMap<>();
    private final Map<String, Future<List<Metainfo>>> opened = new HashMap<>();
    /** By the v2-only info-hash of each seeded name. */
    private final Map<Hash256, Future<List<TorrentSwarm>>> seeded = new HashMap<>();

    @SuppressWarnings("NullAway.Init")
    private TorrentNetwork network;

    @SuppressWarnings("NullAway.Init")
    private HeldFiles files;

    private @Nullable Predicate<String> published;
    private @Nullable TabGenerator generator;
    private volatile int port;
    private volatile long sentBytes;

    /**
     * @param ownTrackers addresses of a tracker in this process, to which every file is announced even without
     *     {@code torrent.public}
     */
    public TorrentVerticle(
            Environment environment, ModelFileStore store, CommandBus bus, Profile profile, List<URI> ownTrackers) {
        this(environment, store, bus, profile, ownTrackers, true);
    }

    /** For a command that wants one torrent: the store's other files are never announced or served. */
    public static TorrentVerticle forLinks(
            Environment environment, ModelFileStore store, CommandBus bus, Profile profile) {
        return new TorrentVerticle(environment, store, bus, profile, List.of(), false);
    }

    private TorrentVerticle(
            Environment environment,
            ModelFileStore store,
            CommandBus bus,
            Profile profile,
            List<URI> ownTrackers,
            boolean seedsStore) {
        this.environment = environment;
        this.seedsStore = seedsStore;
        this.store = store;
        this.bus = bus;
        this.profile = profile;
        this.ownTrackers = List.copyOf(ownTrackers);
        profile.torrent().trackerAddresses(); // A wrong address is refused before anything starts.
    }

    /** With {@code torrent.public} it then seeds only the files whose names are accepted, or all for null. Call it before the verticle is deployed. */
    public TorrentVerticle publishingOnly(@Nullable Predicate<String> names) {
        published = names;
        return this;
    }

    /** Lets it generate for tabs, if the profile has webrtc.generate. Call it before the verticle is deployed. */
    public TorrentVerticle generatingWith(TabGenerator swarm) {
        generator = swarm;
        return this;
    }

    @Override
    public Future<?> start() {
        network = new TorrentNetwork(environment, vertx, profile, ownTrackers, generator);
        files = new HeldFiles(vertx, store, bus, profile.upload());
        return network.start(this::called).compose(_ -> {
            port = network.port();
            listen();
            vertx.setPeriodic(TICK_MILLIS, _ -> tick());
            return seeds()
                    ? vertx.executeBlocking(store::list, false).onSuccess(this::seedFromNowOn)
                    : Future.succeededFuture();
        });
    }

    private boolean seeds() {
        return seedsStore && network.isOpen();
    }

    private void listen() {
        bus.answerLocally(BusAddresses.OPEN_TORRENT, this::open);
        bus.answerLocally(BusAddresses.LINK_OF, this::linkOf);
        bus.answerLocally(
                BusAddresses.TORRENT_SOURCES,
                hash -> Future.succeededFuture(swarms.stream()
                        .filter(swarm -> !swarm.isWhole() && swarm.has(hash))
                        .map(TorrentSwarm::describe)
                        .filter(asked -> !asked.isEmpty())
                        .collect(Collectors.joining(", "))));
        bus.listen(BusAddresses.PIECES_VERIFIED, files::verified);
        bus.listen(BusAddresses.FETCH_OPENED, fetch -> {
            fetches.put(fetch.file().piecesRoot(), fetch);
            swarms.forEach(swarm -> swarm.rebind(fetch.file().piecesRoot(), fetch.file()));
            swarms.forEach(TorrentSwarm::fetchesChanged);
        });
        bus.listen(BusAddresses.FETCH_CLOSED, ended -> {
            fetches.values().removeIf(fetch -> fetch.sources() == ended.sources());
            Metainfo confirmed = ended.confirmed();
            if (confirmed != null) {
                swarms.forEach(swarm -> swarm.rebind(ended.piecesRoot(), confirmed));
                opened.clear(); // Their answers may name the provisional file.
            }
            swarms.forEach(TorrentSwarm::fetchesChanged);
        });
        store.onRemoved(file -> context.runOnContext(_ -> files.forget(file.piecesRoot())));
    }

    /** Returns the port for torrent clients, or 0 if there is none. Any thread may call this after deployment. */
    public int port() {
        return port;
    }

    /** Returns the piece bytes sent to torrent clients, with a short lag. Any thread may call this. */
    public long sentBytes() {
        return sentBytes;
    }

    private void tick() {
        long now = StateMachineDriver.nowNanos();
        network.tick(now);
        network.log.forEach(swarms, swarm -> swarm.tick(now));
        sentBytes = files.sentBytes();
    }

    /** A caller says with its handshake which torrent it means. */
    private void called(ByteStream stream) {
        var caller = new CalledStream(
                stream,
                () -> swarms.stream()
                        .flatMap(swarm -> swarm.link().wireHashes().stream())
                        .toList());
        PeerWire wire = network.open(caller, null, (greeted, message) -> {
            var handshake = (PeerMessage.Handshake) message;
            swarmOf(List.of(handshake.infoHash()))
                    .ifPresentOrElse(
                            swarm -> swarm.connections.greet(greeted, handshake, null),
                            () -> greeted.close("asks for a torrent that is not here"));
        });
        if (wire != null) {
            wire.start();
        }
    }

    private Optional<TorrentSwarm> swarmOf(List<Hash160> hashes) {
        return swarms.stream()
                .filter(swarm -> !Collections.disjoint(swarm.link().wireHashes(), hashes))
                .findFirst();
    }

    private Future<List<Metainfo>> open(TransferMessage.OpenTorrent wish) {
        String key = wish.link().toMagnet() + " " + wish.folder();
        Future<List<Metainfo>> earlier = opened.get(key);
        if (earlier != null && !earlier.failed()) {
            return earlier;
        }
        Future<List<Metainfo>> opening = vertx.executeBlocking(
                        () -> store.torrents().complete(wish.link()), false)
                .compose(link -> {
                    Optional<TorrentSwarm> same = swarmOf(link.wireHashes());
                    TorrentSwarm swarm = same.orElseGet(() -> add(link));
                    swarm.merge(link);
                    Future<List<Metainfo>> described = new LinkOpening(swarm, link, bus, wish.folder()).start();
                    swarm.start();
                    return same.isPresent()
                            ? described
                            : described.onFailure(_ -> remove(swarm, "is not needed any more"));
                });
        opened.put(key, opening);
        return opening;
    }

    private TorrentSwarm add(TorrentLink link) {
        var swarm = new TorrentSwarm(link, network, files, fetches);
        swarms.add(swarm);
        return swarm;
    }

    private Future<?> remove(TorrentSwarm swarm, String why) {
        return swarms.remove(swarm) ? swarm.close(why) : Future.succeededFuture();
    }

    private void seedFromNowOn(List<StoredFile> stored) {
        LOG.info(
                "[TORRENT] Torrent clients and tabs can fetch {}, on port {}. {}",
                published != null && network.isPublic()
                        ? "the models that shoal up has named"
                        : "every whole file of this process",
                port,
                network.isPublic()
                        ? "Trackers" + (profile.torrent().dht() ? ", the Mainline DHT" : "")
                                + " and all peers see this machine's address and these files."
                        : "Only its own tracker knows of them.");
        stored.stream()
                .filter(StoredFile::isWhole)
                .forEach(file -> seed(file.metainfo().infoHash().hash()));
        bus.listen(BusAddresses.FILE_SEEDED, file -> seed(file.infoHash()));
        bus.listen(BusAddresses.FILE_GONE, file -> {
            Future<List<TorrentSwarm>> gone = seeded.remove(file.infoHash());
            files.forget(file.piecesRoot());
            if (gone != null) {
                gone.onSuccess(its -> its.forEach(swarm -> remove(swarm, "cannot be served, since the file is gone")));
            }
        });
    }

    /** Seeds a file as a hybrid, a v1 and a v2 torrent. Files are hashed one after the other. */
    private Future<List<TorrentSwarm>> seed(Hash256 infoHash) {
        return seeded.computeIfAbsent(
                infoHash,
                _ -> vertx.executeBlocking(
                                () -> store.find(new InfoHash(infoHash))
                                        .filter(StoredFile::isWhole)
                                        .filter(this::isPublished),
                                false)
                        .compose(found -> found.isEmpty() // A split set that is seeded as one file is not in the
                                // store; its parts are.
                                ? Future.succeededFuture(List.<TorrentSwarm>of())
                                : vertx.executeBlocking(() -> store.torrents().variants(found.get()), true)
                                        .map(variants -> variants.all().stream()
                                                .map(link -> seed(link, found.get()))
                                                .toList()))
                        .onFailure(failure -> LOG.warn(
                                "[TORRENT] A file is not offered to torrent clients: {}", failure.getMessage())));
    }

    private boolean isPublished(StoredFile file) {
        return published == null
                || !network.isPublic()
                || published.test(file.metainfo().name());
    }

    private TorrentSwarm seed(TorrentLink link, StoredFile file) {
        TorrentInfo info = Objects.requireNonNull(link.info());
        TorrentLink lean = link.withInfo(info, Map.of()); // The store has the piece layer.
        TorrentSwarm swarm = swarmOf(link.wireHashes()).orElseGet(() -> add(lean));
        swarm.merge(lean);
        swarm.bind(info.files().getFirst(), files.of(file));
        swarm.allBound();
        swarm.start();
        return swarm;
    }

    private Future<TorrentLink> linkOf(Hash256 hash) {
        return vertx.executeBlocking(
                        () -> store.find(new InfoHash(hash))
                                .or(() -> store.find(hash))
                                .filter(StoredFile::isWhole)
                                .orElseThrow(() -> new IOException(
                                        "no whole file with the hash " + hash.toShortHex() + " is here")),
                        false)
                .compose(
                        file -> isPublished(file)
                                ? Future.succeededFuture(file)
                                : Future.<StoredFile>failedFuture(
                                        "this machine has torrent.public, so it offers only the models that shoal up has named"))
                .compose(file -> (seeds() ? seed(file.metainfo().infoHash().hash()) : Future.succeededFuture())
                        .compose(_ -> vertx.executeBlocking(
                                () -> store.torrents().variants(file).hybrid(), false)))
                .map(link -> link.with(network.trackersToName(link), List.of(), List.of()));
    }

    @Override
    public Future<?> stop() {
        return Future.join(List.copyOf(swarms).stream()
                        .map(swarm -> remove(swarm, "was left, since this process stops"))
                        .toList())
                .transform(_ -> network.close());
    }
}
