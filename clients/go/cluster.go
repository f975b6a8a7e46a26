package kahuna

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/metadata"

	pb "kahuna/api/v1"
)

// One endpoint may be wrong while the nodes of the client's cluster restart.
const replacedAfter = 5 * time.Second

// clusterPin keeps a client to the cluster that has answered first. Each call names that cluster,
// since gRPC reconnects unnoticed, and a proxy may choose another node for each call.
type clusterPin struct {
	id            atomic.Pointer[string]    // nil: not learned yet; empty: it cannot be learned
	learning      chan struct{}             // one call at a time asks for the id
	replacedSince atomic.Pointer[time.Time] // only another cluster has answered since then
}

// learn asks for the id unless it is known. Its error means that another node must be tried.
func (p *clusterPin) learn(ctx context.Context, l *link) error {
	if p.id.Load() != nil {
		return nil
	}
	select {
	case p.learning <- struct{}{}:
		defer func() { <-p.learning }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if p.id.Load() != nil {
		return nil
	}
	var reply pb.StatusResponse
	err := l.callAside(ctx, pb.Cluster_Status_FullMethodName, &pb.StatusRequest{}, &reply)
	switch {
	case refusal(err) != nil:
		return nil // the call itself meets the refusal, unless a proxy allows only some methods
	case err != nil:
		return err
	case reply.ClusterId == "0":
		return errors.New("the node is still starting, and has no cluster yet")
	}
	l.answers.Add(1)
	p.id.Store(&reply.ClusterId)
	return nil
}

func (p *clusterPin) named(ctx context.Context) context.Context {
	if id := p.id.Load(); id != nil && *id != "" {
		return metadata.AppendToOutgoingContext(ctx, "kahuna-cluster", *id)
	}
	return ctx
}

// onServed follows a call that has succeeded after learn.
func (p *clusterPin) onServed() {
	if p.id.Load() == nil {
		p.id.CompareAndSwap(nil, new(string))
	}
}

func (p *clusterPin) onOwnAnswer() {
	if p.replacedSince.Load() != nil {
		p.replacedSince.Store(nil)
	}
}

// isReplaced takes the reason of a call that a node has answered.
func (p *clusterPin) isReplaced(reason Reason) bool {
	if reason != ReasonOtherCluster {
		p.onOwnAnswer()
		return false
	}
	now := time.Now()
	p.replacedSince.CompareAndSwap(nil, &now)
	since := p.replacedSince.Load()
	return since != nil && now.Sub(*since) >= replacedAfter
}
