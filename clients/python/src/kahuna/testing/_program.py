"""Finds the program `kahuna`."""

import os
import shutil
import sys
import sysconfig

from ._failures import SimulationError


def find_program() -> str:
    folders = [sysconfig.get_path("scripts"), os.path.dirname(sys.executable), *os.get_exec_path()]
    name = os.environ.get("KAHUNA_PROGRAM", "").strip() or "kahuna"
    if found := shutil.which(name, path=os.pathsep.join(folders)):
        return found
    raise SimulationError(
        f"the program {name} is missing; install the wheel kahuna-server, or set KAHUNA_PROGRAM"
    )
