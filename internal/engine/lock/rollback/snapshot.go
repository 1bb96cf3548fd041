package rollback

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strconv"
	"time"

	"resonate/internal/folder"
	"resonate/locking"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/timers"
)

// This file copies a command's whole scope before the command begins, because a write in place would destroy the old
// content. The copies share their blocks with the originals if the file system supports that. rollback.go describes the
// whole.

const (
	beforeDir  = folder.StateDir + "/before" // a directory for each running command, with numbered copies
	beforeList = "list"                      // the saved paths; while it exists, the command may be undone
	beforeOver = "over"                      // the list's name once the command is undone, or will not be
)

// copyTries is how often a file that keeps changing is copied.
const copyTries = 3

// spareSpace is what copies leave free on the disk, in bytes.
const spareSpace = 64 << 20

// A savedPath describes a path as it was before a command began.
type savedPath struct {
	Path   []byte         `json:"path"`
	Info   safefs.Info    `json:"info"`
	Xattrs []safefs.Xattr `json:"xattrs,omitempty"` // of a directory
	Copy   int            `json:"copy,omitempty"`   // number of its copy, the same for all names; 0: a directory
	Inode  uint64         `json:"inode,omitempty"`  // of the copy
}

// A savedScope is the scope of a command, as the first line of the list of saved paths has it.
type savedScope struct {
	Kind     locking.ScopeKind `json:"kind"`
	Path     []byte            `json:"path"`
	Database bool              `json:"database,omitempty"` // the scope is one SQLite file
}

func (s savedScope) scope() locking.Scope { return locking.Scope{Kind: s.Kind, Path: string(s.Path)} }

// parts returns the scopes that are saved and restored: the command's, and for a database also its journals. A journal
// that stayed beside a restored database would damage it.
func (s savedScope) parts() []locking.Scope {
	parts := []locking.Scope{s.scope()}
	if s.Database {
		for _, p := range appfiles.Companions(string(s.Path)) {
			parts = append(parts, locking.Scope{Kind: locking.OnePath, Path: p})
		}
	}
	return parts
}

// A snapshot is the state of copying a command's scope before the command begins.
type snapshot struct {
	un     *Undoer
	ctx    context.Context
	dir    string
	list   []savedPath
	first  map[uint64]int    // by inode: the first of its names in list
	names  map[uint64]uint64 // by inode: how many of its names are in list
	latest int64             // the newest ctime in list
}

// save copies all files in s to dir, and writes the list. If a path could not be restored later, it fails and names
// that path.
func (un *Undoer) save(ctx context.Context, s locking.Scope, dir string) error {
	v := &snapshot{un: un, ctx: ctx, dir: dir, first: make(map[uint64]int), names: make(map[uint64]uint64)}
	if err := un.root.MkdirAll("before.mkdir", dir, 0o700); err != nil {
		return err
	}
	saved := savedScope{Kind: s.Kind, Path: []byte(s.Path), Database: appfiles.IsDatabase(un.root.OpenFile)(s.Path)}
	for _, part := range saved.parts() {
		if err := v.addTree(part.Path); err != nil {
			return err
		}
	}
	if err := v.checkLinks(); err != nil {
		return err
	}
	if wait := time.Until(time.Unix(0, v.latest).Add(un.tick)); wait > 0 { // else a write now would keep the ctime
		if err := timers.Sleep(ctx, min(wait, un.tick)); err != nil {
			return err
		}
	}
	if err := v.write(saved); err != nil {
		return err
	}
	return un.root.SyncTree(dir)
}

// checkLinks fails if a file has a hard link outside the scope, through which peers would see the command's writes.
// Ignored files do not count: no peer sees them.
func (v *snapshot) checkLinks() error {
	return v.un.loop.Try(v.ctx, func() error {
		for _, one := range v.list {
			if one.Info.Kind == safefs.File && one.Info.Links > v.names[one.Info.Inode] && !v.un.host.Ignores(string(one.Path)) {
				return fmt.Errorf("%s has a hard link outside the locked path, "+
					"which would change too: lock a directory that contains both", one.Path)
			}
		}
		return nil
	})
}

// addTree saves a path and all below it.
func (v *snapshot) addTree(p string) error {
	if v.ctx.Err() != nil {
		return context.Cause(v.ctx)
	}
	if p != "" {
		info, err := v.un.root.Lstat(p)
		if folder.Absent(err) {
			return nil
		}
		if err == nil {
			err = v.add(p, info)
		}
		if err != nil || info.Kind != safefs.Dir {
			return err
		}
	}
	entries, err := v.un.root.ReadDir(cmp.Or(p, "."))
	if err != nil {
		return err
	}
	for _, e := range entries {
		below := merkle.Join(p, e.Name)
		switch {
		case folder.IsOurs(below) || folder.IsBeside(below):
			continue
		case e.Name == folder.StateDir:
			return fmt.Errorf("%s is a separate synced folder, which cannot be rolled back: lock a path that does not contain it", p)
		}
		if err := v.addTree(below); err != nil {
			return err
		}
	}
	return nil
}

// add saves one path, whose stat is info. A file with several hard links is copied once.
func (v *snapshot) add(p string, info safefs.Info) (err error) {
	one := savedPath{Path: []byte(p), Info: info}
	switch first, known := v.first[info.Inode]; {
	case info.Kind == safefs.Other: // a socket, a pipe or a device is left alone
		return nil
	case info.Kind == safefs.Dir:
		one.Xattrs, _, err = v.un.root.Xattrs(p)
	case p == appfiles.SharedMemory(appfiles.Named(p).Root) && v.un.root.InUse(p): // the mount's cache of a mapped file cannot be restored
		err = errors.New("a program has its database open in WAL mode; close that first")
	case known:
		one.Copy, one.Inode = v.list[first].Copy, v.list[first].Inode
	default:
		v.first[info.Inode] = len(v.list)
		one.Copy = len(v.list) + 1
		one.Info, one.Inode, err = v.copy(p, v.dir+"/"+strconv.Itoa(one.Copy))
	}
	if err != nil {
		return fmt.Errorf("%s could not be rolled back: %w", p, err)
	}
	v.names[info.Inode]++
	v.latest = max(v.latest, one.Info.CTime)
	v.list = append(v.list, one)
	return nil
}

// copy copies a file or symlink with its attributes. It returns the stat of the original, and the inode of the copy.
func (v *snapshot) copy(p, to string) (info safefs.Info, inode uint64, err error) {
	for range copyTries {
		var after safefs.Info
		if info, err = v.un.root.Lstat(p); err == nil {
			err = v.un.saveAs(p, to, info)
		}
		if err == nil {
			after, err = v.un.root.Lstat(p)
		}
		if err != nil {
			return info, 0, err
		}
		if after == info {
			now, err := v.un.root.Lstat(to)
			return info, now.Inode, err
		}
		if err := v.un.root.Remove("before.remove", to); err != nil {
			return info, 0, err
		}
	}
	return info, 0, errors.New("a program is writing to it")
}

// saveAs copies the file or symlink at p, whose stat is info.
func (un *Undoer) saveAs(p, to string, info safefs.Info) error {
	if info.Kind == safefs.Symlink {
		target, err := un.root.Readlink(p)
		if err == nil {
			err = un.root.Symlink("before.symlink", target, to)
		}
		if err == nil {
			un.ownAs(to, info)
			err = un.root.SetMTime("before.mtime", to, info.MTime)
		}
		return err
	}
	from, err := un.root.OpenFile(p)
	if err != nil {
		return err
	}
	defer from.Close()
	f, err := un.root.Create("before.create", to, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(un.fillAs(f, from, info), f.Close())
}

// fillAs copies the content and all attributes of a file to a new one.
func (un *Undoer) fillAs(to, from *os.File, info safefs.Info) error {
	if !safefs.Clone(to, from) {
		if free, err := un.root.Free(); err == nil && free < uint64(info.Size)+spareSpace {
			return fmt.Errorf("there is no disk space for a copy of its %d bytes", info.Size)
		}
		if err := folder.CopySparse(to, from); err != nil {
			return err
		}
	}
	return un.copyAttributes(to, from, info)
}

// copyAttributes gives a file all attributes of another one, whose stat is info.
func (un *Undoer) copyAttributes(to, from *os.File, info safefs.Info) error {
	_ = safefs.Fchown(to, info.UID, info.GID) // a user who may not do this rarely has files of other users
	xattrs, _, err := safefs.FXattrs(from)
	if err != nil {
		return err
	}
	refused, err := un.root.FSetXattrs("before.xattrs", to, xattrs)
	if err == nil && len(refused) > 0 {
		err = fmt.Errorf("its attribute %s: %w", refused[0].Name, refused[0].Err)
	}
	return errors.Join(err, un.root.FchmodMTime(to, info.Mode, info.MTime))
}

// ownAs gives the file at p the owner in info, if this process may do that.
func (un *Undoer) ownAs(p string, info safefs.Info) {
	if now, err := un.root.Lstat(p); err == nil && (now.UID != info.UID || now.GID != info.GID) {
		_ = un.root.Chown("before.owner", p, info.UID, info.GID)
	}
}

// write stores the list of saved paths. From then on, the command can be undone.
func (v *snapshot) write(s savedScope) error {
	temp := v.dir + "/" + beforeList + folder.Partial
	f, err := v.un.root.Create("before.create", temp, 0o600)
	if err != nil {
		return err
	}
	enc := json.NewEncoder(f)
	err = enc.Encode(s)
	for i := range v.list {
		err = errors.Join(err, enc.Encode(&v.list[i]))
	}
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return v.un.root.Move("before.list", temp, v.dir+"/"+beforeList)
}

// readList reads a list of saved paths.
func (un *Undoer) readList(file string) (s savedScope, list []savedPath, err error) {
	f, err := un.root.OpenFile(file)
	if err != nil {
		return s, nil, err
	}
	defer f.Close()
	dec := json.NewDecoder(f)
	err = dec.Decode(&s)
	for err == nil {
		var one savedPath
		if err = dec.Decode(&one); err == nil {
			err = folder.Allowed(string(one.Path))
			list = append(list, one)
		}
	}
	if err != io.EOF || len(s.Path) == 0 && s.Kind != locking.Tree {
		return s, nil, fmt.Errorf("read %s: %w", file, err)
	}
	return s, list, nil
}

// discardCopies removes the copies in dir once their command cannot be undone any more. A file that an undo has swapped
// out of the folder may still be in a copy's place. That file goes to the history.
func (un *Undoer) discardCopies(dir string) error {
	_, list, err := un.readList(path.Join(dir, beforeOver))
	if err != nil && !folder.Absent(err) {
		return err
	}
	seen := make(map[int]bool)
	for _, one := range list {
		if one.Copy == 0 || seen[one.Copy] {
			continue
		}
		seen[one.Copy] = true
		name := path.Join(dir, strconv.Itoa(one.Copy))
		info, err := un.root.Lstat(name)
		switch {
		case folder.Absent(err):
			continue
		case err == nil && info.Inode == one.Inode:
			err = un.root.Remove("before.remove", name)
		case err == nil:
			err = un.placer.ToHistoryOf(name, string(one.Path))
		}
		if err != nil {
			return err
		}
	}
	return un.folder.RemoveTree(dir) // if the command never began, dir has only copies
}
