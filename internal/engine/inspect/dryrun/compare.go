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
	p.play()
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

// A pass is the state of two folders while a pass between them is played through.
type pass struct {
	sides  [2]*side
	rows   []*row // in the order of their paths
	byPath map[string]*row
	moved  bool // an entry has changed in this sweep over the rows

	renamed []Change
}

// A side is one of the two folders.
type side struct {
	Header
	index int // in pass.sides and row.at
	peer  *side
	views reconcile.Views
	rules *ignore.Matcher   // as they change in the pass
	first *ignore.Matcher   // as they were before it
	names map[string]string // on a disk that folds names: the paths that it keeps, by their folded forms

	selection  ignore.Selection
	byPath     map[string]*row // that of the pass
	gitChanged map[string]bool // git directories with changes that the peer has not seen
}

// A row is one path. Files that both folders have as synced get none.
type row struct {
	path     string
	parent   *row
	children []*row
	at       [2]folderPath

	keeps    bool   // it is a directory with a file that has no row
	conflict bool   // a conflict copy is made
	merged   bool   // two texts are merged
	unknown  string // why the outcome is not known
}

// A folderPath is a path in one folder. Its Item changes as the pass goes on.
type folderPath struct {
	Item
	before    *merkle.Attributes // what was on disk
	oldRules  []byte             // Rules before the pass
	reserved  bool               // it is ignored, but not by a pattern
	discarded bool               // a held change was replaced
	blocked   string             // why a version cannot be applied
}

func newPass(here, there Header) *pass {
	p := &pass{byPath: make(map[string]*row)}
	for i, h := range []Header{here, there} {
		s := &side{Header: h, index: i, names: make(map[string]string)}
		s.Node = new(*h.Node)
		own, _ := ignore.Read("", s.Node.Patterns) // what is no valid text ignores everything
		s.rules = ignore.New(own, func(dir string) *ignore.File { return p.rulesIn(s, dir, false) })
		s.first = ignore.New(own, func(dir string) *ignore.File { return p.rulesIn(s, dir, true) })
		s.selection, s.byPath = selectionOf(s.Node.Selection), p.byPath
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

// author returns the node with a stamp that is later than those of its scan.
func (s *side) author() reconcile.Author {
	return reconcile.Author{Node: s.Node.ID, Stamp: s.Node.Stamp + 1}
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
	r.conflict = a.Aside || b.Aside
	for i, it := range []Item{a, b} {
		if e := it.Entry; e != nil && !e.Live() && p.sides[i].views.Horizon.Covers(e.Version.Vector) {
			it.Entry = nil // the peer's horizon drops it
		}
		r.at[i] = folderPath{Item: it, before: it.Found, oldRules: it.Rules}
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

// maxSweeps limits how often play goes over the rows. A sweep answers what the one before has published, such as a
// directory that stays for its contents.
const maxSweeps = 4

// play takes all steps of the pass.
func (p *pass) play() {
	p.findReserved()
	p.followMoves()
	p.examineRepositories()
	p.moved = true
	for sweep := 0; sweep < maxSweeps && p.moved; sweep++ {
		p.moved = sweep == 0 // some changes are published only once the trees have been compared
		for _, r := range p.rows {
			if sweep > 0 {
				p.publishLate(r)
			}
			p.exchange(r)
		}
		for _, s := range p.sides {
			p.finishDirs(s)
		}
	}
	for _, s := range p.sides {
		p.findClashes(s)
	}
}
