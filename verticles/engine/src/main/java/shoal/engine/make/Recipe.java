package shoal.engine.make;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;

/**
 * The dimensions of a model that can be made of random weights: those of a published model, or tiny ones of its family.
 *
 * @param name such as {@code llama-1b}
 * @param headSize the size of queries, keys and values
 * @param feedForward the feed-forward width, of one expert if there are experts
 * @param experts 0 for none
 * @param sharedFeedForward the width of the shared expert, 0 for none
 * @param tied whether the embedding is also the output matrix
 */
public record Recipe(
        String name,
        Family family,
        int layers,
        int hidden,
        int heads,
        int kvHeads,
        int headSize,
        int feedForward,
        int vocabulary,
        int context,
        float ropeBase,
        int experts,
        int expertsUsed,
        int sharedFeedForward,
        boolean tied) {

    /** What sets one family apart in its file. */
    private enum Trait {
        QUERY_KEY_VALUE_BIAS,
        OUTPUT_BIAS,
        FUSED,
        HEAD_NORMS,
        WIDE_NORMS,
        POST_NORMS,
        SINKS,
        LAYER_NORM,
        UNGATED,
        EXPERT_BIAS,
        NORM_BEHIND_ATTENTION,
        HEAD_SIZE_KEYS,
        EXPERT_FEED_FORWARD_KEY
    }

    /** What a family's tiny model has: no experts, routed ones, or a shared one too. */
    private enum FeedForward {
        DENSE,
        ROUTED,
        SHARED
    }

    /** Families by {@code general.architecture}. */
    public enum Family {
        LLAMA("llama", null),
        SMOLLM3("smollm3", "smaug-bpe"),
        QWEN2("qwen2", "qwen2", Trait.QUERY_KEY_VALUE_BIAS),
        QWEN2MOE(
                "qwen2moe",
                "qwen2",
                null,
                3,
                FeedForward.SHARED,
                Trait.QUERY_KEY_VALUE_BIAS,
                Trait.EXPERT_FEED_FORWARD_KEY),
        QWEN3("qwen3", "qwen2", Trait.HEAD_NORMS, Trait.HEAD_SIZE_KEYS),
        QWEN3MOE(
                "qwen3moe",
                "qwen2",
                null,
                3,
                FeedForward.ROUTED,
                Trait.HEAD_NORMS,
                Trait.HEAD_SIZE_KEYS,
                Trait.EXPERT_FEED_FORWARD_KEY),
        GEMMA2("gemma2", null, Trait.POST_NORMS, Trait.HEAD_SIZE_KEYS),
        GEMMA3("gemma3", null, null, 7, FeedForward.DENSE, Trait.POST_NORMS, Trait.HEAD_NORMS, Trait.HEAD_SIZE_KEYS),
        PHI3("phi3", null, Trait.FUSED),
        GPT_OSS(
                "gpt-oss",
                "gpt-4o",
                null,
                3,
                FeedForward.ROUTED,
                Trait.QUERY_KEY_VALUE_BIAS,
                Trait.OUTPUT_BIAS,
                Trait.SINKS,
                Trait.EXPERT_BIAS,
                Trait.NORM_BEHIND_ATTENTION,
                Trait.HEAD_SIZE_KEYS,
                Trait.EXPERT_FEED_FORWARD_KEY),
        OLMOE("olmoe", "olmo", null, 3, FeedForward.ROUTED, Trait.WIDE_NORMS),
        GRANITE("granite", "refact"),
        STARCODER2(
                "starcoder2",
                "starcoder",
                Trait.QUERY_KEY_VALUE_BIAS,
                Trait.OUTPUT_BIAS,
                Trait.LAYER_NORM,
                Trait.UNGATED),
        STABLELM("stablelm", "stablelm2", Trait.QUERY_KEY_VALUE_BIAS, Trait.LAYER_NORM),
        QWEN35("qwen35", "qwen2", QwenBlueprints::qwen35, 4, FeedForward.DENSE),
        QWEN35MOE("qwen35moe", "qwen2", QwenBlueprints::qwen35, 4, FeedForward.SHARED),
        QWEN3NEXT("qwen3next", "qwen2", QwenBlueprints::qwen3next, 4, FeedForward.SHARED),
        QWEN4EXP("qwen4exp", "qwen2", QwenBlueprints::qwen4, 4, FeedForward.SHARED),
        QWEN2VL("qwen2vl", "qwen2", QwenBlueprints::qwen2vl, 3, FeedForward.DENSE),
        QWEN3VL("qwen3vl", "qwen2", QwenBlueprints::qwen3vl, 3, FeedForward.DENSE),
        QWEN3VLMOE("qwen3vlmoe", "qwen2", QwenBlueprints::qwen3vl, 3, FeedForward.ROUTED),
        GEMMA("gemma", null, TransformerBlueprints::plain, 3, FeedForward.DENSE),
        GEMMA3N("gemma3n", null, GemmaBlueprints::gemma3n, 5, FeedForward.DENSE),
        GEMMA4("gemma4", null, GemmaBlueprints::gemma4, 6, FeedForward.DENSE),
        DEEPSEEK2("deepseek2", "deepseek-v3", DeepSeekBlueprints::deepseek2, 3, FeedForward.SHARED),
        DEEPSEEK4("deepseek4", "deepseek-v3", DeepSeekBlueprints::deepseek4, 4, FeedForward.SHARED),
        GLM4MOE("glm4moe", "glm4", TransformerBlueprints::glm4moe, 3, FeedForward.SHARED),
        MINIMAX_M2("minimax-m2", "gpt-4o", TransformerBlueprints::minimax, 3, FeedForward.ROUTED),
        MISTRAL3("mistral3", "tekken", TransformerBlueprints::mistral3, 3, FeedForward.DENSE),
        LFM2("lfm2", "llama-bpe", HybridBlueprints::lfm2, 3, FeedForward.DENSE),
        LFM2MOE("lfm2moe", "llama-bpe", HybridBlueprints::lfm2, 3, FeedForward.ROUTED),
        NEMOTRON_H("nemotron_h", "tekken", HybridBlueprints::nemotron, 7, FeedForward.DENSE),
        NEMOTRON_H_MOE("nemotron_h_moe", "tekken", HybridBlueprints::nemotron, 7, FeedForward.SHARED),
        OLMO2("olmo2", "dbrx", TransformerBlueprints::olmo2, 3, FeedForward.DENSE),
        GRANITEMOE("granitemoe", "refact", TransformerBlueprints::plain, 3, FeedForward.ROUTED),
        LLAMA4("llama4", "gpt-4o", TransformerBlueprints::llama4, 4, FeedForward.SHARED),
        MUSE_GLIMMER("muse-glimmer", "llama4", TransformerBlueprints::museGlimmer, 4, FeedForward.DENSE),
        GRANITEHYBRID("granitehybrid", "dbrx", HybridBlueprints::granite, 4, FeedForward.SHARED),
        GLM5_NEXT("glm5-next", "glm4", DeepSeekBlueprints::glm5Next, 6, FeedForward.SHARED),
        GLM_DSA("glm-dsa", "glm4", DeepSeekBlueprints::glmDsa, 4, FeedForward.SHARED),
        DEEPSEEK32("deepseek32", "deepseek-v3", DeepSeekBlueprints::deepseek32, 3, FeedForward.SHARED),
        MISTRAL4("mistral4", "tekken", DeepSeekBlueprints::mistral4, 3, FeedForward.SHARED);

        private final String architecture;
        private final @Nullable String words;
        private final Set<Trait> traits;
        private final @Nullable Consumer<Blueprint> blueprint;
        private final int tinyLayers;
        private final FeedForward feedForward;

        /**
         * @param words the BPE pre-tokenizer's name, or null for SentencePiece
         * @param blueprint adds the family's tensors and keys
         * @param tinyLayers enough to have one of each kind
         */
        Family(
                String architecture,
                @Nullable String words,
                @Nullable Consumer<Blueprint> blueprint,
                int tinyLayers,
                FeedForward feedForward,
                Trait... traits) {
            this.architecture = architecture;
            this.words = words;
            this.blueprint = blueprint;
            this.tinyLayers = tinyLayers;
            this.feedForward = feedForward;
            this.traits = traits.length == 0 ? EnumSet.noneOf(Trait.class) : EnumSet.copyOf(List.of(traits));
        }

        /** A dense family that its traits describe. */
        Family(String architecture, @Nullable String words, Trait... traits) {
            this(architecture, words, null, 3, FeedForward.DENSE, traits);
        }

        /** As {@code general.architecture} has it. */
        public String architecture() {
            return architecture;
        }

        private boolean has(Trait trait) {
            return traits.contains(trait);
        }
    }

    private static final List<Recipe> NAMED = List.of(
            dense("llama-1b", Family.LLAMA, 22, 2048, 32, 4, 64, 5632, 32_000, 2048, 10_000, false),
            dense("llama-7b", Family.LLAMA, 32, 4096, 32, 32, 128, 11_008, 32_000, 4096, 10_000, false),
            dense("llama-70b", Family.LLAMA, 80, 8192, 64, 8, 128, 28_672, 128_256, 131_072, 5e5f, false),
            dense("llama-100m", Family.LLAMA, 12, 768, 12, 4, 64, 2048, 32_000, 2048, 10_000, false),
            new Recipe(
                    "mixtral-8x7b", Family.LLAMA, 32, 4096, 32, 8, 128, 14_336, 32_000, 32_768, 1e6f, 8, 2, 0, false),
            dense("smollm3-3b", Family.SMOLLM3, 36, 2048, 16, 4, 128, 11_008, 128_256, 65_536, 5e6f, true),
            dense("qwen2-0.5b", Family.QWEN2, 24, 896, 14, 2, 64, 4864, 151_936, 32_768, 1e6f, true),
            new Recipe(
                    "qwen2moe-14b",
                    Family.QWEN2MOE,
                    24,
                    2048,
                    16,
                    16,
                    128,
                    1408,
                    151_936,
                    8192,
                    1e6f,
                    60,
                    4,
                    5632,
                    false),
            dense("qwen3-0.6b", Family.QWEN3, 28, 1024, 16, 8, 128, 3072, 151_936, 40_960, 1e6f, true),
            new Recipe(
                    "qwen3moe-30b",
                    Family.QWEN3MOE,
                    48,
                    2048,
                    32,
                    4,
                    128,
                    768,
                    151_936,
                    40_960,
                    1e6f,
                    128,
                    8,
                    0,
                    false),
            dense("gemma2-2b", Family.GEMMA2, 26, 2304, 8, 4, 256, 9216, 256_000, 8192, 10_000, true),
            dense("gemma3-1b", Family.GEMMA3, 26, 1152, 4, 1, 256, 6912, 262_144, 32_768, 1e6f, true),
            dense("phi3-mini", Family.PHI3, 32, 3072, 32, 32, 96, 8192, 32_064, 4096, 10_000, false),
            new Recipe(
                    "gpt-oss-20b",
                    Family.GPT_OSS,
                    24,
                    2880,
                    64,
                    8,
                    64,
                    2880,
                    201_088,
                    131_072,
                    150_000,
                    32,
                    4,
                    0,
                    false),
            new Recipe("olmoe-7b", Family.OLMOE, 16, 2048, 16, 16, 128, 1024, 50_304, 4096, 10_000, 64, 8, 0, false),
            dense("granite-2b", Family.GRANITE, 40, 2048, 32, 8, 64, 8192, 49_152, 131_072, 5e6f, true),
            dense("starcoder2-3b", Family.STARCODER2, 30, 3072, 24, 2, 128, 12_288, 49_152, 16_384, 1e5f, true),
            dense("stablelm-1.6b", Family.STABLELM, 24, 2048, 32, 32, 64, 5632, 100_352, 4096, 10_000, false),
            dense("qwen35-0.8b", Family.QWEN35, 24, 1024, 8, 2, 256, 3584, 248_320, 262_144, 1e7f, true),
            dense("qwen2vl-1b", Family.QWEN2VL, 18, 1536, 12, 2, 128, 8960, 151_936, 32_768, 1e6f, true),
            dense("qwen3vl-1b", Family.QWEN3VL, 14, 2048, 16, 8, 128, 6144, 151_936, 262_144, 5e6f, true),
            dense("gemma-1b", Family.GEMMA, 8, 2048, 8, 1, 256, 16_384, 65_536, 8192, 10_000, true),
            dense("gemma3n-1b", Family.GEMMA3N, 30, 1024, 8, 2, 256, 4096, 65_536, 32_768, 1e6f, true),
            dense("gemma4-1b", Family.GEMMA4, 15, 1536, 8, 1, 256, 6144, 65_536, 131_072, 1e6f, true),
            dense("mistral3-1b", Family.MISTRAL3, 14, 2048, 16, 4, 128, 6144, 131_072, 262_144, 1e6f, true),
            dense("lfm2-1.2b", Family.LFM2, 16, 2048, 32, 8, 64, 8192, 65_536, 128_000, 1e6f, true),
            dense("nemotron_h-1b", Family.NEMOTRON_H, 28, 2048, 16, 4, 128, 8192, 65_536, 131_072, 10_000, false),
            dense("olmo2-1b", Family.OLMO2, 16, 2048, 16, 16, 128, 8192, 100_352, 4096, 5e5f, false),
            dense("muse-glimmer-30b", Family.MUSE_GLIMMER, 52, 6656, 32, 2, 128, 19_968, 202_048, 131_072, 5e5f, false),
            mixture("qwen35moe-1b", Family.QWEN35MOE, 8, 8, 2, 256, 512, 64, 4, 512),
            new Recipe(
                    "qwen35moe-35b",
                    Family.QWEN35MOE,
                    40,
                    2048,
                    16,
                    2,
                    256,
                    512,
                    248_320,
                    262_144,
                    1e7f,
                    256,
                    8,
                    512,
                    false),
            mixture("qwen3next-1b", Family.QWEN3NEXT, 8, 8, 2, 256, 512, 64, 4, 512),
            mixture("qwen4exp-1b", Family.QWEN4EXP, 8, 8, 2, 256, 512, 64, 4, 512),
            mixture(QwenBlueprints.WITH_LARGE_TABLE, Family.QWEN4EXP, 8, 8, 2, 256, 512, 64, 4, 512),
            mixture("qwen3vlmoe-1b", Family.QWEN3VLMOE, 6, 16, 2, 128, 768, 64, 4, 0),
            mixture("gemma4-moe-1b", Family.GEMMA4, 12, 8, 4, 256, 704, 32, 2, 0),
            mixture("deepseek2-1b", Family.DEEPSEEK2, 10, 16, 1, 128, 512, 64, 4, 512),
            mixture("deepseek4-1b", Family.DEEPSEEK4, 8, 16, 1, 512, 512, 64, 4, 512),
            mixture("glm4moe-1b", Family.GLM4MOE, 9, 24, 2, 128, 512, 64, 4, 512),
            mixture("minimax-m2-1b", Family.MINIMAX_M2, 9, 12, 2, 128, 512, 64, 4, 0),
            mixture("lfm2moe-1b", Family.LFM2MOE, 10, 16, 4, 64, 1024, 32, 4, 0),
            mixture("nemotron_h_moe-1b", Family.NEMOTRON_H_MOE, 21, 16, 2, 128, 768, 64, 4, 1536),
            mixture("granitemoe-1b", Family.GRANITEMOE, 24, 16, 8, 64, 512, 32, 8, 0),
            mixture("llama4-1b", Family.LLAMA4, 8, 10, 2, 128, 2048, 16, 1, 2048),
            mixture("granitehybrid-1b", Family.GRANITEHYBRID, 10, 8, 4, 128, 512, 64, 6, 512),
            mixture("glm5-next-1b", Family.GLM5_NEXT, 8, 16, 1, 128, 512, 64, 4, 512),
            mixture("glm-dsa-1b", Family.GLM_DSA, 8, 16, 1, 128, 512, 64, 4, 512));

    /** Returns the recipes named after models, then a tiny one of each family. */
    public static List<Recipe> all() {
        Stream<Recipe> tiny = Arrays.stream(Family.values()).flatMap(Recipe::tiny);
        return Stream.concat(NAMED.stream(), tiny).toList();
    }

    /** @throws IllegalArgumentException for an unknown name, with the list of names */
    public static Recipe of(String name) {
        return all().stream()
                .filter(recipe -> recipe.name.equals(name))
                .findFirst()
                .orElseThrow(() -> new IllegalArgumentException("there is no model like '" + name + "'; there are "
                        + String.join(", ", all().stream().map(Recipe::name).toList())));
    }

    public Recipe withLayers(int count) {
        return new Recipe(
                name + "-" + count + "-layers",
                family,
                count,
                hidden,
                heads,
                kvHeads,
                headSize,
                feedForward,
                vocabulary,
                context,
                ropeBase,
                experts,
                expertsUsed,
                sharedFeedForward,
                tied);
    }

    private static Recipe dense(
            String name,
            Family family,
            int layers,
            int hidden,
            int heads,
            int kvHeads,
            int headSize,
            int feedForward,
            int vocabulary,
            int context,
            float ropeBase,
            boolean tied) {
        return new Recipe(
                name,
                family,
                layers,
                hidden,
                heads,
                kvHeads,
                headSize,
                feedForward,
                vocabulary,
                context,
                ropeBase,
                0,
                0,
                0,
                tied);
    }

    /** A large mixture of experts scaled down: its heads keep their size, and the rows have 1,024 values. */
    private static Recipe mixture(
            String name,
            Family family,
            int layers,
            int heads,
            int kvHeads,
            int headSize,
            int feedForward,
            int experts,
            int used,
            int shared) {
        return new Recipe(
                name,
                family,
                layers,
                1024,
                heads,
                kvHeads,
                headSize,
                feedForward,
                32_000,
                131_072,
                1e6f,
                experts,
                used,
                shared,
                family == Family.GEMMA4 || family == Family.LFM2MOE);
    }

    private static Stream<Recipe> tiny(Family family) {
        String name = family.architecture + "-tiny";
        return switch (family) {
            case LLAMA ->
                Stream.of(
                        tiny(name, family, 0, 0),
                        new Recipe("mixtral-tiny", family, 3, 256, 4, 2, 64, 256, 512, 2048, 1e6f, 4, 2, 0, false));
            case GEMMA4 -> Stream.of(tiny(name, family, 0, 0), tiny("gemma4-moe-tiny", family, 4, 0));
            case QWEN2MOE -> Stream.of(tiny(name, family, 4, 512));
            default ->
                Stream.of(tiny(
                        name,
                        family,
                        family.feedForward == FeedForward.DENSE ? 0 : 4,
                        family.feedForward == FeedForward.SHARED ? 256 : 0));
        };
    }

    /** Rows of 256, so that every type fits. */
    private static Recipe tiny(String name, Family family, int experts, int shared) {
        boolean tied = family.architecture.startsWith("gemma");
        int headSize =
                family == Family.DEEPSEEK4 ? 128 : 64; // llama.cpp fails where the indexer has heads of the same size.
        return new Recipe(
                name,
                family,
                family.tinyLayers,
                256,
                4,
                2,
                headSize,
                256,
                512,
                2048,
                10_000,
                experts,
                family == Family.LLAMA4 ? 1 : experts / 2,
                shared,
                tied);
    }

    /** Null for the families that their traits describe. */
    private @Nullable Blueprint blueprint() {
        if (family.blueprint == null) {
            return null;
        }
        var b = new Blueprint(this);
        family.blueprint.accept(b);
        return b;
    }

    /** All keys of the file but those of its types. */
    SequencedMap<String, MetadataValue> metadata(String title) {
        var keys = new LinkedHashMap<String, MetadataValue>();
        keys.put("general.architecture", new MetadataValue.Text(family.architecture));
        keys.put("general.type", new MetadataValue.Text("model"));
        keys.put("general.name", new MetadataValue.Text(title));
        number(keys, "context_length", context);
        number(keys, "embedding_length", hidden);
        number(keys, "block_count", layers);
        number(keys, "feed_forward_length", feedForward);
        number(keys, "attention.head_count", heads);
        number(keys, "attention.head_count_kv", kvHeads);
        if (family.has(Trait.HEAD_SIZE_KEYS) || headSize * heads != hidden) {
            number(keys, "attention.key_length", headSize);
            number(keys, "attention.value_length", headSize);
        }
        real(
                keys,
                family.has(Trait.LAYER_NORM) ? "attention.layer_norm_epsilon" : "attention.layer_norm_rms_epsilon",
                1e-5f);
        real(keys, "rope.freq_base", ropeBase);
        number(keys, "rope.dimension_count", family == Family.STABLELM ? headSize / 4 : headSize);
        if (experts > 0) {
            number(keys, "expert_count", experts);
            number(keys, "expert_used_count", expertsUsed);
            if (family.has(Trait.EXPERT_FEED_FORWARD_KEY)) {
                number(keys, "expert_feed_forward_length", feedForward);
            }
        }
        if (sharedFeedForward > 0) {
            number(keys, "expert_shared_feed_forward_length", sharedFeedForward);
        }
        switch (family) {
            case GEMMA2 -> {
                real(keys, "attn_logit_softcapping", 50);
                real(keys, "final_logit_softcapping", 30);
                number(keys, "attention.sliding_window", 4096);
            }
            case GEMMA3 -> number(keys, "attention.sliding_window", 512);
            case GPT_OSS -> {
                number(keys, "attention.sliding_window", 128);
                keys.put(key("rope.scaling.type"), new MetadataValue.Text("yarn"));
                real(keys, "rope.scaling.factor", 32);
                number(keys, "rope.scaling.original_context_length", 4096);
            }
            case GRANITE, GRANITEMOE, GRANITEHYBRID -> {
                real(keys, "logit_scale", 8);
                real(keys, "residual_scale", 0.22f);
                real(keys, "embedding_scale", 12);
                real(keys, "attention.scale", 1f / headSize);
            }
            case STABLELM -> keys.put(key("use_parallel_residual"), new MetadataValue.Bool(false));
            default -> {}
        }
        Blueprint blueprint = blueprint();
        if (blueprint != null) {
            blueprint.keys.forEach((name, value) -> keys.put(key(name), value));
        }
        number(keys, "vocab_size", vocabulary);
        keys.putAll(RandomVocabulary.metadata(vocabulary, family.words));
        return keys;
    }

    /** All tensors, before any is quantised. */
    List<TensorInfo> tensors() {
        Blueprint blueprint = blueprint();
        if (blueprint != null) {
            return blueprint.tensors;
        }
        var all = new ArrayList<TensorInfo>();
        add(all, "token_embd.weight", hidden, vocabulary);
        norm(all, "output_norm", hidden);
        if (!tied) {
            add(all, "output.weight", hidden, vocabulary);
        }
        int queries = heads * headSize;
        int keys = kvHeads * headSize;
        for (int layer = 0; layer < layers; layer++) {
            String block = "blk." + layer + ".";
            norm(all, block + "attn_norm", hidden);
            if (family.has(Trait.FUSED)) {
                add(all, block + "attn_qkv.weight", hidden, queries + 2 * keys);
            } else {
                boolean bias = family.has(Trait.QUERY_KEY_VALUE_BIAS);
                linear(all, block + "attn_q", hidden, queries, bias);
                linear(all, block + "attn_k", hidden, keys, bias);
                linear(all, block + "attn_v", hidden, keys, bias);
            }
            if (family.has(Trait.HEAD_NORMS) || family.has(Trait.WIDE_NORMS)) {
                boolean wide = family.has(Trait.WIDE_NORMS);
                add(all, block + "attn_q_norm.weight", wide ? queries : headSize);
                add(all, block + "attn_k_norm.weight", wide ? keys : headSize);
            }
            linear(all, block + "attn_output", queries, hidden, family.has(Trait.OUTPUT_BIAS));
            if (family.has(Trait.SINKS)) {
                add(all, block + "attn_sinks.weight", heads);
            }
            if (family.has(Trait.POST_NORMS)) {
                add(all, block + "post_attention_norm.weight", hidden);
                add(all, block + "post_ffw_norm.weight", hidden);
            }
            norm(all, block + (family.has(Trait.NORM_BEHIND_ATTENTION) ? "post_attention_norm" : "ffn_norm"), hidden);
            feedForward(all, block);
        }
        return all;
    }

    private void feedForward(List<TensorInfo> all, String block) {
        if (experts > 0) {
            boolean bias = family.has(Trait.EXPERT_BIAS);
            linear(all, block + "ffn_gate_inp", hidden, experts, bias);
            stacked(all, block + "ffn_gate_exps", hidden, feedForward, bias);
            stacked(all, block + "ffn_up_exps", hidden, feedForward, bias);
            stacked(all, block + "ffn_down_exps", feedForward, hidden, bias);
            if (sharedFeedForward > 0) {
                add(all, block + "ffn_gate_inp_shexp.weight", hidden);
                add(all, block + "ffn_gate_shexp.weight", hidden, sharedFeedForward);
                add(all, block + "ffn_up_shexp.weight", hidden, sharedFeedForward);
                add(all, block + "ffn_down_shexp.weight", sharedFeedForward, hidden);
            }
        } else if (family.has(Trait.UNGATED)) {
            linear(all, block + "ffn_up", hidden, feedForward, true);
            linear(all, block + "ffn_down", feedForward, hidden, true);
        } else if (family.has(Trait.FUSED)) {
            add(all, block + "ffn_up.weight", hidden, 2 * feedForward);
            add(all, block + "ffn_down.weight", feedForward, hidden);
        } else {
            add(all, block + "ffn_gate.weight", hidden, feedForward);
            add(all, block + "ffn_up.weight", hidden, feedForward);
            add(all, block + "ffn_down.weight", feedForward, hidden);
        }
    }

    private void norm(List<TensorInfo> all, String name, int size) {
        add(all, name + ".weight", size);
        if (family.has(Trait.LAYER_NORM)) {
            add(all, name + ".bias", size);
        }
    }

    private static void linear(List<TensorInfo> all, String name, int columns, int rows, boolean bias) {
        add(all, name + ".weight", columns, rows);
        if (bias) {
            add(all, name + ".bias", rows);
        }
    }

    private void stacked(List<TensorInfo> all, String name, int columns, int rows, boolean bias) {
        add(all, name + ".weight", columns, rows, experts);
        if (bias) {
            add(all, name + ".bias", rows, experts);
        }
    }

    private static void add(List<TensorInfo> all, String name, long... dimensions) {
        all.add(new TensorInfo(name, Arrays.stream(dimensions).boxed().toList(), GgmlType.F32, 0));
    }

    private String key(String name) {
        return family.architecture + "." + name;
    }

    private void number(SequencedMap<String, MetadataValue> keys, String name, int value) {
        keys.put(key(name), new MetadataValue.UInt32(value));
    }

    private void real(SequencedMap<String, MetadataValue> keys, String name, float value) {
        keys.put(key(name), new MetadataValue.Float32(value));
    }
}
