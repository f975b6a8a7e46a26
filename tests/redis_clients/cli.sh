#!/usr/bin/env bash
# redis-cli, and redis-benchmark for a moment.
set -euo pipefail
host=$1 port=$2

# is WANTED WORDS…: what redis-cli prints for the words.
is() {
  local wanted=$1 got
  shift
  got=$(redis-cli -h "$host" -p "$port" "$@" 2>&1) || true
  [ "$got" = "$wanted" ] || { echo "redis-cli $*: wanted '$wanted', got '$got'"; exit 1; }
}

is PONG ping
is OK set cli:a "one two" exat 4000000000
is "one two" get cli:a
is 4000000000 expiretime cli:a
is "" set cli:a x nx
is 1 del cli:a
is "" get cli:a
is 1 incr cli:n
is 2 -3 incr cli:n
is 1 del cli:n
is 1 eval "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end" 1 cli:lock "$(redis-cli -h "$host" -p "$port" set cli:lock me px 1000000 >/dev/null; echo me)"
[[ $(redis-cli -h "$host" -p "$port" incr 2>&1) = "ERR wrong number of arguments for 'incr' command"* ]]
[[ $(redis-cli -h "$host" -p "$port" nosuch a 2>&1) = "ERR unknown command 'nosuch', with args beginning with: 'a'"* ]]

# Commands from a pipe, and all keys of a pattern.
for number in $(seq 1 30); do echo "set cli:many:$number $number"; done | redis-cli -h "$host" -p "$port" >/dev/null
[ "$(redis-cli -h "$host" -p "$port" --scan --pattern 'cli:many:*' | wc -l)" = 30 ]
[ "$(printf 'multi\nset cli:t 1\nincr cli:t\nexec\n' | redis-cli -h "$host" -p "$port" | tr '\n' ' ')" = "OK QUEUED QUEUED OK 2 " ]

redis-benchmark -h "$host" -p "$port" -t set,get,incr -n 2000 -c 20 -P 4 --csv >/dev/null
