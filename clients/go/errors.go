package kahuna

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Test for these with errors.Is. After any error but ErrUnknownOutcome, the call has changed nothing.
var (
	// ErrUnknownOutcome means that a write may have happened, or may yet. Do not repeat it blindly.
	ErrUnknownOutcome = errors.New("kahuna: the outcome is unknown")
	// ErrUnavailable means that no node has served the call in time. It also wraps the context's error.
	ErrUnavailable = errors.New("kahuna: unavailable")
	// ErrWrongCluster is an ErrUnavailable: another cluster has taken the endpoints, as after a restore.
	ErrWrongCluster = fmt.Errorf("%w: only another cluster answers; check the endpoints, or make a new client if the cluster was restored", ErrUnavailable)
	// ErrConditionFailed means that a condition did not hold, or that a script threw.
	ErrConditionFailed = errors.New("kahuna: a condition has failed")
	// ErrConflict means that other transactions came first in each attempt.
	ErrConflict = errors.New("kahuna: conflict")
	// ErrLocked means that another owner holds the lock.
	ErrLocked = errors.New("kahuna: another owner holds the lock")
	// ErrLost means that a lock or lease has ended without its release.
	ErrLost = errors.New("kahuna: the lock or lease is lost")
	// ErrCompacted means that the cluster no longer keeps the events that a watch needs.
	ErrCompacted = errors.New("kahuna: the events are no longer kept")
	// ErrNotFound means that the key, lease or sequence that the call needs does not exist.
	ErrNotFound = errors.New("kahuna: not found")
	// ErrExists means that the name is taken.
	ErrExists = errors.New("kahuna: exists already")
	// ErrInvalid means that the request is wrong, too large, or unknown to the server.
	ErrInvalid = errors.New("kahuna: invalid request")
	// ErrDenied means that credentials or rights are missing.
	ErrDenied = errors.New("kahuna: denied")
	// ErrClosed means that the client was closed.
	ErrClosed = errors.New("kahuna: the client is closed")
)

var errorOfCode = map[codes.Code]error{
	codes.FailedPrecondition: ErrConditionFailed,
	codes.Aborted:            ErrConflict,
	codes.OutOfRange:         ErrCompacted,
	codes.NotFound:           ErrNotFound,
	codes.AlreadyExists:      ErrExists,
	codes.InvalidArgument:    ErrInvalid,
	codes.Unimplemented:      ErrInvalid,
	codes.PermissionDenied:   ErrDenied,
	codes.Unauthenticated:    ErrDenied,
}

// refusal returns the error of a status that no retry changes, or nil.
func refusal(err error) error {
	if kind := errorOfCode[status.Code(err)]; kind != nil {
		return fmt.Errorf("%w: %s", kind, status.Convert(err).Message())
	}
	return nil
}

// isTransient reports whether a later call may succeed.
func isTransient(err error) bool {
	return errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrWrongCluster) || errors.Is(err, ErrUnknownOutcome)
}
