package kahuna

import (
	"context"
	"iter"
	"time"

	pb "kahuna/api/v1"
)

// Campaign waits until this program leads. An election is a lock, so Unlock resigns.
func (c *Client) Campaign(ctx context.Context, name, about string, options ...LockOption) (*Lock, error) {
	return c.Lock(ctx, name, append([]LockOption{About(about)}, options...)...)
}

// Leader returns nil if nobody leads.
func (c *Client) Leader(ctx context.Context, name string) (*Holder, error) {
	reply, err := call[pb.LeaderResponse](ctx, c, pb.Elections_Leader_FullMethodName, &pb.LeaderRequest{Name: name, Ephemeral: c.ephemeral})
	return reply.Leader, err
}

// Observe yields the present leader and each later one; nil means that nobody leads. It may miss a
// leadership of less than 200 ms. It waits through outages, and ends with an error, such as that of ctx.
func (c *Client) Observe(ctx context.Context, name string) iter.Seq2[*Holder, error] {
	return func(yield func(*Holder, error) bool) {
		request := &pb.LeaderRequest{Name: name, Ephemeral: c.ephemeral}
		for wait := time.Duration(0); ; {
			request.WaitMs = wait.Milliseconds()
			reply, err := callAndWait[pb.LeaderResponse](ctx, c, pb.Elections_Leader_FullMethodName, request, wait)
			if isTransient(err) && ctx.Err() == nil && c.closed.Err() == nil {
				continue
			}
			leader, known := reply.Leader, request.KnownToken
			isSame := wait > 0 && (leader == nil) == (known == nil) && leader.GetToken() == request.GetKnownToken()
			if err == nil && isSame {
				continue
			}
			if wait, request.KnownToken = 5*time.Second, nil; leader != nil {
				token := leader.Token
				request.KnownToken = &token
			}
			if !yield(leader, err) || err != nil {
				return
			}
		}
	}
}
