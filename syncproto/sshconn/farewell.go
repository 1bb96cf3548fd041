package sshconn

import (
	"context"
	"errors"

	"golang.org/x/crypto/ssh"
)

var (
	// errGone is wrapped by errors for a peer that did not answer in time.
	errGone = errors.New("peer does not answer")

	errClosed   = errors.New("session was closed")
	errReplaced = errors.New("replaced by a newer connection of the same peer")
	errFinished = errors.New("session is finished")
)

// FarewellError is the reason a peer gave for ending a session.
type FarewellError struct {
	Reason  string
	refused bool
}

func (e *FarewellError) Error() string { return "peer closed the session: " + e.Reason }

// Is matches ErrRefused if the peer ended the session because of an error.
func (e *FarewellError) Is(target error) bool { return target == ErrRefused && e.refused }

// serveError marks an error as returned by the local serve function.
type serveError struct{ error }

func (e serveError) Unwrap() error { return e.error }

// farewell is the payload of byeRequest.
type farewell struct {
	Refused bool // the sender cannot work with this peer, rather than just leaving
	Reason  string
}

const maxReasonSize = 1000

// farewellFor returns the farewell payload for cause, or false if the peer is already gone.
func farewellFor(cause error) ([]byte, bool) {
	var theirs *FarewellError
	var ours serveError
	switch {
	case errors.As(cause, &theirs), errors.Is(cause, errLinkLost), errors.Is(cause, errGone):
		return nil, false
	case errors.As(cause, &ours):
		return ssh.Marshal(&farewell{Refused: true, Reason: printable(ours.Error(), maxReasonSize)}), true
	case errors.Is(cause, context.Canceled):
		return ssh.Marshal(&farewell{Reason: "it is shutting down"}), true
	}
	return ssh.Marshal(&farewell{Reason: printable(cause.Error(), maxReasonSize)}), true
}

func parseFarewell(payload []byte) *FarewellError {
	var f farewell
	if err := ssh.Unmarshal(payload, &f); err != nil {
		return &FarewellError{Reason: "(unreadable reason)"}
	}
	return &FarewellError{Reason: printable(f.Reason, maxReasonSize), refused: f.Refused}
}
