package kahuna_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"kahuna"
	pb "kahuna/api/v1"
)

func expectReason(t *testing.T, err, kind error, reason kahuna.Reason) {
	t.Helper()
	if !errors.Is(err, kind) || kahuna.ReasonOf(err) != reason {
		t.Fatalf("got %v with the reason %q, and not %v with %q", err, kahuna.ReasonOf(err), kind, reason)
	}
}

// slowRuns returns the runs of a slow body beside a writer of its key.
func slowRuns(t *testing.T, db *kahuna.Client, key string, options ...kahuna.TransactionOption) (runs int) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() {
		for ; ctx.Err() == nil; time.Sleep(500 * time.Millisecond) {
			_, _ = db.Add(ctx, key, 1)
		}
	}()
	_ = db.Transact(ctx, func(txn *kahuna.Transaction) error {
		if runs++; runs > 3 {
			return errors.New("too many runs")
		}
		add(txn, key, 100)
		time.Sleep(2500 * time.Millisecond) // longer than any lock lasts without a renewal
		return nil
	}, options...)
	return runs
}

func TestASlowBodyCommitsBesideAWriter(t *testing.T) {
	for most, options := range map[int][]kahuna.TransactionOption{1: {kahuna.Locks()}, 3: nil} {
		t.Run(fmt.Sprint(most), func(t *testing.T) {
			t.Parallel()
			db := connect(t, kahuna.Config{Timeout: time.Minute})
			for try := range 3 { // a busy machine may delay the renewals
				if slowRuns(t, db, fmt.Sprint("slow", most, try, "/k"), options...) <= most {
					return
				}
			}
			t.Errorf("it has not committed in %d runs", most)
		})
	}
}

func TestALargeSlowBodyCommitsAtItsSecondRun(t *testing.T) {
	t.Parallel()
	db := connect(t, kahuna.Config{Timeout: time.Minute})
	other := connect(t, kahuna.Config{Timeout: time.Minute})
	runsOf := func(bucket string) (runs int) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() {
			for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
				_, _ = other.Add(ctx, bucket+"/0", 1)
			}
		}()
		err := db.Transact(ctx, func(txn *kahuna.Transaction) error {
			if runs++; runs > 2 {
				return errors.New("too many runs")
			}
			// Each pause of the retry is longer than its reservation lasts without a renewal.
			pause := time.Duration(runs*runs) * 500 * time.Millisecond
			time.Sleep(pause)
			add(txn, bucket+"/0", 100)
			time.Sleep(pause)
			for i := 1; i < 4200; i++ {
				txn.Put(fmt.Sprint(bucket, "/", i), nil)
			}
			return nil
		})
		if runs <= 2 && err != nil {
			t.Fatal(err)
		}
		return runs
	}
	for try := range 3 { // a busy machine may delay the renewals
		if runsOf(fmt.Sprint("large-slow", try)) == 2 {
			return
		}
	}
	t.Error("it has not committed at its second run")
}

func TestAFailureCountsOnlyIfTheReadsHaveHeldTogether(t *testing.T) {
	db, errMixed, errReal := connect(t, kahuna.Config{Timeout: time.Minute}), errors.New("mixed"), errors.New("real")
	for name, fail := range map[string]func() error{"error": func() error { return errMixed }, "panic": func() error { panic(errMixed) }} {
		a, b, runs := "mixed-a/"+name, "mixed-b/"+name, 0
		expect(t, db.Transact(t.Context(), func(txn *kahuna.Transaction) error {
			first := must(txn.Get(a))
			if runs++; runs == 1 {
				must(db.Txn().Then(kahuna.OpPut(a, nil), kahuna.OpPut(b, nil)).Commit(t.Context()))
			}
			expect(t, txn.Lock(b), nil)
			if (first == nil) != (must(txn.Get(b)) == nil) {
				return fail()
			}
			txn.Delete(a)
			txn.Require("mixed-not-held", 1)
			return errReal
		}), errReal)
		if runs != 2 || must(db.Get(t.Context(), a)) == nil {
			t.Fatalf("%s: %d runs, or the delete has taken effect", name, runs)
		}
	}
}

func TestABodyThatWaitsForItsOwnLocksGoesOn(t *testing.T) {
	db := connect(t, kahuna.Config{Timeout: time.Minute})
	runs := 0
	var last *kahuna.Transaction
	expect(t, db.Transact(t.Context(), func(txn *kahuna.Transaction) error {
		last = txn
		must(txn.Get("own-locks/k"))
		txn.Put("own-locks/k", nil)
		if runs++; runs > 2 {
			return nil
		}
		return errorOf(db.Put(t.Context(), "own-locks/k", nil))
	}), nil)
	expect(t, errorOf(last.Get("own-locks/other")), kahuna.ErrInvalid)
}

func TestAWriteBehindALockChangesNothing(t *testing.T) {
	db := connect(t, kahuna.Config{Timeout: time.Minute})
	expect(t, db.Transact(t.Context(), func(txn *kahuna.Transaction) error {
		must(0, txn.LockRangeShared("behind", "", ""))
		expect(t, db.Transact(t.Context(), func(other *kahuna.Transaction) error { return other.LockShared("behind/k") }), nil)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		expectReason(t, errorOf(db.Put(ctx, "behind/k", nil)), kahuna.ErrUnavailable, kahuna.ReasonQueueTimeout)
		return nil
	}), nil)
	expect(t, errorOf(db.Put(t.Context(), "behind/k", nil, kahuna.IfAbsent())), nil)
}

func TestLocksValidateEachChainOfReads(t *testing.T) {
	db := connect(t, kahuna.Config{Timeout: time.Minute})
	key := func(i int) string { return fmt.Sprint("relock/", i) }
	runs := 0
	expect(t, db.Transact(t.Context(), func(txn *kahuna.Transaction) error {
		for i := range 18 {
			must(txn.Get(key(i)))
		}
		if runs++; runs == 1 {
			must(db.Put(t.Context(), key(3), nil))
			must(db.Put(t.Context(), key(40), nil))
		}
		must(0, txn.Lock(key(40)))
		for i := 18; i <= 40; i++ {
			if found := must(txn.Get(key(i))); (found != nil) != (i == 40) {
				t.Errorf("%s is %v", key(i), found)
			}
		}
		return nil
	}), nil)
	if runs != 2 {
		t.Errorf("a change before the lock led to %d runs", runs)
	}
}

func TestALockMakesATransactionSerializable(t *testing.T) {
	db, runs := connect(t, kahuna.Config{Timeout: time.Minute}), 0
	expect(t, db.Transact(t.Context(), func(txn *kahuna.Transaction) error {
		must(txn.Get("skew/read"))
		must(0, txn.Lock("skew/written"))
		if runs++; runs == 1 {
			must(db.Put(t.Context(), "skew/read", nil))
		}
		txn.Put("skew/written", nil)
		return nil
	}, kahuna.SnapshotIsolation()), nil)
	if runs != 2 {
		t.Errorf("a change of a read led to %d runs", runs)
	}
}

func TestAReadOnlyTransactionTakesNoLocks(t *testing.T) {
	db := connect(t, inspecting(func(request any) error {
		if read, _ := request.(*pb.ReadRequest); read.GetQueue() {
			t.Error("a read queues")
		}
		return nil
	}))
	expect(t, db.Transact(t.Context(), func(txn *kahuna.Transaction) error { return errorOf(txn.Get("only/k")) }, kahuna.ReadOnly()), nil)
	for _, body := range []func(*kahuna.Transaction) error{
		func(txn *kahuna.Transaction) error { txn.Put("only/k", nil); return nil },
		func(txn *kahuna.Transaction) error { return txn.Lock("only/k") },
	} {
		expectReason(t, db.Transact(t.Context(), body, kahuna.ReadOnly()), kahuna.ErrInvalid, kahuna.ReasonReadOnly)
	}
}

func TestTransactionsWriteLeasesAndKeepTimesToLive(t *testing.T) {
	db, ctx := connect(t, kahuna.Config{Timeout: time.Minute}), t.Context()
	lease := must(db.Grant(ctx, time.Hour))
	must(db.Put(ctx, "kept/hour", nil, kahuna.WithTTL(time.Hour)))
	check := func(read []*kahuna.Entry) {
		t.Helper()
		if read[0].TTL.Round(time.Hour) != time.Hour || string(read[0].Value) != "new" || read[1].Lease != lease.ID {
			t.Fatal(read[0], read[1])
		}
	}
	write := func(txn *kahuna.Transaction) error {
		txn.PutWith("kept/hour", []byte("new"), kahuna.KeepTTL())
		txn.PutWith("kept/leased", nil, kahuna.WithLease(lease.ID))
		txn.PutWith("kept/leased", nil, kahuna.KeepTTL())
		return nil
	}
	expect(t, db.Transact(ctx, write), nil)
	check(must(db.List(ctx, "kept/")).Entries)
	expect(t, db.Transact(ctx, func(txn *kahuna.Transaction) error {
		must(0, write(txn))
		check(must(txn.GetMany("kept/hour", "kept/leased")))
		check(must(txn.Range("kept", "", "", 0)))
		return nil
	}), nil)
	must(0, lease.Revoke(ctx))
	expectReason(t, db.Transact(ctx, write), kahuna.ErrNotFound, kahuna.ReasonLeaseEnded)
}

func TestAScriptsTextDecidesNothing(t *testing.T) {
	db := connect(t, kahuna.Config{Timeout: time.Minute})
	expectReason(t, errorOf(db.RunScript(t.Context(), "throw 'Syntax error in the order'", nil)), kahuna.ErrConditionFailed, kahuna.ReasonScriptFailed)
	expectReason(t, errorOf(db.RunScript(t.Context(), "if {", nil)), kahuna.ErrInvalid, kahuna.ReasonSyntax)
}

func TestAWriteKeepsItsPlaceInAQueue(t *testing.T) {
	var ages []string
	db := connect(t, kahuna.Config{Timeout: time.Minute, DialOptions: []grpc.DialOption{grpc.WithUnaryInterceptor(
		func(ctx context.Context, _ string, _, _ any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, options ...grpc.CallOption) error {
			sent, _ := metadata.FromOutgoingContext(ctx)
			if ages = append(ages, sent.Get("kahuna-age")...); len(ages) > 0 {
				return nil
			}
			for _, option := range options {
				if trailer, ok := option.(grpc.TrailerCallOption); ok {
					*trailer.TrailerAddr = metadata.Pairs("kahuna-outcome", "not-applied", "kahuna-reason", "queue-timeout", "kahuna-age", "77")
				}
			}
			return status.Error(codes.Unavailable, "")
		})}})
	if must(db.Put(t.Context(), "place", nil)); ages[0] != "77" {
		t.Error(ages)
	}
}
