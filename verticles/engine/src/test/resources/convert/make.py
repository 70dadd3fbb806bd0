"""Writes the converter tests' tokenizers and references. Usage: make.py PATH_TO_LLAMA_CPP_SOURCE"""

import hashlib
import io
import json
import logging
import pathlib
import random
import runpy
import shutil
import sys
import tempfile
import zlib

LLAMA_CPP = pathlib.Path(sys.argv[1]).resolve()
sys.path[:0] = [str(LLAMA_CPP), str(LLAMA_CPP / "gguf-py")]

import gguf
import numpy as np
import safetensors.torch
import sentencepiece
import tokenizers
import torch
import transformers

HERE = pathlib.Path(__file__).parent
SENTENCES = [
    "The shoal's nodes share the layers, and they'll answer in 1234567 ms.",
    "    if (x ==   42) {\n\t\treturn theAnswer;\r\n        }\n\n",
    "größerÄrger caféÉté приветМир नमस्ते 你好 🙂",
]
ADDED = {
    "<|end|>": {"special": True},
    "<think>": {},
    "k>the": {},
    "<l>": {"lstrip": True},
    "<r>": {"rstrip": True},
    "swer": {"single_word": True},
    "<n>": {"normalized": True},
}
PROMPT = [(37 * i + 5) % 400 for i in range(24)]


def write(name, entries):
    """One line for each entry keeps diffs readable."""
    lines = (json.dumps({k: v}, ensure_ascii=False, separators=(",", ":"))[1:-1] for k, v in entries.items())
    (HERE / name).write_text("{\n" + ",\n".join(lines) + "\n}\n", encoding="utf-8")


def train_sentencepiece():
    model = io.BytesIO()
    sentencepiece.SentencePieceTrainer.train(
        sentence_iterator=iter(SENTENCES),
        model_writer=model,
        model_type="bpe",
        vocab_size=400,
        byte_fallback=True,
        normalization_rule_name="identity",
        remove_extra_whitespaces=False,
        allow_whitespace_only_pieces=True,
        minloglevel=2,
    )
    (HERE / "tokenizer.model").write_bytes(model.getvalue())
    return sentencepiece.SentencePieceProcessor(model_proto=model.getvalue())


def train_bpe(name, byte_level):
    """Merges cross word boundaries, so a wrong split gives other ids."""
    tokenizer = tokenizers.Tokenizer(tokenizers.models.BPE(byte_fallback=not byte_level))
    pre = tokenizers.pre_tokenizers
    tokenizer.pre_tokenizer = (
        pre.ByteLevel(add_prefix_space=False, use_regex=False) if byte_level else pre.Metaspace(split=False)
    )
    tokenizer.train_from_iterator(
        SENTENCES,
        tokenizers.trainers.BpeTrainer(
            max_token_length=7,
            show_progress=False,
            initial_alphabet=pre.ByteLevel.alphabet() if byte_level else [],
            special_tokens=["<unk>", "<s>"] + ([] if byte_level else [f"<0x{b:02X}>" for b in range(256)]),
        ),
    )
    data = json.loads(tokenizer.to_str())
    data["added_tokens"] = data["added_tokens"][:2]
    vocab = data["model"]["vocab"]
    if byte_level:  # SmolLM2 also has no token for the byte 0x14
        vocab["qz"] = vocab.pop(chr(0x114))
    for unmerged in ["zq", "</s>"]:
        vocab[unmerged] = len(vocab)
    tokenizer = tokenizers.Tokenizer.from_str(json.dumps(data))
    tokenizer.add_tokens(
        [tokenizers.AddedToken(text, **{"normalized": False, **flags}) for text, flags in ADDED.items()]
    )
    data = json.loads(tokenizer.to_str())
    if not byte_level:  # the older form of merges
        data["model"]["merges"] = [" ".join(pair) for pair in data["model"]["merges"]]
    write(name, data)
    return data


def pipelines():
    byte_level = {"type": "ByteLevel", "add_prefix_space": False, "trim_offsets": True, "use_regex": True}

    def split(regex, behavior="Isolated"):
        step = {
            "type": "Split",
            "pattern": {"Regex": regex + r"|\s*[\r\n]+|\s+(?!\S)|\s+"},
            "behavior": behavior,
            "invert": behavior == "Removed",
        }
        return {"pre_tokenizer": {"type": "Sequence", "pretokenizers": [step, {**byte_level, "use_regex": False}]}}

    ending, lead, symbols = r"(?i:'s|'t|'re|'ve|'m|'ll|'d)", r"[^\r\n\p{L}\p{N}]?", r"| ?[^\s\p{L}\p{N}]+"
    upper, lower = r"[\p{Lu}\p{Lt}\p{Lm}\p{Lo}\p{M}]", r"[\p{Ll}\p{Lm}\p{Lo}\p{M}]"
    letters = ending + "|" + lead + r"\p{L}+|\p{N}%s" + symbols + r"[\r\n]*"
    cases = f"{lead}{upper}*{lower}+%s|{lead}{upper}+{lower}*%s|" + r"\p{N}%s" + symbols + r"[\r\n/]*"
    template = tokenizers.processors.TemplateProcessing(single="<s> $A", special_tokens=[("<s>", 1)])
    bos = {"post_processor": json.loads(template.__getstate__())}
    replace = {"type": "Replace", "pattern": {"String": " "}, "content": "▁"}
    digits = {"type": "Digits", "individual_digits": True}
    yield "gpt2", True, False, {"pre_tokenizer": byte_level}
    yield "smollm", True, False, {"pre_tokenizer": {"type": "Sequence", "pretokenizers": [digits, byte_level]}}
    yield "llama3", True, True, split(letters % "{1,3}") | bos
    yield "llama3-merged", True, False, split(letters % "{1,3}", "Removed")
    yield "qwen", True, False, split(letters % "") | {"normalizer": {"type": "NFC"}}
    yield "tekken", True, True, split(cases % ("", "", "")) | bos
    yield "gpt4o", True, True, split(cases % (ending + "?", ending + "?", "{1,3}"))
    yield (
        "llama2",
        False,
        False,
        bos
        | {
            "pre_tokenizer": None,
            "normalizer": {"type": "Sequence", "normalizers": [{"type": "Prepend", "prepend": "▁"}, replace]},
        },
    )
    yield (
        "gemma",
        False,
        False,
        bos
        | {
            "normalizer": replace,
            "pre_tokenizer": {
                "type": "Split",
                "pattern": {"String": " "},
                "behavior": "MergedWithPrevious",
                "invert": False,
            },
        },
    )
    for scheme in ["first", "always", "never"]:
        yield (
            "metaspace-" + scheme,
            False,
            False,
            bos
            | {"pre_tokenizer": {"type": "Metaspace", "replacement": "▁", "prepend_scheme": scheme, "split": False}},
        )


def tokenizer_references():
    rng = random.Random(1)
    parts = [*ADDED, "<s>", "</s>", " ", " ", "   ", "\n", "\u00a0", "the", "an", "zq", "'LL", "42", "e\u0301", "▁"]
    plain = SENTENCES + ["", " ", " the", "zq", "cafe\u0301 🐟"]
    texts = plain + [
        "<s>the<s> the",
        "a  <l> b <r>  c",
        "answer swer",
        "<think>the",
        "a <n> b<n>",
        "a</s>",
        "x \x14=\x14=",
    ]
    texts += ["".join(rng.choices(parts, k=8)) for _ in range(16)]
    names = {True: "byte-level.json", False: "byte-fallback.json"}
    bases = {byte_level: train_bpe(name, byte_level) for byte_level, name in names.items()}
    write("texts.json", {"texts": texts, "sentencepiece": train_sentencepiece().encode(plain, add_bos=True)})
    references = {}
    for name, byte_level, ignore_merges, steps in pipelines():
        data = bases[byte_level] | steps
        data["model"]["ignore_merges"] = ignore_merges
        tokenizer = tokenizers.Tokenizer.from_str(json.dumps(data))
        references[name] = {
            "base": names[byte_level],
            "ignore_merges": ignore_merges,
            "steps": steps,
            "ids": [tokenizer.encode(text).ids for text in texts],
        }
    write("tokenizers.json", references)


def checkpoints():
    sizes = dict(
        vocab_size=512,
        hidden_size=64,
        intermediate_size=96,
        num_hidden_layers=2,
        num_attention_heads=4,
        num_key_value_heads=2,
    )

    def config(model_type, prefix, **settings):
        return dict(model_type=model_type, architectures=[prefix + "ForCausalLM"]) | sizes | settings

    llama3 = dict(rope_type="llama3", low_freq_factor=1.0, high_freq_factor=4.0, original_max_position_embeddings=8192)
    yarn = dict(factor=4.0, original_max_position_embeddings=256)
    gemma = dict(num_hidden_layers=6, sliding_window=8)
    yield (
        "llama",
        "F16",
        config("llama", "Llama", attention_bias=True, mlp_bias=True, rope_scaling=dict(type="linear", factor=2.0)),
    )
    # Q spans two chunks of the writer, whose boundary falls inside a row.
    yield (
        "llama3.1",
        "BF16",
        config(
            "llama",
            "Llama",
            hidden_size=288,
            intermediate_size=256,
            head_dim=128,
            rope_theta=5e5,
            max_position_embeddings=131072,
            rope_scaling=llama3 | dict(factor=8.0),
        ),
    )
    yield (
        "llama3.2",
        "BF16",
        config(
            "llama",
            "Llama",
            head_dim=64,
            tie_word_embeddings=True,
            max_position_embeddings=131072,
            rope_parameters=llama3 | dict(factor=32.0, rope_theta=5e5),
        ),
    )
    yield (
        "mistral",
        "F32",
        config("mistral", "Mistral", head_dim=32, rope_theta=1e6, sliding_window=None, rms_norm_eps=1e-5),
    )
    yield "qwen2", "BF16", config("qwen2", "Qwen2", max_position_embeddings=256, rope_scaling=yarn | dict(type="yarn"))
    yield (
        "qwen3",
        "BF16",
        config(
            "qwen3",
            "Qwen3",
            tie_word_embeddings=True,
            max_position_embeddings=1024,
            rope_parameters=yarn | dict(rope_type="yarn", rope_theta=1e6, attention_factor=1.3, beta_fast=16.0),
        ),
    )
    factors = dict(attention_multiplier=0.1, embedding_multiplier=3.0, residual_multiplier=0.5, logits_scaling=2.0)
    yield "granitemoe", "BF16", config("granitemoe", "GraniteMoe", num_local_experts=4, **factors)
    yield (
        "gemma3",
        "F16",
        config(
            "gemma3_text",
            "Gemma3",
            **gemma,
            head_dim=32,
            query_pre_attn_scalar=32,
            final_logit_softcapping=3.0,
            rope_parameters=dict(
                full_attention=dict(rope_type="default", rope_theta=2e5),
                sliding_attention=dict(rope_type="default", rope_theta=500.0),
            ),
        ),
    )
    yield (
        "gemma3-vision",
        "BF16",
        dict(
            model_type="gemma3",
            architectures=["Gemma3ForConditionalGeneration"],
            mm_tokens_per_image=4,
            text_config=dict(
                gemma,
                model_type="gemma3_text",
                vocab_size=512,
                hidden_size=32,
                intermediate_size=64,
                rope_scaling=dict(rope_type="linear", factor=8.0),
            ),
            vision_config=dict(
                hidden_size=8,
                intermediate_size=8,
                num_hidden_layers=1,
                num_attention_heads=1,
                image_size=8,
                patch_size=2,
                vision_use_head=False,
            ),
        ),
    )


def weights(name, shape, dtype):
    """The same values as TinyCheckpoint.value."""
    x = np.arange(np.prod(shape), dtype=np.uint32) + np.uint32(zlib.crc32(name.encode()))
    for _ in range(2):
        x = (x ^ (x >> 16)) * np.uint32(0x45D9F3B)
    values = (x.view(np.int32) >> 8).astype(np.float32) / (1 << (23 if len(shape) == 1 else 25))
    if dtype == "BF16":
        values = (values.view(np.int32) & -65536).view(np.float32)
    return (
        torch.from_numpy(values)
        .reshape(shape)
        .to({"F32": torch.float32, "F16": torch.half, "BF16": torch.bfloat16}[dtype])
    )


def converted_digest(folder, outtype):
    out = folder / "out.gguf"
    sys.argv = ["convert", str(folder), "--outtype", outtype.lower(), "--outfile", str(out)]
    runpy.run_path(str(LLAMA_CPP / "convert_hf_to_gguf.py"), run_name="__main__")
    digest = hashlib.sha256()
    for tensor in sorted(gguf.GGUFReader(out).tensors, key=lambda t: t.name):
        digest.update(
            f"{tensor.name} {tensor.tensor_type.name} {tensor.shape.tolist()}".encode() + tensor.data.tobytes()
        )
    return digest.hexdigest()


def checkpoint_reference(folder, dtype, config):
    model_class = getattr(transformers, config["architectures"][0])
    (folder / "config.json").write_text(json.dumps(config))
    shutil.copy(HERE / "tokenizer.model", folder)
    model_class(transformers.AutoConfig.from_pretrained(folder)).save_pretrained(folder / "saved")
    shapes = {
        name: list(t.shape) for name, t in safetensors.torch.load_file(folder / "saved/model.safetensors").items()
    }
    safetensors.torch.save_file(
        {name: weights(name, shape, dtype) for name, shape in shapes.items()}, folder / "model.safetensors"
    )
    logits = model_class.from_pretrained(folder, dtype=torch.float32)(torch.tensor([PROMPT])).logits[0, -1, :32]
    return {
        "dtype": dtype,
        "config": config,
        "shapes": dict(sorted(shapes.items())),
        "prompt": PROMPT,
        "logits": [round(x, 5) for x in logits.tolist()],
        "digests": {outtype: converted_digest(folder, outtype) for outtype in ["F32", "F16", "BF16", "Q8_0"]},
    }


def main():
    logging.basicConfig(level=logging.ERROR)
    tokenizer_references()
    references = {}
    for name, dtype, config in checkpoints():
        with tempfile.TemporaryDirectory() as folder:
            references[name] = checkpoint_reference(pathlib.Path(folder), dtype, config)
    write("checkpoints.json", references)
    write("versions.json", {m.__name__: m.__version__ for m in [torch, transformers, tokenizers, sentencepiece]})


if __name__ == "__main__":
    main()
