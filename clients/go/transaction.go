package kahuna

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	pb "kahuna/api/v1"
)

const (
	// So many reads of an attempt queue for contended keys. Later reads form chains of this length.
	chainedReads = 16
	// Locks do not help against a condition that never holds, so later retries pause.
	immediateRetries = 8
	// Automatic locks expire, so a longer wait for their release has no use.
	rollbackTimeout = time.Second
	// After this time the client checks again whether an older node has been upgraded.
	oldNodeInterval = time.Minute
)

// Transaction is one attempt. Its reads show one instant and its own writes. One goroutine uses it.
type Transaction struct {
	ctx    context.Context
	client *Client
	retry  *pb.Retry
	commit pb.CommitRequest
	writes map[string]*Step
	failed error // of a read

	reads      int
	queues     bool // the cluster has automatic locks
	holdsLocks bool
}

// A TransactionOption sets the isolation.
type TransactionOption func(*pb.CommitRequest)

// SnapshotIsolation lets only writes of the same keys conflict, which allows write skew.
func SnapshotIsolation() TransactionOption {
	return func(r *pb.CommitRequest) { r.Isolation = pb.CommitRequest_ISOLATION_SNAPSHOT }
}

// Transact runs body as a serializable transaction. It runs body again after a conflict, so body
// should have no other effects. An error of body, or of a read, discards the writes.
func (c *Client) Transact(ctx context.Context, body func(*Transaction) error, options ...TransactionOption) error {
	if c.ephemeral {
		return fmt.Errorf("%w: ephemeral keys have no snapshots; use Txn", ErrInvalid)
	}
	ctx, cancel := c.bound(ctx, 0)
	defer cancel()
	var retry *pb.Retry
	var conflict error
	for conflicts := 1; ; conflicts++ {
		t := &Transaction{ctx: ctx, client: c, retry: retry, writes: map[string]*Step{}}
		applied(&t.commit, options)
		isConflict, err := t.run(body)
		if conflict != nil && ctx.Err() != nil && errors.Is(err, ErrUnavailable) {
			return fmt.Errorf("%w: %w", conflict, err) // the time has ended in the queue
		}
		if !isConflict {
			return err
		}
		conflict = err
		if len(t.commit.States) > 0 {
			retry = &pb.Retry{States: t.commit.States, ReadOnly: len(t.writes) == 0}
			retry.WrittenKeys = slices.Sorted(maps.Keys(t.writes))
		}
		if !t.queues || len(t.writes) == 0 || conflicts > immediateRetries {
			pause(ctx, min(conflicts, 6))
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%w: %w", err, context.Cause(ctx))
		}
	}
}

// run makes one attempt. It releases the locks on every way out, also after a panic.
func (t *Transaction) run(body func(*Transaction) error) (isConflict bool, err error) {
	defer t.rollBack()
	if err := body(t); err != nil {
		return false, err
	}
	err = t.end()
	isConflict = errors.Is(err, ErrConflict)
	if err == nil || isConflict {
		t.holdsLocks = false // the commit has released them
	}
	return isConflict, err
}

func (t *Transaction) rollBack() {
	if !t.holdsLocks {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.ctx), rollbackTimeout)
	defer cancel()
	request := &pb.RollbackRequest{States: t.commit.States[:1]}
	_, _ = call[pb.RollbackResponse](ctx, t.client, pb.Transactions_Rollback_FullMethodName, request)
}

func (t *Transaction) end() error {
	if t.failed != nil {
		return t.failed
	}
	t.commit.Writes = t.steps()
	if len(t.commit.States) == 0 && len(t.commit.Fences) == 0 {
		if len(t.writes) == 0 {
			return nil
		}
		_, err := t.client.Txn().Then(t.commit.Writes...).Commit(t.ctx)
		return err
	}
	_, err := call[pb.CommitResponse](t.ctx, t.client, pb.Transactions_Commit_FullMethodName, &t.commit)
	if errors.Is(err, ErrConditionFailed) {
		return fmt.Errorf("%w: %v", ErrLost, err)
	}
	return err
}

func (t *Transaction) steps() (steps []*Step) {
	for _, key := range slices.Sorted(maps.Keys(t.writes)) {
		steps = append(steps, t.writes[key])
	}
	return steps
}

// read replaces the last state with the new one. Each chain of reads begins again at the first
// state, so that requests do not grow with the transaction.
func (t *Transaction) read(request *pb.ReadRequest) ([]*pb.Entry, error) {
	kept := t.commit.States
	switch {
	case t.reads == 0:
		request.Retry = t.retry
	case t.reads%chainedReads == 0:
		request.State = kept[0]
	default:
		request.State, kept = kept[len(kept)-1], kept[:len(kept)-1]
	}
	request.Queue = t.reads < chainedReads
	reply, err := t.sendRead(request)
	if err != nil {
		t.failed = err
		return nil, err
	}
	t.commit.States = append(kept, reply.State)
	t.reads++
	t.queues = t.queues || reply.Queues
	t.holdsLocks = reply.HoldsLocks
	return reply.Entries, nil
}

// sendRead leaves out the fields for automatic locks if an older node refuses them.
func (t *Transaction) sendRead(request *pb.ReadRequest) (*pb.ReadResponse, error) {
	const method = pb.Transactions_Read_FullMethodName
	if seen := t.client.oldNodeSeen.Load(); seen == nil || time.Since(*seen) > oldNodeInterval {
		reply, err := call[pb.ReadResponse](t.ctx, t.client, method, request)
		if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "does not know the field") {
			return reply, err
		}
		now := time.Now()
		t.client.oldNodeSeen.Store(&now)
	}
	request.Queue = false
	if request.Retry != nil {
		request.Retry.WrittenKeys = nil
	}
	return call[pb.ReadResponse](t.ctx, t.client, method, request)
}

func written(step *Step) *Entry {
	if put := step.GetPut(); put != nil {
		return &Entry{Key: put.Key, Value: bytes.Clone(put.Value), Revision: -1}
	}
	return nil
}

// Get returns nil if there is no such key. A key that this transaction has written has the revision -1.
func (t *Transaction) Get(key string) (*Entry, error) {
	if step, ok := t.writes[key]; ok {
		return written(step), nil
	}
	entries, err := t.read(&pb.ReadRequest{Keys: []string{key}})
	if len(entries) == 0 {
		return nil, err
	}
	return entryOf(entries[0]), nil
}

// Range returns the keys directly in a bucket, such as "a/1" in "a", from `from` up to but without
// `to`. An empty bound and a limit of 0 mean none. A key that others add to the range is a conflict.
func (t *Transaction) Range(bucket, from, to string, limit int) ([]*Entry, error) {
	bucket = strings.TrimSuffix(bucket, "/")
	own := map[string]*Step{}
	for key, step := range t.writes {
		name, isBelow := strings.CutPrefix(key, bucket+"/")
		if isBelow && !strings.Contains(name, "/") && key >= from && (to == "" || key < to) {
			own[key] = step
		}
	}
	request := &pb.Range{Bucket: bucket, From: from, To: to, Limit: int64(limit)}
	if limit > 0 {
		request.Limit += int64(len(own)) // own deletions take their place
	}
	stored, err := t.read(&pb.ReadRequest{Range: request})
	if err != nil {
		return nil, err
	}
	var entries []*Entry
	for _, each := range stored {
		if entry := entryOf(each); own[entry.Key] == nil {
			entries = append(entries, entry)
		}
	}
	for _, step := range own {
		if entry := written(step); entry != nil {
			entries = append(entries, entry)
		}
	}
	slices.SortFunc(entries, func(a, b *Entry) int { return strings.Compare(a.Key, b.Key) })
	if limit > 0 && len(entries) > limit {
		entries = entries[:limit]
	}
	return entries, nil
}

// Put writes a key at the commit.
func (t *Transaction) Put(key string, value []byte) { t.writes[key] = OpPut(key, bytes.Clone(value)) }

// PutTTL writes a key that expires.
func (t *Transaction) PutTTL(key string, value []byte, ttl time.Duration) {
	t.writes[key] = OpPutTTL(key, bytes.Clone(value), ttl)
}

// Delete deletes a key at the commit.
func (t *Transaction) Delete(key string) { t.writes[key] = OpDelete(key) }

// Require makes the commit fail with ErrLost unless the lock has a holder with this token.
func (t *Transaction) Require(lock string, token int64) {
	t.commit.Fences = append(t.commit.Fences, &pb.Fence{Lock: lock, Token: &token})
}
