package sshconn

import "testing"

func TestCrashed(t *testing.T) {
	t.Parallel()
	const closedPort = "127.0.0.1:0" // nobody can listen there
	killed := func(s *Session) { s.control.close() }
	for _, row := range []struct {
		name    string
		end     func(*Session)
		listens string // "": where the peer does listen
		want    bool
	}{
		{"no farewell, and the port is closed", killed, closedPort, true},
		{"it still listens", killed, "", false},
		{"it has said farewell", func(s *Session) { s.Close() }, closedPort, false},
		{"the session came through a tunnel", killed, "127.0.0.2:0", false},
	} {
		t.Run(row.name, func(t *testing.T) {
			peer, _, theirs, ours := connected(t)
			if row.listens == "" {
				row.listens = peer.addr()
			}
			row.end(theirs)
			if got := ours.Crashed(t.Context(), []string{row.listens}); got != row.want {
				t.Errorf("got %v after %q, want %v", got, ours.Err(), row.want)
			}
		})
	}
}
