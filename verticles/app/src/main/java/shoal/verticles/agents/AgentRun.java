package shoal.verticles.agents;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import shoal.verticles.environment.Environment;

/** One run of an agent while it is prepared: its variables, its arguments and its temporary files. */
final class AgentRun {
    static final String PROVIDER = "shoal";

    /** Other users can read a command line, so the key goes by this variable. Under a vendor's name, agents would offer that vendor's models. */
    static final String KEY = "SHOAL_AGENT_KEY";

    /** A CPU may prefill a long prompt for hours, and Shoal itself ends a request that makes no progress. */
    static final long PATIENCE_MILLIS = Duration.ofHours(12).toMillis();

    static final boolean ON_MAC = System.getProperty("os.name").startsWith("Mac");

    final Environment environment;
    final SwarmEndpoint swarm;
    final AgentArguments arguments;

    /** The agent's variables, which begin as the user's. */
    final Map<String, String> variables;

    private final ProcessBuilder process;
    private final Path scratch;

    AgentRun(Environment environment, Path program, List<String> arguments, SwarmEndpoint swarm, Path scratch) {
        this.environment = environment;
        this.swarm = swarm;
        this.scratch = scratch;
        this.arguments = new AgentArguments(arguments);
        process = environment.child(List.of(program.toString()));
        variables = process.environment();
        variables.put(KEY, swarm.key());
        unset("OTEL_EXPORTER_.*"); // Agents' traces can hold prompts.
        bypassProxy();
    }

    static IOException refusal(String setting) {
        return new IOException(
                setting
                        + " could send your work elsewhere than to the swarm, so the agent is not started. Remove it, or start the agent without Shoal.");
    }

    /** A proxy would read the prompts. Some agents understand {@code *} only alone and others only for names, so it is spelled out. */
    private void bypassProxy() {
        List<String> direct = Stream.concat(
                        Stream.of((variable("no_proxy") + "," + variable("NO_PROXY")).split("[,\\s]+", -1)),
                        swarm.hosts().stream())
                .filter(host -> !host.isEmpty())
                .distinct()
                .toList();
        if (direct.contains("*")) {
            useNoProxy();
        }
        Stream.of("no_proxy", "NO_PROXY").forEach(name -> variables.put(name, String.join(",", direct)));
    }

    /** Refuses a setting that replaces NO_PROXY by a list without the swarm. */
    void requireDirect(String hosts, String setting) throws IOException {
        if (Stream.of(hosts.split("[,\\s\"']+", -1)).noneMatch(swarm.hosts()::contains)) {
            throw new IOException(setting + " would let a proxy read your work. Add "
                    + swarm.hosts().getLast() + " to it.");
        }
    }

    /** The variables stay, empty, since a {@code .env} file would fill in missing ones. */
    void useNoProxy() {
        Stream.of("HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "http_proxy", "https_proxy", "all_proxy")
                .forEach(name -> variables.put(name, ""));
    }

    /** Empty if it is not set. */
    String variable(String name) {
        return variables.getOrDefault(name, "");
    }

    void unset(String names) {
        variables.keySet().removeIf(name -> name.matches(names));
    }

    /** The path in the variable, or else the usual one. */
    Path path(String variable, String usual) {
        return environment.path(variable(variable).isEmpty() ? usual : variable(variable));
    }

    /** The folders of this name in the working directory and above it. */
    Stream<Path> projectFolders(String name) {
        Stream.Builder<Path> found = Stream.builder();
        for (Path folder = environment.workingDirectory().toAbsolutePath();
                folder != null;
                folder = folder.getParent()) {
            found.add(folder.resolve(name));
        }
        return found.build();
    }

    static String bySystem(String linux, String mac, String windows) {
        return ON_MAC ? mac : File.separatorChar == '/' ? linux : windows;
    }

    Path write(String name, Object content) throws IOException {
        return Files.writeString(scratch.resolve(name), content.toString()).toAbsolutePath();
    }

    /** The agent's program with other arguments, and with the variables so far. */
    ProcessBuilder sideCommand(String... words) {
        ProcessBuilder side = environment.child(
                Stream.concat(process.command().stream(), Stream.of(words)).toList());
        side.environment().clear();
        side.environment().putAll(variables);
        return side;
    }

    /** @param options go before the user's own */
    ProcessBuilder command(List<String> options) {
        return process.command(Stream.of(process.command(), options, arguments.remaining())
                .flatMap(List::stream)
                .toList());
    }
}
