package shoal.engine.convert;

import java.io.IOException;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import shoal.codec.base.Bounds;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.text.ChatTemplate;
import shoal.codec.text.TokenizerRules;
import shoal.codec.text.jinja.TemplateException;

/** Classifies each file that a trainer has saved beside a LoRA adapter's tensors. */
record LoraFileClassifier(HfCheckpointFolder folder, Gguf model, Consumer<String> notes) {
    static final List<String> READ = List.of(
            HfFileSelector.TEMPLATE_JINJA,
            HfFileSelector.TEMPLATE_JSON,
            HfFileSelector.TOKENIZER_CONFIG,
            HfFileSelector.TOKENIZER_JSON,
            HfFileSelector.ADDED_TOKENS,
            HfFileSelector.SPECIAL_TOKENS,
            HfFileSelector.GENERATION_CONFIG);

    /** A trainer's own state, earlier states of the adapter, and what is for people. */
    private static final Pattern OF_TRAINING = Pattern.compile(
            "(?i)\\..*|.*\\.(md|png|log)|licen[cs]e.*|(checkpoint-|global_step)\\d+|runs|\\d+_adapters\\.safetensors|adapter_model\\.bin"
                    + "|(optimizer|scheduler|scaler|rng_state|training_args|trainer_|events\\.out).*|.*_results\\.json|desktop\\.ini|thumbs\\.db");

    /** tokenizer.json says the same. */
    private static final List<String> OLDER_FORMS =
            List.of(HfFileSelector.VOCAB, HfFileSelector.MERGES, HfFileSelector.TOKENIZER_MODEL);

    private static final Pattern TRAINED_BESIDE =
            Pattern.compile("(non_lora_\\w+|new_embeddings|mm_projector|trainable_params)\\.\\w+");
    private static final String TEMPLATE = "tokenizer.chat_template";

    static void requireNoOtherWeights(Collection<String> names) {
        for (String name : names) {
            if (TRAINED_BESIDE.matcher(name).matches()) {
                throw new MalformedException(
                        name + " holds weights that were trained beside the adapter, which is not supported."
                                + LoraConfig.MERGE);
            }
        }
    }

    /** @param names all but the tensors' */
    void tellOfOthers(List<String> names) {
        List<String> others = names.stream()
                .filter(name -> !folder.has(name)
                        && !OF_TRAINING.matcher(name).matches()
                        && !(OLDER_FORMS.contains(name) && folder.has(HfFileSelector.TOKENIZER_JSON)))
                .sorted()
                .toList();
        if (!others.isEmpty()) {
            notes.accept(
                    "these files beside the adapter are not used: " + Bounds.abridge(String.join(", ", others), 400));
        }
    }

    /** The keys in which the trainer's files differ from the model. */
    SequencedMap<String, MetadataValue> keys() throws IOException {
        JsonValue settings = folder.json(HfFileSelector.TOKENIZER_CONFIG);
        var keys = new LinkedHashMap<String, MetadataValue>();
        ChatTemplateFinder.convert(folder, settings, keys);
        String template = keys.get(TEMPLATE) instanceof MetadataValue.Text(String text) ? text : "";
        keys.putAll(GenerationConfig.sampling(folder));
        keys.putAll(GenerationConfig.suppressed(folder));
        keys.entrySet().removeIf(key -> key.getValue().equals(model.metadata().get(key.getKey())));
        if (keys.containsKey(TEMPLATE)) {
            try {
                ChatTemplate.of(template);
            } catch (TemplateException unreadable) {
                throw new MalformedException(
                        "the adapter's chat template cannot be read: " + unreadable.getMessage()
                                + ". Correct it, or take it out to use the model's.",
                        unreadable);
            }
            notes.accept("the adapter's chat template is used, in place of the model's");
        }
        if (keys.keySet().stream().anyMatch(key -> !key.startsWith(TEMPLATE))) {
            notes.accept("the sampling of the adapter's " + HfFileSelector.GENERATION_CONFIG + " is used");
        }
        JsonValue named = settings.get("eos_token")
                .or(folder.json(HfFileSelector.SPECIAL_TOKENS).get("eos_token"));
        String end = (named.isObject() ? named.get("content") : named).text("");
        List<String> tokens = List.of(model.requiredTexts("tokenizer.ggml.tokens"));
        compareTokens(settings, tokens, template + end);
        if (!end.isEmpty()
                && tokens.contains(end)
                && tokens.indexOf(end) != model.intValue("tokenizer.ggml.eos_token_id", -1)) {
            keys.put("tokenizer.ggml.eos_token_id", new MetadataValue.UInt32(tokens.indexOf(end)));
            if (model.ints(TokenizerRules.EOS_IDS) instanceof int[] ends) {
                keys.put(
                        TokenizerRules.EOS_IDS,
                        MetadataValue.Array.ofInts(
                                IntStream.concat(IntStream.of(ends), IntStream.of(tokens.indexOf(end)))
                                        .distinct()
                                        .toArray()));
            }
            notes.accept("answers end with " + JsonValue.shorten(end) + ", as in the adapter's training");
        }
        return keys;
    }

    /** Trainers add a token for padding, which no prompt has. @param used what each prompt is made from */
    private void compareTokens(JsonValue settings, List<String> own, String used) throws IOException {
        var theirs = new TreeMap<Integer, String>();
        JsonValue tokenizer = folder.json(HfFileSelector.TOKENIZER_JSON);
        for (JsonValue ids : List.of(tokenizer.get("model").get("vocab"), folder.json(HfFileSelector.ADDED_TOKENS))) {
            if (ids.isObject()) {
                ids.keys().forEach(text -> theirs.put(ids.get(text).integer(0, Integer.MAX_VALUE), text));
            }
        }
        tokenizer
                .get("added_tokens")
                .elements()
                .forEach(token -> theirs.put(
                        token.get("id").integer(0, Integer.MAX_VALUE),
                        token.get("content").text()));
        JsonValue added = settings.get("added_tokens_decoder");
        added.keys().stream()
                .filter(id -> id.matches("\\d{1,9}"))
                .forEach(id -> theirs.put(
                        Integer.valueOf(id), added.get(id).get("content").text()));
        theirs.entrySet()
                .removeIf(token -> token.getKey() < own.size()
                        && own.get(token.getKey())
                                .replace('▁', ' ')
                                .equals(token.getValue().replace('▁', ' ')));
        for (Map.Entry<Integer, String> token : theirs.entrySet()) {
            if (theirs.size() > own.size() / 10 || !token.getValue().isBlank() && used.contains(token.getValue())) {
                throw new MalformedException("the adapter's tokenizer has " + JsonValue.shorten(token.getValue())
                        + " as token " + token.getKey() + ", and the model's has not." + LoraConfig.MERGE);
            }
        }
        if (!theirs.isEmpty()) {
            notes.accept("the model lacks the token "
                    + JsonValue.shorten(theirs.firstEntry().getValue())
                    + (theirs.size() > 1 ? " and " + (theirs.size() - 1) + " more" : "")
                    + " of the adapter's tokenizer, and reads that as plain text");
        }
    }
}
