package shoal.library;

import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.library.NativeAccess;
import shoal.engine.model.CacheSetting;
import shoal.engine.model.ModelConfig;

/**
 * A language model or an embedding model, in this process or served by a swarm.
 *
 * {@snippet :
 * try (var model = Shoal.open(Path.of("model.gguf"))) { // or Shoal.connect("http://192.168.1.10:8080")
 *     System.out.println(model.chat("Why is the sky blue?"));
 * }
 * }
 *
 * <p>Any number of threads may share one instance, virtual threads too. A call that waits for the model ends when its thread is
 * interrupted. A failure of the model or the swarm is a {@link ShoalException}; a wrong argument is an {@link IllegalArgumentException}.
 */
public final class Shoal implements AutoCloseable {
    private final Jobs jobs;

    private Shoal(Backend backend) {
        jobs = new Jobs(backend);
    }

    /**
     * Opens a GGUF file in this process, with the fastest kernels that run here.
     *
     * @param file the model; of a model in parts, any one part
     * @return the model, which the caller closes
     */
    public static Shoal open(Path file) {
        return local(file).open();
    }

    /**
     * Connects to a swarm, and checks that it answers.
     *
     * @param address the address that {@code shoal up} prints, such as {@code http://192.168.1.10:8080}
     * @return the swarm's default model, which the caller closes
     */
    public static Shoal connect(String address) {
        return remote(address).connect();
    }

    /**
     * Begins to open a GGUF file with settings.
     *
     * @param file the model; of a model in parts, any one part
     * @return the settings, which end with {@link Local#open}
     */
    public static Local local(Path file) {
        return new Local(file);
    }

    /**
     * Begins to connect to a swarm with settings.
     *
     * @param address the address that {@code shoal up} prints
     * @return the settings, which end with {@link Remote#connect}
     */
    public static Remote remote(String address) {
        return new Remote(address);
    }

    /**
     * Answers one message.
     *
     * @param message what the user says
     * @return the answer, which prints as its text
     */
    public Answer chat(String message) {
        return chat(message, Options.DEFAULT);
    }

    /**
     * Answers one message.
     *
     * @param message what the user says
     * @param options sampling, limits and tools
     * @return the answer
     */
    public Answer chat(String message, Options options) {
        return stream(message, options).answer();
    }

    /**
     * Answers a conversation that the caller keeps.
     *
     * @param messages the conversation so far
     * @param options sampling, limits and tools
     * @return the answer
     */
    public Answer chat(List<Message> messages, Options options) {
        return stream(messages, options).answer();
    }

    /**
     * Answers with a Java value. The model sees the type's JSON schema, and every token is constrained to it.
     *
     * @param <T> the type of the answer
     * @param message what the user says
     * @param type a record, an enum or an array of them
     * @return the parsed answer
     */
    public <T> T chat(String message, Class<T> type) {
        return chat(message, type, Options.DEFAULT);
    }

    /**
     * Answers with a Java value, as {@link #chat(String, Class)} does.
     *
     * @param <T> the type of the answer
     * @param message what the user says
     * @param type a record, an enum or an array of them
     * @param options sampling, limits and tools
     * @return the parsed answer
     */
    public <T> T chat(String message, Class<T> type, Options options) {
        return TypedAnswer.read(chat(message, TypedAnswer.constrained(options, type)), type);
    }

    /**
     * Answers one message piece by piece.
     *
     * @param message what the user says
     * @return the stream, which the caller reads to its end or closes
     */
    public AnswerStream stream(String message) {
        return stream(message, Options.DEFAULT);
    }

    /**
     * Answers one message piece by piece.
     *
     * @param message what the user says
     * @param options sampling, limits and tools
     * @return the stream, which the caller reads to its end or closes
     */
    public AnswerStream stream(String message, Options options) {
        return stream(List.of(Message.user(message)), options);
    }

    /**
     * Answers a conversation that the caller keeps, piece by piece.
     *
     * @param messages the conversation so far
     * @param options sampling, limits and tools
     * @return the stream, which the caller reads to its end or closes
     */
    public AnswerStream stream(List<Message> messages, Options options) {
        return new AnswerStream(jobs, Request.chat(messages, options, null), _ -> {});
    }

    /**
     * Continues a text, without a chat template. Unless the options set another limit, it generates at most 128 tokens.
     *
     * @param prompt the beginning; the name of a special token in it counts as that token
     * @param options sampling and limits
     * @return what follows the prompt
     */
    public Answer complete(String prompt, Options options) {
        return streamCompletion(prompt, options).answer();
    }

    /**
     * Continues a text piece by piece, as {@link #complete} does.
     *
     * @param prompt the beginning
     * @param options sampling and limits
     * @return the stream, which the caller reads to its end or closes
     */
    public AnswerStream streamCompletion(String prompt, Options options) {
        return new AnswerStream(jobs, Request.completion(prompt, options), _ -> {});
    }

    /** {@return a conversation without a system message} */
    public Conversation conversation() {
        return conversation(List.of(), Options.DEFAULT);
    }

    /**
     * Begins a conversation.
     *
     * @param system the system message
     * @return the conversation
     */
    public Conversation conversation(String system) {
        return conversation(List.of(Message.system(system)), Options.DEFAULT);
    }

    /**
     * Begins a conversation, or resumes a saved one.
     *
     * @param messages what has been said
     * @param options those of each turn that is given none
     * @return the conversation
     */
    public Conversation conversation(List<Message> messages, Options options) {
        return new Conversation(jobs, messages, options);
    }

    /**
     * Embeds a text with an embedding model.
     *
     * @param text the text
     * @return a vector of length 1, so that the dot product of two is their cosine similarity
     */
    public float[] embed(String text) {
        return embed(List.of(text)).getFirst();
    }

    /**
     * Embeds texts in batches, which is faster than one by one and gives the same vectors.
     *
     * @param texts any number of texts
     * @return one vector of length 1 for each text
     */
    public List<float[]> embed(List<String> texts) {
        return jobs.embed(List.copyOf(texts), false);
    }

    /**
     * Embeds as much of each text as the model reads, where {@link #embed(List)} refuses a longer one.
     *
     * @param texts any number of texts
     * @return one vector of length 1 for each text
     */
    public List<float[]> embedBeginnings(List<String> texts) {
        return jobs.embed(List.copyOf(texts), true);
    }

    /**
     * Ends every running call with {@link ShoalException.Reason#CLOSED}, waits until nothing computes, and then frees the model.
     * Any thread may call it, at any time and more than once.
     */
    @Override
    public void close() {
        jobs.close();
    }

    /** The settings of a model in this process. */
    public static final class Local {
        private final Path file;
        private @Nullable String device;
        private int threads = KernelSettings.defaults().threads();
        private int contextLength = ModelConfig.MAX_CONTEXT;
        private CacheSetting cache = CacheSetting.AUTO;
        private int parallel = 4;
        private int cachedConversations = 8;

        private Local(Path file) {
            this.file = Objects.requireNonNull(file, "file");
        }

        /**
         * Chooses what computes.
         *
         * @param name {@code auto} (the default), {@code cpu}, or a device that {@code shoal doctor} lists, such as {@code cuda:0}
         * @return these settings
         */
        public Local device(String name) {
            device = name;
            return this;
        }

        /**
         * Sets how many threads compute.
         *
         * @param count by default one for each performance core
         * @return these settings
         */
        public Local threads(int count) {
            threads = Options.within("threads", count, 1, KernelSettings.MAX_THREADS);
            return this;
        }

        /**
         * Limits prompt and answer together, and so the memory of each KV cache.
         *
         * @param tokens by default as many as the model was made for, which is also the most
         * @return these settings
         */
        public Local contextLength(int tokens) {
            contextLength = Options.within("contextLength", tokens, 1, Integer.MAX_VALUE);
            return this;
        }

        /**
         * Chooses how keys and values are kept.
         *
         * @param name {@code f32}, {@code f16}, {@code q8_0} or {@code int8}. The default is {@code auto}: int8 for quantised weights
         *     on a CPU, and otherwise f16
         * @return these settings
         */
        public Local cacheType(String name) {
            cache = CacheSetting.of(name);
            return this;
        }

        /**
         * Sets how many calls take turns token by token. Further calls wait in the order of their arrival.
         *
         * @param calls by default 4; as many KV caches are kept for calls outside of a {@link Conversation}
         * @return these settings
         */
        public Local parallel(int calls) {
            parallel = Options.within("parallel", calls, 1, 1024);
            return this;
        }

        /**
         * Sets how many conversations keep their KV cache between turns. The least recently used one loses it first.
         *
         * @param count by default 8
         * @return these settings
         */
        public Local cachedConversations(int count) {
            cachedConversations = Options.within("cachedConversations", count, 0, Integer.MAX_VALUE);
            return this;
        }

        /** {@return the model, which the caller closes} */
        public Shoal open() {
            // Looking for a GPU is a native call too.
            String provider = KernelSettings.providerFor(null, device);
            var kernels = new KernelSettings(
                    provider == null && (cache.needsProcessor() || !NativeAccess.isAllowed())
                            ? KernelSettings.CPU
                            : provider,
                    threads);
            return new Shoal(LocalBackend.open(file, kernels, cache, contextLength, parallel, cachedConversations));
        }
    }

    /** The settings of a connection to a swarm. */
    public static final class Remote {
        private final URI address;
        private @Nullable String model;
        private @Nullable String apiKey;
        private Duration timeout = Duration.ofMinutes(2);

        private Remote(String address) {
            this.address = CoordinatorApi.address(address);
        }

        /**
         * Chooses one of the swarm's models.
         *
         * @param name its name in {@code /v1/models}; by default the coordinator's own model
         * @return these settings
         */
        public Remote model(String name) {
            model = name;
            return this;
        }

        /**
         * Sets the key of a coordinator that has {@code api.keyFile}.
         *
         * @param key the content of that file; space around it is ignored
         * @return these settings
         */
        public Remote apiKey(String key) {
            if (!key.strip().matches("[ -~]+")) {
                throw new IllegalArgumentException("the API key must be one line of printable ASCII characters");
            }
            apiKey = key.strip();
            return this;
        }

        /**
         * Limits how long the swarm may send nothing. A swarm that prefills a long prompt sends a sign of life every 10 seconds.
         *
         * @param silence by default two minutes
         * @return these settings
         */
        public Remote timeout(Duration silence) {
            if (!silence.isPositive()) {
                throw new IllegalArgumentException("the timeout is " + silence + ", it must be positive");
            }
            timeout = silence;
            return this;
        }

        /** {@return the model, which the caller closes} */
        public Shoal connect() {
            var backend = new RemoteBackend(new CoordinatorApi(address, apiKey), model, timeout);
            var shoal = new Shoal(backend);
            try {
                shoal.jobs.await(backend::greet);
                return shoal;
            } catch (RuntimeException failure) {
                shoal.close();
                throw failure;
            }
        }
    }
}
