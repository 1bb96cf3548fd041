package storesync

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"resonate/internal/network/members"
	"resonate/merkle"
)

// This file decides when a machine stops using the store. A removed machine still has the data key, and could read all
// later uploads. So a machine that learns of the removal of a writer writes one last head, which passes on the removal,
// fetches what is left, and uploads nothing more. It continues only if the user runs "store resume" to say that the
// removed machine was retired, not stolen.
//
// A suspended writer is still a member, whose heads would be accepted. So during a suspension the store is not read
// either.

// A stop is the reason why this machine no longer uses the store.
type stop struct{ Problem }

func (s *stop) Error() string { return s.Cause + ": " + s.Remedy }

// isRemoved reports whether another node is no longer a member.
func (s *Store) isRemoved(node merkle.NodeID) bool {
	return node != s.self && s.o.Replica.Members().Forgotten(members.ID(node))
}

// removedWriters returns the removed nodes that have written to the store, except those after whose removal the user
// has run "store resume".
func (s *Store) removedWriters() (nodes []merkle.NodeID) {
	for _, m := range s.o.Replica.Members().List() {
		node := merkle.NodeID(m.ID)
		if s.hasWritten(node) && s.isRemoved(node) && !s.isRetired(node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// suspension returns why this machine refuses to sync with a member that has written to the store, or nil if it refuses
// none.
func (s *Store) suspension() error {
	if s.o.Suspension == nil {
		return nil
	}
	for _, m := range s.o.Replica.Members().List() {
		if node := merkle.NodeID(m.ID); !m.Forgotten && s.hasWritten(node) {
			if err := s.o.Suspension(node.String()); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Store) hasWritten(node merkle.NodeID) bool {
	return s.newest[node].Number > 0 || s.local.Numbers[node.String()] > 0
}

// stopped returns why this machine no longer uses the store, as a *stop, or nil if it may use the store.
func (s *Store) stopped() error {
	set := s.o.Replica.Members()
	switch removed := s.removedWriters(); {
	case set.Forgotten(members.ID(s.self)):
		return &stop{Problem{"this node was removed from the folder, and no longer uses the store", "run resonate store remove"}}
	case set.Forgotten(members.ID(s.o.Keys.ID())):
		return &stop{Problem{"the store was removed from the folder, so it is only read", "run resonate store remove"}}
	case s.cloned:
		return &stop{Problem{
			"another machine writes to the store under this node's ID, so this one has stopped: a node's state was copied",
			"start one of the two with -fresh, then run resonate store resume on the other",
		}}
	case len(removed) > 0:
		return &stop{Problem{
			s.nameOf(removed[0]) + " was removed, but can still read the store, so nothing more is uploaded",
			"revoke its credentials, then run resonate store remove and resonate store create; " +
				"if it was only retired, run resonate store resume on each machine",
		}}
	}
	if err := s.suspension(); err != nil {
		return &stop{Problem{"the store is not used, because a refused machine can read it", err.Error()}}
	}
	return nil
}

// owesNoHead reports whether a machine that has stopped using the store need not write a last head to tell the others
// of a member's removal: it has written one with the current members, or it has no removal to pass on.
func (s *Store) owesNoHead() bool {
	set := s.o.Replica.Members()
	if self, _ := set.Member(members.ID(s.self)); s.cloned || self.Forgotten && self.ForgottenBy != self.ID {
		return true
	}
	if s.suspension() != nil && len(s.removedWriters()) == 0 { // refusing a member concerns only this machine
		return true
	}
	own := s.own()
	if store, _ := set.Member(members.ID(s.o.Keys.ID())); store.Forgotten && s.isNewcomer() {
		return store.ForgottenBy != members.ID(s.self) // it has joined only to read
	}
	return own != nil && own.head.Last && bytes.Equal(own.head.Members, set.Encode())
}

// isNewcomer reports whether this machine has never written a head.
func (s *Store) isNewcomer() bool { return s.local.Numbers[s.self.String()] == 0 }

// writeLast writes a last head, which tells the other machines that a member was removed. Only its list of members is
// new, so it reveals nothing of the folder. It keeps the time of its snapshot, which others would not accept if it were
// dated after this machine's own removal.
func (s *Store) writeLast(ctx context.Context) error {
	if s.owesNoHead() {
		return nil
	}
	h := s.emptyHead()
	if own := s.own(); own != nil {
		h = new(*own.head)
	}
	h.Last = true
	return s.putHead(ctx, h)
}

// writeLastInPause writes the last head that tells the other machines of a member's removal, if one is due while the
// node is paused. It reads no file of the folder.
func (s *Store) writeLastInPause(ctx context.Context) {
	if s.stopped() == nil || s.owesNoHead() {
		return
	}
	err := s.refresh(ctx)
	if err == nil {
		err = s.writeLast(ctx)
	}
	if err != nil { // the next round tries again
		s.o.Log.Debug("cannot pass on a removal through the store", "cause", err)
	}
}

// mayRead reports whether a machine that has stopped uploading may still fetch from the store.
func (s *Store) mayRead() bool {
	return !s.cloned && !s.o.Replica.Members().Forgotten(members.ID(s.self)) && s.suspension() == nil
}

// InProcess tells the replica that no other machine is behind the link. The replica then accepts the session even if
// the store was removed from the folder, so that its last contents can be fetched.
func (*link) InProcess() {}

// playLast fetches what the other machines had uploaded when this one stopped using the store, which the user may
// replace next.
func (s *Store) playLast(ctx context.Context, retry bool) error {
	if !s.mayRead() {
		return nil
	}
	err := s.playAll(ctx, retry)
	s.readLast = err == nil && s.unapplied() == nil && len(s.formerProblems()) == 0
	return err
}

// accept implements Resume. It records that the user trusts all removed machines, and accepts the heads that are
// missing or older than before. If another machine has written under this node's ID, this one starts to write again.
func (s *Store) accept(ctx context.Context) error {
	if s.cloned {
		s.cloned, s.started = false, false
	}
	if err := s.refresh(ctx); err != nil {
		return err
	}
	for _, node := range s.removedWriters() {
		s.local.Retired = append(s.local.Retired, node.String())
		s.makeFinal(node)
	}
	s.readLast = false
	older := s.older()
	maps.DeleteFunc(s.local.Numbers, func(id string, _ uint64) bool {
		return slices.ContainsFunc(older, func(n merkle.NodeID) bool { return n.String() == id })
	})
	s.local.Collected = time.Time{}
	return s.local.save()
}
