#!/usr/bin/env python3
"""manual.py PROGRAM: checks the manual's links, options, messages and version against the program and its sources."""

import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PROGRAM = Path(sys.argv.pop(1)).resolve()


def output_of(*words):
    return subprocess.check_output([PROGRAM, *words], text=True)


def prose_of(page):
    return re.sub(r"(?s)```.*?```", "", (ROOT / page).read_text())


def anchors_of(page):
    return {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in re.findall(r"(?m)^#+ (.*)", prose_of(page))}


class Manual(unittest.TestCase):
    def test_links_have_targets(self):
        for page in [ROOT / "README.md", *ROOT.glob("docs/*.md")]:
            for path, anchor in re.findall(r"\]\(([\w./-]*)(?:#([\w-]+))?\)", prose_of(page)):
                with self.subTest(page=page.name, path=path):
                    target = page.parent / path if path else page
                    self.assertTrue(target.exists())
                    if anchor:
                        self.assertIn(anchor, anchors_of(target))

    def test_every_verb_has_a_group(self):
        self.assertNotIn("Subcommands:", output_of("--help"), "add the verb to kahuna/cli/arguments/verb_groups.h")

    def test_table_has_the_options_of_the_server(self):
        section = prose_of("docs/command-line.md").split("### Options of the server")[1]
        listed = re.findall(r"`(--[\w-]+)`(?=,| \|)", "".join(re.findall(r"(?m)^\|.*", section)))
        self.assertCountEqual([*listed, "--help-all"], re.findall(r"(?m)^  (--[\w-]+)", output_of("server", "--help")))

    def test_troubleshooting_quotes_real_messages(self):
        code = "".join(path.read_text() for top in ("kahuna", "net") for kind in ("*.cc", "*.h") for path in (ROOT / top).rglob(kind))
        code = re.sub(r'"\s*\n\s*"|(?<=\s)// .*', "", code)  # joins adjacent literals, and drops comments
        cells = re.findall(r"(?m)^\| (`.*?`) \|", prose_of("docs/troubleshooting.md"))
        self.assertTrue(cells)
        self.assertEqual([text for text in re.findall(r"`(.*?)`", "".join(cells)) if text not in code], [])

    def test_the_invented_violation_is_minimised(self):
        [words] = re.findall(r"`kahuna (sim .*canary.*)`", prose_of("docs/guides/simulator.md"))
        with tempfile.TemporaryDirectory() as place:
            subprocess.run([PROGRAM, *words.split()], cwd=place, capture_output=True, check=False)
            self.assertIn("fault crash#0", Path(place, "seed-2.plan").read_text())

    def test_versions_agree(self):
        subprocess.run([sys.executable, ROOT / "clients/generate.py", "--check"], check=True)
        version = output_of("version").split()[1]
        self.assertIn(f'"{version}"', (ROOT / "kahuna/client/version.h").read_text())
        self.assertIn(f"This is release {version}.", prose_of("docs/guides/upgrades.md"))


if __name__ == "__main__":
    unittest.main()
