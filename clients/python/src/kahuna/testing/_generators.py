"""Marks each random generator to which the application gives a seed.

A generator's state does not show where its seed came from, so this takes effect at import.
"""

import random
from typing import Any, cast

HAS_SEED = "_kahuna_has_seed"
_real_seed = random.Random.seed


def _seed_and_mark(self: random.Random, a: Any = None, version: int = 2) -> None:
    _real_seed(self, a, version)
    vars(self)[HAS_SEED] = a is not None


cast(Any, random.Random).seed = _seed_and_mark
