package report

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/reconcile"
	"resonate/internal/test/fakepeer"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

func TestAbsentMemberIsNamed(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	for _, row := range []struct {
		name      string
		state     string
		unseen    int
		age, away time.Duration // of the tombstones, and since it was connected; 0: unknown
		count     int
		named     bool
	}{
		{"many deletions", "away", 1000, time.Hour, time.Hour, 1000, true},
		{"after a restart", "connecting", 1000, time.Hour, 0, 1000, true},
		{"a few for a long time", "away", 2, 8 * day, 8 * day, 2, true},
		{"a few overnight", "away", 999, day, day, 999, false},
		{"a short break", "away", 1000, time.Hour, time.Minute, 1000, false},
		{"reached through others", "away", 1000, time.Second, 8 * day, 1000, false},
		{"no deletions", "away", 0, 8 * day, 8 * day, 0, false},
		{"connected", "connected", 1000, time.Hour, time.Hour, 0, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			f := fixture.New(t)
			r := New(f.Folder, f.History, f.Catalog, fakepeer.Sessions(t, f))
			member, author, first := merkle.NodeID{1}, merkle.NodeID{2}, merkle.Stamp(now.Add(-row.age).UnixMicro())
			r.sessions.SeenByMembers()[member] = merkle.Vector{{Node: author, Stamp: first}}
			for i := range merkle.Stamp(row.unseen + 1) { // it has seen the first
				v := merkle.Version{Vector: merkle.Vector{{Node: author, Stamp: first + i}}, Author: author, Stamp: first + i}
				f.Catalog.Tree.Put(fmt.Sprintf("d/%d", i), &merkle.Entry{Kind: merkle.Tombstone, Version: v})
			}
			s := control.Status{Peers: []control.Peer{{ID: member.String(), State: row.state}}}
			if row.away > 0 {
				s.Peers[0].Since = now.Add(-row.away)
			}
			r.Complete(&s, Work{})
			p := s.Peers[0]
			if named := strings.HasSuffix(p.Remedy, "resonate peers forget "+member.Short()); p.Tombstones != row.count || named != row.named {
				t.Errorf("got %d tombstones and the remedy %q, want %d, and a remedy: %v", p.Tombstones, p.Remedy, row.count, row.named)
			}
		})
	}
}

func TestRenamesCountForAnAbsentMember(t *testing.T) {
	f := fixture.New(t)
	r := New(f.Folder, f.History, f.Catalog, fakepeer.Sessions(t, f))
	left := time.Now().Add(-90 * 24 * time.Hour)
	member, by := merkle.NodeID{1}, reconcile.Author{Node: merkle.NodeID{2}, Stamp: merkle.Stamp(left.UnixMicro())}
	r.sessions.SeenByMembers()[member] = nil
	note := reconcile.PlainNote(reconcile.InParts, "a", "b", by)
	f.Catalog.Tree.Put(note.Path, note.Entry)
	f.Catalog.Tree.Put("a", reconcile.Publish(&merkle.Entry{}, nil, by))
	s := control.Status{Peers: []control.Peer{{ID: member.String(), State: "away", Since: left}}}
	r.Complete(&s, Work{})
	if p := s.Peers[0]; p.Tombstones != 1 || p.Renames != 1 || p.KeptBytes != tombstoneBytes+noteBytes || p.Remedy == "" {
		t.Errorf("got %+v, want one tombstone, one rename, their bytes and a remedy", p)
	}
}
