// The commands on private keys, as patterns for draws.cc. It replaces each word of "$" and a letter. A
// word with "|" is one of its parts, "," separates the words of a part, and "_" is no word. ";"
// separates commands.
#pragma once

#include <span>
#include <string_view>

namespace kahuna::sim::redis {

// clang-format off
inline constexpr std::string_view kStringPatterns[] = {
    "SET $S $V", "SET $S $V _|NX|XX _|GET _|KEEPTTL", "SET $S $V _|NX|XX _|GET $X",
    "SET $S $V IFEQ|IFNE $V _|_|GET _|KEEPTTL", "SET $S $V $X", "SETNX|GETSET|APPEND $S $V",
    "APPEND $S $V", "SETEX $S $E $V", "PSETEX $S $P $V", "GETDEL $S", "GETEX $S _|PERSIST",
    "GETEX $S $X", "DELEX $S", "DELEX $S IFEQ|IFNE $V", "MSET|MSETNX $S $V $S $V",
    "MSET $0 $V $1 $V $2 $I", "GET|STRLEN $S"};
inline constexpr std::string_view kNumberPatterns[] = {
    "INCR|DECR $N", "INCRBY|DECRBY $N $I", "INCRBYFLOAT $N 1.5|-2.25|3", "SET $N $I _|KEEPTTL",
    "SET $N 9223372036854775806|-9223372036854775807|07|1", "GET|DEL $N"};
inline constexpr std::string_view kHashPatterns[] = {
    "HSET|HSETNX $H $F $V", "HSET|HMSET $H $F $V $F $I", "HINCRBY $H $F $I", "HDEL $H $F _|$F",
    "HDEL $H $F $F", "HGET|HEXISTS $H $F", "HMGET $H $F $F", "HGETALL|HKEYS|HVALS|HLEN $H"};
inline constexpr std::string_view kKeyPatterns[] = {
    "DEL|UNLINK $K _|_|$K", "EXPIRE $K $E _|_|NX|XX|GT|LT", "PEXPIRE $K $P _|_|NX|XX|GT|LT",
    "EXPIRE|PEXPIRE $K 0|-1|7000000", "$A", "PERSIST $K", "TTL|PTTL $K"};
inline constexpr std::string_view kReadPatterns[] = {
    "GET $K", "TTL|PTTL $K", "PTTL $K", "TYPE $K", "EXISTS $K _|$K _|$K", "MGET $K $K _|$K",
    "HGETALL $H"};
inline constexpr std::string_view kLockPatterns[] = {"SET $L $T NX PX $P", "MSET $4 t1 $5 t1|t1|t2"};
inline constexpr std::string_view kOddPatterns[] = {
    "GET", "NOSUCH $S a", "SET $S", "SET $S $V NX XX", "SET $S $V EX|PX 0|-1",
    "SET $S $V EX 10 KEEPTTL", "INCRBY $N x", "PING", "ECHO $V"};
// $C is a large collection, $m an element, $i an index and $s a score. A run of elements is $r, with
// values $h, with scores $z, and as names of fields $f.
inline constexpr std::string_view kLargeHashPatterns[] = {
    "HSET $C $h", "HSET $C $h", "HSET $C $h", "HDEL $C $f", "HDEL $C $f", "HSET|HSETNX $C $n $m",
    "HGET|HEXISTS $C $n", "HINCRBY $C $F $I", "HGETALL|HKEYS|HLEN $C"};
inline constexpr std::string_view kListPatterns[] = {
    "LPUSH|RPUSH $C $r", "LPUSH|RPUSH $C $r", "LPUSH|RPUSH $C $r", "LPUSH|RPUSH $C $m",
    "LPOP|RPOP $C _|1|3|30", "LSET $C $i $m", "LINSERT $C BEFORE|AFTER $m $m", "LREM $C -2|0|1 $m",
    "LTRIM $C $i $i", "LRANGE $C $i $i", "LINDEX $C $i", "LLEN $C"};
inline constexpr std::string_view kSetPatterns[] = {
    "SADD $C $r", "SADD $C $r", "SADD $C $r", "SREM $C $r", "SREM $C $r", "SADD|SREM|SISMEMBER $C $m",
    "SCARD|SMEMBERS $C"};
inline constexpr std::string_view kSortedSetPatterns[] = {
    "ZADD $C $z", "ZADD $C $z", "ZADD $C _|NX|XX $z", "ZINCRBY $C $I $m", "ZREM $C $r",
    "ZPOPMIN|ZPOPMAX $C _|3|30", "ZREMRANGEBYRANK $C $i $i", "ZREMRANGEBYSCORE $C $s $s",
    "ZRANGE $C $i $i _|WITHSCORES", "ZRANGEBYSCORE $C $s $s _|WITHSCORES", "ZCOUNT $C $s $s",
    "ZSCORE|ZRANK $C $m", "ZCARD $C"};
inline constexpr std::string_view kWholeKeyPatterns[] = {
    "RENAME|RENAMENX $C $C", "RENAME $7 $6", "COPY $6 $7 _|REPLACE", "COPY $C $C REPLACE",
    "RENAME|RENAMENX|COPY $S $S", "DEL|UNLINK $C", "PEXPIRE $C 1|30|300", "SET $C $V PX 200"};
// $b is a key of bits, $o an offset, $d the spare database and $D that of the session.
inline constexpr std::string_view kBitPatterns[] = {
    "SETRANGE $b $s $V", "SETBIT $b $o $B", "SETBIT $b $o 1", "GETBIT $b $o", "BITCOUNT $b",
    "BITOP AND|OR|XOR $b $8 $9", "BITFIELD $b INCRBY u8 $o $I", "SET $b $V $X", "PSETEX $b $P $V",
    "APPEND $b $V", "GET|STRLEN|TYPE $b"};
inline constexpr std::string_view kTransferPatterns[] = {
    "MOVE $C|$S $d", "COPY $C $C DB $d _|REPLACE", "EVAL $e 1 $C $d MOVE $C $D",
    "EVAL $u 2 $C $C 0|$P REPLACE", "EVAL $u 2 $S $S 0|$P REPLACE",
    "MSETEX 2 $S $V $S $V _|NX|XX $X", "PEXPIRE $C $P"};
// By Kind, from kHash to kSortedSet.
inline constexpr std::string_view kFurtherPatterns[][6] = {
    {"HGETDEL $C FIELDS 2 $n $n", "HGETDEL $H FIELDS 2 $F $F", "HMGET $C $f", "HVALS $C",
     "HSET $7 $h", "RENAME $6 $7"},
    {"LMOVE $C $C LEFT|RIGHT LEFT|RIGHT", "LMOVE $7 $6 LEFT|RIGHT LEFT|RIGHT", "LPUSHX|RPUSHX $C $m",
     "LPOS $C $m RANK 1|2|-1", "SORT $C ALPHA ASC|DESC LIMIT 0|2 3|50",
     "SORT $C ALPHA ASC|DESC LIMIT 0|2 3|50 STORE $6|$7"},
    {"SUNION|SINTER|SDIFF $C $7", "SUNIONSTORE|SINTERSTORE|SDIFFSTORE $6|$7 $C $7",
     "SUNIONSTORE|SDIFFSTORE $C $7 $6", "SINTERCARD 2 $C $7 LIMIT 2|500", "SMOVE $C $7 $m",
     "SMOVE $7 $C $m"},
    {"ZUNIONSTORE|ZINTERSTORE $6|$7 2 $C $7 WEIGHTS 1 1|2 AGGREGATE SUM|MIN|MAX",
     "ZUNIONSTORE|ZDIFFSTORE $C 2 $7 $6", "ZADD $C GT|LT $z", "ZREVRANGE $C $i $i _|WITHSCORES",
     "ZRANGEBYSCORE $C 3 $s LIMIT 0|2 1|9", "ZREVRANGEBYSCORE $C $s 3 LIMIT 0|2 1|9"}};
inline constexpr std::string_view kSubstringPatterns[] = {
    "GETRANGE|GETRANGE|SUBSTR $b|$S $i $i", "BITCOUNT $b $i $i _|BYTE|BIT", "BITPOS $b $B _|$i",
    "BITPOS $b $B $i $i _|BYTE|BIT", "BITOP NOT $b $b", "BITOP AND|OR|XOR $b $b _|$8,$9",
    "BITOP DIFF|DIFF1|ANDOR|ONE $b $b $8 _|$9",
    "BITFIELD $b _|OVERFLOW,WRAP|OVERFLOW,SAT|OVERFLOW,FAIL INCRBY $t $o|#1 $I|-200 _|GET,$t,$o",
    "BITFIELD $b _|SET,i5,$o,-17 OVERFLOW WRAP|SAT|FAIL SET $t $o|#2 $s|70000",
    "BITFIELD_RO $b GET $t $o|#1", "LCS $b|$S $b|$S _|LEN",
    "LCS $b|$S $b|$S IDX _|MINMATCHLEN,2 _|WITHMATCHLEN"};
// $G is the digest of a value, and $Y a time to live of RESTORE.
inline constexpr std::string_view kRareKeyPatterns[] = {
    "DIGEST $S|$b", "SET $S $V IFDEQ|IFDNE $G _|GET _|KEEPTTL|$X", "DELEX $S IFDEQ|IFDNE $G",
    "MSETEX 2 $S $V $S $V _|NX|XX _|KEEPTTL", "TOUCH $K _|$K", "EXPIRETIME|PEXPIRETIME $K",
    "EVAL $w 1 $K EXPIRETIME|PEXPIRETIME $K", "PEXPIRE $K $P XX GT|LT",
    "OBJECT ENCODING|ENCODING|REFCOUNT|IDLETIME $K", "MEMORY USAGE $K _|SAMPLES,5",
    "EVAL $u 2 $S,$S|$C,$7 $Y _|REPLACE _|IDLETIME,5|FREQ,5", "EVAL_RO $R 1 $K GET|TYPE|DEL $K",
    "HINCRBYFLOAT $H $F 1.5|-2.25|3", "HSTRLEN $H $F"};

// Some of the rare patterns need their own reply in the model, so only kTimedScript may run them.
inline constexpr std::string_view kRareHashPatterns[] = {
    "HSTRLEN $C $n", "HINCRBYFLOAT $C $F|$n 1.5|-2.25", "HRANDFIELD $C|$H",
    "HRANDFIELD $C|$H 0|2|30|-5 _|WITHVALUES", "HSCAN $C|$H 0 _|MATCH,f1* COUNT 9999 _|NOVALUES"};
// $p is a pattern of SORT for the session's keys, and $q one for a field of them.
inline constexpr std::string_view kRareListPatterns[] = {
    "LPOS $C $m _|RANK,2|RANK,-1 _|COUNT,0|COUNT,2 _|MAXLEN,0|MAXLEN,4", "RPOPLPUSH $C $6|$7",
    "LMPOP 2 $7 $C LEFT|RIGHT _|COUNT,3", "BLMPOP 0.01 1 $C LEFT|RIGHT _|COUNT,3",
    "BLPOP|BRPOP $C 0.01", "BRPOPLPUSH $C $6|$7 0.01", "BLMOVE $C $6|$7 LEFT|RIGHT LEFT|RIGHT 0.01",
    "SORT|SORT_RO $C _|ALPHA|BY,nosort _|DESC LIMIT 0|2 3|-1",
    "DEL $7;RPUSH $7 3 10 0 2 1;SORT|SORT_RO $7 _|BY,$p|BY,$q _|ALPHA _|DESC _|GET,# _|GET,$p|GET,$q"};
inline constexpr std::string_view kRareSetPatterns[] = {
    "SMISMEMBER $C $r", "SPOP $C _|0|2|30", "SRANDMEMBER $C _|0|2|30|-5",
    "SSCAN $C 0 _|MATCH,m1* COUNT 9999", "SUNION|SINTER|SDIFF $C _|$7,$K",
    "SINTERCARD 1,$C|2,$C,$7 _|LIMIT,0", "ZUNION|ZINTER 2 $C $7 WITHSCORES",
    "SORT_RO $C ALPHA _|DESC LIMIT 1 5"};
// $x is a bound of scores, and $l one of names. $Z runs the next command on $7 with equal scores.
inline constexpr std::string_view kRareSortedSetPatterns[] = {
    "ZADD $C _|XX _|GT|LT CH $z", "ZADD $C _|NX|XX|GT|LT INCR $I|0.5 $m", "ZADD $C 2.5|-1.5|inf $m",
    "ZMSCORE $C $m $m", "ZRANK|ZREVRANK $C $m _|WITHSCORE", "ZRANGE $C $i $i REV _|WITHSCORES",
    "ZRANGE $C $x $x BYSCORE _|REV _|LIMIT,1,4|LIMIT,2,-1 _|WITHSCORES",
    "ZCOUNT|ZREMRANGEBYSCORE $C $x $x", "ZRANGEBYSCORE|ZREVRANGEBYSCORE $C $x $x _|WITHSCORES",
    "ZRANGESTORE $7|$C $C $i,$i|$x,$x,BYSCORE|$x,$x,BYSCORE,LIMIT,1,4 _|REV",
    "ZUNION|ZINTER 2 $C $7 _|WEIGHTS,2,3 _|AGGREGATE,MIN|AGGREGATE,MAX _|WITHSCORES",
    "ZDIFF 2,$C,$7|3,$C,$7,$K _|WITHSCORES", "ZINTERCARD 2 $C $7 _|LIMIT,0|LIMIT,2",
    "ZMPOP 2 $7 $C MIN|MAX _|COUNT,3", "BZMPOP 0.01 1 $C MIN|MAX _|COUNT,3",
    "BZPOPMIN|BZPOPMAX $C 0.01", "ZRANDMEMBER $C _|2|-5|30,WITHSCORES|-3,WITHSCORES",
    "ZSCAN $C 0 _|MATCH,m1* COUNT 9999", "SORT_RO $C ALPHA|BY,nosort _|DESC LIMIT 1 5",
    "$Z ZRANGEBYLEX|ZREVRANGEBYLEX $7 $l $l _|LIMIT,1,4", "$Z ZLEXCOUNT|ZREMRANGEBYLEX $7 $l $l",
    "$Z ZRANGE|ZRANGESTORE,$7 $7 $l $l BYLEX _|REV _|LIMIT,1,4"};

// $g is a group and $c a consumer. $a is an id for XADD, $j one that may exist, $J a bound of ids, and
// $k an id that may lie above all. $y is a minimum idle time.
inline constexpr std::string_view kStreamPatterns[] = {
    "XADD $C _|NOMKSTREAM $a|$a|$j|$k f $m _|g,$V", "XADD $C MAXLEN,5|MAXLEN,=,9|MINID,$j $a f $m",
    "XTRIM $C MAXLEN,0|MAXLEN,4|MAXLEN,=,9|MINID,$j|MINID,=,$j", "XDEL $C $j _|$j", "XLEN $C",
    "XSETID $C $j|$k _|ENTRIESADDED,$s _|MAXDELETEDID,1-0", "XRANGE $C -|$J +|$J _|COUNT,2",
    "XREVRANGE $C +|$J -|$J _|COUNT,2", "XREAD _|COUNT,2 STREAMS $C|$C,$7,0 0|$j|$j|$|+",
    "XGROUP CREATE $C g|h 0|$|$j _|MKSTREAM _|ENTRIESREAD,2",
    "XGROUP SETID $C $g 0|$|$j _|ENTRIESREAD,2", "XGROUP DESTROY $C g|h|h",
    "XGROUP CREATECONSUMER|DELCONSUMER $C $g $c",
    "XREADGROUP GROUP $g $c _|COUNT,1|COUNT,3 _|_|NOACK STREAMS $C|$C|$C,$7,> >",
    "XREADGROUP GROUP $g $c _|COUNT,2 STREAMS $C 0|0|$j", "XACK $C $g $j _|$j,$j",
    "XCLAIM $C $g $c 0 $j $j _|IDLE,2000000|IDLE,40|TIME,5000|TIME,99999999999999 _|FORCE _|JUSTID",
    "XCLAIM $C $g $c 0 $j $j _|IDLE,2000000 _|RETRYCOUNT,$s _|FORCE _|JUSTID _|LASTID,$j",
    "XAUTOCLAIM $C $g $c 0 -|$J _|COUNT,1|COUNT,3 _|JUSTID", "XPENDING $C $g",
    "XPENDING $C $g -|$J +|$J 2|99 _|$c", "XINFO STREAM $C _|FULL|FULL,COUNT,2", "XINFO GROUPS $C",
    "XINFO CONSUMERS $C $g", "XDELEX $C _|KEEPREF|DELREF|ACKED IDS 2 $j $j",
    "XACKDEL $C $g _|KEEPREF|DELREF|ACKED IDS 2 $j $j",
    "XTRIM $C MAXLEN,0|MAXLEN,4|MINID,$j KEEPREF|DELREF|ACKED"};
inline constexpr std::string_view kRareStreamPatterns[] = {
    "XADD $7 * f $m", "XTRIM $C MAXLEN,~,0|MAXLEN,~,2|MINID,~,$j _|LIMIT,0|LIMIT,3",
    "XCLAIM $C $g $c $y $j $j $j _|FORCE _|JUSTID",
    "XAUTOCLAIM $C $g $c $y -|-|$J _|COUNT,1|COUNT,3 _|JUSTID",
    "XPENDING $C $g IDLE $y - + 2|99 _|$c"};
// The model tries each length that XADD may leave, so this stays out of transactions.
inline constexpr std::string_view kTrimmingAddPattern =
    "XADD $6 MAXLEN,~,0|MAXLEN,~,2|MINID,~,$j _|LIMIT,3 $a f $m;XLEN $6";

// By Kind, from kHash on.
inline constexpr std::span<const std::string_view> kCollectionPatterns[] = {
    kLargeHashPatterns, kListPatterns, kSetPatterns, kSortedSetPatterns, kStreamPatterns};
inline constexpr std::span<const std::string_view> kRarePatterns[] = {
    kRareHashPatterns, kRareListPatterns, kRareSetPatterns, kRareSortedSetPatterns,
    kRareStreamPatterns};
// clang-format on

}  // namespace kahuna::sim::redis
