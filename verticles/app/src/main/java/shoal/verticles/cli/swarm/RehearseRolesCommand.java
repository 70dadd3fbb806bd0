package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import shoal.codec.wire.Role;
import shoal.verticles.cli.common.Version;
import shoal.verticles.cli.files.BundledModel;
import shoal.verticles.cli.files.CommandPeer;
import shoal.verticles.cli.files.DownloadRehearsal;
import shoal.verticles.environment.Environment;
import shoal.verticles.launcher.LocalSwarm;
import shoal.verticles.launcher.Machine;
import shoal.verticles.store.ModelSplitter;

/**
 * Runs a rendezvous, a node and a coordinator until the bundled model has answered, as the training run for the roles'
 * AOT cache ({@code -XX:AOTCacheOutput}). The build runs it, and {@code Relaunch} gives the cache to every command that
 * computes or joins a swarm.
 */
@Command(name = "rehearse-roles", hidden = true, description = "Run one of each role in this process, and end.")
public final class RehearseRolesCommand implements Callable<Integer> {
    private static final Duration BOUND = Duration.ofSeconds(60);
    private static final Duration POLL = Duration.ofMillis(200);
    private static final int ANSWERS = 4;

    @CommandLine.Option(names = "--short-lived", description = "Start the JVM as the demo starts its roles.")
    private boolean shortLived; // Relaunch acts on it.

    private final Environment environment;

    RehearseRolesCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        Path directory = Files.createTempDirectory(environment.temporaryDirectory(), "shoal-rehearse-");
        try (var swarm = new LocalSwarm(environment, directory, "shoal " + Version.number())) {
            Path seeds = Files.createDirectories(directory.resolve("seeds"));
            new ModelSplitter().split(BundledModel.temporaryCopy(environment), 2, seeds, "");
            start(swarm, Role.RENDEZVOUS, "store.seedDirectory=" + seeds);
            start(swarm, Role.NODE, "compute.device=cpu");
            ask(start(swarm, Role.COORDINATOR, "api.port=0"));
            DownloadRehearsal.run(environment, directory);
            return CommandLine.ExitCode.OK;
        } finally {
            CommandPeer.delete(directory);
        }
    }

    private static Machine start(LocalSwarm swarm, Role role, String assignment)
            throws IOException, InterruptedException {
        return swarm.start(
                role,
                role.text(),
                reader -> reader.set(assignment).set("cluster.name=rehearsal").set("quic.port=0"));
    }

    /** Requests a few answers, as soon as the pipeline is ready. */
    private static void ask(Machine coordinator) throws IOException, InterruptedException {
        HttpRequest question = HttpRequest.newBuilder(URI.create(coordinator.api() + "/completions"))
                .timeout(BOUND)
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString("{\"prompt\":\"Once upon a time\",\"max_tokens\":64}"))
                .build();
        long end = System.nanoTime() + BOUND.toNanos();
        try (HttpClient http =
                HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build()) {
            int answers = 0;
            while (answers < ANSWERS && System.nanoTime() < end) {
                if (http.send(question, HttpResponse.BodyHandlers.discarding()).statusCode() == 200) {
                    answers++;
                } else {
                    Thread.sleep(POLL);
                }
            }
        }
    }
}
