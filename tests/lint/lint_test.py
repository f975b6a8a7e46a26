#!/usr/bin/env python3
"""Runs the lint on a tiny repository. The test shares the installed tools with the user, but not the passed checks."""

import json
import os
import re
import shutil
import sys
import tempfile
import unittest
import unittest.mock
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
import cache
from harness import run
from harness.toolchains import lack_of

ROOT = Path(__file__).resolve().parents[2]
# For each tool: a file, its clean text, a faulty text, and the name of the finding.
CASES = {
    "ruff": ("é script", "#!/usr/bin/env python3\n", "#!/usr/bin/env python3\nimport os\n", "F401"),
    "mypy": ("bench/typed.py", "a: int = 1\n", "def f(a):\n    return a\n", "no-untyped-def"),
    "shellcheck": ("script", '#!/bin/sh\nls "$1"\n', "#!/bin/sh\nls $1\n", "SC2086"),
    "eslint": ("a.ts", "export const a = 1;\n", "export const a: any = 1;\n", "no-explicit-any"),
    "go vet": ("go/a.go", "package a\n", "package a\n\nfunc F(a int) { a = a }\n", "self-assignment"),
    "ruff format": ("loose.py", "a = 1\n", "a  = 1\n", "loose.py"),
    "prettier": ("loose.mjs", "export const a = 1;\n", "export const a = 1\n", "loose.mjs"),
    "clang-format": ("lone.h", "int f();\n", "int  f();\n", "clang-format-violations"),
    "clang-tidy": ("new.h", "int g();\n", "int BadName();\n", "identifier-naming"),
}
if reason := lack_of("go"):
    del CASES["go vet"]
    print(f"left out go vet: {reason}")


class Lint(unittest.TestCase):
    def setUp(self) -> None:
        self.place = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="kahuna-lint-test-")))
        self.root = self.place / "first"
        for folder in cache.FOLDER / "tools", self.place / "kahuna/lint":
            folder.mkdir(parents=True, exist_ok=True)
        (self.place / "kahuna/lint/tools").symlink_to(cache.FOLDER / "tools")
        for name in "tests/lint", "tests/harness":
            shutil.copytree(ROOT / name, self.root / name)
        for name in ".clang-format", ".clang-tidy", ".gitignore", ".prettierrc.json", "ruff.toml":
            shutil.copy(ROOT / name, self.root)
        self.write({"old.py": "import os\n", "old.h": "int  OldName();\n", "go/go.mod": "module a\n"})
        for line in (
            "init",
            "add .",
            "-c user.name=test -c user.email=test@example.org commit --no-gpg-sign -m old",
            "rev-parse HEAD",
        ):
            base = run("git", *line.split(), cwd=self.root).stdout.strip()
        self.edit("tests/lint/new_files", "base=.*", f"base={base}")
        self.edit("tests/lint/tidy.py", "RECENT_SOURCES = .*", "RECENT_SOURCES = 0")
        self.write({"a.cc": '#include "new.h"\n#include "old.h"\n', "b.cc": "int b();\n", "new.h": ""})

    def write(self, files: dict[str, str]) -> None:
        for name, text in files.items():
            (self.root / name).parent.mkdir(exist_ok=True)
            (self.root / name).write_text(text)

    def edit(self, name: str, pattern: str, new: str) -> None:
        self.write({name: re.sub(pattern, new, (self.root / name).read_text(), count=1)})

    def lint(self, *arguments: str, status: int = 0, flags: str = "") -> dict[str, int]:
        """The number of files that each tool has read, unless that is 0."""
        self.write(
            {
                "build/compile_commands.json": json.dumps(
                    [
                        {"file": f"{self.root}/{name}", "command": f'c++ -I"{self.root}" {flags} -o x.o -c {name}'}
                        for name in ("a.cc", "b.cc")
                    ]
                )
            }
        )
        done = run(
            sys.executable,
            self.root / "tests/lint/run",
            self.root / "build",
            1,
            *arguments,
            check=False,
            timeout_s=None,
            env=os.environ | {"XDG_CACHE_HOME": str(self.place)},
        )
        self.output = done.stdout + done.stderr
        self.assertEqual(done.returncode, status, self.output)
        return {
            tool: int(count) for tool, count in re.findall(r"lint: (.*?) +\w+ +([1-9]\d*) files checked", self.output)
        }

    def test_each_tool_finds_a_fault_and_remembers_a_pass_for_another_checkout(self) -> None:
        self.write(
            {name: faulty for name, _, faulty, _ in CASES.values()} | {"tool": "#!/usr/bin/env node\nmissing();\n"}
        )
        self.lint(status=1)
        for tool, (*_, finding) in CASES.items():
            self.assertRegex(self.output, f"(?s){finding}.*lint: {tool} +FAILED")
        self.assertIn("no-undef", self.output)
        self.write({name: clean for name, clean, *_ in CASES.values()} | {"tool": ""})
        self.assertCountEqual(self.lint(), CASES)
        self.root = self.root.rename(self.place / "another folder")
        self.assertEqual(self.lint(), {})
        for name in "ruff.toml", ".clang-tidy":
            self.edit(name, "^", "# changed\n")
        self.assertCountEqual(self.lint(), ["ruff", "ruff format", "clang-tidy"])

    def test_includes_and_flags_are_in_the_key_and_failures_are_not_kept(self) -> None:
        self.lint()
        self.write({"old.h": ""})
        self.assertEqual(self.lint(), {"clang-tidy": 2})
        self.assertEqual(self.lint(flags="-DA"), {"clang-tidy": 3})
        (self.root / "old.h").unlink()
        self.write({"b.cc": "int  b();\n"})
        for _ in range(2):
            self.assertCountEqual(self.lint(status=1), ["clang-format", "clang-tidy"])
            self.assertIn("'old.h' file not found", self.output)

    def test_format_mends_new_files_and_leaves_old_ones(self) -> None:
        cases = [CASES[tool] for tool in ("ruff format", "prettier", "clang-format")]
        self.write({name: faulty for name, _, faulty, _ in cases})
        self.lint("--format")
        for name, clean, *_ in cases:
            self.assertEqual((self.root / name).read_text(), clean)
        self.assertEqual((self.root / "old.h").read_text(), "int  OldName();\n")

    def test_units_with_colliding_names_pass(self) -> None:
        self.write(dict.fromkeys(["a.cc", "b.cc"], "static int same = 1;\n"))
        self.lint()
        self.assertIn("pass only apart", self.output)

    def test_only_new_sources_count_as_changed(self) -> None:
        self.write(
            {
                "made.py": "# Generated by a tool. Do not edit.\nimport os\n",
                "a.md": "",
                "b.cc": "namespace a {}\nnamespace b = a;\n",
            }
        )
        (self.root / "link.py").symlink_to("old.py")
        self.lint("--changed", status=2)
        self.lint("--changed", "gone.cc", status=2)
        self.assertEqual(self.lint("--changed", "old.py", "old.h", "made.py", "link.py", "a.md"), {})
        self.lint("--changed", ".", status=1)
        self.assertIn("misc-unused-alias-decls", self.output)
        self.lint("old.py", status=1)
        self.lint("gone.cc", status=2)

    def test_a_missing_tool_is_no_pass(self) -> None:
        with unittest.mock.patch.dict(os.environ, PATH=str(self.place)):
            self.lint("b.cc", status=77)
        self.assertIn("install clang-tidy-22", self.output)

    def test_the_cache_drops_the_oldest_entries_and_ignores_a_pass_after_an_edit(self) -> None:
        with unittest.mock.patch.multiple(cache, FOLDER=self.place, ENTRIES_MAX=2):
            entries = [cache.Entry(number, [f"{self.root}/a.cc"]) for number in range(3)]
            for number, entry in enumerate(entries):
                entry.record_pass()
                os.utime(entry.file, (number, number))
            cache.prune()
        os.utime(self.root / "a.cc", (1, 1))
        entries[0].record_pass()
        self.assertEqual([entry.has_passed() for entry in entries], [False, True, True])


if __name__ == "__main__":
    unittest.main()
