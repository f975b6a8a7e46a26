package kahuna

import (
	"context"
	"errors"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"

	pb "kahuna/api/v1"
)

var errOldNode = errors.New("the node runs a release from before 0.5.0, or this is not its --http port; upgrade the cluster, or use the client of that release")

// nodeCheck keeps the calls of a link from a node before 0.5.0, which would report a lost result
// as an empty one. kahuna.v1 names no release, but Transactions/Renew came with 0.5.0. So each
// connection begins with an empty renewal, which has no effect.
type nodeCheck struct {
	hasPassed atomic.Bool   // on the present connection
	running   chan struct{} // one call at a time makes the check
}

// checkNode takes a context with the credentials. Its error means that another node must be tried.
func (l *link) checkNode(ctx context.Context) error {
	if l.check.hasPassed.Load() {
		return nil
	}
	select {
	case l.check.running <- struct{}{}:
		defer func() { <-l.check.running }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if l.check.hasPassed.Load() {
		return nil
	}
	err := l.callAside(ctx, pb.Transactions_Renew_FullMethodName, &pb.RenewLocksRequest{}, &pb.EmptyResponse{})
	switch {
	case lacksMethod(err):
		return errOldNode
	case err != nil && refusal(err) == nil:
		return err
	}
	l.answers.Add(1)
	// A refused sign-in shows nothing, and the call itself meets that refusal.
	l.check.hasPassed.Store(status.Code(err) != codes.Unauthenticated)
	return nil
}

// HandleConn notices that gRPC reconnects, perhaps to another program. With the next three
// methods it implements stats.Handler.
func (c *nodeCheck) HandleConn(context.Context, stats.ConnStats) { c.hasPassed.Store(false) }

func (*nodeCheck) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (*nodeCheck) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (*nodeCheck) HandleRPC(context.Context, stats.RPCStats)                         {}
