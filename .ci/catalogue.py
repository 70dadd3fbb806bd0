#!/usr/bin/env python3
"""Checks each entry of the catalogue against the hub, by headers alone: catalogue.py FILE SHOAL..."""

import functools
import json
import subprocess
import sys
from pathlib import Path

# Most sizes are rounded, and converters differ in the types of single tensors.
SIZE_TOLERANCE = 0.15
# Sizes of one family pad their vocabularies differently; ModelDrafter allows as much.
PADDING_TOKENS = 128


@functools.cache
def inspect(shoal, source):
    command = [*shoal, "inspect", "--json", f"hf.co/{source}"]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def draft_faults(model, name, draft):
    """Compares what inspect tells of two vocabularies, which is not each token."""
    if draft["bytes"] * 4 > model["bytes"]:
        yield f"{name} has more than a quarter of its bytes"
    own, other = model.get("tokenizer", {}), draft.get("tokenizer", {})
    padding = abs(own.get("tokens", 0) - other.get("tokens", 0))
    same = all(own.get(key) == other.get(key) for key in ("model", "end_of_generation"))
    if padding > PADDING_TOKENS or not same:
        yield f"its vocabulary is {own}, but that of {name} is {other}"


def faults(shoal, entries, name):
    source, size, active, licence, _, *drafts = entries[name]
    run = inspect(shoal, source)
    if run.returncode:
        yield run.stderr.strip()
        return
    model = json.loads(run.stdout)
    yield from model["problems"]
    if abs(model["bytes"] / int(size) - 1) > SIZE_TOLERANCE:
        yield f"it has {model['bytes']} bytes, not {size}"
    if active != "embeds":
        if not model["chat_template"]:
            yield "it has no chat template"
        if ("experts" in model.get("measures", {})) != (float(active) < 1):
            yield f"its active share cannot be {active}"
    stated = model["metadata"].get("general.license", "other")
    if stated.lower() not in ("other", licence):
        yield f"its licence is {stated}, not {licence}"
    for draft in drafts:
        run = inspect(shoal, entries[draft][0])
        if not run.returncode:  # Otherwise its own line says why.
            yield from draft_faults(model, draft, json.loads(run.stdout))


def main(file, *shoal):
    lines = Path(file).read_text(encoding="utf-8").splitlines()
    rows = [line.split() for line in lines if line.strip() and not line.startswith("#")]
    entries = {name.rstrip("*"): facts for name, *facts in rows if "=" not in facts[-1]}
    failed = False
    for name in entries:
        found = list(faults(shoal, entries, name))
        print(f"{name}: {'; '.join(found) or 'ok'}", flush=True)
        failed |= bool(found)
    return failed


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
