package kahuna

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	pb "kahuna/api/v1"
)

// Lock is one hold of a lock, and renews itself. A paused program cannot notice a loss in time, so
// guard its writes with Transaction.Require.
type Lock struct {
	hold
	Name string
	// Token is the fencing token. Each new holder gets a higher one.
	Token  int64
	owner  string
	client *Client
}

// Holder describes the owner of a lock, or the leader of an election.
type Holder = pb.Holder

// A LockOption shapes a hold.
type LockOption func(*pb.AcquireRequest)

// LockTTL is the time for which the lock outlives its program. The default of 10 seconds outlasts a failover.
func LockTTL(ttl time.Duration) LockOption {
	return func(r *pb.AcquireRequest) { r.TtlMs = millis(ttl) }
}

// Shared holds the lock together with others that share it.
func Shared() LockOption { return func(r *pb.AcquireRequest) { r.Shared = true } }

// Limit makes the lock a semaphore: so many holders share it at most. All give the same limit.
func Limit(holders int) LockOption {
	return func(r *pb.AcquireRequest) {
		r.Limit = int64(holders)
		if holders == 0 { // the server would read 0 as no limit, and must refuse it
			r.Limit = -1
		}
	}
}

// About describes the holder to others.
func About(text string) LockOption { return func(r *pb.AcquireRequest) { r.About = text } }

// Lock waits in the lock's queue until ctx ends, also through outages. After an error the lock is
// not held. ctx does not bound the hold.
func (c *Client) Lock(ctx context.Context, name string, options ...LockOption) (*Lock, error) {
	const waitOfOneRequest = 5 * time.Second
	c.resources.add()
	defer c.resources.done()
	if c.closed.Err() != nil {
		return nil, errClosedBefore
	}
	request := c.lockRequest(name, options)
	request.WaitMs = waitOfOneRequest.Milliseconds()
	for {
		lock, err := c.acquire(ctx, request)
		if err == nil {
			return lock, nil
		}
		if ctx.Err() != nil {
			err = fmt.Errorf("kahuna: waiting for the lock %q: %w", name, context.Cause(ctx))
		} else if c.closed.Err() == nil && (isTransient(err) || errors.Is(err, ErrLocked)) {
			continue
		}
		c.withdraw(request)
		return nil, err
	}
}

// TryLock returns ErrLocked in place of waiting.
func (c *Client) TryLock(ctx context.Context, name string, options ...LockOption) (*Lock, error) {
	c.resources.add()
	defer c.resources.done()
	if c.closed.Err() != nil {
		return nil, errClosedBefore
	}
	request := c.lockRequest(name, options)
	lock, err := c.acquire(ctx, request)
	if isTransient(err) {
		c.withdraw(request)
	}
	return lock, err
}

func (c *Client) lockRequest(name string, options []LockOption) *pb.AcquireRequest {
	request := applied(&pb.AcquireRequest{Name: name, Owner: rand.Text(), TtlMs: millis(10 * time.Second), Ephemeral: c.ephemeral}, options)
	request.Shared = request.Shared && request.Limit == 0 // a server that ignores the limit must not exceed it
	return request
}

func (c *Client) acquire(ctx context.Context, request *pb.AcquireRequest) (*Lock, error) {
	sent := time.Now()
	reply, err := callAndWait[pb.HoldResponse](ctx, c, pb.Locks_Acquire_FullMethodName, request, time.Duration(request.WaitMs)*time.Millisecond)
	renew := func(ctx context.Context) error {
		_, err := call[pb.HoldResponse](ctx, c, pb.Locks_Renew_FullMethodName,
			&pb.RenewRequest{Name: request.Name, Owner: request.Owner, TtlMs: request.TtlMs, Ephemeral: c.ephemeral})
		return err
	}
	// After a wait, only a renewal shows when the hold ends.
	ttl := time.Duration(request.GetTtlMs()) * time.Millisecond
	if err == nil && (time.Since(sent) > ttl/20 || reply.TtlMs < request.GetTtlMs()) {
		sent = time.Now()
		err = renew(ctx)
	}
	if errors.Is(err, ErrConditionFailed) {
		if _, holders, isNamed := strings.Cut(err.Error(), ": it is "); isNamed {
			return nil, fmt.Errorf("%w: it is %s", ErrLocked, holders)
		}
		return nil, ErrLocked
	}
	if err != nil {
		return nil, err
	}
	release := func(ctx context.Context) error {
		_, err := c.release(ctx, request.Name, request.Owner)
		return err
	}
	return &Lock{c.keep(sent, ttl, renew, release), request.Name, reply.Token, request.Owner, c}, nil
}

// withdraw releases a lock that may have been granted unseen. It waits up to a second, and goes on in the background.
func (c *Client) withdraw(request *pb.AcquireRequest) {
	if request.RequestId == "" { // it was never sent
		return
	}
	done := make(chan struct{})
	ctx := forRelease(context.Background())
	c.resources.add()
	go func() {
		defer c.resources.done()
		defer close(done)
		// The cluster records this answer, so a delayed copy of the request takes no lock after the release.
		request.WaitMs = 0
		resolve := operation{client: c, method: pb.Locks_Acquire_FullMethodName, request: request}
		_ = resolve.run(ctx, &pb.HoldResponse{})
		_, _ = c.release(ctx, request.Name, request.Owner)
	}()
	select {
	case <-done:
	case <-time.After(time.Second):
	}
}

func (c *Client) release(ctx context.Context, name, owner string) (bool, error) {
	reply, err := call[pb.ReleaseResponse](ctx, c, pb.Locks_Release_FullMethodName,
		&pb.ReleaseRequest{Name: name, Owner: owner, Ephemeral: c.ephemeral})
	return reply.Released, err
}

// Unlock releases the lock, within the client's timeout and also if ctx has ended.
// ErrLost: it was lost before. A second call does nothing.
func (l *Lock) Unlock(ctx context.Context) error {
	before := l.Err()
	if errors.Is(before, context.Canceled) {
		return nil
	}
	l.client.resources.add()
	defer l.client.resources.done()
	l.stop(nil)
	released, err := l.client.release(forRelease(ctx), l.Name, l.owner)
	switch {
	case before != nil:
		return before
	case err == nil && !released:
		return ErrLost
	}
	return err
}

// Holders returns the holders of a lock, and how many requests wait for it.
func (c *Client) Holders(ctx context.Context, name string) (holders []*Holder, waiting int64, err error) {
	reply, err := call[pb.GetLockResponse](ctx, c, pb.Locks_Get_FullMethodName, &pb.GetLockRequest{Name: name, Ephemeral: c.ephemeral})
	return reply.Lock.GetHolders(), reply.Lock.GetWaiting(), err
}

// Locks returns the held locks with a prefix.
func (c *Client) Locks(ctx context.Context, prefix string) (locks []*pb.Lock, err error) {
	request := &pb.ListLocksRequest{Prefix: prefix, Ephemeral: c.ephemeral}
	for {
		reply, err := call[pb.ListLocksResponse](ctx, c, pb.Locks_List_FullMethodName, request)
		if err != nil {
			return nil, err
		}
		locks = append(locks, reply.Locks...)
		if request.PageToken = reply.NextPageToken; len(request.PageToken) == 0 {
			return locks, nil
		}
	}
}
