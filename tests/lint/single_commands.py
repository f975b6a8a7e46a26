#!/usr/bin/env python3
"""single_commands.py BUILD: prints BUILD's compile_commands.json for clang-tidy, with one command for each source file.

A source that is compiled together with others gets the command of its unit. The precompiled headers are left out, since
clang cannot read those of g++.
"""
import json
import re
import sys
from pathlib import Path

commands: dict[str, dict[str, str]] = {}
for entry in json.loads(Path(sys.argv[1], "compile_commands.json").read_text()):
    unit = entry["file"]
    command = re.sub(r" -(Winvalid-pch|fpch-preprocess|include \S*cmake_pch\S*)", "", entry["command"])
    is_unit = Path(unit).parent.name == "Unity"
    for source in re.findall(r'#include "(.*)"', Path(unit).read_text()) if is_unit else [unit]:
        commands[source] = {"directory": entry["directory"], "command": command.replace(unit, source), "file": source}
json.dump(list(commands.values()), sys.stdout, indent=1, ensure_ascii=False)
