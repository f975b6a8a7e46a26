"""Random numbers. A generator without a seed of the application takes one from its machine."""

import _random
import os
import random
import ssl
import sys
import uuid
from typing import Any

from .._generators import HAS_SEED
from .._kernel import Thread, local
from .patching import prepares, replaces

__tracebackhide__ = True
_GLOBAL = vars(random)["_inst"]
_numpy_generators: list[Any] = []


@replaces(os, "urandom", "getrandom")
@replaces(ssl, "RAND_bytes")
def _random_bytes(thread: Thread, _: Any, size: int, flags: int = 0) -> bytes:
    return thread.machine.entropy.randbytes(size)


@replaces(_random.Random, "random", "getrandbits", "getstate")
def _draw(thread: Thread, original: Any, self: Any, *args: Any) -> Any:
    if self is _GLOBAL:
        self = thread.machine.random
    if isinstance(self, random.Random) and not vars(self).get(HAS_SEED):
        self.seed(thread.machine.entropy.getrandbits(256))
    return original(self, *args)


@replaces(_random.Random, "seed", "setstate")
def _set(thread: Thread, original: Any, self: Any, value: Any = None) -> None:
    if self is _GLOBAL:
        self = thread.machine.random
    original(self, value)
    if isinstance(self, random.Random):
        vars(self)[HAS_SEED] = value is not None


@prepares
def _prepare(objects: list[Any]) -> None:
    # uuid1() then uses Python's clock, and reads no hardware address.
    vars(uuid).update(_generate_time_safe=None, _last_timestamp=None, _node=1 << 40)
    vars(uuid).update(_last_timestamp_v6=None, _last_timestamp_v7=None)
    if numpy := sys.modules.get("numpy.random"):
        found = [each for each in objects if issubclass(type(each), numpy.BitGenerator)]
        seeds = [getattr(each._seed_seq, "entropy", None) for each in found]
        # A seed from the operating system has 128 bits.
        _numpy_generators.extend(
            each for each, seed in zip(found, seeds) if isinstance(seed, int) and seed >> 64
        )


def seed_numpy() -> None:
    """NumPy's generators keep their state in native code."""
    assert local.thread
    seed = local.thread.kernel.seed
    for number, generator in enumerate(_numpy_generators):
        generator.state = type(generator)([seed, number]).state
    if numpy := sys.modules.get("numpy.random"):
        numpy.seed(seed % 2**32)
