package shoal.verticles.coordinator.model;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.command.CommandException;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerLoop;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.gguf.SplitPlan;
import shoal.codec.gguf.SplitPlanner;
import shoal.codec.gguf.SplitSet;
import shoal.codec.gguf.VocabularyFile;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.ModelManifest;
import shoal.codec.text.ChatTemplate;
import shoal.codec.text.FillInTheMiddle;
import shoal.codec.text.PictureMarks;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.Tokenizers;
import shoal.codec.text.grammar.Grammar;
import shoal.codec.text.jinja.TemplateException;
import shoal.codec.text.reply.ChatFormat;
import shoal.codec.text.reply.ReplyDecoder;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.JournalFrame;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Overlays;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingValues;
import shoal.core.expert.ExpertSlots;
import shoal.core.models.ModelFacts;
import shoal.engine.arch.Architectures;
import shoal.engine.generate.RecommendedSampling;
import shoal.engine.model.Corrections;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelFile;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.OverlaidModel;
import shoal.engine.model.Presence;
import shoal.engine.model.StageArithmetic;
import shoal.engine.sampling.Sampler;
import shoal.engine.vision.PictureInput;
import shoal.verticles.bus.JobMessage;

/**
 * The model that a coordinator serves, as its vocabulary file tells, or the header of one that is not split.
 *
 * @param experts empty for a dense model, and for a split one, whose tensors a coordinator does not know
 * @param chat null if the model has no chat template that can be read
 * @param gaps null if the model cannot fill in the middle
 * @param embedder null if the model generates text
 * @param kind of its weights, as {@link LayerWeights#kind}
 * @param metadataBytes what each shard has beside its tensors
 * @param whole where the shards are cut from; null if they are files
 */
public record ServedModel(
        ModelManifest manifest,
        ModelConfig config,
        ModelLayout layout,
        ExpertRegistry experts,
        Tokenizer tokenizer,
        @Nullable ChatFormat chat,
        @Nullable FillInTheMiddle gaps,
        @Nullable EmbeddingPreprocessor embedder,
        SamplingValues recommended,
        PictureInput images,
        String kind,
        long metadataBytes,
        @Nullable Whole whole) {
    /** The one file of an unsplit model; its name, with its ending, stands for the model's. Its header includes its overlays'. */
    record Whole(Gguf header, String name, Hash256 piecesRoot, InfoHash infoHash, long size, Overlays overlays) {
        Hash256 identity() {
            return overlays.identity(piecesRoot);
        }

        long sizeWithOverlays() {
            return size + overlays.all().stream().mapToLong(FileEntry::size).sum();
        }

        ModelManifest manifest(SplitPlan plan) {
            return plan.manifest(plan.shards().stream()
                    .map(part -> new SplitPlan.ShardFile(
                            name + "." + part.layers(), identity(), infoHash, plan.tensorBytes(part)))
                    .toList());
        }
    }

    /** @throws CommandException if it is no vocabulary file */
    static ServedModel read(Path file, ModelPreset preset) throws IOException {
        try (ModelFile vocabulary = ModelFile.open(file)) {
            Tokenizer tokenizer = Tokenizers.of(vocabulary.header());
            return new ServedModel(
                    VocabularyFile.manifest(vocabulary.header()),
                    Architectures.config(vocabulary.header()),
                    Architectures.layout(vocabulary.header()),
                    ExpertRegistry.of(vocabulary.header()),
                    tokenizer,
                    chat(vocabulary.header(), tokenizer, preset),
                    FillInTheMiddle.of(vocabulary.header(), tokenizer),
                    EmbeddingPreprocessor.of(vocabulary.header(), tokenizer),
                    preset.sampling().over(RecommendedSampling.of(vocabulary.header())),
                    PictureInput.of(vocabulary.header()),
                    LayerWeights.kind(vocabulary.header()),
                    vocabulary.sizeBytes(),
                    null);
        } catch (MalformedException malformed) {
            throw new CommandException(String.valueOf(malformed.getMessage()));
        }
    }

    /**
     * What the header of an unsplit model tells, with its layers cut for some stages until {@link #cutAt} knows better. The manifest's
     * shards are all the one file.
     *
     * @param file sparse or whole; its header is here
     * @throws CommandException if it is no model, or can't be cut
     */
    public static ServedModel cut(
            Path file, String name, Hash256 piecesRoot, InfoHash infoHash, int stages, ModelPreset preset)
            throws IOException {
        return cut(file, new FileEntry(infoHash.hash(), piecesRoot, name, 0), Overlays.NONE, List.of(), stages, preset);
    }

    /** Opens a model's file of which the header is here; of a set, all parts must be. */
    public static ModelFile openHeader(Path file) throws IOException {
        return SplitSet.joinedName(file.toString()) == null
                ? ModelFile.openSparse(file, Presence.ALL)
                : ModelFile.open(file);
    }

    /** @param overlayFiles where the overlays lie */
    static ServedModel cut(
            Path file, FileEntry weights, Overlays overlays, List<Path> overlayFiles, int stages, ModelPreset preset)
            throws IOException {
        try (ModelFile whole = openHeader(file)) {
            Gguf header = OverlaidModel.of(whole, overlayFiles).header();
            ModelConfig config = Architectures.config(header);
            var origin = new Whole(
                    header,
                    weights.name(),
                    weights.piecesRoot(),
                    new InfoHash(weights.infoHash()),
                    whole.sizeBytes(),
                    overlays);
            SplitPlan plan = SplitPlanner.plan(
                    header,
                    origin.identity(),
                    origin.name(),
                    origin.sizeWithOverlays(),
                    Math.min(stages, LayerLoop.units(header).size()));
            Tokenizer tokenizer = Tokenizers.of(header);
            return new ServedModel(
                    origin.manifest(plan),
                    config,
                    Architectures.layout(header),
                    ExpertRegistry.of(header),
                    tokenizer,
                    chat(header, tokenizer, preset),
                    FillInTheMiddle.of(header, tokenizer),
                    EmbeddingPreprocessor.of(header, tokenizer),
                    preset.sampling().over(RecommendedSampling.of(header)),
                    PictureInput.of(header),
                    LayerWeights.kind(header),
                    0,
                    origin);
        } catch (MalformedException malformed) {
            throw new CommandException(String.valueOf(malformed.getMessage()));
        }
    }

    private static @Nullable ChatFormat chat(Gguf header, Tokenizer tokenizer, ModelPreset preset) {
        if (!preset.chatTemplate().isEmpty()) {
            return new ChatFormat(ChatTemplate.of(header, preset.chatTemplate()), tokenizer);
        }
        try {
            return new ChatFormat(ChatTemplate.of(header), tokenizer);
        } catch (MalformedException | TemplateException none) {
            return null;
        }
    }

    /** The same weights with another name's template and sampling. Blocks. @throws CommandException if the template is none */
    public ServedModel with(ModelPreset preset) {
        if (whole == null) {
            throw new CommandException("the shards of " + name() + " are files, which serve one name alone");
        }
        try {
            return new ServedModel(
                    manifest,
                    config,
                    layout,
                    experts,
                    tokenizer,
                    chat(whole.header, tokenizer, preset),
                    gaps,
                    embedder,
                    preset.sampling().over(RecommendedSampling.of(whole.header)),
                    images,
                    kind,
                    metadataBytes,
                    whole);
        } catch (MalformedException | TemplateException wrong) {
            throw new CommandException("the model's chat template: " + wrong.getMessage());
        }
    }

    /** As {@link StageArithmetic#shortRopeContext}; 0 for a split model, whose vocabulary file has no tensors. */
    public int shortRopeContext() {
        return whole == null ? 0 : StageArithmetic.shortRopeContext(whole.header());
    }

    /** As {@link Corrections#applyTo}. */
    boolean isCorrected() {
        return whole != null && Corrections.applyTo(whole.header());
    }

    /** This one if it is cut so already; otherwise as {@link #cutAt}. */
    public ServedModel cutAs(List<LayerRange> ranges) {
        return ranges.equals(shardRanges()) ? this : cutAt(ranges);
    }

    /** The same model, cut elsewhere. @throws IllegalStateException if its shards are files */
    public ServedModel cutAt(List<LayerRange> ranges) {
        Whole file = whole;
        if (file == null) {
            throw new IllegalStateException("shards of " + name() + " are files, which can't be cut anew");
        }
        SplitPlan plan =
                SplitPlanner.plan(file.header(), file.identity(), file.name(), file.sizeWithOverlays(), ranges);
        return new ServedModel(
                file.manifest(plan),
                config,
                layout,
                experts,
                tokenizer,
                chat,
                gaps,
                embedder,
                recommended,
                images,
                kind,
                metadataBytes,
                file);
    }

    /** The layers with which a stage may begin. */
    public Set<Integer> starts() {
        return finestParts().stream().map(part -> part.layers().first()).collect(Collectors.toSet());
    }

    /** Null if it has none, or if its shards are files, which keep a loop whole anyway. */
    public @Nullable LayerLoop loop() {
        return whole == null ? null : LayerLoop.of(whole.header());
    }

    public Overlays overlays() {
        return whole == null ? Overlays.NONE : whole.overlays();
    }

    /** Of the file that has the shard. With overlays, the shard's own root is only the name of its stages. */
    public Hash256 fileRoot(ModelManifest.Shard shard) {
        return whole == null ? shard.piecesRoot() : whole.piecesRoot();
    }

    /** Of the file that it is, or that it was split from. */
    public Hash256 weightsRoot() {
        return whole == null ? manifest.modelRoot() : whole.piecesRoot();
    }

    /** Whether any of its stages computes with this file. */
    public boolean reads(Hash256 file) {
        return manifest.shards().stream().anyMatch(shard -> fileRoot(shard).equals(file))
                || overlays().all().stream()
                        .anyMatch(overlay -> overlay.piecesRoot().equals(file));
    }

    /** Of the file that has the shard, in bytes. */
    public long fileSize(ModelManifest.Shard shard) {
        return whole == null ? shard.size() : whole.size();
    }

    /** Also of a split model. */
    public boolean isMixture() {
        return kind.contains("/");
    }

    /** Of the file that has the shard. */
    public String fileName(ModelManifest.Shard shard) {
        return whole == null ? shard.name() : whole.name();
    }

    public String text(List<Integer> tokens) {
        return new String(tokenized(tokens).bytes(), StandardCharsets.UTF_8);
    }

    public boolean isUnsplit() {
        return whole != null;
    }

    /** What can be placed, as fine as it can be: shards that are files, layers of a model that is not split. */
    public List<LayerWeights.Part> finestParts() {
        return whole == null ? shardParts() : LayerWeights.ofLayers(whole.header());
    }

    public LayerWeights.Shared shared(List<LayerWeights.Part> parts) {
        return whole == null ? LayerWeights.Shared.NONE : LayerWeights.Shared.of(whole.header(), parts);
    }

    /** The shards as they are now. */
    public List<LayerWeights.Part> shardParts() {
        Whole file = whole;
        return file == null
                ? LayerWeights.ofShards(manifest, metadataBytes)
                : manifest.shards().stream()
                        .map(shard -> new LayerWeights.Part(
                                shard.layers(),
                                shard.size() - bytesOnDisk(shard.layers()),
                                LayerWeights.tokenBytes(file.header(), shard.layers())))
                        .toList();
    }

    /** Why the node cannot compute the model, as a sentence without a full stop; empty if it can. */
    public String whyUnfit(Result.Capabilities node) {
        try {
            if (node.paging() != null && node.paging().limitBytes() > 0) {
                ExpertSlots.requireRoom(experts(), node.paging().limitBytes());
            }
            return "";
        } catch (IllegalArgumentException tooLittle) {
            return "on node " + node.node().toShortHex() + " "
                    + String.valueOf(tooLittle.getMessage()).replaceFirst("\\.$", "");
        }
    }

    /** As {@link LayerWeights#bytesOnDisk}. A manifest of shards does not tell it. */
    public long bytesOnDisk(LayerRange layers) {
        return whole == null ? 0 : LayerWeights.bytesOnDisk(whole.header(), layers);
    }

    public List<LayerRange> shardRanges() {
        return manifest.shards().stream().map(ModelManifest.Shard::layers).toList();
    }

    public String name() {
        return manifest.modelName();
    }

    /** The longest sequence. @param own a lower bound of this machine's, or 0 */
    public int contextLength(int own) {
        int most = embedder == null ? config.contextLength() : embedder.limit(config);
        return own == 0 ? most : Math.min(own, most);
    }

    /** The ban travels with the request, so that drafts and audits keep it. */
    public Sampling withBans(Sampling sampling) {
        try {
            return sampling.banning(tokenizer.suppressed());
        } catch (IllegalArgumentException | MalformedException tooMany) {
            throw new CommandException("with the model's own, " + tooMany.getMessage());
        }
    }

    /** @throws CommandException if there is a grammar that cannot be read, or a logit bias for no token */
    public void check(Sampling sampling) {
        try {
            Sampler.requireTokens(sampling, tokenizer);
            if (!sampling.grammar().isEmpty()) {
                Grammar.parse(sampling.grammar(), tokenizer);
            }
        } catch (IllegalArgumentException | MalformedException wrong) {
            throw new CommandException(String.valueOf(wrong.getMessage()));
        }
    }

    /** @param ownContext as for {@link #contextLength} */
    public ModelFacts facts(int ownContext, boolean sees) {
        return new ModelFacts(
                manifest.modelRoot().toHex(),
                manifest.modelSize(),
                config.architecture(),
                kind,
                config.layers(),
                config.hidden(),
                contextLength(ownContext),
                chat == null ? "" : chat.template().source(),
                sees
                        ? Stream.concat(capabilities().stream(), Stream.of("vision"))
                                .toList()
                        : capabilities());
    }

    private List<String> capabilities() {
        if (embedder != null) {
            return List.of(embedder.capability());
        }
        return Stream.of(
                        "completion",
                        chat == null ? "" : "tools",
                        chat != null && chat.thinks() ? "thinking" : "",
                        gaps == null ? "" : "insert")
                .filter(each -> !each.isEmpty())
                .toList();
    }

    public JobMessage.Tokenized tokenized(List<Integer> ids) {
        return new JobMessage.Tokenized(ids, id -> tokenizer.bytes(id, true));
    }

    /** @throws CommandException if a token id is unknown, or a conversation meets no template or one that refuses it */
    public List<Integer> encode(JobMessage.Prompt prompt, boolean addSpecial, boolean parseSpecial) {
        return switch (prompt) {
            case JobMessage.Prompt.Text(String text) ->
                Arrays.stream(tokenizer.encode(text, addSpecial, parseSpecial))
                        .boxed()
                        .toList();
            case JobMessage.Prompt.Chat conversation -> encode(conversation, null);
            case JobMessage.Prompt.Gap gap -> encode(gap, Integer.MAX_VALUE);
            case JobMessage.Prompt.Tokens(List<Integer> ids) -> known(ids);
            case JobMessage.Prompt.Journalled(JournalFrame.JournalBegun begun) -> known(begun.prompt());
        };
    }

    /** @param room as for {@link FillInTheMiddle#prompt} */
    public List<Integer> encode(JobMessage.Prompt.Gap gap, int room) {
        if (gaps == null) {
            throw new CommandException("the model " + name() + " has no tokens for fill-in-the-middle, which suffix and"
                    + " /infill need; take a model for code, such as Qwen2.5-Coder");
        }
        List<FillInTheMiddle.Excerpt> excerpts = gap.excerpts().stream()
                .map(each -> new FillInTheMiddle.Excerpt(each.name(), each.text()))
                .toList();
        return gaps.prompt(gap.before(), gap.after(), excerpts, room);
    }

    /** For an answer that is no turn of a conversation. */
    public ReplyDecoder plainDecoder(List<Integer> prompt, List<String> stop) {
        List<String> own = gaps == null ? List.of() : gaps.stopTexts(prompt);
        return ReplyDecoder.plain(
                tokenizer, Stream.concat(stop.stream(), own.stream()).toList());
    }

    private List<Integer> known(List<Integer> ids) {
        for (int id : ids) {
            if (id < 0 || id >= tokenizer.size()) {
                throw new CommandException("the token id " + id + " is not in the vocabulary of " + name()
                        + ", which has 0.." + (tokenizer.size() - 1) + "; send text, or use this model's tokenizer");
            }
        }
        return ids;
    }

    /** @param marks those that stand for images in the messages */
    public List<Integer> encode(JobMessage.Prompt.Chat prompt, @Nullable PictureMarks marks) {
        if (chat == null) {
            throw new CommandException(
                    "the model " + name()
                            + " has no chat template that can be read; ask for a completion of a text instead, or start it with --chat-template FILE");
        }
        try {
            return chat.prompt(prompt.messages(), prompt.tools(), prompt.toolChoice(), prompt.variables(), marks);
        } catch (TemplateException | MalformedException failure) {
            throw new CommandException("the model's chat template: " + failure.getMessage());
        }
    }

    /** A prompt's token ids. @throws CommandException also if there are none, or the sampling does not fit the model */
    public List<Integer> runnable(JobMessage.Prompt prompt, Sampling sampling) {
        if (embedder != null) {
            throw new CommandException(name() + ": " + embedder.pooling().cannotGenerate());
        }
        check(sampling);
        List<Integer> tokens = encode(prompt, true, true);
        if (tokens.isEmpty()) {
            throw new CommandException("the prompt has no tokens; give some text");
        }
        return tokens;
    }

    /** A text's token ids. @throws CommandException also if the context has no room for all of maxTokens after them */
    public List<Integer> tokens(String prompt, int maxTokens, Sampling sampling, int context) {
        List<Integer> tokens = runnable(new JobMessage.Prompt.Text(prompt), sampling);
        if ((long) tokens.size() + maxTokens > context) {
            throw new CommandException("the prompt's " + tokens.size() + " tokens and " + maxTokens + " new ones are "
                    + ((long) tokens.size() + maxTokens) + ", but the context length is " + context
                    + "; shorten the prompt or ask for fewer tokens");
        }
        return tokens;
    }

    /** The nearest to the wanted encoding that the rows before a layer allow. Rows with token ids or positions must not be rounded. */
    public static ActivationType encoding(ActivationType wanted, ModelLayout layout, int layer) {
        if (layout.needsExactRows(layer)) {
            return ActivationType.F32;
        }
        return wanted.fits(layout.rowWidth(layer)) ? wanted : ActivationType.F16_SCALED;
    }

    /** @throws CommandException if these cannot be the first tokens of an answer */
    public void check(Progress progress, int maxTokens) {
        known(progress.tokens().stream().map(ChosenToken::id).toList());
        if (progress.tokens().size() > maxTokens) {
            throw new CommandException(
                    "the answer has " + progress.tokens().size() + " tokens, and the machines that took over hold a"
                            + " context for " + maxTokens + ". Ask again with a shorter prompt");
        }
    }
}
