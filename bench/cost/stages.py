"""Divides a profile's instructions and allocations among the stages of a request."""

import re
from collections import defaultdict

from callgrind import Profile

# A function belongs to the stage of its nearest caller in this table. Several callers share it by their costs.
STAGES = {
    "receive": r"codec::FrameConnection::on_data",
    "route": r"node::Service::ask",
    "propose": r"node::Shard::propose",
    "raft": r"node::(Groups::process|Peers::on_batch|Shard::read|LogWriter::on_persisted)",
    "journal": r"journal::Core::\w+",
    "apply": r"node::Applier::\w+",
    "read": r"node::Shard::on_read",
    "respond": r"(node::Shard::(on_write|finish_read)|codec::FrameConnection::flush)",
    "save": r"node::StateSaver::(save|on_saved)",
    "memtable": r"engine::\(anonymous namespace\)::write_to",
    "flush": r"engine::RocksDatabase::run_one",
}
OTHER = "other"


def by_stage(profile: Profile) -> dict[str, dict[str, float]]:
    """The totals of each stage that has any. Allocations are the calls of `new`."""
    known: dict[str, dict[str, float]] = {}

    def shares_of(function: str) -> dict[str, float]:
        if function not in known:
            known[function] = {stage: 1 for stage, name in STAGES.items() if re.match(rf"kahuna::{name}\(", function)}
            if not known[function]:  # it stays empty meanwhile, so a recursive call counts nothing
                costs: dict[str, float] = defaultdict(float)
                for caller, cost in profile.callers[function].items():
                    for stage, share in shares_of(caller).items():
                        costs[stage] += share * cost
                total = sum(costs.values())
                known[function] = {stage: cost / total for stage, cost in costs.items()} if total else {OTHER: 1}
        return known[function]

    table = {stage: {"instructions": 0.0, "allocations": 0.0} for stage in [*STAGES, OTHER]}
    for count, functions in (("instructions", profile.instructions), ("allocations", profile.allocations)):
        for function, total in functions.items():
            for stage, share in shares_of(function).items():
                table[stage][count] += share * total
    return {stage: row for stage, row in table.items() if row["instructions"]}
