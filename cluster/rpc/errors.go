package rpc

import (
	"context"
	"errors"
	"fmt"
	"net/http"
)

// Errors of a [Client] that callers can act on, in addition to [Error].
var (
	// ErrUnreachable is returned if the peer could not be dialed, or the connection failed before
	// the response. In the second case, the request may have taken effect.
	ErrUnreachable = errors.New("cannot reach peer")
	// ErrWrongNode is returned if another node responds at the peer's address.
	ErrWrongNode = errors.New("another node is running at this address")
	// ErrRefused is returned if the peer ended the connection with a TLS alert, because it rejects
	// this node's certificate (removed, expired, not a voter).
	ErrRefused = errors.New("peer rejected this node's certificate")
	// ErrTooLarge is returned if the request or the response exceeds its limit.
	ErrTooLarge = errors.New("message is too large")
	// ErrClosed is returned after the client, the mux or the transport was closed.
	ErrClosed = errors.New("rpc is closed")
)

// Error codes of this package. Handlers return others.
const (
	CodeInternal         = "internal"          // the handler failed or panicked
	CodeBadRequest       = "bad_request"       // the body could not be read
	CodeTooLarge         = "too_large"         // the body exceeds the handler's limit
	CodeUnknownPath      = "unknown_path"      // no such handler: the node has an older version
	CodeDeadlineExceeded = "deadline_exceeded" // the handler exceeded the caller's deadline
	CodeCanceled         = "canceled"          // the caller disconnected
	CodeUnavailable      = "unavailable"       // temporary, for example without a leader; retry
	CodeForbidden        = "forbidden"         // the peer may not do this
	CodeWrongKey         = "wrong_key"         // the joining node has another cluster key
)

// Error is an error that a handler on another node returned.
type Error struct {
	Code    string `json:"code"`    // for programs
	Message string `json:"message"` // a sentence for people
}

// Errorf returns an Error with a formatted message.
func Errorf(code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

func (e *Error) Error() string { return e.Message }

// Is compares the codes of two Errors. The codes for timeouts, cancellation and size also match the
// corresponding errors on this node.
func (e *Error) Is(target error) bool {
	switch target {
	case context.DeadlineExceeded:
		return e.Code == CodeDeadlineExceeded
	case context.Canceled:
		return e.Code == CodeCanceled
	case ErrTooLarge:
		return e.Code == CodeTooLarge
	}
	other, ok := target.(*Error)
	return ok && other.Code == e.Code && (other.Message == "" || other.Message == e.Message)
}

// CodeOf returns the code of the [Error] in err's chain, or "".
func CodeOf(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return ""
}

// AsError returns the error that is sent to the caller for err: a clipped [Error] with a valid code.
// It is nil for nil.
func AsError(err error) *Error {
	var (
		e    *Error
		size *http.MaxBytesError
	)
	switch {
	case err == nil:
		return nil
	case errors.As(err, &e):
	case errors.As(err, &size):
		e = Errorf(CodeTooLarge, "the request is larger than %d bytes", size.Limit)
	case errors.Is(err, context.DeadlineExceeded):
		e = Errorf(CodeDeadlineExceeded, "timeout: %v", err)
	case errors.Is(err, context.Canceled):
		e = Errorf(CodeCanceled, "the request was canceled: %v", err)
	default:
		e = Errorf(CodeInternal, "%v", err)
	}
	return &Error{Code: headerSafe(e.Code), Message: clip(e.Message)}
}
