package shoal.verticles.bus;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.model.text.reply.Continuation;
import shoal.bridge.model.text.reply.ReplyEvent;
import shoal.bridge.model.text.reply.ToolChoice;
import shoal.codec.audit.AuditMessage;
import shoal.codec.audit.Verdict;
import shoal.codec.base.ByteRange;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.expert.ExpertShare;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.codec.models.ModelFacts;
import shoal.codec.models.PromptProgress;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Overlays;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingValues;
import shoal.codec.wire.SignedRecord;
import shoal.codec.wire.TraceContext;
import shoal.codec.wire.Urgency;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.peer.TorrentPeerSink;

/** What verticles of one process say to each other; passed as they are, without a copy. */
public sealed interface Local {
    /** From where bytes of a file came. */
    enum Source {
        /** A machine whose job is to hand out files. */
        RENDEZVOUS,
        /** Another node. */
        PEERS,
        HTTP,
        /** They were here already. */
        LOCAL,
        /** A torrent client. */
        TORRENT,
        /** A peer by WebRTC, which is a tab as a rule. */
        BROWSER;

        /** By the names in JSON. Torrent clients and tabs appear only where they gave something. */
        public static Map<String, Long> named(Map<Source, Long> bySource) {
            var bytes = new LinkedHashMap<String, Long>();
            for (Source source : values()) {
                long count = bySource.getOrDefault(source, 0L);
                if (count > 0 || source.compareTo(LOCAL) <= 0) {
                    bytes.put(source.name().toLowerCase(Locale.ROOT), count);
                }
            }
            return bytes;
        }
    }

    /**
     * Get a file into the store and verify it.
     *
     * @param hash its info-hash or its pieces root
     * @param name the name to store it under
     * @param hints peers that may have it, beside those that the DHT lists
     * @param part how much of it is needed
     * @param size in bytes, which a pieces root does not prove; 0 if that is not known
     * @param folder where it will be moved to: if it lies there under its name, it need not travel; null if it stays in the store
     * @param strangers a link's peers, which need not belong to the cluster
     */
    record FetchFile(
            Hash256 hash,
            String name,
            List<Contact> hints,
            Part part,
            long size,
            @Nullable Path folder,
            List<Endpoint> strangers,
            Urgency urgency,
            boolean mayRelay)
            implements Local {
        /** With the urgency that such a part usually has. */
        public FetchFile(
                Hash256 hash,
                String name,
                List<Contact> hints,
                Part part,
                long size,
                @Nullable Path folder,
                List<Endpoint> strangers) {
            this(hash, name, hints, part, size, folder, strangers, part.usualUrgency(), true);
        }

        public FetchFile(Hash256 hash, String name, List<Contact> hints, Part part, long size, @Nullable Path folder) {
            this(hash, name, hints, part, size, folder, List.of());
        }

        public FetchFile(Hash256 hash, String name, List<Contact> hints, Part part) {
            this(hash, name, hints, part, 0, null);
        }

        /** All of it. */
        public FetchFile(Hash256 hash, String name, List<Contact> hints) {
            this(hash, name, hints, new Part.Whole());
        }

        /** A file without a given name takes the one that it has at its source. */
        public static FetchFile unnamed(Hash256 hash, Part part, Path folder) {
            return new FetchFile(hash, hash.toShortHex(), List.of(), part, 0, folder);
        }

        /**
         * A whole copy that a machine keeps for the others.
         *
         * @param isAsked whether a user has asked for it. No other is worth what a relay's owner pays for it
         */
        public static FetchFile copy(Frame.FileEntry file, boolean isAsked) {
            return new FetchFile(
                    file.piecesRoot(),
                    file.name(),
                    List.of(),
                    new Part.Whole(),
                    file.size(),
                    null,
                    List.of(),
                    Urgency.COPY,
                    isAsked);
        }

        public FetchFile as(Urgency other) {
            return new FetchFile(hash, name, hints, part, size, folder, strangers, other, mayRelay);
        }

        /** Whether so many bytes are not too many or too few. */
        public boolean mayHave(long bytes) {
            return size == 0 || size == bytes;
        }

        public boolean isUnnamed() {
            return name.equals(hash.toShortHex());
        }
    }

    /** How much of a file is needed. */
    sealed interface Part {
        private Urgency usualUrgency() {
            return switch (this) {
                case Whole _, Metadata _, Header _, Layers _, Trunk _ -> Urgency.NOW;
                case Rest _, Experts _ -> Urgency.SOON;
                case Ranges _ -> Urgency.SPEEDUP;
            };
        }

        record Whole() implements Part {}

        /** All of it, after any other part of the file that is as urgent. */
        record Rest() implements Part {}

        /** No piece: the fetch ends when the file is begun in the store. */
        record Metadata() implements Part {}

        /** What comes before the tensors of a model. */
        record Header() implements Part {}

        /** The header and the tensors of some layers of a model; of a shard, all of it. */
        record Layers(LayerRange layers) implements Part {}

        /** The header and some layers of a mixture without their routed experts. */
        record Trunk(LayerRange layers) implements Part {}

        /** Just these bytes, such as a helper's rows. */
        record Ranges(List<ByteRange> ranges) implements Part {}

        /** The trunk and a share of its experts. */
        record Experts(LayerRange layers, ExpertShare share) implements Part {}
    }

    /**
     * What was asked for is verified and in the store.
     *
     * @param path of the file; of a part, the sparse file
     * @param size of the part in whole pieces
     */
    record FileFetched(Hash256 piecesRoot, Path path, long size, Map<Source, Long> bytesBySource) implements Local {}

    /**
     * How far a fetch is.
     *
     * @param size of what was asked for, and verifiedBytes of that
     * @param bytesPerSecond lately; 0 while that is not known
     */
    record FetchProgress(
            Hash256 piecesRoot,
            String name,
            long verifiedBytes,
            long size,
            double bytesPerSecond,
            Map<Source, Long> bytesBySource)
            implements Local {}

    /**
     * A fetch knows what it is about, and the file is begun in the store.
     *
     * @param wanted the hash that was asked for
     */
    record FetchBegun(Hash256 wanted, Hash256 piecesRoot) implements Local {}

    /**
     * Pieces of a stored file do not have their hashes, and the store has given them up.
     *
     * @param usedAs the pieces root under which it is loaded: its own, or that of its split set
     * @param wasInUse whether this process may have computed with them
     */
    record FileDamaged(Metainfo file, Path path, Hash256 usedAs, boolean wasInUse) implements Local {}

    /** A fetch is ready for pieces from torrent clients and tabs. @param file as the store has it */
    record FetchOpened(Metainfo file, TorrentPeerSink sources) implements Local {}

    /** @param confirmed what a provisional file has become; else null */
    record FetchClosed(
            Hash256 piecesRoot,
            TorrentPeerSink sources,
            @Nullable Metainfo confirmed) implements Local {}

    /** A torrent has told what a hash stands for, so a fetch that waits for the metadata can go on. */
    record FileDescribed(Hash256 hash, Metainfo file) implements Local {}

    /**
     * Find the model in a torrent, and be its peer from now on.
     *
     * @param folder where the user wants the files, which may lie there already; a projector and a safetensors checkpoint are taken too then. Null if the model stays in the store.
     */
    record OpenTorrent(TorrentLink link, @Nullable Path folder) implements Local {
        public OpenTorrent(TorrentLink link) {
            this(link, null);
        }
    }

    /** A computation waits for these pieces: they are to be fetched before others, in their order. */
    record FetchFirst(Hash256 piecesRoot, int firstPiece, int pieceCount) implements Local {}

    /** These pieces of a file are now in the store. */
    record PiecesVerified(Hash256 piecesRoot, int firstPiece, int pieceCount) implements Local {}

    /** A whole file is in the store. */
    record FileStored(Hash256 piecesRoot, Hash256 infoHash, String name, long size) implements Local {}

    /**
     * May these bytes be sent, by another way than that of pieces? The answer comes when it is their turn under the limits.
     *
     * @param to for whom, by any name; each has the same share
     * @param bytes at most 1 GiB
     */
    record AskUpload(String to, long bytes) implements Local {}

    /** They may; once they are sent, or can't be, an {@link UploadSent} with this ticket must follow. */
    record UploadTurn(long ticket) implements Local {}

    record UploadSent(long ticket) implements Local {}

    /** Nothing is sent to this node any more. */
    record UploadLeft(String to) implements Local {}

    /** Asks the DHT for a key's providers. */
    record FindProviders(Hash256 key) implements Local {}

    record ProvidersFound(List<SignedRecord> records) implements Local {}

    /** Tell the DHT that this node provides a key no longer. */
    record Withdraw(Hash256 key) implements Local {}

    /** Tell the DHT that this node provides a key, and go on telling it. */
    record Announce(Hash256 key, byte[] payload) implements Local {}

    /**
     * Open the layers that lie in a shard file, so that sessions can run on them.
     *
     * @param shardId null for layers that are no numbered shard
     * @param here the verified bytes of a sparse file; null for a whole one
     * @param coming what to wait with for bytes that are not here yet; null if nothing comes any more
     */
    record OpenStage(
            Path file,
            Hash256 piecesRoot,
            Hash256 infoHash,
            LayerRange layers,
            @Nullable Integer shardId,
            @Nullable List<ByteRange> here,
            @Nullable Coming coming,
            Overlays overlays,
            List<Path> overlayFiles,
            boolean int8Cache)
            implements Local {
        public OpenStage {
            if (overlayFiles.size() != overlays.all().size()) {
                throw new IllegalArgumentException("the load has ended, and its overlays are not at hand");
            }
        }

        /** Without overlays. */
        public OpenStage(
                Path file,
                Hash256 piecesRoot,
                Hash256 infoHash,
                LayerRange layers,
                @Nullable Integer shardId,
                @Nullable List<ByteRange> here,
                @Nullable Coming coming) {
            this(file, piecesRoot, infoHash, layers, shardId, here, coming, Overlays.NONE, List.of(), false);
        }

        /** @param files where these overlays lie */
        public OpenStage with(Overlays others, List<Path> files) {
            return new OpenStage(file, piecesRoot, infoHash, layers, shardId, here, coming, others, files, int8Cache);
        }

        /** As {@link WithCache#int8}. */
        public OpenStage withInt8Cache(boolean int8) {
            return new OpenStage(
                    file, piecesRoot, infoHash, layers, shardId, here, coming, overlays, overlayFiles, int8);
        }

        /** Tasks name the stage by this, or by {@link #stageInfoHash}. */
        public Hash256 stageRoot() {
            return overlays.identity(piecesRoot);
        }

        public Hash256 stageInfoHash() {
            return overlays.isEmpty() ? infoHash : stageRoot();
        }

        /** The pieces roots of the files that it reads, that of the weights first. */
        public List<Hash256> roots() {
            return Stream.concat(Stream.of(piecesRoot), overlays.all().stream().map(Frame.FileEntry::piecesRoot))
                    .toList();
        }

        /** Of a file that lies there. */
        public OpenStage(
                Path file,
                Hash256 piecesRoot,
                Hash256 infoHash,
                LayerRange layers,
                @Nullable Integer shardId,
                @Nullable List<ByteRange> here) {
            this(file, piecesRoot, infoHash, layers, shardId, here, null);
        }
    }

    /** Bytes of a file that is being fetched. Called from any thread but an event loop. */
    interface Coming {
        boolean holds(long offset, long size);

        /** Waits until these bytes are here and verified. @throws IOException in one line if they won't come */
        void await(long offset, long size) throws IOException, InterruptedException;

        /** So many layers, from the first on, have been taken over: the stage waits for the next. */
        void layersReady(int count);
    }

    /**
     * What has happened to the experts of a stage.
     *
     * @param map for each layer one letter an expert, as {@code PagingMap} writes them
     * @param counts of events since the stage opened, by their names in JSON
     * @param byHolder how many experts each peer has sent or computed
     */
    record ExpertsPaged(LayerRange layers, List<String> map, Map<String, Long> counts, Map<NodeId, Long> byHolder)
            implements Local {}

    /** The stage runs. */
    record StageOpened(LayerRange layers, long memoryBytes, String kernels) implements Local {}

    /** @param damage if its weights are damaged, what the answers that ran on it are told */
    record CloseStage(
            LayerRange layers, Hash256 piecesRoot, @Nullable String damage) implements Local {}

    record AskLoaded() implements Local {}

    /** A place in a pipeline, and the peer that claims to be its coordinator. */
    record StageOfPipeline(long pipeline, int stage, NodeId coordinator) implements Local {}

    /** The shards whose stages are open. */
    record Loaded(List<LoadedShard> shards) implements Local {}

    /**
     * @param piecesRoot as {@link OpenStage#stageRoot}
     * @param files as {@link OpenStage#roots}
     */
    record LoadedShard(
            @Nullable Integer shardId,
            LayerRange layers,
            Hash256 piecesRoot,
            Hash256 infoHash,
            Path path,
            long memoryBytes,
            String kernels,
            List<Hash256> files)
            implements Local {}

    /** This process has reached a milestone. @param text what happened, for a person to read */
    record Reached(StartupMilestone milestone, String text) implements Local {}

    /** A token has passed through every stage. */
    record SwarmReady(String model, List<StageOf> stages, List<StageOf> spares) implements Local {}

    /** Which node runs which layers. */
    record StageOf(NodeId node, LayerRange layers) {}

    record Busy() implements Local {}

    /** This process is to end: hand over what others gave it to do. */
    record Leave() implements Local {}

    /** What this process computes on is gone, and does not come back before it is started again. */
    record DeviceLost(String message) implements Local {}

    /** A process of the cluster is gone. */
    record MemberLost(NodeId node) implements Local {}

    /** These machines are no longer in the roster, and cannot come back without a new invitation. */
    record MembersRemoved(List<NodeId> machines) implements Local {}

    /** What a generation is to go on with. */
    sealed interface Prompt {
        record Text(String text) implements Prompt {}

        /** The answer is what lies between two texts, by the model's tokens for fill-in-the-middle. */
        record Gap(String before, String after, List<Excerpt> excerpts) implements Prompt {
            /** Of another file. */
            public record Excerpt(String name, String text) {}
        }

        /** A request as the journal has it. Unless it is {@link Resumed}, the journal's tokens are told first. */
        record Journalled(Frame.JournalBegun begun) implements Prompt {}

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

    /** What a coordinator is asked to compute. */
    sealed interface Job extends Local {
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
     * Starts a generation. Its news go to {@link BusAddresses#generation}, where the caller must be listening already.
     *
     * @param maxTokens the limit, which is cut to what the context has room for; 0 for no other limit
     * @param chosen the sampling settings that the model's recommendations must not replace
     * @param stop texts that end the generation, and are not part of it
     * @param truncation null if a prompt that is too long is refused
     * @param logprobs whether each token's log probability is told
     * @param scorePrompt whether the log probabilities of the prompt's tokens are told too
     * @param resumed null unless another coordinator has accepted the request before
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
            @Nullable Resumed resumed)
            implements Job {
        /** The same request for another text, or within other limits. */
        public StartGeneration asking(Prompt other, int tokens, List<String> stops, @Nullable Truncation cut) {
            return new StartGeneration(
                    id, other, tokens, sampling, chosen, stops, endTokens, cut, logprobs, scorePrompt, client, resumed);
        }

        @Override
        public StartGeneration as(String other, @Nullable Resumed from) {
            return with(other, client, from);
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
                            client.answer(), user, client.form(), client.streamed(), client.receipt(), client.trace()),
                    resumed);
        }

        private StartGeneration with(String job, Client of, @Nullable Resumed from) {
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
                    from);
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
     * @param trace the span of the HTTP request; null if it has none
     */
    record Client(
            String answer,
            String user,
            @Nullable String form,
            boolean streamed,
            boolean receipt,
            @Nullable TraceContext trace) {}

    /** @param prompt as the first coordinator has tokenized it. A chat template may give another at a later hour. */
    record Resumed(List<Integer> prompt, Progress progress) {}

    /** Asks the journal for an answer that a client wants to fetch. */
    record AskJournal(String answer, String user) implements Local {}

    /** @param begun null if the journal does not have it for that user */
    record InJournal(Frame.@Nullable JournalBegun begun) implements Local {}

    /** The answer to a {@link StartGeneration}: the generation runs, or the coordinator refuses it. */
    sealed interface Admission extends Local {}

    /** The generation runs. */
    record GenerationAccepted(String model, Tokenized prompt, List<Warning> warnings) implements Admission {
        public GenerationAccepted(String model, Tokenized prompt) {
            this(model, prompt, List.of());
        }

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
    record Tokenize(Prompt prompt, boolean addSpecial, boolean parseSpecial, String user) implements Local {
        public Tokenize(Prompt prompt, boolean addSpecial, boolean parseSpecial) {
            this(prompt, addSpecial, parseSpecial, "");
        }

        public Tokenize by(String other) {
            return new Tokenize(prompt, addSpecial, parseSpecial, other);
        }
    }

    /** @param vocabulary gives the bytes of a token id; control tokens give their text */
    record Tokenized(List<Integer> ids, IntFunction<byte[]> vocabulary) implements Local {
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
    record Waiting(String reason, boolean byWaking) implements Local {}

    /**
     * A request has come while the swarm is not ready.
     *
     * @param waits is told why it waits, on any thread
     */
    record NeedNodes(Consumer<String> waits) implements Local {}

    /** The client has all the text that it wants. The generation ends at its next token, as at a stop text. */
    record FinishGeneration(String id) implements Local {}

    /** The client is gone. @param discards whether the journal forgets it too */
    record CancelGeneration(String id, boolean discards) implements Local {}

    /**
     * Asks for the vectors of texts or token ids.
     *
     * @param id by which {@link CancelGeneration} withdraws it
     * @param query that a reranker pairs with each input; null for an embedding model
     * @param truncate whether an input that is too long is cut; null to do as the model's publisher does
     * @param maxTokens where an input is cut at the latest, if it is cut
     * @param dimensions how many values of a vector will be used, so that too many are refused before any work; 0 for all
     */
    record Embed(
            String id,
            @Nullable String query,
            List<Prompt> inputs,
            @Nullable Boolean truncate,
            int maxTokens,
            int dimensions,
            String user)
            implements Job {
        public Embed(
                @Nullable String query,
                List<Prompt> inputs,
                @Nullable Boolean truncate,
                int maxTokens,
                int dimensions) {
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
    sealed interface EmbedOutcome extends Local {}

    /** @param vectors as pooled, one for each input; a reranker's are its logits */
    record Embedded(List<float[]> vectors, int tokens) implements EmbedOutcome {}

    /** What comes of a generation: pieces, then one of the others. */
    sealed interface GenerationNews extends Local {
        /**
         * How far its prompt is prefilled.
         *
         * @param text as {@link PromptProgress#text}; empty if there is nothing to tell a client yet
         * @param percent -1 if it is not known
         */
        record Prefilling(String text, int percent, List<String> machines) implements GenerationNews {
            /** The request has left the queue. */
            public static final Prefilling BEGUN = new Prefilling("", -1, List.of());

            public Prefilling(PromptProgress prompt) {
                this(prompt.text(), (int) (100L * prompt.read() / prompt.tokens()), prompt.machines());
            }
        }

        /** Comes once before the first piece, if asked for. @param logprobs as a piece's, for each prompt token but the first */
        record PromptScored(List<List<Logprob>> logprobs) implements GenerationNews {}

        /**
         * One token.
         *
         * @param events what can be shown now
         * @param logprobs the token itself and after it the likeliest ones, if log probabilities were asked for, else none
         * @param cachedTokens as in {@link Ended}; negative from a coordinator that tells them only there
         */
        record Piece(
                List<ReplyEvent> events,
                List<Logprob> logprobs,
                ChosenToken token,
                Provenance provenance,
                int cachedTokens)
                implements GenerationNews {}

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
                Frame.StopReason reason,
                @Nullable String stopText,
                int tokens,
                int cachedTokens,
                long firstTokenMicros,
                long totalMicros,
                List<StageRun> stages,
                int recoveries,
                boolean exact,
                @Nullable String receipt)
                implements GenerationNews {
            /** True for an end that the model or the client chose, false for the limit. */
            public boolean stopped() {
                return reason != Frame.StopReason.LENGTH;
            }

            public Ended atLimit() {
                return new Ended(
                        events,
                        Frame.StopReason.LENGTH,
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
        record Broken(ErrorCode code, String message) implements GenerationNews, Admission, EmbedOutcome {}
    }

    /** The coordinator cannot take a job as it is, by the client's fault. */
    record BadRequest(String message) implements Local {}

    /**
     * How the swarm is.
     *
     * @param machines whether all machines are asked, which takes up to two seconds; else none are listed
     */
    record AskSwarm(boolean machines) implements Local {}

    /**
     * @param model null while it is not known
     * @param accepting whether requests are taken: it is ready, or others are about to take over for a machine that was lost
     * @param trouble why it is not ready, else empty
     * @param nodes the machines that answered just now
     * @param waitsForNodes whether it cannot become ready until another machine joins
     * @param leads whether this process coordinates the model
     */
    record SwarmState(
            @Nullable String model,
            @Nullable ModelFacts facts,
            boolean ready,
            boolean accepting,
            String trouble,
            int generations,
            List<NodeState> nodes,
            boolean waitsForNodes,
            AuditState audits,
            List<GroupState> groups,
            boolean leads,
            List<PromptProgress> prompts)
            implements Local {
        public SwarmState(
                @Nullable String model,
                @Nullable ModelFacts facts,
                boolean ready,
                boolean accepting,
                String trouble,
                int generations,
                List<NodeState> nodes) {
            this(
                    model,
                    facts,
                    ready,
                    accepting,
                    trouble,
                    generations,
                    nodes,
                    false,
                    AuditState.NONE,
                    List.of(),
                    accepting,
                    List.of());
        }
    }

    /**
     * One machine of the swarm.
     *
     * @param layers that are loaded
     * @param epoch of the pipeline that it computes for, null if it computes for none
     * @param state ready, serving, helping, standby or idle
     * @param name in the swarm's roster; empty without one
     * @param stages the layers that it computes now
     */
    record NodeState(
            NodeId node,
            long pid,
            String role,
            List<LayerRange> layers,
            @Nullable Epoch epoch,
            String state,
            String kernels,
            String host,
            int cores,
            String name,
            List<LayerRange> stages,
            List<Result.Link> links,
            Means means) {}

    /**
     * @param memoryBytes that a machine offers
     * @param usedBytes of these, for the layers of all models
     * @param tokensPerSecond if it computed all of this model; 0 while it is not measured
     */
    record Means(long memoryBytes, long usedBytes, double tokensPerSecond, boolean onBattery, boolean inUse) {}

    /**
     * Nodes that compute one stage together, as they reported a few seconds ago at most.
     *
     * @param members the leader first
     * @param tokenNanos the median of recent tokens; this and the next are 0 before the first
     * @param exchangeNanos the median of their exchanges, with the wait for slower members
     * @param gain the group's speed over the leader's own; 0 while it is not known
     */
    record GroupState(
            LayerRange layers,
            List<GroupMember> members,
            long tokenNanos,
            long exchangeNanos,
            int exchanges,
            double gain) {
        public NodeId leader() {
            return members.getFirst().node();
        }
    }

    /**
     * @param share of a token at present, 0 to 1
     * @param tokens that it had a share of, as the leader counts
     * @param ownTokens the same by its own count
     * @param trouble why it is not linked, else empty
     */
    record GroupMember(NodeId node, Part part, double share, long tokens, long ownTokens, String trouble) {
        public enum Part {
            LEADING,
            HELPING,
            /** It is linked, but the leader gives it no rows at present. */
            WAITING,
            FETCHING,
            UNLINKED;

            public String text() {
                return name().toLowerCase(Locale.ROOT);
            }
        }
    }

    /** A coordinator's question for a stage's transcripts. */
    record AskTranscripts(NodeId from, AuditMessage question) implements Local {}

    /** All verdicts of another coordinator that stand. */
    record VerdictsHeard(NodeId judge, List<Verdict> verdicts) implements Local {}

    /**
     * What audits have done since the coordinator started.
     *
     * @param percent as {@code audit.percent}
     * @param checkpoints that have passed
     * @param confirmed claims of stages that an audit has confirmed
     * @param positions that were recomputed, each stage counted
     * @param redos how often an answer was redone
     * @param dissolved how many groups gave a false result
     * @param excluded the nodes that compute in no group because of that, or because they lied
     */
    record AuditState(
            int percent,
            long checkpoints,
            long confirmed,
            long positions,
            long redos,
            List<Verdict> liars,
            long dissolved,
            List<NodeId> excluded) {
        public static final AuditState NONE = new AuditState(0, 0, 0, 0, 0, List.of(), 0, List.of());
    }

    /** What have stages and the ways between them done so far? */
    record AskWork() implements Local {}

    /**
     * What a coordinator knows without asking another machine.
     *
     * @param models one for each model that is served
     * @param nodes how many are in each state, by the names of {@link NodeState#state}
     */
    record Work(
            List<ModelWork> models, AuditState audits, Duty duty, Map<String, Integer> nodes, List<GroupState> groups)
            implements Local {
        /** The work of a process without a coordinator. */
        public static final Work NONE = new Work(List.of(), AuditState.NONE, Duty.NOT_READY, Map.of(), List.of());

        /** With the models and groups of a further coordinator of the machine. */
        public Work and(Work other) {
            return new Work(
                    Stream.concat(models.stream(), other.models.stream()).toList(),
                    audits,
                    duty,
                    nodes,
                    Stream.concat(groups.stream(), other.groups.stream()).toList());
        }
    }

    /** Says what a coordinator does with a request for its model. */
    enum Duty {
        SERVING,
        /** It follows the coordinator that works, and forwards requests there. */
        STANDBY,
        NOT_READY
    }

    /**
     * How full one model's scheduler is.
     *
     * @param queued generations that wait to be admitted
     * @param pagesUsed of the KV cache, those of finished generations in the prefix cache included
     * @param pages that the smallest stage has
     * @param cachedTokens of prompts, which the prefix cache has spared so far
     * @param failovers how often a pipeline in use has lost a stage
     */
    record ModelLoad(int queued, int pagesUsed, int pages, long cachedTokens, long failovers) {}

    /**
     * What one model's stages were measured to take.
     *
     * @param hops how many tokens tell what lies between the stages
     * @param hopSumMicros the sum over these tokens
     * @param hopMedianMicros what each way from machine to machine adds to a token; 0 before the first
     * @param hopSlowMicros the same of the slowest in a hundred
     * @param replayedPositions that were sent once more to stages that took over
     * @param copiedPositions of which these had copies instead
     */
    record ModelWork(
            String model,
            long hops,
            long hopSumMicros,
            long hopMedianMicros,
            long hopSlowMicros,
            long replayedPositions,
            long copiedPositions,
            long draftedTokens,
            long acceptedTokens,
            ModelLoad load,
            List<StageWork> stages,
            List<List<StageWork>> replicas) {}

    /** By its own word, since its pipeline has so many stages. */
    record StageWork(
            NodeId node,
            LayerRange layers,
            long busyMicros,
            long tokens,
            long batches,
            @Nullable ExpertCounts experts) {
        /** Of a stage that pages no experts. */
        public StageWork(NodeId node, LayerRange layers, long busyMicros, long tokens, long batches) {
            this(node, layers, busyMicros, tokens, batches, null);
        }
    }

    /** A prompt, perhaps typed only in part, whose experts are to be prefetched. */
    record AnnouncePrompt(String text) implements Local {}

    /** @param trainClusters null to look only; 0 to train as many clusters as the requests allow */
    record AskExpertPredictor(@Nullable Integer trainClusters) implements Local {}

    /** With keys as in JSON. */
    record ExpertPredictorReport(Map<String, Object> report) implements Local {}

    /** How would layers be placed now, and what is each node worth? @param sequences as the profile's, null for that */
    record AskPlan(@Nullable Integer sequences) implements Local {}

    /** The plan, as {@code shoal.codec.pipeline.PlanReport} tells it. */
    record PlanReply(Map<String, Object> report) implements Local {}

    /** Generate some tokens, and have every stage say what went in and out. */
    record AskProof(String prompt, int tokens, String user) implements Local {}

    /**
     * What the swarm consists of, and what its stages noted of one generation.
     *
     * @param modelRoot pieces root of the whole model
     * @param unsplit whether all shards are cut from the one file of the whole model
     * @param bootstrap addresses of members of the DHT
     * @param files what the model consists of
     * @param stages in order; receipts of one that did not tell are missing
     * @param tokens that were generated
     * @param trouble why there is no generation, else empty
     */
    record Proof(
            String model,
            Hash256 modelRoot,
            boolean unsplit,
            String cluster,
            List<String> bootstrap,
            List<ProvenFile> files,
            List<ProvenStage> stages,
            List<ProvenHelp> helpers,
            List<Integer> promptTokens,
            List<Integer> tokens,
            String trouble)
            implements Local {}

    /** A file of the model, and the nodes that should have its layers loaded. */
    record ProvenFile(
            String name, LayerRange layers, Hash256 piecesRoot, Hash256 infoHash, long size, List<NodeId> nodes) {}

    /**
     * What a helper and its leader counted during the generation. They are asked at slightly different times while other work may go on, so
     * each count is a range.
     *
     * @param member as it was afterwards
     */
    record ProvenHelp(LayerRange layers, NodeId leader, GroupMember member, Rise byLeader, Rise byHelper) {
        public record Rise(long least, long most) {}
    }

    /**
     * How people reach this machine's page.
     *
     * @param plain its origin in the local network, or on loopback
     * @param whyLocal why that is on loopback, in sentences with the remedy; null if it is not
     * @param lasting the plain origin under the swarm's name, which outlives each machine and its address; null if none answers for it
     * @param secure the origin with HTTPS
     * @param fingerprint of the authority that a device must install for it; null if none is needed
     * @param trouble what does not work as it should, in sentences with the remedy
     */
    record Entrance(
            String plain,
            @Nullable String whyLocal,
            @Nullable String lasting,
            @Nullable String secure,
            @Nullable String fingerprint,
            @Nullable String trouble) {}

    record EntranceOrder(NodeId from, MemberOrder.Entrance order) {}

    record RedeemLink(String ticket, String device) {}

    /** @param name of the person whose key it is */
    record DeviceKey(String key, String name) {}

    /** One stage and its note. */
    record ProvenStage(
            NodeId node,
            LayerRange layers,
            boolean loaded,
            long tokensIn,
            @Nullable Hash256 hashIn,
            long tokensOut,
            @Nullable Hash256 hashOut,
            String trouble) {}

    /** @param int8 whether its stages are to compute with an int8 KV cache, whichever the swarm uses */
    record AskWholeModel(Hash256 model, boolean int8) implements Local {}

    /** @param int8 whether the command's sender asks for an int8 KV cache, which counts where compute.cache is auto */
    record WithCache<C extends Command>(C command, boolean int8) implements Local {}
}
