package kahuna

import (
	"context"
	"time"

	pb "kahuna/api/v1"
)

// After this time the client checks again whether an older node has been upgraded.
const oldNodeInterval = time.Minute

// readFeatures are the fields of a read that older nodes refuse, the newest first. A transaction is
// correct without them, since its commit validates its reads.
var readFeatures = [...]struct {
	isUsed func(*pb.ReadRequest) bool
	remove func(*pb.ReadRequest)
}{
	{
		func(r *pb.ReadRequest) bool { return r.Locks || r.ReadOnly || len(r.TakeLocks) > 0 },
		func(r *pb.ReadRequest) { r.Locks, r.ReadOnly, r.TakeLocks = false, false, nil },
	},
	{
		func(r *pb.ReadRequest) bool { return r.Queue || len(r.GetRetry().GetWrittenKeys()) > 0 },
		func(r *pb.ReadRequest) {
			if r.Queue = false; r.Retry != nil {
				r.Retry.WrittenKeys = nil
			}
		},
	},
}

// sendRead leaves out the fields that a node has lately refused. It returns nil if no read is left.
func (c *Client) sendRead(ctx context.Context, request *pb.ReadRequest) (*pb.ReadResponse, error) {
	const method = pb.Transactions_Read_FullMethodName
	for i, feature := range readFeatures {
		if !feature.isUsed(request) {
			continue
		}
		if seen := c.oldNodeSeen[i].Load(); seen == nil || time.Since(*seen) > oldNodeInterval {
			reply, err := call[pb.ReadResponse](ctx, c, method, request)
			if ReasonOf(err) != ReasonUnknownField {
				return reply, err
			}
			now := time.Now()
			c.oldNodeSeen[i].Store(&now)
		}
		if feature.remove(request); len(request.Keys) == 0 && request.Range == nil {
			return nil, nil
		}
	}
	return call[pb.ReadResponse](ctx, c, method, request)
}
