package shoal.verticles.cli.machine;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.verticles.agents.CodingAgent;
import shoal.verticles.agents.SwarmEndpoint;
import shoal.verticles.config.TextFile;
import shoal.verticles.config.Variable;
import shoal.verticles.environment.Environment;

/** Starts an installed coding agent on one of the swarm's models. */
@Command(
        name = "launch",
        description = "Start a coding agent on the swarm, without changing its settings.",
        mixinStandardHelpOptions = true)
public final class LaunchCommand implements Callable<Integer> {
    @Parameters(index = "0", paramLabel = "AGENT", description = "claude, codex, opencode, qwen or pi.")
    private String name = "";

    @Parameters(index = "1..*", paramLabel = "ARGUMENT", description = "For the agent; write -- before its options.")
    private List<String> arguments = List.of();

    @Option(
            names = "--model",
            paramLabel = "MODEL",
            description = "Default: the largest that is trained for tools and has the room.")
    private @Nullable String model;

    @Mixin
    private final SwarmStoreOption store;

    private final Environment environment;

    LaunchCommand(Environment environment) {
        this.environment = environment;
        store = new SwarmStoreOption(environment);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        CodingAgent agent = Stream.of(CodingAgent.values())
                .filter(each -> each.program().equalsIgnoreCase(name))
                .findFirst()
                .orElseThrow(() -> new IOException("'" + name + "' is no agent that Shoal can start. It knows "
                        + Stream.of(CodingAgent.values())
                                .map(CodingAgent::program)
                                .collect(Collectors.joining(", ")) + "."));
        File program = find(agent);
        CodingAgent.Checked checked = agent.check(arguments);
        ModelApiClient swarm = ModelApiClient.starting(environment, store);
        AgentModel chosen = checked.model() instanceof String agentsChoice
                ? AgentModel.load(
                        swarm, swarm.require(agentsChoice).path("name").asString())
                : model != null
                        ? AgentModel.load(swarm, swarm.obtain(model, store))
                        : AgentModel.choose(swarm, agent, store);
        String key = swarm.page().keyFile() instanceof Path file
                ? TextFile.read(file).strip()
                : "unused";
        Path scratch = Files.createTempDirectory(environment.temporaryDirectory(), "shoal-launch-");
        try {
            var endpoint = new SwarmEndpoint(swarm.page().base(), key, chosen.name(), chosen.context());
            ProcessBuilder command = agent.command(environment, program.toPath(), checked, endpoint, scratch);
            ModelApiClient.note(
                    environment,
                    String.format(
                            Locale.ROOT,
                            "%s uses %s, with a context of %,d tokens%s. Its first prompt is long; shoal ps shows how far it is read.",
                            agent.program(),
                            chosen.name(),
                            chosen.context(),
                            chosen.context() < agent.leastContext
                                    ? String.format(
                                            Locale.ROOT,
                                            ", which is too short: below %,d it soon summarises its history",
                                            agent.leastContext)
                                    : ""));
            return run(command);
        } finally {
            Stream.ofNullable(scratch.toFile().listFiles()).flatMap(Stream::of).forEach(File::delete);
            Files.deleteIfExists(scratch);
        }
    }

    /** On Windows, npm puts a script for other shells beside the one that can be started. */
    private File find(CodingAgent agent) throws IOException {
        List<String> endings = File.separatorChar == '/' ? List.of("") : List.of(".exe", ".cmd");
        return Stream.of(Variable.PATH.in(environment.variables()).split(File.pathSeparator, -1))
                .filter(folder -> !folder.isEmpty())
                .flatMap(folder -> endings.stream().map(ending -> new File(folder, agent.program() + ending)))
                .filter(file -> file.isFile() && file.canExecute())
                .findFirst()
                .orElseThrow(() -> new IOException(
                        agent.program() + " is not installed, or not on the PATH. Install it with: npm install -g "
                                + agent.npmPackage));
    }

    private int run(ProcessBuilder command) throws IOException, InterruptedException {
        Process agent = command.inheritIO().start();
        environment
                .lifetime()
                .onSignal(
                        "INT",
                        () -> {}); // The terminal sends Ctrl-C to the agent too, which may only interrupt a turn.
        environment.lifetime().onSignal("TERM", agent::destroy);
        return agent.waitFor();
    }
}
