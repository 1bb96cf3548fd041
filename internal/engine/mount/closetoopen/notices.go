package closetoopen

import (
	"iter"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file stores the peers' notices. A notice is a peer's early word that a path is changing, sent before the peer
// can announce the version. It holds until the peer withdraws it, or the session ends. closetoopen.go turns notices
// into expected versions.

// notices are the notices from one peer's session. A node without a mount keeps them too, to relay them.
type notices struct {
	open map[string]notice
	// group collects a list of notices that spans several messages, until its last message has come.
	group []syncproto.Notice

	// withdrawn has the ended notices of large files that their peer is probably about to announce (unannounced.go).
	withdrawn map[string]notice
}

type notice struct {
	syncproto.Notice
	until time.Time // zero: until the peer ends it
}

func (t *Table) noticesOf(p *session.Peer) *notices {
	if t.notices[p] == nil {
		t.notices[p] = &notices{open: make(map[string]notice), withdrawn: make(map[string]notice)}
	}
	return t.notices[p]
}

// Handle takes in a peer's notices. An error is a violation of the protocol.
func (t *Table) Handle(p *session.Peer, m *syncproto.Notices) error {
	if len(m.List) == 0 {
		return nil
	}
	of := t.noticesOf(p)
	for _, n := range m.List {
		if err := folder.Allowed(n.Path); err != nil {
			return err
		}
		if len(of.group) < 2*syncproto.MaxOpenNotices { // a path may be listed as queued, and again as changed since
			of.group = append(of.group, n)
		}
	}
	if m.More {
		return nil
	}
	for _, n := range of.group {
		t.put(of, notice{Notice: n})
	}
	of.group = nil
	t.Update()
	return nil
}

func (t *Table) put(of *notices, n notice) {
	if n.Kind == 0 {
		t.noteWithdrawn(of, of.open[n.Path])
	}
	if delete(of.open, n.Path); n.Kind != 0 && len(of.open) < syncproto.MaxOpenNotices {
		of.open[n.Path] = n
	}
	t.Touch(n.Path)
}

// AskedToExpand records that a peer's move to the path to cannot be applied as a whole, so that this node has asked for
// its single versions. Those come a round trip later, behind later changes. Meanwhile the path is expected as a
// directory, which makes a lookup wait.
func (t *Table) AskedToExpand(p *session.Peer, to string, change merkle.Component) {
	if t.changed == nil {
		return
	}
	of, now := t.noticesOf(p), time.Now()
	if _, has := of.open[to]; !has {
		t.put(of, notice{syncproto.Notice{Path: to, Kind: merkle.Dir, Change: change, Relayed: true}, now.Add(stallTime)})
		t.Update()
	}
}

// ExpireNotices ends the notices whose time is up: the withdrawn ones, and those that this node has made itself for the
// target of a peer's move.
func (t *Table) ExpireNotices(now time.Time) {
	for _, of := range t.notices {
		of.forgetWithdrawn(now)
		for path, n := range of.open {
			if !n.until.IsZero() && now.After(n.until) {
				t.put(of, notice{Path: path})
			}
		}
	}
}

// Closed drops the notices of a session that has ended.
func (t *Table) Closed(p *session.Peer) {
	if of := t.notices[p]; of != nil {
		for path := range of.open {
			t.GivenUp(path)
		}
		delete(t.notices, p)
	}
}

// Notices returns how many notices are in force, or were just withdrawn.
func (t *Table) Notices() (n int) {
	for _, of := range t.notices {
		n += len(of.open) + len(of.withdrawn)
	}
	return n
}

// noticeOf returns a notice of path that is newer than both synced and incoming, and whether its peer is present. It
// prefers present peers, and then higher stamps.
func (t *Table) noticeOf(path string, synced, incoming *merkle.Entry, now time.Time) (v *Version, present bool) {
	for p, of := range t.notices {
		n, ok := of.open[path]
		if !ok || n.In(synced) || n.In(incoming) {
			continue
		}
		here := !p.Silence.Absent(now)
		if v == nil || here && !present || here == present && n.Change.Stamp > v.Change.Stamp {
			v, present = &n.Notice, here
		}
	}
	return v, present
}

// ToRelay yields the notices that a peer may hear of only through this node. None is relayed twice, or it could go
// round for ever.
func (t *Table) ToRelay(to *session.Peer) iter.Seq[syncproto.Notice] {
	return func(yield func(syncproto.Notice) bool) {
		now := time.Now()
		for p, of := range t.notices {
			if p == to || p.Silence.Absent(now) {
				continue
			}
			for path, n := range of.open {
				if n.Relayed || n.In(t.Tree.Get(path)) {
					continue
				}
				if n.Relayed = true; !yield(n.Notice) {
					return
				}
			}
		}
	}
}
