"""Seeds a second for a test of three processes and fifty calls: taskset -c 0 python3 bench/application.py"""

from kahuna import Client
from kahuna.testing import Simulation, simulate


@simulate(seeds=300)
def fifty_calls(sim: Simulation) -> None:
    def work(db: Client, name: str) -> None:
        for number in range(8):
            db.put(f"work/{name}", str(number))
            db.get(f"work/{name}")

    db = sim.client()
    db.put("work/start", "0")
    for name in "abc":
        sim.spawn(work, name)
    sim.run()
    assert db.get("work/start")


if __name__ == "__main__":
    fifty_calls()
