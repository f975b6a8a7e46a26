// clients.py runs each test on an empty keyspace at $ENDPOINTS.
package client

import (
	"context"
	"net"
	"os"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc"
)

var ctx = context.Background()
var endpoints = strings.Fields(os.Getenv("ENDPOINTS"))

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func failure[T any](_ T, err error) error { return err }

func same[T any](t *testing.T, got, wanted T) {
	t.Helper()
	if !reflect.DeepEqual(got, wanted) {
		t.Errorf("got %v, wanted %v", got, wanted)
	}
}

func connect(options ...grpc.DialOption) *etcd.Client {
	return must(etcd.New(etcd.Config{Endpoints: endpoints, DialOptions: options}))
}

func session(client *etcd.Client) *concurrency.Session { return must(concurrency.NewSession(client)) }

func together(count int, work func(*etcd.Client)) {
	var group sync.WaitGroup
	for range count {
		group.Go(func() { work(connect()) })
	}
	group.Wait()
}

func awaitKeys(client *etcd.Client, prefix string, count int64) {
	for must(client.Get(ctx, prefix, etcd.WithPrefix())).Count < count {
		time.Sleep(10 * time.Millisecond)
	}
}

func TestMutex(t *testing.T) {
	var inside atomic.Int32
	together(20, func(client *etcd.Client) {
		mutex, rival := concurrency.NewMutex(session(client), "m"), concurrency.NewMutex(session(client), "m")
		for range 10 {
			same(t, mutex.Lock(ctx), nil)
			same(t, inside.Add(1), 1)
			same(t, rival.TryLock(ctx), concurrency.ErrLocked)
			same(t, must(client.Txn(ctx).If(mutex.IsOwner()).Commit()).Succeeded, true)
			inside.Add(-1)
			same(t, mutex.Unlock(ctx), nil)
		}
	})
}

func TestElection(t *testing.T) {
	client := connect()
	first, second := concurrency.NewElection(session(client), "e"), concurrency.NewElection(session(connect()), "e")
	same(t, failure(first.Leader(ctx)), concurrency.ErrElectionNoLeader)
	same(t, first.Campaign(ctx, "one"), nil)
	observed, won := second.Observe(ctx), make(chan error, 1)
	same(t, string((<-observed).Kvs[0].Value), "one")
	go func() { won <- second.Campaign(ctx, "two") }()
	awaitKeys(client, "e", 2)
	same(t, first.Proclaim(ctx, "still one"), nil)
	same(t, string((<-observed).Kvs[0].Value), "still one")
	same(t, len(won), 0)
	same(t, first.Resign(ctx), nil)
	same(t, <-won, nil)
	same(t, string((<-observed).Kvs[0].Value), "two")
}

func TestSTM(t *testing.T) {
	must(connect().Put(ctx, "n", "0"))
	together(8, func(client *etcd.Client) {
		for range 100 {
			must(concurrency.NewSTM(client, func(memory concurrency.STM) error {
				memory.Put("n", strconv.Itoa(must(strconv.Atoi(memory.Get("n")))+1))
				return nil
			}))
		}
	})
	same(t, string(must(connect().Get(ctx, "n")).Kvs[0].Value), "800")
}

// The keyspace keeps a second of history.
func TestLongWait(t *testing.T) {
	client, connections := connect(), make(chan net.Conn, 100)
	holder := concurrency.NewMutex(session(client), "m")
	waiter := concurrency.NewMutex(session(connect(grpc.WithContextDialer(
		func(_ context.Context, address string) (net.Conn, error) {
			connection := must(net.Dial("tcp", address))
			connections <- connection
			return connection, nil
		}))), "m")
	same(t, holder.Lock(ctx), nil)
	granted := make(chan error, 1)
	go func() { granted <- waiter.Lock(ctx) }()
	awaitKeys(client, "m", 2)
	time.Sleep(time.Second)
	old := must(client.Put(ctx, "other", "")).Header.Revision
	for failure(client.Get(ctx, "other", etcd.WithRev(old))) != rpctypes.ErrCompacted {
		must(client.Put(ctx, "other", ""))
		time.Sleep(100 * time.Millisecond)
	}
	for range len(connections) {
		(<-connections).Close()
	}
	<-connections
	time.Sleep(2 * time.Second)
	same(t, len(granted), 0)
	same(t, holder.Unlock(ctx), nil)
	same(t, <-granted, nil)
}

func TestFragments(t *testing.T) {
	client := connect()
	for i := range 10 {
		must(client.Put(ctx, "k"+strconv.Itoa(i), strings.Repeat("x", 1<<20)))
	}
	same(t, len(must(client.Get(ctx, "k", etcd.WithPrefix())).Kvs), 10)
	// The deletion's events have 10 MiB.
	small := must(etcd.New(etcd.Config{Endpoints: endpoints, MaxCallRecvMsgSize: 3 << 20}))
	options := []etcd.OpOption{etcd.WithPrefix(), etcd.WithRev(12), etcd.WithPrevKV()}
	inParts := small.Watch(ctx, "k", append(options, etcd.WithFragment())...)
	must(client.Delete(ctx, "k", etcd.WithPrefix()))
	for _, reply := range []etcd.WatchResponse{<-inParts, <-client.Watch(ctx, "k", options...)} {
		same(t, reply.Err(), nil)
		same(t, len(reply.Events), 10)
		for _, event := range reply.Events {
			same(t, len(event.PrevKv.Value), 1<<20)
		}
	}
}

func TestManyStreams(t *testing.T) {
	client := must(etcd.New(etcd.Config{Endpoints: endpoints[:1]}))
	create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("k")}}
	var streams []pb.Watch_WatchClient
	for range 1000 {
		stream := must(pb.NewWatchClient(client.ActiveConnection()).Watch(ctx))
		same(t, stream.Send(&pb.WatchRequest{RequestUnion: create}), nil)
		same(t, must(stream.Recv()).Created, true)
		streams = append(streams, stream)
	}
	must(client.Put(ctx, "k", "v"))
	for _, stream := range streams {
		same(t, must(stream.Recv()).Events[0].Kv.ModRevision, 2)
	}
}

func TestSync(t *testing.T) {
	// The client goes on without a token when the cluster has no users.
	client := must(etcd.New(etcd.Config{Endpoints: endpoints[:1], Username: "u", Password: "p", RejectOldCluster: true}))
	must(client.Put(ctx, "k", "v"))
	same(t, client.Sync(ctx), nil)
	same(t, len(client.Endpoints()), 3)
	for range 30 {
		same(t, must(client.Get(ctx, "k")).Count, 1)
	}
}

// The user "app" may write below "app/".
func TestUsers(t *testing.T) {
	config := etcd.Config{Endpoints: endpoints, TLS: must(transport.TLSInfo{TrustedCAFile: "trusted.pem"}.ClientConfig())}
	same(t, failure(must(etcd.New(config)).Put(ctx, "app/k", "v")), rpctypes.ErrUserEmpty)
	config.Username, config.Password = "app", "wrong"
	same(t, failure(etcd.New(config)), rpctypes.ErrAuthFailed)
	config.Password = string(must(os.ReadFile("password")))
	client := must(etcd.New(config))
	same(t, must(client.AuthStatus(ctx)).Enabled, true)
	same(t, concurrency.NewMutex(session(client), "app/m").Lock(ctx), nil)
	same(t, len((<-client.Watch(ctx, "app/", etcd.WithPrefix(), etcd.WithRev(2))).Events), 1)
	same(t, failure(client.Put(ctx, "other", "v")), rpctypes.ErrPermissionDenied)
	refused := <-client.Watch(ctx, "other")
	same(t, strings.Contains(refused.Err().Error(), "etcdserver: permission denied"), true)
}
