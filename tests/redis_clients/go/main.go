// go-redis, with the locks of redsync and redislock.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

var ctx = context.Background()

// must ends the program when something is not as it should be.
func must(holds bool, what string, got ...any) {
	if !holds {
		fmt.Println("go: wrong:", what, got)
		os.Exit(1)
	}
}

func checkKeys(client *redis.Client) {
	must(client.Ping(ctx).Err() == nil, "ping", client.Ping(ctx).Err())
	must(client.Set(ctx, "go:a", "ü", 100*time.Second).Val() == "OK", "set")
	must(client.Get(ctx, "go:a").Val() == "ü", "get")
	ttl := client.TTL(ctx, "go:a").Val()
	must(ttl > 0 && ttl <= 100*time.Second, "ttl", ttl)
	taken, err := client.SetNX(ctx, "go:a", "x", time.Second).Result()
	must(err == nil && !taken, "setnx of a key that exists", taken, err)
	must(client.PExpire(ctx, "go:a", 50*time.Millisecond).Val(), "pexpire")
	time.Sleep(200 * time.Millisecond)
	must(client.Get(ctx, "go:a").Err() == redis.Nil, "get of an expired key")
	client.Del(ctx, "go:n")
	must(client.Incr(ctx, "go:n").Val() == 1 && client.IncrBy(ctx, "go:n", 9).Val() == 10, "incr")
}

func checkPipeline(client *redis.Client) {
	answers, err := client.Pipelined(ctx, func(pipe redis.Pipeliner) error {
		for i := range 100 {
			pipe.Set(ctx, fmt.Sprint("go:p:", i), i, 0)
			pipe.Get(ctx, fmt.Sprint("go:p:", i))
		}
		return nil
	})
	must(err == nil && len(answers) == 200, "pipeline", err)
	must(answers[199].(*redis.StringCmd).Val() == "99", "last answer", answers[199])
	found := map[string]bool{}
	for keys := client.Scan(ctx, 0, "go:p:*", 9).Iterator(); keys.Next(ctx); {
		found[keys.Val()] = true
	}
	must(len(found) == 100, "scan", len(found))
}

func checkTransaction(client *redis.Client) {
	client.Set(ctx, "go:t", 1, 0)
	add := func(tx *redis.Tx) error {
		number, err := tx.Get(ctx, "go:t").Int()
		must(err == nil, "get in a transaction", err)
		if number == 1 {
			client.Set(ctx, "go:t", 5, 0)
		}
		_, err = tx.TxPipelined(ctx, func(pipe redis.Pipeliner) error {
			pipe.Set(ctx, "go:t", number+1, 0)
			return nil
		})
		return err
	}
	must(client.Watch(ctx, add, "go:t") == redis.TxFailedErr, "a watched key has changed")
	must(client.Watch(ctx, add, "go:t") == nil, "transaction")
	must(client.Get(ctx, "go:t").Val() == "6", "result", client.Get(ctx, "go:t"))
}

func checkErrors(client *redis.Client) {
	client.Set(ctx, "go:text", "x", 0)
	err := client.Incr(ctx, "go:text").Err()
	must(err != nil && strings.HasPrefix(err.Error(), "ERR value is not an integer"), "incr of a text", err)
	err = client.Do(ctx, "NOSUCH", "a").Err()
	must(err != nil && strings.HasPrefix(err.Error(), "ERR unknown command"), "unknown command", err)
}

func checkRedsync(client *redis.Client) {
	locks := redsync.New(goredis.NewPool(client))
	expiry := redsync.WithExpiry(time.Hour) // a twentieth of it is the timeout of a request
	mine := locks.NewMutex("go:lock", expiry, redsync.WithTries(1))
	other := locks.NewMutex("go:lock", expiry, redsync.WithTries(1))
	must(mine.Lock() == nil, "lock")
	err := other.Lock()
	_, taken := errors.AsType[*redsync.ErrTaken](err)
	must(taken, "lock of another", err)
	extended, err := mine.Extend()
	must(extended && err == nil, "extend", err)
	released, err := mine.Unlock()
	must(released && err == nil, "unlock", err)
	released, err = mine.Unlock()
	must(!released && errors.Is(err, redsync.ErrLockAlreadyExpired), "second unlock", err)
	again := locks.NewMutex("go:lock", expiry, redsync.WithTries(1), redsync.WithSetNXOnExtend())
	must(again.Lock() == nil, "lock after unlock")
	client.Del(ctx, "go:lock")
	extended, err = again.Extend()
	must(extended && err == nil, "extend takes a lock that is free", err)
	_, err = again.Unlock()
	must(err == nil, "last unlock", err)
}

func checkRedislock(client *redis.Client) {
	locks := redislock.New(client)
	lock, err := locks.ObtainMulti(ctx, []string{"go:l1", "go:l2"}, 5*time.Minute, nil)
	must(err == nil, "obtain", err)
	_, err = locks.Obtain(ctx, "go:l2", time.Minute, nil)
	must(err == redislock.ErrNotObtained, "obtain of another", err)
	must(lock.Refresh(ctx, 30*time.Minute, nil) == nil, "refresh")
	ttl, err := lock.TTL(ctx)
	must(err == nil && ttl > 20*time.Minute, "ttl of a lock", ttl, err)
	must(lock.Release(ctx) == nil, "release")
	must(lock.Release(ctx) == redislock.ErrLockNotHeld, "second release")
}

func main() {
	for _, protocol := range []int{2, 3} {
		client := redis.NewClient(&redis.Options{Addr: os.Args[1] + ":" + os.Args[2], Protocol: protocol, ClientName: "checks",
			ReadTimeout: time.Minute})
		checkKeys(client)
		checkPipeline(client)
		checkTransaction(client)
		checkErrors(client)
		checkRedsync(client)
		checkRedislock(client)
		must(client.Close() == nil, "close")
	}
}
