"""A payment has happened, but its reply is lost. The retry pays again."""

from kahuna.testing import Simulation, simulate

from kahuna import Client, Transaction, Unavailable, UnknownOutcome


def pays_at_most_once(sim: Simulation, is_mended: bool) -> None:
    db = sim.client()
    db.put_many({"balance/ada": "100", "balance/bob": "100"})

    def pay(db: Client, customer: str) -> None:
        def body(txn: Transaction) -> None:
            if is_mended:  # the receipt commits with the payment
                if txn.get(f"receipt/{customer}"):
                    return
                txn.put(f"receipt/{customer}", "paid")
            balance = txn.get(f"balance/{customer}")
            assert balance
            txn.put(f"balance/{customer}", str(int(balance.text) - 30))

        while True:
            try:
                return db.transaction(body)
            except (Unavailable, UnknownOutcome):
                sim.sleep(1)

    sim.spawn(pay, "ada", name="ada")
    sim.spawn(pay, "bob", name="bob")
    sim.run()
    assert min(int(entry.text) for entry in db.scan("balance")) >= 70


@simulate
def test_bug(sim: Simulation) -> None:
    pays_at_most_once(sim, is_mended=False)


@simulate
def test_mended(sim: Simulation) -> None:
    pays_at_most_once(sim, is_mended=True)
