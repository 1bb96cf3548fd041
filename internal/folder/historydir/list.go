package historydir

import (
	"context"
	"slices"
	"syscall"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/sys/errkind"
)

// ignoreNotKept returns err, unless it says that the history has no such name. A name that is too long for this disk is
// one of those: a peer may ask for it, and a restore asks for the journals of any deleted file.
func ignoreNotKept(err error) error {
	if errkind.Is(err, syscall.ENAMETOOLONG) {
		return nil
	}
	return folder.IgnoreMissing(err)
}

// yield has w call each with the versions at and below some paths, of which none is below another.
func (h *History) yield(w walker, paths []string, each func(control.HistoryVersion) error) error {
	if len(paths) == 0 {
		return nil
	}
	w.h, w.only, w.lists = h, namesAbove(paths...), true
	defer h.root.KeepDirs()()
	w.visit = func(versions []stored) error {
		for _, v := range versions {
			if err := each(v.HistoryVersion); err != nil {
				return err
			}
		}
		return nil
	}
	return w.walkMirror(context.Background(), "", Space{})
}

// Kept yields the files, links and empty directories in the history for p and below. "" means the whole folder.
func (h *History) Kept(p string, each func(control.HistoryVersion) error) error {
	return h.yield(walker{}, []string{p}, each)
}

// KeptTrees is like Kept for several paths, of which none is below another. It yields all archived directories,
// including those above the paths, and reads each directory once.
func (h *History) KeptTrees(paths []string, each func(control.HistoryVersion) error) error {
	return h.yield(walker{allDirs: true}, paths, each)
}

// KeptNamed yields the files and links in the history for those paths directly in dir for which wanted is true. It
// reads only the names of the others.
func (h *History) KeptNamed(dir string, wanted func(path string) bool, each func(control.HistoryVersion) error) error {
	skips := func(_, p string, _ time.Time) bool {
		parent, _ := merkle.SplitPath(p)
		return len(p) > len(dir) && (parent != dir || !wanted(p))
	}
	return h.yield(walker{skips: skips}, []string{dir}, func(k control.HistoryVersion) error {
		if k.Path == dir || k.Kind == merkle.Dir.String() {
			return nil
		}
		return each(k)
	})
}

// versionSize returns the size of the version that a difference encodes, or 0 if it cannot be read.
func (h *History) versionSize(difference string) int64 {
	f, err := h.root.OpenFile(difference)
	if err != nil {
		return 0
	}
	defer f.Close()
	size, _, _ := readDifferenceHeader(f)
	return size
}

// KeptVersions returns up to most whole versions of path from the history, newest first.
func (h *History) KeptVersions(path string, most int) (kept []control.HistoryVersion) {
	err := h.Kept(path, func(k control.HistoryVersion) error {
		if k.Path == path && k.Kind == merkle.File.String() && !isDifference(k.File) {
			kept = append(kept, k)
		}
		return nil
	})
	if err != nil {
		h.log.Debug("history cannot be read", "path", path, "cause", err)
	}
	slices.SortFunc(kept, func(a, b control.HistoryVersion) int { return b.Time.Compare(a.Time) })
	return kept[:min(len(kept), most)]
}
