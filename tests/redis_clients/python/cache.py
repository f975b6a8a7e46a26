"""django-redis, in database 1."""

import sys
from concurrent.futures import ThreadPoolExecutor

import redis
from django.conf import settings
from django.core.cache import cache

HOST, PORT = sys.argv[1], int(sys.argv[2])


def check_values() -> None:
    cache.set("a", {"list": [1, 2]}, timeout=100)
    assert cache.get("a") == {"list": [1, 2]}
    assert 0 < cache.ttl("a") <= 100
    assert not cache.add("a", "other")
    assert cache.persist("a") and cache.ttl("a") is None
    cache.set_many({"p:1": 1, "p:2": "two"})
    assert cache.get_many(["p:1", "p:2", "p:3"]) == {"p:1": 1, "p:2": "two"}
    assert cache.delete_pattern("p:*") == 2
    assert cache.keys("*") == ["a"]


def check_counter() -> None:
    # When its script fails, incr() reads and writes instead, without a word, and loses counts.
    cache.set("n", 0)
    with ThreadPoolExecutor(8) as pool:
        counts = sorted(pool.map(cache.incr, ["n"] * 200))
    assert counts == list(range(1, 201)), counts
    assert cache.get("n") == 200
    try:
        cache.incr("none")
    except ValueError:
        return
    raise AssertionError("counted a key that does not exist")


def check_clear() -> None:
    database_0 = redis.Redis(HOST, PORT)
    assert database_0.get(cache.make_key("a")) is None
    database_0.set(cache.make_key("a"), "stays")
    cache.clear()
    assert cache.get("a") is None and cache.keys("*") == []
    assert database_0.getdel(cache.make_key("a")) == b"stays"


settings.configure(
    CACHES={
        "default": {
            "BACKEND": "django_redis.cache.RedisCache",
            "LOCATION": f"redis://{HOST}:{PORT}/1",
            "OPTIONS": {"CLIENT_CLASS": "django_redis.client.DefaultClient"},
        }
    }
)
check_values()
check_counter()
check_clear()
