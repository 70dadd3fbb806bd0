package shoal.verticles.piecefetcher;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.VerticleBase;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.ByteRange;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.metainfo.TorrentLink;
import shoal.codec.wire.Urgency;
import shoal.core.swarm.Download;
import shoal.core.swarm.RateLimit;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.ExternalModelScanner;
import shoal.verticles.hub.HubToken;
import shoal.verticles.parts.PartialFileVerifier;
import shoal.verticles.parts.RequiredPieces;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.LocalFileFinder;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;
import shoal.verticles.web.HttpDownloadClient;

/**
 * Answers {@link BusAddresses#FETCH} by downloading files into the store. A file has one download at a time, so that no piece
 * travels twice: requests for the same part share it, and those for other parts take turns, the most urgent first.
 */
public final class PieceFetcherVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(PieceFetcherVerticle.class);

    private final PeerNetwork endpoint;
    private final ModelFileStore store;
    private final CommandBus bus;
    private final List<Endpoint> origins;
    /** The running downloads, by the requested hash and, once known, by info-hash and pieces root. */
    private final Map<Hash256, FileDownload> running = new HashMap<>();

    /** The requests that have no answer yet. Two that are equal are still two. */
    private final Map<TransferMessage.FetchFile, Promise<TransferMessage.FileFetched>> requests =
            new IdentityHashMap<>();

    private final FileDownload.Settings settings;
    private final TransferPriorityGossip work;
    private boolean answering;
    private List<TorrentLink> links = List.of();
    private Map<Hash256, URI> webSeeds = Map.of();

    /** @param origins the bootstrap addresses, which are always asked */
    public PieceFetcherVerticle(
            Environment environment,
            PeerNetwork endpoint,
            ModelFileStore store,
            CommandBus bus,
            Profile profile,
            List<Endpoint> origins) {
        this(
                endpoint,
                store,
                bus,
                profile,
                origins,
                new HttpDownloadClient(environment.variables(), new HubToken(environment.variables())),
                ExternalModelScanner.allowedBy(environment, profile));
    }

    /**
     * @param web the client for web seeds
     * @param otherFiles GGUF files on this machine that are used before anything is fetched; it is called on a worker
     */
    public PieceFetcherVerticle(
            PeerNetwork endpoint,
            ModelFileStore store,
            CommandBus bus,
            Profile profile,
            List<Endpoint> origins,
            HttpDownloadClient web,
            Supplier<List<Path>> otherFiles) {
        this.endpoint = endpoint;
        this.store = store;
        this.bus = bus;
        this.origins = List.copyOf(origins);
        work = new TransferPriorityGossip(endpoint, underWay -> {
            List.copyOf(running.values()).forEach(fetch -> fetch.beside(underWay));
            bus.tell(BusAddresses.UNDER_WAY, underWay);
        });
        Profile.Download budget = profile.download();
        settings = new FileDownload.Settings(
                profile.torrent().stallSeconds(),
                profile.store().lookInPaths(),
                otherFiles,
                profile.torrent().webSeedAddresses(),
                web,
                Download.Settings.DEFAULT.withBudget(
                        budget.memoryBytes(),
                        budget.connections(),
                        RateLimit.orUnlimited(budget.bytesPerSecondPerPeer())),
                new RateLimit(RateLimit.orUnlimited(budget.bytesPerSecond()), Pieces.BLOCK_SIZE));
    }

    /** Makes the peers and web seeds of these links sources of every fetch. Call it before it is deployed. */
    public PieceFetcherVerticle alsoFrom(List<TorrentLink> sources) {
        links = List.copyOf(sources);
        return this;
    }

    @Override
    public Future<?> start() {
        bus.answerLocally(BusAddresses.FETCH, this::answer);
        bus.listen(BusAddresses.FETCH_WITHDRAWN, this::withdraw);
        work.start();
        bus.listen(BusAddresses.ANSWERING, now -> {
            answering = now;
            tellWork();
        });
        bus.listen(BusAddresses.FILE_DESCRIBED, news -> {
            FileDownload fetch = running.get(news.hash());
            if (fetch != null) {
                fetch.described(news.file());
            }
        });
        // A file can reach the store in another way, as when it was still being hashed at the time of the request.
        bus.listen(BusAddresses.FILE_SEEDED, file -> {
            for (Hash256 hash : List.of(file.piecesRoot(), file.infoHash())) {
                if (running.get(hash) instanceof FileDownload fetch) {
                    fetch.seededHere();
                }
            }
        });
        bus.listen(BusAddresses.WEB_SEEDS, all -> webSeeds = all);
        bus.listen(BusAddresses.FETCH_CANCEL, root -> {
            if (running.get(root) instanceof FileDownload fetch) {
                fetch.fail("the model was removed");
            }
        });
        bus.listen(BusAddresses.FETCH_FIRST, wish -> {
            FileDownload fetch = running.get(wish.piecesRoot());
            if (fetch != null) {
                fetch.first(wish.firstPiece(), wish.pieceCount());
            }
        });
        return Future.succeededFuture();
    }

    @Override
    public Future<?> stop() {
        new ArrayList<>(running.values()).forEach(fetch -> fetch.fail("the process stops"));
        return Future.succeededFuture();
    }

    private void tellWork() {
        Set<Urgency> own = EnumSet.noneOf(Urgency.class);
        if (answering) {
            own.add(Urgency.NOW);
        }
        running.values().stream().filter(FileDownload::isMoving).forEach(fetch -> own.add(fetch.urgency()));
        work.does(own);
    }

    private Future<TransferMessage.FileFetched> answer(TransferMessage.FetchFile wanted) {
        if (requests.get(wanted) instanceof Promise<TransferMessage.FileFetched> asked) {
            return asked.future();
        }
        Promise<TransferMessage.FileFetched> answer = Promise.promise();
        requests.put(wanted, answer);
        fetch(wanted)
                .onComplete(_ -> requests.remove(wanted, answer))
                .onSuccess(answer::tryComplete)
                .onFailure(answer::tryFail);
        return answer.future();
    }

    private void withdraw(TransferMessage.FetchFile wanted) {
        Promise<TransferMessage.FileFetched> answer = requests.remove(wanted);
        if (answer == null) {
            return;
        }
        if (running.get(wanted.hash()) instanceof FileDownload fetch
                && fetch.part().equals(wanted.part())) {
            fetch.lostRequest();
        }
        answer.fail(withdrawn(wanted));
    }

    private static IllegalStateException withdrawn(TransferMessage.FetchFile wanted) {
        return new IllegalStateException(wanted.name() + ": the request was withdrawn");
    }

    private Future<TransferMessage.FileFetched> fetch(TransferMessage.FetchFile wanted) {
        FileDownload other = running.get(wanted.hash());
        if (other == null || other.part().equals(wanted.part())) {
            return inTurn(wanted);
        }
        // A part that is here must neither wait for a long download nor interrupt it.
        return vertx.executeBlocking(() -> partInStore(wanted), false)
                .otherwise(Optional.empty())
                .compose(here -> here.map(Future::succeededFuture).orElseGet(() -> inTurn(wanted)));
    }

    private Future<TransferMessage.FileFetched> inTurn(TransferMessage.FetchFile wanted) {
        if (!requests.containsKey(wanted)) {
            return Future.failedFuture(withdrawn(wanted));
        }
        FileDownload other = running.get(wanted.hash());
        if (other != null && other.part().equals(wanted.part())) {
            other.share(wanted);
            return outcome(other, wanted);
        }
        if (other != null) {
            other.giveWayTo(wanted);
            return other.result().transform(_ -> inTurn(wanted));
        }
        var fetch = new FileDownload(vertx, endpoint, store, bus, wanted, settings, this::claim, this::tellWork);
        links.forEach(fetch::addSourcesOf);
        fetch.beside(work.all());
        running.put(wanted.hash(), fetch);
        fetch.result().onComplete(_ -> {
            running.values().removeIf(each -> each == fetch);
            context.runOnContext(_ -> tellWork()); // The next one in turn has begun by then.
        });
        vertx.executeBlocking(() -> inStore(wanted), false)
                .onSuccess(found -> {
                    if (found.isPresent() && found.get().isWhole()) {
                        fetch.wasHere(found.get());
                    } else {
                        fetch.start(found.orElse(null), origins);
                    }
                })
                .onFailure(failure -> fetch.fail(String.valueOf(failure.getMessage())));
        return outcome(fetch, wanted);
    }

    private Future<TransferMessage.FileFetched> outcome(FileDownload fetch, TransferMessage.FetchFile wanted) {
        return fetch.result()
                .recover(failure -> failure instanceof FileDownload.GaveWay later
                        ? vertx.timer(later.pauseMillis).compose(_ -> inTurn(wanted))
                        : Future.failedFuture(failure));
    }

    /** It runs on a worker. */
    private Optional<TransferMessage.FileFetched> partInStore(TransferMessage.FetchFile wanted) throws IOException {
        if (wanted.part() instanceof TransferMessage.Part.Metadata
                || store.find(wanted.hash())
                        .filter(file -> !file.isWhole()
                                && !file.metainfo().isProvisional()
                                && wanted.mayHave(file.metainfo().length()))
                        .isEmpty()) {
            return Optional.empty();
        }
        StoredFile file = PartialFileVerifier.beforeUse(store, wanted.hash(), wanted.part());
        RequiredPieces.Need need = RequiredPieces.of(file, wanted.part());
        long size = need.pieces().sizeIn(file.metainfo().pieces());
        return need.isLast() && file.verified().containsAll(need.pieces())
                ? Optional.of(new TransferMessage.FileFetched(
                        file.piecesRoot(), file.path(), size, Map.of(TransferMessage.Source.LOCAL, size)))
                : Optional.empty();
    }

    /**
     * Looks the hash up in the store, ignoring a complete file that has since changed or vanished. It runs on a worker.
     */
    private Optional<StoredFile> inStore(TransferMessage.FetchFile wanted) throws IOException {
        List<ByteRange> ranges =
                wanted.part() instanceof TransferMessage.Part.Ranges(List<ByteRange> some) ? some : List.of();
        if ((wanted.part() instanceof TransferMessage.Part.Header || !ranges.isEmpty())
                && store.find(wanted.hash()).filter(StoredFile::isWhole).isEmpty()) {
            new LocalFileFinder(store, settings.lookIn(), List::of)
                    .takeFromJoinedSet(wanted.name(), wanted.hash(), ranges);
        }
        Optional<StoredFile> found =
                store.find(wanted.hash()).or(() -> store.find(new InfoHash(wanted.hash()), wanted.name()));
        if (found.isEmpty()) {
            return found;
        }
        if (!found.get().isWhole()) {
            if (wanted.mayHave(found.get().metainfo().length())) {
                return found;
            }
            store.remove(found.get().piecesRoot()); // It was begun with a peer's wrong metadata.
            return Optional.empty();
        }
        Path path = found.get().path();
        Hash256 root = found.get().piecesRoot();
        try {
            if (store.adoption().adopt(path).piecesRoot().equals(root)) {
                return Optional.of(PartialFileVerifier.beforeUse(store, root, wanted.part())
                        .named(found.get().metainfo()));
            }
            LOG.warn("{} is not any more what it was; it is fetched again", path);
        } catch (IOException gone) {
            LOG.warn("{} cannot be read any more; it is fetched again: {}", path, gone.getMessage());
            store.remove(root);
        }
        return Optional.empty();
    }

    /** Registers a download under its file's hashes. Returns the download that already has that file, or null. */
    private @Nullable FileDownload claim(Metainfo metainfo, FileDownload fetch) {
        FileDownload other = running.putIfAbsent(metainfo.piecesRoot(), fetch);
        if (other != null && other != fetch) {
            return other;
        }
        running.putIfAbsent(metainfo.infoHash().hash(), fetch);
        if (webSeeds.get(metainfo.piecesRoot()) instanceof URI seed) {
            fetch.addWebSeed(seed);
        }
        return null;
    }
}
