"""The random commands of redis_random.py.

In a pattern, `[ a | b ]` is one of these or nothing, `( a | b )` is one of these, `{ a }` is a few times that, and `< a >`
is dozens to thousands of times that. A word in lower case that `Draws.word` knows is drawn; `keys:set` is a number and so
many keys.
"""

import random

Command = list[str]  # a character is a byte
KINDS = ("str", "hash", "list", "set", "zset", "stream", "log")
WHEN, SIDE, STORE = "[ NX | XX | GT | LT ]", "( LEFT | RIGHT )", "[ AGGREGATE ( SUM | MIN | MAX ) ]"
LIMIT, EXPIRY = "[ LIMIT index index ]", "EX seconds | PX millis | EXAT at | PXAT atmillis"
PLAIN = f"""
SET str value [ NX | XX ] [ GET ] [ {EXPIRY} | KEEPTTL ]; SET str int; GET str; SETNX str value; SETEX str seconds value
PSETEX str millis value; GETSET str value; GETDEL str; GETEX str [ {EXPIRY} | PERSIST ]; MGET {{ key }}; MSET {{ str value }}
MSETNX {{ str value }}; APPEND str value; STRLEN str; INCR str; DECR str; INCRBY str int; DECRBY str int; INCRBYFLOAT str step
( GETRANGE | SUBSTR ) str index index; SETRANGE str offset value; SETBIT str offset ( 0 | 1 ); GETBIT str offset
BITCOUNT str [ index index [ BYTE | BIT ] ]; BITPOS str ( 0 | 1 ) [ index [ index [ BYTE | BIT ] ] ]
BITOP ( AND | OR | XOR ) str {{ str }}; BITOP NOT str str
( DEL | UNLINK ) key [ key ]; ( EXISTS | TOUCH ) {{ key }}; TYPE key; KEYS glob; DBSIZE; ( RENAME | RENAMENX ) key key
RENAME ( hash hash | list list | set set | zset zset ); COPY key key [ DB db ] [ REPLACE ]; MOVE key db
COPY ( hash hash | list list | set set | zset zset ) [ DB db ] REPLACE
EXPIRE key ( seconds | seconds | -1 ) {WHEN}; PEXPIRE key millis {WHEN}; EXPIREAT key ( at | at | 1 ) {WHEN}
PEXPIREAT key atmillis {WHEN}; PERSIST key; ( TTL | PTTL | EXPIRETIME | PEXPIRETIME ) key
HSET hash {{ member value }}; HMSET hash {{ member int }}; HSETNX hash member value; ( HGET | HEXISTS | HSTRLEN ) hash member
HMGET hash {{ member }}; ( HGETALL | HKEYS | HVALS | HLEN ) hash; HDEL hash {{ member }}; HINCRBY hash member int
HINCRBYFLOAT hash member step; HSET hash < many value >; HDEL hash < many >
HSET small {{ letter letter }}; HDEL small letter; ( HGETALL | HKEYS | HVALS ) small
( LPUSH | RPUSH | LPUSHX | RPUSHX ) list {{ member }}; ( LPUSH | RPUSH ) list < many >; ( LPOP | RPOP ) list [ count ]; LLEN list
LINDEX list index; LSET list index member; LRANGE list index index; LTRIM list index index; LREM list index member
LINSERT list ( BEFORE | AFTER ) member member; LPOS list member [ RANK index ] [ COUNT count ] [ MAXLEN count ]
RPOPLPUSH list list; LMOVE list list {SIDE} {SIDE}; LMPOP keys:list {SIDE} [ COUNT count ]; RPUSH list {{ value }}
SADD set {{ member }}; SADD set < many >; SREM set {{ member }}; SREM set < many >; ( SMEMBERS | SCARD ) set; SISMEMBER set member
SMISMEMBER set {{ member }}; SMOVE set set member; ( SUNION | SINTER | SDIFF ) {{ set }}; SINTERCARD keys:set [ LIMIT count ]
( SUNIONSTORE | SINTERSTORE | SDIFFSTORE ) set {{ set }}
ZADD zset {{ score member }}; ZADD zset [ NX | XX ] [ GT | LT ] [ CH ] {{ score member }}; ZADD zset < score many >
ZADD zset {WHEN} INCR score member; ZINCRBY zset score member; ZREM zset {{ member }}; ZREM zset < many >; ZCARD zset
( ZSCORE | ZRANK | ZREVRANK ) zset member; ZMSCORE zset {{ member }}; ( ZCOUNT | ZREMRANGEBYSCORE ) zset bound bound
ZREMRANGEBYRANK zset index index; ( ZPOPMIN | ZPOPMAX ) zset [ count ]; ZMPOP keys:zset ( MIN | MAX ) [ COUNT count ]
ZRANGE zset ( index index | bound bound BYSCORE {LIMIT} ) [ REV ] [ WITHSCORES ]; ZREVRANGE zset index index [ WITHSCORES ]
( ZRANGEBYSCORE | ZREVRANGEBYSCORE ) zset bound bound [ WITHSCORES ] {LIMIT}
ZRANGESTORE zset zset ( index index | bound bound BYSCORE {LIMIT} ) [ REV ]
ZADD lexical {{ 0 member }}; ZADD lexical < 0 many >; ( ZLEXCOUNT | ZREMRANGEBYLEX ) lexical lex lex
( ZRANGEBYLEX | ZREVRANGEBYLEX ) lexical lex lex {LIMIT}; ZRANGE lexical lex lex BYLEX [ REV ] {LIMIT}
( ZUNION | ZINTER ) keys:zset {STORE} [ WITHSCORES ]; ZDIFF keys:zset [ WITHSCORES ]; ZDIFFSTORE zset keys:zset
( ZUNIONSTORE | ZINTERSTORE ) zset 2 zset ( zset | set ) [ WEIGHTS weight weight ] {STORE}; ZINTERCARD keys:zset [ LIMIT count ]
( SORT | SORT_RO ) ( list | set | zset ) {LIMIT} [ ASC | DESC ] [ ALPHA ]; SORT ( list | set | zset ) ALPHA STORE list
SORT ( list | zset ) BY ( hash:*->c | nothing ) {LIMIT} [ DESC ] [ GET # ] [ GET str:* ] [ GET hash:*->b ] [ STORE list ]
LCS str str [ LEN | IDX [ MINMATCHLEN count ] [ WITHMATCHLEN ] ]; BITFIELD_RO str {{ GET field offset }}
BITFIELD str {{ [ OVERFLOW ( WRAP | SAT | FAIL ) ] ( GET field offset | ( SET | INCRBY ) field ( offset | #2 ) index ) }}
PFADD log [ {{ member }} ]; PFADD log < many >; PFCOUNT {{ log }}; PFMERGE log [ {{ log }} ]
PING [ value ]; ECHO value; PUBLISH letter value
""".replace("\n", ";")
TRIM = "( MAXLEN [ = ] length | MINID [ = ] id )"
# An entry is idle for 9000000 ms only after XCLAIM has said so.
STREAMS = f"""
XADD stream newid {{ member value }}; XADD stream newid letter value; XADD stream [ NOMKSTREAM ] [ {TRIM} ] ( newid | id ) letter int
XTRIM stream {TRIM}; XDEL stream {{ id }}; XLEN stream; ( XRANGE | XREVRANGE ) stream edge edge [ COUNT count ]
XSETID stream topid [ ENTRIESADDED length ] [ MAXDELETEDID id ]; ( RENAME stream stream | COPY stream stream [ DB db ] REPLACE )
XREAD [ COUNT count ] STREAMS ( stream id | stream stream id ( id | $ | undelivered ) )
XGROUP CREATE stream group 0 MKSTREAM; XGROUP ( CREATE | SETID ) stream group ( id | $ | 0 ) [ ENTRIESREAD index ]
XGROUP ( DESTROY stream group | DELCONSUMER stream group consumer | CREATE stream group 0 )
XREADGROUP GROUP group consumer COUNT count STREAMS stream undelivered; XACK stream group {{ id }}
XREADGROUP GROUP group consumer [ COUNT count ] [ NOACK ] STREAMS ( stream ( 0 | id | $ ) | stream stream undelivered undelivered )
XPENDING stream group [ [ IDLE 9000000 ] ( - + | edge edge ) count [ consumer ] ]
XCLAIM stream group consumer ( 0 | 9000000 ) {{ id }} [ IDLE 9900000 | TIME 5 ] [ RETRYCOUNT index ] [ FORCE ] [ JUSTID ] [ LASTID id ]
XAUTOCLAIM stream group consumer ( 0 | 9000000 ) edge [ COUNT count ] [ JUSTID ]
XINFO ( STREAM stream [ FULL [ COUNT index ] ] | GROUPS stream | CONSUMERS stream group )
""".replace("\n", ";")
FIELDS, IDS = "FIELDS ( 1 member | 2 member member | 3 letter letter letter )", "IDS ( 1 id | 3 id id id )"
REMOVAL = "( KEEPREF | DELREF | ACKED )"
FIELD_EXPIRY = f"""
HEXPIRE hash ( seconds | seconds | 0 ) {WHEN} {FIELDS}; HPEXPIRE hash millis {FIELDS} {WHEN}; HEXPIREAT hash ( at | at | 1 ) {WHEN} {FIELDS}
HPEXPIREAT hash atmillis {WHEN} {FIELDS}; ( HPERSIST | HTTL | HPTTL | HEXPIRETIME | HPEXPIRETIME ) hash {FIELDS}
HGETEX hash [ {EXPIRY} | PERSIST | PXAT 1 ] {FIELDS}
HSETEX hash [ FNX | FXX ] [ {EXPIRY} | KEEPTTL | EX 0 ] FIELDS ( 1 member value | 2 letter int letter int )
""".replace("\n", ";")
REFERENCES = f"""
XDELEX stream [ {REMOVAL} ] {IDS}; XACKDEL stream group [ {REMOVAL} ] {IDS}; XTRIM stream {TRIM} {REMOVAL}
XADD stream {REMOVAL} {TRIM} newid letter int; BITOP ( DIFF | DIFF1 | ANDOR | ONE ) str {{ str }}
XREADGROUP GROUP group consumer [ NOACK ] CLAIM ( 0 | 9000000 ) STREAMS stream ( undelivered | undelivered | 0 )
""".replace("\n", ";")
SINCE = {
    (7, 2): "( ZRANK | ZREVRANK ) zset member WITHSCORE; XGROUP CREATECONSUMER stream group consumer; XSETID stream id",
    (8, 0): "HGETDEL hash FIELDS ( 1 member | 2 member member )",
    (8, 4): "SET str value ( IFEQ | IFNE ) int [ GET ]; DELEX str [ ( IFEQ | IFNE ) int ]; XREAD STREAMS stream +",
    (
        8,
        6,
    ): f"{FIELD_EXPIRY}; {FIELD_EXPIRY}; {REFERENCES}; {REFERENCES}",  # earlier versions word their errors differently
}
BLOCKING = f"""( BLPOP | BRPOP ) {{ list }} timeout; BRPOPLPUSH list list timeout; BLMOVE list list {SIDE} {SIDE} timeout
; BLMPOP timeout keys:list {SIDE} [ COUNT count ]; ( BZPOPMIN | BZPOPMAX ) {{ zset }} timeout
; BZMPOP timeout keys:zset ( MIN | MAX ) [ COUNT count ]; XREAD BLOCK ( 2 | 2 | -1 ) STREAMS stream ( id | $ )
; XREADGROUP GROUP group consumer BLOCK 2 STREAMS stream ( 0 | undelivered )"""
SCANS = """SCAN 0 [ MATCH glob ] [ COUNT page ] [ TYPE ( string | HASH | LIST | SET | ZSET | STREAM ) ]
; ( HSCAN hash | SSCAN set | ZSCAN zset ) 0 [ MATCH glob ] [ COUNT page ]"""
CHOICES = """SPOP set [ count ]; SRANDMEMBER set [ index ]; HRANDFIELD hash [ index [ WITHVALUES ] ]
; ZRANDMEMBER zset [ index [ WITHSCORES ] ]; RANDOMKEY"""
# Each runs the command in ARGV.
WRAPPERS = [
    "return redis.call(unpack(ARGV))",
    "return redis.pcall(unpack(ARGV))",
    "redis.setresp(3) return redis.call(unpack(ARGV))",
    "local r = redis.pcall(unpack(ARGV)) return {type(r), type(r) == 'table' and #r, r}",
    "redis.pcall(unpack(ARGV)) return redis.call(unpack(ARGV))",
    "redis.call(unpack(ARGV)) return redis.call('INCR')",
    "redis.call(unpack(ARGV)) error('halfway')",
    "redis.call(unpack(ARGV)) return redis.error_reply('OWN error')",
    "redis.call('SELECT', 1) return redis.call(unpack(ARGV))",
]
SCRIPTS = {
    "return redis.call('INCR', KEYS[1] .. KEYS[2])": "2 empty str",
    "for i = 1, ARGV[2] do redis.call('XADD', KEYS[1], ARGV[1] .. '-*', 'n', i) end": "1 stream ms count",
    "local p = cmsgpack.pack({ARGV[1] + 0, ARGV[2] * 97, {k = ARGV[3]}}, ARGV) return {p, cmsgpack.unpack(p)}": "0 step index value",
    "for i = 1, ARGV[1] do redis.call('RPUSH', KEYS[1], i) end return redis.call('LLEN', KEYS[1])": "1 list count",
    "redis.call('SADD', KEYS[1], ARGV[1]) redis.call('INCR', KEYS[2]) return redis.call('DEL', KEYS[1])": "2 set key member",
    "for _, m in ipairs(redis.call('LRANGE', KEYS[1], 0, 99)) do redis.call('ZINCRBY', KEYS[2], #m, m) end": "2 list zset",
    "redis.call('DEL', KEYS[1]) redis.call('HSET', KEYS[1], 'a', ARGV[1]) return redis.call('HLEN', KEYS[1])": "1 key value",
    "return cjson.decode(cjson.encode(redis.call('LRANGE', KEYS[1], 0, 9)))": "1 list",
    "return {tonumber(ARGV[1]) or false, redis.sha1hex(ARGV[1]), true, {ok = 'fine'}, nil, 1}": "0 step",
}
UNORDERED = {"SMEMBERS", "SUNION", "SINTER", "SDIFF", "KEYS", "HKEYS", "HVALS", "HGETALL"}
TIMES = {"TTL": 1, "EXPIRETIME": 1, "PTTL": 1000, "PEXPIRETIME": 1000}  # units in a second
TIMES |= {"H" + name: units for name, units in TIMES.items()}
UNSCRIPTED = {*UNORDERED, *TIMES, "XINFO", "XPENDING", "CLAIM"}
# Only Kahuna's WATCH sees their changes, and only Redis' that of PFCOUNT.
UNWATCHED = {"XGROUP", "XREADGROUP", "XACK", "XACKDEL", "XDELEX", "XCLAIM", "XAUTOCLAIM", "XSETID", "PFCOUNT"}
REFUSED_OTHERWISE_IN_7 = {"BITCOUNT", "BITPOS", "ZRANK", "ZREVRANK", "XSETID"}
CLOSING = {"[": "]", "(": ")", "{": "}", "<": ">"}


def split(text: str) -> list[list[str]]:
    return [pattern.split() for pattern in text.split(";") if pattern.strip()]


def has_bad_subcommand(command: Command) -> bool:
    """In MULTI and scripts, Redis refuses it before it runs, and Kahuna when it runs."""
    lengths = {
        "CREATE": range(5, 99),
        "SETID": range(5, 99),
        "DESTROY": [4],
        "CREATECONSUMER": [5],
        "DELCONSUMER": [5],
        "STREAM": range(3, 99),
        "GROUPS": [3],
        "CONSUMERS": [4],
    }
    return command[0] in ("XGROUP", "XINFO") and len(command) not in lengths.get(command[1], [])


class Draws:
    def __init__(self, seed: int, version: tuple[int, ...]) -> None:
        self.random = random.Random(seed)
        self.patterns = split(
            ";".join([PLAIN, STREAMS, STREAMS] + [text for since, text in SINCE.items() if version >= since])
        )
        self.unspoiled = REFUSED_OTHERWISE_IN_7 if version < (8, 0) else set()
        # Redis 8.0 may count a negative offset from the end of a large sorted set. Of a small one it returns nothing.
        self.has_negative_offsets = version < (8, 0)
        # Redis 7 and Kahuna accept a bound of scores that begins with a blank, and Redis 8 refuses it.
        self.padded_number = " 1" if version < (8, 0) else "1 "
        self.range = 0  # of `many`
        self.ms = 10  # of the newest entries of streams

    def word(self, name: str) -> str:
        pick, below = self.random.choice, self.random.randrange
        match name:
            case "key":
                return f"{pick(KINDS[:-1])}:{below(3)}"
            case "log":  # a string command would show the count that only Redis caches there
                return f"log:{below(3)}" if below(25) else self.word(pick(["hash", "list"]))
            case _ if name in KINDS:
                return self.word("key") if below(25) == 0 else f"{name}:{below(3)}"
            case "letter":
                return pick("abcdefg")
            case "member":
                return pick(
                    [
                        self.word("letter"),
                        str(below(12)),
                        str(below(12)),
                        str(below(300)),
                        pick(["", "\xff\r\n", "a\0b", "-1", "007", "x" * 70, "y" * 250, "z" * 600]),
                    ]
                )
            case "ms":
                self.ms += below(8) == 0
                return str(self.ms)
            case "newid":
                return f"{self.word('ms')}-{pick(['*', '*', '*', below(4)])}"
            case "topid":
                self.ms += 1
                return str(self.ms)
            case "id":
                return str(self.ms - below(pick([2, 4, 10]))) + pick(["", "-0", "-1", f"-{below(50)}"])
            case "edge":
                return pick(["-", "+", self.word("id"), "(" + self.word("id")])
            case "length":
                return str(below(pick([5, 50, 2000])))
            case "empty":
                return ""
            case "group":
                return pick("gggh")
            case "consumer":
                return pick(["ann", "bob", ""])
            case "undelivered":
                return ">"
            case "many":
                return str(below(self.range))
            case "value":
                return self.word("member") if below(8) else pick("vw") * pick([100, 490, 512, 513, 700])
            case "int":
                return str(below(-3, 12) if below(12) else pick([2**63 - 1, -(2**63), 2**53]))
            case "step":
                return pick(["1", "-2", "0.5", "-0.25", "1e3", "0.1", "3.0"])
            case "score":
                return str(below(-20, 60) / 4) if below(15) else pick(["inf", "-inf", "1e3", "0.1", "1700000000123"])
            case "weight":
                return pick(["1", "2", "-1", "0", "0.5"])
            case "bound":
                return pick(["", "("]) + pick([self.word("score"), self.word("score"), "-inf", "+inf"])
            case "lex":
                return pick(["-", "+", "[" + self.word("member"), "(" + self.word("member")])
            case "index":
                return str(pick([0, -1, below(-6, 7), below(-6, 7), below(-99, 99), below(-3000, 3000)]))
            case "count":
                return str(pick([below(3), below(6), below(6), below(99), below(1500)]))
            case "offset":
                return str(below(pick([8, 40, 600, 5000])))
            case "field":
                return pick(["u1", "i1", "u4", "i5", "u8", "i16", "u63", "i64"])
            case "page":
                return pick(["7", "100", "5000"])
            case "db":
                return pick(["0", "0", "0", "1", "1", "15", "16"])
            case "glob":
                return pick(["*", "*1", "?", "[a-h]*", "*[^0]", "s*:?", "1*2"])
            case "timeout":
                return pick(["0.002"] * 8 + ["-1", "soon"])
            # Nothing expires while the test runs, and hardly two expiries are close.
            case "seconds" | "millis" | "at" | "atmillis":
                seconds = below(100, 10**6) * 100 + (4 * 10**9 if name.startswith("at") else 0)
                return str(seconds * (1000 if name.endswith("millis") else 1))
        return name

    def expand(self, pattern: list[str]) -> Command:
        words: Command = []
        rest = iter(pattern)
        for token in rest:
            if token.startswith("keys:"):
                count = self.random.randint(1, 3)
                words += [str(count)] + [self.word(token[5:]) for _ in range(count)]
            elif token not in CLOSING:
                words.append(self.word(token))
            else:
                options: list[list[str]] = [[]]
                depth = 0
                for inner in rest:
                    depth += (inner in CLOSING) - (inner in CLOSING.values())
                    if depth < 0:
                        break
                    if inner == "|" and depth == 0:
                        options.append([])
                    else:
                        options[-1].append(inner)
                times = {"[": self.random.randint(0, 1), "(": 1, "{": self.random.randint(1, 4)}.get(token)
                if times is None:
                    times = self.random.choice([15, 15, 40, 40, 100, 100, 300, 3000])
                    self.range = times * self.random.choice([1, 3])
                for _ in range(times):
                    words += self.expand(self.random.choice(options))
        return words

    def one_of(self, text: str) -> Command:
        return self.expand(self.random.choice(split(text)))

    def spoiled(self, command: Command) -> Command:
        """With one bad argument. A key stays: "lexical" must have equal scores, and none may be empty."""
        junk = self.random.choice(["junk", "1.5", "-1", "99999999999999999999", "nan", self.padded_number])
        at = self.random.randrange(len(command) + 1)
        if at == 0 and len(command) > 1:
            return command[:-1]
        if at in (0, len(command)) or command[at] in ("lexical", "small") or ":" in command[at]:
            return command + [junk]
        return command[:at] + ["junk" if "lexical" in command else junk] + command[at + 1 :]

    def command(self) -> Command:
        """One whose reply is settled, up to order and time."""
        chance = self.random.random()
        if chance < 0.02:
            return self.one_of("SELECT db")
        if chance < 0.021:
            return self.one_of("FLUSHDB [ SYNC | ASYNC ]")
        if chance < 0.06:
            return self.one_of(BLOCKING)
        if chance < 0.09:
            script = self.random.choice(list(SCRIPTS))
            return ["EVAL", script] + self.one_of(SCRIPTS[script])
        command = self.expand(self.random.choice(self.patterns))
        if self.random.random() < 0.06 and command[0] not in self.unspoiled:
            command = command if has_bad_subcommand(spoiled := self.spoiled(command)) else spoiled
        if command[0].startswith("Z") and not self.has_negative_offsets:
            command = [word.lstrip("-") if before == "LIMIT" else word for before, word in zip(["", *command], command)]
        if chance < 0.19 and UNSCRIPTED.isdisjoint(command) and "PFCOUNT" not in command and len(command) < 1000:
            return [self.random.choice(["EVAL"] * 9 + ["EVAL_RO"]), self.random.choice(WRAPPERS), "0"] + command
        return command
