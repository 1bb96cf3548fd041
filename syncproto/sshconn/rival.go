package sshconn

import (
	"strings"
	"time"
)

// A rival is another process with the key of a session's peer, which was refused for that.
type rival struct {
	addr        string
	first, last time.Time // its attempts
}

// persists reports whether the rival may try again. Its pauses double, up to half a minute.
func (r *rival) persists() bool {
	return r != nil && time.Since(r.last) < min(5*time.Second+3*r.last.Sub(r.first), 75*time.Second)
}

func (s *Session) noteRival(addr string) {
	r := &rival{addr, time.Now(), time.Now()}
	if before := s.rival.Load(); before != nil {
		r.first = before.first
	}
	s.rival.Store(r)
}

// Rival returns the address of another machine that has the peer's key and is locked out by this session, or "".
func (s *Session) Rival() string {
	if r := s.rival.Load(); r.persists() {
		return r.addr
	}
	return ""
}

// IsCopy reports whether a peer has refused this node because another running instance has its key. All releases send
// that as text.
func IsCopy(err error) bool { return err != nil && strings.Contains(err.Error(), errCopied.Error()) }
