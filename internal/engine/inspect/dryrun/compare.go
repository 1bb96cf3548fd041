package dryrun

import (
	"errors"
	"iter"

	"resonate/internal/folder/ignore"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// ErrOtherFolder means that two folders cannot be synced with each other.
var ErrOtherFolder = errors.New("each folder is already shared with other machines, and two such folders are never merged")

// Compare calls each with what a pass between two folders would do. Files that are the same come in any order. Renames
// come in the order in which they are made. All other changes follow in the order of their paths, and a path may have
// several.
func Compare(here, there Listing, each func(Change) error) error {
	if here.Folder != "" && there.Folder != "" && here.Folder != there.Folder {
		return ErrOtherFolder
	}
	p := newPass(here.Header, there.Header)
	err := join(here.Items, there.Items, func(a, b Item) error {
		if !p.add(a, b) {
			return each(Change{Path: a.Path, Action: Same, Here: a.Found, There: b.Found})
		}
		return nil
	})
	if err != nil {
		return err
	}
	p.predictAll()
	for _, c := range append(p.renamed, p.changes()...) {
		if err := each(c); err != nil {
			return err
		}
	}
	return nil
}

// join calls each with the items that two listings have for a path. A listing that lacks the path gives an empty one.
func join(here, there iter.Seq2[Item, error], each func(a, b Item) error) error {
	next, stop := iter.Pull2(here)
	defer stop()
	a, err, more := next()
	advance := func(b Item) { // past a, whose path has b in the other folder
		if err = each(a, b); err == nil {
			a, err, more = next()
		}
	}
	for b, remoteErr := range there {
		for err = errors.Join(err, remoteErr); err == nil && more && ComparePaths(a.Path, b.Path) < 0; {
			advance(Item{Path: a.Path})
		}
		switch {
		case err != nil:
		case !more || a.Path != b.Path:
			err = each(Item{Path: b.Path}, b)
		default:
			advance(b)
		}
		if err != nil {
			return err
		}
	}
	for err == nil && more {
		advance(Item{Path: a.Path})
	}
	return err
}

// A pass has two folders, and what a pass between them would do.
type pass struct {
	sides  [2]*side
	rows   []*row // in the order of their paths
	byPath map[string]*row

	renamed []Change
}

// A side is one of the two folders.
type side struct {
	Header
	index int // in pass.sides and row.at
	peer  *side
	views reconcile.Views
	rules *ignore.Matcher   // as they are before the pass
	names map[string]string // on a disk that folds names: the paths that it keeps, by their folded forms

	selection ignore.Selection
	byPath    map[string]*row // that of the pass
}

// A row is one path. Files that both folders have as synced get none.
type row struct {
	path     string
	parent   *row
	children []*row
	at       [2]folderPath

	keeps   bool   // it is a directory with a file that has no row
	merged  bool   // two texts are merged
	unknown string // why the outcome is not known
}

// conflicts reports whether a conflict copy is made.
func (r *row) conflicts() bool {
	return r.at[0].copies || r.at[1].copies || r.at[0].Aside || r.at[1].Aside
}

// A folderPath is a path in one folder.
type folderPath struct {
	Item
	reserved bool // it is ignored for a reason that only its node knows, such as a mount

	after    *merkle.Attributes // what is on disk after the pass
	replaced bool               // a version is put there, which ends a hold
	copies   bool               // a conflict copy is made
	refused  bool               // the disk does not store the version
	blocked  string             // why a version cannot be applied
}

func newPass(here, there Header) *pass {
	p := &pass{byPath: make(map[string]*row)}
	for i, h := range []Header{here, there} {
		s := &side{Header: h, index: i, names: make(map[string]string)}
		s.selection, s.byPath = selectionOf(s.Node.Selection), p.byPath
		s.rules = s.matcher(func(r *row) []byte { return r.at[i].Rules })
		p.sides[i] = s
	}
	for i, s := range p.sides {
		s.peer = p.sides[1-i]
		mine, theirs := s.Node, s.peer.Node
		s.views = reconcile.Views{
			Seen: merkle.Vector(mine.Seen), PeerSeen: merkle.Vector(theirs.Seen), PeerLazy: theirs.Lazy,
			Horizon:  merkle.Vector(mine.Horizon).Join(merkle.Vector(theirs.Horizon)),
			Reported: merkle.Vector(theirs.Members[mine.ID.String()]),
		}
	}
	return p
}

// add makes a row of two items. It returns false for a file that needs none.
func (p *pass) add(a, b Item) bool {
	if isFile(a.Found) && b.Entry.Live() || isFile(b.Found) && a.Entry.Live() || isFile(a.Found) && isFile(b.Found) {
		a.complete()
		b.complete()
	}
	dir, name := merkle.SplitPath(a.Path)
	decidesOthers := name == ignore.Name || p.sides[0].isUnselected(a.Path) || p.sides[1].isUnselected(a.Path)
	if a.isPlainFile() && b.isPlainFile() && a.Entry.Version.Vector.Equal(b.Entry.Version.Vector) && alike(a.Found, b.Found) && !decidesOthers {
		if parent := p.row(dir); parent != nil {
			parent.keeps = true
		}
		for _, s := range p.sides {
			s.takeName(a.Path)
		}
		return false
	}
	r := p.row(a.Path)
	for i, it := range []Item{a, b} {
		if e := it.Entry; e != nil && !e.Live() && p.sides[i].views.Horizon.Covers(e.Version.Vector) {
			it.Entry = nil // the peer's horizon drops it
		}
		r.at[i] = folderPath{Item: it, after: it.Found, refused: it.Refused && it.Entry.Live()}
	}
	return true
}

// isPlainFile reports whether it is a file or a link that is on disk as its entry has it.
func (it *Item) isPlainFile() bool {
	return isFile(it.Found) && it.Entry.Live() && it.Held == "" && it.Problem == "" && !it.Ignored && !it.Lacking
}

// row returns the row of a path, which it adds if need be. That of the folder itself is nil.
func (p *pass) row(path string) *row {
	r := p.byPath[path]
	if r == nil && path != "" {
		dir, _ := merkle.SplitPath(path)
		r = &row{path: path, parent: p.row(dir)}
		p.byPath[path], p.rows = r, append(p.rows, r)
		if r.parent != nil {
			r.parent.children = append(r.parent.children, r)
		}
	}
	return r
}

// predictAll fills in what becomes of each path.
func (p *pass) predictAll() {
	for _, r := range p.rows {
		for i, s := range p.sides {
			r.at[i].reserved = r.parent != nil && r.parent.at[i].reserved || r.at[i].Ignored && !s.ignores(r, nil)
		}
	}
	p.markUnfinished()
	p.followMoves()
	for _, r := range p.rows {
		p.predict(r)
	}
	for _, s := range p.sides {
		p.findClashes(s)
		p.markNewRules(s)
		p.markDeletions(s)
	}
	p.markRepositories()
	p.markDirectories()
}
