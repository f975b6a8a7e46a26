"""Callgrind's command line, and the servers' instructions in its profiles."""

import re
import shutil
from collections import Counter, defaultdict
from pathlib import Path

# The whole environment. Callgrind counts `rep movsb` and `rep stosb` once for each byte, so libc must not use them.
ENVIRONMENT = {
    "GLIBC_TUNABLES": ":".join(
        f"glibc.cpu.x86_{name}_threshold=0x40000000" for name in ("rep_movsb", "rep_stosb", "non_temporal")
    )
}
# The counting wrappers and the simulator's getters run while collection is on.
OVERHEAD_FUNCTION = re.compile(r"kahuna::(cost|sim)::")
OVERHEAD_FILE = re.compile(r"(bench/cost|sim/world)/\w+\.(cc|h)$")


def command(profiles: Path) -> list[str]:
    """The profile of the Nth operation is `profiles` with the suffix .N."""
    return [
        str(shutil.which("valgrind")),
        "--tool=callgrind",
        "--quiet",
        "--vgdb=no",
        "--instr-atstart=no",
        "--collect-atstart=no",
        "--separate-recs=1",
        "--skip-plt=no",
        f"--callgrind-out-file={profiles}",
    ]


class Profile:
    """The counts of one profile, by function."""

    def __init__(self, text: str) -> None:
        self.instructions: Counter[str] = Counter()  # its own, without those of its callees
        self.allocations: Counter[str] = Counter()
        self.callers: dict[str, Counter[str]] = defaultdict(Counter)  # with the inclusive cost of their calls
        self.libraries: dict[str, str] = {}
        names: dict[tuple[str, str], str] = {}
        current = {"ob": "", "fl": "", "fn": "", "cfn": ""}
        is_counted = False
        lines = iter(text.splitlines())
        for line in lines:
            if calls := re.match(r"calls=(\d+)", line):
                inclusive = sum(map(int, next(lines).split()[1:]))
                if not inclusive:  # it was made while collection was off
                    continue
                self.callers[current["cfn"]][current["fn"]] += inclusive
                if current["cfn"] == "operator new(unsigned long)" and is_counted:
                    self.allocations[current["fn"]] += int(calls[1])
            elif named := re.match(r"(c?(ob|fn|fl|fi|fe))=\((\d+)\) ?(.*)", line):
                field, kind, number, name = named.groups()
                # Only the first mention of a number has the name.
                current[field] = name = names.setdefault((kind if kind in ("ob", "fn") else "fl", number), name)
                if field == "fn":
                    self.libraries[name] = Path(current["ob"]).name
                    is_counted = not OVERHEAD_FUNCTION.search(name) and not OVERHEAD_FILE.search(current["fl"])
            elif is_counted and (cost := re.fullmatch(r"[-+*\d]+ (\d+)", line)):
                self.instructions[current["fn"]] += int(cost[1])


def instructions_by_function(text: str) -> Counter[str]:
    """Each function's own instructions. Unnamed code goes by its library."""
    profile = Profile(text)
    totals: Counter[str] = Counter()
    for name, count in profile.instructions.items():
        totals[f"unnamed code in {profile.libraries[name]}" if name.startswith("0x") else name] += count
    return totals
