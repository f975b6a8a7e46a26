package kahuna

import (
	"context"
	"errors"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"

	pb "kahuna/api/v1"
)

var errOldNode = errors.New("the node runs a release from before 0.5.0, or this is not its --http port; upgrade the cluster, or use the client of that release")

// nodeCheck keeps the calls of a link from a node before 0.5.0, which would report a lost result
// as an empty one. kahuna.v1 names no release, but Transactions/Renew came with 0.5.0. So each
// connection begins with an empty renewal, which has no effect.
//
// gRPC reconnects unnoticed, even within a call, and perhaps to another program. So the check
// counts connections as a stats.Handler, and stops calls as a credentials.PerRPCCredentials.
type nodeCheck struct {
	epoch   atomic.Int64  // rises when a connection begins or ends
	probed  atomic.Int64  // the epoch in which the last renewal was sent
	passed  atomic.Int64  // the last epoch whose node is new enough; 0: none
	running chan struct{} // one call at a time makes the check
}

type probeKey struct{}

func (c *nodeCheck) hasPassed() bool {
	epoch := c.epoch.Load()
	return epoch > 0 && epoch == c.passed.Load()
}

// checkNode takes a context with the credentials. Its error means that another node must be tried.
func (l *link) checkNode(ctx context.Context) error {
	c := l.check
	if c.hasPassed() {
		return nil
	}
	select {
	case c.running <- struct{}{}:
		defer func() { <-c.running }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if c.hasPassed() {
		return nil
	}
	ctx = context.WithValue(ctx, probeKey{}, true)
	err := l.callAside(ctx, pb.Transactions_Renew_FullMethodName, &pb.RenewLocksRequest{}, &pb.EmptyResponse{})
	switch {
	case lacksMethod(err):
		return errOldNode
	case err != nil && refusal(err) == nil:
		return err
	}
	l.answers.Add(1)
	c.passed.Store(c.probed.Load())
	return nil
}

// GetRequestMetadata runs when a call has got its connection, and before it is sent.
func (c *nodeCheck) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	if ctx.Value(probeKey{}) != nil {
		c.probed.Store(c.epoch.Load())
	} else if !c.hasPassed() {
		call, _ := credentials.RequestInfoFromContext(ctx)
		if call.Method != pb.Cluster_Status_FullMethodName && call.Method != health.Health_Check_FullMethodName {
			return nil, status.Error(codes.Unavailable, "the connection was replaced before the call was sent")
		}
	}
	return nil, nil
}

func (*nodeCheck) RequireTransportSecurity() bool { return false }

func (c *nodeCheck) HandleConn(context.Context, stats.ConnStats)                     { c.epoch.Add(1) }
func (*nodeCheck) HandleRPC(context.Context, stats.RPCStats)                         {}
func (*nodeCheck) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (*nodeCheck) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
