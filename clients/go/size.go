package kahuna

import (
	"time"

	"google.golang.org/protobuf/proto"

	pb "kahuna/api/v1"
)

// As in kahuna/txn/limits.h.
const (
	keysMax  = 100_000
	bytesMax = 80 << 20
	// A node returns up to 3 MiB for one read, so fewer keys may fit.
	keysPerRead = 2048
)

// timeFor returns the time that a transaction of this size gets in addition to the usual timeout.
func timeFor(keys, bytes int) time.Duration {
	return time.Duration(keys/4+bytes/4096) * time.Millisecond
}

func extraTime(request proto.Message) time.Duration {
	const bytesPerRead = 16 // at least, in a state
	switch r := request.(type) {
	case *pb.RunRequest:
		return timeFor(len(r.Conditions)+len(r.Then)+len(r.Otherwise), proto.Size(r))
	case *pb.ReadRequest:
		return timeFor(len(r.Keys)+len(r.TakeLocks), proto.Size(r))
	case *pb.CommitRequest:
		reads := proto.Size(&pb.CommitRequest{States: r.States}) / bytesPerRead
		return timeFor(len(r.Writes)+min(reads, keysMax), proto.Size(r))
	case *pb.ScriptRequest:
		return timeFor(2*keysMax, bytesMax) // only its node learns its size
	}
	return 0
}

// exceedsResponse reports whether a read has failed only because of the size of its entries.
func exceedsResponse(err error) bool {
	return ReasonOf(err) == ReasonReplyTooLarge
}
