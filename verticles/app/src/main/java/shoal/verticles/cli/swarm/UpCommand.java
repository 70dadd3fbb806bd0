package shoal.verticles.cli.swarm;

import ch.qos.logback.classic.LoggerContext;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import org.slf4j.LoggerFactory;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.bridge.vision.ProjectorNames;
import shoal.codec.wire.Role;
import shoal.verticles.cli.common.ConsoleLog;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.Version;
import shoal.verticles.cli.files.Models;
import shoal.verticles.cli.model.ProjectorOptions;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.launcher.LocalSwarm;
import shoal.verticles.launcher.RoleProcess;
import shoal.verticles.launcher.Signals;

/** Serves models on this machine: a rendezvous, a node, and a coordinator for each model, all in one process. */
@Command(
        name = "up",
        description = "Serve models on this machine, with a chat page and the HTTP API.",
        mixinStandardHelpOptions = true)
public final class UpCommand implements Callable<Integer> {
    @Parameters(arity = "1..*", paramLabel = "MODEL", description = Models.HELP)
    private List<String> names = List.of();

    @Option(
            names = "--port",
            paramLabel = "N",
            description = "api.port: TCP port of the page and the API (default: 8080), 0 for any free one.")
    private @Nullable Integer port;

    @Option(
            names = "--store",
            paramLabel = "DIR",
            description = "Where the roles keep their files (default: ${DEFAULT-VALUE}).")
    private Path store = Path.of("models_cache", "up");

    @Option(names = "--set", paramLabel = "KEY=VALUE", description = "Override a key in the profiles of all roles.")
    private List<String> assignments = List.of();

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private ProjectorOptions projectorOptions;

    @Override
    public Integer call() throws IOException, InterruptedException {
        checkApi();
        if (projectorOptions.isNamed() && names.size() > 1) {
            throw new ProfileException(
                    "--mmproj goes with one model. With several, put each projector beside its model.");
        }
        var files = new ArrayList<Path>();
        var projectors = new HashMap<Path, Path>();
        for (String name : names) {
            files.add(Models.resolve(name));
            Path projector = projectorOptions.find(name, files.getLast());
            if (projector != null) {
                projectors.put(files.getLast(), projector);
            }
        }
        if (System.getProperty(ConsoleLog.LEVEL_SET) == null) {
            ConsoleLog.setLevel("warn");
        }
        for (String signal : List.of("INT", "TERM")) {
            Signals.on(signal, () -> {
                silenceLog();
                Runtime.getRuntime().exit(CommandLine.ExitCode.OK);
            });
        }
        try (SeedLinks seeds = SeedLinks.create(store, files, projectors);
                var swarm = new LocalSwarm(store, "shoal " + Version.number())) {
            try {
                serve(swarm, seeds);
            } finally {
                silenceLog();
            }
        }
        return CommandLine.ExitCode.OK;
    }

    /** Refuses wrong settings before a model is downloaded. */
    private void checkApi() {
        var reader = new ProfileReader();
        apply(reader);
        Profile.Api api = reader.read().api();
        if (!api.enabled()) {
            throw new ProfileException("up needs api.enabled. Leave that key out.");
        }
        api.allowedOrigins();
        try {
            new ServerSocket(api.port(), 1, InetAddress.getByName(api.host())).close();
        } catch (IOException taken) {
            throw new ProfileException("TCP " + api.host() + ":" + api.port() + " cannot be used: " + taken.getMessage()
                    + ". Choose another with --port N, 0 for any free one.");
        }
    }

    /** Each role would report the end of the others as a loss. */
    private static void silenceLog() {
        ((LoggerContext) LoggerFactory.getILoggerFactory()).stop();
    }

    private void serve(LocalSwarm swarm, SeedLinks seeds) throws IOException, InterruptedException {
        System.out.println("starting …");
        List<RoleProcess> coordinators = start(swarm, seeds);
        String api = Objects.requireNonNull(coordinators.getFirst().api());
        String page = api.substring(0, api.lastIndexOf('/'));
        System.out.printf(
                Locale.ROOT,
                "%n  chat in a browser      %s%n  OpenAI's clients       %s%n  Anthropic's, Ollama's  %s%n%n",
                page,
                api,
                page);
        for (RoleProcess coordinator : coordinators) {
            System.out.println("ready: " + ErrorLine.printable(swarm.awaitServing(coordinator)));
        }
        System.out.println("More nodes can join with --bootstrap " + swarm.bootstrap() + ". Ctrl-C ends it.");
        swarm.awaitFailure();
    }

    private List<RoleProcess> start(LocalSwarm swarm, SeedLinks seeds) throws IOException, InterruptedException {
        String folder = seeds.folder().toString();
        swarm.start(Role.RENDEZVOUS, "rendezvous", reader -> {
            reader.option("MODEL", "store.seedDirectory", folder);
            apply(reader);
        });
        swarm.start(Role.NODE, "node", reader -> {
            reader.option("MODEL", "store.lookIn", List.of(folder));
            apply(reader);
        });
        var coordinators = new ArrayList<RoleProcess>();
        for (String model : seeds.names()) {
            coordinators.add(swarm.start(Role.COORDINATOR, "coordinator" + coordinators.size(), reader -> {
                reader.option("MODEL", "coordinator.model", model);
                reader.option(
                        "--mmproj", "coordinator.mmproj", seeds.projectors().getOrDefault(model, ProjectorNames.NONE));
                apply(reader);
                if (!coordinators.isEmpty()) {
                    reader.set("api.host=127.0.0.1").set("api.port=0"); // The first one forwards to it.
                }
            }));
        }
        return coordinators;
    }

    private void apply(ProfileReader reader) {
        RoleCommand.option(reader, "--port", "api.port", port);
        assignments.forEach(reader::set);
    }
}
