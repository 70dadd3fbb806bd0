package shoal.verticles.bus;

import java.io.ByteArrayOutputStream;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.text.reply.Continuation;
import shoal.codec.text.reply.ReplyEvent;
import shoal.codec.text.reply.ToolChoice;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.JournalFrame;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingValues;
import shoal.codec.wire.StopReason;
import shoal.codec.wire.TraceContext;
import shoal.core.lifecycle.RequestStatus;
import shoal.core.models.PromptProgress;

/** The messages within a process about the jobs of clients: generations and embeddings. */
public sealed interface JobMessage {
    /** What a generation is to go on with. */
    sealed interface Prompt {
        record Text(String text) implements Prompt {}

        /** The answer is what lies between two texts, by the model's tokens for fill-in-the-middle. */
        record Gap(String before, String after, List<Excerpt> excerpts) implements Prompt {
            /** Of another file. */
            public record Excerpt(String name, String text) {}
        }

        /** A request as the journal has it. Unless it is {@link Resumed}, the journal's tokens are told first. */
        record Journalled(JournalFrame.JournalBegun begun) implements Prompt {}

        /** Token ids, to which nothing is added. */
        record Tokens(List<Integer> ids) implements Prompt {}

        /**
         * A conversation, for the model's own template; values as a JSON reader gives them.
         *
         * @param tools null for none
         * @param variables further ones that the template may read
         * @param responseSchema the JSON schema that the sampling's grammar was made from, or null
         */
        record Chat(
                List<?> messages,
                @Nullable List<?> tools,
                Map<String, ? extends @Nullable Object> variables,
                ToolChoice toolChoice,
                @Nullable Object responseSchema)
                implements Prompt {
            public Chat with(List<?> others) {
                return new Chat(others, tools, variables, toolChoice, responseSchema);
            }

            /**
             * Where the messages begin that the client has just written: the last one, or the last two if the model continues a
             * message. System messages after them do not count.
             */
            public int newest() {
                int at = messages.size() - (Boolean.TRUE.equals(variables.get(Continuation.VARIABLE)) ? 2 : 1);
                while (at > 0
                        && messages.get(at) instanceof Map<?, ?> message
                        && ("system".equals(message.get("role")) || "developer".equals(message.get("role")))) {
                    at--;
                }
                return at;
            }
        }
    }

    /**
     * A client's leave to shorten its prompt.
     *
     * @param maxTokens the most that the prompt may have, if the context has room for them
     * @param keepsStart whether a text loses its end instead of its start
     * @param lenient whether a newest turn with more tokens is answered all the same
     */
    record Truncation(int maxTokens, boolean keepsStart, boolean lenient) {}

    /**
     * Which tokens end a generation.
     *
     * @param ignoresOwn whether the model's own end tokens are never chosen
     * @param further ids that end it too
     */
    record EndTokens(boolean ignoresOwn, Set<Integer> further) {
        public static final EndTokens OWN = new EndTokens(false, Set.of());
    }

    /** Tells a client that a part of its request did not reach the model. */
    record Warning(String code, String message, int keptMessages) {
        private static final String TRUNCATED = "truncated";

        public Warning(String code, String message) {
            this(code, message, 0);
        }

        /** @param count of a truncated conversation's newest messages that the model sees */
        public Warning keeping(int count) {
            return new Warning(code, message, count);
        }

        public static Warning ignored(String message) {
            return new Warning("ignored", message);
        }

        public static Warning unreadable(String message) {
            return new Warning("unreadable", message);
        }

        public static Warning truncated(String message) {
            return new Warning(TRUNCATED, message);
        }
    }

    /**
     * What a job's model has of its own, where its coordinator runs under another name of the same weights.
     *
     * @param preset with the catalogue's sampling
     * @param projector null if it has none
     */
    record Variant(ModelPreset preset, @Nullable FileEntry projector) {}

    /** What a coordinator is asked to compute. */
    sealed interface Job extends JobMessage {
        /** No other job at that coordinator has it. */
        String id();

        /** The same job under another id, and for a generation from where another coordinator has brought it. */
        Job as(String other, @Nullable Resumed from);

        /** Whose turn it takes, and whose caches it uses. */
        String user();

        /** The same job of this user. */
        Job by(String user);
    }

    /**
     * Starts a generation. Its events go to {@link BusAddresses#generation}, where the caller must be listening already.
     *
     * @param maxTokens the limit, which is cut to what the context has room for; 0 for no other limit
     * @param chosen the sampling settings that the model's recommendations must not replace
     * @param stop texts that end the generation, and are not part of it
     * @param truncation null if a prompt that is too long is refused
     * @param logprobs whether each token's log probability is told
     * @param scorePrompt whether the log probabilities of the prompt's tokens are told too
     * @param resumed null unless another coordinator has accepted the request before
     * @param variant null for the coordinator's own model
     */
    record StartGeneration(
            String id,
            Prompt prompt,
            int maxTokens,
            Sampling sampling,
            SamplingValues chosen,
            List<String> stop,
            EndTokens endTokens,
            @Nullable Truncation truncation,
            boolean logprobs,
            boolean scorePrompt,
            Client client,
            @Nullable Resumed resumed,
            @Nullable Variant variant)
            implements Job {
        /** The same request for another text, or within other limits. */
        public StartGeneration asking(Prompt other, int tokens, List<String> stops, @Nullable Truncation cut) {
            return new StartGeneration(
                    id,
                    other,
                    tokens,
                    sampling,
                    chosen,
                    stops,
                    endTokens,
                    cut,
                    logprobs,
                    scorePrompt,
                    client,
                    resumed,
                    variant);
        }

        @Override
        public StartGeneration as(String other, @Nullable Resumed from) {
            return with(other, client, from, variant);
        }

        public StartGeneration of(@Nullable Variant other) {
            return with(id, client, resumed, other);
        }

        @Override
        public String user() {
            return client.user();
        }

        @Override
        public StartGeneration by(String user) {
            return with(
                    id,
                    new Client(
                            client.answer(),
                            user,
                            client.form(),
                            client.streamed(),
                            client.receipt(),
                            client.unstored(),
                            client.trace()),
                    resumed,
                    variant);
        }

        private StartGeneration with(String job, Client of, @Nullable Resumed from, @Nullable Variant model) {
            return new StartGeneration(
                    job,
                    prompt,
                    maxTokens,
                    sampling,
                    chosen,
                    stop,
                    endTokens,
                    truncation,
                    logprobs,
                    scorePrompt,
                    of,
                    from,
                    model);
        }
    }

    /**
     * Says for whom an answer is.
     *
     * @param answer the id by which the client knows it
     * @param user the client's name in the fair queue
     * @param form how it is written, for another machine from which the client may fetch it; null if it will not
     * @param streamed whether the client sees tokens before the last one
     * @param receipt whether the end is to have one
     * @param unstored whether no disk may get its KV cache
     * @param trace the span of the HTTP request; null if it has none
     */
    record Client(
            String answer,
            String user,
            @Nullable String form,
            boolean streamed,
            boolean receipt,
            boolean unstored,
            @Nullable TraceContext trace) {}

    /** @param prompt as the first coordinator has tokenized it. A chat template may give another at a later hour. */
    record Resumed(List<Integer> prompt, Progress progress) {}

    /** Asks the journal for an answer that a client wants to fetch. */
    record AskJournal(String answer, String user) implements JobMessage {}

    /** @param begun null if the journal does not have it for that user */
    record InJournal(JournalFrame.@Nullable JournalBegun begun) implements JobMessage {}

    /** The answer to a {@link StartGeneration}: the generation runs, or the coordinator refuses it. */
    sealed interface Admission extends JobMessage {}

    /** The generation runs. */
    record GenerationAccepted(String model, Tokenized prompt, List<Warning> warnings) implements Admission {

        public int promptTokens() {
            return prompt.ids().size();
        }

        public boolean isTruncated() {
            return warnings.stream().anyMatch(each -> each.code().equals(Warning.TRUNCATED));
        }
    }

    /** The prompt leaves no room for an answer. */
    record PromptTooLong(int promptTokens, int contextLength) implements Admission, EmbedOutcome {}

    /** Asks for a prompt's tokens. The two flags apply to a text, as in {@code Tokenizer.encode}. */
    record Tokenize(
            Prompt prompt,
            boolean addSpecial,
            boolean parseSpecial,
            String user,
            @Nullable Variant variant) implements JobMessage {

        public Tokenize by(String other, @Nullable Variant model) {
            return new Tokenize(prompt, addSpecial, parseSpecial, other, model);
        }
    }

    /** @param vocabulary gives the bytes of a token id; control tokens give their text */
    record Tokenized(List<Integer> ids, IntFunction<byte[]> vocabulary) implements JobMessage {
        public byte[] bytes() {
            var all = new ByteArrayOutputStream();
            ids.forEach(id -> all.writeBytes(vocabulary.apply(id)));
            return all.toByteArray();
        }
    }

    /** A token, its bytes, and how likely the model held it. */
    record Logprob(int token, byte[] bytes, float logProbability) {}

    /** Which node runs which layers, and with which kernels. */
    record StageRun(NodeId node, LayerRange layers, String kernels) {}

    /**
     * @param reason why no request can go on until a node joins; empty when that is over
     * @param byWaking whether the waking of nodes tells it, and not the placement
     */
    record Waiting(String reason, boolean byWaking) implements JobMessage {}

    /** The client has all the text that it wants. The generation ends at its next token, as at a stop text. */
    record FinishGeneration(String id) implements JobMessage {}

    /** The client is gone. @param discards whether the journal forgets it too */
    record CancelGeneration(String id, boolean discards) implements JobMessage {}

    /**
     * Asks for the vectors of texts or token ids.
     *
     * @param id by which {@link CancelGeneration} withdraws it
     * @param query that a reranker pairs with each input; null for an embedding model
     * @param truncate whether an input that is too long is cut
     * @param maxTokens where an input is cut at the latest, if it is cut
     * @param dimensions how many values of a vector will be used, so that too many are refused before any work; 0 for all
     */
    record Embed(
            String id,
            @Nullable String query,
            List<Prompt> inputs,
            boolean truncate,
            int maxTokens,
            int dimensions,
            String user)
            implements Job {
        public Embed(@Nullable String query, List<Prompt> inputs, boolean truncate, int maxTokens, int dimensions) {
            this(UUID.randomUUID().toString(), query, inputs, truncate, maxTokens, dimensions, "");
        }

        @Override
        public Embed as(String other, @Nullable Resumed from) {
            return new Embed(other, query, inputs, truncate, maxTokens, dimensions, user);
        }

        @Override
        public Embed by(String other) {
            return new Embed(id, query, inputs, truncate, maxTokens, dimensions, other);
        }
    }

    /** The answer to an {@link Embed}: the vectors, or the reason why there are none. */
    sealed interface EmbedOutcome extends JobMessage {}

    /** @param vectors as pooled, one for each input; a reranker's are its logits */
    record Embedded(List<float[]> vectors, int tokens, List<Warning> warnings) implements EmbedOutcome {}

    /** What comes of a generation: tokens, and then its end or its failure. */
    sealed interface GenerationEvent extends JobMessage {
        /**
         * How far its prompt is prefilled.
         *
         * @param text as {@link PromptProgress#text}; empty if there is nothing to tell a client yet
         * @param percent -1 if it is not known
         * @param isOfPictures whether the projector is at work, which comes first
         */
        record Prefilling(String text, int percent, List<String> machines, boolean isOfPictures)
                implements GenerationEvent {
            /** The request has left the queue. */
            public static final Prefilling BEGUN = new Prefilling("", -1, List.of(), false);

            public Prefilling(PromptProgress prompt) {
                this(prompt.text(), (int) (100L * prompt.read() / prompt.tokens()), prompt.machines(), false);
            }

            public RequestStatus state() {
                return RequestStatus.counting(
                        isOfPictures ? RequestStatus.Kind.LOOKING_AT_PICTURE : RequestStatus.Kind.READING_PROMPT,
                        percent,
                        text);
            }
        }

        /** Comes once before the first token, if asked for. @param logprobs as a token's, for each prompt token but the first */
        record PromptScored(List<List<Logprob>> logprobs) implements GenerationEvent {}

        /**
         * One token.
         *
         * @param events what can be shown now
         * @param logprobs the token itself and after it the likeliest ones, if log probabilities were asked for, else none
         * @param cachedTokens as in {@link Ended}; negative from a coordinator that tells them only there
         */
        record Token(
                List<ReplyEvent> events,
                List<Logprob> logprobs,
                ChosenToken token,
                Provenance provenance,
                int cachedTokens)
                implements GenerationEvent {}

        /**
         * @param events what was held back until the end
         * @param stopText the stop text that ended it, or null
         * @param cachedTokens how many tokens of the prompt came from the prefix cache
         * @param stages that computed the last token
         * @param recoveries how often other machines took over for one that was lost
         * @param exact as {@link Provenance#exact}
         * @param receipt signed, as JSON; null unless it was asked for
         */
        record Ended(
                List<ReplyEvent> events,
                StopReason reason,
                @Nullable String stopText,
                int tokens,
                int cachedTokens,
                long firstTokenMicros,
                long totalMicros,
                List<StageRun> stages,
                int recoveries,
                boolean exact,
                @Nullable String receipt)
                implements GenerationEvent {
            /** True for an end that the model or the client chose, false for the limit. */
            public boolean stopped() {
                return reason != StopReason.LENGTH;
            }

            public Ended atLimit() {
                return new Ended(
                        events,
                        StopReason.LENGTH,
                        null,
                        tokens,
                        cachedTokens,
                        firstTokenMicros,
                        totalMicros,
                        stages,
                        recoveries,
                        exact,
                        receipt);
            }

            public Ended timedBy(ResponseTiming clock) {
                return new Ended(
                        events,
                        reason,
                        stopText,
                        tokens,
                        cachedTokens,
                        clock.firstMicros(),
                        clock.totalMicros(),
                        stages,
                        recoveries,
                        exact,
                        receipt);
            }
        }

        /** @param code {@link ErrorCode#NOT_READY} if another coordinator may go on with the job */
        record Failed(ErrorCode code, String message) implements GenerationEvent, Admission, EmbedOutcome {}
    }

    /** The coordinator cannot take a job as it is, by the client's fault. */
    record BadRequest(String message) implements JobMessage {}

    /** The job's own machine has withdrawn it, since its person's tokens for today are used up. It never travels. */
    record OverQuota(String message) implements JobMessage {}
}
