package control

import (
	"context"
	"errors"
	"net/http"
)

// failure is the body of every error response.
type failure struct {
	Code    string `json:"code"`
	Message string `json:"message"`

	// Set for a HeldError.
	Resource *Resource `json:"resource,omitempty"`
	Holders  []Lock    `json:"holders,omitempty"`
	Waiting  int       `json:"waiting,omitempty"`

	Restore *RestoreError `json:"restore,omitempty"`
}

const codeHeld = "held"

// codes maps each error that keeps its identity across the socket to its name and HTTP status.
var codes = []struct {
	err    error
	code   string
	status int
}{
	{ErrNotFound, "not_found", http.StatusNotFound},
	{ErrTimeout, "timeout", http.StatusGatewayTimeout},
	{context.DeadlineExceeded, "timeout", http.StatusGatewayTimeout},
	{ErrPaused, "paused", http.StatusConflict},
	{ErrContentLost, "content_lost", http.StatusConflict},
	{errBusy, "busy", http.StatusServiceUnavailable},
	{ErrBadArgument, "bad_argument", http.StatusBadRequest},
	{ErrHeldElsewhere, codeHeld, http.StatusConflict},
	{ErrNotHeld, "not_held", http.StatusConflict},
	{ErrNoMajority, "no_majority", http.StatusServiceUnavailable},
	{ErrQueueFull, "queue_full", http.StatusTooManyRequests},
	{ErrNoLocks, "no_locks", http.StatusServiceUnavailable},
}

// encodeError converts a daemon's error to its wire form.
func encodeError(err error) (failure, int) {
	f, status := failure{Code: "failed", Message: ErrorText(err)}, http.StatusInternalServerError
	for _, c := range codes {
		if errors.Is(err, c.err) {
			f.Code, status = c.code, c.status
			break
		}
	}
	if held := (*HeldError)(nil); errors.As(err, &held) {
		f.Resource, f.Holders, f.Waiting = &held.Resource, held.Holders, held.Waiting
	}
	errors.As(err, &f.Restore)
	return f, status
}

// remoteError is a daemon's error on the client's side, with its text and its identity.
type remoteError struct {
	message string
	kind    error // one of the package's sentinels, a *HeldError, or nil
}

func (e *remoteError) Error() string { return e.message }
func (e *remoteError) Unwrap() error { return e.kind }

// decodeError is the reverse of encodeError.
func decodeError(f failure) error {
	if f.Code == codeHeld && f.Resource != nil {
		return &remoteError{f.Message, &HeldError{*f.Resource, f.Holders, f.Waiting}}
	}
	if f.Restore != nil && len(f.Restore.Missing) > 0 {
		return f.Restore
	}
	for _, c := range codes {
		if f.Code == c.code {
			return &remoteError{f.Message, c.err}
		}
	}
	return &remoteError{f.Message, nil}
}
