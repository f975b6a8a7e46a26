#!/usr/bin/env python3
"""Finds code that decides by the English text of an error. It must use the error's reason (runtime/reason.h)."""

import os
import re
import sys
from pathlib import Path

CPP = r"(\b(error|failure|reason)\w*(\(\))?(\.|->)text|\boutcome(\.|->)reason)(\.(contains|r?find|starts_with|ends_with)\(| [!=]= )"
GO = r"strings\.(Contains|HasPrefix|HasSuffix)\(.*\.(Error|Message)\(\)"
ALLOWED = {
    "clients/go/reasons.go",  # the texts of older nodes, and of gRPC
    "kahuna/gateway/backups/scheduled.cc",  # a text of the operating system
    "kahuna/gateway/redis/types/arguments.cc",  # the first word of a Redis error is its code
}

if __name__ == "__main__":
    os.chdir(Path(__file__).resolve().parents[2])
    sources = [
        (path, CPP)
        for top in ("kahuna", "net", "runtime")
        for kind in ("*.h", "*.cc")
        for path in Path(top).rglob(kind)
    ]
    sources += [(path, GO) for path in Path("clients/go").glob("*.go") if not path.stem.endswith("_test")]
    findings = [
        f"{path}:{number}: test the error's reason, and not its text"
        for path, pattern in sources
        if str(path) not in ALLOWED
        for number, line in enumerate(path.read_text().splitlines(), 1)
        if re.search(pattern, line)
    ]
    sys.exit("\n".join(findings) or None)
