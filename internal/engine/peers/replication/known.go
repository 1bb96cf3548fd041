package replication

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/peers/session"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file works out from the state of the sessions, without a query, which peers know a version: their trees have it.
// A call may also send a peer the announcements that were held back, so that a waiting caller gets its answer soon.

// Has reports whether a peer's tree has all versions that are synced at and below a path. For the whole folder, "", it
// is enough that the peer has acknowledged all announcements at some time after since.
func (t *Tracker) Has(p *session.Peer, path string, since time.Time) bool {
	switch {
	case p.Root == t.tree.Root().State:
		return true
	case !p.WasEqual && (path == "" || !p.AskedAll || t.host.Joining()):
		return false // what it lacks is not known yet
	case path == "":
		return p.DrainedAt.After(since)
	}
	return !t.sessions.HasUnsentAt(p, folder.Below(path))
}

// HasChanges reports, for "resonate wait", whether a peer's tree has the synced versions at and below a path. Unlike
// Has, it makes an exception for a database that was only read, whose checkpoint waits on either side because a program
// has the database open. The trees differ until it closes, but both sides have the same transactions.
func (t *Tracker) HasChanges(p *session.Peer, path string, since time.Time) bool {
	if t.Has(p, path, since) {
		return true
	}
	var read []string
	if short := t.shortfalls.received[p]; short.Blocked == "" { // so the peer knows that it lacks nothing of them
		for _, file := range short.InUse {
			database := appfiles.Named(file).Root
			e, log := t.tree.Get(database), appfiles.Log(database)
			if e.Live() && (e.Version.Origin().Node == p.ID || !t.sessions.HasUnsentAt(p, folder.Below(database))) &&
				reconcile.HasOnlyCommitsOf(p.ID, t.tree.Get(log)) {
				read = append(read, database, log)
			}
		}
	}
	if len(read) == 0 && !slices.ContainsFunc(t.host.InUse(), t.host.WasOnlyRead) {
		return false
	}
	below, hasAsked := folder.Below(path), p.WasEqual || p.AskedAll && !t.host.Joining()
	return hasAsked && !t.sessions.HasUnsentAt(p, func(at string) bool { return below(at) && !slices.Contains(read, at) })
}

// hasFile reports whether a peer's tree has the synced version of a path that a program waits for. Unlike Has, it does
// not wait for the end of a first sync.
func (t *Tracker) hasFile(p *session.Peer, path string) bool {
	if !p.WasEqual && p.Root != t.tree.Root().State {
		return t.sessions.Confirms(p, path)
	}
	return t.Has(p, path, time.Time{})
}

// Present returns the connected peers that accept changes, except those that have long owed an answer and sent nothing.
func (t *Tracker) Present(now time.Time) (list []*session.Peer) {
	for _, p := range t.peers {
		if !p.SendOnly && !p.Silence.Absent(now) {
			list = append(list, p)
		}
	}
	return list
}

// Among reports whether some of the peers have the synced version of a path, and whether all have.
func (t *Tracker) Among(peers []*session.Peer, path string) (some, all bool) {
	all = true
	for _, p := range peers {
		has := t.hasFile(p, path)
		if some, all = some || has, all && has; !has {
			t.sessions.FlushHeld(p)
		}
	}
	return some, all
}

// Recipients are the sessions in which a version was announced. Their acknowledgement proves that they have it, even if
// the trees were never equal.
type Recipients map[*session.Peer]bool

// Recipients returns the sessions in which a change is announced that is published now.
func (t *Tracker) Recipients() Recipients {
	to := make(Recipients)
	for _, p := range t.peers {
		to[p] = !p.SendOnly
	}
	return to
}

// AnnounceToVoters announces the synced version of a path to the voters again.
func (t *Tracker) AnnounceToVoters(path string) Recipients {
	to := make(Recipients)
	voters, _ := t.Locks.Voters()
	for _, v := range voters {
		if p := t.peers[merkle.NodeID(v)]; p != nil {
			p.Announce(path, true)
			to[p] = !p.SendOnly
		}
	}
	return to
}

// NeedMajority fails unless this node and the nodes in heard are a majority of the voters. Any goroutine may call it.
func (t *Tracker) NeedMajority(heard []merkle.NodeID) error {
	voters, all := t.Locks.Voters()
	n := 0
	for _, v := range voters {
		if id := merkle.NodeID(v); id == t.self || slices.Contains(heard, id) {
			n++
		}
	}
	if !isMajority(n, all) {
		return fmt.Errorf("only %d of %d voters reported their state of the folder: %w", n, all, control.ErrNoMajority)
	}
	return nil
}

// isMajority reports whether n is more than half of all. If all is 0, the total is unknown.
func isMajority(n, all int) bool { return all > 0 && 2*n > all }

// Lacking returns an error that names the connected peers whose trees do not have the synced versions at and below path
// yet, as HasChanges judges it, or nil if there are none. It skips send-only peers, which take no changes.
func (t *Tracker) Lacking(path string, since time.Time) error {
	var lack []string
	for _, id := range merkle.SortedNodes(t.peers) {
		if p := t.peers[id]; !p.SendOnly && !t.HasChanges(p, path, since) {
			lack = append(lack, fmt.Sprintf("%s (%s)", p.Label(), id.Short()))
		}
	}
	switch len(lack) {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("peer %s is not up to date yet", lack[0])
	}
	return fmt.Errorf("peers %s are not up to date yet", strings.Join(lack, ", "))
}

// LackingCopies returns nil if a majority of all members stores what is synced at and below a path, and otherwise names
// the others. lacks returns why a node that knows those versions is no copy, or "". It gets nil for this node.
func (t *Tracker) LackingCopies(path string, since time.Time, lacks func(*session.Peer) string) error {
	var others []string
	have := 0
	count := func(name, why string) {
		if why == "" {
			have++
		} else {
			others = append(others, name+": "+why)
		}
	}
	count("this node", lacks(nil))
	for _, id := range merkle.SortedNodes(t.peers) {
		p := t.peers[id]
		switch name := fmt.Sprintf("%s (%s)", p.Label(), id.Short()); {
		case p.SendOnly || t.sessions.IsWitness(id):
		case t.HasChanges(p, path, since):
			count(name, lacks(p))
		default:
			count(name, "not up to date yet")
		}
	}
	for _, id := range merkle.SortedNodes(t.sessions.SeenByMembers()) {
		if t.peers[id] == nil && id != t.self && !t.sessions.IsWitness(id) && !t.sessions.IsStore(id) {
			count(fmt.Sprintf("%s (%s)", t.sessions.MemberName(id), id.Short()), t.sessions.Outdated.WhyAbsent(id))
		}
	}
	if all := have + len(others); !isMajority(have, all) {
		return fmt.Errorf("%d of %d nodes are up to date; still waiting for: %s", have, all, strings.Join(others, "; "))
	}
	return nil
}
