"""A cache lists the keys and then watches them. It misses a write between the two calls."""

from contextlib import suppress

from kahuna.testing import Simulation, simulate

from kahuna import Client, Unavailable


def the_cache_catches_up(sim: Simulation, is_mended: bool) -> None:
    cache: dict[str, str] = {}

    def follow(db: Client) -> None:
        while True:
            with suppress(Unavailable):
                version = db.now() if is_mended else None
                cache.update((entry.key, entry.text) for entry in db.scan("config", at=version))
                for event in db.watch("config/", prefix=True, after=version):
                    cache[event.key] = event.text

    def configure(db: Client) -> None:
        for name in ("size", "colour", "speed"):
            db.put(f"config/{name}", "set")

    sim.spawn(follow, daemon=True, restart=True)
    sim.spawn(configure)
    sim.run()
    sim.sleep(30)
    assert cache == {entry.key: entry.text for entry in sim.client().scan("config")}


@simulate
def test_bug(sim: Simulation) -> None:
    the_cache_catches_up(sim, is_mended=False)


@simulate
def test_mended(sim: Simulation) -> None:
    the_cache_catches_up(sim, is_mended=True)
