package shoal.library;

import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.text.ChatTemplate;
import shoal.codec.text.grammar.JsonSchemaGrammar;
import shoal.codec.text.jinja.TemplateException;
import shoal.codec.text.reply.ChatFormat;
import shoal.codec.text.reply.Continuation;
import shoal.codec.text.reply.ReplyDecoder;
import shoal.codec.text.reply.ToolChoice;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingValues;
import shoal.codec.wire.SamplingValues.Setting;
import shoal.engine.generate.Generation;
import shoal.engine.generate.GenerationRequest;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.generate.PromptLookup;
import shoal.engine.generate.RecommendedSampling;
import shoal.library.ShoalException.Reason;

/** Generates replies in this process, from the same parts and in the same steps as a coordinator. */
final class LocalChat extends LocalBackend {
    /** The fields of {@link Options} that replace a recommendation of the model's file. */
    private static final Map<String, Setting> SETTINGS = Map.of(
            "temperature", Setting.TEMP,
            "top_k", Setting.TOP_K,
            "top_p", Setting.TOP_P,
            "min_p", Setting.MIN_P,
            "repeat_penalty", Setting.PENALTY_REPEAT);

    private record Prompt(int[] tokens, String grammar, ReplyDecoder decoder) {}

    private final LocalGenerator generator;
    private final KvCaches caches;
    private final SamplingValues recommended;

    /** Made at the first chat, so that a model with a faulty template still completes texts. */
    private volatile @Nullable ChatFormat format;

    LocalChat(Parts parts, int conversations) {
        super(parts);
        recommended = RecommendedSampling.of(parts.file().header());
        generator = LocalGenerator.open(parts.file(), parts.tokenizer(), parts.settings());
        caches = new KvCaches(generator::openContext, conversations, parts.parallel());
    }

    @Override
    public Job.Ended generate(Request request, Job job) {
        Map<String, Object> fields = request.options().fields();
        Prompt prompt;
        Sampling sampling;
        try {
            prompt = prompt(request);
            sampling = sampling(fields).withGrammar(prompt.grammar());
        } catch (TemplateException refused) {
            throw new ShoalException(
                    Reason.INVALID_REQUEST, "the model's chat template: " + refused.getMessage(), refused);
        } catch (MalformedException | IllegalArgumentException refused) {
            throw new ShoalException(Reason.INVALID_REQUEST, String.valueOf(refused.getMessage()), refused);
        }
        int maxTokens = Math.min(room(prompt.tokens()), (int) fields.getOrDefault("max_tokens", Integer.MAX_VALUE));
        compute.lock();
        try {
            return run(
                    GenerationRequest.of(prompt.tokens(), maxTokens, sampling).withDrafter(new PromptLookup()),
                    prompt.decoder(),
                    request.cacheKey(),
                    job);
        } finally {
            compute.unlock();
        }
    }

    private int room(int[] prompt) {
        if (prompt.length == 0) {
            throw new ShoalException(Reason.INVALID_REQUEST, "the prompt has no tokens; give some text");
        }
        if (prompt.length >= generator.contextLength()) {
            throw new ShoalException(
                    Reason.CONTEXT_FULL,
                    "the prompt has " + prompt.length + " tokens, which leaves no room in the context of "
                            + generator.contextLength() + "; shorten it, or leave earlier messages out");
        }
        return generator.contextLength() - prompt.length;
    }

    private Job.Ended run(GenerationRequest request, ReplyDecoder decoder, @Nullable Object cacheKey, Job job) {
        LocalGenerator.Context cache = caches.take(cacheKey, request.prompt());
        int cached = cache.reusable(request.prompt());
        Generation generation;
        try {
            generation = generator.generate(request, cache, new LocalGenerator.Listener() {
                @Override
                public void token(LocalGenerator.Token token) {
                    decoder.next(token.id()).forEach(event -> job.send(new Job.Piece(event)));
                }

                @Override
                public boolean wantsMore() {
                    compute.unlock();
                    compute.lock();
                    return !job.hasFailed() && decoder.stopText() == null;
                }
            });
        } catch (RuntimeException | Error failure) {
            cache.close();
            throw failure;
        }
        caches.keep(cacheKey, cache, request.prompt().length);
        decoder.end(generation.stop() == Generation.Stop.EOS).forEach(event -> job.send(new Job.Piece(event)));
        return new Job.Ended(
                generation.stop() == Generation.Stop.LENGTH && decoder.stopText() == null,
                new Answer.Usage(
                        request.prompt().length, cached, generation.tokens().size()),
                name());
    }

    private Prompt prompt(Request request) {
        Options options = request.options();
        Object schema = request.schema();
        List<String> stops = ((List<?>) options.fields().getOrDefault("stop", List.of()))
                .stream().map(String.class::cast).toList();
        if (request.prompt() instanceof String text) {
            return new Prompt(
                    parts.tokenizer().encode(text, true, true),
                    schema == null ? "" : JsonSchemaGrammar.gbnf(schema),
                    ReplyDecoder.plain(parts.tokenizer(), stops));
        }
        ChatFormat chat = format();
        ToolChoice choice =
                request.requiresCall() ? new ToolChoice(ToolChoice.Mode.REQUIRED, null, true) : ToolChoice.AUTO;
        List<?> tools = request.tools();
        List<Integer> tokens = chat.prompt(request.messageObjects(), tools, choice, options.variables());
        String grammar = chat.grammar(tokens, Continuation.NONE, tools, choice, schema);
        return new Prompt(
                tokens.stream().mapToInt(Integer::intValue).toArray(),
                grammar,
                chat.decoder(tokens, Continuation.NONE, chat.signatures(tools, choice), stops, grammar));
    }

    private ChatFormat format() {
        ChatFormat known = format;
        if (known == null) {
            Gguf header = parts.file().header();
            if (ChatTemplate.sourceIn(header) == null) {
                throw new ShoalException(
                        Reason.INVALID_REQUEST,
                        name() + " has no chat template; continue a text with complete, or open an instruct model");
            }
            known = new ChatFormat(ChatTemplate.of(header), parts.tokenizer());
            format = known;
        }
        return known;
    }

    private Sampling sampling(Map<String, Object> fields) {
        var chosen = new EnumMap<Setting, Float>(Setting.class);
        SETTINGS.forEach((field, setting) -> {
            if (fields.get(field) instanceof Number value) {
                chosen.put(setting, value.floatValue());
            }
        });
        long seed = (long) fields.getOrDefault("seed", -1L);
        Sampling base = Sampling.GREEDY
                .withSeed(seed == -1 ? ThreadLocalRandom.current().nextLong() : seed)
                .withPenalties(Sampling.Penalties.ofAnswer(
                        Sampling.Penalties.NONE.repeat(),
                        ((Number) fields.getOrDefault("frequency_penalty", 0)).floatValue(),
                        ((Number) fields.getOrDefault("presence_penalty", 0)).floatValue()));
        return new SamplingValues(chosen).over(recommended).applyTo(base);
    }

    @Override
    public List<float[]> embed(List<String> texts, boolean truncates, Job job) {
        throw new ShoalException(
                Reason.INVALID_REQUEST,
                name() + " generates text and gives no vectors; open an embedding model, such as all-MiniLM-L6-v2");
    }

    @Override
    void closeModel() {
        caches.close();
        generator.close();
    }
}
