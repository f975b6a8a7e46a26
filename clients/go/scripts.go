package kahuna

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/metadata"

	pb "kahuna/api/v1"
)

// ErrResultLost is an ErrUnknownOutcome: a script or a Txn has taken effect, but its reply was lost
// and the cluster has not stored its result.
var ErrResultLost = fmt.Errorf("%w: the request has taken effect, but its result was lost", ErrUnknownOutcome)

// ThrownError is the ErrConditionFailed of a script that has thrown up to 1 KiB. Find it with errors.As.
type ThrownError struct {
	error
	// Value is that of `throw`. An array or object is JSON.
	Value string
}

func (e *ThrownError) Unwrap() error { return e.error }

func withThrown(err error, trailer metadata.MD) error {
	if values := trailer.Get("kahuna-thrown-bin"); len(values) > 0 {
		return &ThrownError{err, values[0]}
	}
	return err
}

// RunScript runs a script as one transaction. ErrConditionFailed: it threw, failed or rolled back.
func (c *Client) RunScript(ctx context.Context, script string, parameters map[string]string) (*pb.ScriptResponse, error) {
	usual, cancel := c.bound(ctx, 0)
	defer cancel()
	deadline, _ := usual.Deadline()
	// The script ends before the call does, so that its outcome is known.
	timeout := max(min(time.Until(deadline)*4/5, 300*time.Second), time.Millisecond)
	request := &pb.ScriptRequest{Script: script, TimeoutMs: millis(timeout)}
	for name, value := range parameters {
		request.Parameters = append(request.Parameters, &pb.Parameter{Name: name, Value: value})
	}
	return callAndWait[pb.ScriptResponse](ctx, c, pb.Scripts_Run_FullMethodName, request, timeout)
}
