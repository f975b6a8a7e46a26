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
GUIDES = [ROOT / "docs/tutorial.md", *ROOT.glob("docs/guides/*.md")]
SEARCH_TERMS = "bootstrap, compare-and-swap, disaster, disk space, leader election, mtls, mvcc, point in time, rbac, rolling upgrade, ttl, wal".split(
    ", "
)


def git(*words):
    return subprocess.check_output(["git", *words], cwd=ROOT, text=True)


def output_of(*words):
    return subprocess.check_output([PROGRAM, *words], text=True)


def prose_of(page):
    return re.sub(r"(?s)```.*?```", "", (ROOT / page).read_text())


def anchors_of(page):
    return {
        re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in re.findall(r"(?m)^#+ (.*)", prose_of(page))
    }


class Manual(unittest.TestCase):
    def test_links_have_targets(self):
        for page in map(ROOT.joinpath, git("ls-files", "*.md").split()):
            for path, anchor in re.findall(r"\]\(([\w./-]*)(?:#([\w-]+))?\)", prose_of(page)):
                with self.subTest(page=page, path=path):
                    target = page.parent / path if path else page
                    self.assertTrue(target.exists())
                    if anchor:
                        self.assertIn(anchor, anchors_of(target))

    def test_every_verb_has_a_group(self):
        self.assertNotIn("Subcommands:", output_of("--help"), "add the verb to kahuna/cli/arguments/verb_groups.h")

    def test_pages_that_sources_name_exist(self):
        found = git("grep", "-hoE", r"docs/[a-z0-9/-]+\.md(#[a-z-]+)?", "--", ":!tests/runner", ":!*.patch").split()
        for page, _, anchor in (name.partition("#") for name in set(found)):
            with self.subTest(page):
                self.assertIn(anchor, {"", *anchors_of(page)})

    def test_the_index_lists_every_page(self):
        listed = re.findall(r"\]\((\w+/.*?)\)", prose_of("docs/README.md"))
        self.assertCountEqual(listed, [str(page.relative_to(ROOT / "docs")) for page in ROOT.glob("docs/*/*.md")])

    def test_generated_pages_are_up_to_date(self):
        subprocess.run([sys.executable, ROOT / "docs/reference/generate.py", PROGRAM, "--check"], check=True)

    def test_guides_have_the_words_that_people_search_for(self):
        text = " ".join(" ".join(page.read_text().split()) for page in GUIDES).lower()
        self.assertEqual([term for term in SEARCH_TERMS if not re.search(rf"\b{term}\b", text)], [])

    def test_the_manual_stays_short(self):
        self.assertLessEqual(sum(len(page.read_text().split()) for page in GUIDES), 25_000)
        self.assertLess(sum(len(page.read_text().split()) for page in ROOT.glob("docs/**/*.md")), 63_900)

    def test_troubleshooting_quotes_real_messages(self):
        code = "".join(
            path.read_text()
            for top in ("kahuna", "net")
            for kind in ("*.cc", "*.h")
            for path in (ROOT / top).rglob(kind)
        )
        code = re.sub(r'"\s*\n\s*"|(?<=\s)// .*', "", code)  # joins adjacent literals, and drops comments
        cells = re.findall(r"(?m)^\| (`.*?`) \|", prose_of("docs/guides/troubleshooting.md"))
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
