package kahuna

import (
	"context"
	"fmt"
	"time"

	pb "kahuna/api/v1"
)

// ErrResultLost is an ErrUnknownOutcome: a script or a Txn has taken effect, but its reply was lost
// and the cluster has not stored its result.
var ErrResultLost = fmt.Errorf("%w: the request has taken effect, but its result was lost", ErrUnknownOutcome)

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
