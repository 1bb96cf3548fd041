package rollback

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"time"

	"resonate/internal/folder"
	"resonate/locking"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/text/quote"
)

// This file undoes a command from the copies of snapshot.go. Each step can be repeated, so that the next run can finish
// an interrupted undo. rollback.go describes the whole.

// A restorer brings the files in a scope back to the state in a saved list.
type restorer struct {
	un      *Undoer
	dir     string // the directory with the copies from before the command
	was     map[string]*savedPath
	first   map[int]string // by the number of a copy: its first path
	changed int
	failed  int
	err     error // the first failure
}

// all restores a scope in three passes: it moves new paths to the history, puts the saved paths back, and restores the
// attributes of directories, deepest first.
func (b *restorer) all(parts []locking.Scope, list []savedPath) {
	for i := range list {
		b.was[string(list[i].Path)] = &list[i]
	}
	for _, part := range parts {
		b.clear(part.Path)
	}
	b.each(list, b.put)
	dirs := slices.DeleteFunc(slices.Clone(list), func(one savedPath) bool { return one.Copy != 0 })
	slices.Reverse(dirs)
	b.each(dirs, b.finishDir)
}

// undoTurn limits how long one turn of the loop restores files.
const undoTurn = 5 * time.Millisecond

// each calls do in the loop for every saved path, for many paths in each turn.
func (b *restorer) each(list []savedPath, do func(one *savedPath) error) {
	for stopped := error(nil); stopped == nil && len(list) > 0; {
		stopped = b.un.loop.Do(b.un.ctx, func() {
			for end := time.Now().Add(undoTurn); len(list) > 0 && time.Now().Before(end); list = list[1:] {
				b.failedAt(string(list[0].Path), do(&list[0]))
			}
		})
	}
}

// try runs do on the loop, and notes its failure.
func (b *restorer) try(path string, do func() error) {
	_ = b.un.loop.Do(b.un.ctx, func() { b.failedAt(path, do()) }) // when the node ends, its next run continues
}

// failedAt notes a failure, if err is one. A failure does not stop the undo.
func (b *restorer) failedAt(path string, err error) {
	if err == nil {
		return
	}
	if b.failed++; b.err == nil {
		b.err = fmt.Errorf("%s: %w", path, err)
	}
	b.un.log.Warn("cannot roll back a command's change of this path",
		"path", path, "cause", err, "remedy", "resonate restore "+quote.ShellPath(path))
}

func (b *restorer) error() error {
	if b.failed == 0 {
		return nil
	}
	return fmt.Errorf("%d paths could not be rolled back; the missing files are in the history; the first: %w", b.failed, b.err)
}

// clear moves to the history each path at or below p that is new, has become a directory, or has ceased to be one.
func (b *restorer) clear(p string) {
	un := b.un
	if p != "" {
		info, err := un.root.Lstat(p)
		was := b.was[p]
		switch {
		case err != nil, info.Kind == safefs.Other:
			return
		case was == nil, (was.Info.Kind == safefs.Dir) != (info.Kind == safefs.Dir):
			b.changed++
			b.try(p, func() error { return un.host.InWritable(p, func() error { return un.placer.ToHistory(p) }) })
			return
		case info.Kind != safefs.Dir:
			return
		case info.Mode&0o700 != 0o700:
			b.try(p, func() error { return un.root.Chmod("undo.chmod", p, info.Mode|0o700) })
		}
	}
	entries, err := un.root.ReadDir(cmp.Or(p, "."))
	if err != nil {
		b.try(p, func() error { return err })
	}
	for _, e := range entries {
		if below := merkle.Join(p, e.Name); !folder.IsOurs(below) && !folder.IsBeside(below) {
			b.clear(below)
		}
	}
}

// put restores one saved path, unless it is unchanged. A later name of a file with hard links is linked to the first.
func (b *restorer) put(one *savedPath) error {
	un, p := b.un, string(one.Path)
	now, err := un.root.Lstat(p)
	if one.Copy == 0 {
		if err == nil {
			return nil
		}
		b.changed++
		return un.host.InWritable(p, func() error { return un.placer.AddDir("undo.mkdir", p, 0o700) })
	}
	first, linked := b.first[one.Copy]
	if !linked {
		b.first[one.Copy] = p
	}
	if err == nil && now == one.Info {
		return nil
	}
	temp := path.Join(b.dir, strconv.Itoa(one.Copy))
	if linked {
		at, statErr := un.root.Lstat(first)
		if statErr != nil || err == nil && at.Inode == now.Inode {
			return statErr
		}
		temp = un.folder.TempName()
		if err := un.root.Link("undo.link", first, temp); err != nil {
			return err
		}
	} else if info, err := un.root.Lstat(temp); folder.Absent(err) || err == nil && info.Inode != one.Inode {
		return nil // an earlier run has already moved the copy into place
	}
	b.changed++
	if !linked && err == nil && now.Kind == safefs.File && now.Inode == one.Info.Inode && un.root.InUse(p) {
		return un.overwrite(p, temp, one.Info)
	}
	return un.host.Swap(temp, p)
}

// overwrite restores a file that a program has open, from the copy at temp. After a swap, the program would go on with
// the command's content, and its later writes would be lost. The copy stays, so that the next run can repeat this.
func (un *Undoer) overwrite(p, temp string, was safefs.Info) error {
	return un.placer.Overwrite("undo.overwrite", temp, p, func(to, from *os.File) error {
		// The file is truncated last, because a program may have it mapped.
		return errors.Join(to.Truncate(was.Size), un.copyAttributes(to, from, was))
	})
}

// finishDir restores the attributes of a directory, after its contents are back.
func (b *restorer) finishDir(one *savedPath) error {
	un, p := b.un, string(one.Path)
	now, err := un.root.Lstat(p)
	if err != nil || now == one.Info {
		return err
	}
	un.ownAs(p, one.Info)
	if _, err := un.root.SetXattrs("undo.xattrs", p, one.Xattrs); err != nil {
		return err
	}
	if now, err = un.root.Lstat(p); err == nil && now.Mode != one.Info.Mode && !un.root.RefusesChmod() {
		err = un.root.Chmod("undo.chmod", p, one.Info.Mode)
	}
	if err == nil {
		err = un.root.SetMTime("undo.mtime", p, one.Info.MTime)
	}
	return err
}
