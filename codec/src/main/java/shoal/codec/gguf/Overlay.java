package shoal.codec.gguf;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.regex.Pattern;
import shoal.codec.base.MalformedException;

/**
 * A small GGUF file whose tensors a model runs with beside its own: a LoRA adapter in llama.cpp's layout, or Gemma 4's draft file. The
 * engine sees one header with the keys and tensors of both.
 */
public final class Overlay {
    /** The adapter's two factors are named after the matrix that they change. A is (rank, columns), B (rows, rank). */
    public static final String LORA_A = ".lora_a";

    public static final String LORA_B = ".lora_b";

    public static final String LORA_ALPHA = "adapter.lora.alpha";

    /** Begins those keys of an adapter that take the place of the model's: its chat template, its end token and its sampling. */
    public static final String OF_MODEL = "adapter.shoal.";

    private static final Pattern REPLACED_KEY = Pattern.compile(Pattern.quote(OF_MODEL)
            + "(tokenizer\\.(chat_template.*|\\w+\\.(eos_token_ids?|suppress_tokens))|general\\.sampling\\..*)");
    private static final String EMBEDDING = "token_embd.weight";

    private static final int MAX_RANK = 4096;

    private Overlay() {}

    public static boolean isAdapter(Gguf file) {
        return "adapter".equals(file.text("general.type"));
    }

    public static boolean isDraftFile(Gguf file) {
        return !isAdapter(file) && TensorPlaces.DRAFT_FILE.equals(file.text("general.architecture"));
    }

    /** What an adapter's products are multiplied by. Without an alpha its B has the factor already. */
    public static float loraScale(Gguf merged, int rank) {
        float alpha = merged.metadata().containsKey(LORA_ALPHA) ? merged.requiredFloat(LORA_ALPHA) : 0;
        return alpha == 0 ? 1 : alpha / rank;
    }

    /** The name that one of the overlay's tensors has in the merged header. */
    public static String nameIn(Gguf model, Gguf overlay, TensorInfo tensor) {
        return isAdapter(overlay) ? tensor.name() : "blk." + TensorPlaces.layerCount(model) + ".draft." + tensor.name();
    }

    /**
     * The model's tensors keep their places, and the overlay's are listed as if they followed them.
     *
     * @throws MalformedException if the file is no overlay, or one for another model
     */
    public static Gguf merge(Gguf model, Gguf overlay) {
        String prefix;
        if (isAdapter(overlay)) {
            requireAdapterOf(model, overlay);
            prefix = LORA_ALPHA;
        } else if (isDraftFile(overlay) && model.architecture().equals("gemma4")) {
            prefix = TensorPlaces.DRAFT_FILE + ".";
        } else {
            throw new MalformedException(
                    isDraftFile(overlay)
                            ? "this draft file is for Gemma 4, and the model is a " + model.architecture()
                            : "this file is neither a LoRA adapter nor Gemma 4's draft file");
        }
        var metadata = new LinkedHashMap<>(model.metadata());
        if (overlay.metadata().containsKey(OF_MODEL + "tokenizer.chat_template")) {
            metadata.keySet().removeIf(key -> key.startsWith("tokenizer.chat_template"));
        }
        for (Map.Entry<String, MetadataValue> key : overlay.metadata().entrySet()) {
            if (key.getKey().startsWith(prefix)) {
                metadata.put(key.getKey(), key.getValue());
            } else if (REPLACED_KEY.matcher(key.getKey()).matches()) {
                metadata.put(key.getKey().substring(OF_MODEL.length()), key.getValue());
            }
        }
        var tensors = new ArrayList<>(model.tensors());
        long end = Math.ceilDiv(model.dataEnd() - model.dataOffset(), model.alignment()) * model.alignment();
        for (TensorInfo each : overlay.tensors()) {
            if (!isAdapter(overlay) || !replaces(model, each)) {
                tensors.add(new TensorInfo(
                        nameIn(model, overlay, each), each.dimensions(), each.type(), end + each.offset()));
            }
        }
        return new Gguf(model.version(), metadata, tensors, model.alignment(), model.dataOffset());
    }

    /** A trained bias or norm takes the place of the model's. */
    private static boolean replaces(Gguf model, TensorInfo tensor) {
        return tensor.dimensions().size() == 1
                && model.tensor(tensor.name()) instanceof TensorInfo own
                && own.dimensions().equals(tensor.dimensions())
                && own.type() == tensor.type();
    }

    private static void requireAdapterOf(Gguf model, Gguf adapter) {
        if (!"lora".equals(adapter.text("adapter.type"))
                || adapter.metadata().containsKey("adapter.alora.invocation_tokens")) {
            throw new MalformedException("only plain LoRA adapters are supported; merge this one into its model");
        }
        if (adapter.tensors().isEmpty()) {
            throw new MalformedException("the adapter has no tensors; export it again");
        }
        for (TensorInfo tensor : adapter.tensors()) {
            if (replaces(model, tensor)) {
                continue;
            }
            String name = tensor.name().replaceFirst("\\.lora_[ab]$", "");
            if (name.equals(tensor.name())
                    || tensor.dimensions().size() > 2
                    || !name.matches("blk\\..*|(output|token_embd|per_layer_model_proj)\\.weight")) {
                throw new MalformedException(
                        "the adapter changes " + name
                                + ", and only the dense matrices, biases and norms that the model has can be adapted; merge it into its model");
            }
            requireFit(model, name, adapter.requiredTensor(name + LORA_A), adapter.requiredTensor(name + LORA_B));
        }
        if (!model.architecture().equals(adapter.text("general.architecture"))) {
            throw forAnotherModel("it is for a " + adapter.text("general.architecture") + ", and this model is a "
                    + model.architecture());
        }
        if (!Float.isFinite(loraScale(adapter, 1))) {
            throw new MalformedException(LORA_ALPHA + " is no number" + GgufReader.DAMAGED);
        }
    }

    private static void requireFit(Gguf model, String name, TensorInfo a, TensorInfo b) {
        // The embedding's A has a row for each token.
        boolean isTable = name.equals(EMBEDDING);
        long rank = a.dimension(isTable ? 0 : 1);
        long rows = (isTable ? a : b).dimension(1);
        long columns = isTable ? b.dimension(1) : a.dimension(0);
        if (rank != b.dimension(0) || rank < 1 || rank > MAX_RANK) {
            throw new MalformedException("the adapter's factors of " + name + " have the ranks " + rank + " and "
                    + b.dimension(0) + ", allowed is one of 1.." + MAX_RANK + GgufReader.DAMAGED);
        }
        boolean isTied = name.equals("output.weight") && SplitPlanner.hasTiedHead(model);
        TensorInfo matrix = model.tensor(isTied ? EMBEDDING : name);
        if (matrix == null
                || matrix.dimensions().size() > 2
                || matrix.dimension(0) != columns
                || matrix.dimension(1) != rows) {
            throw forAnotherModel("its " + name + " is " + rows + " × " + columns + ", and this model"
                    + (matrix == null ? " has none" : "'s is " + matrix.dimension(1) + " × " + matrix.dimension(0)));
        }
    }

    private static MalformedException forAnotherModel(String difference) {
        return new MalformedException(
                "the adapter is for another model: " + difference + ". Name the model that it was trained on");
    }
}
