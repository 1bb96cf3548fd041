package storesync_test

import (
	"os"
	"testing"
	"time"
)

// ignore adds patterns for this machine alone, after it has found its changes.
func (m *machine) ignore(patterns ...string) {
	m.t.Helper()
	m.publish()
	_, err := m.replica.Ignore(m.t.Context(), patterns)
	m.must(err)
}

func TestNobodyWaitsForAFileThatIsIgnoredBeforeItsUpload(t *testing.T) {
	w := newWorld(t)
	a, b := w.join("a", "edited.key=old", "gone=one"), w.join("b")
	a.write("edited.key=new", "new.key=private", "note=two")
	w.must(os.Remove(a.path("gone")))
	a.ignore("*.key")
	a.sync()
	b.sync()
	for _, m := range []*machine{b, w.join("c")} {
		m.reports("")
		m.has("edited.key=old", "note=two")
	}
	if report, err := b.Check(t.Context(), nil); err != nil || len(report.Problems) > 0 {
		t.Errorf("the check gives %+v and %v, want no problem", report, err)
	}

	a.collect()
	_, err := a.replica.Unignore(t.Context(), []string{"*.key"})
	w.must(err)
	for deadline := time.Now().Add(time.Minute); a.try() != nil && time.Now().Before(deadline); {
		t.Log("the replica has not found the files again")
	}
	b.sync()
	for _, m := range []*machine{a, b} {
		m.has("edited.key=new", "new.key=private", "note=two")
	}
}

func TestWithheldFileHoldsBackOnlyTheIgnoredFilesOfItsGroup(t *testing.T) {
	w := newWorld(t)
	before := []string{"d/db=old", "d/db-wal=log", "d/.git/objects/pack/old.pack=objects"}
	a, b := w.join("a", before...), w.join("b")
	a.write("d/db=new", "d/.git/objects/pack/new.pack=repacked", "r/.git/notes.log=private", "r/.git/description=text")
	w.must(os.Remove(a.path("d/db-wal")))
	w.must(os.Remove(a.path("d/.git/objects/pack/old.pack")))
	a.ignore("/d/", "*.log")
	a.sync()
	b.sync()
	b.has(append(before, "r/.git/description=text")...)
	b.reports("")
}

func TestLogOfAWithheldDatabaseStaysBehind(t *testing.T) {
	w := newWorld(t)
	a, b := w.join("a", "db=old", "db-wal=log"), w.join("b")
	a.write("db=new", "db-wal=later")
	a.ignore("db")
	a.sync()
	b.sync()
	b.has("db=old", "db-wal=log")
	b.reports("")
}
