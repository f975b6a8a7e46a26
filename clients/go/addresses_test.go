package kahuna

import (
	"context"
	"net"
	"testing"
)

func TestEachAddressOfANameGetsConnections(t *testing.T) {
	first, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	_, port, _ := net.SplitHostPort(first.Addr().String())
	second, err := net.Listen("tcp", "127.0.0.2:"+port)
	if err != nil {
		t.Skip("this system has one loopback address: ", err)
	}
	defer second.Close()
	lookUp := func(context.Context, string) ([]string, error) {
		return []string{"127.0.0.1", "127.0.0.2", "127.0.0.3"}, nil // the last one refuses
	}
	reached := map[string]bool{}
	for range 60 {
		conn, err := dialAny(t.Context(), "store.test:"+port, lookUp)
		if err != nil {
			t.Fatal(err)
		}
		reached[conn.RemoteAddr().String()] = true
		_ = conn.Close()
	}
	if len(reached) != 2 {
		t.Fatalf("the connections have reached %v", reached)
	}
}
