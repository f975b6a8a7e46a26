"""redis-py for failover.py."""

import sys
import time

import redis

host, *ports = sys.argv[1:]
sentinels = redis.Sentinel([(host, int(port)) for port in ports], sentinel_kwargs={"socket_timeout": 3, "retry": None})
master = sentinels.master_for("mymaster", socket_timeout=3)
while True:
    try:
        print("count", master.incr("redis-py"), flush=True)
    except redis.RedisError as error:
        print(repr(error), flush=True)
    time.sleep(0.02)
