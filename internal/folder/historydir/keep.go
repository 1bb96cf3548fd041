package historydir

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"slices"
	"syscall"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/historyname"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/errkind"
)

// KeptPath returns the path in the history for a file that is displaced from p at the time at: see package historyname.
func KeptPath(p string, at time.Time) string { return keptPath(p, at, historyname.Long) }

func keptPath(p string, at time.Time, most int) string {
	dir, name := merkle.SplitPath(p)
	return path.Join(MirrorPath(dir), historyname.Shorten(name, most)+historyname.Ending(at))
}

// MirrorPath returns the directory in the history that gets the versions of the names in dir.
func MirrorPath(dir string) string { return path.Join(folder.HistoryDir, historyname.Mirror(dir)) }

// KeptName returns a name as it is stored in the history, without the time. It shortens a long one.
func KeptName(name string) string { return historyname.Shorten(name, historyname.Long) }

// keptNames returns the forms that a name can have in the history, without the time.
func keptNames(name string) []string {
	return slices.Compact([]string{KeptName(name), historyname.Shorten(name, historyname.Short)})
}

// Keep moves the file or directory from to the history, as a former version of the path p.
func (h *History) Keep(from, p string) error {
	_, err := h.archive(from, p)
	return err
}

// archive is Keep, and returns the name in the history.
func (h *History) archive(from, p string) (string, error) {
	h.spares.forget(p)
	return withKeptLimit(func(most int) (string, error) { return h.archiveAs(from, p, most) })
}

// withKeptLimit calls keep with the usual limit for names, and again with the short one if the disk refuses the name.
func withKeptLimit(keep func(most int) (string, error)) (string, error) {
	kept, err := keep(historyname.Long)
	if errkind.Is(err, syscall.ENAMETOOLONG) {
		return keep(historyname.Short)
	}
	return kept, err
}

func (h *History) archiveAs(from, p string, most int) (string, error) {
	for at := time.Now(); ; at = at.Add(time.Microsecond) {
		to := keptPath(p, at, most)
		var moved safefs.Info
		err := fs.ErrNotExist
		if !historyname.NeedsNote(to) { // its directory is usually there
			moved, err = h.root.MoveAndStat("history.move", from, to)
		}
		if folder.Absent(err) {
			if err := h.PrepareKept(to, p); err != nil {
				return "", err
			}
			moved, err = h.root.MoveAndStat("history.move", from, to)
		}
		if errors.Is(err, fs.ErrExist) {
			continue
		}
		if err != nil {
			_ = h.dropName(to) // a note without its version does no harm
		}
		if moved.Kind == safefs.Dir {
			h.AddTree(to)
		} else {
			h.Totals.Added(to)
		}
		if err == nil && h.OnKept != nil && h.OnKept(to, p, moved) {
			h.Interrupted(p)
		}
		if moved.Kind == safefs.File {
			h.recent.add(p, to, moved)
		}
		return to, err
	}
}

// AddTree completes a directory that was moved to its KeptPath: it renames the contents, and has them counted. If that
// fails, they are still versions, and the next start renames them.
func (h *History) AddTree(kept string) {
	if err := historyname.RenameContents(h.root, "history.rename", kept); err != nil {
		h.log.Warn("deleted files keep their names in the history until the next start", "dir", kept, "cause", err)
		_ = h.root.Remove("history.rename", folder.HistoryFormatPath) // otherwise they keep them until they expire
	}
	h.Totals.Added(kept)
}

// ReportTree calls OnKept for the files of a directory that was at the path dir, after AddTree.
func (h *History) ReportTree(kept, dir string) {
	stats, _ := h.root.StatDir(kept) // a directory that cannot be listed was not synced
	for _, s := range stats {
		name, _, _ := historyname.Parse(s.Name)
		if file, p := kept+"/"+s.Name, merkle.Join(dir, cmp.Or(name, s.Name)); s.Info.Kind == safefs.Dir {
			h.ReportTree(file, p)
		} else if s.Err == nil && h.OnKept != nil {
			h.OnKept(file, p, s.Info)
		}
	}
}

// Taken notes that a version has been moved out of the history.
func (h *History) Taken(kept string) {
	_ = h.dropName(kept) // a note without its version does no harm
	h.Totals.changed(kept)
}

// PrepareKept prepares the history for moving a file from p to kept, its KeptPath.
func (h *History) PrepareKept(kept, p string) error {
	if err := h.root.MkdirAll("history.mkdir", path.Dir(kept), 0o700); err != nil {
		return err
	}
	return h.NoteName(kept, path.Base(p))
}

// KeepMode records the mode of a directory that was removed from p, as an empty directory in the history.
func (h *History) KeepMode(p string, mode uint32) error {
	_, err := withKeptLimit(func(most int) (string, error) {
		kept := keptPath(p, time.Now(), most)
		if err := h.PrepareKept(kept, p); err != nil {
			return "", err
		}
		defer h.Totals.Added(kept)
		return kept, h.root.Mkdir("history.mode", kept, mode&0o1777|0o500) // the history must stay readable
	})
	return err
}
