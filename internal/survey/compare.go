package survey

import (
	"errors"
	"iter"

	"resonate/merkle"
)

// An Action is what a sync would do with a file or a symbolic link.
type Action string

// The actions. Here is the first folder of a comparison.
const (
	Same        Action = "same"
	Send        Action = "send"
	Receive     Action = "receive"
	DeleteHere  Action = "delete here"
	DeleteThere Action = "delete there"
	Conflict    Action = "conflict" // changed on both sides
)

// A Change is the action for one path.
type Change struct {
	Path   string
	Action Action
	There  *Item // nil if the other folder has no file or link there
}

// ErrOtherFolder means that two folders cannot be synced with each other.
var ErrOtherFolder = errors.New("each folder is already shared with other machines, and two such folders are never merged")

// Compare calls each for the paths at which either folder has a file or a symbolic link, unless the mode or the ignore
// rules of a folder leave them out.
func Compare(here, there Listing, each func(Change) error) error {
	if here.Folder != "" && there.Folder != "" && here.Folder != there.Folder {
		return ErrOtherFolder
	}
	next, stop := iter.Pull2(here.Items)
	defer stop()
	visit := func(path string, a, b Item) error {
		c := Change{Path: path, Action: decide(&a, &b)}
		if b.isFile() {
			c.There = &b
		}
		if c.Action == "" || !allowed(c, here, there) {
			return nil
		}
		return each(c)
	}
	a, err, more := next()
	advance := func(b Item) { // past a, whose path has b in the other folder
		if err = visit(a.Path, a, b); err == nil {
			a, err, more = next()
		}
	}
	for b, farErr := range there.Items {
		for err = errors.Join(err, farErr); err == nil && more && ComparePaths(a.Path, b.Path) < 0; {
			advance(Item{})
		}
		switch {
		case err != nil:
		case !more || a.Path != b.Path:
			err = visit(b.Path, Item{}, b)
		default:
			advance(b)
		}
		if err != nil {
			return err
		}
	}
	for err == nil && more {
		advance(Item{})
	}
	return err
}

// allowed reports whether the modes and the ignore rules permit a change.
func allowed(c Change, here, there Listing) bool {
	if here.Ignores != nil && here.Ignores(c.Path) || there.Ignores != nil && there.Ignores(c.Path) {
		return false
	}
	out := here.Mode != "receive" && there.Mode != "send"
	in := here.Mode != "send" && there.Mode != "receive"
	switch c.Action {
	case Send, DeleteThere:
		return out
	case Receive, DeleteHere:
		return in
	}
	return true
}

// isFile reports whether it is a file or a symbolic link.
func (it *Item) isFile() bool { return it.Kind == kindFile || it.Kind == kindLink }

// hasNews reports whether it has a change that other has not seen.
func (it *Item) hasNews(other *Item) bool {
	mine, err := merkle.DecodeVector(it.Version)
	theirs, otherErr := merkle.DecodeVector(other.Version)
	return it.Edited || err != nil || otherErr != nil || !theirs.Covers(mine)
}

// decide returns the action for a path, or "" if neither side has a file there. The zero Item is an unknown path.
func decide(a, b *Item) Action {
	if !a.isFile() && !b.isFile() {
		return ""
	}
	newHere, newThere := a.hasNews(b), b.hasNews(a)
	switch equal := a.Kind == b.Kind && a.Size == b.Size && a.content() == b.content(); {
	case equal && (a.Mode == b.Mode || newHere == newThere):
		return Same
	case newHere && !newThere && a.isFile():
		return Send
	case newHere && !newThere:
		return DeleteThere
	case newThere && !newHere && b.isFile():
		return Receive
	case newThere && !newHere:
		return DeleteHere
	case b.Kind == "" || b.Kind == kindDeleted: // an edit wins over a deletion
		return Send
	case a.Kind == "" || a.Kind == kindDeleted:
		return Receive
	}
	return Conflict
}
