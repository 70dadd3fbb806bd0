package shoal.verticles.shardloader;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.VerticleBase;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.ByteRange;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.command.Command;
import shoal.codec.command.CommandException;
import shoal.codec.command.Result;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerBytes;
import shoal.codec.gguf.ShardKeys;
import shoal.codec.gguf.TensorPlaces;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Overlays;
import shoal.codec.wire.PieceFrame;
import shoal.codec.wire.StreamKind;
import shoal.core.dht.DhtKeys;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Presence;
import shoal.verticles.bus.AuxiliaryFileFetch;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.DhtMessage;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.bus.StartupMilestone;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.environment.Environment;
import shoal.verticles.experts.NodeExperts;
import shoal.verticles.hub.ExternalModelScanner;
import shoal.verticles.parts.PartialFileVerifier;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.GgufListing;
import shoal.verticles.store.LocalFileFinder;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;

/**
 * Loads shards: it fetches a shard's file unless that is on disk, and opens its layers.
 */
public final class ShardLoaderVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(ShardLoaderVerticle.class);
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(10);
    private static final long PROGRESS_MILLIS = 1_000;

    private final Environment environment;
    private final PeerNetwork endpoint;
    private final CommandBus bus;
    private final Profile profile;
    private final ModelFileStore store;
    private final @Nullable NodeExperts experts;
    private final List<Endpoint> bootstrap;
    private final Map<Command.LoadShard, Future<Result.ShardReady>> loading = new HashMap<>();
    /** Shards that are being fetched. */
    private final Map<Command.LoadShard, DownloadingShard> coming = new HashMap<>();
    /** What each load waits for from the piece fetcher. */
    private final Map<Command.LoadShard, TransferMessage.FetchFile> fetching = new HashMap<>();
    /** Where the overlays of each running load lie. */
    private final Map<Command.LoadShard, List<Path>> overlayFiles = new HashMap<>();
    /** Loads that UNLOAD_SHARD has overtaken, until they have ended. */
    private final Set<Command.LoadShard> withdrawn = new HashSet<>();
    /** Completes when those hold no memory any more. */
    private Future<?> withdrawing = Future.succeededFuture();
    /** What is told to the DHT of what is loaded. */
    private final Map<Loaded, Hash256> announced = new HashMap<>();

    /** Completes when no stage of a damaged file is open any more. */
    private Future<?> dropping = Future.succeededFuture();

    /** Layers of a file. */
    private record Loaded(Hash256 piecesRoot, LayerRange layers) {}

    public ShardLoaderVerticle(
            Environment environment,
            PeerNetwork endpoint,
            CommandBus bus,
            Profile profile,
            ModelFileStore store,
            @Nullable NodeExperts experts) {
        this.environment = environment;
        this.experts = experts;
        this.endpoint = endpoint;
        this.bus = bus;
        this.profile = profile;
        this.store = store;
        this.bootstrap = profile.bootstrapEndpoints();
    }

    @Override
    public Future<?> start() {
        bus.answerLocally(BusAddresses.LOAD_SHARD, this::load);
        bus.listen(BusAddresses.FETCH_BEGUN, this::begun);
        bus.listen(BusAddresses.FETCH_PROGRESS, this::progress);

        bus.answerLocally(BusAddresses.UNLOAD_SHARD, this::unload);
        bus.answerLocally(BusAddresses.UNLOAD_ALL, _ -> unloadAll());
        bus.listen(BusAddresses.FILE_DAMAGED, this::damaged);
        return Future.succeededFuture();
    }

    /** Two requests for one shard share the work. */
    private Future<Result.ShardReady> load(Command.LoadShard command) {
        Future<Result.ShardReady> running = loading.get(command);
        if (running != null) {
            return running;
        }
        bus.tell(
                BusAddresses.MILESTONE,
                new LifecycleMessage.Reached(
                        StartupMilestone.LOAD_RECEIVED, "received LOAD_SHARD { shard_id: " + command.shardId() + " }"));
        Integer total = profile.shard().total();
        if (total != null && command.shardId() >= total) {
            return Future.failedFuture(
                    new CommandException("Shard " + command.shardId() + " is not one of 0.." + (total - 1) + "."));
        }
        Future<Result.ShardReady> started = Future.join(dropping, withdrawing)
                .transform(_ -> bus.ask(BusAddresses.LOADED, new StageMessage.AskLoaded()))
                .compose(loaded -> {
                    StageMessage.LoadedShard known = find(loaded, command);
                    return known == null
                            ? AuxiliaryFileFetch.whole(bus, command.overlays())
                                    .onSuccess(paths -> overlayFiles.put(command, paths))
                                    .compose(_ -> bring(command))
                            : pathOf(known).map(path -> ready(command, path, known.layers()));
                });
        loading.put(command, started);
        return started.onComplete(_ -> {
            loading.remove(command, started);
            overlayFiles.keySet().retainAll(loading.keySet());
        });
    }

    /** A file that was opened while it came lies elsewhere since it is whole. */
    private Future<Path> pathOf(StageMessage.LoadedShard shard) {
        return vertx.executeBlocking(
                () -> store.find(shard.files().getFirst()).map(StoredFile::path).orElse(shard.path()), false);
    }

    /** The first word and the last are told at once, the others once a second: they are only displayed. */
    private void progress(TransferMessage.FetchProgress news) {
        coming.values().stream()
                .filter(shard -> Objects.equals(news.piecesRoot(), shard.root()))
                .forEach(shard -> {
                    if (shard.reports.heard(news)) {
                        tellProgress(shard);
                    }
                });
    }

    private void tellProgress(DownloadingShard shard) {
        Command.ShardProgress told = shard.reports.tell(shard.command.shardId(), shard.layersReady());
        if (told != null) {
            broadcast(told);
            if (shard.reports.hasMoved()) {
                log(told);
            }
        }
    }

    /** A stage can be given work from its first layer on: the coordinator is told at once. */
    private void tellUsable(Command.LoadShard command) {
        DownloadingShard shard = coming.get(command);
        Integer layers = shard == null ? null : shard.layersReady();
        if (shard != null && layers != null) {
            Command.ShardProgress told = shard.reports.again(layers);
            if (told != null) {
                broadcast(told);
            }
        }
    }

    private static void log(Command.ShardProgress told) {
        Integer seconds = told.secondsLeft();
        Integer layers = told.layersReady();
        LOG.info(
                "[LOAD_SHARD] Shard {}: {} of {} MB{}{}",
                told.shardId(),
                megabytes(told.verifiedBytes()),
                megabytes(told.size()),
                layers == null ? "" : ", " + layers + " layers ready",
                seconds == null ? "" : ", " + seconds + " s left");
    }

    private static String megabytes(long bytes) {
        return String.format(Locale.ROOT, "%.1f", bytes / 1e6);
    }

    /** A shard's own name; where layers are cut from a whole model, its file's name. */
    private static String fileName(Command.LoadShard command) {
        String model = command.model();
        return model != null && GgufListing.isGgufName(model) ? Metainfo.checkName(model) : fileName(command.shardId());
    }

    private static String fileName(int shardId) {
        return "shard-" + shardId + ".gguf";
    }

    private static StageMessage.@Nullable LoadedShard find(StageMessage.Loaded loaded, Command.LoadShard command) {
        for (StageMessage.LoadedShard shard : loaded.shards()) {
            Hash256 hash = command.stageHash();
            boolean same = hash == null
                    ? Integer.valueOf(command.shardId()).equals(shard.shardId())
                    : hash.equals(shard.infoHash()) || hash.equals(shard.piecesRoot());
            boolean sameLayers = command.layers() == null || command.layers().equals(shard.layers());
            if (same && sameLayers) {
                return shard;
            }
        }
        return null;
    }

    // ------------------------------------------------------------------------------------------ the file

    /** Opens the shard's file, or that of the model with at least the layers that are wanted; if it is not here, while it comes. */
    private Future<Result.ShardReady> bring(Command.LoadShard command) {
        int losses = store.integrity().losses();
        return findOrFetch(command)
                .compose(ready -> store.integrity().losses() == losses
                        ? Future.succeededFuture(ready)
                        // The damage may have been found before these layers were open, and so could be dropped.
                        : drop(
                                        shard -> shard.layers().equals(ready.layers())
                                                && Integer.valueOf(ready.shardId())
                                                        .equals(shard.shardId()),
                                        fileName(command))
                                .compose(_ -> bring(command)));
    }

    private Future<Result.ShardReady> findOrFetch(Command.LoadShard command) {
        String name = fileName(command);
        return vertx.executeBlocking(() -> onDisk(command, name)).compose(here -> {
            if (here != null) {
                LOG.info("[LOAD_SHARD] ✓ Loaded shard {} from local directory", command.shardId());
                return open(command, here);
            }
            if (!profile.torrent().enabled()) {
                return Future.failedFuture(CommandException.torrentRequired(command.shardId()));
            }
            return hashOf(command, name).compose(hash -> fetch(command, hash, name));
        });
    }

    private Future<Result.ShardReady> fetch(Command.LoadShard command, Hash256 hash, String name) {
        List<Endpoint> strangers = openLink(command.link());
        Function<TransferMessage.Part, TransferMessage.FetchFile> wish = part -> new TransferMessage.FetchFile(
                hash, name, List.of(), part, command.size(), null, strangers, command.urgency(), true);
        if (experts == null) {
            return fetchLayers(command, hash, name, strangers);
        }
        return new DenseWeightsFetch(vertx, bus, store, experts)
                .part(wish.apply(new TransferMessage.Part.Header()), command.layers())
                .compose(trunk -> trunk == null
                        ? fetchLayers(command, hash, name, strangers)
                        : ask(command, wish.apply(trunk))
                                .compose(fetched -> vertx.executeBlocking(
                                        () -> store.find(fetched.piecesRoot()).orElseThrow(), false))
                                .compose(file -> open(command, file)));
    }

    /**
     * The file is fetched and its layers are opened meanwhile; what can't be opened fails at once. A spare is opened afterwards: it may
     * take hours, and would keep its memory from a failover for so long.
     */
    private Future<Result.ShardReady> fetchLayers(
            Command.LoadShard command, Hash256 hash, String name, List<Endpoint> strangers) {
        Context context = vertx.getOrCreateContext();
        var shard = new DownloadingShard(command, hash, name, () -> context.runOnContext(_ -> tellUsable(command)));
        LOG.info("[LOAD_SHARD] Fetching shard {} (hash: {})", command.shardId(), shard.hash);
        coming.put(command, shard);
        long timer = vertx.setPeriodic(PROGRESS_MILLIS, _ -> tellProgress(shard));
        Promise<Result.ShardReady> ready = Promise.promise();
        shard.opened.future().onFailure(failure -> {
            if (!shard.isOver()) {
                ready.tryFail(failure);
            }
        });
        var wish = new TransferMessage.FetchFile(
                shard.hash,
                shard.name,
                List.of(),
                partOf(command),
                command.size(),
                null,
                strangers,
                command.urgency(),
                true);
        ask(command, wish)
                .onSuccess(_ -> {
                    shard.reports.whole();
                    tellProgress(shard);
                })
                .compose(fetched -> vertx.executeBlocking(
                        () -> store.find(fetched.piecesRoot()).orElseThrow(), false))
                .onFailure(failure -> shard.fail(String.valueOf(failure.getMessage())))
                .compose(file -> command.urgency().isBackground()
                        ? openSpare(command, file)
                        : shard.root() != null
                                ? shard.opened
                                        .future()
                                        .compose(opened -> readyOf(command, file, opened))
                                        .recover(failure -> ready.future().isComplete()
                                                ? Future.failedFuture(failure)
                                                : open(command, file)) // where it lies now
                                : open(command, file))
                .onSuccess(ready::tryComplete)
                .onFailure(ready::tryFail);
        return ready.future().onComplete(_ -> {
            vertx.cancelTimer(timer);
            coming.remove(command, shard);
            bus.tell(BusAddresses.FETCH_WITHDRAWN, wish); // Layers that were refused would hold up the next load.
        });
    }

    private Future<TransferMessage.FileFetched> ask(Command.LoadShard command, TransferMessage.FetchFile wish) {
        if (withdrawn.contains(command)) {
            return Future.failedFuture(new CommandException("Shard " + command.shardId() + " was unloaded meanwhile."));
        }
        fetching.put(command, wish);
        return bus.ask(BusAddresses.FETCH, wish).onComplete(_ -> fetching.remove(command, wish));
    }

    /** A failover may have asked for the same layers meanwhile, and has the memory for them then. */
    private Future<Result.ShardReady> openSpare(Command.LoadShard spare, StoredFile file) {
        return Future.join(loading.entrySet().stream()
                        .filter(other -> !other.getKey().urgency().isBackground()
                                && Objects.equals(other.getKey().stageHash(), spare.stageHash())
                                && Objects.equals(other.getKey().layers(), spare.layers()))
                        .map(Map.Entry::getValue)
                        .toList())
                .transform(_ -> open(spare, file));
    }

    /**
     * Returns the Shoal peers of a coordinator's link. Its web seeds, trackers and torrent clients are used only with torrent.public:
     * without that, no command makes this machine send requests to a web server.
     */
    private List<Endpoint> openLink(@Nullable String text) {
        if (text == null) {
            return List.of();
        }
        TorrentLink link = TorrentLink.parseMagnet(text);
        if (profile.torrent().isPublic()) {
            bus.ask(BusAddresses.OPEN_TORRENT, new TransferMessage.OpenTorrent(link, null))
                    .onFailure(failure -> LOG.warn("[LOAD_SHARD] {}", failure.getMessage()));
        }
        return link.peers();
    }

    /** A file that is wanted has begun to come: its layers are opened as they do, on a thread that may wait. */
    private void begun(TransferMessage.FetchBegun news) {
        for (DownloadingShard shard : coming.values()) {
            if (!shard.hash.equals(news.wanted()) || shard.root() != null) {
                continue;
            }
            shard.begin(news.piecesRoot());
            if (shard.command.urgency().isBackground()) {
                continue;
            }
            List<Path> overlays = overlayFiles.getOrDefault(shard.command, List.of());
            Thread.ofVirtual().name("load-" + shard.name).start(() -> {
                try {
                    shard.awaitWith(store.arrival(
                            news.piecesRoot(),
                            (first, count) -> bus.tell(
                                    BusAddresses.FETCH_FIRST,
                                    new TransferMessage.FetchFirst(news.piecesRoot(), first, count))));
                    shard.awaitHeader();
                    Header header = readHeader(shard.command, shard.path(), shard::holds, news.piecesRoot());
                    var wish = new StageMessage.OpenStage(
                            shard.path(),
                            news.piecesRoot(),
                            store.find(news.piecesRoot())
                                    .orElseThrow()
                                    .metainfo()
                                    .infoHash()
                                    .hash(),
                            header.layers(),
                            shard.command.shardId(),
                            null,
                            shard,
                            Overlays.NONE,
                            List.of(),
                            false);
                    bus.ask(BusAddresses.OPEN_STAGE, wish.as(shard.command, overlays))
                            .onComplete(shard.opened);
                } catch (IOException | RuntimeException failure) {
                    shard.opened.tryFail(failure);
                } catch (InterruptedException interrupted) {
                    shard.opened.tryFail(interrupted);
                }
            });
        }
    }

    private @Nullable StoredFile onDisk(Command.LoadShard command, String name) throws IOException {
        Hash256 hash = command.infoHash();
        store.adoption()
                .scan(
                        store.shardsDirectory(),
                        (path, failure) -> LOG.warn("{} is passed over: {}", path, failure.getMessage()));
        for (StoredFile file : store.list()) {
            boolean wanted = hash == null
                    ? file.metainfo().name().equals(name)
                    : file.piecesRoot().equals(hash)
                            || file.metainfo().infoHash().hash().equals(hash);
            if (wanted) {
                StoredFile sound = PartialFileVerifier.beforeUse(store, file.piecesRoot(), partOf(command))
                        .named(file.metainfo());
                if (sound.isWhole() || holds(sound, command.layers())) {
                    return sound;
                }
            }
        }
        return hash == null
                ? null
                : new LocalFileFinder(
                                store,
                                profile.store().lookInPaths(),
                                ExternalModelScanner.allowedBy(environment, profile))
                        .joinedSet(name, hash);
    }

    private static TransferMessage.Part partOf(Command.LoadShard command) {
        LayerRange layers = command.layers();
        return layers == null ? new TransferMessage.Part.Whole() : new TransferMessage.Part.Layers(layers);
    }

    /** Whether a sparse file has all that these layers need. */
    private static boolean holds(StoredFile file, @Nullable LayerRange layers) throws IOException {
        if (layers == null || !file.holds(0, 4)) {
            return false;
        }
        try (ModelFile model = ModelFile.openSparse(file.path(), file::holds)) {
            for (ByteRange range : LayerBytes.of(model.header(), file.metainfo().length(), layers)) {
                if (!file.holds(range.offset(), range.size())) {
                    return false;
                }
            }
            return true;
        } catch (MalformedException headerIsNotHere) {
            return false;
        }
    }

    /** What to fetch: the hash that the command brings; without one, what a bootstrap seeds under the shard's name. */
    private Future<Hash256> hashOf(Command.LoadShard command, String name) {
        Hash256 given = command.infoHash();
        return given != null ? Future.succeededFuture(given) : askBootstrap(name, command.shardId(), 0);
    }

    private Future<Hash256> askBootstrap(String name, int shardId, int index) {
        if (index >= bootstrap.size()) {
            return Future.failedFuture(new CommandException("Shard " + shardId + " not found: no bootstrap seeds "
                    + name + ". Copy it into the rendezvous's seed directory."));
        }
        return endpoint.connect(bootstrap.get(index))
                .compose(peer -> peer.ask(StreamKind.PIECES, new PieceFrame.ListFiles(), ASK_TIMEOUT))
                .compose(frame -> {
                    if (frame instanceof PieceFrame.FileList(var files)) {
                        for (FileEntry file : files) {
                            if (file.name().equals(name)) {
                                return Future.succeededFuture(file.piecesRoot());
                            }
                        }
                    }
                    return askBootstrap(name, shardId, index + 1);
                })
                .recover(failure -> index + 1 < bootstrap.size()
                        ? askBootstrap(name, shardId, index + 1)
                        : Future.failedFuture(failure));
    }

    // ----------------------------------------------------------------------------------------- the layers

    /** Which layers to open, and the pieces root of the whole model. */
    private record Header(LayerRange layers, Hash256 modelRoot) {}

    /** Another load may make a partial file whole meanwhile, which moves it. */
    private Future<Result.ShardReady> open(Command.LoadShard command, StoredFile file) {
        return openAsItLies(command, file)
                .recover(failure -> vertx.executeBlocking(() -> store.find(file.piecesRoot()), false)
                        .compose(now -> now.isPresent() && !now.get().path().equals(file.path())
                                ? openAsItLies(command, now.get())
                                : Future.failedFuture(failure)));
    }

    private Future<Result.ShardReady> openAsItLies(Command.LoadShard command, StoredFile file) {
        List<Path> overlays = overlayFiles.getOrDefault(command, List.of());
        return vertx.executeBlocking(() -> readHeader(command, file.path(), file::holds, file.piecesRoot()))
                .compose(header -> {
                    var wish = new StageMessage.OpenStage(
                            file.path(),
                            file.piecesRoot(),
                            file.metainfo().infoHash().hash(),
                            header.layers(),
                            command.shardId(),
                            file.isWhole() ? null : file.heldRanges(),
                            null,
                            Overlays.NONE,
                            List.of(),
                            false);
                    return bus.ask(BusAddresses.OPEN_STAGE, wish.as(command, overlays));
                })
                .compose(opened -> readyOf(command, file, opened));
    }

    /** Its layers are open, and all of the file is here: this is broadcast. */
    private Future<Result.ShardReady> readyOf(
            Command.LoadShard command, StoredFile file, StageMessage.StageOpened opened) {
        return vertx.executeBlocking(() -> {
                    if (command.layers() == null) { // Only now is it known that a whole file is computed with.
                        store.integrity().use(file.piecesRoot(), file.verified());
                    }
                    for (FileEntry overlay : command.overlays().all()) {
                        if (store.find(overlay.piecesRoot()).orElse(null) instanceof StoredFile whole) {
                            store.integrity().use(whole.piecesRoot(), whole.verified());
                        }
                    }
                    return readHeader(command, file.path(), file::holds, file.piecesRoot());
                })
                .map(header -> {
                    LOG.info("[SHARD] ✓✓✓ SHARD {} LOADED ✓✓✓", command.shardId());
                    LOG.info("[SHARD]   Path: {}", file.path());
                    bus.tell(
                            BusAddresses.MILESTONE,
                            new LifecycleMessage.Reached(
                                    StartupMilestone.LAYERS_LOADED,
                                    "loaded layers " + opened.layers() + " into memory (" + opened.kernels()
                                            + " kernels)"));
                    announce(command, file, header);
                    hold(command, file, header.layers());
                    bus.tell(BusAddresses.STAGES_CHANGED, file.piecesRoot());
                    return ready(command, file.path(), header.layers());
                });
    }

    private static Header readHeader(Command.LoadShard command, Path file, Presence presence, Hash256 piecesRoot)
            throws IOException {
        try (ModelFile model = ModelFile.openSparse(file, presence)) {
            Gguf header = model.header();
            String root = header.text(ShardKeys.MODEL_ROOT);
            if (root == null) {
                int last = TensorPlaces.layerCount(header) - 1;
                LayerRange layers = command.layers() == null ? new LayerRange(0, last) : command.layers();
                if (layers.last() > last) {
                    throw new CommandException(
                            "layers " + layers + " are asked for, " + fileName(command) + " has 0-" + last + ".");
                }
                return new Header(layers, piecesRoot);
            }
            var layers = new LayerRange(
                    header.requiredInt(ShardKeys.LAYERS_FIRST), header.requiredInt(ShardKeys.LAYERS_LAST));
            if (command.layers() != null && !command.layers().equals(layers)) {
                throw new CommandException(fileName(command) + " holds layers " + layers + ", not " + command.layers()
                        + ". Its hash is right, so the request is wrong.");
            }
            return new Header(layers, Hash256.parse(root));
        } catch (MalformedException malformed) {
            throw new CommandException(String.valueOf(malformed.getMessage()));
        }
    }

    /** While its layers are loaded, a file is not evicted. */
    private void hold(Command.LoadShard command, StoredFile file, LayerRange layers) {
        String holder = holder(layers, file.piecesRoot(), command.overlays().identity(file.piecesRoot()));
        vertx.executeBlocking(
                        () -> {
                            store.hold(file.piecesRoot(), holder);
                            for (FileEntry overlay : command.overlays().all()) {
                                store.hold(overlay.piecesRoot(), holder);
                            }
                            return null;
                        },
                        false)
                .onFailure(failure -> LOG.warn("{} is in use and not noted so: {}", file.path(), failure.toString()));
    }

    private static String holder(LayerRange layers, Hash256 file, Hash256 stage) {
        return "layers " + layers + (stage.equals(file) ? "" : " of " + stage.toShortHex());
    }

    private void release(StageMessage.LoadedShard shard) {
        vertx.executeBlocking(
                        () -> {
                            for (Hash256 root : shard.files()) {
                                store.release(
                                        root,
                                        holder(shard.layers(), shard.files().getFirst(), shard.piecesRoot()));
                            }
                            return null;
                        },
                        false)
                .onFailure(failure -> LOG.warn("{}: {}", shard.path(), failure.toString()));
    }

    private void announce(Command.LoadShard command, StoredFile file, Header header) {
        broadcast(new Command.ShardLoaded(command.shardId(), header.layers()));
        bus.tell(
                BusAddresses.MILESTONE,
                new LifecycleMessage.Reached(
                        StartupMilestone.LOAD_ANNOUNCED,
                        "broadcast SHARD_LOADED { shard_id: " + command.shardId() + " }"));
        Hash256 key = DhtKeys.layers(command.overlays().identity(header.modelRoot()), header.layers());
        announced.put(new Loaded(command.overlays().identity(file.piecesRoot()), header.layers()), key);
        bus.ask(
                        BusAddresses.ANNOUNCE,
                        new DhtMessage.Announce(key, file.piecesRoot().toBytes()))
                .onFailure(failure -> LOG.debug("layers not announced: {}", failure.toString()));
    }

    private void broadcast(Command news) {
        bus.broadcast(endpoint.nodeId(), news);
    }

    private static Result.ShardReady ready(Command.LoadShard command, Path path, LayerRange layers) {
        return new Result.ShardReady(command.shardId(), path.toString(), layers);
    }

    private static boolean isMeant(Command.UnloadShard command, StageMessage.LoadedShard shard) {
        Hash256 hash = command.infoHash();
        return Integer.valueOf(command.shardId()).equals(shard.shardId())
                && (command.layers() == null || command.layers().equals(shard.layers()))
                && (hash == null || hash.equals(shard.piecesRoot()) || hash.equals(shard.infoHash()));
    }

    private static boolean isMeant(Command.UnloadShard command, Command.LoadShard load) {
        return command.shardId() == load.shardId()
                && (command.layers() == null || command.layers().equals(load.layers()))
                && (command.infoHash() == null || command.infoHash().equals(load.stageHash()));
    }

    private void dropped(StageMessage.LoadedShard shard) {
        release(shard);
        bus.tell(BusAddresses.STAGES_CHANGED, shard.files().getFirst());
        Hash256 key = announced.remove(new Loaded(shard.piecesRoot(), shard.layers()));
        if (key != null) {
            bus.tell(BusAddresses.WITHDRAW, new DhtMessage.Withdraw(key));
        }
    }

    /** Drops the layers that may have computed with a damaged file, and tells the coordinators, which have them loaded again. */
    private void damaged(TransferMessage.FileDamaged news) {
        Future<?> closed = news.wasInUse()
                ? drop(
                        shard -> shard.files().contains(news.usedAs()),
                        news.file().name())
                : Future.succeededFuture();
        closed.onComplete(_ ->
                broadcast(new Command.ShardDamaged(news.usedAs(), news.file().name(), news.wasInUse())));
    }

    private Future<?> drop(Predicate<StageMessage.LoadedShard> damaged, String file) {
        String why = Command.ShardDamaged.apology(file, endpoint.nodeId());
        dropping = dropping.transform(_ -> close(damaged, why));
        return dropping;
    }

    /** A load that still runs is ended first. The pieces that it has fetched stay in the store. */
    private Future<Result.ShardDropped> unload(Command.UnloadShard command) {
        List<Command.LoadShard> overtaken =
                loading.keySet().stream().filter(load -> isMeant(command, load)).toList();
        if (overtaken.isEmpty()) {
            return close(command);
        }
        Future<Result.ShardDropped> done = Future.join(
                        overtaken.stream().map(this::withdraw).toList())
                .transform(_ -> close(command))
                .otherwise(new Result.ShardDropped(command.shardId()));
        withdrawing = Future.join(withdrawing, done).mapEmpty();
        return done;
    }

    private Future<Boolean> unloadAll() {
        return Future.join(List.copyOf(loading.keySet()).stream()
                        .filter(loading::containsKey)
                        .map(this::withdraw)
                        .toList())
                .transform(_ -> withdrawing)
                .transform(_ -> close(_ -> true, null))
                .map(true);
    }

    private Future<?> withdraw(Command.LoadShard load) {
        withdrawn.add(load);
        if (fetching.get(load) instanceof TransferMessage.FetchFile wish) {
            bus.tell(BusAddresses.FETCH_WITHDRAWN, wish);
        }
        DownloadingShard shard = coming.get(load);
        return Objects.requireNonNull(loading.remove(load))
                .transform(_ ->
                        shard == null || shard.root() == null || load.urgency().isBackground()
                                ? Future.succeededFuture()
                                : shard.opened.future())
                .onComplete(_ -> withdrawn.remove(load));
    }

    private Future<Result.ShardDropped> close(Command.UnloadShard command) {
        return close(shard -> isMeant(command, shard), null)
                .compose(count -> count == 0
                        ? Future.failedFuture(CommandException.notLoaded())
                        : Future.succeededFuture(new Result.ShardDropped(command.shardId())));
    }

    /** Completes with the number of closed stages. @param damage null unless their answers may be wrong */
    private Future<Integer> close(Predicate<StageMessage.LoadedShard> which, @Nullable String damage) {
        return bus.ask(BusAddresses.LOADED, new StageMessage.AskLoaded())
                .compose(loaded -> Future.join(loaded.shards().stream()
                        .filter(which)
                        .map(shard -> bus.ask(
                                        BusAddresses.CLOSE_STAGE,
                                        new StageMessage.CloseStage(shard.layers(), shard.piecesRoot(), damage))
                                .onSuccess(_ -> dropped(shard)))
                        .toList()))
                .map(closed -> closed.size());
    }
}
