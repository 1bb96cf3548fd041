package control

import "context"

// Logins is a node's API for the peers that it reaches, or that reach it, by a login.
type Logins interface {
	// DialNow dials all peers that are not connected, without waiting for their back-off. It does not wait.
	DialNow()
	// Meet prepares the node for one that has logged in. Call it before that is admitted.
	Meet(ctx context.Context, l Login) error
}

// A Login is what a node says of itself when it logs in.
type Login struct {
	Key         string   // as a line of authorized_keys(5)
	Established bool     // it has shared its folder, so a newcomer's files take no name from it
	Disposable  bool     // the node that it meets may be thrown away
	Patterns    []string // with Disposable: its own ignore patterns
}

func (l *Login) fields(f *form) {
	f.field("key", &l.Key)
	f.field("established", &l.Established)
	f.field("disposable", &l.Disposable)
	f.field("pattern", &l.Patterns)
}

func (s *server) dialNow(context.Context) error {
	s.DialNow()
	return nil
}
