package kahuna

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	pb "kahuna/api/v1"
)

const (
	renewInterval = 100 * time.Millisecond
	// Locks expire, so a longer wait for their renewal or release has no use.
	lockCallTimeout = time.Second
)

// Lock makes writers and other locks of these keys wait until the transaction ends. Later reads are
// as new as the locks. An older transaction takes the locks of a younger one, so none deadlocks.
func (t *Transaction) Lock(keys ...string) error { return t.lockKeys(keys, false) }

// LockShared is Lock, except that other shared locks do not wait.
func (t *Transaction) LockShared(keys ...string) error { return t.lockKeys(keys, true) }

// LockRange is Lock for the keys that Range reads, also for those that do not exist yet.
func (t *Transaction) LockRange(bucket, from, to string) error {
	return t.lockRange(&pb.Range{Bucket: bucket, From: from, To: to}, false)
}

// LockRangeShared is LockRange, except that other shared locks do not wait.
func (t *Transaction) LockRangeShared(bucket, from, to string) error {
	return t.lockRange(&pb.Range{Bucket: bucket, From: from, To: to}, true)
}

func (t *Transaction) lockKeys(keys []string, shared bool) error {
	if len(keys) == 0 {
		return nil
	}
	request := &pb.ReadRequest{}
	for _, key := range keys {
		request.TakeLocks = append(request.TakeLocks, &pb.TransactionLock{Target: &pb.TransactionLock_Key{Key: key}, Shared: shared})
	}
	_, err := t.read(request)
	return err
}

func (t *Transaction) lockRange(keys *pb.Range, shared bool) error {
	_, err := t.read(&pb.ReadRequest{TakeLocks: []*pb.TransactionLock{{Target: &pb.TransactionLock_Range{Range: keys}, Shared: shared}}})
	return err
}

// heldLocks renews and releases the locks of one attempt. The transaction's goroutine calls update.
type heldLocks struct {
	client *Client
	parent context.Context
	ended  context.Context // with the attempt
	// The body may be waiting for its own automatic locks, in a call outside of the transaction. So
	// an open call of the client lets them expire once they are older than this.
	usual time.Duration

	renewed map[int][]byte // the states that a node wants renewed, by their chain of reads
	current atomic.Pointer[lockStates]
}

// lockStates never changes, so other goroutines can read it.
type lockStates struct {
	first   []byte // it has the automatic locks
	renewed [][]byte
	until   time.Time // the transaction's deadline

	since       time.Time // the first read that got locks
	areExplicit bool
}

// update takes the reply to a read. `states` has one state for each chain, and ends with the reply's.
func (h *heldLocks) update(states [][]byte, reply *pb.ReadResponse, until time.Time) {
	if !reply.HoldsLocks {
		h.current.Store(nil)
		return
	}
	next := lockStates{first: states[0], until: until, since: time.Now(), areExplicit: reply.HasExplicitLocks}
	if before := h.current.Load(); before != nil {
		next.renewed, next.since = before.renewed, before.since
	}
	if reply.Renews {
		if h.renewed == nil {
			h.renewed = map[int][]byte{}
			go h.renew()
		}
		h.renewed[len(states)-1] = reply.State
		next.renewed = slices.Collect(maps.Values(h.renewed))
	}
	h.current.Store(&next)
}

// forget drops the state of an aborted attempt. A node refuses it together with newer ones.
func (h *heldLocks) forget() {
	clear(h.renewed)
	h.current.Store(nil)
}

// renew ignores failures, since the commit validates all reads.
func (h *heldLocks) renew() {
	ticker := time.NewTicker(renewInterval)
	defer ticker.Stop()
	for {
		select {
		case <-h.ended.Done():
			return
		case <-ticker.C:
		}
		if held := h.current.Load(); held != nil && len(held.renewed) > 0 && time.Now().Before(held.until) {
			if !held.areExplicit && h.client.openCalls.Load() > 0 && time.Since(held.since) > h.usual {
				continue
			}
			ctx, cancel := context.WithTimeout(h.ended, lockCallTimeout)
			_, _ = call[pb.EmptyResponse](ctx, h.client, pb.Transactions_Renew_FullMethodName, &pb.RenewLocksRequest{States: held.renewed})
			cancel()
		}
	}
}

func (h *heldLocks) release() {
	held := h.current.Load()
	if held == nil {
		return
	}
	ctx, cancel := context.WithTimeout(forRelease(h.parent), lockCallTimeout)
	defer cancel()
	request := &pb.RollbackRequest{States: append([][]byte{held.first}, held.renewed...)}
	_, _ = call[pb.RollbackResponse](ctx, h.client, pb.Transactions_Rollback_FullMethodName, request)
}
