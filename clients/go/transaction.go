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
	// The leaders reserve the keys of a larger attempt for its retry.
	smallKeys = 4096
)

// Transaction is one attempt. Its reads show one instant and its own writes. One goroutine uses it.
type Transaction struct {
	limit  *timeLimit
	client *Client
	retry  *pb.Retry
	commit pb.CommitRequest
	writes map[string]*Step
	taken  map[string]int64 // numbers of gapless sequences
	failed error            // of a read, or of a write's options

	hasEnded bool

	reads  int
	keys   int           // that it has read, at most
	base   []byte        // a state without reads
	extra  time.Duration // that its size adds to the timeout
	queues bool          // the cluster has automatic locks

	locks            heldLocks
	hasExplicitLocks bool
}

// timeLimit is the caller's deadline, or else the client's timeout and the time for the size.
type timeLimit struct {
	parent context.Context
	usual  time.Time
	extra  time.Duration // of the largest attempt
	body   time.Duration // its longest run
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

// A TransactionOption sets the isolation or the use of locks.
type TransactionOption func(*pb.CommitRequest)

// SnapshotIsolation lets only writes of the same keys conflict, which allows write skew.
func SnapshotIsolation() TransactionOption {
	return func(r *pb.CommitRequest) { r.Isolation = pb.CommitRequest_ISOLATION_SNAPSHOT }
}

// Locks takes an exclusive lock before each read, so other writers wait and cause no conflict.
// The transaction is then always serializable.
func Locks() TransactionOption { return func(r *pb.CommitRequest) { r.Locks = true } }

// ReadOnly takes no locks, so the transaction delays no writer. A write or a lock is ErrInvalid.
func ReadOnly() TransactionOption { return func(r *pb.CommitRequest) { r.ReadOnly = true } }

var errReadOnly = withReason(fmt.Errorf("%w: a ReadOnly transaction cannot write or lock", ErrInvalid), ReasonReadOnly)

// Transact runs body as a serializable transaction. It runs body again after a conflict, so body
// should have no other effects. An error of body, or of a read, discards the writes. An error or a
// panic of body counts only if its reads have held at one instant; otherwise body runs again.
// The deadline of ctx, or else Config.Timeout, bounds all runs together.
func (c *Client) Transact(ctx context.Context, body func(*Transaction) error, options ...TransactionOption) error {
	if c.ephemeral {
		return fmt.Errorf("%w: ephemeral keys have no snapshots; use Txn", ErrInvalid)
	}
	limit := &timeLimit{parent: ctx, usual: time.Now().Add(c.timeout)}
	var retry *pb.Retry
	var reserved []byte
	var conflict error
	for conflicts := 1; ; conflicts++ {
		t := &Transaction{limit: limit, client: c, retry: retry, writes: map[string]*Step{}, taken: map[string]int64{}}
		applied(&t.commit, options)
		isConflict, err := t.run(body, reserved)
		if conflict != nil && errors.Is(err, ErrUnavailable) && (limit.cause() != nil || ReasonOf(err) == ReasonQueueTimeout) {
			return fmt.Errorf("%w: %w", conflict, err) // the time has ended in the queue
		}
		if !isConflict {
			return err
		}
		conflict = err
		if len(t.commit.States) > 0 {
			retry = &pb.Retry{States: t.commit.States, WrittenKeys: t.writtenKeys()}
			retry.ReadOnly = len(retry.WrittenKeys) == 0
			if reserved = nil; t.keys+len(t.writes) > smallKeys {
				reserved = t.base
			}
		}
		if !t.queues && !t.hasExplicitLocks || len(t.writes)+len(t.taken) == 0 || conflicts > immediateRetries {
			bounded, cancel := limit.context()
			pause(bounded, min(conflicts, 6))
			cancel()
		}
		if cause := limit.cause(); cause != nil {
			return fmt.Errorf("%w: %w", err, cause)
		}
	}
}

// run makes one attempt. It releases the locks on every way out, also after a panic.
// `reserved` is a state of the aborted attempt, if that has a reservation.
func (t *Transaction) run(body func(*Transaction) error, reserved []byte) (isConflict bool, err error) {
	ended, end := context.WithCancel(t.limit.parent)
	t.locks = heldLocks{client: t.client, parent: t.limit.parent, ended: ended, usual: time.Second + 2*t.limit.body}
	if reserved != nil { // the body may take long before its first read
		ctx, cancel := t.limit.context()
		deadline, _ := ctx.Deadline()
		cancel()
		t.locks.update([][]byte{reserved}, &pb.ReadResponse{State: reserved, HoldsLocks: true, Renews: true}, deadline)
	}
	t.client.resources.add()
	released := make(chan struct{})
	release := func() {
		defer t.client.resources.done()
		defer close(released)
		end()
		t.locks.release()
	}
	stop := context.AfterFunc(t.client.closed, release)
	defer func() {
		if !stop() {
			return
		}
		if t.locks.current.Load() == nil {
			release()
			return
		}
		go release() // it may outlast the deadline
		ctx, cancel := t.limit.context()
		defer cancel()
		select {
		case <-released:
		case <-ctx.Done():
		}
	}()
	defer func() { t.hasEnded = true }()
	began, hasReturned := time.Now(), false
	defer func() {
		// Other panics go on with their stack.
		if !hasReturned && errors.Is(t.checkReads(), ErrConflict) && recover() != nil {
			isConflict, err = true, t.failed
		}
	}()
	err = body(t)
	hasReturned = true
	t.limit.body = max(t.limit.body, time.Since(began))
	if errors.Is(t.failed, ErrConflict) { // a read has found that the attempt cannot go on
		return true, t.failed
	}
	if err == nil {
		err = t.end()
		isConflict = errors.Is(err, ErrConflict)
		if err == nil || isConflict {
			t.locks.current.Store(nil) // the commit has released them
		}
		return isConflict, err
	}
	if doubt := t.checkReads(); doubt != nil {
		return errors.Is(doubt, ErrConflict), doubt
	}
	return false, err
}

// checkReads ends an attempt whose body has failed, and writes nothing. It returns ErrConflict if
// the reads have not held at one instant, and another error if they may not have.
func (t *Transaction) checkReads() error {
	if errors.Is(t.failed, ErrConflict) {
		return t.failed
	}
	if t.failed != nil || len(t.commit.States) == 0 { // the body's error follows from that failure
		return nil
	}
	request := &pb.CommitRequest{States: t.commit.States, Isolation: t.commit.Isolation}
	ctx, cancel := t.grow(extraTime(request))
	defer cancel()
	_, err := call[pb.CommitResponse](ctx, t.client, pb.Transactions_Commit_FullMethodName, request)
	switch {
	case err == nil || errors.Is(err, ErrConflict):
		t.locks.current.Store(nil) // the commit has released them
		t.failed = err
	case !t.hasExplicitLocks: // it has read one snapshot
		return nil
	case errors.Is(err, ErrUnknownOutcome):
		return fmt.Errorf("%w: the reads of the transaction could not be checked", ErrUnavailable)
	}
	return err
}

func (t *Transaction) end() error {
	if t.failed != nil {
		return t.failed
	}
	if t.commit.ReadOnly && len(t.writes) > 0 {
		return errReadOnly
	}
	t.commit.Writes, t.commit.TakenNumbers = t.steps(), t.takenNumbers()
	ctx, cancel := t.grow(extraTime(&t.commit))
	defer cancel()
	needsCommit := func(step *Step) bool { return keepsTTL(step) || step.GetPut() != nil && step.GetPut().Lease != nil }
	if len(t.commit.States) == 0 && len(t.commit.Fences) == 0 && !slices.ContainsFunc(t.commit.Writes, needsCommit) {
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
	reply, err := t.send(request)
	return reply.GetEntries(), err
}

func (t *Transaction) send(request *pb.ReadRequest) (*pb.ReadResponse, error) {
	if t.hasEnded {
		return nil, fmt.Errorf("%w: the transaction has ended; use it only inside its function", ErrInvalid)
	}
	if t.commit.ReadOnly && (t.commit.Locks || len(request.TakeLocks) > 0) {
		t.failed = errReadOnly
		return nil, t.failed
	}
	kept := t.commit.States
	switch {
	case t.reads == 0:
		request.Retry = t.retry
	case t.reads%chainedReads == 0 || len(kept[len(kept)-1]) > chainedBytes:
		request.State = kept[0]
		// A read after a lock must be as new as the lock.
		if t.hasExplicitLocks || len(request.State) > chainedBytes {
			request.State = t.base
		}
	default:
		request.State, kept = kept[len(kept)-1], kept[:len(kept)-1]
	}
	request.Queue = len(kept) == 0 && !t.commit.ReadOnly
	request.Locks, request.ReadOnly = t.commit.Locks, t.commit.ReadOnly
	const perCall = 2 * time.Millisecond
	ctx, cancel := t.grow(perCall + extraTime(request))
	defer cancel()
	reply, err := call[pb.ReadResponse](ctx, t.client, pb.Transactions_Read_FullMethodName, request)
	if err != nil {
		if !exceedsResponse(err) { // otherwise the caller reads less
			t.failed = err
		}
		return nil, err
	}
	if t.reads == 0 {
		t.locks.forget()
	}
	t.commit.States = append(kept, reply.State)
	t.reads++
	t.keys += max(len(request.Keys), len(reply.Entries))
	t.base = reply.BaseState
	t.extra += timeFor(len(reply.Entries), proto.Size(reply))
	t.queues = t.queues || reply.Queues
	t.hasExplicitLocks = reply.HasExplicitLocks
	deadline, _ := ctx.Deadline()
	t.locks.update(t.commit.States, reply, deadline)
	return reply, nil
}

func keepsTTL(step *Step) bool { return step.GetPut().GetKeepTtl() }

// seen returns a key as the transaction reads it. `step` is its own write of the key, or nil.
func seen(stored *pb.Entry, step *Step) *Entry {
	put := step.GetPut()
	switch {
	case step == nil:
		return entryOf(stored)
	case put == nil:
		return nil
	}
	entry := &pb.Entry{Key: put.Key, Value: bytes.Clone(put.Value), Revision: -1, TtlMs: put.TtlMs, Lease: put.Lease}
	if put.KeepTtl && stored != nil {
		entry.TtlMs, entry.Lease = stored.TtlMs, stored.Lease
	}
	return entryOf(entry)
}

// Get returns nil if there is no such key. A key that this transaction has written has the revision -1.
func (t *Transaction) Get(key string) (*Entry, error) {
	entries, err := t.GetMany(key)
	if err != nil {
		return nil, err
	}
	return entries[0], nil
}

// GetMany is Get for each key, with few requests.
func (t *Transaction) GetMany(keys ...string) ([]*Entry, error) {
	left := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return t.writes[key] != nil && !keepsTTL(t.writes[key]) })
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
		entries[i] = seen(stored[key], t.writes[key])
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
		key := entryOf(each).Key
		if entry := seen(each, own[key]); entry != nil {
			entries = append(entries, entry)
		}
		delete(own, key)
	}
	for _, step := range own {
		if entry := seen(nil, step); entry != nil {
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

// PutWith is Put with WithTTL, KeepTTL or WithLease. If the lease has ended, the commit fails with
// ErrNotFound.
func (t *Transaction) PutWith(key string, value []byte, options ...WriteOption) {
	given := applied(&pb.PutRequest{}, options)
	if given.IfAbsent || given.IfExists || given.IfValue != nil || given.IfRevision != nil {
		t.failed = fmt.Errorf("%w: PutWith takes no conditions; read the key instead", ErrInvalid)
	}
	put := &pb.PutStep{Key: key, Value: bytes.Clone(value), TtlMs: given.TtlMs, KeepTtl: given.KeepTtl, Lease: given.Lease}
	if earlier := t.writes[key]; put.KeepTtl && earlier != nil && !keepsTTL(earlier) {
		put.KeepTtl = false // the expiry to keep is that of its own write
		if own := earlier.GetPut(); put.TtlMs == nil && put.Lease == nil && own != nil {
			put.TtlMs, put.Lease = own.TtlMs, own.Lease
		}
	}
	t.writes[key] = &Step{Step: &pb.Step_Put{Put: put}}
}

// Delete deletes a key at the commit.
func (t *Transaction) Delete(key string) { t.writes[key] = OpDelete(key) }

// Require makes the commit fail with ErrLost unless the lock has a holder with this token.
func (t *Transaction) Require(lock string, token int64) {
	t.commit.Fences = append(t.commit.Fences, &pb.Fence{Lock: lock, Token: &token})
}
