"""Writes the references for Qwen 3.5 and Gemma 4. Usage: make_hybrid.py PATH_TO_LLAMA_CPP_SOURCE"""

import json
import pathlib
import tempfile

import make
import safetensors.torch
import torch
import transformers

SIZES = dict(vocab_size=512, hidden_size=32, num_attention_heads=4, num_key_value_heads=2, head_dim=16)
EXPERTS = dict(num_experts=3, moe_intermediate_size=32)
QWEN = SIZES | dict(
    num_hidden_layers=2,
    layer_types=["linear_attention", "full_attention"],
    linear_num_key_heads=2,
    linear_num_value_heads=6,
    linear_key_head_dim=16,
    linear_value_head_dim=16,
    mtp_num_hidden_layers=1,
    rope_parameters=dict(rope_type="default", rope_theta=1e7, partial_rotary_factor=0.5, mrope_section=[2, 1, 1]),
)
GEMMA = SIZES | dict(
    num_hidden_layers=4,
    layer_types=["sliding_attention", "full_attention"] * 2,
    intermediate_size=32,
    sliding_window=8,
    global_head_dim=32,
    final_logit_softcapping=30.0,
)


def checkpoints():
    vision = dict(depth=1, hidden_size=16, intermediate_size=16, num_heads=2, out_hidden_size=32, patch_size=2)
    dense = dict(text_config=QWEN | dict(intermediate_size=64), vision_config=vision)
    yield "qwen35", "qwen3_5", "Qwen3_5ForConditionalGeneration", dense
    routed = QWEN | EXPERTS | dict(num_experts_per_tok=2, shared_expert_intermediate_size=64)
    yield "qwen35moe", "qwen3_5_moe_text", "Qwen3_5MoeForCausalLM", routed
    small = dict(hidden_size_per_layer_input=8, vocab_size_per_layer_input=512, num_kv_shared_layers=2)
    small = dict(text_config=GEMMA | small | dict(use_double_wide_mlp=True))
    yield "gemma4-e2b", "gemma4", "Gemma4ForConditionalGeneration", small
    large = GEMMA | dict(attention_k_eq_v=True, num_global_key_value_heads=1)
    routed = large | EXPERTS | dict(enable_moe_block=True, top_k_experts=2, hidden_size_per_layer_input=0)
    yield "gemma4-moe", "gemma4_text", "Gemma4ForCausalLM", routed
    yield "gemma4-dense", "gemma4_unified_text", "Gemma4UnifiedForCausalLM", large


def draft_block(shapes):
    """transformers has no class for it, so the names are those of the published checkpoints."""
    block = {"mtp.layers.0." + name.split("layers.1.")[1]: s for name, s in shapes.items() if "layers.1." in name}
    norms = {f"mtp.{name}.weight": [32] for name in ["norm", "pre_fc_norm_embedding", "pre_fc_norm_hidden"]}
    return block | norms | {"mtp.fc.weight": [32, 64]}


def reference(folder, name, config):
    model_class = getattr(transformers, config["architectures"][0])
    (folder / "config.json").write_text(json.dumps(config))
    model_class(transformers.AutoConfig.from_pretrained(folder)).save_pretrained(folder)
    file = folder / "model.safetensors"
    shapes = {key: list(tensor.shape) for key, tensor in safetensors.torch.load_file(file).items()}
    safetensors.torch.save_file({key: make.weights(key, shape, "BF16") for key, shape in shapes.items()}, file)
    logits = model_class.from_pretrained(folder, dtype=torch.float32)(torch.tensor([make.PROMPT])).logits[0, -1, :32]
    return {
        "dtype": "BF16",
        "config": config,
        "saved_config": json.loads((folder / "config.json").read_text()),
        "shapes": shapes | (draft_block(shapes) if name == "qwen35" else {}),
        "prompt": make.PROMPT,
        "logits": [round(x, 5) for x in logits.tolist()],
    }


references = {}
for name, model_type, class_name, settings in checkpoints():
    with tempfile.TemporaryDirectory() as temporary:
        config = dict(model_type=model_type, architectures=[class_name]) | settings
        references[name] = reference(pathlib.Path(temporary), name, config)
make.write("hybrid.json", references)
