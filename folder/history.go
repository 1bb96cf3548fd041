package folder

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/internal/sys/errkind"
	"resonate/merkle"
)

// The history holds displaced and deleted files as plain files, named .resonate/history/PATH~TIME. TIME is when the
// file was displaced, in UTC to the microsecond. A directory that was deleted with all its contents is archived whole
// under such a name.
const keptLayout = "20060102T150405.000000Z"

// keptMark separates a kept file's name from its time.
const keptMark = "~"

// KeptPath returns the path in the history for a file that is displaced from p at the time at. Names that would exceed
// 255 bytes are truncated, and tagged with a hash of the full name.
func KeptPath(p string, at time.Time) string { return keptPath(p, at, longKept) }

// The most bytes that the history keeps of a name, before the time.
const (
	longKept  = 255 - len(keptMark) - len(keptLayout)
	shortKept = 100 // where the disk refuses that: EncFS allows 175 bytes with the time, and eCryptfs 143
)

func keptPath(p string, at time.Time, most int) string {
	dir, name := merkle.SplitPath(p)
	return path.Join(HistoryDir, dir, shorten(name, most)+keptMark+at.UTC().Format(keptLayout))
}

// KeptName returns a name as it is stored in the history, without the time. It shortens a long one: see KeptPath.
func KeptName(name string) string { return shorten(name, longKept) }

// keptNames returns the forms that a name can have in the history, without the time.
func keptNames(name string) []string { return []string{KeptName(name), shorten(name, shortKept)} }

func shorten(name string, most int) string {
	if len(name) <= most {
		return name
	}
	whole := merkle.HashBlock([]byte(name))
	return strings.ToValidUTF8(name[:most-17], "") + keptMark + hex.EncodeToString(whole[:8])
}

// parseKept splits a name in the history into the original name and the time.
func parseKept(name string) (base string, at time.Time, ok bool) {
	i := strings.LastIndex(name, keptMark)
	if i < 0 {
		return "", at, false
	}
	when, difference := strings.CutSuffix(name[i+len(keptMark):], "D")
	if difference {
		when += "Z"
	}
	at, err := time.Parse(keptLayout, when)
	return name[:i], at, err == nil
}

// Keep moves the file from to the history, as a former version of the path p.
func (fo *Folder) Keep(from, p string) error {
	_, err := fo.archive(from, p)
	return err
}

// archive is Keep, and returns the name in the history.
func (fo *Folder) archive(from, p string) (string, error) {
	fo.spares.forget(p)
	return withKeptLimit(func(most int) (string, error) { return fo.archiveAs(from, p, most) })
}

// withKeptLimit calls keep with the usual limit for names, and again with the short one if the disk refuses the name.
func withKeptLimit(keep func(most int) (string, error)) (string, error) {
	kept, err := keep(longKept)
	if errkind.Is(err, syscall.ENAMETOOLONG) {
		return keep(shortKept)
	}
	return kept, err
}

func (fo *Folder) archiveAs(from, p string, most int) (string, error) {
	for at := time.Now(); ; at = at.Add(time.Microsecond) {
		to := keptPath(p, at, most)
		err := fs.ErrNotExist
		if !isShortened(to) { // its directory is usually there
			err = fo.Root.Move("history.move", from, to)
		}
		if Absent(err) {
			if err := fo.PrepareKept(to, p); err != nil {
				return "", err
			}
			err = fo.Root.Move("history.move", from, to)
		}
		if errors.Is(err, fs.ErrExist) {
			continue
		}
		if err != nil {
			_ = fo.dropName(to) // a note without its version does no harm
		}
		return to, err
	}
}

// PrepareKept prepares the history for moving a file from p to kept, its KeptPath.
func (fo *Folder) PrepareKept(kept, p string) error {
	if err := fo.Root.MkdirAll("history.mkdir", path.Dir(kept), 0o700); err != nil {
		return err
	}
	return fo.NoteName(kept, path.Base(p))
}

// KeepMode records the mode of a directory that was removed from p, as an empty directory in the history.
func (fo *Folder) KeepMode(p string, mode uint32) error {
	_, err := withKeptLimit(func(most int) (string, error) {
		kept := keptPath(p, time.Now(), most)
		if err := fo.PrepareKept(kept, p); err != nil {
			return "", err
		}
		return kept, fo.Root.Mkdir("history.mode", kept, mode&0o1777|0o500) // the history must stay readable
	})
	return err
}

type keptWalk struct {
	*Folder
	each  func(control.Kept) error
	stats *beneath.Survey
	dirs  bool // yield all directories, not only the empty ones
}

// Kept yields the files, links and empty directories in the history for p and below. "" means the whole folder.
func (fo *Folder) Kept(p string, each func(control.Kept) error) error {
	stats := fo.Root.Survey()
	defer stats.Close()
	return keptWalk{fo, each, stats, false}.keptAt(p)
}

// KeptTree is like Kept, but yields all archived directories, including those above p.
func (fo *Folder) KeptTree(p string, each func(control.Kept) error) error {
	stats := fo.Root.Survey()
	defer stats.Close()
	return keptWalk{fo, each, stats, true}.keptAt(p)
}

// KeptIn yields the archived versions of names directly in dir.
func (fo *Folder) KeptIn(dir string, each func(control.Kept) error) error {
	stats := fo.Root.Survey()
	defer stats.Close()
	_, err := keptWalk{fo, each, stats, false}.keptAmong(dir)
	return err
}

// keptAt yields everything that was archived from p or below, by itself or as part of a parent directory.
func (w keptWalk) keptAt(p string) error {
	for above := p; above != ""; above, _ = merkle.SplitPath(above) {
		dir, name := merkle.SplitPath(above)
		entries, err := w.Root.ReadDir(path.Join(HistoryDir, dir))
		if IgnoreMissing(err) != nil {
			return err
		}
		names := keptNames(name)
		for _, e := range entries {
			if base, at, ok := parseKept(e.Name); ok && slices.Contains(names, base) {
				if err := w.keptWithin(path.Join(HistoryDir, dir, e.Name), above, p, at); err != nil {
					return err
				}
			}
		}
	}
	return w.keptBelow(p)
}

// keptWithin yields the part of file that was at p. file was displaced from above, which is p or a parent of it.
func (w keptWalk) keptWithin(file, above, p string, at time.Time) error {
	for end := len(above); w.dirs && end < len(p); end++ {
		if p[end] != '/' {
			continue
		}
		dir := file + p[len(above):end]
		if info, err := w.Root.Lstat(dir); err != nil || info.Kind != beneath.Dir {
			break
		}
		if err := w.each(control.Kept{Path: p[:end], Time: at, Kind: merkle.Dir.String(), File: dir}); err != nil {
			return err
		}
	}
	return w.keptWhole(file+p[len(above):], p, at)
}

// keptWhole yields file and all below it. file was displaced from p at the time at.
func (w keptWalk) keptWhole(file, p string, at time.Time) error {
	info, err := w.stats.Lstat(file)
	if err != nil {
		return IgnoreMissing(err)
	}
	if info.Kind == beneath.File && isDifference(file) {
		if _, err := w.Root.Lstat(wholePath(file)); err == nil { // a crash has left both
			return nil
		}
		info.Size = w.versionSize(file)
	}
	if info.Kind != beneath.Dir {
		return w.each(control.Kept{
			Path: p, Time: at, Size: info.Size, MTime: time.Unix(0, info.MTime), Kind: KindOf(info.Kind).String(), File: file,
		})
	}
	entries, err := w.Root.ReadDir(file)
	if err != nil {
		return IgnoreMissing(err)
	}
	if len(entries) == 0 || w.dirs {
		if err := w.each(control.Kept{Path: p, Time: at, Kind: merkle.Dir.String(), File: file}); err != nil {
			return err
		}
	}
	for _, e := range entries {
		if err := w.keptWhole(path.Join(file, e.Name), merkle.Join(p, e.Name), at); err != nil {
			return err
		}
	}
	return nil
}

// versionSize returns the size of the version that a difference encodes, or 0 if it cannot be read.
func (fo *Folder) versionSize(difference string) int64 {
	f, err := fo.Root.OpenFile(difference)
	if err != nil {
		return 0
	}
	defer f.Close()
	size, _, _ := readDifferenceHeader(f)
	return size
}

// keptAmong yields the archived versions of names in dir. It returns the other names in dir's directory in the history.
func (w keptWalk) keptAmong(dir string) (others []string, _ error) {
	entries, err := w.Root.ReadDir(path.Join(HistoryDir, dir))
	for _, e := range entries {
		base, at, ok := parseKept(e.Name)
		if !ok {
			others = append(others, e.Name)
			continue
		}
		file := path.Join(HistoryDir, dir, e.Name)
		if err := w.keptWhole(file, merkle.Join(dir, w.wholeName(file, base)), at); err != nil {
			return nil, err
		}
	}
	return others, IgnoreMissing(err)
}

func (w keptWalk) keptBelow(dir string) error {
	others, err := w.keptAmong(dir)
	for _, name := range others {
		sub := merkle.Join(dir, name)
		if info, err := w.stats.Lstat(path.Join(HistoryDir, sub)); err != nil || info.Kind != beneath.Dir {
			continue
		}
		if err := w.keptBelow(sub); err != nil {
			return err
		}
	}
	return err
}

// KeptVersions returns up to most whole versions of path from the history, newest first.
func (fo *Folder) KeptVersions(path string, most int) (kept []control.Kept) {
	err := fo.Kept(path, func(k control.Kept) error {
		if k.Path == path && k.Kind == merkle.File.String() && !isDifference(k.File) {
			kept = append(kept, k)
		}
		return nil
	})
	if err != nil {
		fo.o.Log.Debug("history cannot be read", "path", path, "cause", err)
	}
	slices.SortFunc(kept, func(a, b control.Kept) int { return b.Time.Compare(a.Time) })
	return kept[:min(len(kept), most)]
}
