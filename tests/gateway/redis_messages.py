#!/usr/bin/env python3
"""redis_messages.py KAHUNA [-k NAME]: messages across three real nodes, and notifications compared with those of a Redis."""

import collections
import contextlib
import pathlib
import random
import shlex
import sys
import unittest
from collections.abc import Iterator
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, redis_server, until
from harness.resp import Client, ErrorReply, Unanswered, encode

PROGRAM = sys.argv.pop(1)
WRITES = [
    shlex.split(command)
    for command in """
SET a 1; SET a 2 EX 900; SET a 3 KEEPTTL; SETNX a 1; SETEX a 900 1; PERSIST a; EXPIRE a 900; INCR a; DECR a; INCRBYFLOAT a 1.5;
APPEND a x; INCR a; SETRANGE a 1 y; SETBIT a 90 1; BITFIELD a SET u8 0 7; GETSET a 1; GETEX a EX 900; COPY a b; RENAME b c;
MOVE c 2; BITOP NOT b a; GETDEL b; MSET b 1 c 2; UNLINK b c none; EXPIRE a -1;
RPUSH l 1 2 3 4 5 6 7 8; LPUSHX l 0; LPOP l; BRPOP l 1; LSET l 0 9; LINSERT l AFTER 9 8; LREM l 1 8; LTRIM l 1 -1;
LMOVE l l LEFT RIGHT; RPOPLPUSH l m; SORT l STORE n; LMPOP 1 m RIGHT; LTRIM l 1 0; DEL n;
HSET h a 1; HSETNX h b 1; HINCRBY h a 1; HINCRBYFLOAT h a 1; HDEL h a; HDEL h b;
SADD s 1 2 3; SADD s 1; SMOVE s t 1; SUNIONSTORE u s t; SDIFFSTORE u s t; SINTERSTORE u s t; SPOP t; SREM s 2 3;
ZADD z 1 a 2 b 3 c 4 d 5 e 6 f; ZADD z INCR 1 f; ZINCRBY z 1 f; ZRANGESTORE y z 0 1; ZUNIONSTORE y 1 z; ZREM z a; ZPOPMIN z;
BZPOPMAX z 1; ZMPOP 1 z MAX; ZREMRANGEBYRANK z 0 0; ZREMRANGEBYSCORE z 0 9; DEL y;
XADD x 1 a b; XADD x MAXLEN 1 2 a b; XGROUP CREATE x g 0; XREADGROUP GROUP g c STREAMS x >; XACK x g 2; XGROUP SETID x g 0;
XGROUP DELCONSUMER x g c; XGROUP DESTROY x g; XDEL x 2; XSETID x 9; DEL x;
EVAL "redis.call('set', 'e', 1) redis.call('del', 'e')" 0; SELECT 2; DEL c""".split(";")
]


def events(writer: Client, subscriber: Client, pipelines: list[list[list[str]]]) -> Iterator[Any]:
    writer("CONFIG", "SET", "notify-keyspace-events", "KA")
    subscriber("PSUBSCRIBE", "__keyspace@*")
    for pipeline in pipelines:
        writer.socket.sendall(b"".join(encode(*command) for command in pipeline))
        for _ in pipeline:
            writer.frame()
    writer("PUBLISH", "__keyspace@end", "end")
    while True:
        yield subscriber.reply()[2:]


class Messages(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster(PROGRAM, protocols=["redis"], flags=["--partitions", 4, "--loops", 2]))
        self.writer, self.subscriber = (self.enterContext(Client(port)) for port in self.cluster.ports("redis")[:2])

    def test_each_key_has_the_events_of_redis(self) -> None:
        pipelines = [
            [["SELECT", "1"]],
            *([each] for each in WRITES),
            [["SELECT", "0"], *WRITES],
            [["SELECT", "0"], ["MULTI"], *WRITES, ["EXEC"]],
            [["INCR", "sum"]] * 3,
        ]
        wanted, found = collections.defaultdict(list), collections.defaultdict(list)
        with redis_server() as (_, port), Client(port) as writer, Client(port) as subscriber:
            for channel, event in events(writer, subscriber, pipelines):
                wanted[channel].append(event)
                if event == b"end":
                    break
        with contextlib.suppress(TimeoutError):
            for _, (channel, event) in zip(
                range(sum(map(len, wanted.values()))), events(self.writer, self.subscriber, pipelines)
            ):
                found[channel].append(event)
        for channel in wanted | found:
            self.assertEqual(found[channel], wanted[channel], channel)
        self.cluster.run("put", "native", "1")
        self.assertEqual(self.subscriber.reply()[2:], [b"__keyspace@0__:native", b"set"])
        self.assertRaises(ErrorReply, self.writer, "CONFIG", "SET", "notify-keyspace-events", "Km")

    def test_shard_channels_are_apart(self) -> None:
        self.assertEqual(
            [self.subscriber(verb, "a")[2] for verb in ("SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE")], [1, 2, 1]
        )
        self.assertEqual(self.writer("PUBSUB", "SHARDNUMSUB", "a", "b"), [b"a", 1, b"b", 0])
        self.assertEqual(self.writer("SPUBLISH", "a", "1"), 1)
        self.assertEqual(self.subscriber.reply(), [b"smessage", b"a", b"1"])
        self.assertEqual(self.subscriber("SUNSUBSCRIBE"), [b"sunsubscribe", b"a", 0])
        self.assertEqual(self.writer("PUBSUB", "SHARDCHANNELS"), [])
        self.assertRaisesRegex(ErrorReply, "reserved", self.writer, "PUBLISH", "__kahuna:~shard:a", "1")

    def test_a_message_has_up_to_16_mib(self) -> None:
        text = random.Random(1).randbytes(16 << 20)

        # A node that stalls for 500 ms counts as cut off. It then disconnects its subscribers.
        def delivered() -> Any:
            with Client(self.cluster.ports("redis")[2]) as subscriber:
                subscriber("SUBSCRIBE", "a")
                receivers = self.writer("PUBLISH", "a", text)
                with contextlib.suppress(Unanswered):
                    return receivers == 1 and subscriber.reply()
            return None

        self.assertTrue(until("the message arrives", delivered) == [b"message", b"a", text])
        self.assertRaisesRegex(ErrorReply, "at most", self.writer, "PUBLISH", "a", text + b"x")

    def test_sentinels_name_the_advertised_address(self) -> None:
        self.cluster.run("partitions", "leaders", "spread")  # the first node that is asked names itself
        self.cluster.nodes[2].restart("--redis-advertise", "127.0.0.9:7", "--redis-master-name", "cache")
        self.cluster.await_ready()
        with Client(self.cluster.ports("redis")[2]) as own:
            for client, name in (own, "cache"), (self.writer, "mymaster"):
                until(
                    "it is named",
                    lambda c=client, n=name: c("SENTINEL", "GET-MASTER-ADDR-BY-NAME", n) == [b"127.0.0.9", b"7"],
                )
            self.assertIsNone(own("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"))


if __name__ == "__main__":
    unittest.main()
