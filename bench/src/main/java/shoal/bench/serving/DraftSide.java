package shoal.bench.serving;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import shoal.core.draft.SiblingSize;
import tools.jackson.databind.node.ObjectNode;

/** One side of a race of drafts: Ollama, or a swarm. */
final class DraftSide implements AutoCloseable {
    static final int ROUND_TRIP_MILLIS = 130;

    enum Layout {
        ONE_MACHINE,
        TWO_STAGES,
        FAR_APART
    }

    final String name;
    private final Layout layout;
    private final ServingCommand.Settings settings;
    private final Path folder;
    private final List<DailyServer> machines = new ArrayList<>();
    private final Homes homes = new Homes(ROUND_TRIP_MILLIS);
    private @Nullable ServingRoles roles;

    DraftSide(String name, Layout layout, ServingCommand.Settings settings, Path scratch) throws IOException {
        this.name = name;
        this.layout = layout;
        this.settings = settings;
        folder = Files.createDirectories(scratch.resolve(layout.name().toLowerCase(Locale.ROOT) + "-" + name));
    }

    boolean is(String other) {
        return name.equals(other);
    }

    void startOllama(Path program) throws IOException, InterruptedException {
        machines.add(new DailyServer(DailyServer.ollama(program, settings.model(), folder)));
        machines.getFirst().await("/api/version", _ -> true);
    }

    void startShoal(@Nullable Path sibling) throws IOException, InterruptedException {
        if (layout == Layout.FAR_APART) {
            startRoles(sibling);
            return;
        }
        var up = new ArrayList<>(List.of("up", "--no-port-mapping"));
        var pull = new ArrayList<>(List.of("pull", settings.model().toString()));
        if (is("plain")) {
            up.add("--set=coordinator.drafting=false");
        }
        if (sibling != null && !SiblingSize.isSmallEnough(Files.size(sibling), Files.size(settings.model()))) {
            up.add("--set=coordinator.draft=" + sibling.toAbsolutePath());
        } else if (sibling != null) {
            pull.add(sibling.toString());
        }
        if (layout != Layout.ONE_MACHINE) {
            up.addAll(List.of("--set=coordinator.nodes=2", "--set=coordinator.groups=never"));
        }
        DailyServer owner = start(folder, up);
        if (DailyServer.command(folder, pull.toArray(String[]::new)).start().waitFor() != 0) {
            throw new IOException(
                    "shoal pull failed: " + DailyServer.lastLine(DailyServer.read(folder.resolve("log"))));
        }
        if (layout != Layout.ONE_MACHINE) {
            start(folder.resolve("member"), List.of("join", owner.invitation(), "--no-standby"));
        }
    }

    /** Machines of {@code up} and {@code join} on one loopback find a way around the delay. */
    private void startRoles(@Nullable Path sibling) throws IOException, InterruptedException {
        roles = new ServingRoles(
                settings.loggedAs(String.valueOf(folder.getFileName())),
                ServingRoles.Shape.of(2),
                homes,
                List.of(
                        "compute.threads=" + settings.threads(),
                        "coordinator.drafting=" + (sibling != null),
                        "coordinator.draft=" + (sibling == null ? "null" : sibling.toAbsolutePath())));
        machines.add(roles.server());
    }

    private DailyServer start(Path home, List<String> command) throws IOException, InterruptedException {
        var words = new ArrayList<>(command);
        words.add(DailyServer.IN_TURNS);
        if (layout != Layout.ONE_MACHINE) {
            words.add("--set=compute.threads=" + settings.threads());
        }

        DailyServer.Launch launch = DailyServer.shoal(home, words.toArray(String[]::new));
        if (settings.logs() instanceof Path logs) {
            launch.command()
                    .redirectOutput(Files.createDirectories(logs)
                            .resolve(folder.getFileName() + "-" + command.getFirst() + ".log")
                            .toFile());
        }
        var machine = new DailyServer(new DailyServer.Launch(
                name,
                launch.command(),
                launch.port(),
                String.valueOf(settings.model().getFileName())));
        machines.add(machine);
        machine.await("/health", _ -> true);
        return machine;
    }

    DailyServer.Reply chat(ObjectNode request) throws IOException {
        DailyServer.Reply reply = machines.getFirst().chat(request);
        if (layout != Layout.ONE_MACHINE
                && DailyServer.nodesWithLayers(machines.getFirst().get("/v1/shoal/nodes")) != 2) {
            throw new IOException("the model is not split over both machines");
        }
        if (layout == Layout.FAR_APART && reply.promptSeconds() * 1000 < ROUND_TRIP_MILLIS) {
            throw new IOException("a first token came in less than a round trip, so the stages were not far apart");
        }
        return reply;
    }

    /** The owner ends first, or it would take its member's layers over. */
    @Override
    public void close() {
        if (roles != null) {
            roles.close();
        }
        machines.forEach(DailyServer::close);
        homes.close();
    }
}
