package shoal.verticles.cli.machine;

import java.io.IOException;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import picocli.CommandLine;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;

/** What the commands for the swarm's models share. */
abstract class ModelsCommand implements Callable<Integer> {
    @Mixin
    final SwarmStoreOption store;

    @Option(names = "--json", description = "Print JSON, one object a line.")
    boolean json;

    final Environment environment;

    ModelsCommand(Environment environment) {
        this.environment = environment;
        store = new SwarmStoreOption(environment);
    }

    abstract void run(ModelApiClient swarm) throws IOException, InterruptedException;

    ModelApiClient swarm() throws IOException, InterruptedException {
        return ModelApiClient.of(environment, store.find());
    }

    @Override
    public final Integer call() throws IOException, InterruptedException {
        run(swarm());
        return CommandLine.ExitCode.OK;
    }

    static String joined(JsonNode texts, String between) {
        return texts.valueStream().map(JsonNode::asString).collect(Collectors.joining(between));
    }
}
