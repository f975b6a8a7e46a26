"""Between test() and hit() of a rate limit, another process takes the last permit."""

import limits
from kahuna.testing import simulate

limiter = limits.strategies.MovingWindowRateLimiter(limits.storage.storage_from_string("redis://cache:6379/1"))
LIMIT = limits.parse("4/hour")


def check_then_hit():
    if is_allowed := limiter.test(LIMIT, "ada"):
        limiter.hit(LIMIT, "ada")
    return is_allowed


def the_limit_holds(sim, is_allowed):
    answers = []
    for _ in range(3):
        sim.spawn(lambda: answers.extend(is_allowed() for _ in range(3)))
    sim.run()
    assert sum(answers) <= 4


@simulate(hosts=["cache"])
def test_bug(sim):
    the_limit_holds(sim, check_then_hit)


@simulate(hosts=["cache"])
def test_mended(sim):
    the_limit_holds(sim, lambda: limiter.hit(LIMIT, "ada"))
