"""A holder is paused until its lock has expired, and then overwrites the next holder's work."""

from kahuna.testing import Simulation, simulate

from kahuna import Client


def numbers_are_unique(sim: Simulation, is_mended: bool) -> None:
    sim.client().put("invoice", "0")
    issued = []

    def issue(db: Client) -> None:
        with db.lock("invoice") as lock:
            last = db.get("invoice")
            assert last
            number = int(last.text) + 1
            db.put("invoice", str(number), if_lock=lock if is_mended else None)
            issued.append(number)

    for _ in range(3):
        sim.spawn(issue)
    sim.run()
    assert len(issued) == len(set(issued))


@simulate
def test_bug(sim: Simulation) -> None:
    numbers_are_unique(sim, is_mended=False)


@simulate
def test_mended(sim: Simulation) -> None:
    numbers_are_unique(sim, is_mended=True)
