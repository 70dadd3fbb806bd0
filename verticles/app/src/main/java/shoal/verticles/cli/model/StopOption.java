package shoal.verticles.cli.model;

import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import tools.jackson.databind.node.ObjectNode;

/** The texts before which an answer ends. */
final class StopOption {
    @Option(names = "--stop", paramLabel = "TEXT", description = "End before this text; may be given again.")
    private @Nullable List<String> texts;

    List<String> orElse(List<String> preset) {
        return texts == null ? preset : texts;
    }

    ObjectNode addTo(ObjectNode request) {
        if (texts != null) {
            texts.forEach(request.putArray("stop")::add);
        }
        return request;
    }
}
