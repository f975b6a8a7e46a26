"""Two doctors leave at once, and each sees that the other is still on call."""

from kahuna.testing import Simulation, simulate

from kahuna import Client, Transaction


def somebody_stays_on_call(sim: Simulation, is_mended: bool) -> None:
    db = sim.client()
    db.put_many({"oncall/ada": "yes", "oncall/bob": "yes"})

    def leave(db: Client, doctor: str) -> None:
        def body(txn: Transaction) -> None:
            if sum(entry.text == "yes" for entry in txn.scan("oncall")) > 1:
                txn.put(f"oncall/{doctor}", "no")

        db.transaction(body, isolation="serializable" if is_mended else "snapshot")

    sim.spawn(leave, "ada", name="ada")
    sim.spawn(leave, "bob", name="bob")
    sim.run()
    assert any(entry.text == "yes" for entry in db.scan("oncall"))


@simulate
def test_bug(sim: Simulation) -> None:
    somebody_stays_on_call(sim, is_mended=False)


@simulate
def test_mended(sim: Simulation) -> None:
    somebody_stays_on_call(sim, is_mended=True)
