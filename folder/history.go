package folder

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/merkle"
)

// The history holds displaced and deleted files as plain files, named .resonate/history/PATH~TIME. TIME is when the
// file was displaced, in UTC to the microsecond. A directory that was deleted with all its contents is kept whole under
// such a name.
const keptLayout = "20060102T150405.000000Z"

// keptMark separates a kept file's name from its time.
const keptMark = "~"

// KeptPath returns where the history keeps what is displaced from p at the time at. Names that would grow beyond 255
// bytes are cut and tagged with a hash of the whole.
func KeptPath(p string, at time.Time) string {
	dir, name := merkle.SplitPath(p)
	return path.Join(HistoryDir, dir, KeptName(name)+keptMark+at.UTC().Format(keptLayout))
}

// KeptName returns a name as the history keeps it, without the time. It shortens a long one: see KeptPath.
func KeptName(name string) string {
	const most = 255 - len(keptMark) - len(keptLayout)
	if len(name) <= most {
		return name
	}
	whole := merkle.HashBlock([]byte(name))
	return strings.ToValidUTF8(name[:most-17], "") + keptMark + hex.EncodeToString(whole[:8])
}

// parseKept splits the name of a kept file.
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
	_, err := fo.keep(from, p)
	return err
}

// keep is Keep, and returns the name in the history.
func (fo *Folder) keep(from, p string) (string, error) {
	fo.spares.forget(p)
	for at := time.Now(); ; at = at.Add(time.Microsecond) {
		to := KeptPath(p, at)
		if err := fo.Root.MkdirAll("history.mkdir", path.Dir(to), 0o700); err != nil {
			return "", err
		}
		err := fo.Root.Move("history.move", from, to)
		if !errors.Is(err, fs.ErrExist) {
			return to, err
		}
	}
}

// Kept yields the files, links and empty directories that the history keeps of p and below. "" means the whole folder.
func (fo *Folder) Kept(p string, each func(control.Kept) error) error {
	dir, name := merkle.SplitPath(p)
	if p == "" {
		return fo.keptBelow("", each)
	}
	if err := fo.KeptIn(dir, func(k control.Kept) error {
		base := merkle.Join(dir, KeptName(name))
		if rest, ok := strings.CutPrefix(k.Path, base); ok && (rest == "" || rest[0] == '/') {
			k.Path = p + rest // a long name is kept under a shortened one
			return each(k)
		}
		return nil
	}); err != nil {
		return err
	}
	if err := fo.keptWithin(p, each); err != nil {
		return err
	}
	return fo.keptBelow(p, each)
}

// keptWithin yields the files at or below p that went to the history with a directory above p.
func (fo *Folder) keptWithin(p string, each func(control.Kept) error) error {
	for above, _ := merkle.SplitPath(p); above != ""; above, _ = merkle.SplitPath(above) {
		dir, name := merkle.SplitPath(above)
		entries, err := fo.Root.ReadDir(path.Join(HistoryDir, dir))
		if err != nil {
			if Absent(err) {
				continue
			}
			return err
		}
		for _, e := range entries {
			if base, at, ok := parseKept(e.Name); ok && base == KeptName(name) {
				if err := fo.keptWhole(path.Join(HistoryDir, dir, e.Name)+p[len(above):], p, at, each); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// keptWhole yields file and all below it. file was displaced from p at the time at.
func (fo *Folder) keptWhole(file, p string, at time.Time, each func(control.Kept) error) error {
	info, err := fo.Root.Lstat(file)
	if err != nil {
		return IgnoreMissing(err)
	}
	if info.Kind == beneath.File && isDifference(file) {
		if _, err := fo.Root.Lstat(wholePath(file)); err == nil { // a crash has left both
			return nil
		}
		info.Size = fo.sizeBehind(file)
	}
	if info.Kind != beneath.Dir {
		return each(control.Kept{
			Path: p, Time: at, Size: info.Size, MTime: time.Unix(0, info.MTime), Kind: KindOf(info.Kind).String(), File: file,
		})
	}
	entries, err := fo.Root.ReadDir(file)
	if err != nil {
		return IgnoreMissing(err)
	}
	if len(entries) == 0 {
		return each(control.Kept{Path: p, Time: at, Kind: merkle.Dir.String(), File: file})
	}
	for _, e := range entries {
		if err := fo.keptWhole(path.Join(file, e.Name), merkle.Join(p, e.Name), at, each); err != nil {
			return err
		}
	}
	return nil
}

// sizeBehind returns the size of the version that a difference stands for; 0 if that cannot be read.
func (fo *Folder) sizeBehind(difference string) int64 {
	f, err := fo.Root.OpenFile(difference)
	if err != nil {
		return 0
	}
	defer f.Close()
	size, _, _ := readHead(f)
	return size
}

// KeptIn yields what was displaced from names in dir.
func (fo *Folder) KeptIn(dir string, each func(control.Kept) error) error {
	entries, err := fo.Root.ReadDir(path.Join(HistoryDir, dir))
	if err != nil {
		return IgnoreMissing(err)
	}
	for _, e := range entries {
		base, at, ok := parseKept(e.Name)
		if !ok {
			continue
		}
		if err := fo.keptWhole(path.Join(HistoryDir, dir, e.Name), merkle.Join(dir, base), at, each); err != nil {
			return err
		}
	}
	return nil
}

func (fo *Folder) keptBelow(dir string, each func(control.Kept) error) error {
	if err := fo.KeptIn(dir, each); err != nil {
		return err
	}
	entries, err := fo.Root.ReadDir(path.Join(HistoryDir, dir))
	if err != nil {
		return IgnoreMissing(err)
	}
	for _, e := range entries {
		sub := merkle.Join(dir, e.Name)
		if _, _, whole := parseKept(e.Name); whole {
			continue
		}
		if info, err := fo.Root.Lstat(path.Join(HistoryDir, sub)); err != nil || info.Kind != beneath.Dir {
			continue
		}
		if err := fo.keptBelow(sub, each); err != nil {
			return err
		}
	}
	return nil
}

// KeptVersions returns the newest files that the history keeps whole of a path.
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
