package historydir

import (
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/historyname"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// The history has two kinds of directories. A mirror stands for a directory in the folder, and gets the versions
// of the names in it. Any other was archived whole, or is below such a one, and resonate adds nothing to it.

// A keptDir is a directory in the history.
type keptDir struct {
	file  string
	at    time.Time // when it was archived; zero for a mirror
	space Space     // its own, and its share of the directories above it
}

func (d keptDir) isMirror() bool { return d.at.IsZero() }

// A keptName is a name in a keptDir.
type keptName struct {
	name   string
	length int32 // of the name without its time or mark
	dir    int32 // the index of its directory
}

func (n keptName) base() string { return n.name[:n.length] }

// A spaceWalk visits the versions in the history with the space that they take, one path at a time. Its memory is that
// of the names in one directory, and in those above it.
type spaceWalk struct {
	h *History
	// visit gets all versions of a path. The space of a directory is divided among all that is in it, so the sum is
	// what du shows. A file with several names has its whole space under each.
	visit func([]stored)
	// mirror, if set, is called with the name of each mirror in place of a descent into it.
	mirror func(name string)
	// before, if set, leaves out what was archived at that time or later.
	before time.Time
}

// walk visits what dirs keep of the directory dir, and all below it.
func (w *spaceWalk) walk(ctx context.Context, dir string, dirs []keptDir) error {
	names, shares, err := w.list(dirs)
	for len(names) > 0 && err == nil {
		same := 1
		for same < len(names) && names[same].base() == names[0].base() {
			same++
		}
		if err = ctx.Err(); err == nil {
			err = w.walkName(ctx, dir, dirs, shares, names[:same])
		}
		names = names[same:]
	}
	return err
}

// list returns the names in dirs, with those of one path next to each other, and the space to be divided among them.
func (w *spaceWalk) list(dirs []keptDir) (names []keptName, shares []shared, _ error) {
	for i, d := range dirs {
		entries, err := w.h.root.ReadDir(d.file)
		if folder.IgnoreMissing(err) != nil {
			return nil, nil, err
		}
		before := len(names)
		names = slices.Grow(names, len(entries))
		ending := historyname.Ending(d.at)
		for _, e := range entries {
			base, isNote := historyname.InTree(e.Name, ending)
			at, isVersion := d.at, true
			if d.isMirror() {
				base, at, isVersion = historyname.Parse(e.Name)
			}
			switch {
			case isNote:
			case !isVersion && w.h.root.KindAt(d.file+"/"+e.Name, e) == safefs.Dir:
				names = append(names, keptName{e.Name, int32(len(historyname.Mirrored(e.Name))), int32(i)})
			case isVersion && (w.before.IsZero() || at.Before(w.before)):
				names = append(names, keptName{e.Name, int32(len(base)), int32(i)})
			}
		}
		shares = append(shares, shared{left: d.space, users: int64(len(names) - before)})
	}
	slices.SortFunc(names, func(a, b keptName) int {
		if order := strings.Compare(a.base(), b.base()); order != 0 {
			return order
		}
		return strings.Compare(a.name, b.name)
	})
	return names, shares, nil
}

// walkName visits the versions of one name in dir, and then those below it.
func (w *spaceWalk) walkName(ctx context.Context, dir string, dirs []keptDir, shares []shared, names []keptName) error {
	var versions []stored
	var below []keptDir
	var p string
	for _, n := range names {
		file, at, share := dirs[n.dir].file+"/"+n.name, dirs[n.dir].at, shares[n.dir].take()
		if p = merkle.Join(dir, w.h.wholeName(file, n.base())); at.IsZero() {
			at = KeptTime(n.name)
		}
		if at.IsZero() && w.mirror != nil {
			w.mirror(n.name)
			continue
		}
		v, exists := w.describe(file, p, at)
		switch v.space = v.space.plus(share); {
		case !exists:
		case v.Kind == merkle.Dir.String() && (at.IsZero() || !w.isEmpty(file)):
			below = append(below, keptDir{file, at, v.space})
		default:
			versions = append(versions, v)
		}
	}
	if len(versions) > 0 {
		w.visit(versions)
	}
	if len(below) == 0 {
		return nil
	}
	return w.walk(ctx, p, below)
}

func (w *spaceWalk) isEmpty(dir string) bool {
	entries, err := w.h.root.ReadDir(dir)
	return err == nil && len(entries) == 0
}

// describe returns a file in the history, which was displaced from p at a time, with its own space.
func (w *spaceWalk) describe(file, p string, at time.Time) (v stored, exists bool) {
	info, space := w.h.spaceOf(file)
	v = stored{Path: p, Time: at, Kind: folder.KindOf(info.Kind).String(), File: file, space: space}
	if info.Kind == 0 || info.Kind == safefs.Dir {
		return v, info.Kind != 0
	}
	v.Size, v.MTime = info.Size, time.Unix(0, info.MTime)
	if info.Links > 1 {
		v.link = &linkedFile{inode: info.Inode, space: space, names: int64(info.Links)}
	}
	if info.Kind == safefs.File && isDifference(file) {
		v.difference = true
		return v, !w.h.exists(wholePath(file)) // a crash may have left both
	}
	return v, true
}

// walkAll visits the whole history.
func (w *spaceWalk) walkAll(ctx context.Context) error {
	_, space := w.h.spaceOf(folder.HistoryDir)
	return w.walk(ctx, "", []keptDir{{file: folder.HistoryDir, space: space}})
}

// walkMirror visits the versions in a mirror, without the mirrors in it and without its own space.
func (w *spaceWalk) walkMirror(ctx context.Context, mirror string) error {
	if w.mirror == nil {
		w.mirror = func(string) {}
	}
	return w.walk(ctx, historyname.Mirrored(mirror), []keptDir{{file: path.Join(folder.HistoryDir, mirror)}})
}

// mirrorOf returns the mirror that has a file of the history, and the name in it that is or has that file.
func mirrorOf(file string) (dir, name string) {
	for name = range strings.SplitSeq(strings.TrimPrefix(file, folder.HistoryDir+"/"), "/") {
		if _, _, isVersion := historyname.Parse(name); isVersion {
			break
		}
		dir = merkle.Join(dir, name)
	}
	return dir, name
}
