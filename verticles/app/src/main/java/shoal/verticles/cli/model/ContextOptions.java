package shoal.verticles.cli.model;

import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import shoal.codec.gguf.Gguf;
import shoal.engine.arch.Architectures;
import shoal.engine.generate.ContextMemory;
import shoal.engine.model.CacheSetting;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.verticles.forecast.ModelRequirements;
import tools.jackson.databind.JsonNode;

/** The context for which {@code plan} and {@code inspect} tell the memory, and the table in which they do. */
public final class ContextOptions {
    static final String CACHE_HELP =
            "The type of the KV cache: f32, f16, q8_0 or int8 (default: auto, which is int8 for"
                    + " quantised weights on a CPU, and otherwise f16).";

    private static final double MEBIBYTE = 1 << 20;

    @Option(
            names = "--context",
            paramLabel = "N",
            description = "A context length to tell the memory for, such as 50000 or 128k. A plan must hold it.")
    private @Nullable String context;

    @Option(names = "--cache-type", paramLabel = "TYPE", description = CACHE_HELP)
    private @Nullable String cacheType;

    public boolean areGiven() {
        return context != null || cacheType != null;
    }

    public ContextMemory memory(Gguf header) {
        CacheSetting setting = cacheType == null ? CacheSetting.AUTO : CacheSetting.of(cacheType);
        ModelLayout layout = Architectures.layout(header);
        return ContextMemory.of(layout, setting.format(layout, Architectures.prefersInt8(header)));
    }

    public ModelRequirements needs(Gguf header) {
        ContextMemory memory = memory(header);
        return ModelRequirements.of(header, memory, length(memory.config()));
    }

    /** 0 if none is given. @throws IllegalArgumentException if the model has no such context */
    public int length(ModelConfig config) {
        if (context == null) {
            return 0;
        }
        Matcher number =
                Pattern.compile("([0-9]{1,9})([km]?)").matcher(context.strip().toLowerCase(Locale.ROOT));
        long length = !number.matches()
                ? 0
                : Long.parseLong(number.group(1)) << 10 * List.of("", "k", "m").indexOf(number.group(2));
        if (length < 1 || length > config.contextLength()) {
            throw new IllegalArgumentException(
                    "--context is " + context + ", allowed are 1.." + config.contextLength() + " for this model");
        }
        return (int) length;
    }

    /** @param stages as {@link ContextMemory#report} gives them */
    public static String table(JsonNode stages) {
        var text = new StringBuilder("memory in MiB, with one sequence of so many tokens (cache "
                + stages.path(0).path("cache_type").asString() + "):\n");
        text.append(String.format(Locale.ROOT, "  %-8s %10s", "layers", "weights"));
        for (String tokens : stages.path(0).path("context_bytes").propertyNames()) {
            text.append(String.format(Locale.ROOT, " %,10d", Long.parseLong(tokens)));
        }
        for (JsonNode stage : stages) {
            long weights = stage.path("weights_bytes").asLong();
            String layers =
                    stage.at("/layers/0").asInt() + "-" + stage.at("/layers/1").asInt();
            text.append(String.format(Locale.ROOT, "\n  %-8s %,10.1f", layers, weights / MEBIBYTE));
            for (JsonNode bytes : stage.path("context_bytes")) {
                text.append(String.format(Locale.ROOT, " %,10.1f", (weights + bytes.asLong()) / MEBIBYTE));
            }
        }
        return text.append('\n').toString();
    }
}
