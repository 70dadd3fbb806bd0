package shoal.verticles.cli.model;

import java.io.IOException;
import java.lang.reflect.Field;
import java.math.BigDecimal;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.text.grammar.JsonSchemaGrammar;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingValues;
import shoal.codec.wire.SamplingValues.Setting;
import shoal.engine.generate.RecommendedSampling;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.config.JsonFault;
import shoal.verticles.config.JsonText;
import shoal.verticles.config.TextFile;
import shoal.verticles.environment.Environment;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** The options of sampling. */
public final class SamplingOptions {
    @Spec(Spec.Target.MIXEE)
    @SuppressWarnings("NullAway.Init")
    private CommandSpec command;

    @Option(
            names = "--temperature",
            defaultValue = "0",
            paramLabel = "T",
            description = "0 takes the likeliest token (default: ${DEFAULT-VALUE}). In generate and chat, sampling"
                    + " settings that the model file recommends replace the defaults.")
    private float temperature;

    @Option(names = "--top-k", defaultValue = "0", paramLabel = "K", description = "Keep the K likeliest, 0 for all.")
    private int topK;

    @Option(
            names = "--top-p",
            defaultValue = "1",
            paramLabel = "P",
            description = "Keep the likeliest whose probabilities reach P, 1 for all.")
    private float topP;

    @Option(
            names = "--min-p",
            defaultValue = "0",
            paramLabel = "P",
            description = "Keep what is at least P times as likely as the likeliest, 0 for all.")
    private float minP;

    @Option(
            names = "--typical-p",
            defaultValue = "1",
            paramLabel = "P",
            description = "Keep the most typical whose probabilities reach P, 1 for all.")
    private float typicalP;

    @Option(names = "--seed", defaultValue = "0", paramLabel = "N", description = "Seed of the random choice.")
    private long seed;

    @Option(
            names = "--repeat-penalty",
            defaultValue = "1",
            paramLabel = "X",
            description = "Divide the logits of the last tokens by X, 1 for none.")
    private float repeatPenalty;

    @Option(
            names = "--frequency-penalty",
            defaultValue = "0",
            paramLabel = "X",
            description = "Take X off a logit for each time the token stands among the last ones.")
    private float frequencyPenalty;

    @Option(
            names = "--presence-penalty",
            defaultValue = "0",
            paramLabel = "X",
            description = "Take X off the logit of each of the last tokens.")
    private float presencePenalty;

    @Option(
            names = "--repeat-last-n",
            defaultValue = "64",
            paramLabel = "N",
            description = "How many last tokens penalties look at, -1 for all (default: ${DEFAULT-VALUE}).")
    private int repeatLastN;

    @Option(
            names = "--dry-multiplier",
            defaultValue = "0",
            paramLabel = "X",
            description = "Penalise what would go on with a repetition, 0 for none.")
    private float dryMultiplier;

    @Option(
            names = "--dry-base",
            defaultValue = "1.75",
            paramLabel = "X",
            description = "How the DRY penalty grows with the repetition (default: ${DEFAULT-VALUE}).")
    private float dryBase;

    @Option(
            names = "--dry-allowed-length",
            defaultValue = "2",
            paramLabel = "N",
            description = "Repetitions shorter than this are free (default: ${DEFAULT-VALUE}).")
    private int dryAllowedLength;

    @Option(
            names = "--dry-last-n",
            defaultValue = "-1",
            paramLabel = "N",
            description = "How many last tokens DRY looks at, -1 for all (default: ${DEFAULT-VALUE}).")
    private int dryLastN;

    @Option(
            names = "--dry-sequence-breaker",
            paramLabel = "TEXT",
            description = "Text across which DRY sees no repetition; may be given again, 'none' for none"
                    + " (default: new line, colon, quote, asterisk).")
    private @Nullable List<String> dryBreakers;

    @Option(
            names = "--xtc-probability",
            defaultValue = "0",
            paramLabel = "P",
            description = "How often XTC leaves out the likeliest tokens, 0 for never.")
    private float xtcProbability;

    @Option(
            names = "--xtc-threshold",
            defaultValue = "0.1",
            paramLabel = "P",
            description = "XTC leaves out all but one of the tokens this likely (default: ${DEFAULT-VALUE}).")
    private float xtcThreshold;

    @Option(
            names = "--mirostat",
            defaultValue = "0",
            paramLabel = "0|2",
            description = "2 for mirostat 2, instead of penalties and filters (default: ${DEFAULT-VALUE}).")
    private int mirostat;

    @Option(
            names = "--mirostat-tau",
            defaultValue = "5",
            paramLabel = "BITS",
            description = "The surprise that mirostat aims at (default: ${DEFAULT-VALUE}).")
    private float mirostatTau;

    @Option(
            names = "--mirostat-eta",
            defaultValue = "0.1",
            paramLabel = "X",
            description = "How fast mirostat learns (default: ${DEFAULT-VALUE}).")
    private float mirostatEta;

    @Option(
            names = "--logit-bias",
            paramLabel = "ID=X",
            description = "Add X to the logit of a token, -inf for never; may be given again.")
    private @Nullable Map<Integer, String> logitBias;

    @Option(
            names = "--logprobs",
            defaultValue = "0",
            paramLabel = "N",
            description = "With --json: log probabilities of each token and of the N likeliest, at most 20.")
    private int logprobs;

    @ArgGroup
    private @Nullable Constraint constraint;

    /** At most one of these. */
    static final class Constraint {
        @Option(names = "--grammar", paramLabel = "GBNF", description = "What may be generated, in GBNF.")
        private @Nullable String grammar;

        @Option(names = "--grammar-file", paramLabel = "FILE", description = "The same, from a file.")
        private @Nullable Path grammarFile;

        @Option(
                names = "--json-schema",
                paramLabel = "JSON",
                description = "Generate JSON that is valid under a schema: the schema itself, or @FILE.")
        private @Nullable String jsonSchema;

        private final Environment environment;

        Constraint(Environment environment) {
            this.environment = environment;
        }

        String gbnf() throws IOException {
            if (jsonSchema != null) {
                return SamplingOptions.gbnf(environment, schema(environment, jsonSchema));
            }
            String gbnf = grammarFile == null
                    ? Objects.requireNonNull(grammar)
                    : TextFile.read(grammarFile).replace("\r\n", "\n");
            if (gbnf.isBlank()) {
                throw new MalformedException("the grammar is empty; leave the option out for any text");
            }
            return gbnf;
        }
    }

    /** @param given the schema's text, or @FILE */
    static JsonNode schema(Environment environment, String given) throws IOException {
        String text = given.startsWith("@") ? TextFile.read(environment.path(given.substring(1))) : given;
        if (text.isBlank()) {
            throw new MalformedException("the JSON schema is empty; {} allows any JSON");
        }
        try {
            return JsonText.parse(text);
        } catch (JacksonException noJson) {
            throw new MalformedException("the JSON schema " + JsonFault.of(noJson));
        } catch (MalformedException repeatedKey) {
            throw new MalformedException("in the JSON schema, " + repeatedKey.getMessage(), repeatedKey);
        }
    }

    /** Names on standard error what is not enforced. */
    static String gbnf(Environment environment, JsonNode schema) {
        var unknown = new TreeSet<String>();
        Object given = JsonMapper.shared().treeToValue(schema, Object.class);
        String gbnf = JsonSchemaGrammar.gbnf(given, unknown::add);
        JsonSchemaGrammar.notEnforced(given).stream()
                .filter(remark -> unknown.stream().noneMatch(key -> remark.startsWith("'" + key + "'")))
                .forEach(remark -> environment.note(ErrorLine.printable("shoal: in the JSON schema, " + remark + ".")));
        if (!unknown.isEmpty()) {
            environment.note(ErrorLine.printable("shoal: the JSON schema has unknown keys, which change nothing: '"
                    + String.join("', '", unknown) + "'. Check their spelling."));
        }
        return gbnf;
    }

    /**
     * @param tellsLogprobs whether what the command prints has room for log probabilities
     * @throws IllegalArgumentException naming the option's value and what is allowed
     * @throws IOException if a file can't be read
     */
    public Sampling sampling(boolean tellsLogprobs) throws IOException {
        if (mirostat != 0 && mirostat != 2) {
            throw new IllegalArgumentException("--mirostat is " + mirostat + ", allowed are 0 and 2");
        }
        List<String> breakers = dryBreakers == null
                ? Sampling.Dry.NONE.breakers()
                : dryBreakers.stream().filter(text -> !text.equals("none")).toList();
        var sampling = new Sampling(
                temperature,
                topK,
                topP,
                minP,
                typicalP,
                new Sampling.Penalties(repeatLastN, repeatPenalty, frequencyPenalty, presencePenalty),
                new Sampling.Dry(dryMultiplier, dryBase, dryAllowedLength, dryLastN, breakers),
                new Sampling.Xtc(xtcProbability, xtcThreshold),
                mirostat == 2 ? new Sampling.Mirostat(mirostatTau, mirostatEta) : null,
                biases(),
                constraint == null ? "" : constraint.gbnf(),
                null,
                logprobs,
                seed);
        if (logprobs > 0 && !tellsLogprobs) {
            throw new IllegalArgumentException(
                    "--logprobs needs --json, of generate or chat: plain text has no room for them");
        }
        return sampling;
    }

    /** The settings given on the command line, which the model's recommendations must not replace. */
    SamplingValues chosen() {
        var values = new EnumMap<Setting, Float>(Setting.class);
        for (Setting setting : Setting.values()) {
            OptionSpec given = command.commandLine().getParseResult().matchedOption(option(setting));
            if (given != null) {
                values.put(setting, given.<Number>getValue().floatValue());
            }
        }
        return new SamplingValues(values);
    }

    /** The sampling with the preset's values, or else the model's recommendations, for the options that were not given. */
    Sampling withRecommended(Sampling sampling, Gguf model, ModelPreset preset) {
        var others = new HashMap<>(preset.otherSampling());
        others.keySet().removeIf(name -> isGiven("--" + name.replace('_', '-')));
        return chosen().over(preset.sampling())
                .over(RecommendedSampling.of(model))
                .applyTo(withOthers(sampling, others));
    }

    /** @param others as {@link ModelPreset#otherSampling} gives them */
    static Sampling withOthers(Sampling sampling, Map<String, Double> others) {
        Sampling.Penalties penalties = sampling.penalties();
        // A model's card means these two as OpenAI does.
        boolean countsAnswer = penalties.lastN() == Sampling.Penalties.NONE.lastN()
                && (others.getOrDefault("frequency_penalty", 0.0) != 0
                        || others.getOrDefault("presence_penalty", 0.0) != 0);
        return sampling.withTypicalP(others.getOrDefault("typical_p", (double) sampling.typicalP())
                        .floatValue())
                .withPenalties(new Sampling.Penalties(
                        countsAnswer ? Sampling.Penalties.ANSWER : penalties.lastN(),
                        penalties.repeat(),
                        others.getOrDefault("frequency_penalty", (double) penalties.frequency())
                                .floatValue(),
                        others.getOrDefault("presence_penalty", (double) penalties.presence())
                                .floatValue()))
                .withSeed(others.get("seed") instanceof Double given ? given.longValue() : sampling.seed());
    }

    /** The command's --tokens, unless that is left to its default and the preset has a limit. */
    int tokenLimit(int tokens, ModelPreset preset) {
        return isGiven("--tokens") || preset.maxTokens() == 0 ? tokens : preset.maxTokens();
    }

    /** The options that were given, as fields of a request by HTTP. The swarm's defaults hold for the others. */
    ObjectNode fields(Sampling sampling) {
        ObjectNode json = JsonMapper.shared().createObjectNode();
        for (OptionSpec option : command.commandLine().getParseResult().matchedOptionsSet()) {
            if (option.userObject() instanceof Field field
                    && field.getDeclaringClass() == SamplingOptions.class
                    && option.getValue() instanceof Number number) {
                json.put(
                        option.longestName()
                                .substring(2)
                                .replace('-', '_')
                                .replace("last_n", field.getName().equals("dryLastN") ? "penalty_last_n" : "last_n"),
                        new BigDecimal(number.toString()));
            }
        }
        if (dryBreakers != null) {
            sampling.dry().breakers().forEach(json.putArray("dry_sequence_breakers")::add);
        }
        if (logitBias != null) {
            ObjectNode biases = json.putObject("logit_bias");
            biases().forEach(each -> biases.put(String.valueOf(each.token()), Math.max(-100, each.bias())));
        }
        return constraint == null ? json : json.put("grammar", sampling.grammar());
    }

    private boolean isGiven(String option) {
        return command.commandLine().getParseResult().hasMatchedOption(option);
    }

    private static String option(Setting setting) {
        return switch (setting) {
            case TEMP -> "--temperature";
            case PENALTY_LAST_N -> "--repeat-last-n";
            case PENALTY_REPEAT -> "--repeat-penalty";
            case TOP_K, TOP_P, MIN_P, XTC_PROBABILITY, XTC_THRESHOLD, MIROSTAT, MIROSTAT_TAU, MIROSTAT_ETA ->
                "--" + setting.key().replace('_', '-');
        };
    }

    private List<Sampling.Bias> biases() {
        var biases = new ArrayList<Sampling.Bias>();
        for (Map.Entry<Integer, String> entry :
                (logitBias == null ? new LinkedHashMap<Integer, String>() : logitBias).entrySet()) {
            float bias;
            try {
                bias = entry.getValue().equalsIgnoreCase("-inf")
                        ? Float.NEGATIVE_INFINITY
                        : Float.parseFloat(entry.getValue());
            } catch (NumberFormatException notANumber) {
                throw new IllegalArgumentException("--logit-bias of token " + entry.getKey() + " is '"
                        + entry.getValue() + "', allowed is a number or -inf");
            }
            biases.add(new Sampling.Bias(entry.getKey(), bias));
        }
        return biases;
    }
}
