// tests/clients/run.py starts the nodes for these tests. tests/clients/behaviours.py has what all clients share.
package kahuna_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"kahuna"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func connect(t *testing.T, config kahuna.Config) *kahuna.Client {
	if os.Getenv("KAHUNA_HTTP_ENDPOINTS") == "" {
		t.Skip("needs a cluster in KAHUNA_HTTP_ENDPOINTS")
	}
	db := must(kahuna.New(config))
	t.Cleanup(db.Close)
	return db
}

func expect(t *testing.T, err, wanted error) {
	t.Helper()
	if !errors.Is(err, wanted) {
		t.Fatalf("got %v, and not %v", err, wanted)
	}
}

func errorOf[T any](_ T, err error) error { return err }

// losing drops the answers that `loses` selects, as a connection that breaks would.
func losing(loses func() bool) kahuna.Config {
	return kahuna.Config{DialOptions: []grpc.DialOption{grpc.WithUnaryInterceptor(
		func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
			if err := invoke(ctx, method, request, reply, conn, options...); err != nil || !loses() {
				return err
			}
			return status.Error(codes.Unavailable, "the connection broke")
		})}}
}

func TestAWriteWhoseAnswerIsLostHappensOnce(t *testing.T) {
	ctx, calls := t.Context(), 0
	db := connect(t, losing(func() bool { calls++; return calls%3 != 0 }))
	must(db.Put(ctx, "lost/key", nil, kahuna.IfAbsent()))
	expect(t, db.Transact(ctx, func(txn *kahuna.Transaction) error {
		must(txn.Get("lost/sum"))
		txn.Put("lost/sum", []byte("1"))
		return nil
	}), nil)
	if sum := must(db.Add(ctx, "lost/sum", 1)); sum != 2 {
		t.Fatal(sum)
	}
}

func TestAStoredRefusalSettlesALostAnswer(t *testing.T) {
	var ids []string
	db := connect(t, kahuna.Config{DialOptions: []grpc.DialOption{grpc.WithUnaryInterceptor(
		func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
			write, isWrite := request.(interface{ GetRequestId() string })
			if isWrite {
				ids = append(ids, write.GetRequestId())
			}
			err := invoke(ctx, method, request, reply, conn, options...)
			if !isWrite || len(ids) > 1 {
				return err
			}
			for _, option := range options {
				if trailer, ok := option.(grpc.TrailerCallOption); ok {
					*trailer.TrailerAddr = nil
				}
			}
			return status.Error(codes.Unavailable, "the connection broke")
		})}})
	must(connect(t, kahuna.Config{}).Put(t.Context(), "refused", []byte("no number")))
	expect(t, errorOf(db.Add(t.Context(), "refused", 1)), kahuna.ErrInvalid)
	// A new client has no watermark yet, so it asks for one before its first write.
	if len(ids) < 2 || ids[0] != ids[1] || strings.HasPrefix(ids[0], "0:") {
		t.Fatal(ids)
	}
}

func TestAWriteIsNotDoneIfEachCopyIsRefused(t *testing.T) {
	refusing := kahuna.Config{Timeout: time.Second, DialOptions: []grpc.DialOption{grpc.WithUnaryInterceptor(
		func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
			if _, isWrite := request.(interface{ GetRequestId() string }); !isWrite {
				return invoke(ctx, method, request, reply, conn, options...)
			}
			for _, option := range options {
				switch each := option.(type) {
				case grpc.TrailerCallOption:
					*each.TrailerAddr = metadata.Pairs("kahuna-outcome", "not-applied")
				case grpc.PeerCallOption:
					each.PeerAddr.Addr = &net.TCPAddr{}
				}
			}
			return status.Error(codes.Unavailable, "no leader")
		})}}
	err := errorOf(connect(t, refusing).Add(t.Context(), "never", 1))
	expect(t, err, kahuna.ErrUnavailable)
	if errors.Is(err, kahuna.ErrUnknownOutcome) {
		t.Fatal(err)
	}
}

func TestErrorsSayWhetherAWriteMayHaveHappened(t *testing.T) {
	config := losing(func() bool { return true })
	config.Timeout = time.Second
	mute := connect(t, config)
	expect(t, errorOf(mute.Add(t.Context(), "mute", 1)), kahuna.ErrUnknownOutcome)
	expect(t, errorOf(mute.Get(t.Context(), "mute")), kahuna.ErrUnavailable)
	unreachable := connect(t, kahuna.Config{Endpoints: []string{os.Getenv("SPARE")}, Timeout: 300 * time.Millisecond})
	err := errorOf(unreachable.Add(t.Context(), "mute", 1))
	expect(t, err, kahuna.ErrUnavailable)
	expect(t, err, context.DeadlineExceeded)
	expect(t, errorOf(kahuna.New(kahuna.Config{Endpoints: []string{"http://localhost:1"}})), kahuna.ErrInvalid)
	db := connect(t, kahuna.Config{})
	expect(t, errorOf(db.Put(t.Context(), "large", make([]byte, 5<<20))), kahuna.ErrInvalid)
	expect(t, errorOf(db.TryLock(t.Context(), "\xff")), kahuna.ErrInvalid)
}

func TestACancelledWaitLeavesNoLock(t *testing.T) {
	db := connect(t, kahuna.Config{})
	for round := range 30 {
		lock := must(db.TryLock(t.Context(), "cancelled"))
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond+time.Duration(round)*100*time.Microsecond)
		var waiter sync.WaitGroup
		waiter.Go(func() {
			if got, err := db.Lock(ctx, "cancelled"); err == nil {
				_ = got.Unlock(ctx)
			}
		})
		time.Sleep(20 * time.Millisecond)
		expect(t, lock.Unlock(t.Context()), nil)
		waiter.Wait()
		cancel()
	}
}

func TestALeaseLastsUntilItIsLost(t *testing.T) {
	ctx, db := t.Context(), connect(t, kahuna.Config{})
	lease := must(db.Grant(ctx, 3*time.Second))
	must(db.Put(ctx, "leased", nil, kahuna.WithLease(lease.ID)))
	time.Sleep(4 * time.Second)
	if entry := must(db.Get(ctx, "leased")); entry.Lease != lease.ID || lease.Err() != nil {
		t.Fatal(entry, lease.Err())
	}
	must(db.Revoke(ctx, lease.ID))
	<-lease.Done()
	expect(t, lease.Err(), kahuna.ErrLost)
}

func TestCloseEndsHoldsAndWatches(t *testing.T) {
	db := connect(t, kahuna.Config{})
	lock, changes := must(db.Lock(t.Context(), "closed")), must(db.Watch(t.Context(), "closed"))
	db.Close()
	expect(t, lock.Err(), kahuna.ErrClosed)
	for response := range changes {
		t.Fatal(response)
	}
	expect(t, errorOf(db.Lock(t.Context(), "closed")), kahuna.ErrClosed)
}

func TestAnObserverSeesEachLeader(t *testing.T) {
	ctx, db := t.Context(), connect(t, kahuna.Config{})
	var seen []string
	var leadership *kahuna.Lock
	for leader, err := range db.Observe(ctx, "election") {
		if seen = append(seen, must(leader, err).GetAbout()); len(seen) == 4 {
			break
		}
		if leader == nil {
			leadership = must(db.Campaign(ctx, "election", fmt.Sprint("node", len(seen))))
		} else {
			expect(t, leadership.Unlock(ctx), nil)
		}
	}
	if !slices.Equal(seen, []string{"", "node1", "", "node3"}) {
		t.Fatal(seen)
	}
}

func TestARangeShowsOwnWrites(t *testing.T) {
	ctx, db := t.Context(), connect(t, kahuna.Config{})
	must(db.Txn().Then(kahuna.OpPut("own/1", nil), kahuna.OpPut("own/3", nil), kahuna.OpPut("own/4", nil)).Commit(ctx))
	discard := errors.New("discard")
	expect(t, db.Transact(ctx, func(txn *kahuna.Transaction) error {
		txn.Delete("own/1")
		txn.Put("own/2", nil)
		txn.Put("own/1/deeper", nil)
		if got := must(txn.Range("own/", "", "", 2)); len(got) != 2 || got[0].Key != "own/2" || got[1].Key != "own/3" {
			t.Error(got)
		}
		return discard
	}), discard)
	if must(db.Txn().If(kahuna.Exists("own/2", true)).Commit(ctx)).Succeeded {
		t.Fatal("the writes were not discarded")
	}
}

func TestAWatchCatchesUpOnLargeValues(t *testing.T) {
	ctx, db := t.Context(), connect(t, kahuna.Config{})
	changes := must(db.Watch(ctx, "large/", kahuna.WithPrefix(), kahuna.AfterVersion(must(db.List(ctx, "large/")).Version)))
	for i := range 12 {
		must(db.Put(ctx, fmt.Sprint("large/", i, "/\xff"), make([]byte, 1<<20)))
	}
	keys := map[string]int{}
	for len(keys) < 12 {
		response := <-changes
		for _, event := range must(response.Events, response.Err) {
			if keys[event.Key]++; keys[event.Key] > 1 || !strings.HasSuffix(event.Key, "\xff") {
				t.Fatal(event.Key)
			}
		}
	}
}

func TestCallsAndStreamsMayUseGzip(t *testing.T) {
	packed := grpc.WithDefaultCallOptions(grpc.UseCompressor(gzip.Name))
	db := connect(t, kahuna.Config{Timeout: time.Minute, DialOptions: []grpc.DialOption{packed}})
	watch := must(db.Watch(t.Context(), "packed"))
	must(db.Put(t.Context(), "packed", make([]byte, 100_000)))
	if got := <-watch; got.Err != nil || len(got.Events[0].Value) != 100_000 {
		t.Fatalf("got %d events, and the error %v", len(got.Events), got.Err)
	}
}

func TestSettingsThatCannotBeMeant(t *testing.T) {
	for _, config := range []kahuna.Config{{Timeout: 30}, {Timeout: -time.Second}, {Token: "\n"}, {Token: "Bearer x"}, {Password: "x"}} {
		expect(t, errorOf(kahuna.New(config)), kahuna.ErrInvalid)
	}
}

func TestTLSAndUsers(t *testing.T) {
	connect(t, kahuna.Config{})
	config := kahuna.Config{Endpoints: []string{os.Getenv("SECURED")}, TLS: &tls.Config{RootCAs: x509.NewCertPool()}}
	config.TLS.RootCAs.AppendCertsFromPEM([]byte(os.Getenv("CA")))
	expect(t, errorOf(connect(t, config).Get(t.Context(), "shop/k")), kahuna.ErrDenied)
	config.Token = "\ufeff" + os.Getenv("TOKEN") + " \r\n"
	ada := connect(t, config)
	changes := must(ada.Watch(t.Context(), "shop/k"))
	must(ada.Put(t.Context(), "shop/k", nil))
	expect(t, (<-changes).Err, nil)
	expect(t, errorOf(ada.Put(t.Context(), "other", nil)), kahuna.ErrDenied)
}
