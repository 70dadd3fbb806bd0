package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.IntStream;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.engine.model.CacheSetting;
import shoal.engine.model.ModelConfig;
import shoal.verticles.cli.files.FoundModel;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.json.JsonMapper;

/** Prints the model's raw logits for the next token. */
@Command(
        name = "logits",
        description = "Show the next-token logits after some tokens.",
        mixinStandardHelpOptions = true)
public final class LogitsCommand implements Callable<Integer> {
    private static final int SHOWN = 10;

    @Option(names = "--model", required = true, paramLabel = "MODEL", description = Models.HELP)
    @SuppressWarnings("NullAway.Init")
    private String modelName;

    @Option(names = "--tokens", required = true, split = ",", paramLabel = "ID", description = "Token ids: 1,2,3")
    @SuppressWarnings("NullAway.Init")
    private List<Integer> tokens;

    @Option(
            names = "--cache-type",
            paramLabel = "TYPE",
            defaultValue = "f32",
            description = "The type of the KV cache: auto, f32, f16, q8_0 or int8 (default ${DEFAULT-VALUE}).")
    @SuppressWarnings("NullAway.Init")
    private String cacheType;

    @Mixin
    private final DeviceOptions devices = new DeviceOptions();

    @Option(names = "--json", description = "Print {\"logits\":[…]}, one for each token id.")
    private boolean json;

    private final Environment environment;

    LogitsCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        int layers = devices.layers();
        Path model = Models.resolve(modelName, environment);
        try (LocalModel local = LocalModel.open(
                environment,
                new FoundModel(model),
                devices.provider(),
                0,
                layers,
                CacheSetting.of(cacheType),
                _ -> true,
                ModelConfig.MAX_CONTEXT,
                (_, _, _) -> 0)) {
            int size = local.generator().tokenizer().size();
            for (int token : tokens) {
                if (token < 0 || token >= size) {
                    throw new IllegalArgumentException(
                            "token " + token + " is not in the vocabulary, allowed 0.." + (size - 1));
                }
            }
            float[] logits = local.generator()
                    .logits(tokens.stream().mapToInt(Integer::intValue).toArray());
            if (json) {
                environment.println(JsonMapper.shared().writeValueAsString(Map.of("logits", logits)));
            } else {
                IntStream.range(0, logits.length)
                        .boxed()
                        .sorted(Comparator.comparingDouble((Integer id) -> -logits[id]))
                        .limit(SHOWN)
                        .forEach(id -> environment.out().printf(Locale.ROOT, "%8d  %.6f%n", id, logits[id]));
            }
            return CommandLine.ExitCode.OK;
        }
    }
}
