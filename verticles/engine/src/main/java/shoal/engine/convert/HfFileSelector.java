package shoal.engine.convert;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.RawPart;

/** Decides by their names which files of a checkpoint are read. Every other file is left unopened. */
final class HfFileSelector {
    static final String CONFIG = "config.json";
    static final String GENERATION_CONFIG = "generation_config.json";
    static final String TOKENIZER_JSON = "tokenizer.json";
    static final String TOKENIZER_MODEL = "tokenizer.model";
    static final String TOKENIZER_CONFIG = "tokenizer_config.json";
    static final String VOCAB = "vocab.json";
    static final String MERGES = "merges.txt";
    static final String ADDED_TOKENS = "added_tokens.json";
    static final String SPECIAL_TOKENS = "special_tokens_map.json";
    static final String TEMPLATE_JINJA = "chat_template.jinja";
    static final String TEMPLATE_JSON = "chat_template.json";
    static final String NAMED_TEMPLATES = "additional_chat_templates";
    static final String WORD_PIECES = "vocab.txt";
    static final String MODULES = "modules.json";
    static final String POOLING = "1_Pooling/config.json";
    static final String SENTENCE_CONFIG = "sentence_bert_config.json";

    /** The remedy for a model that the converter does not support. */
    static final String USE_GGUF = " Use a GGUF release of this model.";

    /** The remedy for weights that another tool has quantised. */
    static final String USE_ORIGINAL = " Use the original 16-bit model, or a GGUF release of it.";

    private static final String SINGLE = "model.safetensors";
    private static final String INDEX = "model.safetensors.index.json";
    private static final Pattern PLAIN_NAME = Pattern.compile("[^/\\\\:\\p{Cc}]{1,240}\\.safetensors");

    private static final Pattern NAMED_TEMPLATE = Pattern.compile(NAMED_TEMPLATES + "/\\w[\\w .-]{0,99}\\.jinja");

    private HfFileSelector() {}

    static List<String> description(Collection<String> names) {
        if (!names.contains(SINGLE) && !names.contains(INDEX)) {
            throw new MalformedException(whyNoWeights(names));
        }
        if (!names.contains(CONFIG)) {
            throw new MalformedException(CONFIG + " is missing. Put the model's " + CONFIG + " beside its weights.");
        }
        var wanted = new ArrayList<>(
                List.of(CONFIG, GENERATION_CONFIG, TOKENIZER_CONFIG, SPECIAL_TOKENS, TEMPLATE_JINJA, TEMPLATE_JSON));
        if (names.contains(TOKENIZER_JSON)) {
            wanted.add(TOKENIZER_JSON);
        } else if (names.contains(TOKENIZER_MODEL)) {
            wanted.addAll(List.of(TOKENIZER_MODEL, ADDED_TOKENS));
        } else {
            wanted.addAll(List.of(VOCAB, MERGES, WORD_PIECES, ADDED_TOKENS));
        }
        if (names.contains(MODULES)) {
            wanted.addAll(List.of(MODULES, POOLING, SENTENCE_CONFIG));
        }
        if (!names.contains(SINGLE)) { // The transformers library also prefers the single file.
            wanted.add(INDEX);
        }
        names.stream().filter(HfFileSelector::isNamedTemplate).sorted().forEach(wanted::add);
        return wanted.stream().filter(names::contains).toList();
    }

    static boolean isNamedTemplate(String path) {
        return NAMED_TEMPLATE.matcher(path).matches();
    }

    static boolean isAdapter(String name) {
        return name.matches("adapter_model\\.(safetensors|bin)|adapters\\.safetensors");
    }

    private static String whyNoWeights(Collection<String> names) {
        if (any(names, "adapter_(config\\.json|model\\..*)|adapters\\.safetensors")) {
            return "this is a LoRA adapter, not a whole model. Give it to the model that it was trained on: shoal cp MODEL NAME --adapter FOLDER";
        }
        if (any(names, "model-[0-9]+-of-[0-9]+\\.safetensors")) {
            return INDEX + " is missing. Download it with the parts that it lists.";
        }
        if (any(names, "quant(ize)?_config\\.json")) {
            return "the weights are quantised with GPTQ or AWQ." + USE_ORIGINAL;
        }
        if (any(names, "consolidated.*\\.safetensors")) {
            return "the weights are only in Mistral's own layout (consolidated.safetensors). Use a release in the transformers layout, or a GGUF release.";
        }
        if (any(names, "pytorch_model[^/]*\\.bin|[^/]*\\.(pt|pth|ckpt|pkl)")) {
            return "the weights are Python pickles, which can run code and are never loaded. Use a safetensors or GGUF release of this model.";
        }
        if (any(names, ".*\\.gguf")) {
            return "there are GGUF files here and no safetensors. A GGUF file needs no conversion: name it as the model.";
        }
        for (String name : new TreeSet<>(names)) {
            RawPart part = RawPart.of(name);
            if (part != null) {
                return "the model here was cut into parts by bytes. In a folder with all of them, run "
                        + part.joinCommand() + " to join them.";
            }
        }
        return "there is no " + SINGLE + " and no " + INDEX + ". Name the folder or repository that holds the weights.";
    }

    private static boolean any(Collection<String> names, String regex) {
        return names.stream().anyMatch(Pattern.compile(regex).asMatchPredicate());
    }

    /** The files that hold the language model, sorted by name. */
    static List<String> weights(HfCheckpointFolder folder, Collection<String> names) throws IOException {
        if (!folder.has(INDEX)) {
            return List.of(SINGLE);
        }
        JsonValue map = folder.json(INDEX).get("weight_map");
        var parts = new TreeSet<String>();
        for (String tensor : map.keys()) {
            String part = map.get(tensor).text();
            if (!PLAIN_NAME.matcher(part).matches()) {
                throw new MalformedException(
                        INDEX + " names " + map.get(tensor)
                                + ", which is not a safetensors file inside the model's folder. Get the model from a source that you trust.");
            }
            if (!HfTensorMapper.isIgnored(tensor)) {
                parts.add(part);
            }
        }
        if (parts.isEmpty()) {
            throw new MalformedException(INDEX + " lists no weights." + USE_GGUF);
        }
        Set<String> present = Set.copyOf(names);
        for (String part : parts) {
            if (!present.contains(part)) {
                throw new MalformedException(
                        part + " is missing, though " + INDEX + " lists it. Download all parts of the model.");
            }
        }
        return List.copyOf(parts);
    }
}
