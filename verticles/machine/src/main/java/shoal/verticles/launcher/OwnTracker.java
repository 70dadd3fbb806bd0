package shoal.verticles.launcher;

import io.vertx.core.Vertx;
import java.io.IOException;
import java.net.InetAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.IntSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.TorrentLink;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.config.Profile;
import shoal.verticles.identity.ServerKeys;
import shoal.verticles.machine.settings.OwnAddresses;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;
import shoal.verticles.store.TorrentMetadataCache;
import shoal.verticles.tracker.TrackerVerticle;

/**
 * A tracker that runs in this process.
 *
 * @param addresses its ws and its http address, as others are told them
 * @param forSeeder the same for the seeder in this process; they hold a secret
 * @param securePort of wss at present, or 0
 */
public record OwnTracker(List<URI> addresses, List<URI> forSeeder, boolean isLoopback, IntSupplier securePort) {
    private static final Logger LOG = LoggerFactory.getLogger(OwnTracker.class);

    /** It blocks until the port is bound. */
    public static OwnTracker start(Vertx vertx, Profile profile) throws IOException {
        return start(vertx, profile, new ServerKeys(profile.api()).strict(true).follow(vertx));
    }

    static OwnTracker start(Vertx vertx, Profile profile, ServerKeys keys) throws IOException {
        InetAddress bound = profile.tracker().address();
        List<Endpoint> advertised =
                bound.isLoopbackAddress() ? List.of() : profile.quic().advertised();
        var verticle =
                new TrackerVerticle(profile.tracker(), profile.torrentAddress(), resolve(advertised)).securedBy(keys);
        BlockingWait.await(vertx.deployVerticle(verticle));
        String name = !bound.isAnyLocalAddress()
                ? profile.tracker().host()
                : !advertised.isEmpty() ? advertised.getFirst().host() : OwnAddresses.ofMachine();
        return new OwnTracker(
                verticle.addresses(name), verticle.ownTrackers(), bound.isLoopbackAddress(), verticle::securePort);
    }

    private static List<InetAddress> resolve(List<Endpoint> advertised) {
        var found = new ArrayList<InetAddress>();
        for (Endpoint each : advertised) {
            try {
                found.add(InetAddress.getByName(each.host()));
            } catch (UnknownHostException unknown) {
                LOG.warn(
                        "the tracker cannot send clients to {} (quic.advertise), which has no address now",
                        each.host());
            }
        }
        return found;
    }

    /** One line with the addresses, and which machines reach them. */
    public String describe() {
        return "tracker at " + addresses.getFirst() + " and " + addresses.getLast()
                + (securePort.getAsInt() == 0 ? "" : ", with TLS on port " + securePort.getAsInt())
                + (isLoopback ? " (this machine only; for others set tracker.host=0.0.0.0)" : "");
    }

    /**
     * Hands over the link of each file once it is seeded, now and later, on any thread. Call it after the torrent verticle has started.
     * The links name no other tracker, since they are logged and those may hold a passkey.
     */
    public void tellLinks(
            Vertx vertx,
            CommandBus bus,
            ModelFileStore store,
            Function<TorrentMetadataCache.Variants, TorrentLink> version,
            Consumer<TorrentLink> listener) {
        Set<Hash256> told = ConcurrentHashMap.newKeySet();
        Consumer<Hash256> tell = infoHash -> {
            if (told.add(infoHash)) {
                bus.ask(BusAddresses.LINK_OF, infoHash)
                        .compose(_ -> vertx.executeBlocking(() -> version.apply(store.torrents()
                                        .variants(store.find(new InfoHash(infoHash))
                                                .orElseThrow()))
                                .with(addresses, List.of(), List.of())))
                        .onSuccess(listener::accept)
                        .onFailure(failure ->
                                LOG.debug("{} has no link: {}", infoHash.toShortHex(), failure.getMessage()));
            }
        };
        bus.listen(BusAddresses.FILE_SEEDED, file -> tell.accept(file.infoHash()));
        store.list().stream()
                .filter(StoredFile::isWhole)
                .forEach(file -> tell.accept(file.metainfo().infoHash().hash()));
    }

    @Override
    public String toString() {
        return describe();
    }
}
