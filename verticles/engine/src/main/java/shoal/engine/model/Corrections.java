package shoal.engine.model;

import shoal.codec.gguf.Gguf;

/**
 * Where a model's publisher computes otherwise than llama.cpp, and so than Shoal 0.5. A file that lacks a key gets the value of the
 * published model of its shape. The group {@code publishers} holds each of these to transformers.
 *
 * @param exactYarnBounds whether YaRN's ramp begins and ends between two pairs
 * @param yarnBetaFast in place of the usual 32, or 0
 * @param window of every layer, or 0
 * @param queryGrowth the attention temperature beyond the original context, or 0
 * @param expertGroups of a file that names none, or 0
 * @param groupsByBest whether a group of experts counts by its best one, and not by its best two
 */
public record Corrections(
        boolean exactYarnBounds,
        float yarnBetaFast,
        int window,
        float queryGrowth,
        int expertGroups,
        int expertGroupsUsed,
        boolean groupsByBest) {
    /** As Shoal 0.5 computes. Its claims and receipts are checked so. */
    public static final Corrections NONE = new Corrections(false, 0, 0, 0, 0, 0, false);

    /** A vocabulary file will do. */
    public static Corrections of(Gguf header) {
        MetadataKeys keys = MetadataKeys.of(header);
        String family = keys.architecture();
        boolean hasYarn = "yarn".equals(keys.text("rope.scaling.type"));
        String experts = family.equals("deepseek2")
                ? number(keys, "expert_used_count") + " of " + number(keys, "expert_count")
                : "";
        boolean namesGroups = keys.has("expert_group_count");
        int groupsUsed = namesGroups
                ? 0
                : switch (experts) {
                    case "6 of 160" -> 3; // DeepSeek V2
                    case "8 of 256" -> 4; // DeepSeek V3 and R1
                    default -> 0;
                };
        return new Corrections(
                hasYarn && !keys.flag("rope.scaling.yarn_truncate", !family.equals("gpt-oss")),
                hasYarn && experts.equals("8 of 384") && !keys.has("rope.scaling.yarn_beta_fast") ? 1 : 0, // Kimi K2
                window(keys),
                family.equals("mistral4") && !keys.has("attention.temperature_scale") ? 0.1f : 0,
                groupsUsed > 0 ? 8 : 0,
                groupsUsed,
                family.equals("deepseek2")
                        && (groupsUsed > 0 || number(keys, "expert_group_count") > 1)
                        && number(keys, "expert_gating_func") <= 1);
    }

    private static int window(MetadataKeys keys) {
        int context = number(keys, "context_length");
        int window = switch (keys.architecture()) {
            case "phi3" ->
                keys.bounded("attention.sliding_window", context == 4096 ? 2047 : 0, 0, ModelConfig.MAX_CONTEXT);
            case "starcoder2" -> 4096;
            case "llama" -> isFirstMistral(keys) ? 4096 : 0;
            default -> 0;
        };
        return window < context ? window : 0;
    }

    /** Mistral 7B v0.1, and what was trained from it. Later versions have another base, and no window. */
    private static boolean isFirstMistral(MetadataKeys keys) {
        return number(keys, "block_count") == 32
                && number(keys, "attention.head_count") == 32
                && number(keys, "attention.head_count_kv") == 8
                && number(keys, "context_length") == 32_768
                && number(keys, "expert_count") == 0
                && !keys.has("rope.scaling.factor")
                && keys.positive("rope.freq_base", 10_000f) == 10_000;
    }

    private static int number(MetadataKeys keys, String key) {
        return keys.isArray(key) ? 0 : keys.bounded(key, 0, 0, Integer.MAX_VALUE);
    }

    /** Whether the model's bits may differ from those of Shoal 0.5. */
    public static boolean applyTo(Gguf header) {
        return !of(header).equals(NONE);
    }
}
