"""The planted bugs, and the copy of the sources that has them."""

import re
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
INCLUDE = b'#include "tests/mutants/switch.h"\n'


@dataclass(frozen=True)
class Bug:
    patch: Path

    @property
    def name(self) -> str:
        return self.patch.stem

    def field(self, name: str) -> str:
        found = re.search(rf"(?m)^{name}:(.*)", self.patch.read_text())
        if not found:
            raise SystemExit(f"{self.patch} lacks the line '{name}:'; see tests/mutants/README.md")
        return found[1].strip()

    def record_seed(self, seed: int) -> None:
        self.patch.write_text(re.sub(r"(?m)^Seed:.*", f"Seed: {seed}", self.patch.read_text(), count=1))

    def files(self) -> list[str]:
        return re.findall(r"(?m)^\+\+\+ b/(\S+)", self.patch.read_text())


def all_bugs() -> list[Bug]:
    return [Bug(patch) for patch in sorted(ROOT.glob("tests/mutants/patches/*.patch"))]


def patched_files() -> dict[str, bytes]:
    """Applies all patches, in the order of their names. Returns each file that they change."""
    bugs = all_bugs()
    names = {name for bug in bugs for name in bug.files() if (ROOT / name).exists()}
    with tempfile.TemporaryDirectory(prefix="kahuna-mutants-") as place:
        subprocess.run(["cp", "--parents", *names, place], cwd=ROOT, check=True)
        subprocess.run(["git", "init", "--quiet", place], check=True)
        failed = [bug.name for bug in bugs if subprocess.run(["git", "apply", bug.patch], cwd=place).returncode]
        if failed:
            raise SystemExit(f"These patches do not apply: {', '.join(failed)}. See tests/mutants/README.md.")
        return {name: INCLUDE + Path(place, name).read_bytes() for name in names}


def update_copy(copy: Path) -> None:
    """Writes only the files that differ, so that the copy's build stays incremental."""
    listing = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    names = [
        name for name in subprocess.check_output(listing, cwd=ROOT, text=True).split("\0") if (ROOT / name).is_file()
    ]
    patched = patched_files()
    for name in names:
        content, target = patched.get(name) or (ROOT / name).read_bytes(), copy / name
        if not target.exists() or target.read_bytes() != content:
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_bytes(content)
            target.chmod((ROOT / name).stat().st_mode)
    wanted = {copy / name for name in names}
    for folder in copy.iterdir():
        for path in folder.rglob("*") if folder.name != "build" else ():
            if path.is_file() and path not in wanted:
                path.unlink()
