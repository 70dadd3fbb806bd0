"""Writes a tiny model of each family, and what transformers computes with it: python make.py CONVERTER FOLDER [NAME ...]

CONVERTER is the folder of llama.cpp's convert_hf_to_gguf.py, which writes the GGUF files, as it does the published ones. Each
checkpoint stays beside its file. What FOLDER has from the same scripts is not made again.
"""

import copy
import fcntl
import importlib
import json
import logging
import multiprocessing
import pathlib
import random
import shutil
import sys
import traceback
import zlib

import tokenizers
import torch
import transformers
from families import FAMILIES
from safetensors.torch import load_file, save_file

STEPS = 4
END = 257
WORDS = "quay Vixen jumps OVER lazy bridge 1907 fog; whale, Kelp 42 (north) marsh? tin Zephyr 365 cobalt! yarn Drum"


def tiny_tokenizer():
    letters = [*sorted(tokenizers.pre_tokenizers.ByteLevel.alphabet()), "qu"]
    tokenizer = tokenizers.Tokenizer(tokenizers.models.BPE({c: i for i, c in enumerate(letters)}, [("q", "u")]))
    tokenizer.pre_tokenizer = tokenizers.pre_tokenizers.ByteLevel(add_prefix_space=False)
    tokenizer.decoder = tokenizers.decoders.ByteLevel()
    tokenizer.add_special_tokens(["<|endoftext|>"] + [f"<|spare{i}|>" for i in range(30)])
    return transformers.PreTrainedTokenizerFast(tokenizer_object=tokenizer, eos_token="<|endoftext|>")


def build(family, changed):
    settings = family.settings | changed
    text = {"vocab_size": 288, "bos_token_id": END, "eos_token_id": END, "pad_token_id": END, **copy.deepcopy(settings)}
    attention = text.pop("attention", "eager")
    vision = text.pop("vision", None)  # Some families exist only with a picture encoder around them.
    outer = text.pop("outer", {})
    config = transformers.AutoConfig.for_model(
        family.kind, **({"text_config": text, "vision_config": vision, **outer} if vision else text)
    )
    auto = transformers.AutoModelForImageTextToText if vision else transformers.AutoModelForCausalLM
    return (
        (transformers.AutoModel if family.embeds else auto)
        .from_config(config, attn_implementation=attention, experts_implementation="eager", dtype=torch.float32)
        .eval()
    )


def randomise(model, gains):
    """Matrices keep the size of their input. Norms, biases and scales move well away from their defaults."""
    for name, values in model.state_dict().items():
        if name.endswith("tid2eid"):
            values.copy_(torch.rand(len(values), model.config.n_routed_experts).topk(values.shape[1]).indices)
        elif not values.is_floating_point():
            continue
        elif name.endswith("A_log"):
            values.uniform_(-4, 0.5)
        elif name.endswith("dt_bias"):
            values.normal_(-1, 1)
        elif name.endswith("sinks"):
            values.normal_(2, 2)
        elif "correction_bias" in name or "expert_bias" in name:
            values.normal_(0, 0.1)
        elif values.dim() < 2 or name.endswith("bias"):
            values.add_(0.2 * torch.randn_like(values))
        else:
            values.normal_(0, (2.5 if "embed" in name or "lm_head" in name else 1.3) / values.shape[-1] ** 0.5)
        for part, gain in gains.items():
            if part in name:
                values.mul_(gain)


def logprobs(model, ids):
    return model(torch.tensor([ids]), use_cache=False).logits[0, -STEPS:].double().log_softmax(-1)


def stack_experts(self, layer, matrix, key):
    """In place of DeepSeek V4's, which takes only MXFP4. Quantised weights would hide small faults."""
    names = [f"layers.{layer}.ffn.experts.{i}.{matrix}.weight" for i in range(self.hparams["n_routed_experts"])]
    eager = importlib.import_module("conversion").base.LazyTorchTensor.to_eager
    stacked = torch.stack([eager(self.model_tensors[name]()) for name in names])
    self.gguf_writer.add_tensor(self.format_tensor_name(key, layer), stacked.numpy())
    return names


def set_vocab(self):
    self._set_vocab_gpt2()
    if "type_vocab_size" in self.hparams:
        self.gguf_writer.add_token_type_count(self.hparams["type_vocab_size"])


def convert(folder, file, family):
    conversion = importlib.import_module("conversion")
    config = json.loads((folder / "config.json").read_text()) | family.published
    (folder / "config.json").write_text(json.dumps({key: value for key, value in config.items() if value is not ...}))
    # Without AutoConfig, the converter reads config.json as it stands. It knows no tiny tokenizer.
    conversion.base.AutoConfig = None if family.published else transformers.AutoConfig
    conversion.base.TextModel.get_vocab_base_pre = lambda *_: "gpt-2"
    conversion.get_model_class(config["architectures"][0]).set_vocab = set_vocab
    conversion.get_model_class("DeepseekV4ForCausalLM")._write_mxfp4_expert_tensor = stack_experts
    conversion.get_model_class("NomicBertModel")._is_tokenizer_xlmroberta = lambda _: False
    sys.argv = ["convert", str(folder), "--outtype", "f32", "--outfile", str(file), *family.options]
    importlib.import_module("convert_hf_to_gguf").main()


def generate(model, control, prompt):
    ids = list(prompt)
    for _ in range(STEPS):
        rows = logprobs(model, ids)
        ids.append(int(rows[-1].argmax()))
    top = rows.topk(8)
    return {
        "control": float((logprobs(control, ids[:-1]).gather(1, top.indices) - top.values).abs().max()),
        "top": [list(zip(*step, strict=True)) for step in zip(top.indices.tolist(), top.values.tolist(), strict=True)],
    }


def embed(model, control, prompt):
    ours, other = (
        torch.nn.functional.normalize(each(torch.tensor([prompt])).last_hidden_state.mean(1))[0]
        for each in (model, control)
    )
    return {"control": float((ours - other).abs().max()), "embedding": ours.tolist()}


def save(folder, family, model, tokenizer):
    model.save_pretrained(folder)
    tokenizer.save_pretrained(folder)
    if family.as_published:
        weights = folder / "model.safetensors"
        save_file(dict(family.as_published(*each) for each in load_file(weights).items()), weights)
    if family.embeds:
        (folder / "1_Pooling").mkdir()
        (folder / "1_Pooling/config.json").write_text(json.dumps({"pooling_mode": "mean"}))
        (folder / "modules.json").write_text(
            json.dumps([{"type": "sentence_transformers.models.Pooling", "path": "1_Pooling"}])
        )


def make(folder, name):
    family = FAMILIES[name]
    torch.manual_seed(zlib.crc32(name.encode()))
    tokenizer = tiny_tokenizer()
    prompt = " ".join(random.Random(1).choices(WORDS.split(), k=family.words))
    model, ids = build(family, {}), tokenizer.encode(prompt)
    randomise(model, family.gains)
    control = build(family, family.control)
    control.load_state_dict(model.state_dict(), strict=False)
    result = (embed if family.embeds else generate)(model, control, ids)
    save(folder / name, family, model, tokenizer)
    convert(folder / name, folder / f"{name}.gguf", family)
    return result | {"prompt": prompt, "prompt_tokens": ids, "context": family.context}


def write(folder, name):
    shutil.rmtree(folder / name, ignore_errors=True)
    try:
        result = make(folder, name)
    except (Exception, SystemExit):  # noqa: BLE001 (the family's own test fails with it, and the others still run)
        result = {"error": traceback.format_exc(-3)}
    (folder / f"{name}.json").write_text(json.dumps(result))


def write_all(converter, folder, names):
    sys.path[:0] = [converter, f"{converter}/gguf-py"]
    logging.basicConfig(level=logging.ERROR)
    transformers.logging.disable_progress_bar()
    torch.set_grad_enabled(False)
    torch.set_num_threads(1)
    importlib.import_module("convert_hf_to_gguf")
    importlib.import_module("transformers.modeling_utils")
    # The converter keeps state in its classes, so each family gets a process of its own.
    with multiprocessing.get_context("fork").Pool(2, maxtasksperchild=1) as pool:
        pool.starmap(write, [(folder, name) for name in names], chunksize=1)


def main(converter, place, *names):
    folder = pathlib.Path(place)
    folder.mkdir(parents=True, exist_ok=True)
    scripts = "".join(path.read_text() for path in sorted(pathlib.Path(__file__).parent.glob("*.py")))
    stamp = folder / f"{zlib.crc32((converter + scripts).encode())}.made"
    with folder.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if names:
            write_all(converter, folder, names)
        elif not stamp.exists():
            shutil.rmtree(folder)
            folder.mkdir()
            write_all(converter, folder, FAMILIES)
            stamp.touch()


if __name__ == "__main__":
    main(*sys.argv[1:])
