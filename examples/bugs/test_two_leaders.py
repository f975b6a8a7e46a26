"""A leader's lease runs out while it is paused. It goes on giving orders beside its successor."""

import time

from kahuna.testing import Simulation, simulate

from kahuna import Client, ConditionFailed


def terms_do_not_overlap(sim: Simulation, is_mended: bool) -> None:
    terms: list[int] = []  # of the orders that a machine outside of Kahuna has obeyed

    def order(term: int) -> None:
        if not is_mended or term >= max(terms, default=0):  # it refuses an earlier leader
            terms.append(term)
            sim.note(f"orders in term {term}")

    def lead(db: Client) -> None:
        with db.lease(ttl=5) as lease:
            while True:
                try:
                    term = db.put("leader", "me", lease=lease, if_absent=True)
                    break
                except ConditionFailed:
                    time.sleep(1)
            for _ in range(3):
                lease.check()
                time.sleep(0.2)  # it prepares the order
                order(term)

    sim.spawn(lead)
    sim.spawn(lead)
    sim.run()
    assert terms == sorted(terms)


@simulate
def test_bug(sim: Simulation) -> None:
    terms_do_not_overlap(sim, is_mended=False)


@simulate
def test_mended(sim: Simulation) -> None:
    terms_do_not_overlap(sim, is_mended=True)
