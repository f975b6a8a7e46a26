package kahuna_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"kahuna"
	pb "kahuna/api/v1"
)

// inspecting shows each request to `inspect`. An error takes the place of the node's answer.
func inspecting(inspect func(request any) error) kahuna.Config {
	return kahuna.Config{Timeout: time.Minute, DialOptions: []grpc.DialOption{grpc.WithUnaryInterceptor(
		func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
			if err := inspect(request); err != nil {
				return err
			}
			return invoke(ctx, method, request, reply, conn, options...)
		})}}
}

func numberIn(entry *kahuna.Entry) int {
	if entry == nil {
		return 0
	}
	return must(strconv.Atoi(string(entry.Value)))
}

func add(txn *kahuna.Transaction, key string, amount int) {
	txn.Put(key, []byte(strconv.Itoa(numberIn(must(txn.Get(key)))+amount)))
}

// transfer runs two transfers in each worker, checks the balances, and returns the attempts.
func transfer(t *testing.T, db *kahuna.Client, workers int) int {
	key := func(i int) string { return fmt.Sprint(t.Name(), i, "/balance") }
	var balances [3]atomic.Int64
	var attempts atomic.Int64
	var group sync.WaitGroup
	for range workers {
		group.Go(func() {
			for range 2 {
				order := rand.Perm(len(balances))
				if err := db.Transact(t.Context(), func(txn *kahuna.Transaction) error {
					attempts.Add(1)
					add(txn, key(order[0]), -1)
					add(txn, key(order[1]), 1)
					return nil
				}); err != nil {
					t.Error(err)
				}
				balances[order[0]].Add(-1)
				balances[order[1]].Add(1)
			}
		})
	}
	group.Wait()
	for i := range balances {
		if stored := numberIn(must(db.Get(t.Context(), key(i)))); stored != int(balances[i].Load()) {
			t.Errorf("%s is %d, and not %d", key(i), stored, balances[i].Load())
		}
	}
	return int(attempts.Load())
}

func TestTransactionsQueueForContendedKeys(t *testing.T) {
	if attempts := transfer(t, connect(t, kahuna.Config{Timeout: time.Minute}), 40); attempts > 3*80 {
		t.Fatalf("80 transfers took %d attempts", attempts)
	}
}

func TestTransactionsReadAndKeepExpiries(t *testing.T) {
	db, ctx := connect(t, kahuna.Config{Timeout: time.Minute}), t.Context()
	lease := must(db.Grant(ctx, time.Hour))
	must(db.Put(ctx, "expiry/hour", nil, kahuna.WithTTL(time.Hour)))
	must(db.Put(ctx, "expiry/leased", nil, kahuna.WithLease(lease.ID)))
	must(db.Put(ctx, "expiry/never", nil))
	check := func(read []*kahuna.Entry) {
		t.Helper()
		if read[0].TTL.Round(time.Hour) != time.Hour || read[1].Lease != lease.ID || read[2].TTL != 0 {
			t.Fatal(read[0], read[1], read[2])
		}
	}
	expect(t, db.Transact(ctx, func(txn *kahuna.Transaction) error {
		check(must(txn.GetMany("expiry/hour", "expiry/leased", "expiry/never")))
		for _, entry := range must(txn.GetMany("expiry/hour", "expiry/never")) {
			txn.PutTTL(entry.Key, []byte("new"), entry.TTL)
		}
		check(must(txn.Range("expiry", "", "", 0)))
		return nil
	}), nil)
	check(must(db.List(ctx, "expiry/")).Entries)
}

func TestTransactionsReleaseTheirLocks(t *testing.T) {
	var last any
	db := connect(t, inspecting(func(request any) error { last = request; return nil }))
	for key, end := range map[string]func() error{
		"fails/k":  func() error { return errors.New("sold out") },
		"panics/k": func() error { panic("sold out") },
		"reads/k":  func() error { return nil },
	} {
		attempts := 0
		func() {
			defer func() { _ = recover() }()
			_ = db.Transact(t.Context(), func(txn *kahuna.Transaction) error {
				must(txn.Get(key))
				if attempts++; attempts > 1 {
					return end()
				}
				txn.Delete(key)
				return errorOf(db.Put(t.Context(), key, nil)) // a conflict, so the next attempt holds the lock
			})
		}()
		commit, _ := last.(*pb.CommitRequest) // it validates the reads, and releases the locks of its states
		if attempts != 2 || len(commit.GetStates()) == 0 || len(commit.GetWrites()) > 0 {
			t.Errorf("%s: %d attempts end with %T", key, attempts, last)
		}
	}
}

func TestTransactionsValidateEachChainOfReads(t *testing.T) {
	db := connect(t, kahuna.Config{Timeout: time.Minute})
	for _, changed := range []int{0, 15, 16, 31, 33} {
		key := func(i int) string { return fmt.Sprint("chain", changed, "/", i) }
		attempts := 0
		expect(t, db.Transact(t.Context(), func(txn *kahuna.Transaction) error {
			for i := range 34 {
				must(txn.Get(key(i)))
			}
			if attempts++; attempts == 1 {
				must(db.Put(t.Context(), key(changed), nil))
			}
			txn.Put("chained", nil)
			return nil
		}), nil)
		if attempts != 2 {
			t.Errorf("a change of read %d led to %d attempts", changed, attempts)
		}
	}
}

func TestALargeTransactionRunsAgainAfterAConflict(t *testing.T) {
	db := connect(t, kahuna.Config{Timeout: time.Minute})
	keys := make([]string, 5000)
	for i := range keys {
		keys[i] = fmt.Sprint("bulk/", i)
	}
	var last *kahuna.Entry
	must(0, db.Transact(t.Context(), func(txn *kahuna.Transaction) error {
		if last = must(txn.GetMany(keys...))[len(keys)-1]; last == nil {
			must(db.Put(t.Context(), keys[len(keys)-1], nil))
		}
		for _, key := range keys {
			txn.Put(key, make([]byte, 1600))
		}
		return nil
	}))
	must(0, db.Transact(t.Context(), func(txn *kahuna.Transaction) error {
		if found := must(txn.Range("bulk", "", "", 0)); len(found) != len(keys) || last == nil {
			t.Errorf("found %d keys, after reading %v", len(found), last)
		}
		return errorOf(txn.GetMany(keys...))
	}))
	must(db.RunScript(t.Context(), "let all = get keys by bucket bulk for k in all do delete (k) end", nil))
}

func TestALargeTransactionPassesABusyWriter(t *testing.T) {
	db := connect(t, kahuna.Config{Timeout: time.Minute})
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() {
		for ctx.Err() == nil {
			_, _ = db.Put(ctx, "busy/hot", nil)
		}
	}()
	attempts := 0
	must(0, db.Transact(ctx, func(txn *kahuna.Transaction) error {
		if attempts++; attempts > 8 {
			return fmt.Errorf("the writer has won %d times", attempts-1)
		}
		for i := range 5000 {
			txn.Delete(fmt.Sprint("busy/", i))
		}
		return errorOf(txn.Range("busy", "", "", 0))
	}))
}
