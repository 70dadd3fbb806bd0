package shoal.verticles.cli.files;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.ShardKeys;
import shoal.codec.gguf.SplitSet;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.engine.arch.Architectures;
import shoal.engine.generate.HeaderCheck;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Presence;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.cli.common.ConsoleLog;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.config.Links;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.config.Variable;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.ExternalModelScanner;
import shoal.verticles.hub.HubToken;
import shoal.verticles.piecefetcher.PieceFetcherVerticle;
import shoal.verticles.progress.Progress;
import shoal.verticles.store.GgufListing;
import shoal.verticles.store.LocalFileFinder;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.OfflineStoreListing;
import shoal.verticles.store.StoredFile;
import shoal.verticles.torrent.TorrentVerticle;
import shoal.verticles.web.HttpDownloadClient;

/** Turns a magnet link or a torrent into a model: one that this machine has already, or else a download into a store. */
final class MagnetModel {
    private final TorrentLink link;
    private final String name;
    private final Environment environment;
    private final LinkAccess access;
    private final ProgressDisplay progress;
    private final List<Path> others = new ArrayList<>();

    MagnetModel(TorrentLink link, Environment environment, LinkAccess access, ProgressDisplay progress) {
        this.link = link;
        this.environment = environment;
        this.access = access;
        this.progress = progress;
        String label = link.name();
        name = label != null && Metainfo.isName(label) ? label : link.hashText().substring(0, 8);
    }

    /**
     * @param store where it is fetched to; null for the default one
     * @param early whether to return as soon as the header is here, where the model allows that
     */
    FoundModel find(@Nullable Path store, boolean early) throws IOException {
        StoredModels stored = StoredModels.of(environment.variables());
        for (OfflineStoreListing.Item item : stored.itemsWithSwarms()) {
            if (item.isWhole() && isMeant(item.metainfo())) {
                return new FoundModel(item.path());
            }
            if (item.isWhole()) {
                others.add(item.path());
            }
        }
        others.addAll(GgufListing.flat(environment.workingDirectory().toAbsolutePath())
                .files()
                .keySet());
        others.addAll(new ExternalModelScanner(environment.variables()).files());
        Path directory = store == null ? stored.writable() : store;
        if (Links.needsPublic(link) && !access.isPublic()) {
            try {
                return fetch(directory, access.settings().set("torrent.stallSeconds=1"), false);
            } catch (CommandBus.LocalFailure notHere) {
                progress.endLine();
                access.requirePublic(link);
            }
        }
        if (access.isPublic() && !access.isGranted()) {
            progress.remark(Links.WHAT_OTHERS_SEE);
        }
        return fetch(directory, access.settings(), early);
    }

    private List<Hash256> hashes() {
        InfoHash v2Hash = link.v2Hash();
        return Stream.of(link.shoalHash(), v2Hash == null ? null : v2Hash.hash())
                .filter(Objects::nonNull)
                .toList();
    }

    /** The hash of a split set's first part says nothing about the other parts. */
    private boolean isMeant(Metainfo file) {
        return SplitSet.joinedName(file.name()) == null
                && Stream.of(
                                file.piecesRoot(),
                                file.infoHash().hash(),
                                file.named(name).infoHash().hash())
                        .anyMatch(hashes()::contains);
    }

    private FoundModel fetch(Path store, ProfileReader settings, boolean early) throws IOException {
        String secret = Variable.SHOAL_SECRET_FILE.in(environment.variables()).strip();
        CommandPeer peer = CommandPeer.open(
                environment, store, null, secret.isEmpty() ? null : environment.path(secret), settings);
        FoundModel found = null;
        try {
            identify(peer.store);
            found = fetch(peer, early);
            return found;
        } finally {
            if (found == null || found.arrival() == null) {
                peer.close();
            }
        }
    }

    /** Takes the metadata from a copy, so that the link works when its peers are gone. Only a link without sources has all files hashed. */
    private void identify(ModelFileStore store) throws IOException {
        if (link.info() != null) {
            store.torrents().remember(link);
        }
        if (!hashes().isEmpty()) {
            List<Path> likely = others.stream()
                    .filter(file -> Links.needsPublic(link) || file.toString().endsWith(name))
                    .toList();
            Optional<Metainfo> found =
                    new LocalFileFinder(store, List.of(), () -> likely).identify(hashes().getFirst(), name);
            if (found.isPresent()) {
                store.begin(found.get(), 0);
            }
        }
    }

    private FoundModel fetch(CommandPeer peer, boolean early) throws IOException {
        ConsoleLog.onlyWarnings(environment, TorrentVerticle.class.getPackageName());
        long quiet = peer.vertx.setTimer(
                FetchCommand.QUIET_MILLIS,
                _ -> progress.tellIfIdle("The model's header has not arrived yet. Ctrl-C ends the wait."));
        var web = new HttpDownloadClient(environment.variables(), new HubToken(environment.variables()));
        BlockingWait.await(peer.deploy(new PieceFetcherVerticle(
                        peer.endpoint, peer.store, peer.bus, peer.profile, List.of(), web, () -> others)
                .alsoFrom(List.of(link))));
        BlockingWait.await(peer.deploy(TorrentVerticle.forLinks(environment, peer.store, peer.bus, peer.profile)));
        List<Metainfo> files = BlockingWait.await(
                peer.bus.ask(BusAddresses.OPEN_TORRENT, new TransferMessage.OpenTorrent(link, null)));
        Metainfo first = files.getFirst();
        if (early && !first.isProvisional()) {
            Gguf header = header(peer, first);
            StoredFile here = peer.store.find(first.piecesRoot()).orElseThrow();
            if (files.size() == 1 && !here.isWhole()) {
                peer.vertx.cancelTimer(quiet);
                return new FoundModel(new ModelArrival(peer, here, header, link.withShoalHash(first.piecesRoot())));
            }
        }
        if (early
                && files.stream()
                        .anyMatch(file -> !peer.store
                                .find(file.piecesRoot())
                                .map(StoredFile::isWhole)
                                .orElse(false))) {
            environment.note(
                    first.isProvisional()
                            ? "This torrent has only SHA-1 hashes, so its file is fetched and confirmed whole before it is used."
                            : "This model has " + files.size()
                                    + " parts, so they are fetched whole before it is used.");
        }
        peer.bus.listen(
                BusAddresses.FETCH_PROGRESS,
                now -> progress.tell(new Progress(ErrorLine.printable(now.name()), now.verifiedBytes(), now.size())));
        List<Path> paths = files.stream()
                .map(file -> ask(peer, file, new TransferMessage.Part.Whole()).path())
                .toList();
        return new FoundModel(paths.getFirst());
    }

    /** @throws MalformedException if it is no model that can run here */
    private static Gguf header(CommandPeer peer, Metainfo file) throws IOException {
        try (ModelFile start = ModelFile.openSparse(
                ask(peer, file, new TransferMessage.Part.Header()).path(), Presence.ALL)) {
            Architectures.config(start.header());
            boolean isPart = SplitSet.joinedName(file.name()) != null
                    || start.header().metadata().keySet().stream().anyMatch(key -> key.startsWith(ShardKeys.PREFIX));
            if (!isPart) {
                HeaderCheck.require(start);
            }
            return start.header();
        } catch (MalformedException unusable) {
            throw new MalformedException(file.name() + ": " + unusable.getMessage(), unusable);
        }
    }

    private static TransferMessage.FileFetched ask(CommandPeer peer, Metainfo file, TransferMessage.Part part) {
        return BlockingWait.await(peer.bus.ask(
                BusAddresses.FETCH,
                new TransferMessage.FetchFile(file.piecesRoot(), file.name(), List.of(), part, 0, null)));
    }
}
