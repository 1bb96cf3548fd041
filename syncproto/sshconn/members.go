package sshconn

import (
	"context"

	"golang.org/x/crypto/ssh"
)

// A trusted node that logs in as membersUser gets one channel of the kind MembersStream, which Config.Members serves.
// That is no session either, so it works beside one, and for a folder that is paused or stopped.
const (
	membersUser  = "members"
	maxExchanges = 8 // at a time
)

// serveMembers serves a connection of membersUser, until it ends.
func (e *Endpoint) serveMembers(ctx context.Context, l *link) {
	defer e.exchanges.Add(-1)
	allowed := e.exchanges.Add(1) <= maxExchanges
	ctx, cancel := context.WithTimeout(ctx, e.timing.command)
	defer cancel()
	wanted := func(kind string) bool { return allowed && Kind(kind) == MembersStream }
	e.serveOne(ctx, l, wanted, "too many nodes send their members at once", func(ctx context.Context, s *stream) {
		e.members(ctx, l.key, s)
		s.Close()
	})
}

// DialMembers is DialList for the stream on which the node exchanges its members.
func DialMembers(ctx context.Context, addr Address, id *Identity, permit func(ssh.PublicKey) error) (Stream, error) {
	return dialOne(ctx, addr, id, permit, membersUser, string(MembersStream))
}
