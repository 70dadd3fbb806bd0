package shoal.verticles.cli.files;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.MagnetLink;
import shoal.codec.metainfo.Metainfo;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.Local;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.TransferProgress;
import shoal.verticles.client.Blocking;
import shoal.verticles.config.Home;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.hub.HubToken;
import shoal.verticles.hub.ModelLibraries;
import shoal.verticles.piecefetcher.PieceFetcherVerticle;
import shoal.verticles.store.GgufListing;
import shoal.verticles.store.LookIn;
import shoal.verticles.store.ShardStore;
import shoal.verticles.store.StoreCatalog;
import shoal.verticles.web.WebClient;

/** Turns a magnet link into a file: one that this machine has already, or else a download into the store. */
final class MagnetModel {
    private final MagnetLink link;
    private final List<String> webSeeds;
    private final String name;
    private final Map<String, String> environment;

    MagnetModel(String text, Map<String, String> environment) {
        this.environment = environment;
        link = MagnetLink.parse(text);
        webSeeds = MagnetLink.webSeeds(text).stream()
                .limit(FetchCommand.MAX_WEB_SEEDS)
                .map(URI::toString)
                .toList();
        name = Objects.requireNonNullElse(
                FetchCommand.target(link).name(), link.infoHash().hash().toShortHex());
    }

    Path resolve(TransferProgress progress) throws IOException {
        StoredModels stored = StoredModels.of(environment);
        Path store = stored.writable();
        var others = new ArrayList<Path>();
        for (StoreCatalog.Item item : stored.items()) {
            if (item.isWhole()
                    && (item.metainfo().infoHash().equals(link.infoHash())
                            || item.metainfo().named(name).infoHash().equals(link.infoHash()))) {
                return item.path();
            }
            if (item.isWhole()) {
                others.add(item.path());
            }
        }
        others.addAll(GgufListing.flat(Path.of("").toAbsolutePath()).files().keySet());
        others.addAll(new ModelLibraries(environment).files());

        String secret = environment.getOrDefault("SHOAL_SECRET_FILE", "").strip();
        var settings = new ProfileReader();
        settings.option("ws=", "torrent.webSeeds", webSeeds);
        try (CommandPeer peer = CommandPeer.open(store, null, secret.isEmpty() ? null : Home.path(secret), settings)) {
            identify(peer.store, others);
            return fetch(peer, others, progress);
        }
    }

    /** Takes the metadata from a copy, so that the link works when its peers are gone. Only a link without sources has all files hashed. */
    private void identify(ShardStore store, List<Path> others) throws IOException {
        boolean alone = link.peers().isEmpty() && webSeeds.isEmpty();
        List<Path> likely = others.stream()
                .filter(file -> alone || file.toString().endsWith(name))
                .toList();
        Optional<Metainfo> found = new LookIn(store, List.of(), () -> likely)
                .identify(link.infoHash().hash(), name);
        if (found.isPresent()) {
            store.begin(found.get(), 0);
        } else if (alone) {
            throw new MalformedException(
                    name
                            + " is not on this machine, and the link names no peer (x.pe=) or web seed (ws=). Put the whole link in quotes, or add &x.pe=HOST:PORT.");
        }
    }

    private Path fetch(CommandPeer peer, List<Path> others, TransferProgress progress) {
        peer.bus.listen(
                Addresses.FETCH_PROGRESS,
                now -> progress.tell(
                        ErrorLine.printable(now.name()),
                        now.verifiedBytes(),
                        now.size(),
                        FetchCommand.bytes(now.bytesBySource())));
        peer.vertx.setTimer(
                FetchCommand.QUIET_MILLIS,
                _ -> progress.tellIfIdle("Nothing of the model has arrived yet. Ctrl-C ends the wait."));
        var web = new WebClient(environment, new HubToken(environment));
        Blocking.await(peer.deploy(new PieceFetcherVerticle(
                peer.endpoint, peer.store, peer.bus, peer.profile, link.peers(), web, () -> others)));
        var wish = new Local.FetchFile(link.infoHash().hash(), name, List.of());
        return Blocking.await(peer.bus.ask(Addresses.FETCH, wish)).path();
    }
}
