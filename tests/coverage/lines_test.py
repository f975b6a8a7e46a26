#!/usr/bin/env python3
"""Counts the lines of a small program."""

import subprocess
import tempfile
import unittest
from pathlib import Path

from lines import listing, read_counts, table

SOURCE = """\
int main(int count, char** arguments) {
  if (count > 1) {
    count = arguments[1][0];
    // no code
    return count == 0;
  }
  return 0;
}
"""


class Lines(unittest.TestCase):
    def test_a_line_is_listed_until_a_run_reaches_it(self) -> None:
        root = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        (root / "server").mkdir()
        (root / "server/main.c").write_text(SOURCE)
        subprocess.run(["gcc", "--coverage", "server/main.c", "-o", "main"], cwd=root, check=True)
        self.assertEqual(list(table(read_counts(root, root, "server")))[1].split(), ["0.0", "%", "5", "5", "server"])

        subprocess.run([root / "main"], check=True)
        files = read_counts(root, root, "server")
        self.assertEqual([line.split()[0] for line in listing(root, files)], ["server/main.c:3", "3", "4", "5"])
        self.assertEqual(list(table(files))[1].split(), ["60.0", "%", "5", "2", "server"])

        subprocess.run([root / "main", "argument"], check=True)
        self.assertEqual(list(listing(root, read_counts(root, root, "server"))), [])


if __name__ == "__main__":
    unittest.main()
