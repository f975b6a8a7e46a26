"""Two guests both see that the seat is free, and both take it."""

from kahuna.testing import Simulation, simulate

from kahuna import Client, ConditionFailed


def one_guest_gets_the_seat(sim: Simulation, is_mended: bool) -> None:
    def book(db: Client, guest: str) -> bool:
        if db.get("seats/12"):
            return False
        try:
            db.put("seats/12", guest, if_absent=is_mended)
        except ConditionFailed:
            return False
        return True

    guests = [sim.spawn(book, guest, name=guest) for guest in ("ada", "bob")]
    sim.run()
    assert [guest.result for guest in guests].count(True) <= 1


@simulate
def test_bug(sim: Simulation) -> None:
    one_guest_gets_the_seat(sim, is_mended=False)


@simulate
def test_mended(sim: Simulation) -> None:
    one_guest_gets_the_seat(sim, is_mended=True)
