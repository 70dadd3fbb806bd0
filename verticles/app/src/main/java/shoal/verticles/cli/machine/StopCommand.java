package shoal.verticles.cli.machine;

import java.io.IOException;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.environment.Environment;
import shoal.verticles.order.ModelLoad;

/** Unloads a model on all machines. */
@Command(
        name = "stop",
        description = "Unload a model once its answers have ended. shoal down ends the machine.",
        mixinStandardHelpOptions = true)
public final class StopCommand extends ModelsCommand {
    @Parameters(paramLabel = "MODEL", description = "A name from shoal list.")
    private String model = "";

    @Option(names = "--force", description = "Cancel its running and waiting requests first.")
    private boolean force;

    StopCommand(Environment environment) {
        super(environment);
    }

    @Override
    void run(ModelApiClient swarm) throws IOException, InterruptedException {
        String name = swarm.require(model).path("name").asString();
        if (force) {
            ModelApiClient.note(environment, RequestText.cancelled(swarm.cancel(ModelApiClient.about(name))));
        }
        swarm.call("/api/generate", ModelApiClient.about(name).put("keep_alive", 0));
        Optional<ModelLoad> left = ModelLoad.read(swarm.page().get("loads")).stream()
                .filter(each -> each.name().equals(name))
                .findFirst();
        if (left.filter(each -> each.expiresIn() == null && each.state().equals("loaded"))
                .isPresent()) {
            throw new IOException(
                    name
                            + " stays loaded for a coordinator that runs from a profile, which could not load it again. End that first.");
        }
        environment.println(
                json
                        ? ModelApiClient.about(name)
                                .put("unloaded", left.isEmpty())
                                .toString()
                        : ErrorLine.printable(
                                name + (left.isEmpty() ? " is unloaded" : " is unloaded once its answers have ended")));
    }
}
