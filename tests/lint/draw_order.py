#!/usr/bin/env python3
"""Finds calls in which two arguments draw random numbers. Compilers evaluate them in different orders."""

import os
import re
import sys
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path

# RandomStream::split does not advance its stream.
DRAW = re.compile(r"(random|dice)\w*(\(\))?(\.|->)(?!split\()\w+\(|\bdraw\w*\(")
LITERAL_OR_COMMENT = re.compile(r""""(\\.|[^"\\\n])*"|'(\\.|[^'\\\n])'|//.*""")


def unordered_draws(source: str) -> Iterator[int]:
    """Yields the line of each such call. Braces order their elements, and a lambda runs later."""
    code = LITERAL_OR_COMMENT.sub("", source)
    open_lists: list[list[int]] = []  # the positions of a bracket and of its commas
    for mark in re.finditer(r"[][(){},]", code):
        if mark[0] in "([{":
            open_lists.append([mark.start()])
        elif open_lists and mark[0] == ",":
            open_lists[-1].append(mark.start())
        elif open_lists:
            cuts = [*open_lists.pop(), mark.start()]
            arguments = [code[start + 1 : end].strip() for start, end in pairwise(cuts)]
            if mark[0] == ")" and sum(not each.startswith("[") and bool(DRAW.search(each)) for each in arguments) > 1:
                yield code.count("\n", 0, cuts[0]) + 1


if __name__ == "__main__":
    assert list(unordered_draws("f({draw(), draw()});\nf(draw(),\n  g(random().below(2)));")) == [2]
    os.chdir(Path(__file__).resolve().parents[2])
    findings = [
        f"{path}:{line}: draw one of these arguments in a statement of its own"
        for top in ("kahuna", "runtime", "sim")
        for kind in ("*.h", "*.cc")
        for path in Path(top).rglob(kind)
        for line in unordered_draws(path.read_text())
    ]
    sys.exit("\n".join(findings) or None)
