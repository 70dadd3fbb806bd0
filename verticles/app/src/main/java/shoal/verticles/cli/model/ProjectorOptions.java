package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import shoal.codec.base.MalformedException;
import shoal.engine.model.ModelFile;
import shoal.engine.vision.PictureInput;
import shoal.engine.vision.Projector;
import shoal.engine.vision.ProjectorNames;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.ModelResolver;

/** Which projector goes with a model. */
public final class ProjectorOptions {
    @Option(
            names = "--mmproj",
            paramLabel = "FILE",
            description = "The model's projector for pictures, named as a model is; none for no pictures."
                    + " Default: the one beside the model.")
    private @Nullable String named;

    private final Environment environment;

    ProjectorOptions(Environment environment) {
        this.environment = environment;
    }

    public boolean isNamed() {
        return named != null && !named.equals(ProjectorNames.NONE);
    }

    /**
     * The projector's file, or null. One that was only found and does not fit is passed over, with a line on standard error.
     *
     * @throws MalformedException if the named one does not fit
     */
    @Nullable public Path find(String modelName, Path model) throws IOException {
        PictureInput input;
        try (ModelFile file = ModelFile.open(model)) {
            file.header().requireModel();
            input = PictureInput.of(file.header());
        }
        if (named != null) {
            return isNamed() ? checked(Models.resolve(named, environment), input) : null;
        }
        String refusal = null;
        for (Path candidate : input.kind() == null
                ? ModelResolver.projectorsBeside(model)
                : candidates(environment, modelName, model)) {
            try {
                return checked(candidate, input);
            } catch (IOException | MalformedException unfit) {
                refusal = refusal == null ? unfit.getMessage() : refusal;
            }
        }
        if (refusal != null) {
            passOver(environment, refusal);
        }
        return null;
    }

    /** A cached model still answers text while the hub is away. */
    private static List<Path> candidates(Environment environment, String modelName, Path model) {
        try {
            return Models.projectors(environment, modelName, model);
        } catch (IOException unavailable) {
            passOver(environment, String.valueOf(unavailable.getMessage()));
            return List.of();
        }
    }

    private static void passOver(Environment environment, String why) {
        environment.note(ErrorLine.printable("a projector is passed over: " + why));
    }

    private static Path checked(Path path, PictureInput input) throws IOException {
        try (ModelFile file = ModelFile.open(path);
                var projector = new Projector(file, 1)) {
            input.require(projector.config());
            return path;
        } catch (MalformedException | IllegalArgumentException unfit) {
            throw LocalModel.inFile(path, unfit);
        }
    }
}
