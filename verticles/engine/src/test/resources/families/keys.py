"""Lists the keys that llama.cpp reads for Shoal's families, as keys.json beside this file.

python keys.py PATH_TO_LLAMA_CPP_SOURCE VERSION [NEW_FAMILY…]
"""

import json
import re
import sys
from pathlib import Path

OUT = Path(__file__).with_name("keys.json")
SOURCE = Path(sys.argv[1]) / "src"


def code(*paths):
    return "\n".join(re.sub(r"(?m)^\s*//.*", "", path.read_text()) for path in paths)


NAMES = dict(re.findall(r'\{\s*(LLM_\w+),\s*"([^"]+)"\s*\}', code(SOURCE / "llama-arch.cpp")))
MODEL = re.sub(r"(?ms)::load_swa_pattern.*?^}", "", code(SOURCE / "llama-model.cpp"))
FAMILIES = code(*sorted((SOURCE / "models").iterdir()))


def keys(text):
    text = text.replace("load_swa_pattern(ml", "LLM_KV_ATTENTION_SLIDING_WINDOW_PATTERN")
    names = {NAMES[each] for each in re.findall(r"LLM_KV_\w+", text) if each in NAMES}
    return sorted(name.removeprefix("%s.") for name in names if name.startswith(("%s.", "tokenizer.")))


def methods(name):
    """Those of a class, and of the family that it inherits its keys from."""
    own = "".join(re.findall(rf"(?ms)^\w[^\n]*\b{name}::(?![^\n]*;$).*?^}}", FAMILIES))
    parent = re.search(rf"struct {name} : public (\w+)", FAMILIES)[1]
    inherits = f"{name}::load_arch_hparams" not in own or f"{parent}::load_arch_hparams" in own
    return own + (methods(parent) if inherits else "")


def of_family(family):
    constant = next(each for each, name in NAMES.items() if name == family and each.startswith("LLM_ARCH"))
    return keys(methods(re.search(rf"case {constant}:[^;]*?return new (\w+)", MODEL)[1]))


listed = {"llama.cpp": sys.argv[2], "all": keys(MODEL + code(SOURCE / "llama-vocab.cpp"))}
earlier = json.loads(OUT.read_text()) if OUT.exists() else {}
listed |= {family: of_family(family) for family in sorted({*earlier, *sys.argv[3:]} - {*listed})}
OUT.write_text("{\n" + ",\n".join(json.dumps({name: each})[1:-1] for name, each in listed.items()) + "\n}\n")
