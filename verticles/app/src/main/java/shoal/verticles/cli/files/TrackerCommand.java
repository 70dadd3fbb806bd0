package shoal.verticles.cli.files;

import io.vertx.core.Vertx;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.verticles.cli.common.ConsoleLog;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.launcher.OwnTracker;
import shoal.verticles.pieceserver.PieceServerVerticle;
import shoal.verticles.torrent.TorrentVerticle;

/** Runs a tracker until it is stopped, and seeds files there. It belongs to no cluster. */
@Command(
        name = "tracker",
        description = "Run a tracker for browser tabs and torrent clients, and seed files to them.",
        mixinStandardHelpOptions = true)
public final class TrackerCommand implements Callable<Integer> {
    @Parameters(
            arity = "0..*",
            paramLabel = "FILES",
            description = "Files to seed to the peers that announce their link to this tracker.")
    private List<Path> named = List.of();

    @Option(
            names = "--config",
            paramLabel = "FILE",
            description =
                    "A JSON profile, or tracker for the built-in one. With one, the files' hashes are remembered in its store.")
    private @Nullable Path config;

    @Mixin
    private final SetOption set = new SetOption();

    @Option(
            names = "--listen-addr",
            paramLabel = "HOST",
            description = "tracker.host: address to listen on, 0.0.0.0 for all.")
    private @Nullable String host;

    @Option(names = "--port", paramLabel = "N", description = "tracker.port: TCP port, 0 for any free one.")
    private @Nullable Integer port;

    @Option(
            names = "--advertise-addr",
            paramLabel = "HOST",
            description = "quic.advertise: where others reach this machine.")
    private @Nullable String advertised;

    @Mixin
    private VersionOptions version = new VersionOptions();

    private final Environment environment;

    TrackerCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        ProfileReader settings = settings();
        Profile profile = settings.read();
        if (profile.role() != null && !profile.role().equals("tracker")) {
            throw new ProfileException(
                    "the profile's role is " + profile.role() + ", the command is tracker. Use one of them for both.");
        }
        if (environment.log().askedLevel() == null) {
            ConsoleLog.setLevel(environment, profile.log().level());
        }
        version.isV2();
        if (named.isEmpty()) {
            environment.println(OwnTracker.start(Vertx.vertx(), profile).describe());
        } else {
            seed(settings, profile);
        }
        new CountDownLatch(1).await(); // A signal ends it.
        return CommandLine.ExitCode.OK;
    }

    private void seed(ProfileReader settings, Profile profile) throws IOException, InterruptedException {
        List<Path> files = SeedCommand.readable(environment, named);
        boolean hasStore = config != null || set.has("store.directory");
        Path store = hasStore
                ? profile.store().directoryPath()
                : CommandPeer.passingDirectory(environment, "shoal-tracker-");
        CommandPeer peer = CommandPeer.open(environment, store, null, null, settings);
        OwnTracker tracker = OwnTracker.start(peer.vertx, peer.profile);
        environment.println(tracker.describe());
        SeedCommand.adopt(environment, peer, files);
        ConsoleLog.onlyWarnings(environment, PieceServerVerticle.class.getPackageName());
        BlockingWait.await(
                peer.deploy(new PieceServerVerticle(peer.endpoint, peer.store, peer.bus, peer.profile, files)));
        String torrents = BlockingWait.await(
                peer.deploy(new TorrentVerticle(environment, peer.store, peer.bus, peer.profile, tracker.forSeeder())));
        environment.lifetime().atExit("trackers", () -> BlockingWait.await(peer.undeploy(torrents)));
        tracker.tellLinks(
                peer.vertx,
                peer.bus,
                peer.store,
                version::of,
                link -> environment.println(link.label() + "  " + link.toMagnet()));
    }

    private ProfileReader settings() {
        var reader = environment.profileReader();
        if (config != null) {
            reader.file(config);
        }
        reader.option("--listen-addr", "tracker.host", host);
        reader.option("--port", "tracker.port", port);
        if (advertised != null) {
            reader.option("--advertise-addr", "quic.advertise", List.of(advertised));
        }
        set.assignments().forEach(reader::set);
        return reader.option("tracker", "tracker.enabled", true);
    }
}
