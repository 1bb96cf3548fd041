package checkpoint

import (
	"os"
	"strings"
	"testing"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/internal/reconcile"
	"resonate/internal/test/fixture"
	"resonate/internal/test/walfile"
	"resonate/merkle"
)

var (
	peer, third = merkle.NodeID{1}, merkle.NodeID{2}

	synced       = page("SQLite format 3\x00")
	logOfOneRow  = string(walfile.Append(nil, 2, []byte("row"), 2))
	checkpointed = synced + page("row")
	withOwnRow   = checkpointed + page("own")
)

const logStamp = 20

func page(text string) string { return text + strings.Repeat("\x00", walfile.PageSize-len(text)) }

// A rig has a database of the peer, and then the peer's log.
type rig struct {
	*fixture.Fixture
	*Tracker
	config Config
}

func newRig(t *testing.T) *rig {
	f := fixture.New(t)
	r := &rig{Fixture: f, config: Config{
		Folder: f.Folder, Catalog: f.Catalog, Loop: f.Loop, Log: f.Log, SeesOpenFiles: true,
		Members: make(map[merkle.NodeID]merkle.Vector),
	}}
	r.Tracker = New(r.config)
	return r
}

// put stores a version on the disk, and lets the tracker see it.
func (r *rig) put(path, content string, e *merkle.Entry) {
	r.Sync(path, content)
	r.Do(func() {
		r.Catalog.PutEntry(path, e)
		r.Catalog.Record(path).SetBlocks(merkle.BlocksIn([]byte(content)))
		r.Note(path)
		r.examineChanged()
	})
}

func (r *rig) putBy(path, content string, node merkle.NodeID, stamp merkle.Stamp) {
	r.put(path, content, fixture.File(content, node, stamp))
}

func (r *rig) putLog() { r.putBy("db-wal", logOfOneRow, peer, logStamp) }

func (r *rig) equal(node merkle.NodeID) { r.Do(func() { r.NoteEqual(node) }) }

// publish stops the tracker, and returns the version that the next one makes of a content.
func (r *rig) publish(content string, locked bool) (e *merkle.Entry) {
	r.Do(func() {
		r.Finish(time.Now().Add(time.Hour))
		before := r.Catalog.Tree.Get("db")
		by := reconcile.Author{Node: r.self, Stamp: 90, Token: merkle.Token{Index: 1}}
		attrs := fixture.File(content, by.Node, by.Stamp).Attributes
		attrs.MTime++
		e = New(r.config).Annotate("db", reconcile.Publish(before, &attrs, by), before, Change{Blocks: merkle.BlocksIn([]byte(content)), Locked: locked})
	})
	return e
}

func TestMark(t *testing.T) {
	usual := func(r *rig) { r.putLog(); r.equal(peer) }
	for _, row := range []struct {
		name           string
		do             func(r *rig)
		claims, yields bool // of a real change; of the checkpoint
	}{
		{"the same tree as the log's author", usual, true, true},
		{"all of its author's changes are seen", func(r *rig) {
			r.putLog()
			r.Do(func() {
				r.Catalog.AddSeen(merkle.Vector{{Node: peer, Stamp: logStamp}})
				r.ProcessChanges(time.Now())
			})
		}, true, true},
		{"a version of the database may be missing", func(r *rig) { r.putLog(); r.equal(third) }, true, true},
		{"the log is only in the tree", func(r *rig) {
			r.Do(func() {
				r.Catalog.PutEntry("db-wal", fixture.File(logOfOneRow, peer, logStamp))
				r.Note("db-wal")
			})
			r.equal(peer)
		}, false, false},
		{"the database had changed before the log came", func(r *rig) { r.Write("db", withOwnRow); usual(r) }, false, false},
		{"the database came after the log", func(r *rig) {
			usual(r)
			r.putBy("db", synced+page("other"), third, 30)
			r.equal(peer)
		}, false, false},
		{"a peer has removed the log", func(r *rig) { usual(r); r.putBy("db-wal", "", third, 30) }, false, false},
		{"a program here has removed the log", func(r *rig) { usual(r); r.putBy("db-wal", "", r.self, 30) }, true, false},
		{"the disk hides open files", func(r *rig) { r.o.SeesOpenFiles = false; usual(r) }, false, false},
		{"files are downloaded on demand", func(r *rig) { r.config.Lazy = true; usual(r) }, true, false},
		{"the database has the log's stamp", func(r *rig) { r.putBy("db", synced, peer, logStamp); usual(r) }, true, false},
		{"the log's author may lack the database", func(r *rig) { r.putBy("db", synced, third, 5); usual(r) }, true, false},
		{"the log's author has seen the database", func(r *rig) {
			r.config.Members[peer] = merkle.Vector{{Node: third, Stamp: 5}}
			r.putBy("db", synced, third, 5)
			usual(r)
		}, true, true},
		{"the log has changed before it was read", func(r *rig) { usual(r); r.Write("db-wal", strings.ToUpper(logOfOneRow)) }, true, false},
		{"it is no database", func(r *rig) { r.putBy("db", page("text"), peer, 10); usual(r) }, false, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			r := newRig(t)
			r.putBy("db", synced, peer, 10)
			row.do(r)
			own := r.publish(withOwnRow, false).Version
			if got := own.Vector.Of(peer) >= logStamp; got != row.claims || own.Content.Stamp != 0 || own.Token.Index == 0 {
				t.Errorf("a real change is %+v; want a token, its own content, and claims: %t", own, row.claims)
			}
			v := r.publish(checkpointed, false).Version
			if got := v.Content.Stamp == logStamp; got != row.yields || got != (v.Token.Index == 0) {
				t.Errorf("the checkpoint is %+v; want it to yield: %t", v, row.yields)
			}
			if v := r.publish(checkpointed, true).Version; v.Content.Stamp != 0 || v.Token.Index == 0 {
				t.Errorf("under a lock, the checkpoint is %+v; want an ordinary change", v)
			}
		})
	}
}

func TestChangeOfTheDateClaimsNothing(t *testing.T) {
	r := newRig(t)
	r.putBy("db", synced, peer, 10)
	r.putLog()
	r.equal(peer)
	if v := r.publish(synced, false).Version; v.Vector.Of(peer) != 10 || v.Token.Index != 0 {
		t.Errorf("got %+v, want no claim and no token", v)
	}
}

func TestClaimSparesVersionsThatTheAuthorHasLost(t *testing.T) {
	r := newRig(t)
	r.putBy("db", synced, peer, 10)
	uncertainty := merkle.Uncertainty{Gaps: []merkle.Gap{{Node: peer, After: 18, Last: 19}}}
	r.put("db-wal", logOfOneRow, reconcile.WithUncertainty(fixture.File(logOfOneRow, peer, logStamp), uncertainty))
	r.equal(peer)
	lost := fixture.File(synced+page("lost"), peer, 15)
	if plan := reconcile.Merge("db", lost, r.publish(withOwnRow, false)); plan.Copy != lost {
		t.Errorf("got %+v, want a copy of the lost version", plan)
	}
}

func TestClaimSparesVersionsThatHaveNotArrived(t *testing.T) {
	r := newRig(t)
	r.putBy("db", synced, peer, 10)
	r.putLog()
	late := fixture.File(synced+page("late"), peer, 15)
	for _, content := range []string{withOwnRow, checkpointed} {
		if plan := reconcile.Merge("db", late, r.publish(content, false)); plan.Copy != late {
			t.Errorf("got %+v, want a copy of the version that has not arrived", plan)
		}
	}
}

func TestVersionWithoutItsOwnLogDisplacesNoCheckpoint(t *testing.T) {
	r := newRig(t)
	r.putBy("db", synced, r.self, 10)
	r.putBy("db-wal", logOfOneRow, r.self, logStamp)
	ofReader := fixture.File(checkpointed, peer, 30)
	ofReader.Version.Content = merkle.Component{Node: r.self, Stamp: logStamp}
	if !reconcile.Missed(r.publish(synced, false), ofReader) {
		t.Error("a change of the date has seen the commits of the log")
	}
	if err := os.Remove(r.Path("db-wal")); err != nil {
		t.Fatal(err)
	}
	if reconcile.Missed(r.publish(withOwnRow, false), ofReader) {
		t.Error("a change that has removed the log has missed its commits")
	}
}

func TestDamagedStateIsDropped(t *testing.T) {
	r := newRig(t)
	r.putBy("db", synced, peer, 10)
	r.putLog()
	r.publish(checkpointed, false)
	if err := os.Truncate(fileFor("db").Path(string(r.store)), 40); err != nil {
		t.Fatal(err)
	}
	got := r.store.load()
	if left := statefile.Checkpoints.List(string(r.store)); len(got) > 0 || len(left) > 0 {
		t.Errorf("loaded %v, and left %v; want nothing", got, left)
	}
}

func TestBytesAfterTheLastPageDoNotMatter(t *testing.T) {
	padding := strings.Repeat("\x00", 1<<20)
	two := string(walfile.FirstPage(2))
	before, after := two+page("old"), two+page("row")
	for _, row := range []struct {
		name, before, after string
		yields              bool
	}{
		{"it grows by a step", before, after + padding, true},
		{"it has room", before + padding, after + padding, true},
		{"old pages stay", before + page("free"), after + page("free"), true},
		{"another program cuts it", before + padding, after, true},
		{"a real change", before, two + page("other row") + padding, false},
		{"a new page", before, string(walfile.FirstPage(3)) + page("row") + page("own") + padding, false},
		{"the header states no size", synced, withOwnRow, false},
	} {
		r := newRig(t)
		r.putBy("db", row.before, peer, 10)
		r.putLog()
		r.equal(peer)
		r.Do(func() { r.Finish(time.Now().Add(time.Hour)) })
		r.Write("db", row.after)
		if v := r.publish(row.after, false).Version; (v.Content.Stamp == logStamp) != row.yields {
			t.Errorf("%s: got %+v; want it to yield: %t", row.name, v, row.yields)
		}
	}
}
