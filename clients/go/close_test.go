package kahuna_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"kahuna"
	pb "kahuna/api/v1"
)

var longTTL = kahuna.LockTTL(10 * time.Minute)

func await(t *testing.T, condition func() bool) {
	t.Helper()
	for began := time.Now(); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			t.Fatal("the condition never held")
		}
	}
}

func expectLocks(t *testing.T, db *kahuna.Client, prefix string, count int) {
	t.Helper()
	if locks := must(db.Locks(t.Context(), prefix)); len(locks) != count {
		t.Errorf("got %v, and not %d locks", locks, count)
	}
}

func TestCloseReleasesItsOwnHoldsAndLeavesTheQueues(t *testing.T) {
	ctx, db, client := t.Context(), connect(t, kahuna.Config{}), connect(t, kahuna.Config{})
	own, foreign := must(client.Grant(ctx, time.Hour)), must(db.Grant(ctx, time.Hour))
	must(client.Lock(ctx, "close/a", longTTL))
	must(client.TryLock(ctx, "close/b", longTTL, kahuna.Shared()))
	must(client.Campaign(ctx, "close/c", "me", longTTL))
	busy := must(db.Lock(ctx, "close-busy", longTTL))
	waited := make(chan error)
	go func() { waited <- errorOf(client.Lock(ctx, busy.Name, longTTL)) }()
	await(t, func() bool { _, waiting, _ := db.Holders(ctx, busy.Name); return waiting == 1 })
	var group sync.WaitGroup
	for range 3 {
		group.Go(func() { client.Close(); expectLocks(t, db, "close/", 0) })
	}
	group.Wait()
	expect(t, <-waited, kahuna.ErrClosed)
	expect(t, errorOf(db.LeaseInfo(ctx, own.ID)), kahuna.ErrNotFound)
	must(db.LeaseInfo(ctx, foreign.ID))
	expect(t, busy.Unlock(ctx), nil)
	expectLocks(t, db, busy.Name, 0)
}

func TestDisconnectLeavesHoldsToExpire(t *testing.T) {
	client := connect(t, kahuna.Config{})
	lock := must(client.Lock(t.Context(), "outlives", longTTL))
	client.Disconnect()
	client.Close()
	expect(t, lock.Err(), kahuna.ErrClosed)
	expectLocks(t, connect(t, kahuna.Config{}), "outlives", 1)
}

func TestCloseBesideConcurrentCallsLeavesNoLock(t *testing.T) {
	db := connect(t, kahuna.Config{})
	for range 30 {
		client := connect(t, kahuna.Config{})
		var group sync.WaitGroup
		for i := range 6 {
			group.Go(func() {
				for {
					lock, err := client.Lock(t.Context(), fmt.Sprint("racing/", i%3), longTTL)
					if err != nil {
						return
					}
					_ = lock.Unlock(t.Context())
				}
			})
		}
		time.Sleep(rand.N(40 * time.Millisecond))
		client.Close()
		expectLocks(t, db, "racing/", 0)
		group.Wait()
	}
}

func TestCloseRollsBackAnOpenTransaction(t *testing.T) {
	var rollbacks atomic.Int64
	client := connect(t, inspecting(func(request any) error {
		if _, ok := request.(*pb.RollbackRequest); ok {
			rollbacks.Add(1)
		}
		return nil
	}))
	attempts := 0
	expect(t, client.Transact(t.Context(), func(txn *kahuna.Transaction) error {
		add(txn, "open/k", 1)
		if attempts++; attempts == 1 { // a conflict, so the next attempt holds the lock
			return errorOf(client.Add(t.Context(), "open/k", 1))
		}
		client.Close()
		return nil
	}), kahuna.ErrClosed)
	if rollbacks.Load() == 0 {
		t.Fatal("no rollback was sent")
	}
}

func TestCloseGivesUpOnAClusterThatIsDown(t *testing.T) {
	var isDown atomic.Bool
	client := connect(t, inspecting(func(any) error {
		if isDown.Load() {
			return status.Error(codes.Unavailable, "down")
		}
		return nil
	}))
	for i := range 20 {
		must(client.Lock(t.Context(), fmt.Sprint("unreleased/", i), longTTL))
	}
	isDown.Store(true)
	began := time.Now()
	if client.Close(); time.Since(began) > 15*time.Second {
		t.Fatalf("Close took %v", time.Since(began))
	}
}

func TestDroppedClientsDisconnectUnlessTheyAreInUse(t *testing.T) {
	ctx, db := t.Context(), connect(t, kahuna.Config{})
	dropped := func() *kahuna.Client { return must(kahuna.New(kahuna.Config{})) }
	used := func() int { return len(must(os.ReadDir("/proc/self/fd"))) + runtime.NumGoroutine() }
	lock, changes := must(dropped().Lock(ctx, "dropped", longTTL)), must(dropped().Watch(ctx, "dropped"))
	before := used()
	for range 50 {
		expect(t, must(dropped().Lock(ctx, "dropped-too")).Unlock(ctx), nil)
	}
	await(t, func() bool { runtime.GC(); return used() < before+25 })
	must(db.Put(ctx, "dropped", nil))
	if len((<-changes).Events) != 1 {
		t.Fatal("the watch has ended")
	}
	expect(t, lock.Unlock(ctx), nil)
}
