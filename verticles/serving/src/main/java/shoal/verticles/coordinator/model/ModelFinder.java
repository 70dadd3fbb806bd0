package shoal.verticles.coordinator.model;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.command.Command;
import shoal.codec.command.CommandException;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Overlays;
import shoal.codec.wire.PieceFrame;
import shoal.codec.wire.StreamKind;
import shoal.verticles.bus.AuxiliaryFileFetch;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.Links;
import shoal.verticles.config.Profile;
import shoal.verticles.hub.ModelCatalogue;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.GgufListing;

/** Finds the model that is to be served at a bootstrap or by a link, and fetches as much of it as a coordinator needs. */
public final class ModelFinder {
    private static final Logger LOG = LoggerFactory.getLogger(ModelFinder.class);
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(10);

    private final Vertx vertx;
    private final PeerNetwork endpoint;
    private final CommandBus bus;
    private final Profile profile;
    private final ModelPreset preset;
    private final @Nullable String source;
    private final @Nullable FileEntry given;
    private final Overlays overlays;

    /** The name or hash of the model at a bootstrap; null for the only one there. */
    private @Nullable String wanted;

    private @Nullable String linkForNodes;

    public ModelFinder(
            Vertx vertx,
            PeerNetwork endpoint,
            CommandBus bus,
            Profile profile,
            ModelPreset preset,
            ModelOrigin origin) {
        given = origin.weights();
        overlays = origin.overlays();
        source = origin.source();

        this.preset = preset;
        this.vertx = vertx;
        this.endpoint = endpoint;
        this.bus = bus;
        this.profile = profile;
    }

    public Future<ServedModel> find() {
        if (given != null) {
            return fetch(given);
        }
        return vertx.executeBlocking(profile::links, false)
                .compose(this::locate)
                .compose(this::fetch)
                .onSuccess(found -> LOG.info(
                        "model {}: {} layers in {} shards",
                        found.manifest().modelName(),
                        found.manifest().layerCount(),
                        found.manifest().shards().size()));
    }

    /** What LOAD_SHARD tells of the model's sources outside the cluster; null if it has none. */
    public @Nullable String linkForNodes() {
        return linkForNodes;
    }

    private Future<FileEntry> locate(List<TorrentLink> links) {
        String model = profile.coordinator().model();
        wanted = model;
        if (model == null || !Links.isMeant(model)) {
            return inLinks(links);
        }
        TorrentLink link = links.getFirst();
        wanted = link.shoalHash() != null ? link.shoalHash().toHex() : link.hashText();
        boolean hasSources = profile.torrent().isPublic() || link.info() != null || !Links.needsPublic(link);
        return findVocabulary(0, null)
                .recover(notSeeded ->
                        hasSources ? open(link).compose(files -> take(link, files)) : Future.failedFuture(notSeeded));
    }

    /** The first link whose model is the wanted one; else the bootstraps are asked. */
    private Future<FileEntry> inLinks(List<TorrentLink> links) {
        if (links.isEmpty()) {
            return findVocabulary(0, null);
        }
        return open(links.getFirst())
                .compose(files -> wanted == null || ModelFileSelector.isCalled(entry(files.getFirst()), wanted)
                        ? take(links.getFirst(), files)
                        : inLinks(links.subList(1, links.size())));
    }

    private Future<List<Metainfo>> open(TorrentLink link) {
        return bus.ask(BusAddresses.OPEN_TORRENT, new TransferMessage.OpenTorrent(link, null));
    }

    /** Nodes can fetch parts of one file with a v2 tree. Any other model has to be whole at a bootstrap first. */
    private Future<FileEntry> take(TorrentLink link, List<Metainfo> files) {
        Metainfo first = files.getFirst();
        Metainfo.Provisional provisional = first.provisional();
        if (files.size() == 1 && provisional == null) {
            linkForNodes = shareable(link.withShoalHash(first.piecesRoot()));
            return Future.succeededFuture(entry(first));
        }
        Hash256 expected = provisional == null || files.size() > 1 ? null : provisional.expected();
        wanted = expected == null ? first.name() : expected.toHex();
        return findVocabulary(0, null)
                .recover(
                        _ -> Future.failedFuture(
                                new CommandException(
                                        first.name()
                                                + (files.size() > 1
                                                        ? " is one of several parts"
                                                        : " has only SHA-1 hashes")
                                                + ", so the model is served once a bootstrap has all of it. Give the rendezvous the link with --link.")));
    }

    private static FileEntry entry(Metainfo file) {
        String name = GgufListing.isGgufName(file.name()) ? file.name() : file.name() + ".gguf";
        return new FileEntry(file.infoHash().hash(), file.piecesRoot(), name, file.length());
    }

    /** A web seed's login or query and a tracker's address may be secrets. Trackers are told only with torrent.public. */
    private @Nullable String shareable(TorrentLink link) {
        String text = new TorrentLink(
                        link.v1Hash(),
                        link.v2Hash(),
                        link.shoalHash(),
                        link.name(),
                        link.length(),
                        link.choice(),
                        link.selected(),
                        profile.torrent().isPublic() ? link.trackers() : List.of(),
                        link.peers(),
                        link.webSeeds().stream()
                                .filter(seed -> seed.getRawUserInfo() == null && seed.getRawQuery() == null)
                                .toList(),
                        null,
                        Map.of())
                .toMagnet();
        return text.length() <= Command.LoadShard.MAX_LINK_BYTES ? text : null;
    }

    /** Of an unsplit model the header is enough. */
    private Future<ServedModel> fetch(FileEntry file) {
        boolean isCut = !ModelFileSelector.isVocabulary(file.name());
        var wish = new TransferMessage.FetchFile(
                trusted(file),
                file.name(),
                List.of(),
                isCut ? new TransferMessage.Part.Header() : new TransferMessage.Part.Whole(),
                file.size(),
                null);
        int stages = profile.coordinator().nodes();
        ModelPreset served = ModelCatalogue.withSampling(preset, Objects.requireNonNullElse(source, file.name()));
        return bus.ask(BusAddresses.FETCH, wish)
                .compose(fetched -> AuxiliaryFileFetch.whole(bus, overlays)
                        .compose(paths -> vertx.executeBlocking(() -> isCut
                                ? ServedModel.cut(
                                        fetched.path(),
                                        new FileEntry(file.infoHash(), fetched.piecesRoot(), file.name(), file.size()),
                                        overlays,
                                        paths,
                                        stages,
                                        served)
                                : ServedModel.read(fetched.path(), served))));
    }

    /** The hash to fetch by: the one that the profile names, rather than the one that a bootstrap says belongs to it. */
    private Hash256 trusted(FileEntry file) {
        boolean byInfoHash = file.infoHash().toHex().equals(wanted);
        return byInfoHash ? file.infoHash() : file.piecesRoot();
    }

    /** The vocabulary file that the profile names, or the only one that a bootstrap seeds; else a model that is not split. */
    private Future<FileEntry> findVocabulary(int index, @Nullable String unjoinedSet) {
        List<Endpoint> bootstrap = profile.bootstrapEndpoints();
        if (index >= bootstrap.size()) {
            if (unjoinedSet != null) {
                return Future.failedFuture(new CommandException(unjoinedSet));
            }
            return Future.failedFuture(
                    new CommandException(
                            ErrorCode.NOT_FOUND,
                            "no bootstrap seeds a vocabulary file or a model"
                                    + (wanted == null ? "" : " of " + wanted)
                                    + ". Put a model into the rendezvous' seed directory, or run there: shoal split MODEL --out SEED_DIRECTORY."));
        }
        return endpoint.connect(bootstrap.get(index))
                .compose(peer -> peer.ask(StreamKind.PIECES, new PieceFrame.ListFiles(), ASK_TIMEOUT))
                .recover(failure -> index + 1 < bootstrap.size()
                        ? Future.succeededFuture(new PieceFrame.FileList(List.of()))
                        : Future.failedFuture(failure))
                .compose(frame -> {
                    if (!(frame instanceof PieceFrame.FileList(var files))) {
                        return findVocabulary(index + 1, unjoinedSet);
                    }
                    var choice = new ModelFileSelector(files, wanted);
                    FileEntry found = choice.file();
                    return found != null
                            ? Future.succeededFuture(found)
                            : findVocabulary(index + 1, unjoinedSet == null ? choice.unjoinedSet() : unjoinedSet);
                });
    }
}
