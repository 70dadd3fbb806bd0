package shoal.engine.convert;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.function.Function;
import java.util.stream.IntStream;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.text.TokenizerRules;

/** Makes the GGUF keys {@code tokenizer.*} from a checkpoint's tokenizer files. Where the files disagree, tokenizer.json decides. */
final class TokenizerMetadata {
    private static final int NONE = -1;

    private final HfCheckpointFolder folder;
    private final Function<String, JsonValue> config;
    private final JsonValue settings;
    private final JsonValue specialTokens;
    private final TokenTable tokens;
    private final Map<String, Integer> fallbackIds = new HashMap<>();
    private final SequencedMap<String, MetadataValue> keys = new LinkedHashMap<>();

    /** The ids that the tokenizer puts before and after a text, or NONE. */
    private record Framing(int before, int after) {}

    private TokenizerMetadata(HfCheckpointFolder folder, int size, Function<String, JsonValue> config)
            throws IOException {
        this.folder = folder;
        this.config = config;
        settings = folder.json(HfFileSelector.TOKENIZER_CONFIG);
        specialTokens = folder.json(HfFileSelector.SPECIAL_TOKENS);
        tokens = new TokenTable(size);
    }

    /** @param config finds a setting of config.json */
    static SequencedMap<String, MetadataValue> read(
            HfCheckpointFolder folder, int size, Function<String, JsonValue> config) throws IOException {
        var metadata = new TokenizerMetadata(folder, size, config);
        if (folder.has(HfFileSelector.TOKENIZER_JSON)) {
            metadata.readTokenizerJson();
        } else if (folder.has(HfFileSelector.TOKENIZER_MODEL)) {
            metadata.readSentencePiece();
        } else if (folder.has(HfFileSelector.VOCAB) && folder.has(HfFileSelector.MERGES)) {
            metadata.readVocabAndMerges();
        } else {
            throw new MalformedException(
                    "there is no tokenizer.json and no tokenizer.model. Copy the tokenizer files from the model or its base model.");
        }
        ChatTemplateFinder.convert(folder, metadata.settings, metadata.keys);
        return metadata.keys;
    }

    private void readTokenizerJson() throws IOException {
        JsonValue tokenizer = folder.json(HfFileSelector.TOKENIZER_JSON);
        JsonValue model = tokenizer.get("model");
        BpeVocabularyConverter.requireSupported(model);
        TokenizerJsonPreprocessing pipeline = TokenizerJsonPreprocessing.of(tokenizer);
        BpeVocabularyConverter.convert(
                model.get("vocab"), BpeVocabularyConverter.merges(model), pipeline, tokens, keys);
        for (JsonValue entry : tokenizer.get("added_tokens").elements()) {
            tokens.add(entry.get("id").integer(0, Integer.MAX_VALUE), entry);
        }
        addConfiguredTokens();
        finish(pipeline, postProcessorFraming(tokenizer.get("post_processor")));
    }

    private void readSentencePiece() throws IOException {
        var model = new SentencePieceConverter(folder.bytes(HfFileSelector.TOKENIZER_MODEL));
        model.convert(tokens, keys);
        addConfiguredTokens();
        model.addSymbols(tokens);
        fallbackIds.putAll(model.specialIds());
        finish(model.pipeline(settings), configuredFraming(true));
    }

    private void readVocabAndMerges() throws IOException {
        TokenizerJsonPreprocessing pipeline = TokenizerJsonPreprocessing.ofClass(settings);
        List<String> merges = folder.text(HfFileSelector.MERGES)
                .lines()
                .map(String::strip)
                .filter(line -> !line.isEmpty() && !line.startsWith("#version:"))
                .toList();
        BpeVocabularyConverter.convert(folder.json(HfFileSelector.VOCAB), merges, pipeline, tokens, keys);
        addConfiguredTokens();
        finish(pipeline, configuredFraming(false));
    }

    private void addConfiguredTokens() throws IOException {
        JsonValue byId = settings.get("added_tokens_decoder");
        for (String id : byId.keys()) {
            if (!id.matches("[0-9]{1,9}")) {
                throw byId.invalid("token ids as keys");
            }
            tokens.add(Integer.parseInt(id), byId.get(id));
        }
        JsonValue byText = folder.json(HfFileSelector.ADDED_TOKENS);
        for (String text : byText.keys()) {
            tokens.add(byText.get(text).integer(0, Integer.MAX_VALUE), text, false, 0);
        }
    }

    private Framing configuredFraming(boolean addsBos) {
        return new Framing(
                settings.get("add_bos_token").flag(addsBos) ? specialId("bos") : NONE,
                settings.get("add_eos_token").flag(false) ? specialId("eos") : NONE);
    }

    private Framing postProcessorFraming(JsonValue postProcessor) {
        List<Integer> before = new ArrayList<>();
        List<Integer> after = new ArrayList<>();
        for (JsonValue step : TokenizerJsonPreprocessing.steps(postProcessor, "processors")) {
            if (!TokenizerJsonPreprocessing.is(step, "TemplateProcessing")
                    && !TokenizerJsonPreprocessing.is(step, "ByteLevel")) {
                throw step.get("type").unsupported("TemplateProcessing and ByteLevel");
            }
            List<Integer> side = before;
            for (JsonValue part : step.get("single").elements()) {
                if (part.get("Sequence").isPresent()) {
                    side = after;
                    continue;
                }
                String name = part.get("SpecialToken").get("id").text();
                for (JsonValue id :
                        step.get("special_tokens").get(name).get("ids").elements()) {
                    side.add(id.integer(0, tokens.size() - 1));
                }
            }
        }
        if (before.size() > 1 || after.size() > 1) {
            throw postProcessor.unsupported("at most one token before a text and one after it");
        }
        return new Framing(before.isEmpty() ? NONE : before.getFirst(), after.isEmpty() ? NONE : after.getFirst());
    }

    private void finish(TokenizerJsonPreprocessing pipeline, Framing framing) throws IOException {
        tokens.writeTo(keys);
        keys.put("tokenizer.ggml.pre", new MetadataValue.Text(pipeline.pre()));
        keys.put("tokenizer.ggml.add_space_prefix", new MetadataValue.Bool(pipeline.addsSpacePrefix()));
        keys.put("tokenizer.ggml.add_bos_token", new MetadataValue.Bool(framing.before != NONE));
        keys.put("tokenizer.ggml.add_eos_token", new MetadataValue.Bool(framing.after != NONE));
        putId("bos", framing.before != NONE ? framing.before : specialId("bos"));
        putId("eos", framing.after != NONE ? framing.after : specialId("eos"));
        putId("unknown", specialId("unk"));
        putId("padding", specialId("pad"));
        JsonValue listed = folder.json(HfFileSelector.GENERATION_CONFIG)
                .get("eos_token_id")
                .or(config.apply("eos_token_id"));
        int[] ends = IntStream.concat(ids(listed), IntStream.of(specialId("eos")))
                .filter(id -> id != NONE)
                .sorted()
                .distinct()
                .toArray();
        keys.put(TokenizerRules.EOS_IDS, MetadataValue.Array.ofInts(ends));
        new TokenizerRules(pipeline.nfc(), pipeline.ignoreMerges(), pipeline.spaces(), tokens.added()).writeTo(keys);
    }

    private void putId(String role, int id) {
        if (id != NONE) {
            keys.put("tokenizer.ggml." + role + "_token_id", new MetadataValue.UInt32(id));
        }
    }

    /** The token that the tokenizer's files name for a role such as "bos"; else the id in config.json, else in tokenizer.model. */
    private int specialId(String role) {
        for (JsonValue file : List.of(settings, specialTokens)) {
            JsonValue token = file.get(role + "_token");
            int id = token.isPresent()
                    ? tokens.id(
                            token.isText() ? token.text() : token.get("content").text())
                    : NONE;
            if (id != NONE) {
                return id;
            }
        }
        return ids(config.apply(role + "_token_id")).findFirst().orElse(fallbackIds.getOrDefault(role, NONE));
    }

    /** Reads one id or a list of them. Configs write an id outside the vocabulary, such as -1, for "none". */
    private IntStream ids(JsonValue value) {
        return (value.isList() ? value.elements() : List.of(value))
                .stream()
                        .mapToInt(id -> id.integer(Integer.MIN_VALUE, Integer.MAX_VALUE, NONE))
                        .filter(id -> id >= 0 && id < tokens.size());
    }
}
