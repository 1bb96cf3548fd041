package historydir

import (
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/historyname"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/errkind"
)

// A keptWalk lists versions in the history. It reads the directories themselves, and never relies on the totals.
type keptWalk struct {
	*History
	each  func(control.HistoryVersion) error
	dirs  bool                   // yield all directories, not only the empty ones
	skips func(path string) bool // if set: the paths that are left out, with all below them
}

// ignoreNotKept returns err, unless it says that the history has no such name. A name that is too long for this disk is
// one of those: a peer may ask for it, and a restore asks for the journals of any deleted file.
func ignoreNotKept(err error) error {
	if errkind.Is(err, syscall.ENAMETOOLONG) {
		return nil
	}
	return folder.IgnoreMissing(err)
}

// Kept yields the files, links and empty directories in the history for p and below. "" means the whole folder.
func (h *History) Kept(p string, each func(control.HistoryVersion) error) error {
	defer h.root.KeepDirs()()
	return keptWalk{History: h, each: each}.keptAt(p)
}

// KeptTrees is like Kept for several paths, of which none is below another. It yields all archived directories,
// including those above the paths, and reads each directory once.
func (h *History) KeptTrees(paths []string, each func(control.HistoryVersion) error) error {
	defer h.root.KeepDirs()()
	return keptWalk{History: h, each: each, dirs: true}.keptAt(paths...)
}

// KeptNamed yields the files and links in the history for those paths directly in dir for which wanted is true. It
// reads only the names of the others.
func (h *History) KeptNamed(dir string, wanted func(path string) bool, each func(control.HistoryVersion) error) error {
	defer h.root.KeepDirs()()
	w := keptWalk{History: h}
	w.skips = func(p string) bool {
		parent, _ := merkle.SplitPath(p)
		return len(p) > len(dir) && (parent != dir || !wanted(p))
	}
	w.each = func(k control.HistoryVersion) error {
		if k.Path == dir || k.Kind == merkle.Dir.String() {
			return nil
		}
		return each(k)
	}
	return w.keptAt(dir)
}

// keptAt yields everything that was archived from some paths or below, by itself or as part of a parent directory.
func (w keptWalk) keptAt(paths ...string) error {
	err := w.keptAtOrAbove(paths, w.keptWithin)
	for i := 0; i < len(paths) && err == nil; i++ {
		err = w.keptBelow(paths[i], MirrorPath(paths[i]))
	}
	return err
}

// keptAtOrAbove calls each with every file in a mirror that was displaced from above, which is one of the paths, p, or
// a parent of it.
func (w keptWalk) keptAtOrAbove(paths []string, each func(file, above, p string, at time.Time) error) error {
	type want struct{ above, p string }
	wanted := make(map[string]map[string][]want) // by directory, and by name in its mirror
	for _, p := range paths {
		for above := p; above != ""; above, _ = merkle.SplitPath(above) {
			dir, name := merkle.SplitPath(above)
			if wanted[dir] == nil {
				wanted[dir] = make(map[string][]want)
			}
			for _, kept := range keptNames(name) {
				wanted[dir][kept] = append(wanted[dir][kept], want{above, p})
			}
		}
	}
	for _, dir := range slices.Backward(slices.Sorted(maps.Keys(wanted))) {
		mirror := MirrorPath(dir)
		entries, err := w.root.ReadDir(mirror)
		if ignoreNotKept(err) != nil {
			return err
		}
		names := wanted[dir]
		for _, e := range entries {
			for _, one := range names[e.Name[:max(strings.LastIndex(e.Name, historyname.Mark), 0)]] {
				if _, at, ok := historyname.Parse(e.Name); !ok {
					break
				} else if err := each(mirror+"/"+e.Name, one.above, one.p, at); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// keptWithin yields the part of file that was at p. file was displaced from above, which is p or a parent of it.
func (w keptWalk) keptWithin(file, above, p string, at time.Time) error {
	for end := len(above); w.dirs && end < len(p); end++ {
		if p[end] != '/' {
			continue
		}
		dir := w.inTree(file, p[len(above):end], at)
		if info, err := w.root.Lstat(dir); err != nil || info.Kind != safefs.Dir {
			break
		}
		if err := w.each(control.HistoryVersion{Path: p[:end], Time: at, Kind: merkle.Dir.String(), File: dir}); err != nil {
			return err
		}
	}
	return w.keptWhole(w.inTree(file, p[len(above):], at), p, at)
}

// inTree returns the file for a path in a directory that was archived whole at a time. below is "", or begins with a
// slash.
func (h *History) inTree(tree, below string, at time.Time) (file string) {
	file = tree
	for _, name := range strings.Split(below, "/")[1:] {
		found := name // unless it was renamed
		for _, kept := range keptNames(name) {
			if _, err := h.root.Lstat(file + "/" + kept + historyname.Ending(at)); err == nil {
				found = kept + historyname.Ending(at)
			}
		}
		file += "/" + found
	}
	return file
}

// keptWhole yields file and all below it. file was displaced from p at the time at.
func (w keptWalk) keptWhole(file, p string, at time.Time) error {
	if w.skips != nil && w.skips(p) {
		return nil
	}
	info, err := w.root.Lstat(file)
	if err != nil {
		return ignoreNotKept(err)
	}
	if info.Kind == safefs.File && isDifference(file) {
		if _, err := w.root.Lstat(wholePath(file)); err == nil { // a crash has left both
			return nil
		}
		info.Size = w.versionSize(file)
	}
	if info.Kind != safefs.Dir {
		return w.each(control.HistoryVersion{
			Path: p, Time: at, Size: info.Size, MTime: time.Unix(0, info.MTime), Kind: folder.KindOf(info.Kind).String(), File: file,
		})
	}
	entries, err := w.root.ReadDir(file)
	if err != nil {
		return ignoreNotKept(err)
	}
	if len(entries) == 0 || w.dirs {
		if err := w.each(control.HistoryVersion{Path: p, Time: at, Kind: merkle.Dir.String(), File: file}); err != nil {
			return err
		}
	}
	ending := historyname.Ending(at)
	for _, e := range entries {
		base, isNote := historyname.InTree(e.Name, ending)
		if isNote {
			continue
		}
		inner := file + "/" + e.Name
		if err := w.keptWhole(inner, merkle.Join(p, w.wholeName(inner, base)), at); err != nil {
			return err
		}
	}
	return nil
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

// keptAmong yields the archived versions of names in dir. It returns the other names in its mirror.
func (w keptWalk) keptAmong(dir, mirror string) (others []string, _ error) {
	entries, err := w.root.ReadDir(mirror)
	for _, e := range entries {
		base, at, ok := historyname.Parse(e.Name)
		if !ok {
			others = append(others, e.Name)
			continue
		}
		file := mirror + "/" + e.Name
		if err := w.keptWhole(file, merkle.Join(dir, w.wholeName(file, base)), at); err != nil {
			return nil, err
		}
	}
	return others, ignoreNotKept(err)
}

func (w keptWalk) keptBelow(dir, mirror string) error {
	others, err := w.keptAmong(dir, mirror)
	for _, name := range others {
		sub := merkle.Join(dir, historyname.Mirrored(name))
		if w.skips != nil && w.skips(sub) {
			continue
		}
		if info, err := w.root.Lstat(mirror + "/" + name); err != nil || info.Kind != safefs.Dir {
			continue
		}
		if err := w.keptBelow(sub, mirror+"/"+name); err != nil {
			return err
		}
	}
	return err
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
