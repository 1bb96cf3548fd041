package auditlog

import (
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder/audit"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

type fakeHost struct{ Host }

func TestForgedVersionIsDisowned(t *testing.T) {
	f, peer := fixture.New(t), merkle.NodeID{7}
	j, e := New(f.Folder, f.Catalog, f.Loop, f.Problems, fakeHost{}, f.Log), f.Sync("f", "never published by this node")
	defer j.Close()
	f.Do(func() {
		j.Open("test")
		j.Synced("f", nil, e, e, peer, merkle.Component{})
	})
	if place, err := j.Place(t.Context()); err != nil || place.Unwritten > 0 {
		t.Fatalf("Place = %+v, %v, want all written", place, err)
	}
	var last control.Audited
	if _, err := Read(f.Folder.State, "f", time.Time{}, func(a control.Audited) error { last = a; return nil }); err != nil {
		t.Fatal(err)
	}
	if last.Claim != audit.NotMadeHere.String() || last.Peer == nil || last.Peer.ID != peer.String() {
		t.Errorf("the last record is %+v, want a disowned version from %v", last, peer)
	}
}
