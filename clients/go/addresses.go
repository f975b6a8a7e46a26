package kahuna

import (
	"context"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"

	"google.golang.org/grpc"
)

// dialerFor returns the option that connects to any address of a name. A frozen node still accepts
// connections, so no address may always come first. gRPC's own dialer stays if there is a proxy.
// The connection adds the bytes that it reads to `received`.
func dialerFor(endpoint string, received *atomic.Int64) []grpc.DialOption {
	if proxy, err := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: endpoint}}); proxy != nil || err != nil {
		return nil
	}
	return []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, endpoint string) (net.Conn, error) {
		conn, err := dialAny(ctx, endpoint, net.DefaultResolver.LookupHost)
		if err != nil {
			return nil, err
		}
		return countingConn{conn, received}, nil
	})}
}

type countingConn struct {
	net.Conn
	received *atomic.Int64
}

func (c countingConn) Read(bytes []byte) (int, error) {
	count, err := c.Conn.Read(bytes)
	c.received.Add(int64(count))
	return count, err
}

func dialAny(ctx context.Context, endpoint string, lookUp func(context.Context, string) ([]string, error)) (conn net.Conn, err error) {
	name, port, err := net.SplitHostPort(endpoint)
	if err != nil {
		return nil, err
	}
	dialer := net.Dialer{Timeout: connectTimeout}
	if name == "" { // this machine
		return dialer.DialContext(ctx, "tcp", endpoint)
	}
	hosts, err := lookUp(ctx, name)
	for _, number := range rand.Perm(len(hosts)) {
		if conn, err = dialer.DialContext(ctx, "tcp", net.JoinHostPort(hosts[number], port)); err == nil {
			break
		}
	}
	return conn, err
}
