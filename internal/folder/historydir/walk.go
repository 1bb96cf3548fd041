package historydir

import (
	"cmp"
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
	space Space     // its own, and its share of the directories above it, as far as it is not given out yet
	users int64     // the names in it that have not got their share yet
}

func (d *keptDir) isMirror() bool { return d.at.IsZero() }

// share returns the part of its space that counts for one name in it. The shares add up to the whole.
func (d *keptDir) share() Space {
	share := d.space.part(d.users)
	d.space, d.users = d.space.minus(share), d.users-1
	return share
}

// A keptName is a version or a mirror in a keptDir.
type keptName struct {
	dir    *keptDir
	name   string
	length int32       // of the name without its time or mark
	kind   safefs.Kind // 0: it was not listed, and may not exist
}

func (n keptName) base() string { return n.name[:n.length] }
func (n keptName) file() string { return n.dir.file + "/" + n.name }

// wantedNames has some names of a directory in the folder, by each form that they can have in the history.
type wantedNames map[string]string

// namesIn returns the names in d, with those of one path next to each other, the oldest first. If a crash has left a
// version twice, it returns only the whole one. If wanted is not nil, it returns only those, and reads no more than the
// times of a mirror's versions.
func (h *History) namesIn(d *keptDir, wanted wantedNames) (names []keptName, isEmpty bool, err error) {
	var entries []safefs.Entry
	if wanted == nil || d.isMirror() {
		if entries, err = h.root.ReadDir(d.file); err != nil {
			return nil, false, ignoreNotKept(err)
		}
	}
	ending := historyname.Ending(d.at)
	add := func(name, base string, kind safefs.Kind) {
		names = append(names, keptName{d, name, int32(len(base)), kind})
	}
	for form, name := range wanted {
		if !d.isMirror() {
			add(form, form, 0) // it may not be renamed yet
			if safefs.Valid(d.file+"/"+form+ending) == nil {
				add(form+ending, form, 0)
			}
		} else if form == name {
			add(historyname.Mirror(name), name, 0)
		}
	}
	for _, e := range entries {
		if wanted != nil && wanted[e.Name[:max(strings.LastIndex(e.Name, historyname.Mark), 0)]] == "" {
			continue
		}
		kind := h.root.KindAt(d.file+"/"+e.Name, e)
		if !d.isMirror() {
			if base, isNote := historyname.InTree(e.Name, ending); !isNote {
				add(e.Name, base, kind)
			}
		} else if base, _, isVersion := historyname.Parse(e.Name); isVersion {
			add(e.Name, base, kind)
		} else if kind == safefs.Dir && wanted == nil {
			add(e.Name, historyname.Mirrored(e.Name), kind)
		}
	}
	// The names of one path sort by time, and a difference comes just before its whole version.
	slices.SortFunc(names, func(a, b keptName) int { return cmp.Or(byBase(b, a), strings.Compare(b.name, a.name)) })
	if d.isMirror() {
		names = slices.CompactFunc(names, func(a, b keptName) bool {
			return a.base() == b.base() && a.name[:len(a.name)-1] == b.name[:len(b.name)-1]
		})
	}
	slices.Reverse(names)
	d.users = int64(len(names))
	return names, wanted == nil && len(entries) == 0, nil
}

func byBase(a, b keptName) int { return strings.Compare(a.base(), b.base()) }

// A walker visits the versions in the history, one path at a time. It reads the directories themselves, and never
// relies on the totals. Its memory is that of the names in one directory, and in those above it.
type walker struct {
	h *History
	// visit gets all versions of a path: files, links and empty directories.
	visit func([]stored) error
	// lists is set in a walk that lists versions, and gives each difference the size of its version. Without it, the
	// walk measures their space. That of a directory is divided among all that is in it, so the sum is what du shows.
	// A file with several names has its whole space under each.
	lists bool
	// only has the wanted names of each directory that is above a wanted path. Of any other, all are wanted.
	only map[string]wantedNames
	// skips, if set, reports whether a file is left out, with all below it. The time of a mirror is zero.
	skips   func(file, p string, at time.Time) bool
	allDirs bool // visit also gets the other archived directories, including those above a wanted path
}

// namesAbove returns walker.only for some paths, of which none is below another.
func namesAbove(paths ...string) map[string]wantedNames {
	only := make(map[string]wantedNames)
	for _, p := range paths {
		for p != "" {
			dir, name := merkle.SplitPath(p)
			if only[dir] == nil {
				only[dir] = make(wantedNames)
			}
			for _, form := range append(keptNames(name), name) {
				only[dir][form] = name
			}
			p = dir
		}
	}
	return only
}

// walkMirror visits all that is in a mirror, and divides some space among it. The top of the history is "".
func (w *walker) walkMirror(ctx context.Context, mirror string, space Space) error {
	dir := historyname.Mirrored(mirror)
	names, _, err := w.h.namesIn(&keptDir{file: path.Join(folder.HistoryDir, mirror), space: space}, w.only[dir])
	return cmp.Or(err, w.walk(ctx, dir, names))
}

// walk visits what some names keep of the directory dir, and all below it.
func (w *walker) walk(ctx context.Context, dir string, names []keptName) (err error) {
	slices.SortStableFunc(names, byBase)
	for len(names) > 0 && err == nil {
		same := 1
		for same < len(names) && names[same].base() == names[0].base() {
			same++
		}
		if err = ctx.Err(); err == nil {
			err = w.walkName(ctx, dir, names[:same])
		}
		names = names[same:]
	}
	return err
}

// walkName visits the versions of one name in dir, and then those below it.
func (w *walker) walkName(ctx context.Context, dir string, names []keptName) error {
	base := names[0].base()
	name := cmp.Or(w.only[dir][base], base)
	for i := 0; i < len(names) && name == base; i++ { // some may lack the note of a shortened name
		name = w.h.wholeName(names[i].file(), base)
	}
	p := merkle.Join(dir, name)
	var versions []stored
	var below []keptName
	for _, n := range names {
		file, at, share := n.file(), n.dir.at, n.dir.share()
		if at.IsZero() {
			at = KeptTime(n.name)
		}
		if w.skips != nil && w.skips(file, p, at) {
			continue
		}
		v, err := w.describe(file, p, at)
		v.space = v.space.plus(share)
		isVersion := v.File != "" && w.only[p] == nil
		if v.Kind == merkle.Dir.String() {
			var inside []keptName
			inside, isVersion, err = w.h.namesIn(&keptDir{file: file, at: at, space: v.space}, w.only[p])
			below, isVersion = append(below, inside...), isVersion || w.allDirs
		}
		if err != nil {
			return err
		}
		if isVersion && !at.IsZero() {
			versions = append(versions, v)
		}
	}
	if len(versions) > 0 {
		if err := w.visit(versions); err != nil {
			return err
		}
	}
	return w.walk(ctx, p, below)
}

// describe returns a file in the history, which was displaced from p at a time. It is zero if the file is gone.
func (w *walker) describe(file, p string, at time.Time) (v stored, err error) {
	var info safefs.Info
	var space Space
	if !w.lists {
		info, space = w.h.spaceOf(file)
	} else {
		info, err = w.h.root.Lstat(file)
	}
	if info.Kind == 0 {
		if twin := differencePath(file); twin != file && isDifference(twin) && ignoreNotKept(err) == nil {
			return w.describe(twin, p, at) // it may just have become a difference
		}
		return v, ignoreNotKept(err)
	}
	v = stored{Path: p, Time: at, Kind: folder.KindOf(info.Kind).String(), File: file, space: space}
	if info.Kind == safefs.Dir {
		return v, nil
	}
	v.Size, v.MTime = info.Size, time.Unix(0, info.MTime)
	if info.Links > 1 {
		v.link = &linkedFile{inode: info.Inode, space: space, names: int64(info.Links)}
	}
	if v.difference = info.Kind == safefs.File && isDifference(file); v.difference && w.lists {
		v.Size = w.h.versionSize(file)
	}
	return v, nil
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
