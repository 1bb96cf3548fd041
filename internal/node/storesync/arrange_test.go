package storesync

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"resonate/internal/engine/replica"
	"resonate/internal/reconcile"
	"resonate/internal/store/format"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/syncproto"
)

// A dice draws entries, and the changes of trees.
type dice struct {
	*rand.Rand
	stamp merkle.Stamp
}

var (
	drawnDirs  = []string{"d", "e", "r", "r/.git", "r/.git/refs", "r/.git/objects", "r/.git/objects/pack", "db-shm"}
	drawnFiles = []string{
		"a", "a.key", "a.key-wal", "d/a", "d/b", "d/.resonateignore", "db", "db-wal", "db-journal", "r/.git/HEAD", "r/.git/refs/main",
		"r/.git/objects/pack/1.pack", "r/.git/objects/pack/2.pack", "r/.git/modules/m/HEAD", "r/.git/modules/m/objects/pack/3.pack",
	}
)

const drawnContents = 40

func blockOf(n int) merkle.BlockList { return merkle.BlocksIn([]byte{byte(n)}) }

func (d *dice) author(node merkle.NodeID) reconcile.Author {
	d.stamp++
	return reconcile.Author{Node: node, Stamp: d.stamp}
}

// vector returns what a machine may have seen.
func (d *dice) vector() (v merkle.Vector) {
	for _, node := range []merkle.NodeID{theWriter, theOther} {
		v = v.With(node, 1+merkle.Stamp(d.IntN(2*int(d.stamp))))
	}
	return v
}

// change returns a change that a node makes in a tree.
func (d *dice) change(tree *merkle.Tree, node merkle.NodeID) format.PathEntry {
	path, by := drawnFiles[d.IntN(len(drawnFiles))], d.author(node)
	file := &merkle.Attributes{Kind: merkle.File, Size: 1, MTime: int64(by.Stamp), Content: blockOf(d.IntN(drawnContents)).Root()}
	switch n := d.IntN(20); {
	case n == 0:
		return format.PathEntry{Path: path}
	case n < 6 && tree.Get(path).Live():
		file = nil
	}
	return format.PathEntry{Path: path, Entry: reconcile.Publish(tree.Get(path), file, by)}
}

func set(tree *merkle.Tree, e format.PathEntry) {
	if tree.Remove(e.Path); e.Entry != nil {
		tree.Put(e.Path, e.Entry)
	}
}

// move renames something in a tree, and returns the changes.
func (d *dice) move(tree *merkle.Tree, node merkle.NodeID) (changes []format.PathEntry) {
	names := [][2]string{{"d", "f"}, {"a", "e/a"}, {"db-wal", "e/log"}, {"d/b", "db-journal"}}[d.IntN(4)]
	n := reconcile.NewNote(tree, names[0], names[1], d.author(node), d.vector(), nil)
	put := func(path string, e *merkle.Entry) {
		tree.Put(path, e)
		changes = append(changes, format.PathEntry{Path: path, Entry: e})
	}
	reconcile.FollowAll([]*reconcile.MoveNote{n}, reconcile.Follower{Self: node, Tree: tree, Notes: reconcile.NotesOf(tree)}, put)
	put(n.Path, n.Entry)
	return changes
}

// drift changes the mirror, and gives the views new heads. The machines pass on some of their changes.
func (d *dice) drift(s *Store, theirs *merkle.Tree) {
	for range d.IntN(8) {
		from, to, node := theirs, &s.mirror, theWriter
		if d.IntN(2) == 0 {
			from, to, node = to, from, theOther
		}
		var changes []format.PathEntry
		if d.IntN(12) == 0 {
			changes = d.move(from, node)
		} else {
			changes = append(changes, d.change(from, node))
		}
		passed := d.IntN(2) == 0
		for _, e := range changes {
			if set(from, e); passed {
				set(to, e)
			}
		}
	}
	for v, tree := range map[*view]*merkle.Tree{s.views[theWriter]: theirs, s.own(): &s.mirror} {
		for _, path := range slices.Collect(v.tree.Differences(tree)) {
			v.setEntry(path, tree.Get(path))
		}
	}
	for range d.IntN(3) { // that are not uploaded yet
		set(&s.mirror, d.change(&s.mirror, theOther))
	}
}

// describe draws the rest of a head.
func (d *dice) describe(v *view, node merkle.NodeID) {
	v.head = &format.Head{Name: format.HeadName(node, 1), Known: []syncproto.Known{{Node: node, Seen: d.vector()}}}
	v.withheld, v.standIns.entries = make(map[string]bool), make(map[string]*merkle.Entry)
	for range d.IntN(6) {
		e := d.change(new(merkle.Tree), node)
		if d.IntN(4) == 0 {
			e.Entry = reconcile.Publish(e.Entry, nil, reconcile.Author{Node: node, Stamp: 1})
		}
		v.standIns.entries[e.Path] = e.Entry
		v.withheld[drawnFiles[d.IntN(len(drawnFiles))]] = true
	}
}

// replicaWithDatabase returns a replica that ignores *.key, and has the database db.
func replicaWithDatabase(t *testing.T) *replica.Replica {
	dir := t.TempDir()
	for name, content := range map[string]string{".resonateignore": "*.key\n", "db": "SQLite format 3\x00"} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	r, err := replica.Open(replica.Options{Dir: dir, StateHome: t.TempDir(), Log: slog.New(slog.DiscardHandler)})
	must(t, err)
	ended := make(chan error)
	go func() { ended <- r.Run(t.Context()) }()
	t.Cleanup(func() { <-ended })
	if err := r.AwaitFound(t.Context()); err != nil || !r.Ignores("a.key") || !r.IsDatabase("db") {
		t.Fatalf("the replica lacks its rule or its database: %v", err)
	}
	return r
}

func TestPlayShowsWhatAWalkOfTheWholeTreeWould(t *testing.T) {
	r, d := replicaWithDatabase(t), &dice{Rand: rand.New(rand.NewPCG(level.Seed(t), 0))}
	for run := range 500 {
		s := &Store{o: Options{Replica: r}, self: theOther, heads: newHeads()}
		s.views[theWriter], s.views[theOther] = newView(nil), newView(nil)
		var theirs merkle.Tree
		for _, path := range slices.Concat(drawnDirs, drawnFiles) {
			e := format.PathEntry{Path: path, Entry: reconcile.Publish(nil, &merkle.Attributes{Kind: merkle.Dir}, d.author(theWriter))}
			if !slices.Contains(drawnDirs, path) {
				e = d.change(&theirs, theWriter)
			}
			set(&theirs, e)
			set(&s.mirror, e)
		}
		stored := new(pack)
		for n := range drawnContents - d.IntN(3)*drawnContents/3 {
			stored.blocks = append(stored.blocks, blockOf(n)...)
		}
		s.index.update([]*pack{stored}, nil)
		var horizon merkle.Vector
		for head := range 12 {
			if d.drift(s, &theirs); d.IntN(4) == 0 {
				horizon = d.vector()
			}
			node := []merkle.NodeID{theWriter, theWriter, theOther}[d.IntN(3)]
			v, mine := s.views[node], d.vector()
			d.describe(v, node)
			before := v.tree.Root()
			show := func(arrange func(*replay) (mayNeedDeleted bool)) string {
				p := &replay{s: s, head: v.head, tree: &v.tree, hidden: make(map[string]*merkle.Entry), feeds: true, knowledge: &knowledge{horizon: horizon}}
				defer p.restore()
				return describePlay(p, arrange(p))
			}
			got := show(func(p *replay) bool { return p.mayNeedDeleted(p.arrange(v), mine) })
			want := show(func(p *replay) bool { return arrangeByWalks(p, v, mine) })
			if got != want || v.tree.Root() != before {
				safety.Fatalf(t, "run %d, head %d: the play has\n%s\nwant\n%s\nand the view as it was", run, head, got, want)
			}
		}
		d.stamp = 0
	}
}

func describePlay(p *replay, mayNeedDeleted bool) string {
	var notes []string
	for _, n := range p.notes {
		notes = append(notes, n.Path)
	}
	return fmt.Sprintf("root %v, hidden %q, missing %d, partial %t, feeds %t, rules %q, notes %q, may need deleted data %t",
		p.tree.Root().State, slices.Sorted(maps.Keys(p.hidden)), p.missing, p.isPartial(), p.feeds,
		slices.Sorted(maps.Keys(p.rules)), notes, mayNeedDeleted)
}

// hideByWalk hides all entries that match, and returns their paths.
func hideByWalk(p *replay, match func(string, *merkle.Entry) bool) []string {
	paths := p.matching(slices.Collect(p.tree.Paths()), match)
	p.hide(paths)
	return paths
}

// arrangeByWalks is the model of arrange and mayNeedDeleted. It applies each rule to each entry.
func arrangeByWalks(p *replay, v *view, mine merkle.Vector) (mayNeedDeleted bool) {
	leaveOutByWalks(p, v)
	followMovesByWalks(p)
	p.rules = p.newRules(slices.Collect(p.tree.Paths()))
	p.notes = slices.DeleteFunc(reconcile.NotesOf(p.tree).Sorted(), func(n *reconcile.MoveNote) bool { return p.s.supersedes(n.Path, n.Entry) })
	changed, deleted := make(map[string]bool), make(map[string]bool)
	for path, e := range p.tree.All("") {
		f, ok := reconcile.GitFile(path)
		if ok && f.Role.NamesObjects() && (reconcile.Sender{Author: p.s.self, Seen: mine}).Missed(e) {
			changed[f.Dir] = true
		}
		if have := p.s.mirror.Get(path); have != nil && reconcile.DeletesGitData(path, e, have) {
			deleted[f.Dir] = true
		}
		mayNeedDeleted = mayNeedDeleted || changed[f.Dir] && deleted[f.Dir]
	}
	return mayNeedDeleted
}

func leaveOutByWalks(p *replay, v *view) {
	s, contents := p.s, make(map[merkle.Hash]bool)
	for _, e := range s.mirror.All("") {
		contents[e.Content] = true
	}
	isMissing := func(path string, e *merkle.Entry) bool {
		return e.Live() && !s.all(e, s.isReadable) && !s.supersedes(path, e) && !s.o.Replica.Ignores(path) && !contents[e.Content]
	}
	withheld, partial, mismatched := make(map[appfiles.Unit]bool), make(map[appfiles.Unit]bool), make(map[string]bool)
	for path, e := range p.tree.All("") {
		p.feeds = p.feeds && (e.Live() || !s.mirror.Get(path).Live())
		switch {
		case p.isMismatchedJournal(path, e):
			p.withheld, mismatched[path] = path, true
		case !isMissing(path, e):
		case v.withheld[path]:
			p.withheld, withheld[appfiles.Named(path)] = path, true
		default:
			p.missing, p.example = p.missing+1, cmp.Or(p.example, path)
		}
	}
	hideByWalk(p, func(path string, _ *merkle.Entry) bool { return v.withheld[path] && withheld[appfiles.Named(path)] })
	if p.missing > 0 {
		p.standIn(v.standIns)
		for _, path := range hideByWalk(p, isMissing) {
			partial[appfiles.Named(path)] = true
		}
	}
	hideByWalk(p, func(path string, e *merkle.Entry) bool {
		u := appfiles.Named(path)
		return partial[u] && (u.Kind == appfiles.Git || !e.IsDir()) || mismatched[path] || p.isExpired(path, e)
	})
}

func followMovesByWalks(p *replay) {
	if notes := p.unheardNotes(); len(notes) > 0 {
		if p.carry(notes); len(hideByWalk(p, p.isMismatchedJournal)) > 0 {
			p.withheld = "a misfit"
		}
	}
}
