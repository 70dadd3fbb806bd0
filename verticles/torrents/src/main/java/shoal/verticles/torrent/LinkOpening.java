package shoal.verticles.torrent;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.metainfo.TorrentInfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.core.bittorrent.HashLayers;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.hub.TorrentModelSelector;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;
import shoal.verticles.store.V1TorrentUpgrade;

/**
 * Finds out which files a link means, and begins them in the store. Shoal's peers and torrent clients are asked at
 * once, and the first answer wins. A file gets a v2 tree if one is available, and is provisional otherwise.
 */
final class LinkOpening {
    private static final Logger LOG = LoggerFactory.getLogger(LinkOpening.class);
    private static final long TICK_MILLIS = 100;
    /** How long to wait for a v2 tree once the pieces could be fetched by SHA-1. */
    private static final long TREE_TIMEOUT_NANOS = 2_000_000_000L;

    private final Vertx vertx;
    private final ModelFileStore store;
    private final CommandBus bus;
    private final TorrentSwarm swarm;
    /** The link as requested, with its choice of files. The swarm may stem from another link. */
    private final TorrentLink link;

    private final @Nullable Path folder;
    private final int stallSeconds;
    private final Promise<List<Metainfo>> opened = Promise.promise();

    /** @param folder as in {@link TransferMessage.OpenTorrent} */
    LinkOpening(TorrentSwarm swarm, TorrentLink link, CommandBus bus, @Nullable Path folder) {
        this.swarm = swarm;
        this.link = link;
        this.bus = bus;
        this.folder = folder;
        vertx = swarm.network.vertx;
        store = swarm.files.store;
        stallSeconds = swarm.network.profile.torrent().stallSeconds();
    }

    Future<List<Metainfo>> start() {
        Hash256 hash = link.hashForShoal();
        swarm.informed().onSuccess(_ -> describeFiles());
        if (swarm.link().info() == null) {
            swarm.metadata.info().compose(this::learn).onFailure(opened::tryFail);
            if (hash != null) {
                askShoal(hash, link.name(), 0).onSuccess(this::toldByShoal).onFailure(failure -> {
                    if (swarm.link().info() == null) {
                        opened.tryFail(failure);
                    }
                });
            } else {
                long timer = vertx.setTimer(stallSeconds * 1000L, _ -> {
                    if (swarm.link().info() == null) {
                        opened.tryFail(link + ": no peer that was asked within " + stallSeconds
                                + " s gave its metadata. Asked: "
                                + Optional.of(swarm.describe())
                                        .filter(asked -> !asked.isEmpty())
                                        .orElse("no source is known")
                                + ". Start a seeder, or name one.");
                    }
                });
                opened.future().onComplete(_ -> vertx.cancelTimer(timer));
            }
        }
        return opened.future();
    }

    private void toldByShoal(Metainfo file) {
        if (swarm.link().info() == null) {
            opened.tryComplete(List.of(file));
            if (file.infoHash().equals(swarm.link().v2Hash())) {
                learn(file.infoBytes());
            }
        }
    }

    private Future<?> learn(byte[] info) {
        return onWorker(() -> {
                    try {
                        TorrentLink complete = link.withInfo(TorrentInfo.parse(info), Map.of());
                        store.torrents().remember(complete);
                        return complete;
                    } catch (MalformedException unusable) {
                        throw new MalformedException(
                                "The torrent " + link + " cannot be used: " + unusable.getMessage(), unusable);
                    }
                })
                .onSuccess(complete -> {
                    swarm.merge(complete);
                    swarm.start();
                });
    }

    private void describeFiles() {
        TorrentInfo info = Objects.requireNonNull(swarm.link().info());
        onWorker(() -> TorrentModelSelector.of(link, info, folder != null))
                .compose(files -> Future.all(files.stream()
                        .map(file -> describe(info, file, file == files.getFirst()))
                        .toList()))
                .onSuccess(all -> {
                    swarm.allBound();
                    opened.tryComplete(all.list());
                })
                .onFailure(failure -> {
                    if (!opened.tryFail(failure) && opened.future().succeeded()) {
                        LOG.warn("[TORRENT] {} is not fetched from torrent clients: {}", link, failure.getMessage());
                    }
                });
    }

    private Future<Metainfo> describe(TorrentInfo info, TorrentInfo.File file, boolean isFirst) {
        Hash256 named = isFirst ? link.shoalHash() : null;
        if (named != null && file.root() != null && !file.isKnownAs(named)) {
            throw otherFile(named, file);
        }
        Hash256 expected = file.root() != null ? file.root() : named;
        Hash256 linkHash = isFirst ? link.hashForShoal() : null;
        return onWorker(() -> known(info, file, expected))
                .compose(known -> known.isPresent()
                        ? Future.succeededFuture(known.get())
                        : findTree(info, file, Objects.requireNonNull(expected)))
                .compose(found -> onWorker(() -> begin(found, file, named)))
                .map(stored -> {
                    swarm.metadata.stopLayer(file.root());
                    swarm.bind(file, swarm.files.of(stored));
                    Stream.of(expected, linkHash)
                            .filter(Objects::nonNull)
                            .distinct()
                            .forEach(hash -> bus.tell(
                                    BusAddresses.FILE_DESCRIBED,
                                    new TransferMessage.FileDescribed(hash, stored.metainfo())));
                    return stored.metainfo().named(file.name());
                });
    }

    private StoredFile begin(Metainfo found, TorrentInfo.File file, @Nullable Hash256 named) throws IOException {
        if (!found.isProvisional() && found.length() != file.length()) {
            throw otherFile(named == null ? found.piecesRoot() : named, file);
        }
        return store.begin(found, 0);
    }

    private static MalformedException otherFile(Hash256 hash, TorrentInfo.File file) {
        return new MalformedException("The hash " + hash.toShortHex() + " is that of another file than the torrent's "
                + file.name() + ". Get the link again from the model's publisher.");
    }

    /**
     * Returns what is known of the file without a network request. It is empty only if a v2 tree may still be found. It
     * runs on a worker.
     */
    private Optional<Metainfo> known(TorrentInfo info, TorrentInfo.File file, @Nullable Hash256 expected)
            throws IOException {
        Path place = folder == null ? null : folder.resolve(file.name());
        if (place != null && file.root() != null) {
            store.adoption().adoptIfThere(place, file.root());
        }
        Optional<StoredFile> here = expected == null ? Optional.empty() : stored(expected, file.name());
        if (here.isPresent()) {
            return here.map(StoredFile::metainfo);
        }
        Hash256 root = file.root();
        var pieces = new Pieces(file.length(), info.pieces().pieceLength());
        byte[] layer = root == null ? null : pieces.hasLayer() ? link.layers().get(root) : new byte[0];
        if (layer != null) {
            return Optional.of(withTree(file, pieces, layer));
        }
        if (info.v1Hash() == null) {
            return Optional.empty();
        }
        Metainfo provisional = Metainfo.provisional(info, file, expected);
        here = place == null ? Optional.empty() : V1TorrentUpgrade.adoptIfSame(store, provisional, place);
        here = here.isPresent() ? here : store.torrents().rootOf(provisional).flatMap(store::find);
        if (here.isPresent()) {
            return here.map(StoredFile::metainfo);
        }
        boolean begun = store.find(provisional.piecesRoot())
                .filter(partial -> partial.heldBytes() > 0)
                .isPresent();
        return expected == null || begun ? Optional.of(provisional) : Optional.empty();
    }

    private Optional<StoredFile> stored(Hash256 hash, String name) {
        return store.find(hash).or(() -> store.find(new InfoHash(hash), name));
    }

    /** Shoal's peers take up to 65,536 pieces, so a finer tree is read further up. */
    private static Metainfo withTree(TorrentInfo.File file, Pieces pieces, byte[] layer) {
        Hash256 root = Objects.requireNonNull(file.root());
        if (!pieces.hasLayer()) {
            return Metainfo.of(file.name(), new MerkleTree.Result(pieces, root, layer));
        }
        HashLayers layers = layer.length == pieces.layerSize() ? new HashLayers(pieces, layer) : null;
        if (layers == null || !layers.root().equals(root)) {
            throw new MalformedException("The torrent's piece layer of " + file.name()
                    + " does not hash to its root. Get the .torrent again.");
        }
        Pieces kept = pieces.layerSize() > Pieces.PREFERRED_LAYER_SIZE ? Pieces.of(file.length()) : pieces;
        return Metainfo.of(file.name(), new MerkleTree.Result(kept, root, layers.layerFor(kept)));
    }

    private Future<Metainfo> findTree(TorrentInfo info, TorrentInfo.File file, Hash256 expected) {
        Promise<Metainfo> tree = Promise.promise();
        askShoal(expected, file.name(), file.length())
                .onSuccess(tree::tryComplete)
                .onFailure(tree::tryFail);
        if (file.root() != null) {
            var pieces = new Pieces(file.length(), info.pieces().pieceLength());
            swarm.metadata
                    .layer(file.root(), pieces)
                    .compose(layer -> onWorker(() -> withTree(file, pieces, layer)))
                    .onSuccess(tree::tryComplete)
                    .onFailure(tree::tryFail);
        }
        if (info.v1Hash() != null) {
            long until = StateMachineDriver.nowNanos() + TREE_TIMEOUT_NANOS;
            long timer = vertx.setPeriodic(TICK_MILLIS, id -> {
                boolean hasSource = !swarm.connections.sessions().isEmpty()
                        || !swarm.link().webSeeds().isEmpty();
                if (hasSource
                        && StateMachineDriver.nowNanos() > until
                        && !swarm.metadata.isFetchingLayer(file.root())) {
                    vertx.cancelTimer(id);
                    LOG.info(
                            "[TORRENT] No peer gives the v2 tree of {}. Its pieces are checked by SHA-1, and the whole file by its v2 hash before it is used.",
                            file.name());
                    onWorker(() -> Metainfo.provisional(info, file, expected))
                            .onSuccess(tree::tryComplete)
                            .onFailure(tree::tryFail);
                }
            });
            tree.future().onComplete(_ -> vertx.cancelTimer(timer));
        }
        return tree.future();
    }

    /** The piece fetcher asks Shoal's peers and the web seeds. @param label the file's name, or a guess at it */
    private Future<Metainfo> askShoal(Hash256 hash, @Nullable String label, long size) {
        String name = label != null && Metainfo.isName(label) ? label : hash.toShortHex();
        return onWorker(() -> stored(hash, name))
                .compose(here -> here.isPresent()
                        ? Future.succeededFuture(here.get().metainfo())
                        : bus.ask(
                                        BusAddresses.FETCH,
                                        new TransferMessage.FetchFile(
                                                hash,
                                                name,
                                                List.of(),
                                                new TransferMessage.Part.Metadata(),
                                                size,
                                                folder))
                                .compose(begun -> onWorker(() -> stored(hash, name)
                                        .or(() -> store.find(begun.piecesRoot()))
                                        .orElseThrow()
                                        .metainfo())));
    }

    private <T> Future<T> onWorker(Callable<T> work) {
        return vertx.executeBlocking(work, false);
    }
}
