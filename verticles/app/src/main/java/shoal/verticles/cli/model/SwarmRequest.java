package shoal.verticles.cli.model;

import java.io.IOException;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.ParseResult;
import shoal.verticles.cli.machine.PageAccessOptions;
import shoal.verticles.cli.machine.SwarmHttpClient;
import shoal.verticles.config.ProfileException;
import shoal.verticles.environment.Environment;

/** What {@code chat} and {@code generate} share when a running swarm answers by HTTP. */
final class SwarmRequest {
    /** The commands' fields with options for a model in this process. */
    private static final Set<String> LOCAL_OPTIONS =
            Set.of("draftOptions", "computeOptions", "projectorOptions", "linkOptions", "prefixOptions");

    @Mixin
    private final PageAccessOptions access;

    SwarmRequest(Environment environment) {
        access = new PageAccessOptions(environment);
    }

    /**
     * @param at null or empty for this machine
     * @param otherwise what to do if none runs here
     */
    SwarmHttpClient page(@Nullable String at, String otherwise) throws IOException {
        return access.find(at)
                .orElseThrow(() -> new ProfileException(
                        "no swarm runs here. Start one with shoal up MODEL or shoal join, or " + otherwise + "."));
    }

    static Stream<String> localOptions(CommandSpec command) {
        return command.mixins().entrySet().stream()
                .filter(group -> LOCAL_OPTIONS.contains(group.getKey()))
                .flatMap(group -> group.getValue().options().stream())
                .map(OptionSpec::longestName);
    }

    /** Refuses options that would have no effect. */
    static void requireNone(CommandSpec command, Stream<String> options, String reason) {
        ParseResult given = command.commandLine().getParseResult();
        String idle = options.filter(given::hasMatchedOption).collect(Collectors.joining(", "));
        if (!idle.isEmpty()) {
            throw new IllegalArgumentException(idle + ": such options " + reason);
        }
    }
}
