"""Records what llama.cpp computes on the tiny random model of a family, as FAMILY.json beside this file.

    ./shoal test --family FAMILY

That command installs gguf and llama.cpp's libraries, calls this script, and runs the tests of the family.
"""

import argparse
import importlib
import json
import subprocess
import sys
import tempfile
from pathlib import Path

import gguf
import numpy as np

HERE = Path(__file__).resolve().parent
ASSISTANT = "gemma4-assistant"

# The first is shorter than a tiny model's window or sparse choice, and the second exceeds them.
PROMPTS = [
    "Shoals swim on the tide",
    (
        "Every evening the keeper of the light climbs 112 steps, trims the wick, and writes the weather into a green book. "
        "Then she waits for the boats."
    ),
]
STEPS = 6


def rounded(values):
    return [float(f"{value:.6g}") for value in values]


def make(recipe, folder):
    path = folder / f"{recipe}.gguf"
    shoal = HERE.parents[4] / "shoal"
    options = ["--like", recipe, "--type", "F32", "--pure", "--seed", "1", "--out", path]
    if subprocess.run([shoal, "make-model", *options], check=False, stdout=subprocess.DEVNULL).returncode:
        sys.exit(1)
    return path


def answer(llama, model, text):
    tokens = model.tokenize(text)
    context = llama.Context(model, exact_gelu=True)
    every = context.decode(tokens, 0, all_logits=True)
    exact = {
        "argmax_per_position": [[int(row.argmax()), *rounded([row.max()])] for row in every],
        "logits": rounded(every[-1]),
        "greedy": [],
        "best_logits": [],
    }
    logits = every[-1]
    for step in range(STEPS):
        exact["greedy"].append(int(logits.argmax()))
        exact["best_logits"] += rounded([logits.max()])
        logits = context.decode(exact["greedy"][-1:], len(tokens) + step)
    context.close()
    return {"prompt": text, "prompt_tokens": tokens, "exact": exact}


def draft(llama, model, tokens):
    """The draft block's logits after the tokens and the one that follows them."""
    context = llama.Context(model)
    context.states()
    following = int(context.decode(tokens, 0, all_logits=True)[-1].argmax())
    states = context.get_states(len(tokens))
    block = llama.Context(model, draft_of=context)
    logits = block.draft([*tokens, following], np.vstack([np.zeros_like(states[:1]), states]), 0)
    return {"following": following, "logits": rounded(logits)}


def family(llama, lib, name, folder):
    path = make(f"{name}-tiny", folder)
    model = llama.Model(lib, path)
    prompts = [answer(llama, model, text) for text in PROMPTS]
    if f"{name}.nextn_predict_layers" in gguf.GGUFReader(path).fields:
        prompts[0]["draft"] = draft(llama, model, prompts[0]["prompt_tokens"])
    return {"name": name, "n_ctx": 256, "eog": model.eog, "prompts": prompts}


def write_assistant(path, target):
    """A draft file for gemma4-tiny and gemma4-moe-tiny, with one layer for each kind of attention."""
    hidden, heads, outer, vocabulary, sizes = 32, 2, 256, 512, [64, 128]
    writer = gguf.GGUFWriter(path, ASSISTANT)
    for field in gguf.GGUFReader(target).fields.values():
        if field.name.startswith("tokenizer.") or field.name.startswith(("gemma4.rope.", "gemma4.attention.")):
            name = field.name.replace("gemma4", ASSISTANT)
            writer.add_key_value(name, field.contents(), field.types[0], *field.types[1:])
    keys = writer.kv_data[0]
    for name, value in {
        "context_length": 2048,
        "block_count": 2,
        "nextn_predict_layers": 2,
        "embedding_length": hidden,
        "embedding_length_out": outer,
        "feed_forward_length": hidden,
        "attention.head_count": heads,
        "attention.head_count_kv": [2, 1],
        "attention.shared_kv_layers": 2,
        "attention.sliding_window_pattern": [True, False],
    }.items():
        keys.pop(f"{ASSISTANT}.{name}", None)
        (writer.add_array if isinstance(value, list) else writer.add_uint32)(f"{ASSISTANT}.{name}", value)
    random = np.random.default_rng(1)

    def add(name, *shape):
        noise = random.standard_normal(shape)
        values = 1 + noise / 10 if len(shape) == 1 else noise / np.sqrt(shape[1])
        writer.add_tensor(f"{name}.weight", values.astype(np.float32))

    add("token_embd", vocabulary, hidden)
    add("output_norm", hidden)
    add("nextn.pre_projection", hidden, 2 * outer)
    add("nextn.post_projection", outer, hidden)
    writer.add_tensor("rope_freqs.weight", np.float32([1] * 16 + [1e30] * 48))
    for layer, size in enumerate(sizes):
        block = f"blk.{layer}."
        for norm in ("attn_norm", "post_attention_norm", "ffn_norm", "post_ffw_norm"):
            add(block + norm, hidden)
        for matrix in ("ffn_gate", "ffn_up", "ffn_down"):
            add(block + matrix, hidden, hidden)
        add(block + "attn_q", heads * size, hidden)
        add(block + "attn_q_norm", size)
        add(block + "attn_output", hidden, heads * size)
        add(block + "layer_output_scale", 1)
    writer.write_header_to_file()
    writer.write_kv_data_to_file()
    writer.write_tensors_to_file()
    writer.close()


def assistant(llama, lib, folder):
    """Three guesses after a text that is longer than the window."""
    target = make("gemma4-moe-tiny", folder)
    write_assistant(HERE / f"{ASSISTANT}.gguf", target)
    tokens = [i * 37 % 251 + 5 for i in range(1030)]
    context = llama.Context(llama.Model(lib, target), n_ctx=2048, exact_gelu=True)
    context.states()
    # Making this context empties the cache that the two share.
    block = llama.Context(llama.Model(lib, HERE / f"{ASSISTANT}.gguf"), n_ctx=2048, exact_gelu=True, draft_of=context)
    block.states()
    context.decode(tokens[:1000], 0)
    token = int(context.decode(tokens[1000:], 1000, all_logits=True)[-1].argmax())
    state = context.get_states(30)[-1]
    recorded = {"tokens": len(tokens), "following": token, "guesses": []}
    for _ in range(3):
        logits = block.draft([token], [state], len(tokens))
        token = int(logits.argmax())
        pointer = lib.l._Z26llama_get_embeddings_nextnP13llama_context(block.c)
        state = np.ctypeslib.as_array(pointer, shape=state.shape).copy()
        recorded["guesses"].append(token)
    return {**recorded, "logits": rounded(logits)}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("family")
    parser.add_argument("libraries", help="the folder of libllama")
    parser.add_argument("binding", help="the folder of llamacpp.py")
    arguments = parser.parse_args()
    sys.path.append(arguments.binding)
    llama = importlib.import_module("llamacpp")
    lib = llama.Lib(arguments.libraries)
    with tempfile.TemporaryDirectory() as folder:
        if arguments.family == ASSISTANT:
            recorded = assistant(llama, lib, Path(folder))
        else:
            recorded = family(llama, lib, arguments.family, Path(folder))
    text = json.dumps({"llama.cpp": lib.version(), **recorded}, separators=(",", ":"), allow_nan=False)
    (HERE / f"{arguments.family}.json").write_text(text + "\n")


if __name__ == "__main__":
    main()
