package session

import (
	"errors"
	"io"
	"testing"
)

// An endedLink is a link that reports err as the reason why it has ended.
type endedLink struct {
	Link
	err error
}

func (p endedLink) Err() error { return p.err }

// A killed peer gives no reason, and must not be reported to have shut down.
func TestDisconnectCauseComesFromTheReadOrTheLink(t *testing.T) {
	disconnect, format := errors.New("peer ended the session: it shuts down"), errors.New("nonsense")
	for _, row := range []struct {
		link Link
		read error
		want string
	}{
		{endedLink{err: disconnect}, io.EOF, disconnect.Error()}, {endedLink{err: disconnect}, format, format.Error()},
		{endedLink{}, io.EOF, "the connection is lost"}, {nil, nil, "the connection is lost"},
	} {
		if got := disconnectCause(row.link, row.read); got != row.want {
			t.Errorf("%v, %v: got %q, want %q", row.link, row.read, got, row.want)
		}
	}
}
