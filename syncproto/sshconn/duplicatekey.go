package sshconn

import (
	"strings"
	"time"
)

// A duplicateKey is another process with the key of a session's peer, which was refused for that.
type duplicateKey struct {
	addr        string
	first, last time.Time // its attempts
}

// persists reports whether the other process may try again. Its pauses double, up to half a minute.
func (r *duplicateKey) persists() bool {
	return r != nil && time.Since(r.last) < min(5*time.Second+3*r.last.Sub(r.first), 75*time.Second)
}

func (s *Session) noteDuplicate(addr string) {
	r := &duplicateKey{addr, time.Now(), time.Now()}
	if before := s.duplicate.Load(); before != nil {
		r.first = before.first
	}
	s.duplicate.Store(r)
}

// DuplicateAddress returns the address of another machine that has the peer's key and is locked out by this session, or
// "".
func (s *Session) DuplicateAddress() string {
	if r := s.duplicate.Load(); r.persists() {
		return r.addr
	}
	return ""
}

// IsCopy reports whether a peer has refused this node because another running instance has its key. All releases send
// that as text.
func IsCopy(err error) bool { return err != nil && strings.Contains(err.Error(), errCopied.Error()) }
