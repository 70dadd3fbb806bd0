package shoal.verticles.pieceserver;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.VerticleBase;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.StreamKind;
import shoal.core.swarm.RateLimit;
import shoal.core.swarm.UploadScheduler;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.ModelFileStore;

/**
 * Serves the store's complete files and the verified pieces of partial ones, and announces them in the DHT. Files that
 * appear in the seed or shards directory while it runs are hashed and seeded too. Its start completes when the initial
 * files are seeded, or after a timeout if there is much to hash.
 */
public final class PieceServerVerticle extends VerticleBase {
    private static final long START_TIMEOUT_MILLIS = 10_000;

    private static final long LEAVE_MILLIS = 100;

    private final PeerNetwork endpoint;
    private final ModelFileStore store;
    private final CommandBus bus;
    private final Profile profile;
    private final Set<Path> directories = new LinkedHashSet<>();
    private final List<Path> files;
    private volatile @Nullable PieceUploader uploads;
    private @Nullable SeedDirectories seeds;

    public PieceServerVerticle(PeerNetwork endpoint, ModelFileStore store, CommandBus bus, Profile profile) {
        this(endpoint, store, bus, profile, List.of());
        directories.add(store.shardsDirectory().toAbsolutePath().normalize());
        directories.add(profile.store().shardsPath().toAbsolutePath().normalize());
    }

    /**
     * Creates a server that watches no directory.
     *
     * @param files further files that are served in place; a changed one is served under its new hash
     */
    public PieceServerVerticle(
            PeerNetwork endpoint, ModelFileStore store, CommandBus bus, Profile profile, List<Path> files) {
        this.files =
                files.stream().map(file -> file.toAbsolutePath().normalize()).toList();
        this.endpoint = endpoint;
        this.store = store;
        this.bus = bus;
        this.profile = profile;
    }

    @Override
    public Future<?> start() {
        var limits = UploadScheduler.Settings.DEFAULT.withBytesPerSecond(
                RateLimit.orUnlimited(profile.upload().bytesPerSecond()),
                RateLimit.orUnlimited(profile.upload().bytesPerSecondPerPeer()));
        var catalog = new SeededFileIndex(vertx, store, bus, profile);
        var sets = new SplitGgufSeeder(vertx, store, catalog);
        var sending = new PieceUploader(vertx, sets, catalog, limits);
        uploads = sending;
        endpoint.onStream(StreamKind.PIECES, stream -> {
            stir();
            sending.accept(stream);
        });
        bus.listen(BusAddresses.BUSY, _ -> stir());
        bus.answerLocally(BusAddresses.ASK_UPLOAD, sending::ask);
        bus.listen(BusAddresses.UPLOAD_SENT, sending::sent);
        bus.listen(BusAddresses.UPLOAD_LEFT, sending::left);
        bus.listen(BusAddresses.PIECES_VERIFIED, catalog::verified);
        bus.listen(BusAddresses.FILE_STORED, stored -> {
            stir();
            catalog.lookUp(stored.piecesRoot());
        });
        bus.listen(
                BusAddresses.FILE_DAMAGED, news -> catalog.damaged(news.file().piecesRoot()));
        store.onRemoved(file -> context.runOnContext(_ -> catalog.forget(file.piecesRoot())));
        Promise<Void> started = Promise.promise();
        vertx.setTimer(START_TIMEOUT_MILLIS, _ -> started.tryComplete());
        String seedDirectory = profile.store().seedDirectory();
        Path tree = seedDirectory == null || directories.isEmpty()
                ? null
                : Path.of(seedDirectory).toAbsolutePath().normalize();
        var looking = new SeedDirectories(
                vertx, store, catalog, directories.isEmpty() ? null : sets, directories, files, tree);
        seeds = looking;
        looking.start().onSuccess(_ -> started.tryComplete()).onFailure(started::tryFail);
        return started.future();
    }

    private void stir() {
        if (seeds != null) {
            seeds.stir();
        }
    }

    /** Returns the piece bytes sent since the start. Any thread may call this. */
    public long sentBytes() {
        PieceUploader sending = uploads;
        return sending == null ? 0 : sending.sentBytes();
    }

    /**
     * Succeeds as soon as no peer fetches from here, or after the timeout. Any thread may call this after deployment.
     */
    public Future<?> untilAlone(long mostMillis) {
        PieceUploader sending = Objects.requireNonNull(uploads);
        Promise<Void> over = Promise.promise();
        vertx.setTimer(mostMillis, _ -> over.tryComplete());
        context.runOnContext(_ -> sending.alone().onSuccess(over::tryComplete));
        return over.future();
    }

    /**
     * Resets the downloaders' streams before closing. QUIC retransmits a reset but sends a connection's close only
     * once, and a peer that missed it would wait for the idle timeout.
     */
    @Override
    public Future<?> stop() {
        if (seeds != null) {
            seeds.stop();
        }
        PieceUploader sending = uploads;
        boolean told = sending != null && sending.stop();
        return told ? vertx.timer(LEAVE_MILLIS, TimeUnit.MILLISECONDS) : Future.succeededFuture();
    }
}
