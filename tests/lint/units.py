"""Chooses the sources that clang-tidy reads together. Headers take most of its time, so larger units are faster."""

import dataclasses
import functools
import json
import os
import re
import shlex
from pathlib import Path

BATCH_BYTES_MAX = 600_000  # of sources; limits clang-tidy's memory
# Options of warnings, optimization and output, and the precompiled headers of g++, which clang cannot read.
IGNORED_FLAGS = r" -([WOg]\S*|w\b|fpch-preprocess|munroll-only-small-loops|mvzeroupper|-param=\S+|include \S*cmake_pch\S*|o \S+ -c .*)"


@functools.cache
def namespaces_of(path: str) -> tuple[set[str], set[str]]:
    """The namespaces that a file of ours declares, and all those that its qualifiers could mean."""
    text = Path(path).read_text(errors="replace") if path.startswith(os.getcwd()) else ""
    declared = {
        name[: part.end()]
        for name in re.findall(r"(?m)^namespace ([\w:]+) \{", text)
        for part in re.finditer(r"\w+", name)
    }
    qualifiers = set(re.findall(r"[^\w:](\w++)::", text))
    return declared, {f"{outer}::{qualifier}" for outer in declared for qualifier in qualifiers}


@dataclasses.dataclass(eq=False)
class Unit:
    """Its paths are absolute."""

    sources: list[str]
    flags: list[str]
    single: bool = False  # its one source is the main file of a run
    inputs: list[str] = dataclasses.field(default_factory=list)  # the sources and all that they include

    @functools.cached_property
    def text(self) -> str:
        return "".join(Path(source).read_text(errors="replace") for source in self.sources)

    @functools.cached_property
    def scopes(self) -> set[str]:
        """The namespaces that the sources open, and the entry points that they define."""
        found = re.findall(r'(?m)^namespace ([\w:]+) \{|^(?:extern "C" )?int (main|LLVMFuzzer)', self.text)
        return {f"{namespace or entry}::" for namespace, entry in found}

    @functools.cached_property
    def namespaces(self) -> set[str]:
        return {name for path in self.inputs for name in namespaces_of(path)[0]}

    @functools.cached_property
    def harmful_namespaces(self) -> set[str]:
        """They would change the meaning of this unit, as kahuna::testing hides ::testing."""
        return {name for path in self.inputs for name in namespaces_of(path)[1]} - self.namespaces

    def can_join(self, other: "Unit") -> bool:
        """Local names could collide in a common namespace. The flags may differ in macros and include paths."""
        return (
            not self.single
            and not other.single
            and all(flag.startswith(("-D", "-I", "-isystem")) for flag in set(self.flags) ^ set(other.flags))
            and not self.namespaces & other.harmful_namespaces
            and not other.namespaces & self.harmful_namespaces
            and not any(
                ours.startswith(theirs) or theirs.startswith(ours) for ours in self.scopes for theirs in other.scopes
            )
        )


def of_build(build: Path) -> list[Unit]:
    units = []
    for entry in json.loads((build / "compile_commands.json").read_text()):
        file = Path(entry["file"])
        flags = shlex.split(re.sub(IGNORED_FLAGS, "", entry["command"]).replace(" -isystem ", " -isystem"))[1:]
        # clang-tidy reports nothing in system headers.
        flags = [
            f"-I{Path.cwd()}"
            if flag.startswith("-isystem") and Path(flag.removeprefix("-isystem")).resolve() == Path.cwd()
            else flag
            for flag in flags
        ]
        sources = re.findall(r'#include "(.*)"', file.read_text()) if file.parent.name == "Unity" else [str(file)]
        units.append(Unit([os.path.realpath(source) for source in sources], flags))
    return units


def single(file: str, units: list[Unit]) -> Unit:
    """A header, or a source that the build does not compile, gets the flags of the nearest source."""
    ours = (unit for unit in units if any(flag.startswith("-I") for flag in unit.flags))

    def nearness(unit: Unit) -> tuple[int, bool]:
        """No source is near an example, which may include the generated headers."""
        shared = max(len(os.path.commonpath([source, file])) for source in unit.sources)
        return shared, any("schemas/include" in flag for flag in unit.flags)

    return Unit([file], max(ours, key=nearness).flags, single=True)


def batches(units: list[Unit]) -> list[list[Unit]]:
    """Puts each unit into the batch that has most of its headers. The largest batch comes first."""

    def size(batch: list[Unit]) -> int:
        return sum(len(unit.text) for unit in batch)

    made: list[list[Unit]] = []
    for unit in sorted(units, key=lambda unit: -len(unit.inputs)):
        lacking = {
            number: len(set(unit.inputs).difference(*(each.inputs for each in batch)))
            for number, batch in enumerate(made)
            if size([unit, *batch]) <= BATCH_BYTES_MAX and all(map(unit.can_join, batch))
        }
        if lacking:
            made[min(lacking, key=lacking.__getitem__)].append(unit)
        else:
            made.append([unit])
    return sorted(made, key=size, reverse=True)
