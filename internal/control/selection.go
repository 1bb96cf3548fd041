package control

import "context"

// A Selector is a daemon that can keep only some directories of its folder on this machine.
type Selector interface {
	// Selection returns the choice, and lists the directories in dir.
	Selection(ctx context.Context, dir string) (Selection, error)
	// Select changes the choice. The daemon then downloads and frees in the background. It returns ErrNotFound for a
	// directory that a folder with files does not have.
	Select(ctx context.Context, change SelectionChange) error
}

// A SelectionChange first unselects directories, and then selects others, each with all below it. "" is the whole
// folder. So Remove "" with some in Add means only those, and Add "" means everything.
type SelectionChange struct {
	Remove []string `json:"remove"`
	Add    []string `json:"add"`
}

func (c *SelectionChange) fields(f *form) {
	f.field("remove", &c.Remove)
	f.field("add", &c.Add)
}

// Selection says which directories a machine keeps. The deepest of Selected and Unselected that contains a directory
// decides. The files in a directory are kept if it, or one below it, is selected; those at the top always are.
type Selection struct {
	All        bool           `json:"all"` // the state of the directories that neither list covers
	Selected   []string       `json:"selected"`
	Unselected []string       `json:"unselected"`
	Remaining  []RemainingDir `json:"remaining"`
	Dirs       []DirChoice    `json:"dirs"` // sorted by path; empty if no daemon runs
}

// A RemainingDir is an unselected directory that is still on this disk.
type RemainingDir struct {
	Path  string `json:"path"`
	Busy  bool   `json:"busy"`  // it is being freed now
	Cause string `json:"cause"` // why it is still here
}

// A DirChoice is a directory of the folder, whether it is on this disk or not.
type DirChoice struct {
	Path    string `json:"path"`
	State   string `json:"state"` // DirSelected, DirPartly or DirUnselected
	Files   int    `json:"files"` // at any depth
	Bytes   int64  `json:"bytes"`
	HasDirs bool   `json:"has_dirs"`
}

// The values of DirChoice.State.
const (
	DirSelected   = "selected"
	DirPartly     = "partly" // some directories below it are selected, and some are not
	DirUnselected = "unselected"
)

// NotSelectedCause is the Cause in the Why of a path that is not selected. Its State is "ignored".
const NotSelectedCause = "not among the directories that this machine keeps"
