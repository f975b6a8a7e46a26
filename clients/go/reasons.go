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

// The client repeats such a request under a new id.
const reasonStoreLost Reason = "store-lost"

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
	ReasonUnknownKind       Reason = "unknown-kind"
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

// reasonIn returns the reason of a call's status.
func reasonIn(trailer metadata.MD) Reason { return Reason(first(trailer, "kahuna-reason")) }

// Only this file may decide by the text of an error.

// lacksMethod reports whether a node has refused a method as unknown. A proxy that allows only some
// methods answers with the same code. The second text is that of 0.2.0, which has no kahuna.v1.
func lacksMethod(err error) bool {
	got := status.Convert(err)
	return got.Code() == codes.Unimplemented &&
		(strings.HasPrefix(got.Message(), "there is no such method;") || strings.HasPrefix(got.Message(), "there is no method /"))
}

// gRPC reports these two failures only by its texts.
func lacksHTTP2(err error) bool { return strings.Contains(err.Error(), "server preface") }

func isNotEncoded(err error) bool {
	return status.Code(err) == codes.Internal && strings.Contains(err.Error(), "while marshaling")
}
