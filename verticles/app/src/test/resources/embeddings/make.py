"""Writes published.json: what sentence-transformers gives for published models. Needs `pip install sentence-transformers`."""

import base64
import json
import pathlib

import sentence_transformers as st

QUERY = "How many people live in Berlin?"
TEXTS = [
    "Berlin had about 3.7 million inhabitants in 2022.",
    "Berlin is known for its museums.",
    "",
    "Café ÉCOLE naïve Straße, İstanbul, ΟΔΟΣ: don't!",
    "柏林有多少人？ベルリンの人口です。베를린 인구",
    "Население Берлина, बर्लिन की आबादी, سكان برلين 🙂",
    "\ufeffif (x ≠ 42) {\r\n\treturn " + "ab" * 60 + ";\u00a0}",
    " ".join(f"In {1900 + i} the town had {7 * i} people." for i in range(70)),
]


def vectors(name):
    """Each vector has length 1 and is stored as base64 of little-endian halves."""
    found = st.SentenceTransformer(name).encode(TEXTS, normalize_embeddings=True)
    return [base64.b64encode(vector.astype("<f2").tobytes()).decode() for vector in found]


def ranking(name):
    return [
        {"index": int(hit["corpus_id"]), "score": round(float(hit["score"]), 5)}
        for hit in st.CrossEncoder(name).rank(QUERY, TEXTS)
    ]


references = {"sentence-transformers": st.__version__, "query": QUERY, "texts": TEXTS}
references |= {name: vectors(name) for name in ["sentence-transformers/all-MiniLM-L6-v2", "intfloat/e5-small-v2"]}
references |= {name: ranking(name) for name in ["cross-encoder/ms-marco-MiniLM-L6-v2"]}
pathlib.Path(__file__).with_name("published.json").write_text(json.dumps(references, indent=1) + "\n")
