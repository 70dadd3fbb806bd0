package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgmlType;
import shoal.engine.convert.ModelConverter;
import shoal.engine.convert.ProjectorConverter;
import shoal.engine.make.FileType;
import shoal.engine.model.ModelFile;
import shoal.engine.vision.ProjectorNames;
import shoal.verticles.cli.common.JsonOption;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.cli.files.Models;
import shoal.verticles.config.ProfileException;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.ModelResolver;
import shoal.verticles.progress.Progress;
import tools.jackson.databind.json.JsonMapper;

/** Converts a safetensors checkpoint to a GGUF file. */
@Command(
        name = "convert",
        description = "Convert a safetensors model to a GGUF file: Llama, Mistral, Qwen, Gemma, Granite, SmolLM, BERT.",
        mixinStandardHelpOptions = true)
public final class ConvertCommand implements Callable<Integer> {
    @Parameters(
            index = "0",
            paramLabel = "MODEL",
            description = "A folder with config.json, a tokenizer and safetensors, or hf.co/OWNER/REPO.")
    @SuppressWarnings("NullAway.Init")
    private String modelName;

    @Parameters(index = "1", paramLabel = "OUT", description = "The file to write.")
    @SuppressWarnings("NullAway.Init")
    private Path out;

    @Parameters(
            index = "2",
            arity = "0..1",
            paramLabel = "TYPE",
            description =
                    "F32, F16, BF16, Q8_0, Q4_0, Q4_1, Q5_0, Q5_1, IQ4_NL, Q4_K_S, Q4_K_M, Q5_K_S, Q5_K_M or Q6_K."
                            + " Default: the publisher's precision.")
    private @Nullable String type;

    @Mixin
    private final JsonOption jsonOption = new JsonOption();

    private final Environment environment;

    ConvertCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        if (type == null
                && ModelConverter.types().stream()
                        .anyMatch(known -> known.name().equalsIgnoreCase(out.toString()))) {
            throw new ProfileException(
                    out + " is a type. Name the file to write before it: shoal convert MODEL model.gguf " + out);
        }
        FileType wanted = type == null ? null : FileType.of(type, ModelConverter.types());
        ModelResolver.Checkpoint source = Models.checkpoint(
                environment, modelName, wanted, out.toAbsolutePath().resolveSibling(""));
        var progress = new ProgressDisplay(environment);
        String label = String.valueOf(out.getFileName());
        Path beside = out.resolveSibling(ProjectorNames.forModel(label));
        Path projector;
        try {
            // A model that is replaced takes its projector along.
            if (Files.exists(beside) && !Files.exists(out) && ProjectorConverter.hasEncoder(source.folder())) {
                throw new IOException(beside + " exists, and the projector of " + label
                        + " would replace it. Write the model under another name, or delete that file.");
            }
            ModelConverter.convert(
                    source.folder(),
                    out,
                    source.type(),
                    (done, total) -> progress.tell(new Progress(label, done, total)));
            projector = ProjectorConverter.convert(source.folder(), beside, source.type()) ? beside : null;
        } catch (MalformedException refused) {
            throw new MalformedException(modelName + ": " + refused.getMessage(), refused);
        } finally {
            progress.endLine();
        }
        report(projector);
        return CommandLine.ExitCode.OK;
    }

    private void report(@Nullable Path projector) throws IOException {
        try (ModelFile file = ModelFile.open(out)) {
            var types = new TreeMap<GgmlType, Integer>();
            file.header().tensors().forEach(tensor -> types.merge(tensor.type(), 1, Integer::sum));
            Map<String, Object> result = new LinkedHashMap<>();
            result.put("file", out.toString());
            result.put("architecture", file.header().architecture());
            result.put("bytes", file.sizeBytes());
            result.put("tensor_types", types);
            if (projector != null) {
                result.put("projector", projector.toString());
            }
            environment.println(
                    jsonOption.isJson()
                            ? JsonMapper.shared().writeValueAsString(result)
                            : String.format(
                                    Locale.ROOT,
                                    "%s  %s, %,d bytes; tensors: %s",
                                    out,
                                    file.header().architecture(),
                                    file.sizeBytes(),
                                    types));
            if (projector != null && !jsonOption.isJson()) {
                environment.println(projector + "  its projector, for pictures");
            }
        }
    }
}
