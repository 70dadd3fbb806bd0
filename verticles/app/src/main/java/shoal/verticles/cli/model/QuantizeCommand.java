package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.bridge.kernel.KernelSettings;
import shoal.codec.base.ByteSize;
import shoal.codec.base.MalformedException;
import shoal.engine.make.FileType;
import shoal.engine.make.ModelQuantizer;
import shoal.verticles.cli.common.JsonOption;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.cli.files.Models;
import shoal.verticles.config.ProfileException;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.json.JsonMapper;

/** Quantizes a model. */
@Command(
        name = "quantize",
        description = "Quantize a model; the bytes are the same as those of llama-quantize.",
        mixinStandardHelpOptions = true)
public final class QuantizeCommand implements Callable<Integer> {
    @Parameters(index = "0", paramLabel = "IN", description = "A model in F32, F16 or BF16. " + Models.HELP)
    @SuppressWarnings("NullAway.Init")
    private String modelName;

    @Parameters(index = "1", paramLabel = "OUT", description = "The file to write.")
    @SuppressWarnings("NullAway.Init")
    private Path out;

    @Parameters(
            index = "2",
            paramLabel = "TYPE",
            description =
                    "F32, F16, BF16, Q8_0, Q4_0, Q4_1, Q5_0, Q5_1, IQ4_NL, Q4_K_S, Q4_K_M, Q5_K_S, Q5_K_M or Q6_K.")
    @SuppressWarnings("NullAway.Init")
    private String type;

    @Option(
            names = "--pure",
            description = "Give every matrix that one type; else some get more bits, as llama.cpp has it.")
    private boolean pure;

    @Option(names = "--allow-requantize", description = "Take a quantised file too, though each time loses more.")
    private boolean requantise;

    @Mixin
    private final ThreadsOption threads = new ThreadsOption();

    @Mixin
    private final JsonOption jsonOption = new JsonOption();

    private final Environment environment;

    QuantizeCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        if (threads.given() < 0 || threads.given() > KernelSettings.MAX_THREADS) {
            throw new ProfileException(
                    "--threads is " + threads.given() + ", allowed 0.." + KernelSettings.MAX_THREADS + ".");
        }
        int count = threads.count();
        var request = new ModelQuantizer.Request(FileType.of(type, ModelQuantizer.TYPES), pure, requantise, count);
        Path in = Models.resolve(modelName, environment);

        ModelQuantizer.Result result;
        try (var display = new ProgressDisplay(environment)) {
            result = ModelQuantizer.quantise(
                    in,
                    out,
                    request,
                    done -> display.show("writing " + out.getFileName() + ": " + ByteSize.text(done)));
        } catch (MalformedException malformed) {
            throw LocalModel.inFile(in, malformed);
        }

        Map<String, Object> told = new LinkedHashMap<>();
        told.put("file", out.toString());
        told.put("bytes_before", result.bytesBefore());
        told.put("bytes", result.bytesAfter());
        told.put("tensor_types", result.types());
        environment.println(
                jsonOption.isJson()
                        ? JsonMapper.shared().writeValueAsString(told)
                        : String.format(
                                Locale.ROOT,
                                "%s  %,d bytes, from %,d (%.1f %%); tensors: %s",
                                out,
                                result.bytesAfter(),
                                result.bytesBefore(),
                                100.0 * result.bytesAfter() / result.bytesBefore(),
                                result.types()));
        return CommandLine.ExitCode.OK;
    }
}
