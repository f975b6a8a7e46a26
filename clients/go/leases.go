package kahuna

import (
	"context"
	"time"

	pb "kahuna/api/v1"
)

// Lease renews itself. Its keys are deleted at Revoke or the client's Close,
// or one time to live after its program has died.
type Lease struct {
	hold
	// ID is for WithLease, also in other programs.
	ID     string
	client *Client
}

// Grant begins a lease with a time to live of at least a second. ctx bounds only this call.
func (c *Client) Grant(ctx context.Context, ttl time.Duration) (*Lease, error) {
	c.resources.add()
	defer c.resources.done()
	sent := time.Now()
	reply, err := call[pb.LeaseResponse](ctx, c, pb.Leases_Grant_FullMethodName, &pb.GrantRequest{TtlMs: *millis(ttl)})
	if err != nil {
		return nil, err
	}
	renew := func(ctx context.Context) error {
		_, err := call[pb.LeaseResponse](ctx, c, pb.Leases_Renew_FullMethodName, &pb.ChangeLeaseRequest{Lease: reply.Lease})
		return err
	}
	// A failover has used up much of the time.
	if time.Since(sent) > ttl/3 {
		if sent = time.Now(); renew(ctx) != nil {
			return c.Grant(ctx, ttl)
		}
	}
	revoke := func(ctx context.Context) error {
		_, err := c.Revoke(ctx, reply.Lease)
		return err
	}
	return &Lease{c.keep(sent, ttl, renew, revoke), reply.Lease, c}, nil
}

// Revoke ends the lease and deletes its keys, also if ctx has ended.
func (l *Lease) Revoke(ctx context.Context) error {
	l.client.resources.add()
	defer l.client.resources.done()
	l.stop(nil)
	_, err := l.client.Revoke(forRelease(ctx), l.ID)
	return err
}

// Revoke ends any lease, and reports whether it was alive.
func (c *Client) Revoke(ctx context.Context, id string) (bool, error) {
	reply, err := call[pb.DeleteResponse](ctx, c, pb.Leases_Revoke_FullMethodName, &pb.ChangeLeaseRequest{Lease: id})
	return reply.Deleted, err
}

// LeaseInfo describes a lease. ErrNotFound: it has ended.
func (c *Client) LeaseInfo(ctx context.Context, id string) (*pb.GetLeaseResponse, error) {
	return call[pb.GetLeaseResponse](ctx, c, pb.Leases_Get_FullMethodName, &pb.GetLeaseRequest{Lease: id})
}
