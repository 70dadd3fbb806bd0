"""Published settings, shrunk so that a prompt of 570 tokens passes each window and each original context."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace


@dataclass
class Family:
    kind: str
    settings: dict
    control: dict
    """One setting changed. That must move transformers' result, or the prompt would not try it."""
    gains: dict = field(default_factory=dict)
    options: list = field(default_factory=list)
    published: dict = field(default_factory=dict)
    """Keys that the publisher spells otherwise than transformers saves them. An ellipsis removes one."""
    as_published: Callable | None = None
    """The same for a tensor: gives its name and values."""
    embeds: bool = False
    words: int = 110
    context: int = 1024


BASE = dict(hidden_size=48, intermediate_size=64, num_attention_heads=4, num_key_value_heads=2)
FAMILIES = {}


def family(name, kind, settings, control, **more):
    FAMILIES[name] = Family(kind, BASE | settings, control, **more)


def rope(theta, kind="default", **more):
    return dict(rope_parameters=dict(rope_type=kind, rope_theta=float(theta), **more))


MROPE = dict(partial_rotary_factor=0.25, mrope_section=[11, 11, 10], mrope_interleaved=True)
QWEN = dict(
    num_hidden_layers=4,
    head_dim=256,
    num_attention_heads=2,
    num_key_value_heads=1,
    linear_key_head_dim=16,
    linear_value_head_dim=16,
    linear_num_key_heads=2,
    linear_num_value_heads=6,
    max_position_embeddings=262144,
    **rope(1e7, **MROPE),
)
QWEN_MOE = dict(num_experts=8, num_experts_per_tok=3, moe_intermediate_size=16, shared_expert_intermediate_size=32)
family("qwen35", "qwen3_5_text", QWEN, rope(1e6, **MROPE), options=["--no-mtp"])
family(
    "qwen35-yarn",
    "qwen3_5_text",
    QWEN | rope(1e7, "yarn", factor=4.0, original_max_position_embeddings=256, **MROPE),
    rope(1e7, **MROPE),
    options=["--no-mtp"],
)
family("qwen35-moe", "qwen3_5_moe_text", QWEN | QWEN_MOE, dict(num_experts_per_tok=2), options=["--no-mtp"])

S, F = "sliding_attention", "full_attention"
GEMMA = dict(
    head_dim=32,
    global_head_dim=64,
    sliding_window=128,
    final_logit_softcapping=30.0,
    vocab_size_per_layer_input=288,
    num_hidden_layers=6,
)
GEMMA_GAINS = {"q_norm": 0.6, "k_norm": 0.6, "lm_head": 0.3, "model.norm": 3}
family(
    "gemma4-e",
    "gemma4_text",
    GEMMA
    | dict(
        layer_types=[S, S, F] * 2,
        num_kv_shared_layers=3,
        use_double_wide_mlp=True,
        hidden_size_per_layer_input=16,
        num_key_value_heads=1,
    ),
    dict(sliding_window=127),
    gains=GEMMA_GAINS,
)
family(
    "gemma4-moe",
    "gemma4_text",
    GEMMA
    | dict(
        layer_types=[S] * 5 + [F],
        hidden_size_per_layer_input=0,
        attention_k_eq_v=True,
        num_global_key_value_heads=1,
        enable_moe_block=True,
        num_experts=6,
        top_k_experts=3,
        moe_intermediate_size=16,
    ),
    dict(sliding_window=127),
    gains=GEMMA_GAINS | {"router.proj": 7},
)

OSS = dict(
    num_hidden_layers=2,
    hidden_size=64,
    head_dim=64,
    num_local_experts=6,
    num_experts_per_tok=4,
    sliding_window=128,
    max_position_embeddings=131072,
)


def oss(truncate):
    return rope(
        150000,
        "yarn",
        factor=32.0,
        beta_fast=32.0,
        beta_slow=1.0,
        truncate=truncate,
        original_max_position_embeddings=4096,
    )


family("gpt-oss", "gpt_oss", OSS | oss(False), oss(True), gains={"gate_up_proj": 3, "down_proj": 0.15})
FAMILIES["gpt-oss-first"] = replace(FAMILIES["gpt-oss"], published=oss(None))  # The first files lack that key.
family(
    "gpt-oss-truncated",
    "gpt_oss",
    OSS | oss(True),
    dict(sliding_window=127),
    gains={"gate_up_proj": 3, "down_proj": 0.15},
)

family(
    "granite4-h",
    "granitemoehybrid",
    dict(
        num_hidden_layers=4,
        hidden_size=64,
        layer_types=["mamba", "mamba", "attention", "mamba"],
        position_embedding_type="nope",
        mamba_n_heads=8,
        mamba_d_head=16,
        mamba_d_state=32,
        mamba_n_groups=1,
        mamba_chunk_size=32,
        intermediate_size=16,
        shared_intermediate_size=32,
        num_local_experts=8,
        num_experts_per_tok=3,
        embedding_multiplier=12.0,
        residual_multiplier=0.22,
        attention_multiplier=0.0625,
        logits_scaling=6.0,
        tie_word_embeddings=True,
        max_position_embeddings=131072,
    ),
    dict(attention_multiplier=0.25),
    gains={"lm_head": 0.03, "model.norm": 200, "q_proj": 4},
    published=dict(layer_types=["mamba", "mamba", "attention", "mamba"]),
)

ROUTED = dict(
    num_hidden_layers=3,
    n_routed_experts=8,
    num_experts_per_tok=3,
    n_shared_experts=1,
    moe_intermediate_size=16,
    n_group=1,
    topk_group=1,
    norm_topk_prob=True,
)
MLA = dict(
    num_key_value_heads=4, q_lora_rank=32, kv_lora_rank=32, qk_rope_head_dim=64, qk_nope_head_dim=32, v_head_dim=32
)
family(
    "glm4-moe",
    "glm4_moe",
    ROUTED
    | dict(
        head_dim=64,
        attention_bias=True,
        use_qk_norm=True,
        first_k_dense_replace=1,
        routed_scaling_factor=2.5,
        **rope(1e6, partial_rotary_factor=0.5),
    ),
    dict(routed_scaling_factor=1.0),
)
family(
    "glm47-flash",
    "glm4_moe_lite",
    ROUTED | MLA | dict(first_k_dense_replace=1, routed_scaling_factor=1.8, **rope(1e6)),
    dict(routed_scaling_factor=1.0),
    published=dict(scoring_func="sigmoid"),
)  # Engines guess this from the real model's size.


def mistral(theta, factor, length, beta):
    return rope(
        theta,
        "yarn",
        factor=factor,
        original_max_position_embeddings=length,
        beta_fast=32.0,
        beta_slow=1.0,
        mscale=1.0,
        mscale_all_dim=1.0,
        llama_4_scaling_beta=beta,
    )


family(
    "ministral3",
    "ministral3",
    dict(num_hidden_layers=2, head_dim=128, max_position_embeddings=4096, **mistral(1e6, 16.0, 256, 0.1)),
    mistral(1e6, 16.0, 256, 0.0),
)
EYES = dict(hidden_size=32, intermediate_size=32, num_hidden_layers=1, num_attention_heads=2)
family(
    "mistral4",
    "mistral3",
    ROUTED
    | MLA
    | dict(
        model_type="mistral4",
        vision=EYES | dict(model_type="pixtral"),
        outer=dict(tie_word_embeddings=False),
        qk_nope_head_dim=64,
        first_k_dense_replace=0,
        max_position_embeddings=32768,
        **mistral(1e4, 128.0, 256, 0.1),
    ),
    mistral(1e4, 128.0, 256, 0.0),
)
family(
    "mistral4-short",
    "mistral3",
    FAMILIES["mistral4"].settings | dict(max_position_embeddings=1048576, **mistral(1e4, 128.0, 8192, 0.1)),
    mistral(1e4, 64.0, 8192, 0.1),
)

NEMOTRON = dict(head_dim=32, mamba_num_heads=8, mamba_head_dim=16, ssm_state_size=16, n_groups=4, chunk_size=32)
family(
    "nemotron-h",
    "nemotron_h",
    NEMOTRON | dict(hybrid_override_pattern="M-M*-M-"),
    dict(mlp_hidden_act="relu"),
    published=dict.fromkeys(
        ["layers_block_type", "num_experts_per_tok", "n_routed_experts", "n_group", "topk_group"], ...
    )
    | dict(hybrid_override_pattern="M-M*-M-", num_hidden_layers=7),
)
family(
    "nemotron3-moe",
    "nemotron_h",
    NEMOTRON
    | dict(
        hybrid_override_pattern="MEM*EME",
        n_routed_experts=8,
        num_experts_per_tok=3,
        moe_intermediate_size=32,
        moe_shared_expert_intermediate_size=64,
        routed_scaling_factor=2.5,
    ),
    dict(routed_scaling_factor=1.0),
)

LFM = dict(hidden_size=64, num_hidden_layers=5, layer_types=["conv", "conv", F, "conv", F], **rope(1e6))
family("lfm2", "lfm2", LFM | dict(block_auto_adjust_ff_dim=False), rope(1e5))
family(
    "lfm2-moe",
    "lfm2_moe",
    LFM | dict(num_dense_layers=2, num_experts=8, num_experts_per_tok=4, moe_intermediate_size=16),
    dict(norm_topk_prob=False),
)

family(
    "muse-glimmer",
    "muse_glimmer",
    dict(
        num_hidden_layers=4,
        head_dim=32,
        sliding_window=128,
        vision=EYES,
        outer=dict(out_hidden_size=128, projector_hidden_size=32),
    ),
    dict(sliding_window=127),
    gains={"lm_head": 5},
)
INDEX = dict(
    index_topk=128,
    index_head_dim=128,
    index_n_heads=16,
    q_lora_rank=16,
    first_k_dense_replace=1,
    routed_scaling_factor=2.5,
)
family(
    "glm5",
    "glm_moe_dsa",
    ROUTED | MLA | INDEX | dict(indexer_types=["full", "full", "shared"], **rope(1e6)),
    dict(index_topk=1024),
    options=["--no-mtp"],
)
family(
    "glm53-flash",
    "glm5_next",
    ROUTED
    | MLA
    | INDEX
    | dict(
        num_hidden_layers=4,
        qk_rope_head_dim=0,
        mla_use_nope=True,
        mlp_layer_types=["dense"] + ["sparse"] * 3,
        index_kpool=4,
        linear_attn_config=dict(num_heads=4, head_dim=16, short_conv_kernel_size=4, gate_lower_bound=-5.0),
        vision=dict(
            depth=1,
            hidden_size=32,
            num_heads=2,
            out_hidden_size=48,
            intermediate_size=32,
            projection_intermediate_size=32,
        ),
    ),
    dict(index_topk=1024),
    options=["--no-mtp"],
)
family(
    "qwen38-next",
    "qwen4_exp_text",
    QWEN
    | QWEN_MOE
    | dict(
        hc_lowrank=8,
        ple_layer_ids=[2],
        heads_per_ngram=2,
        ngram_vocab_size_base=200,
        split_ngram_parts=2,
        output_gate_type="sigmoid",
        indexer_n_heads=8,
        indexer_kv_heads=1,
        indexer_head_dim=128,
        indexer_budget=128,
        indexer_compress_ratio=4,
    ),
    dict(indexer_budget=1024),
    options=["--no-mtp"],
    published=dict(layer_types=["linear_attention"] * 3 + [F]),
)
family(
    "nemotron3-latent",
    "nemotron_h",
    FAMILIES["nemotron3-moe"].settings | dict(moe_latent_size=32, routed_scaling_factor=5.0),
    dict(routed_scaling_factor=2.5),
)
FAMILIES["qwen35-moe-fused"] = replace(
    FAMILIES["qwen35-moe"], options=["--no-mtp", "--fuse-qkv", "--fuse-gate-up-exps"]
)

TWO = dict(num_hidden_layers=2, max_position_embeddings=4096)


def yarn(theta, factor, **more):
    return rope(theta, "yarn", factor=factor, original_max_position_embeddings=256, **more)


def llama3(theta, factor, high=4.0):
    return rope(
        theta, "llama3", factor=factor, low_freq_factor=1.0, high_freq_factor=high, original_max_position_embeddings=256
    )


family("llama3", "llama", TWO | dict(head_dim=64) | llama3(5e5, 8.0), rope(5e5))
family(
    "llama-linear", "llama", TWO | dict(head_dim=32, attention_bias=True) | rope(1e4, "linear", factor=4.0), rope(1e4)
)
family("mistral", "mistral", TWO | dict(head_dim=32, sliding_window=None) | rope(1e6), rope(1e5))
family(
    "mixtral",
    "mixtral",
    TWO | dict(head_dim=32, num_local_experts=8, num_experts_per_tok=2) | rope(1e6),
    dict(num_experts_per_tok=3),
)
family(
    "smollm3", "smollm3", TWO | dict(num_hidden_layers=4, hidden_size=64) | yarn(5e6, 2.0), dict(no_rope_layers=[1] * 4)
)

EXPERTS = dict(num_experts=8, num_experts_per_tok=3, moe_intermediate_size=16)
WIDE = TWO | dict(hidden_size=128)
family("qwen2", "qwen2", WIDE | yarn(1e6, 4.0), rope(1e6))
family(
    "qwen2-moe",
    "qwen2_moe",
    WIDE | EXPERTS | dict(shared_expert_intermediate_size=32) | rope(1e6),
    dict(norm_topk_prob=True),
)
family("qwen3", "qwen3", TWO | dict(head_dim=64) | yarn(1e6, 4.0), rope(1e6))
family(
    "qwen3-moe",
    "qwen3_moe",
    TWO | EXPERTS | dict(head_dim=64, norm_topk_prob=True) | rope(1e6),
    dict(norm_topk_prob=False),
)
family(
    "qwen3-next",
    "qwen3_next",
    QWEN | QWEN_MOE | rope(1e7, partial_rotary_factor=0.25),
    dict(norm_topk_prob=False),
    options=["--no-mtp"],
)
SIGHT = dict(depth=1, hidden_size=32, intermediate_size=32, num_heads=2, out_hidden_size=48)
VL = (
    TWO
    | dict(head_dim=128, vision=SIGHT | dict(deepstack_visual_indexes=[0]))
    | rope(5e6, mrope_section=[24, 20, 20], mrope_interleaved=True)
)
family("qwen3-vl", "qwen3_vl", VL, rope(1e6, mrope_section=[24, 20, 20], mrope_interleaved=True))
family(
    "qwen3-vl-moe",
    "qwen3_vl_moe",
    VL | EXPERTS,
    dict(num_experts_per_tok=2),
    as_published=lambda name, values: (name, values.mT.contiguous() if ".experts." in name else values),
)
family(
    "qwen25-vl",
    "qwen2_5_vl",
    WIDE | dict(vision=SIGHT) | rope(1e6, mrope_section=[4, 6, 6]),
    rope(1e5, mrope_section=[4, 6, 6]),
)

OLD_GEMMA = TWO | dict(head_dim=32, query_pre_attn_scalar=32, sliding_window=128)
family("gemma", "gemma", TWO | dict(head_dim=32), rope(1e5))
family("gemma2", "gemma2", OLD_GEMMA, dict(sliding_window=127), gains={"q_proj": 2})
family(
    "gemma2-27b",
    "gemma2",
    OLD_GEMMA | dict(num_hidden_layers=46, query_pre_attn_scalar=12, intermediate_size=16),
    dict(query_pre_attn_scalar=32),
    gains={"q_proj": 0.3},
)
GEMMA3_ROPES = dict(
    rope_parameters={
        S: dict(rope_type="default", rope_theta=1e4),
        F: dict(rope_type="linear", factor=8.0, rope_theta=1e6),
    }
)
family("gemma3", "gemma3_text", OLD_GEMMA | GEMMA3_ROPES | dict(num_hidden_layers=7), dict(sliding_window=127))
family(
    "gemma3-27b",
    "gemma3_text",
    OLD_GEMMA | GEMMA3_ROPES | dict(num_hidden_layers=62, query_pre_attn_scalar=12, intermediate_size=16),
    dict(query_pre_attn_scalar=32),
    gains={"q_proj": 0.3},
)
# The sparse layers have their published width: Shoal takes a sample's deviation there, which differs by 1 / (2 × width).
family(
    "gemma3n",
    "gemma3n_text",
    dict(
        num_hidden_layers=30,
        intermediate_size=[8192] * 10 + [32] * 20,
        head_dim=32,
        sliding_window=128,
        num_kv_shared_layers=10,
        laurel_rank=64,
        vocab_size_per_layer_input=288,
        hidden_size_per_layer_input=256,
        activation_sparsity_pattern=[0.95] * 10 + [0.0] * 20,
    ),
    dict(sliding_window=127),
    gains={"q_norm": 0.3, "k_norm": 0.3, "coefs": 0.05, "post_": 0.3},
)


def longrope(pairs, **more):
    return dict(original_max_position_embeddings=256) | rope(
        1e4,
        "longrope",
        short_factor=[1 + i / 20 for i in range(pairs)],
        long_factor=[1.0 + 2 * i for i in range(pairs)],
        original_max_position_embeddings=256,
        **more,
    )


PHI = WIDE | dict(original_max_position_embeddings=4096)
family("phi3", "phi3", PHI | dict(sliding_window=127), dict(sliding_window=128))
family("phi35", "phi3", PHI | dict(sliding_window=262144) | longrope(16), rope(1e4))
family("phi35-short", "phi3", PHI | dict(sliding_window=262144) | longrope(16), rope(1e4), words=40, context=256)
family(
    "phi4-mini",
    "phi3",
    PHI | dict(sliding_window=262144) | longrope(12, partial_rotary_factor=0.75),
    rope(1e4, partial_rotary_factor=0.75),
)
family("phi4", "phi3", PHI | rope(2.5e5), rope(1e4))

family(
    "olmoe",
    "olmoe",
    WIDE | dict(num_experts=8, num_experts_per_tok=3, num_key_value_heads=4),
    dict(norm_topk_prob=True),
)
family("olmo2", "olmo2", WIDE | rope(5e5), rope(1e5))
OLMO3_ROPES = {
    S: dict(rope_type="default", rope_theta=5e5),
    F: yarn(5e5, 8.0, attention_factor=1.2079441541679836)["rope_parameters"],
}
family(
    "olmo3",
    "olmo3",
    WIDE | dict(num_hidden_layers=4, sliding_window=128, rope_parameters=OLMO3_ROPES),
    dict(sliding_window=127),
)
GRANITE = (
    WIDE
    | dict(embedding_multiplier=12.0, residual_multiplier=0.22, attention_multiplier=0.0625, logits_scaling=2.0)
    | rope(1e7)
)
family("granite", "granite", GRANITE, dict(attention_multiplier=0.25), gains={"embed": 0.1})
family(
    "granite-moe",
    "granitemoe",
    GRANITE | dict(num_local_experts=8, num_experts_per_tok=3),
    dict(num_experts_per_tok=2),
    gains={"embed": 0.1},
)
family(
    "starcoder2",
    "starcoder2",
    WIDE | dict(max_position_embeddings=16384, sliding_window=4096) | rope(1e5) | dict(attention="sdpa"),
    dict(sliding_window=None),
    words=780,
    context=8192,
)
family(
    "stablelm",
    "stablelm",
    WIDE | dict(use_qkv_bias=True) | rope(1e4, partial_rotary_factor=0.25),
    rope(1e5, partial_rotary_factor=0.25),
)

SEEK = ROUTED | MLA | dict(first_k_dense_replace=1, max_position_embeddings=10240)
GROUPS = dict(n_routed_experts=16, n_group=4, topk_group=2)
family(
    "deepseek-v2-lite",
    "deepseek_v2",
    SEEK
    | dict(q_lora_rank=None, norm_topk_prob=False, topk_method="greedy", n_shared_experts=2)
    | yarn(1e4, 40.0, mscale=0.707, mscale_all_dim=0.707),
    rope(1e4),
)
family(
    "deepseek-v2",
    "deepseek_v2",
    SEEK
    | GROUPS
    | dict(norm_topk_prob=False, topk_method="group_limited_greedy", routed_scaling_factor=16.0)
    | yarn(1e4, 40.0, mscale=0.707, mscale_all_dim=0.707),
    dict(topk_method="greedy"),
)
V3 = SEEK | GROUPS | dict(routed_scaling_factor=2.5) | yarn(1e4, 40.0, mscale=1.0, mscale_all_dim=1.0)
family(
    "deepseek-v3",
    "deepseek_v3",
    V3,
    dict(topk_group=4),
    published=dict(scoring_func="sigmoid", num_nextn_predict_layers=0),
)
family(
    "kimi-k2",
    "deepseek_v3",
    SEEK
    | dict(routed_scaling_factor=2.827)
    | yarn(5e4, 32.0, mscale=1.0, mscale_all_dim=1.0, beta_fast=1.0, beta_slow=1.0),
    yarn(5e4, 32.0, mscale=1.0, mscale_all_dim=1.0),
    published=dict(scoring_func="sigmoid", num_nextn_predict_layers=0),
)
# The first files of these three lack the keys for their groups of experts, or for YaRN's fast bound.
NO_GROUPS = dict(n_group=..., topk_group=..., num_nextn_predict_layers=0)
family(
    "deepseek-v2-first",
    "deepseek_v2",
    FAMILIES["deepseek-v2"].settings | dict(n_routed_experts=160, num_experts_per_tok=6, n_group=8, topk_group=3),
    dict(topk_method="greedy"),
    published=NO_GROUPS,
)
family(
    "deepseek-v3-first",
    "deepseek_v3",
    V3 | dict(n_routed_experts=256, num_experts_per_tok=8, n_group=8, topk_group=4),
    dict(topk_group=8),
    published=NO_GROUPS | dict(scoring_func="sigmoid"),
)
family(
    "kimi-k2-first",
    "deepseek_v3",
    FAMILIES["kimi-k2"].settings | dict(n_routed_experts=384, num_experts_per_tok=8),
    FAMILIES["kimi-k2"].control,
    published=FAMILIES["kimi-k2"].published | FAMILIES["kimi-k2"].control,
)
family("deepseek-v32", "deepseek_v32", V3 | INDEX, dict(index_topk=1024), options=["--no-mtp"])
V4 = dict(num_hidden_layers=4, compress_ratios=[0, 4, 128, 4], num_hash_layers=1, qk_rope_head_dim=64)


def v4_name(name):
    name = name.removeprefix("model.").replace("embed_tokens", "embed")
    return name.replace("hc_head.hc_", "hc_head_").replace("attn.norm", "attn.kv_norm")


V4_YARN = dict(factor=16.0, original_max_position_embeddings=256, beta_fast=32.0, beta_slow=1.0)
family(
    "deepseek-v4",
    "deepseek_v4",
    V4
    | dict(
        num_key_value_heads=1,
        head_dim=128,
        q_lora_rank=32,
        o_groups=2,
        o_lora_rank=16,
        n_routed_experts=8,
        num_experts_per_tok=3,
        moe_intermediate_size=32,
        index_n_heads=16,
        index_topk=32,
        max_position_embeddings=4096,
    )
    | rope(1e4, "yarn", **V4_YARN),
    dict(index_topk=1024),
    options=["--no-mtp"],
    published=V4 | dict(rope_parameters=..., rope_scaling=V4_YARN | dict(type="yarn")),
    as_published=lambda name, values: (v4_name(name), values),
)
family(
    "minimax-m2",
    "minimax_m2",
    TWO | dict(head_dim=64, num_local_experts=8, num_experts_per_tok=3) | rope(5e6, partial_rotary_factor=0.5),
    dict(num_experts_per_tok=2),
    published=dict(rotary_dim=32, scoring_func="sigmoid"),
)

# Shoal has Llama 4's chunk of 8,192 tokens as a constant, as llama.cpp has, so these prompts are longer.
LLAMA4 = dict(
    num_hidden_layers=4,
    head_dim=32,
    num_attention_heads=2,
    num_key_value_heads=1,
    intermediate_size=16,
    intermediate_size_mlp=32,
    attention="sdpa",
)
family(
    "llama4-scout",
    "llama4_text",
    LLAMA4 | dict(num_local_experts=16) | llama3(5e5, 16.0, high=1.0),
    dict(attn_temperature_tuning=False),
    words=1620,
    context=16384,
    gains={"gate_up_proj": 0.8, "down_proj": 1.5},
)
family(
    "llama4-maverick",
    "llama4_text",
    LLAMA4 | dict(num_local_experts=128, interleave_moe_layer_step=2, use_qk_norm=False) | rope(5e5),
    dict(use_qk_norm=True),
)

family(
    "embedding-gemma",
    "gemma3_text",
    OLD_GEMMA | dict(num_hidden_layers=7, use_bidirectional_attention=True),
    dict(sliding_window=112),
    embeds=True,
    published=dict(sliding_window=128),
)
family(
    "nomic-bert",
    "nomic_bert",
    dict(num_hidden_layers=2, hidden_size=64, head_dim=16, num_key_value_heads=4, max_position_embeddings=2048)
    | rope(1e3),
    rope(1e4),
    embeds=True,
    published=dict(
        n_positions=8192,
        max_position_embeddings=...,
        n_inner=64,
        activation_function="swiglu",
        causal=False,
        qkv_proj_bias=False,
        mlp_fc1_bias=False,
        mlp_fc2_bias=False,
        prenorm=False,
        rotary_emb_fraction=1.0,
        rotary_emb_interleaved=False,
        rotary_emb_scale_base=None,
    ),
)
family(
    "modern-bert",
    "modernbert",
    dict(
        num_hidden_layers=4,
        hidden_size=64,
        num_key_value_heads=4,
        local_attention=128,
        cls_token_id=257,
        sep_token_id=257,
    ),
    dict(local_attention=112),
    embeds=True,
    published=dict(global_attn_every_n_layers=3, layer_norm_eps=1e-5),
)
FAMILIES["modern-bert-silu"] = replace(
    FAMILIES["modern-bert"], settings=FAMILIES["modern-bert"].settings | dict(hidden_activation="silu")
)

family(
    "glm4", "glm4", TWO | dict(head_dim=64) | rope(1e4, partial_rotary_factor=0.5), rope(1e5, partial_rotary_factor=0.5)
)
family(
    "cohere2",
    "cohere2",
    WIDE | dict(num_hidden_layers=4, sliding_window=128, logit_scale=0.25) | rope(5e4),
    dict(sliding_window=127),
    gains={"model.norm": 4},
    published=dict(rotary_pct=1.0),
)
EXAONE = TWO | dict(num_hidden_layers=4, head_dim=64) | llama3(1e6, 16.0)
family("exaone4", "exaone4", EXAONE | dict(sliding_window=128, sliding_window_pattern=4), dict(sliding_window=127))
family("exaone4-small", "exaone4", EXAONE | dict(sliding_window=None, layer_types=[F] * 4), rope(1e6))
family("ernie45", "ernie4_5", TWO | dict(head_dim=64) | rope(5e5), rope(1e5))
family(
    "ernie45-moe",
    "ernie4_5_moe",
    WIDE | dict(num_hidden_layers=3, moe_num_experts=8, moe_k=3, moe_intermediate_size=24, moe_num_shared_experts=2),
    dict(moe_k=2),
)
family(
    "hunyuan-dense",
    "hunyuan_v1_dense",
    TWO | dict(head_dim=64, max_position_embeddings=262144) | rope(1e4, "dynamic", alpha=1000.0, factor=1.0),
    rope(1e4),
)
family("seed-oss", "seed_oss", TWO | dict(head_dim=64) | rope(1e7), rope(1e6))
family(
    "phi2",
    "phi",
    WIDE | dict(hidden_size=80, intermediate_size=320, num_key_value_heads=4) | rope(1e4, partial_rotary_factor=0.4),
    rope(1e4, partial_rotary_factor=0.2),
)
LFM3 = dict(num_hidden_layers=5, head_dim=64, layer_types=["conv", F, "conv", S, "conv"], sliding_window=128)
family("lfm3", "lfm3", LFM3, dict(sliding_window=127))
family("lfm3-plain", "lfm3", LFM3 | dict(use_sandwich_norm=False, use_attention_gate=False), dict(sliding_window=127))
family(
    "flint",
    "flint",
    EXPERTS | dict(num_hidden_layers=5, head_dim=32, sliding_window=129, shared_expert_intermediate_size=32),
    dict(sliding_window=128),
    published=dict(no_rope_layer_indices=[0, 1, 4], router_expert_bias=False, scoring_func="sigmoid"),
)

# The thresholds and caps are so low that about half of the values reach them.
INKLING = dict(
    unpadded_vocab_size=288,
    vocab_size=320,
    num_hidden_layers=5,
    layer_types=["hybrid_sliding", "hybrid"] * 2 + ["hybrid_sliding"],
    n_layers_per_attn_res_block=2,
    head_dim=32,
    swa_head_dim=16,
    swa_num_attention_heads=6,
    swa_num_key_value_heads=3,
    sliding_window_size=128,
    rel_extent=200,
    d_rel=8,
    log_scaling_n_floor=256,
    qk_l2_clip_threshold=5.0,
    rel_l2_clip_threshold=3.0,
    mlp_gate_softcap=1.5,
    mlp_up_softcap=2.5,
    intermediate_size=16,
    moe_intermediate_size=16,
    n_routed_experts=8,
    num_experts_per_tok=3,
    route_scale=2.0,
)
INKLING_GAINS = {"query": 6, "norm.scale": 5, "bias.proj": 4}
family("inkling2", "inkling2_text", INKLING, dict(log_scaling_alpha=0.0), gains=INKLING_GAINS)
family(
    "inkling2-mini",
    "inkling2_loop_text",
    INKLING
    | dict(
        num_hidden_layers=8,
        layer_types=["hybrid_sliding", "hybrid"] * 4,
        loop_config=dict(core_start=2, core_end=6, num_passes=3, gate_rank=8, is_varloop=False),
    ),
    dict(loop_config=dict(core_start=2, core_end=6, num_passes=2, gate_rank=8, is_varloop=False)),
    gains=INKLING_GAINS,
)
