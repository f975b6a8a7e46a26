package kahuna

import (
	"errors"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// Reason tells errors of one kind apart. docs/reference/api.md lists all reasons, and later servers may add some.
type Reason string

// The reasons on which programs usually act.
const (
	ReasonLeaseEnded        Reason = "lease-ended"
	ReasonSequenceExhausted Reason = "sequence-exhausted"
	ReasonVersionsNotKept   Reason = "versions-not-kept"
	ReasonNoMemory          Reason = "no-memory"
	ReasonNeverFits         Reason = "never-fits"
	ReasonReplyTooLarge     Reason = "reply-too-large"
	ReasonQueueTimeout      Reason = "queue-timeout"
	ReasonQueueFull         Reason = "queue-full"
	ReasonConflict          Reason = "conflict"
	ReasonNoLeader          Reason = "no-leader"
	ReasonQuota             Reason = "quota"
	ReasonSyntax            Reason = "syntax"
	ReasonScriptFailed      Reason = "script-failed"
	ReasonWrongType         Reason = "wrong-type"
	ReasonReadOnly          Reason = "read-only"
	ReasonOtherCluster      Reason = "other-cluster"
	ReasonUnknownField      Reason = "unknown-field"
	ReasonClientClosed      Reason = "client-closed"
)

// ReasonOf returns the reason of an error of this package. It is empty if the error has none.
func ReasonOf(err error) Reason {
	var found *reasonError
	switch {
	case errors.Is(err, ErrClosed):
		return ReasonClientClosed
	case errors.Is(err, ErrWrongCluster):
		return ReasonOtherCluster
	case errors.As(err, &found):
		return found.reason
	}
	return ""
}

type reasonError struct {
	error
	reason Reason
}

func (e *reasonError) Unwrap() error { return e.error }

func withReason(err error, reason Reason) error {
	if reason == "" {
		return err
	}
	return &reasonError{err, reason}
}

// Only this file may decide by the text of an error. Nodes before 0.5.0 send no reasons.
var releasedTexts = []struct {
	code       codes.Code
	begin, end string
	reason     Reason
}{
	{codes.NotFound, "the lease ", " has ended", ReasonLeaseEnded},
	{codes.FailedPrecondition, "the sequence has too few numbers left", "", ReasonSequenceExhausted},
	{codes.InvalidArgument, "versions of that time are not kept", "", ReasonVersionsNotKept},
	{codes.InvalidArgument, "the read has more than 3 MiB", "", ReasonReplyTooLarge},
	{codes.InvalidArgument, "the bucket '", "' has more than 3 MiB", ReasonReplyTooLarge},
	{codes.InvalidArgument, "the quota of ", "", ReasonQuota},
	{codes.InvalidArgument, "Syntax error", "", ReasonSyntax},
	{codes.InvalidArgument, "this server does not know the field", "", ReasonUnknownField},
	{codes.Aborted, "another transaction has changed or locked ", "", ReasonConflict},
	{codes.Unavailable, "the write timed out in a queue", "", ReasonQueueTimeout},
	{codes.Unavailable, "this node belongs to another cluster", "", ReasonOtherCluster},
}

// reasonIn returns the reason of a call's status.
func reasonIn(trailer metadata.MD, err error) Reason {
	if sent := first(trailer, "kahuna-reason"); sent != "" || err == nil {
		return Reason(sent)
	}
	got := status.Convert(err)
	for _, each := range releasedTexts {
		if got.Code() == each.code && strings.HasPrefix(got.Message(), each.begin) && strings.HasSuffix(got.Message(), each.end) {
			return each.reason
		}
	}
	return ""
}

// gRPC reports these two failures only by its texts.
func lacksHTTP2(err error) bool { return strings.Contains(err.Error(), "server preface") }

func isNotEncoded(err error) bool {
	return status.Code(err) == codes.Internal && strings.Contains(err.Error(), "while marshaling")
}
