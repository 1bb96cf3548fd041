package session

import (
	"errors"
	"io"
	"testing"
)

// parting is a link that knows how it ended, or not.
type parting struct {
	Link
	err error
}

func (p parting) Err() error { return p.err }

// TestDisconnectCause checks that a killed peer is not reported to have shut down.
func TestDisconnectCause(t *testing.T) {
	disconnect, format := errors.New("peer ended the session: it shuts down"), errors.New("nonsense")
	for _, row := range []struct {
		link Link
		read error
		want string
	}{
		{parting{err: disconnect}, io.EOF, disconnect.Error()}, {parting{err: disconnect}, format, format.Error()},
		{parting{}, io.EOF, "the connection is lost"}, {nil, nil, "the connection is lost"},
	} {
		if got := disconnectCause(row.link, row.read); got != row.want {
			t.Errorf("%v, %v: got %q, want %q", row.link, row.read, got, row.want)
		}
	}
}
