// Package kahuna is a client for the Kahuna key/value store, over its gRPC API kahuna.v1.
//
// Every call fails over to the other endpoints, and executes a write at most once.
package kahuna

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	pb "kahuna/api/v1"
)

// Config describes the way to a cluster. Its zero value reaches `kahuna local`.
type Config struct {
	// Endpoints are the nodes' --http addresses, as HOST:PORT. The default is the list in
	// KAHUNA_HTTP_ENDPOINTS, or else the nodes of `kahuna local`.
	Endpoints []string
	// TLS is nil for plain connections. Credentials then travel in the clear.
	TLS *tls.Config
	// Token, or User and Password, sign in.
	Token, User, Password string
	// Timeout bounds a call whose context has no deadline, and a transaction. The default is 10 seconds.
	// A large transaction gets more time.
	Timeout time.Duration
	// Ephemeral makes all keys and locks of this client live in memory. Scripts name such keys
	// by commands of their own.
	Ephemeral bool
	// DialOptions are added to those of each connection.
	DialOptions []grpc.DialOption
}

// Client is safe for use by many goroutines.
type Client struct {
	pool          *pool // it must not refer to the client, which could then never be collected
	cluster       clusterPin
	watermark     atomic.Int64
	observedAt    atomic.Int64 // of the watermark, as the time since clockStart; 0: never
	openCalls     atomic.Int64
	authorization string
	timeout       time.Duration
	ephemeral     bool

	// Between the ends of these two, the client sends only releases.
	closed, disconnected context.Context
	close, disconnect    context.CancelCauseFunc
	resources            resources
	cleanup              runtime.Cleanup
}

func alsoEndedBy(ctx, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(other, func() { cancel(context.Cause(other)) })
	return ctx, func() { stop(); cancel(nil) }
}

// isBlank includes the invisible characters that editors and web pages add.
func isBlank(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' }

func defaultEndpoints() []string {
	list := strings.FieldsFunc(os.Getenv("KAHUNA_HTTP_ENDPOINTS"), func(r rune) bool { return r == ',' || isBlank(r) })
	if len(list) == 0 {
		return []string{"127.0.0.1:8081", "127.0.0.1:8091", "127.0.0.1:8101"}
	}
	return list
}

// New returns a client. It connects at its first call.
func New(config Config) (*Client, error) {
	c := &Client{pool: &pool{}, timeout: config.Timeout, ephemeral: config.Ephemeral}
	c.cluster.learning = make(chan struct{}, 1)
	c.closed, c.close = context.WithCancelCause(context.Background())
	c.disconnected, c.disconnect = context.WithCancelCause(context.Background())
	if c.timeout == 0 {
		c.timeout = 10 * time.Second
	}
	token := strings.TrimFunc(config.Token, isBlank)
	switch {
	case c.timeout < time.Millisecond:
		return nil, fmt.Errorf("%w: Timeout is %v; pass a time such as 30 * time.Second", ErrInvalid, c.timeout)
	case config.Token != "" && (token == "" || strings.ContainsFunc(token, isBlank)):
		return nil, fmt.Errorf("%w: Token is blank, or has a blank or a line end inside", ErrInvalid)
	case config.Password != "" && config.User == "" && token == "":
		return nil, fmt.Errorf("%w: Password needs User", ErrInvalid)
	case config.Token != "" && config.User != "":
		return nil, fmt.Errorf("%w: Token and User exclude each other", ErrInvalid)
	case config.Token != "":
		c.authorization = "Bearer " + token
	case config.User != "":
		c.authorization = "Basic " + base64.StdEncoding.EncodeToString([]byte(config.User+":"+config.Password))
	}
	transport := insecure.NewCredentials()
	if config.TLS != nil {
		transport = credentials.NewTLS(config.TLS)
	}
	c.pool.options = append([]grpc.DialOption{
		grpc.WithTransportCredentials(transport),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(64 << 20)),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 2, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: time.Minute, // it includes the lookup
		}),
	}, config.DialOptions...)
	if len(config.Endpoints) == 0 {
		config.Endpoints = defaultEndpoints()
	}
	for number, address := range config.Endpoints {
		address = strings.TrimFunc(address, isBlank)
		c.pool.endpoints = append(c.pool.endpoints, endpoint{address: address})
		_, _, err := net.SplitHostPort(address)
		var first *link
		if err == nil && !strings.Contains(address, "/") {
			first, err = c.pool.dial(number, false)
		}
		if first == nil || err != nil {
			c.Close()
			return nil, errors.Join(fmt.Errorf("%w: the endpoint %q must be HOST:PORT", ErrInvalid, address), err)
		}
		c.pool.links = append(c.pool.links, first)
	}
	// Each call, hold and watch refers to the client.
	c.cleanup = runtime.AddCleanup(c, func(p *pool) { go p.close() }, c.pool)
	return c, nil
}

// Status describes one node, and the members that it knows.
func (c *Client) Status(ctx context.Context) (*pb.StatusResponse, error) {
	return call[pb.StatusResponse](ctx, c, pb.Cluster_Status_FullMethodName, &pb.StatusRequest{})
}
