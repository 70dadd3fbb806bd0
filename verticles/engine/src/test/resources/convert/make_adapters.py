"""Has PEFT save adapters for the tiny checkpoints, and records their logits. Usage: make_adapters.py PATH_TO_LLAMA_CPP_SOURCE"""

import json
import pathlib
import tempfile

import make
import peft
import safetensors.torch
import torch
import transformers

ALL = dict(target_modules="all-linear")
ADAPTERS = {
    "qwen35": ALL,
    "qwen35moe": dict(target_modules=r".*(attn\.\w+_proj.*|shared_expert\.\w+_proj|shared_expert_gate)"),
    "gemma4-e2b": ALL,
    "qwen2": dict(target_modules=["q_proj", "v_proj"], bias="all", use_rslora=True),
    "llama": dict(
        target_modules=["q_proj", "k_proj", "embed_tokens", "lm_head"],
        rank_pattern={"k_proj": 3},
        alpha_pattern={r"^model\.layers\.\d+\.self_attn\.q_proj": 7},
    ),
}
BASES = {}
for file in ("checkpoints.json", "hybrid.json"):
    BASES |= json.loads((make.HERE / file).read_text())

references = {}
for name, settings in ADAPTERS.items():
    base = BASES[name]
    with tempfile.TemporaryDirectory() as temporary:
        folder = pathlib.Path(temporary)
        (folder / "config.json").write_text(json.dumps(base["config"]))
        weights = {key: make.weights(key, shape, base["dtype"]) for key, shape in base["shapes"].items()}
        safetensors.torch.save_file(weights, folder / "model.safetensors")
        model = getattr(transformers, base["config"]["architectures"][0]).from_pretrained(folder, dtype=torch.float32)
    model.name_or_path = name
    torch.manual_seed(1)
    model = peft.get_peft_model(model, peft.LoraConfig(r=2, lora_alpha=4, **settings))
    text = torch.tensor([make.PROMPT])
    optimiser = torch.optim.Adam([each for each in model.parameters() if each.requires_grad], 0.05)
    for _ in range(3):
        model(input_ids=text, labels=text).loss.backward()
        optimiser.step()
    out = make.HERE / "adapters" / name
    model.eval().save_pretrained(out, save_embedding_layers=name == "llama")
    (out / "README.md").unlink()
    references[name] = [round(x, 5) for x in model(input_ids=text).logits[0, -1, :32].tolist()]
make.write("adapters.json", {"peft": peft.__version__, "prompt": make.PROMPT} | references)
