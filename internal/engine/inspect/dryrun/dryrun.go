// Package dryrun has the listing of a folder, and compares two of them: for "resonate sync -dry-run", and for the
// preview of a first merge.
//
// A listing is what a folder would be after its scan: the versions that it would publish, and the changes that it
// would hold. The replica makes it, with the rules of a real scan. Compare has no rules of its own for two versions of
// a path: it gives their facts to reconcile.Next, as the pass does, and notes the step. It does not simulate the
// exchange. Where the result depends on other paths or on later steps, it says that the path is unknown.
package dryrun

import (
	"cmp"
	"iter"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A Header describes a folder.
type Header struct {
	Name   string `json:"name"`           // of its node, as HOST:FOLDER
	Folder string `json:"folder"`         // its ID; "" if it was never shared
	Mode   string `json:"mode,omitempty"` // as control.Status.Mode; "" if that is not known

	Node  *Node    `json:"node,omitempty"`
	Notes []string `json:"notes,omitempty"` // why the pass may differ from the listing
}

// The one-way modes of a Header.
const (
	modeSend    = "send"
	modeReceive = "receive"
)

// A Node has what the decisions of a folder's node depend on, besides its files.
type Node struct {
	ID       merkle.NodeID    `json:"id"`
	Stamp    merkle.Stamp     `json:"stamp"`          // of the versions that its scan would publish
	Lost     merkle.Stamp     `json:"lost,omitempty"` // the greatest stamp that it may have lost in a crash
	Policy   reconcile.Policy `json:"conflict"`
	Lazy     bool             `json:"lazy,omitempty"`
	Folds    bool             `json:"folds,omitempty"`   // its disk ignores the case of names
	Moves    bool             `json:"moves,omitempty"`   // it exchanges the notes of moves first, and follows them
	Patterns []byte           `json:"exclude,omitempty"` // the machine's own ignore patterns, one a line

	Selection  []Mark   `json:"selection,omitempty"`
	Unfinished [][]byte `json:"unfinished,omitempty"` // the paths whose last changes its start has to recover

	Seen    Vector            `json:"seen,omitempty"`
	Horizon Vector            `json:"horizon,omitempty"`
	Members map[string]Vector `json:"members,omitempty"`  // what each has seen, by ID
	GitSeen map[string]Vector `json:"git_seen,omitempty"` // the changes of git repositories that each is known to have
}

// A Hold says why a local change is not published.
type Hold string

// The holds.
const (
	HeldBurst    Hold = "burst"     // it needs approval
	HeldOldCopy  Hold = "old-copy"  // it may come from a restored backup, and needs approval
	HeldLocal    Hold = "local"     // the node only receives
	HeldOldState Hold = "old-state" // it is published if the peer has no newer version
	HeldUndo     Hold = "undo"      // the synced version is to be restored
	HeldUnsent   Hold = "unsent"    // an earlier release left it in an unselected directory; it needs approval
)

// fact returns what reconcile has to know of a hold. One of a later release waits for approval.
func (h Hold) fact() reconcile.Held {
	switch h {
	case "":
		return reconcile.NotHeld
	case HeldLocal, HeldOldState:
		return reconcile.HeldLocal
	case HeldUndo:
		return reconcile.Undoing
	}
	return reconcile.HeldForApproval
}

// An Item is the state of one path after the scan.
type Item struct {
	Path  string
	Entry *merkle.Entry      // the version in the tree; nil if there is none
	Found *merkle.Attributes // what is on disk; nil if nothing is. Of an ignored path only Kind is set

	Edited bool          // the scan has found a change
	Synced merkle.Vector // of the version before that change

	Held    Hold
	Lacking bool   // the disk lacks Entry, and no user has changed that
	Ignored bool   // the scan leaves the path alone
	Refused bool   // the disk has refused the name
	Unsent  bool   // this node made the content of Entry, and no peer is known to have it
	Aside   bool   // Entry is not selected, and what a user has put at the path becomes a conflict copy
	Problem string // why the file cannot be read, or the directory cannot be listed

	Rules []byte          // the text of a file of ignore rules
	Bases []*merkle.Entry // earlier versions that may be the base of a merge, oldest first

	// Text returns the content of Entry or of one of Bases, or nil if that is not a text or is not at hand. It may be
	// nil itself.
	Text func(e *merkle.Entry) []byte
	// Unlisted says that a text may be at hand, but was too large for the listing.
	Unlisted bool
	// Read, if not nil, completes a new file: its content hash is zero until then.
	Read func(*Item)
}

// complete reads a new file, if that was not needed yet.
func (it *Item) complete() {
	if read := it.Read; read != nil {
		it.Read = nil
		read(it)
	}
}

// text is Text, which may be nil.
func (it *Item) text(e *merkle.Entry) []byte {
	if it.Text == nil {
		return nil
	}
	return it.Text(e)
}

// A Listing is a folder's paths, in the order of ComparePaths.
type Listing struct {
	Header
	Items iter.Seq2[Item, error] // an error ends it
}

// ComparePaths orders paths as a tree lists them: names in ascending order, a directory before its contents.
func ComparePaths(a, b string) int {
	rank := func(c byte) int {
		if c == '/' {
			return -1
		}
		return int(c)
	}
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return cmp.Compare(rank(a[i]), rank(b[i]))
		}
	}
	return cmp.Compare(len(a), len(b))
}

// Empty returns the listing of a folder that does not exist yet.
func Empty(name string) Listing {
	node := &Node{ID: unknownNode, Stamp: 1}
	return Listing{Name: name, Node: node, Items: func(func(Item, error) bool) {}}
}

func isDir(a *merkle.Attributes) bool { return a != nil && a.Kind == merkle.Dir }

// isFile reports whether a describes a file or a symbolic link.
func isFile(a *merkle.Attributes) bool { return a != nil && a.Kind != merkle.Dir }

// attributesOf returns what a disk has that holds e.
func attributesOf(e *merkle.Entry) *merkle.Attributes {
	if !e.Live() {
		return nil
	}
	return &e.Attributes
}

// sameContent reports whether a and b, which may be nil, hold the same data.
func sameContent(a, b *merkle.Attributes) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Kind == b.Kind && a.Size == b.Size && a.Content == b.Content && a.Target == b.Target
}

// alike is sameContent with equal modes. A list leaves out other metadata.
func alike(a, b *merkle.Attributes) bool { return sameContent(a, b) && (a == nil || a.Mode == b.Mode) }
