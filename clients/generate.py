#!/usr/bin/env python3
"""Writes the clients' message types from schemas/*.fbs and runtime/reason.h, and each copy of the version from CMakeLists.txt.

It also copies the current level from runtime/levels.h. With --check, only compares.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
NOTICE = "Generated from schemas/*.fbs by clients/generate.py. Do not edit."
# The files that hold a copy of the version, and a pattern for the text before each copy.
VERSION_COPIES = {
    "clients/go/version.go": 'Version = "',
    "clients/python/pyproject.toml": '\nversion = "',
    "clients/python/src/kahuna/__init__.py": '__version__ = "',
    "clients/typescript/package-lock.json": r'"kahuna-client",\s+"version": "',
    "clients/typescript/package.json": '"version": "',
    "clients/typescript/src/index.ts": "VERSION = '",
    "deploy/container/Dockerfile": "kahuna[:-]",
    "deploy/container/compose.yaml": "image: kahuna:",
    "deploy/helm/kahuna/Chart.yaml": "[vV]ersion: ",
    "deploy/helm/kahuna/values.yaml": "image: kahuna:",
    "deploy/kubernetes/kahuna.yaml": 'image: "kahuna:',
    "docs/guides/install.md": " kahuna:",
    "docs/guides/kubernetes.md": "/kahuna:",
    "kahuna/client/version.h": 'kVersion = "',
    "package.json": '"version": "',
}
LEVEL_COPIES = "clients/python/src/kahuna/_protocol.py", "clients/typescript/src/protocol.ts"
# A table comes after the tables that it contains. Fields with other tables are left out. A=B renames A to B.
TABLES = {
    "wire": "Member Hello Request Route Item Response",
    "keys": "Put Extend Read Details History Version Versions Range List Listed Listing Hold",
    "counters": "Add Added",
    "locks": "Acquire Granted Owner LockQuery Holder Waiter Held",
    "leases": "Grant Attach Attached Show Key=LeaseKey Shown",
    "sequences": "Sequence Alter Next Values",
    "txn": "Read=TxnRead Write Condition Step Transaction Found Results LocalRead Checked Key Confirm Queue Claim Claims Lock=TxnLock",
    "watch": "Watch Event Events",
    "scripts": "Parameter Run Value Ran",
}
# Scalars have the letters of Python's `struct`.
SHAPES = {
    "bool": "?",
    "ubyte": "B",
    "uint": "I",
    "long": "q",
    "ulong": "Q",
    "string": "bytes",
    "[ubyte]": "bytes",
    "[Position]": "pairs",
    "Upload": "struct",
}
ABSENT_IS_NOT_EMPTY = {("Parameter", "value")}
FIELD = re.compile(r"(\w+):\s*(\S+)(?: = (\S+))? \(id: (\d+)\)")


class Field(NamedTuple):
    name: str
    slot: int
    shape: str  # a value of SHAPES, a table, or a table in brackets for a vector
    default: str  # as in the schema; may be empty


def read_schema(name: str) -> str:
    """The text without comments, and with the files that it includes."""
    text = re.sub(r"//.*", "", (HERE.parent / "schemas" / name).read_text("utf-8"))
    return re.sub(r'include "(.+)";', lambda found: read_schema(found[1]), text)


def tables() -> Iterator[tuple[str, list[Field]]]:
    for file, names in TABLES.items():
        text = read_schema(f"{file}.fbs")
        shapes = SHAPES | {name: "B" for name in re.findall(r"enum (\w+) : ubyte", text)}
        bodies = dict(re.findall(r"table (\w+) \{(.*?)\}", text, re.S))
        for pair in names.split():
            table, _, renamed = pair.partition("=")
            fields = []
            for name, kind, default, slot in FIELD.findall(bodies[table]):
                if (table, name) in ABSENT_IS_NOT_EMPTY:
                    default = "null"
                if kind in shapes:
                    fields.append(Field(name, int(slot), shapes[kind], default))
            shapes |= {table: renamed or table, f"[{table}]": f"[{renamed or table}]"}
            yield shapes[table], fields


def reasons() -> list[tuple[str, str]]:
    """The numbers and the names of runtime/reason.h."""
    found = re.findall(r"^  k(\w+) = ([1-9]\d*),", (HERE.parent / "runtime/reason.h").read_text("utf-8"), re.M)
    return [(number, re.sub(r"\B(?=[A-Z])", "-", name).lower()) for name, number in found]


def python() -> Iterator[str]:
    yield f'"""{NOTICE}"""\n'
    yield "from dataclasses import dataclass\n\nfrom ._tables import Table"
    yield "\nREASONS = {\n" + "".join(f'    {number}: "{name}",\n' for number, name in reasons()) + "}"
    types = {shape: ("int", "0") for shape in "BIqQ"} | {
        "?": ("bool", "False"),
        "bytes": ("bytes", 'b""'),
        "pairs": ("tuple[tuple[int, int], ...]", "()"),
        "struct": ("tuple[int, ...]", "()"),
    }
    for table, fields in tables():
        yield f"\n\n@dataclass\nclass {table}(Table):"
        layout = ""
        for name, slot, shape, default in fields:
            name = "from_" if name == "from" else name
            table_type = (f"tuple{shape[:-1]}, ...]", "()") if "[" in shape else (f"{shape} | None", "None")
            kind, zero = types.get(shape, table_type)
            if default == "null":
                kind, default = f"{kind} | None", "None"
            yield f"    {name}: {kind} = {default or zero}"
            layout += f"        ({name!r}, {slot}, {repr(shape) if shape in types else shape}),\n"
        yield f"    LAYOUT = (\n{layout}    )".replace("'", '"')


def typescript() -> Iterator[str]:
    yield f"// {NOTICE}\nimport {{ EMPTY, Table }} from './tables';"
    types = {
        "?": ("boolean", "false"),
        "B": ("number", "0"),
        "I": ("number", "0"),
        "q": ("bigint", "0n"),
        "Q": ("bigint", "0n"),
        "bytes": ("Buffer", "EMPTY"),
        "pairs": ("[bigint, bigint][]", "[]"),
        "struct": ("bigint[] | undefined", "undefined"),
    }
    for table, fields in tables():
        yield f"\nexport interface {table} {{"
        layout = ""
        for name, slot, shape, default in fields:
            name = re.sub(r"_(.)", lambda match: match[1].upper(), name)
            table_type = (f"{shape[1:-1]}[]", "[]") if "[" in shape else (f"{shape} | undefined", "undefined")
            kind, zero = types.get(shape, table_type)
            if default == "null":
                kind, zero = f"{kind} | undefined", "undefined"
            elif default:
                zero = default + ("n" if kind == "bigint" else "")
            yield f"  {name}: {kind};"
            layout += f"  [{name!r}, {slot}, {repr(shape) if shape in types else shape}, {zero}],\n"
        yield f"}}\nexport const {table} = new Table<{table}>([\n{layout}]);"


def typescript_reasons() -> Iterator[str]:
    """A file of their own, since the package's declarations must not reach those of the messages."""
    yield "// Generated from runtime/reason.h by clients/generate.py. Do not edit.\nexport const REASONS = {"
    yield from (f"  {number}: '{name}'," for number, name in reasons())
    yield "} as const;\n\nexport type Reason = (typeof REASONS)[keyof typeof REASONS];"


def outputs() -> Iterator[tuple[str, str]]:
    """Yields each path, relative to the repository, with its correct text."""
    yield "clients/python/src/kahuna/_schema.py", "\n".join(python()) + "\n"
    yield "clients/typescript/src/schema.ts", "\n".join(typescript()) + "\n"
    yield "clients/typescript/src/reasons.ts", "\n".join(typescript_reasons()) + "\n"
    [version] = re.findall(r"project\(kahuna VERSION (\S+)", (HERE.parent / "CMakeLists.txt").read_text())
    for path, before in VERSION_COPIES.items():
        text, copies = re.subn(rf"({before})\d+\.\d+\.\d+", rf"\g<1>{version}", (HERE.parent / path).read_text())
        if not copies:
            sys.exit(f"{path} holds no version")
        yield path, text
    [level] = re.findall(r"kCurrentSemanticLevel\{(\d+)", (HERE.parent / "runtime/levels.h").read_text())
    for path in LEVEL_COPIES:
        text, copies = re.subn(r"\bLEVEL = \d+", f"LEVEL = {level}", (HERE.parent / path).read_text())
        if not copies:
            sys.exit(f"{path} holds no level")
        yield path, text


def main() -> None:
    if sys.argv[1:] not in ([], ["--check"]):
        sys.exit("usage: clients/generate.py [--check]")
    for path, text in outputs():
        if not sys.argv[1:]:
            (HERE.parent / path).write_text(text)
        elif (HERE.parent / path).read_text() != text:
            sys.exit(f"{path} is out of date; run clients/generate.py")


if __name__ == "__main__":
    main()
