#!/usr/bin/env python3
"""Keeps private words out of the product's messages, the manual, and the test names of new files."""

import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

PLAIN = {
    "doors?": "frontend",
    "rosters?": "member list",
    "wish(es)?": "admin command",
    "patience|impatient": "timeout",
    "judg(e[sd]?|ing)": "check",
    "reshap(e[sd]?|ing)": "split or merge",
    "hear[sd]?": "observe",
    "told": "notified",
    "birth": "start watermark",
    "heirs?": "successor",
    "obstacles?": "blocking intent",
    "askers?": "responder",
    "home loop": "main loop",
    "ephemeral half": "ephemeral store",
    "anew": "again",
}
STORED = '"its lease has ended, or must be attached anew"'  # replicas of all versions must store the same reply
COMMENT_OR_LITERAL = r'''(?s)//[^\n]*|'(?:\\.|[^\\])'|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"'''


def texts() -> Iterator[tuple[Path, str]]:
    for path in (
        path
        for top in ("kahuna", "net", "runtime", "sim")
        for kind in ("*.h", "*.cc")
        for path in Path(top).rglob(kind)
    ):
        found = (match[0] for match in re.finditer(COMMENT_OR_LITERAL, path.read_text()))
        yield from ((path, text) for text in found if " " in text and text != STORED and not text.startswith("//"))
    for path in {Path("README.md"), *Path("docs").rglob("*.md"), *Path("clients").glob("*/README.md")}:
        yield path, re.sub(r"(?s)```.*?```|`.*?`", "", path.read_text())
    for path in map(
        Path,
        subprocess.run(
            ["tests/lint/new_files", "*.cc", "*.py", "*.go"], text=True, stdout=subprocess.PIPE
        ).stdout.splitlines(),
    ):
        for name in re.findall(r"(?:TEST\w*\(|def test_|func Test)([\w,\s]+)", path.read_text()):
            yield path, re.sub(r"_|(?=[A-Z])", " ", name)


if __name__ == "__main__":
    os.chdir(Path(__file__).resolve().parents[2])
    # A word inside a flag or behind a dot is a released name.
    findings = [
        f"{path}: write '{plain}' for '{found[0]}'"
        for path, text in texts()
        for word, plain in PLAIN.items()
        if (found := re.search(rf"(?i)(?<![\w.-])({word})(?![\w-])", text))
    ]
    sys.exit("\n".join(findings) or None)
