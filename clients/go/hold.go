package kahuna

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// hold renews a lock or a lease until its release or its loss.
type hold struct {
	ctx  context.Context
	stop context.CancelCauseFunc
}

// keep starts the renewals. The cluster counts ttl from a moment after `sent`.
// It calls release if the client closes first.
func (c *Client) keep(sent time.Time, ttl time.Duration, renew, release func(context.Context) error) hold {
	var h hold
	h.ctx, h.stop = context.WithCancelCause(c.closed)
	c.resources.add()
	go func() {
		defer c.resources.done()
		for h.ctx.Err() == nil {
			// The rates of two clocks may differ by a tenth.
			ctx, cancel := context.WithDeadline(h.ctx, sent.Add(ttl-ttl/10))
			select {
			case <-time.After(time.Until(sent.Add(ttl / 3))):
			case <-ctx.Done():
			}
			sent = time.Now()
			err := renew(ctx)
			for errors.Is(err, ErrUnknownOutcome) && ctx.Err() == nil {
				err = renew(ctx)
			}
			cancel()
			if err != nil && c.closed.Err() == nil {
				h.stop(fmt.Errorf("%w: %v", ErrLost, err))
			}
		}
		if errors.Is(h.Err(), ErrClosed) {
			_ = release(forRelease(h.ctx))
		}
	}()
	return h
}

// Context ends at the loss or the release. Do the guarded work under it.
func (h hold) Context() context.Context { return h.ctx }

// Done closes at the loss or the release.
func (h hold) Done() <-chan struct{} { return h.ctx.Done() }

// Err returns nil while the hold lasts, and then ErrLost, ErrClosed, or context.Canceled after a release.
func (h hold) Err() error { return context.Cause(h.ctx) }
