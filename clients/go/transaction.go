package kahuna

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	pb "kahuna/api/v1"
)

const (
	// So many reads of an attempt queue for contended keys. Later reads form chains of this length.
	chainedReads = 16
	// A longer state ends its chain, since each read would carry it both ways.
	chainedBytes = 8 << 10
	// Locks do not help against a condition that never holds, so later retries pause.
	immediateRetries = 8
	// Automatic locks expire, so a longer wait for their release has no use.
	rollbackTimeout = time.Second
	// After this time the client checks again whether an older node has been upgraded.
	oldNodeInterval = time.Minute
)

// Transaction is one attempt. Its reads show one instant and its own writes. One goroutine uses it.
type Transaction struct {
	limit  *timeLimit
	client *Client
	retry  *pb.Retry
	commit pb.CommitRequest
	writes map[string]*Step
	failed error // of a read

	reads  int
	base   []byte        // a state without reads; older nodes send none
	extra  time.Duration // that its size adds to the timeout
	queues bool          // the cluster has automatic locks

	// It is set while the attempt holds locks. Close reads it from another goroutine.
	rollback atomic.Pointer[pb.RollbackRequest]
}

// timeLimit is the caller's deadline, or else the client's timeout and the time for the size.
type timeLimit struct {
	parent context.Context
	usual  time.Time
	extra  time.Duration // of the largest attempt
}

func (l *timeLimit) context() (context.Context, context.CancelFunc) {
	if _, ok := l.parent.Deadline(); ok {
		return l.parent, func() {}
	}
	return context.WithDeadline(l.parent, l.usual.Add(l.extra))
}

// cause is nil while time is left.
func (l *timeLimit) cause() error {
	ctx, cancel := l.context()
	defer cancel()
	return context.Cause(ctx)
}

// grow adds to the attempt's time, and returns the context of its next call.
func (t *Transaction) grow(extra time.Duration) (context.Context, context.CancelFunc) {
	t.extra += extra
	t.limit.extra = max(t.limit.extra, t.extra)
	return t.limit.context()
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
	limit := &timeLimit{parent: ctx, usual: time.Now().Add(c.timeout)}
	var retry *pb.Retry
	var conflict error
	for conflicts := 1; ; conflicts++ {
		t := &Transaction{limit: limit, client: c, retry: retry, writes: map[string]*Step{}}
		applied(&t.commit, options)
		isConflict, err := t.run(body)
		if conflict != nil && limit.cause() != nil && errors.Is(err, ErrUnavailable) {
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
		if cause := limit.cause(); cause != nil {
			return fmt.Errorf("%w: %w", err, cause)
		}
	}
}

// run makes one attempt. It releases the locks on every way out, also after a panic.
func (t *Transaction) run(body func(*Transaction) error) (isConflict bool, err error) {
	t.client.resources.add()
	stop := context.AfterFunc(t.client.closed, t.rollBack)
	defer func() {
		if stop() {
			t.rollBack()
		}
	}()
	if err := body(t); err != nil {
		return false, err
	}
	err = t.end()
	isConflict = errors.Is(err, ErrConflict)
	if err == nil || isConflict {
		t.rollback.Store(nil) // the commit has released them
	}
	return isConflict, err
}

func (t *Transaction) rollBack() {
	defer t.client.resources.done()
	request := t.rollback.Load()
	if request == nil {
		return
	}
	ctx, cancel := context.WithTimeout(forRelease(t.limit.parent), rollbackTimeout)
	defer cancel()
	_, _ = call[pb.RollbackResponse](ctx, t.client, pb.Transactions_Rollback_FullMethodName, request)
}

func (t *Transaction) end() error {
	if t.failed != nil {
		return t.failed
	}
	t.commit.Writes = t.steps()
	ctx, cancel := t.grow(extraTime(&t.commit))
	defer cancel()
	if len(t.commit.States) == 0 && len(t.commit.Fences) == 0 {
		if len(t.writes) == 0 {
			return nil
		}
		_, err := t.client.Txn().Then(t.commit.Writes...).Commit(ctx)
		if errors.Is(err, ErrResultLost) {
			return nil // the writes are committed, and their results are not needed
		}
		return err
	}
	_, err := call[pb.CommitResponse](ctx, t.client, pb.Transactions_Commit_FullMethodName, &t.commit)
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

// read replaces the last state with the new one. Each chain of reads begins again at a short
// state, so that requests do not grow with the transaction.
func (t *Transaction) read(request *pb.ReadRequest) ([]*pb.Entry, error) {
	kept := t.commit.States
	switch {
	case t.reads == 0:
		request.Retry = t.retry
	case t.reads%chainedReads == 0 || len(kept[len(kept)-1]) > chainedBytes:
		request.State = kept[0]
		if len(request.State) > chainedBytes && t.base != nil {
			request.State = t.base
		}
	default:
		request.State, kept = kept[len(kept)-1], kept[:len(kept)-1]
	}
	request.Queue = len(kept) == 0
	reply, err := t.sendRead(request)
	if err != nil {
		if !exceedsResponse(err) { // otherwise the caller reads less
			t.failed = err
		}
		return nil, err
	}
	t.commit.States = append(kept, reply.State)
	t.reads++
	t.base = reply.BaseState
	t.extra += timeFor(len(reply.Entries), proto.Size(reply))
	t.queues = t.queues || reply.Queues
	var rollback *pb.RollbackRequest
	if reply.HoldsLocks {
		rollback = &pb.RollbackRequest{States: slices.Clone(t.commit.States[:1])}
	}
	t.rollback.Store(rollback)
	return reply.Entries, nil
}

// sendRead leaves out the fields for automatic locks if an older node refuses them.
func (t *Transaction) sendRead(request *pb.ReadRequest) (*pb.ReadResponse, error) {
	const method = pb.Transactions_Read_FullMethodName
	const perCall = 2 * time.Millisecond
	ctx, cancel := t.grow(perCall + extraTime(request))
	defer cancel()
	if seen := t.client.oldNodeSeen.Load(); seen == nil || time.Since(*seen) > oldNodeInterval {
		reply, err := call[pb.ReadResponse](ctx, t.client, method, request)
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
	return call[pb.ReadResponse](ctx, t.client, method, request)
}

func written(step *Step) *Entry {
	if put := step.GetPut(); put != nil {
		return entryOf(&pb.Entry{Key: put.Key, Value: bytes.Clone(put.Value), Revision: -1, TtlMs: put.TtlMs})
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

// GetMany is Get for each key, with few requests.
func (t *Transaction) GetMany(keys ...string) ([]*Entry, error) {
	left := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return t.writes[key] != nil })
	stored := make(map[string]*pb.Entry, len(left))
	for count := keysPerRead; len(left) > 0; {
		count = min(count, len(left))
		some, err := t.read(&pb.ReadRequest{Keys: left[:count]})
		if exceedsResponse(err) && count > 1 {
			count = max(count/4, 1)
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, each := range some {
			stored[each.Key] = each
		}
		left = left[count:]
	}
	entries := make([]*Entry, len(keys))
	for i, key := range keys {
		if each, ok := stored[key]; ok {
			entries[i] = entryOf(each)
		} else {
			entries[i] = written(t.writes[key])
		}
	}
	return entries, nil
}

// readRange reads in pages if one response cannot hold the range.
func (t *Transaction) readRange(page *pb.Range) (all []*pb.Entry, err error) {
	for wanted := page.Limit; ; {
		some, err := t.read(&pb.ReadRequest{Range: page})
		if exceedsResponse(err) && page.Limit != 1 {
			page.Limit = min(cmp.Or((page.Limit+3)/4, keysPerRead), keysPerRead)
			continue
		}
		all = append(all, some...)
		if err != nil || page.Limit == 0 || int64(len(some)) < page.Limit || int64(len(all)) == wanted {
			return all, err
		}
		page.From = entryOf(some[len(some)-1]).Key + "\x00"
		if page.From == page.To {
			return all, nil
		}
		if wanted > 0 {
			page.Limit = min(page.Limit, wanted-int64(len(all)))
		}
	}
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
	stored, err := t.readRange(request)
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

// PutTTL writes a key that expires ttl after the commit. As in Entry.TTL, 0 means never.
func (t *Transaction) PutTTL(key string, value []byte, ttl time.Duration) {
	t.writes[key] = OpPutTTL(key, bytes.Clone(value), ttl)
}

// Delete deletes a key at the commit.
func (t *Transaction) Delete(key string) { t.writes[key] = OpDelete(key) }

// Require makes the commit fail with ErrLost unless the lock has a holder with this token.
func (t *Transaction) Require(lock string, token int64) {
	t.commit.Fences = append(t.commit.Fences, &pb.Fence{Lock: lock, Token: &token})
}
