"""A slow holder's lock expires. Its release then deletes the lock of the next holder."""

import asyncio
import uuid

from kahuna.testing import Simulation, simulate
from redis.asyncio import Redis

TTL = 5


def a_lock_lasts_its_ttl(sim: Simulation, is_mended: bool) -> None:
    safe_until: dict[str, float] = {}  # of each holder that has not begun to release

    async def work(_: object) -> None:
        redis, owner = Redis.from_url(sim.redis_url), uuid.uuid4().hex[:8]
        for _ in range(3):
            asked = sim.now
            while not await redis.set("lock", owner, nx=True, ex=TTL):
                await asyncio.sleep(1)
                asked = sim.now
            if sim.now < asked + TTL - 1:
                assert all(end < sim.now for end in safe_until.values()), "two holders"
                safe_until[owner] = asked + TTL - 1
                await asyncio.sleep(2)
                del safe_until[owner]
            if is_mended:
                await redis.execute_command("DELEX", "lock", "IFEQ", owner)
            else:
                await redis.delete("lock")

    for _ in range(3):
        sim.spawn(work)
    sim.run()


@simulate
def test_bug(sim: Simulation) -> None:
    a_lock_lasts_its_ttl(sim, is_mended=False)


@simulate
def test_mended(sim: Simulation) -> None:
    a_lock_lasts_its_ttl(sim, is_mended=True)
