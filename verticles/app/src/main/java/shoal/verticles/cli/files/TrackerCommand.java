package shoal.verticles.cli.files;

import io.vertx.core.Vertx;
import java.net.URI;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.verticles.client.Blocking;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.tracker.TrackerVerticle;

/** Runs a tracker until it is stopped. It belongs to no cluster. */
@Command(
        name = "tracker",
        description = "Be the tracker at which browser tabs and torrent clients find each other.",
        mixinStandardHelpOptions = true)
public final class TrackerCommand implements Callable<Integer> {
    @Option(names = "--config", paramLabel = "FILE", description = "A profile; config/tracker.json is a sample.")
    private @Nullable Path config;

    @Option(names = "--set", paramLabel = "KEY=VALUE", description = "Override any key of the profile.")
    private List<String> assignments = List.of();

    @Option(
            names = "--listen-addr",
            paramLabel = "HOST",
            description = "tracker.host: address to listen on, 0.0.0.0 for all.")
    private @Nullable String host;

    @Option(names = "--port", paramLabel = "N", description = "tracker.port: TCP port, 0 for any free one.")
    private @Nullable Integer port;

    @Override
    public Integer call() throws InterruptedException {
        Profile profile = settings().read();
        if (profile.role() != null && !profile.role().equals("tracker")) {
            throw new ProfileException(
                    "the profile's role is " + profile.role() + ", the command is tracker. Use one of them for both.");
        }
        var tracker = new TrackerVerticle(profile.tracker());
        Blocking.await(Vertx.vertx().deployVerticle(tracker));
        List<URI> addresses = tracker.addresses(profile.tracker().host());
        System.out.println("tracker at " + addresses.getFirst() + " and " + addresses.getLast());
        new CountDownLatch(1).await(); // A signal ends it.
        return CommandLine.ExitCode.OK;
    }

    private ProfileReader settings() {
        var reader = new ProfileReader();
        if (config != null) {
            reader.file(config);
        }
        if (host != null) {
            reader.option("--listen-addr", "tracker.host", host);
        }
        if (port != null) {
            reader.option("--port", "tracker.port", port);
        }
        assignments.forEach(reader::set);
        return reader;
    }
}
