#!/usr/bin/env python3
"""manuals.py PROGRAM FOLDER: makes FOLDER/man1/*.1.gz and the bash completion FOLDER/kahuna from PROGRAM's help."""

import gzip
import os
import re
import sys
import time
from pathlib import Path
from subprocess import check_output


def ask(program: Path, *words: str) -> str:
    # The help shows values of KAHUNA_* variables as defaults, and those of the builder must stay out of the pages.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("KAHUNA_")}
    return check_output([program, *words], env=environment, encoding="utf-8")


def escaped(text: str) -> str:
    """Plain text as one line of roff."""
    special = {"\\": r"\e", "-": r"\-", "'": r"\(aq", "`": r"\(ga", "~": r"\(ti", "^": r"\(ha"}
    return r"\&" + "".join(special.get(c, c) if c.isascii() else rf"\[u{ord(c):04X}]" for c in text.strip())


def sections(help_text: str) -> list[str]:
    """Lines of roff. In the help a heading ends with a colon, and an entry is indented by two spaces."""
    synopsis: list[str] = []
    body = [".SH DESCRIPTION"]
    in_paragraph = True
    for line in help_text.splitlines():
        if not line.strip():
            in_paragraph = False
        elif line.startswith("Usage: "):
            synopsis = [".SH SYNOPSIS", escaped(line.removeprefix("Usage: "))]
        elif line.startswith("Exit status: "):
            body += [".SH EXIT STATUS", escaped(line.removeprefix("Exit status: "))]
            in_paragraph = True
        elif re.fullmatch(r"[A-Z][a-z ]*:", line):
            body.append(".SH " + line[:-1].upper())
        elif re.match(r"  \S", line):
            term, *meaning = re.split(r"  +", line.strip(), maxsplit=1)
            body += [".TP", rf"\fB{escaped(term)}\fR".replace(",", r",\:"), *map(escaped, meaning)]
            in_paragraph = False
        else:
            if not in_paragraph and not line.startswith(" ") and not body[-1].startswith(".SH"):
                body.append(".PP")
            in_paragraph = not line.startswith(" ")
            body.append(escaped(line))
    return synopsis + body


def main(program: Path, folder: Path) -> None:
    pages = folder / "man1"
    pages.mkdir(parents=True, exist_ok=True)
    for outdated in pages.glob("kahuna*.1.gz"):
        outdated.unlink()
    version = ask(program, "--version").strip()
    date = time.strftime("%Y-%m-%d", time.gmtime(int(os.environ.get("SOURCE_DATE_EPOCH", program.stat().st_mtime))))

    def write(name: str, summary: str, help_text: str, others: list[str]) -> None:
        lines = [
            f'.TH {name.upper()} 1 {date} "{version}"',
            ".nh",
            ".ad l",
            ".SH NAME",
            rf"{name} \- {escaped(summary)}",
            *sections(help_text),
            ".SH SEE ALSO",
            ",\n".join(f".BR {other} (1)" for other in others),
            "",
        ]
        (pages / f"{name}.1.gz").write_bytes(gzip.compress("\n".join(lines).encode(), mtime=0))

    overview = ask(program, "--help")
    verbs = re.findall(r"^  ([a-z][a-z-]*) +(.*)", overview, re.MULTILINE)
    write("kahuna", "distributed key/value store", overview, [f"kahuna-{verb}" for verb, _ in verbs])
    for verb, summary in verbs:
        write(f"kahuna-{verb}", summary.split(";")[0], ask(program, verb, "--help"), ["kahuna"])
    (folder / "kahuna").write_text(ask(program, "completion", "bash"))


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]))
