package kahuna

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// closeTimeout outlasts a usual failover.
const closeTimeout = 3 * time.Second

var errClosedBefore = fmt.Errorf("%w: %w", ErrUnavailable, ErrClosed)

// Close ends all calls and watches, releases the client's locks and leases, and disconnects. The
// context of each hold ends before its release. The releases get 3 seconds at most; the holds then
// end after their time to live. A second call only waits for the first.
func (c *Client) Close() {
	c.close(ErrClosed)
	select {
	case <-c.resources.released():
	case <-c.disconnected.Done():
	case <-time.After(min(c.timeout, closeTimeout)):
	}
	c.Disconnect()
}

// Disconnect is Close without the releases. Locks and leases count as lost, and end after their
// time to live.
func (c *Client) Disconnect() {
	c.disconnect(ErrClosed)
	c.close(ErrClosed)
	c.cleanup.Stop()
	c.pool.close()
}

// resources counts the holds, waits and transactions that Close waits for. Each of them releases
// itself when the client closes.
type resources struct {
	mutex sync.Mutex
	count int
	none  chan struct{} // closes when count returns to 0
}

func (r *resources) add() {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.count++; r.count == 1 {
		r.none = make(chan struct{})
	}
}

func (r *resources) done() {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.count--; r.count == 0 {
		close(r.none)
	}
}

func (r *resources) released() <-chan struct{} {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.none == nil {
		r.none = make(chan struct{})
		close(r.none)
	}
	return r.none
}

type releaseKey struct{}

// forRelease returns a context whose calls go on after the end of ctx, and while the client closes.
func forRelease(ctx context.Context) context.Context {
	return context.WithValue(context.WithoutCancel(ctx), releaseKey{}, true)
}

// lifetime ends when the client no longer sends the calls of ctx.
func (c *Client) lifetime(ctx context.Context) context.Context {
	if ctx.Value(releaseKey{}) != nil {
		return c.disconnected
	}
	return c.closed
}
