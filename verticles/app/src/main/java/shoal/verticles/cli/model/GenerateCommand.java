package shoal.verticles.cli.model;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;
import shoal.codec.base.Endpoint;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.gguf.Gguf;
import shoal.codec.text.Tokenizer;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Sampling;
import shoal.engine.generate.Drafter;
import shoal.engine.generate.Generation;
import shoal.engine.generate.GenerationRequest;
import shoal.engine.generate.LocalGenerator;
import shoal.verticles.cli.common.Output;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.Version;
import shoal.verticles.cli.files.BundledModel;
import shoal.verticles.cli.files.FoundModel;
import shoal.verticles.cli.files.LinkOptions;
import shoal.verticles.cli.files.Models;
import shoal.verticles.cli.files.SecretOption;
import shoal.verticles.cli.machine.SwarmHttpClient;
import shoal.verticles.client.GenerateClient;
import shoal.verticles.disk.AtomicFile;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.machine.settings.TemplateFile;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Completes a text, in this process or on a running coordinator. */
@Command(
        name = "generate",
        description = "Complete a text, with a local model or on a running swarm.",
        mixinStandardHelpOptions = true)
public final class GenerateCommand implements Callable<Integer> {

    @Spec
    @SuppressWarnings("NullAway.Init")
    private CommandSpec spec;

    @ArgGroup
    private Where where = new Where();

    /** At most one of the two is given. */
    static final class Where {
        @Option(
                names = "--model",
                paramLabel = "MODEL",
                description = Models.HELP + " The whole model runs in this process. Default: the bundled model.")
        private @Nullable String model;

        @Option(
                names = "--at",
                arity = "0..1",
                paramLabel = "URL|HOST:PORT",
                description =
                        "A swarm: this machine's without a value, or its page's address, or the QUIC addresses of its coordinators with commas between.")
        private @Nullable String at;
    }

    @Option(names = "--prompt", required = true, paramLabel = "TEXT", description = "The text, taken as it is.")
    @SuppressWarnings("NullAway.Init")
    private String prompt;

    @Option(
            names = "--chat",
            description = "Take the prompt as a user's message, by the model's own chat template (with --model).")
    private boolean chat;

    @Option(
            names = "--chat-template",
            paramLabel = "FILE",
            description = "With --chat: a Jinja chat template, instead of the model's own.")
    private @Nullable Path template;

    @Mixin
    private final StopOption stop = new StopOption();

    @Option(
            names = "--context-shift",
            description = "When the context is full, go on with its later half (with --model).")
    private boolean contextShift;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private DraftOptions draftOptions;

    @Option(
            names = "--tokens",
            defaultValue = "128",
            paramLabel = "N",
            description = "How many tokens at most (default: ${DEFAULT-VALUE}).")
    private int tokens;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SamplingOptions samplingOptions;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private ComputeOptions computeOptions;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private LinkOptions linkOptions;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private PrefixOptions prefixOptions;

    @Mixin
    private final SwarmRequest swarm;

    @Mixin
    private final SecretOption secretOption = new SecretOption();

    @Option(
            names = "--receipt",
            paramLabel = "FILE",
            description = "Write the answer's signed receipt there (with --at); shoal verify checks it.")
    private @Nullable Path receipt;

    @Option(names = "--json", description = "Print one JSON object instead of the text.")
    private boolean json;

    /** The prompt's token ids, once a model file is open. */
    private int[] ids = {};

    private ModelPreset preset = ModelPreset.NONE;

    private final Environment environment;

    GenerateCommand(Environment environment) {
        this.environment = environment;
        swarm = new SwarmRequest(environment);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        var out = Terminal.forModelText(environment);
        Sampling sampling = samplingOptions.sampling(json);
        if (where.at == null || !where.at.isEmpty() && !where.at.contains("://")) {
            requireNone(Stream.of("--store", "--api-key-file"), "go with --at and no value, or a page's address");
        }
        if (where.at != null) {
            end(out, there(where.at, out, sampling));
            return CommandLine.ExitCode.OK;
        }
        requireNone(Stream.of("--receipt"), "go with --at; a receipt is signed by the machines of a swarm");
        prefixOptions.check();
        draftOptions.check();
        if (!prefixOptions.asksPeer()) {
            requireNone(Stream.of("--secret-file"), "go with --at; a model file needs no secret");
        }
        if (!chat) {
            requireNone(Stream.of("--chat-template"), "go with --chat");
        }
        preset = where.model == null ? ModelPreset.NONE : Models.preset(where.model, environment);
        preset = template == null ? preset : preset.withChatTemplate(TemplateFile.read(template));
        tokens = samplingOptions.tokenLimit(tokens, preset);
        try (FoundModel model = where.model == null ? bundled() : Models.find(environment, where.model, linkOptions);
                var display = new ArrivalDisplay(environment, model)) {
            end(out, here(model, display, out, sampling));
            display.finish();
        }
        return CommandLine.ExitCode.OK;
    }

    private FoundModel bundled() throws IOException {
        if (!json) {
            environment.note("The bundled model only continues children's stories; --model names another one.");
        }
        return new FoundModel(BundledModel.temporaryCopy(environment));
    }

    private void end(PrintStream out, Map<String, Object> result) {
        out.println(json ? JsonMapper.shared().writeValueAsString(result) : "");
    }

    private void requireNone(Stream<String> options, String reason) {
        SwarmRequest.requireNone(spec, options, reason);
    }

    private List<String> stops() {
        return stop.orElse(preset.stop());
    }

    /** Tokenizes the prompt, and returns the context length that the request needs. */
    private long positions(Gguf header, Tokenizer tokenizer) {
        ids = chat
                ? ChatPrompt.of(header, template == null ? null : preset.chatTemplate())
                        .encoder(tokenizer)
                        .encode(preset.complete(List.of(ChatPrompt.message("user", prompt))), null, Map.of())
                : tokenizer.encode(prompt, true, true);
        return (long) ids.length + tokens;
    }

    private Map<String, Object> here(FoundModel model, ArrivalDisplay display, PrintStream out, Sampling asked)
            throws IOException {
        try (LocalModel local = computeOptions.open(model, _ -> prefixOptions.allowsInt8(model), this::positions);
                var _ = prefixOptions.attach(local, model, secretOption.file());
                Drafter drafter = draftOptions.open(local, model, computeOptions, (long) ids.length + tokens)) {
            Sampling sampling = samplingOptions.withRecommended(asked, local.header(), preset);
            LocalGenerator generator = local.generator();
            Tokenizer tokenizer = generator.tokenizer();
            var request = new GenerationRequest(ids, tokens, sampling, stops(), drafter, contextShift);
            List<Object> logprobs = new ArrayList<>();
            var shown = new StringBuilder();
            if (where.model == null && !json) {
                environment.err().print(System.lineSeparator() + prompt);
            }
            display.waiting();
            Generation generation = generator.generate(request, token -> {
                display.token();
                shown.append(token.text());
                show(out, token.text());
                logprobs.add(Logprobs.entry(tokenizer, token.id(), token.logprob(), token.top()));
            });
            display.waited();
            show(out, generation.text().substring(shown.length()));
            var result = result(generation.promptTokens(), generation.tokens(), generation.text());
            result.put("stopped", generation.stop().name().toLowerCase(Locale.ROOT));
            if (local.arithmetic().dependsOnBatch()) {
                result.put("exact", false);
            }
            prefixOptions.tell(result);
            if (local.expertCounts() instanceof ExpertCounts counts) {
                result.put("experts", LocalExperts.json(counts));
                if (!json) {
                    environment.err().print(System.lineSeparator() + LocalExperts.summary(counts));
                }
            }
            // The counts depend on measured times, and all else is the same in each run.
            if (draftOptions.isNamed() || generator.onlyStage().draftBlock() != null) {
                result.put("drafted", generation.drafted());
                result.put("accepted", generation.accepted());
                if (!json && draftOptions.isNamed()) {
                    environment
                            .err()
                            .printf(
                                    Locale.ROOT,
                                    "%n%,d of %,d drafted tokens were right",
                                    generation.accepted(),
                                    generation.drafted());
                }
            }
            if (sampling.logprobs() > 0) {
                result.put("logprobs", logprobs);
            }
            return result;
        }
    }

    private Map<String, Object> there(String at, PrintStream out, Sampling sampling)
            throws IOException, InterruptedException {
        requireNone(
                Stream.concat(
                        Stream.of("--chat", "--chat-template", "--context-shift"), SwarmRequest.localOptions(spec)),
                "go with --model; with --at the cluster's machines compute, as they are set up");
        if (receipt != null
                && (Files.isDirectory(receipt)
                        || !Files.isDirectory(receipt.toAbsolutePath().resolveSibling(".")))) {
            throw new IOException("--receipt is " + receipt + "; name a file in a folder that exists");
        }
        if (at.isEmpty() || at.contains("://")) {
            return atPage(swarm.page(at, "name a model with --model"), out, sampling);
        }
        ClusterSecret secret = secretOption.read();
        try (var client = new GenerateClient(environment, secret, "shoal " + Version.number())) {
            if (receipt != null) {
                client.askForReceipts();
            }
            var answer = client.generate(
                    Arrays.stream(at.split(",")).map(Endpoint::parse).toList(),
                    new GenerationFrame.Generate(prompt, tokens, sampling, stops()),
                    samplingOptions.chosen(),
                    text -> show(out, text));
            if (receipt != null) {
                AtomicFile.write(receipt, answer.receipt() + "\n", AtomicFile.Option.DURABLE);
            }
            var result = result(answer.promptTokens(), answer.tokens(), answer.text());
            result.put("stopped", answer.stopped().name().toLowerCase(Locale.ROOT));
            if (!answer.exact()) {
                result.put("exact", false); // An exact answer reads the same as one process's.
                if (!json) {
                    environment.note(
                            "\nMachines that compute other bits took part, so the same request may give other tokens.");
                }
            }
            if (sampling.logprobs() > 0) {
                result.put(
                        "logprobs",
                        answer.pieces().stream()
                                .map(piece -> Logprobs.entry(
                                        piece.token(), piece.logProbability(), piece.top(), piece.bytes()))
                                .toList());
            }
            return result;
        }
    }

    /** HTTP tells no token ids. */
    private Map<String, Object> atPage(SwarmHttpClient page, PrintStream out, Sampling sampling)
            throws IOException, InterruptedException {
        requireNone(Stream.of("--secret-file", "--logprobs"), "go with --at HOST:PORT, a coordinator's QUIC address");
        ObjectNode body = stop.addTo(samplingOptions.fields(sampling))
                .put("prompt", prompt)
                .put("max_tokens", tokens)
                .put("receipt", receipt != null);
        body.putIfAbsent("temperature", body.numberNode(0));
        var text = new StringBuilder();
        var result = new LinkedHashMap<String, Object>(Map.of("text", text));
        var signed = new ArrayList<JsonNode>();
        page.stream("/v1/completions", body, chunk -> {
            String piece = chunk.at("/choices/0/text").asString("");
            text.append(piece);
            show(out, piece);
            chunk.at("/choices/0/finish_reason").stringValueOpt().ifPresent(why -> result.put("stopped", why));
            signed.addAll(chunk.findValues("receipt"));
        });
        if (receipt != null) {
            AtomicFile.write(
                    receipt,
                    signed.stream().findFirst().orElseThrow(() -> new IOException(page.base() + " gave no receipt."))
                            + "\n",
                    AtomicFile.Option.DURABLE);
        }
        return result;
    }

    private void show(PrintStream out, String text) {
        if (!json) {
            Output.show(out, text);
        }
    }

    private static Map<String, Object> result(List<Integer> promptTokens, List<Integer> tokens, String text) {
        var result = new LinkedHashMap<String, Object>();
        result.put("prompt_tokens", promptTokens);
        result.put("tokens", tokens);
        result.put("text", text);
        return result;
    }
}
