"""Writes a tiny projector of Gemma 4 12B's kind in llama.cpp's layout, with the vectors that transformers computes as a key.

pip install torch transformers gguf
"""

from pathlib import Path

import gguf
import torch
from transformers import Gemma4UnifiedTextConfig, Gemma4UnifiedVisionConfig
from transformers.models.gemma4_unified.modeling_gemma4_unified import Gemma4UnifiedVisionEmbedder

SIDE, COLUMNS, ROWS, WIDTH = 6, 3, 2, 32
torch.manual_seed(1)
torch.set_grad_enabled(False)
config = Gemma4UnifiedVisionConfig(patch_size=2, mm_embed_dim=WIDTH, mm_posemb_size=16, output_proj_dims=WIDTH)
model = Gemma4UnifiedVisionEmbedder(config, Gemma4UnifiedTextConfig(hidden_size=WIDTH))
for parameter in model.parameters():
    parameter.normal_(0, 0.5)
pixels = (torch.arange(ROWS * COLUMNS * SIDE * SIDE * 3) ** 2 % 251 / 255).reshape(ROWS, SIDE, COLUMNS, SIDE, 3)
places = torch.tensor([[[column, row] for row in range(ROWS) for column in range(COLUMNS)]])
vectors = model(pixels.transpose(1, 2).reshape(1, ROWS * COLUMNS, -1), places, return_dict=True).pooler_output


def colour_by_colour(values):
    return values.unflatten(-1, (-1, 3)).transpose(-1, -2).flatten(-2)


tensors = {
    "v.patch_embd.weight": colour_by_colour(model.patch_dense.weight),
    "v.patch_embd.bias": model.patch_dense.bias,
    "v.position_embd.weight": model.pos_embedding.transpose(0, 1),
    "mm.input_projection.weight": model.multimodal_embedder.embedding_projection.weight,
}
for number, norm in enumerate((model.patch_ln1, model.patch_ln2, model.pos_norm), 1):
    for name, values in norm.named_parameters():
        tensors[f"v.patch_norm.{number}.{name}"] = colour_by_colour(values) if number == 1 else values
out = gguf.GGUFWriter(Path(__file__).with_suffix(".gguf"), "clip")
out.add_clip_vision_projector_type("gemma4uv")
for key, value in dict(patch_size=2, embedding_length=WIDTH, projection_dim=WIDTH, block_count=0).items():
    out.add_uint32("clip.vision." + key, value)
out.add_vision_attention_layernorm_eps(config.rms_norm_eps)
out.add_vision_image_mean([0.0] * 3)
out.add_vision_image_std([1.0] * 3)
out.add_array("reference.vectors", vectors.flatten().tolist())
for name, values in tensors.items():
    out.add_tensor(name, values.detach().contiguous().numpy())
out.write_header_to_file()
out.write_kv_data_to_file()
out.write_tensors_to_file()
