package client

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

// This release sends an :authority that is not a host name.
func TestConnects(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client, err := etcd.New(etcd.Config{Endpoints: strings.Fields(os.Getenv("ENDPOINTS"))})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	put, err := client.Put(ctx, "k", "v")
	if err != nil {
		t.Fatal(err)
	}
	seen := <-client.Watch(ctx, "k", etcd.WithRev(put.Header.Revision))
	if len(seen.Events) != 1 || string(seen.Events[0].Kv.Value) != "v" {
		t.Fatal(seen)
	}
}
