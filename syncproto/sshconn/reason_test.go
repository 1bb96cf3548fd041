package sshconn

import (
	"errors"
	"fmt"
	"testing"
)

// A peer that refuses a session may give its reason in a disconnect message, or to the function that serves the
// session, which returns it. Either replaces an earlier reason; a refusal in the handshake does so only for a removal.
func TestNewestReasonIsShown(t *testing.T) {
	earlier := &DisconnectError{Reason: "paused", refused: true}
	for _, row := range []struct {
		name     string
		later    error
		replaces bool
	}{
		{"farewell", &DisconnectError{Reason: "paused until noon", refused: true}, true},
		{"returned by serve", serveError{errors.New("paused until noon")}, true},
		{"handshake", ErrRefused, false},
		{"removal", fmt.Errorf("%w: this %w", ErrRefused, ErrForgotten), true},
	} {
		m, d := new(Mesh), new(dialler)
		for _, p := range []PeerState{{State: Refused, Err: earlier}, {State: Connecting}, {State: Refused, Err: row.later}} {
			m.setState(d, p)
		}
		if got := d.state.Err; (got == row.later) != row.replaces {
			t.Errorf("%s: the reason is %q; want it replaced: %v", row.name, got, row.replaces)
		}
	}
}
