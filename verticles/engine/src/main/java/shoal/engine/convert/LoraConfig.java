package shoal.engine.convert;

import java.util.List;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.regex.PatternSyntaxException;
import shoal.codec.base.MalformedException;

/** The settings in adapter_config.json, as PEFT or MLX writes them. */
record LoraConfig(JsonValue config) {
    static final String MERGE = " Merge it into its model (PEFT's merge_and_unload, or mlx_lm.fuse), and pull that.";

    /** These are read here, matter only in training, or show in the tensors, which are all judged. */
    private static final Pattern KNOWN = Pattern.compile(
            "peft_(type|version)|task_type|auto_mapping|base_model_name_or_path|revision|inference_mode|r|rank_pattern"
                    + "|lora_(alpha|dropout)|alpha_pattern|use_rslora|init_lora_weights|bias|modules_to_save|(target|exclude)_modules"
                    + "|layers_(to_transform|pattern)|megatron_core|qalora_group_size|ensure_weight_tying|(eva|runtime|velora)_config");

    /** With these, an adapter is more than two factors' product added to the published weights. PEFT names its variants alike. */
    private static final Pattern VARIANT = Pattern.compile(
            "use_.*|.*_config|lora_bias|fan_in_fan_out|alora_invocation_tokens|layer_replication|target_parameters|trainable_token_indices");

    /** The other ways to begin, such as PiSSA, take a part out of the model's weights. */
    private static final Pattern LEAVES_WEIGHTS = Pattern.compile("(?i)gaussian|eva|orthogonal");

    boolean isOfMlx() {
        return config.get("lora_parameters").isPresent()
                && !config.get("peft_type").isPresent();
    }

    /** @throws MalformedException unless it is a plain LoRA */
    void requirePlain(Consumer<String> notes) {
        String kind = isOfMlx() ? "fine_tune_type" : "peft_type";
        if (!config.get(kind).text(isOfMlx() ? "lora" : "").equalsIgnoreCase("LORA")) {
            throw new MalformedException(
                    "the adapter's " + kind + " is " + config.get(kind) + ", and only LORA is supported." + MERGE);
        }
        // MLX saves all options of its trainer here.
        for (String key : isOfMlx() ? List.of("use_dora") : config.keys()) {
            JsonValue value = config.get(key);
            boolean isUnknown = isSet(value) && !KNOWN.matcher(key).matches();
            if (isUnknown && VARIANT.matcher(key).matches()
                    || key.equals("init_lora_weights")
                            && value.isText()
                            && !LEAVES_WEIGHTS.matcher(value.text()).matches()) {
                throw new MalformedException("the adapter has " + JsonValue.shorten(key) + " " + value
                        + ", which is not supported." + MERGE);
            } else if (isUnknown) {
                notes.accept("the adapter's setting " + JsonValue.shorten(key) + " is unknown, and is passed over");
            }
        }
    }

    private static boolean isSet(JsonValue value) {
        return value.isPresent()
                && !value.isFalse()
                && !(value.isList() && value.elements().isEmpty())
                && !(value.isObject() && value.keys().isEmpty());
    }

    /** Whether the module was trained whole. */
    boolean saves(String module) {
        return config.get("modules_to_save").elements().stream()
                .anyMatch(each -> module.endsWith(each.text())
                        || config.get("ensure_weight_tying").flag(false));
    }

    /** What the product of a module's factors is multiplied by. */
    double scale(String module, int rank) {
        if (isOfMlx()) {
            return config.get("lora_parameters").get("scale").positive();
        }
        return alpha(module.replaceFirst("^base_model\\.model\\.", ""))
                / (config.get("use_rslora").flag(false) ? Math.sqrt(rank) : rank);
    }

    /** The first key of alpha_pattern that matches the end of the module wins. */
    private double alpha(String module) {
        JsonValue patterns = config.get("alpha_pattern");
        for (String key : patterns.keys()) {
            if (pattern(key).matcher(module).matches()) {
                return patterns.get(key).positive();
            }
        }
        return config.get("lora_alpha").positive(8);
    }

    /** Nested or many repetitions could take years. */
    private static Pattern pattern(String key) {
        String refusal = "the adapter's alpha_pattern has the expression " + JsonValue.shorten(key)
                + ", which is not supported." + MERGE;
        if (key.length() > 200 || key.replaceAll("[^*+?({]", "").length() > 3 || key.matches(".*\\)[*+{].*")) {
            throw new MalformedException(refusal);
        }
        try {
            return Pattern.compile("(.*\\.)?(" + key + ")");
        } catch (PatternSyntaxException ofPython) {
            throw new MalformedException(refusal, ofPython);
        }
    }
}
