"""skips.py FOLDER: fails if the run that wrote this folder in target/suite has skipped a test, or left a class out."""

import sys
from pathlib import Path
from xml.etree import ElementTree

# Only tests that need a rival built from source may be skipped.
MAY_SKIP = {"shoal.bench.race.DllamaTest"}


def main(folder: Path) -> int:
    missing = set((folder / "classes.txt").read_text(encoding="utf-8").replace("/", ".").split())
    faults: list[str] = []
    for report in folder.glob("*/*/TEST-*.xml"):
        for case in ElementTree.parse(report).iter("testcase"):
            name = case.get("classname", "").split("$")[0].split("[")[0]  # A parameterized class has its number.
            missing.discard(name)
            skipped = case.find("skipped")
            if skipped is not None and name not in MAY_SKIP:
                reason = skipped.get("message") or (skipped.text or "").strip().partition("\n")[0]
                faults.append(f"{name}.{case.get('name')} was skipped: {reason}")
    faults += [f"{name} did not run" for name in sorted(missing)]
    for fault in faults:
        print(fault, file=sys.stderr)
    if faults:
        print("Every test must run here. .ci/groups.txt names what a group needs.", file=sys.stderr)
    return bool(faults)


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
