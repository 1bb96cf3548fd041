// Package probe finds out what a disk cannot do, by trying it in the folder's temporary directory. A node does that
// once, at its start. Only chmod is tried earlier, by folder.Claim: the recovery from a crash needs the answer.
package probe

import (
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"syscall"
	"time"

	"resonate/internal/engine/disk/fsclock"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/folder"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/errkind"
)

// Limits say which paths a file system cannot store, and what it cannot report.
type Limits struct {
	FoldsNames     bool // it treats different spellings as one name
	RefusesNames   bool
	NoSymlinks     bool
	NoOutwardLinks bool // a link cannot be read if its target is absolute or has "..", as on sshfs

	HidesOpenFiles bool // it does not show that a program has a file open for writing
}

// Run runs all probes. It records in f whether there are leases and hard links, what a file's ID proves, and how
// precise the times are. If a probe fails, it assumes a coarse clock, and otherwise that the file system behaves well.
func Run(f *folder.Folder, t *tempfiles.Manager, log *slog.Logger) (l Limits) {
	dir := f.Root.Name()
	err := f.Root.TryLeases("lease.probe", folder.TmpDir)
	if err != nil {
		log.Debug("cannot determine whether this file system supports leases", "dir", dir, "cause", err)
	}
	l.HidesOpenFiles = hidesOpenFiles(f, t)
	if l.FoldsNames, err = f.Root.FoldsNames("unstorable.probe", folder.TmpDir); err != nil {
		log.Warn("cannot determine how this file system compares names", "dir", dir, "cause", err)
	}
	if l.FoldsNames {
		f.Root.ExactNames(folder.StateDir)
		log.Info("this file system ignores case or Unicode normalization in names", "dir", dir)
	}
	for _, name := range []string{"a:b", "a\x01", "a.", "\u00e9", "\xff", strings.Repeat("n", 255)} {
		l.RefusesNames = l.RefusesNames || Name(f, t, name, l.FoldsNames) != nil
	}
	symlinks(f, t, &l)
	if l.FoldsNames || l.NoSymlinks || f.Volume.Renumbers {
		hardLinks(f, t)
	}
	if err := fileIDs(f); err != nil {
		log.Debug("cannot determine whether a file keeps its ID when it moves", "dir", dir, "cause", err)
	}
	f.Volume.Tick = clockTick(f, t, log)
	return l
}

// ErrRefused reports that a name cannot be created.
var ErrRefused = errors.New("this file system does not allow the name")

// ErrRespelled reports that a name is not kept as it was given.
var ErrRespelled = errors.New("the file system would change its spelling")

// MayBeName reports whether an error may mean that the file system refuses a name.
func MayBeName(err error) bool {
	return errkind.Is(err, syscall.EINVAL, syscall.EILSEQ, syscall.ENAMETOOLONG)
}

// Name tries to create a file with a name, and returns an error if the name is refused. folds is Limits.FoldsNames.
func Name(f *folder.Folder, t *tempfiles.Manager, name string, folds bool) error {
	at := folder.TmpDir + "/" + name
	file, err := f.Root.Create("unstorable.probe", at, 0o600)
	if MayBeName(err) {
		return err
	}
	if errors.Is(err, fs.ErrNotExist) { // as exFAT's FUSE driver refuses a name
		if _, err := f.Root.Lstat(folder.TmpDir); err == nil {
			return ErrRefused
		}
	}
	if err != nil {
		return nil // the name need not be the cause
	}
	_ = file.Close() // nothing was written
	if folds {
		entries, _ := f.Root.ReadDir(folder.TmpDir)
		if !slices.ContainsFunc(entries, func(e safefs.Entry) bool { return e.Name == name }) {
			err = ErrRespelled
		}
	}
	t.RemoveOrRetry("unstorable.probe", at)
	return err
}

// hidesOpenFiles reports whether a file that is open for writing is not found to be. It must run after TryLeases.
func hidesOpenFiles(f *folder.Folder, t *tempfiles.Manager) bool {
	name := f.TempName() + folder.Partial
	file, err := f.Root.Create("lease.probe", name, 0o600)
	if err != nil {
		return false
	}
	defer t.RemoveOrRetry("lease.probe", name)
	defer file.Close()
	if _, err := file.Write([]byte{0}); err != nil { // a system that guesses takes a new, empty file for an open one
		return false
	}
	busy, err := f.Root.BusyWriting(name)
	return !busy || err != nil
}

// symlinks creates a link that leads upward, to nothing, and tries to read it and to set its time.
func symlinks(f *folder.Folder, t *tempfiles.Manager, l *Limits) {
	link := f.TempName() + folder.Partial
	if err := f.Root.Symlink("unstorable.probe", "../probe", link); err != nil {
		l.NoSymlinks = folder.LacksSymlinks(err)
		return
	}
	defer t.RemoveOrRetry("unstorable.probe", link)
	_, err := f.Root.Readlink(link)
	l.NoOutwardLinks = errors.Is(err, fs.ErrPermission)
	f.NoLinkTimes = folder.Absent(f.Root.SetMTime("unstorable.probe", link, 0))
}

// hardLinks tries to give a new file a second name. A file system that can do that has inodes, whatever its type,
// unless it shows the two names as different files, as sshfs does. Such links are of no use.
func hardLinks(f *folder.Folder, t *tempfiles.Manager) {
	name, link := f.TempName()+folder.Partial, f.TempName()+folder.Partial
	file, err := f.Root.Create("unstorable.probe", name, 0o600)
	if err != nil {
		return
	}
	_ = file.Close() // nothing was written
	defer t.RemoveOrRetry("unstorable.probe", name)
	if err = f.Root.Link("unstorable.probe", name, link); err != nil {
		f.NoHardLinks = folder.LacksSymlinks(err) // the same errors mean that for hard links
		return
	}
	defer t.RemoveOrRetry("unstorable.probe", link)
	first, err := f.Root.Lstat(name)
	second, linkErr := f.Root.Lstat(link)
	f.NoHardLinks = err == nil && linkErr == nil && first.Inode != second.Inode
	f.Volume.Renumbers = f.Volume.Renumbers && f.NoHardLinks
}

// fileIDs finds out whether a file keeps its ID when it moves to another directory, and sets Volume.Positional.
func fileIDs(f *folder.Folder) (err error) {
	const label = "id.probe"
	dir := f.TempName() + folder.Partial
	if err := f.Root.Mkdir(label, dir, 0o700); err != nil {
		return err
	}
	from, to := f.TempName()+folder.Partial, dir+"/moved"
	defer func() {
		err = errors.Join(err, folder.IgnoreMissing(f.Root.Remove(label, from)), folder.IgnoreMissing(f.Root.Remove(label, to)),
			f.Root.RemoveDir(label, dir))
	}()
	before, err := f.Root.WriteFile(label, from, nil, 0o600, 0)
	if err != nil {
		return err
	}
	after, err := f.Root.MoveAndStat(label, from, to)
	if after.Kind != 0 {
		f.Volume.Positional = after.Inode != before.Inode
	}
	return err
}

// clockTick measures a tick: it changes a temporary file until its ctime changes. It adds the lag of the file system's
// clock, which may be a server's.
func clockTick(f *folder.Folder, t *tempfiles.Manager, log *slog.Logger) time.Duration {
	tick := fsclock.Longest
	name := f.TempName() + folder.Partial
	first, err := f.Root.WriteFile("tick.probe", name, nil, 0o600, 0)
	for begun := time.Now(); err == nil && time.Since(begun) < fsclock.Fine; {
		now, then := safefs.Info{}, time.Now()
		if err = f.Root.SetMTime("tick.probe", name, 0); err == nil {
			now, err = f.Root.Lstat(name)
		}
		if step := now.CTime - first.CTime; err == nil && step > 0 {
			tick = 2*time.Duration(step) + max(0, then.Sub(time.Unix(0, now.CTime)))
			break
		}
	}
	if err != nil {
		log.Debug("cannot determine this file system's timestamp precision", "dir", f.Root.Name(), "cause", err)
	}
	t.RemoveOrRetry("tick.remove", name)
	return tick
}
