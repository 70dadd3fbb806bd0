"""Fails if the full suite has skipped a test, or has left a test class out. Run it in the checkout, after the suite."""

import re
import sys
from pathlib import Path
from xml.etree import ElementTree

# Only tests that need a rival built from source may be skipped.
MAY_SKIP = {"shoal.bench.race.DllamaTest"}
MODULES = ("*", "verticles/*")


def in_modules(pattern: str) -> list[Path]:
    return [path for module in MODULES for path in Path().glob(f"{module}/{pattern}")]


def written_classes() -> set[str]:
    sources = in_modules("src/test/java/**/*Test.java") + in_modules("src/test/java/**/*IT.java")
    return {
        source.as_posix().split("/src/test/java/")[1].removesuffix(".java").replace("/", ".")
        for source in sources
        if not re.search(rf"\babstract class {source.stem}\b", source.read_text(encoding="utf-8"))
    }


def main() -> int:
    ran: set[str] = set()
    faults: list[str] = []
    count = 0
    for report in in_modules("target/*-reports/TEST-*.xml"):
        for case in ElementTree.parse(report).iter("testcase"):
            name = case.get("classname", "").split("$")[0]
            ran.add(name)
            skipped = case.find("skipped")
            if skipped is None:
                count += 1
            elif name not in MAY_SKIP:
                reason = skipped.get("message") or (skipped.text or "").strip().partition("\n")[0]
                faults.append(f"{name}.{case.get('name')} was skipped: {reason}")
    faults += [f"{name} did not run" for name in sorted(written_classes() - ran)]
    for fault in faults:
        print(fault, file=sys.stderr)
    if faults:
        print("Every test must run here. Install what it needs in .ci/install.sh.", file=sys.stderr)
        return 1
    print(f"{count} tests of {len(ran)} classes have run.")
    return 0


if __name__ == "__main__":
    sys.exit(main())
