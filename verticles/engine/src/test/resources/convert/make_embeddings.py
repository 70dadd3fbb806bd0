"""Writes embeddings.json: tiny checkpoints as sentence-transformers saves them, and what it computes with them."""

import json
import pathlib
import string
import tempfile
import zlib

import numpy as np
import sentence_transformers as st
import torch
import transformers

HERE = pathlib.Path(__file__).parent
LONG = "the river runs through the town, " * 9
TEXTS = ["", "The river", "Café İÉ ΟΣ ≠", "한 漢字 कि", "a\x0bb\x85c\u00add e▁f", "a" * 101 + " [SEP] b", LONG]
PAIRS = [["river?", "the town"], ["river?", ""], ["river?", LONG], [LONG, "town"], [LONG, LONG], [LONG + "a", LONG]]
LETTERS = string.ascii_lowercase + "οσς\u1112\u1161\u11abकि"
PIECES = [
    "[PAD]",
    "[UNK]",
    "[CLS]",
    "[SEP]",
    "[MASK]",
    "the",
    "river",
    *",?=漢",
    *LETTERS,
    *("##" + c for c in LETTERS),
]
SIZES = dict(
    hidden_size=64, intermediate_size=96, num_hidden_layers=2, num_attention_heads=4, max_position_embeddings=96
)


def weights(name, shape):
    """The same values as in TinyCheckpoint.java."""
    x = np.arange(np.prod(shape), dtype=np.uint32) + np.uint32(zlib.crc32(name.encode()))
    for _ in range(2):
        x = (x ^ x >> 16) * np.uint32(0x45D9F3B)
    return torch.tensor((x.view(np.int32) >> 8) / (1 << (23 if len(shape) == 1 else 25))).reshape(shape)


def reference(model, tokenizer, pooling):
    shapes = {name: list(tensor.shape) for name, tensor in model.state_dict().items()}
    model.load_state_dict({name: weights(name, shape) for name, shape in shapes.items()})
    with tempfile.TemporaryDirectory() as folder:
        model.save_pretrained(folder)
        tokenizer.save_pretrained(folder)
        if pooling:
            whole = st.SentenceTransformer(folder)
            whole[1] = type(whole[1])(SIZES["hidden_size"], pooling)
            whole.max_seq_length = 80
            vectors = whole.encode(TEXTS, batch_size=1)
            cases = [
                {
                    "text": text,
                    "tokens": tokenizer(text, truncation=True, max_length=80).input_ids,
                    "start": [round(float(x), 6) for x in vector[:8]],
                }
                for text, vector in zip(TEXTS, vectors)
            ]
        else:
            whole = st.CrossEncoder(folder, activation_fn=torch.nn.Identity())
            cases = [
                {"query": q, "document": d, "score": round(float(score), 6)}
                for (q, d), score in zip(PAIRS, whole.predict(PAIRS))
            ]
        saved = pathlib.Path(folder, "saved")
        whole.save(str(saved), create_model_card=False)
        files = {
            file.relative_to(saved).as_posix(): json.loads(file.read_text()) for file in sorted(saved.rglob("*.json"))
        }
    return {"config": files.pop("config.json"), "dtype": "F32", "shapes": shapes, "files": files, "cases": cases}


bert = transformers.BertConfig(vocab_size=len(PIECES), num_labels=1, **SIZES)
qwen = transformers.Qwen3Config(vocab_size=512, num_key_value_heads=2, head_dim=16, **SIZES)
word_pieces = transformers.BertTokenizer({piece: i for i, piece in enumerate(PIECES)})
byte_tokens = [
    token for token in json.loads((HERE / "byte-level.json").read_text())["model"]["vocab"] if len(token) == 1
]
byte_pairs = transformers.Qwen2Tokenizer(
    {token: i for i, token in enumerate(byte_tokens + ["he"])}, [("h", "e")], add_eos_token=True
)
entries = {
    "bert-mean": reference(transformers.BertModel(bert), word_pieces, "mean"),
    "bert-cls": reference(transformers.BertModel(bert), word_pieces, "cls"),
    "bert-rank": reference(transformers.BertForSequenceClassification(bert), word_pieces, None),
    "qwen3-last": reference(transformers.Qwen3Model(qwen), byte_pairs, "lasttoken"),
}
lines = (json.dumps({k: v}, separators=(",", ":"))[1:-1] for k, v in entries.items())
(HERE / "embeddings.json").write_text("{\n" + ",\n".join(lines) + "\n}\n")
