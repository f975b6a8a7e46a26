package kahuna

import (
	"context"

	pb "kahuna/api/v1"
)

// A SequenceOption shapes a new sequence.
type SequenceOption func(*pb.CreateSequenceRequest)

// Start sets the first number. The default is 1.
func Start(n int64) SequenceOption { return func(r *pb.CreateSequenceRequest) { r.Start = &n } }

// Increment sets the step. Below 0 the sequence counts down.
func Increment(n int64) SequenceOption { return func(r *pb.CreateSequenceRequest) { r.Increment = &n } }

// Between bounds a sequence. With cycle it continues at its other bound when it is exhausted.
func Between(least, most int64, cycle bool) SequenceOption {
	return func(r *pb.CreateSequenceRequest) { r.Min, r.Max, r.Cycle = &least, &most, cycle }
}

// Gapless leaves no number out, at the price of a write for each request.
func Gapless() SequenceOption { return func(r *pb.CreateSequenceRequest) { r.Gapless = true } }

// CreateSequence returns ErrExists if the name is taken.
func (c *Client) CreateSequence(ctx context.Context, name string, options ...SequenceOption) error {
	_, err := call[pb.EmptyResponse](ctx, c, pb.Sequences_Create_FullMethodName, applied(&pb.CreateSequenceRequest{Name: name}, options))
	return err
}

// Next takes the next number. ErrNotFound: there is no such sequence.
func (c *Client) Next(ctx context.Context, name string) (int64, error) {
	number, _, err := c.Reserve(ctx, name, 1)
	return number, err
}

// Reserve takes several numbers in a row.
func (c *Client) Reserve(ctx context.Context, name string, count int64) (first, last int64, err error) {
	reply, err := call[pb.NextResponse](ctx, c, pb.Sequences_Next_FullMethodName, &pb.NextRequest{Name: name, Count: &count})
	return reply.First, reply.Last, err
}

// AlterSequence changes the fields that are set.
func (c *Client) AlterSequence(ctx context.Context, change *pb.AlterSequenceRequest) error {
	_, err := call[pb.EmptyResponse](ctx, c, pb.Sequences_Alter_FullMethodName, change)
	return err
}

// DeleteSequence reports whether the sequence existed.
func (c *Client) DeleteSequence(ctx context.Context, name string) (bool, error) {
	reply, err := call[pb.DeleteResponse](ctx, c, pb.Sequences_Delete_FullMethodName, &pb.DeleteSequenceRequest{Name: name})
	return reply.Deleted, err
}
