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

// DisconnectError is the reason a peer gave for ending a session.
type DisconnectError struct {
	Reason  string
	refused bool
}

func (e *DisconnectError) Error() string { return "peer closed the session: " + e.Reason }

// Is matches ErrRefused if the peer ended the session because of an error.
func (e *DisconnectError) Is(target error) bool { return target == ErrRefused && e.refused }

// serveError marks an error as returned by the local serve function.
type serveError struct{ error }

func (e serveError) Unwrap() error { return e.error }

// disconnectMsg is the payload of byeRequest.
type disconnectMsg struct {
	Refused bool // the sender cannot work with this peer, rather than just leaving
	Reason  string
}

const maxReasonSize = 1000

// disconnectMsgFor returns the disconnect message for cause, or false if the peer is already gone.
func disconnectMsgFor(cause error) ([]byte, bool) {
	var theirs *DisconnectError
	var ours serveError
	switch {
	case errors.As(cause, &theirs), errors.Is(cause, errLinkLost), errors.Is(cause, errGone):
		return nil, false
	case errors.As(cause, &ours):
		return ssh.Marshal(&disconnectMsg{Refused: true, Reason: printable(ours.Error(), maxReasonSize)}), true
	case errors.Is(cause, context.Canceled):
		return ssh.Marshal(&disconnectMsg{Reason: "it is shutting down"}), true
	}
	return ssh.Marshal(&disconnectMsg{Reason: printable(cause.Error(), maxReasonSize)}), true
}

func parseDisconnect(payload []byte) *DisconnectError {
	var f disconnectMsg
	if err := ssh.Unmarshal(payload, &f); err != nil {
		return &DisconnectError{Reason: "(unreadable reason)"}
	}
	return &DisconnectError{Reason: printable(f.Reason, maxReasonSize), refused: f.Refused}
}
