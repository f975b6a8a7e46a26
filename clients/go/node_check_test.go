package kahuna_test

import (
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"kahuna"
	pb "kahuna/api/v1"
)

// The answers to an empty Transactions/Renew.
var (
	ofRelease02 = status.Error(codes.Unimplemented, "there is no method /kahuna.v1.Transactions/Renew")
	ofRelease04 = status.Error(codes.Unimplemented, "there is no such method; /v1/openapi.json lists them")
	ofRelease05 = status.Error(codes.InvalidArgument, "the states are missing")
	ofAProxy    = status.Error(codes.Unimplemented, "unexpected HTTP status code received from server: 404")
)

// fakeNode gives an empty response to each method but Transactions/Renew.
type fakeNode struct {
	*grpc.Server
	address       string
	checks, calls atomic.Int64
}

func startFakeNode(t *testing.T, address string, toRenew error) *fakeNode {
	listener := must(net.Listen("tcp", address))
	node := &fakeNode{address: listener.Addr().String()}
	node.Server = grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		switch method, _ := grpc.MethodFromServerStream(stream); {
		case method == pb.Transactions_Renew_FullMethodName:
			node.checks.Add(1)
			return toRenew
		case strings.HasPrefix(method, "/kahuna.v1.") && method != pb.Cluster_Status_FullMethodName:
			node.calls.Add(1)
		}
		return stream.SendMsg(&pb.EmptyResponse{})
	}))
	go func() { _ = node.Serve(listener) }()
	t.Cleanup(node.Stop)
	return node
}

func clientOf(t *testing.T, timeout time.Duration, endpoints ...string) *kahuna.Client {
	db := must(kahuna.New(kahuna.Config{Endpoints: endpoints, Timeout: timeout}))
	t.Cleanup(db.Close)
	return db
}

func expectOldNode(t *testing.T, err, kind error) {
	t.Helper()
	if expect(t, err, kind); !strings.Contains(err.Error(), "before 0.5.0") {
		t.Fatal(err)
	}
}

func TestNodesFromBefore050AreRefused(t *testing.T) {
	a, b := startFakeNode(t, "127.0.0.1:0", ofRelease02), startFakeNode(t, "127.0.0.1:0", ofRelease04)
	ctx, db := t.Context(), clientOf(t, time.Hour, a.address, b.address) // only the refusal ends a call
	for _, err := range []error{
		errorOf(db.Put(ctx, "k", nil)),
		errorOf(db.Lock(ctx, "k")),
		errorOf(db.Watch(ctx, "k")),
		db.Transact(ctx, func(txn *kahuna.Transaction) error { return errorOf(txn.Get("k")) }),
	} {
		expectOldNode(t, err, kahuna.ErrInvalid)
		expectReason(t, err, kahuna.ErrInvalid, kahuna.ReasonUnknownKind)
	}
	stopped := startFakeNode(t, "127.0.0.1:0", nil)
	stopped.Stop()
	expectOldNode(t, errorOf(clientOf(t, 2*time.Second, b.address, stopped.address).Get(ctx, "k")), kahuna.ErrUnavailable)
	if calls := a.calls.Load() + b.calls.Load(); calls > 0 {
		t.Fatalf("the old nodes got %d calls", calls)
	}
}

func TestANewerNodeServesBesideAnOldOne(t *testing.T) {
	old := startFakeNode(t, "127.0.0.1:0", ofRelease04)
	endpoints := append([]string{old.address}, strings.Split(os.Getenv("KAHUNA_HTTP_ENDPOINTS"), ",")...)
	ctx, db := t.Context(), connect(t, kahuna.Config{Endpoints: endpoints, Timeout: time.Minute})
	changes := must(db.Watch(ctx, "beside-old"))
	must(db.Put(ctx, "beside-old", nil))
	expect(t, (<-changes).Err, nil)
	if old.checks.Load() == 0 || old.calls.Load() > 0 {
		t.Fatalf("the old node got %d checks and %d calls", old.checks.Load(), old.calls.Load())
	}
}

func TestEachConnectionIsCheckedOnce(t *testing.T) {
	for _, toRenew := range []error{ofRelease05, ofAProxy} {
		node := startFakeNode(t, "127.0.0.1:0", toRenew)
		ctx, db := t.Context(), clientOf(t, time.Minute, node.address)
		for range 3 {
			must(db.Put(ctx, "k", nil))
		}
		if checks := node.checks.Load(); checks != 1 {
			t.Fatalf("%d checks after %v", checks, toRenew)
		}
		node.GracefulStop() // it waits until the connection has ended
		downgraded := startFakeNode(t, node.address, ofRelease04)
		expectOldNode(t, errorOf(db.Put(ctx, "k", nil)), kahuna.ErrInvalid)
		if downgraded.calls.Load() > 0 {
			t.Fatal("the old node got the call")
		}
	}
}
