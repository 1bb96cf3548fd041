// Package historydir stores the replaced and deleted files of a folder, in its directory .resonate/history. It moves
// versions there, lists and reads them, keeps those of large files as differences, and removes them on request. Package
// engine/history decides when that happens, and which version a user gets back.
//
// Each of these rules has one place:
//
//   - How versions are named: package historyname.
//   - Which versions of a busy file are thinned: thin.go. Which are dropped first at a limit: droprule.go.
//   - How versions are found, and how much space they take: walk.go. Which parts need to be read: totals.go.
//   - When a version becomes a difference: reversedelta.go. How an edit of a large file reuses the last version:
//     patch.go.
package historydir

import (
	"log/slog"
	"sync"

	"resonate/internal/folder"
	"resonate/pkg/fs/safefs"
)

// A History is the history of one folder. Its methods are safe for concurrent use, unless they say otherwise.
type History struct {
	Totals Totals
	// OnKept, if not nil, is called with each file that has moved to the history from a path. Set it before any does.
	// If it reports that a program may still write to that file, the file is not thinned.
	OnKept func(file, path string, info safefs.Info) (mayBeOpen bool)

	folder *folder.Folder
	root   *safefs.Root
	log    *slog.Logger

	thinning  sync.RWMutex // held while differences are read or replaced; shared by patches
	spares    spares
	recent    recent
	unlike    map[string]bool // versions that share too little with the next; used only by the thinning goroutine
	search    contentSearch
	protected sync.Map // its keys are of the type *map[string]bool, which holds results of seriesOf
}

// New returns the history of a folder, and does not access the disk. It is enough for listing versions.
func New(fo *folder.Folder, log *slog.Logger) *History {
	h := &History{folder: fo, root: fo.Root, log: log, unlike: make(map[string]bool)}
	h.recent.byPath = make(map[string]*series)
	h.Totals.init(h)
	return h
}

// Open returns the history of a claimed folder, after it has finished the patches of an earlier run. Call it
// before any temporary file of that run is removed: the history may need one.
func Open(fo *folder.Folder, log *slog.Logger) (*History, error) {
	h := New(fo, log)
	if err := h.recoverPatches(); err != nil {
		return nil, err
	}
	return h, nil
}

// Close saves the totals of a history from Open. Call it before the folder is closed.
func (h *History) Close() { h.Totals.save() }
