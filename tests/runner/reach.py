"""Finds the files on which each suite depends, without a build.

A suite's *own* files are its sources or scripts with the tests' files that they include or import, the data in their folder, and the
paths that it covers. Its *inputs* are those, all sources of the programs that it runs, and the rules that build them.
"""

import os
import re
from collections.abc import Iterable
from pathlib import Path

from project import ROOT, output_of
from suites import Suite

TEST_FOLDERS = ("tests/", "bench/", "fuzz/")
CXX_SUFFIXES = (".cc", ".h", ".cxx", ".hxx", ".inc")


def is_below(path: str, folder: str) -> bool:
    return folder in ("", ".", path) or path.startswith(folder + "/")


def is_build_rule(path: str) -> bool:
    return path.endswith(("CMakeLists.txt", ".cmake", "CMakePresets.json"))


class Reach:
    def __init__(self, build: Path, suites: list[Suite], paths: Iterable[str]) -> None:
        """`paths` are the files of the checkout, and those that the change has deleted."""
        self.build, self.paths = build, set(paths)
        self._references: dict[str, set[str]] = {}
        self._sources: dict[str, set[str]] = {}
        # A rule, and a source that has left a glob, act on the targets of their folder.
        self._rules = {
            path: "" if path.startswith("cmake/") else os.path.dirname(path)
            for path in self.paths
            if is_build_rule(path) or (path.endswith((".cc", ".fbs", ".proto")) and not (ROOT / path).exists())
        }
        named = {suite: self._closure(suite.files).union(*map(self.sources, suite.targets)) for suite in suites}
        data = {
            path
            for path in self.paths.difference(*named.values())
            if not path.endswith(".md") and not is_build_rule(path)
        }
        self.own, self.inputs = dict[Suite, set[str]](), dict[Suite, set[str]]()
        for suite in suites:
            folders = {f"tests/{suite.labels[0]}"} if suite.is_program else set(map(os.path.dirname, suite.files))
            covered = {
                path
                for path in self.paths
                for cover in suite.covers
                if is_below(path, cover) and (cover in (".", path) or not path.endswith(".md"))
            }
            self.own[suite] = (
                covered
                | {path for path in named[suite] if path.startswith(TEST_FOLDERS) and path.count("/") > 1}
                | {path for path in data if any(is_below(path, folder) for folder in folders)}
            )
            self.inputs[suite] = self.own[suite] | named[suite] | {"tests/CMakeLists.txt"}

    def sources(self, target: str) -> set[str]:
        """Returns the files of the checkout from which the target is built."""
        if target not in self._sources:
            listed = output_of("ninja", "-C", self.build, "-t", "inputs", target).splitlines()
            files = self._closure(os.path.relpath(self.build / line.strip("'"), ROOT) for line in listed)
            folders = set(map(os.path.dirname, files))
            self._sources[target] = files | {
                rule for rule, scope in self._rules.items() if any(is_below(each, scope) for each in folders)
            }
        return self._sources[target]

    def _closure(self, paths: Iterable[str]) -> set[str]:
        found, pending = set[str](), set(paths)
        while pending:
            found.add(path := pending.pop())
            if path not in self._references:
                self._references[path] = self._read_references(path)
            pending |= self._references[path] - found
        return found & self.paths

    def _read_references(self, path: str) -> set[str]:
        """Returns the files that a source includes, or that a script imports."""
        file = (ROOT / path).resolve()
        is_cxx = path.endswith(CXX_SUFFIXES)
        if not file.is_file() or not (is_cxx or (path in self.paths and file.suffix in ("", ".py"))):
            return set()
        text = file.read_text(errors="replace")
        if is_cxx:
            names = re.findall(r'^#include "(.+?)"', text, re.MULTILINE)
        else:
            modules = re.findall(r"^ *import ([\w.]+)", text, re.MULTILINE)
            for package, members in re.findall(r"^ *from ([\w.]+) import (\([^)]*|.*)", text, re.MULTILINE):
                modules += [package, *(f"{package}.{member}" for member in re.findall(r"\w+", members))]
            names = [module.strip(".").replace(".", "/") + end for module in modules for end in (".py", "/__init__.py")]
        folders = [file.parent, ROOT, *(() if is_cxx else (ROOT / folder for folder in TEST_FOLDERS))]
        return {
            os.path.relpath(each, ROOT) for each in (file, *(folder / name for folder in folders for name in names))
        } & self.paths
