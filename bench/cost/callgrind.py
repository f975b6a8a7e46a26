"""Callgrind's command line, and the servers' instructions in its profiles."""
import re
import shutil
from collections import Counter
from pathlib import Path

# The whole environment. Callgrind counts `rep movsb` and `rep stosb` once for each byte, so libc must not use them.
ENVIRONMENT = {"GLIBC_TUNABLES": ":".join(f"glibc.cpu.x86_{name}_threshold=0x40000000"
                                          for name in ("rep_movsb", "rep_stosb", "non_temporal"))}
# The counting wrappers and the simulator's getters run while collection is on.
OVERHEAD_FUNCTION = re.compile(r"kahuna::(cost|sim)::")
OVERHEAD_FILE = re.compile(r"(bench/cost|sim/world)/\w+\.(cc|h)$")


def command(profiles: Path) -> list[str]:
    """The profile of the Nth operation is `profiles` with the suffix .N."""
    return [str(shutil.which("valgrind")), "--tool=callgrind", "--quiet", "--vgdb=no", "--instr-atstart=no",
            "--collect-atstart=no", "--separate-recs=1", "--skip-plt=no", f"--callgrind-out-file={profiles}"]


def instructions_by_function(profile: str) -> Counter[str]:
    """Each function's own instructions, without those of its callees. Unnamed code goes by its library."""
    names: dict[tuple[str, str], str] = {}
    current = {"ob": "", "fl": ""}
    function = None
    totals: Counter[str] = Counter()
    lines = iter(profile.splitlines())
    for line in lines:
        if line.startswith("calls="):
            next(lines)  # the inclusive cost of the call
        elif named := re.match(r"(c?(ob|fn|fl|fi|fe))=\((\d+)\) ?(.*)", line):
            field, kind, number, name = named.groups()
            # Only the first mention of a number has the name.
            current[field] = name = names.setdefault((kind if kind in ("ob", "fn") else "fl", number), name)
            if field == "fn":
                function = f"unnamed code in {Path(current['ob']).name}" if name.startswith("0x") else name
                if OVERHEAD_FUNCTION.search(name) or OVERHEAD_FILE.search(current["fl"]):
                    function = None
        elif function and (cost := re.fullmatch(r"[-+*\d]+ (\d+)", line)):
            totals[function] += int(cost[1])
    return totals
