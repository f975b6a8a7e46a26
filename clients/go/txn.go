package kahuna

import (
	"context"
	"time"

	pb "kahuna/api/v1"
)

// Condition and Step are the parts of a Txn. The functions below make the usual ones.
type (
	Condition = pb.Condition
	Step      = pb.Step
)

// ValueIs holds if the key has this value.
func ValueIs(key string, value []byte) *Condition {
	return &Condition{Key: key, Target: &pb.Condition_Value{Value: value}}
}

// RevisionIs holds if the key has this revision. A missing key has -1.
func RevisionIs(key string, revision int64) *Condition {
	return &Condition{Key: key, Target: &pb.Condition_Revision{Revision: revision}}
}

// Exists holds if the key's existence is as given.
func Exists(key string, exists bool) *Condition {
	return &Condition{Key: key, Target: &pb.Condition_Exists{Exists: exists}}
}

// OpGet reads a key.
func OpGet(key string) *Step { return &Step{Step: &pb.Step_Get{Get: key}} }

// OpPut writes a key.
func OpPut(key string, value []byte) *Step {
	return &Step{Step: &pb.Step_Put{Put: &pb.PutStep{Key: key, Value: value}}}
}

// OpPutTTL writes a key that expires. As in Entry.TTL, 0 means never.
func OpPutTTL(key string, value []byte, ttl time.Duration) *Step {
	if ttl == 0 || ttl == Forever {
		return OpPut(key, value)
	}
	return &Step{Step: &pb.Step_Put{Put: &pb.PutStep{Key: key, Value: value, TtlMs: millis(ttl)}}}
}

// OpDelete deletes a key.
func OpDelete(key string) *Step { return &Step{Step: &pb.Step_Delete{Delete: key}} }

// Txn is a transaction in one request.
type Txn struct {
	client  *Client
	request pb.RunRequest
}

// Txn begins to describe one: c.Txn().If(…).Then(…).Else(…).Commit(ctx).
func (c *Client) Txn() *Txn { return &Txn{c, pb.RunRequest{Ephemeral: c.ephemeral}} }

// If adds conditions.
func (t *Txn) If(conditions ...*Condition) *Txn {
	t.request.Conditions = append(t.request.Conditions, conditions...)
	return t
}

// Then adds steps that run if all conditions hold.
func (t *Txn) Then(steps ...*Step) *Txn {
	t.request.Then = append(t.request.Then, steps...)
	return t
}

// Else adds steps that run otherwise.
func (t *Txn) Else(steps ...*Step) *Txn {
	t.request.Otherwise = append(t.request.Otherwise, steps...)
	return t
}

// Commit runs the transaction. The response's Succeeded says which steps ran.
func (t *Txn) Commit(ctx context.Context) (*pb.RunResponse, error) {
	return call[pb.RunResponse](ctx, t.client, pb.Transactions_Run_FullMethodName, &t.request)
}
