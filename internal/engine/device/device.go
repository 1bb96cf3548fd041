package device

import (
	"cmp"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/time/rate"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/diskspace"
	"resonate/pkg/fs/safefs"
)

// A device has what the sessions of one device share. Its view of the folder differs from the disk while it saves a
// file: see staging.go. The caller of a method holds the mutex, unless the method says otherwise.
type device struct {
	*Server
	Login
	log      *slog.Logger
	refusals rate.Sometimes // limits their lines in the log

	mu       sync.Mutex
	sessions int
	listed   int // the entries of all open directories
	versions versions
	uploads  map[string]*upload // that are open
	lastSlow span               // see noteUpload
	staged   map[string]*staged
	hidden   map[string]time.Time // since when
	recent   map[string]time.Time // the uploads that have a temporary name in the folder, and since when
	private  privateFiles
}

func (s *Server) newDevice(l Login) *device {
	log := s.Log.With("device", l.Name)
	d := &device{
		Server: s, Login: l, log: log, refusals: rate.Sometimes{First: 20, Interval: 10 * time.Second},
		versions: versions{root: s.Folder.Root, log: log, known: make(map[string]pathRecord)},
		uploads:  make(map[string]*upload), staged: make(map[string]*staged), hidden: make(map[string]time.Time),
		recent: make(map[string]time.Time),
	}
	d.versions.horizon, d.private.removed = d.horizon, make(map[string]uint32)
	return d
}

// view is stat that also sees the open uploads.
func (d *device) view(path string) (safefs.Info, error) {
	if u := d.uploads[path]; u != nil && u.started {
		return d.Folder.Root.Lstat(u.temp)
	}
	return d.stat(path)
}

// stat describes a path as the device sees it.
func (d *device) stat(path string) (safefs.Info, error) {
	if st := d.staged[path]; st != nil {
		return d.Folder.Root.Lstat(st.file)
	}
	if d.hides(path) {
		return safefs.Info{}, fs.ErrNotExist
	}
	return d.statDisk(path)
}

func (d *device) hides(path string) bool {
	_, hidden := d.hidden[path]
	return hidden
}

// change checks that the device may change a path, and has the loop do that. The action is for the audit.
func (d *device) change(path string, kind safefs.Kind, action string, do func() error) error {
	if err := d.checkUnlocked(path, kind == safefs.Dir); err != nil {
		return err
	}
	return d.onLoop(func() error {
		_, err := d.writable(path, kind)
		if err == nil {
			err = do()
		}
		if err == nil && action != "" {
			d.Host.Note(d.Name, path, action)
			d.log.Debug("a device has changed the folder", "path", path, "action", action)
		}
		return err
	})
}

func (d *device) mkdir(path string) error {
	if d.staged[path] != nil || path == d.Dir.Path {
		return fs.ErrExist
	}
	if err := d.Room.Demand(diskspace.Dir); err != nil {
		return err
	}
	mode := d.dirMode(path, 0o755)
	return d.change(path, safefs.Dir, "created", func() error { return d.Writer.Mkdir(path, mode) })
}

// remove removes a file, or only hides it if a temporary upload is to replace it.
func (d *device) remove(path string, kind safefs.Kind) error {
	info, err := d.stat(path)
	switch {
	case err != nil:
		return err
	case info.Kind != kind && kind == safefs.Dir:
		return syscall.ENOTDIR
	case info.Kind != kind:
		return syscall.EISDIR
	case d.staged[path] != nil:
		return d.dropStaged(path)
	case kind == safefs.Dir && len(d.stagedBelow(path)) > 0:
		return syscall.ENOTEMPTY
	case kind == safefs.File && d.isSaving(path):
		return d.hide(path)
	}
	if err := d.checkDatabase(path, false); err != nil {
		return err
	}
	freed := newFreeing(info, path)
	freed.removed = true
	err = d.change(path, kind, "deleted", func() error { return d.Writer.Remove(path, kind) })
	if err == nil {
		d.versions.set(path, d.versions.known[path].afterFreeing(freed))
		d.private.noteRemoved(path, info)
	}
	return err
}

func (d *device) setMTime(path string, mtime int64) error {
	if st := d.staged[path]; st != nil {
		return d.Folder.Root.SetMTime("upload.mtime", st.file, mtime)
	}
	info, err := d.stat(path)
	if err != nil || info.MTime == mtime || path == d.Dir.Path {
		return err
	}
	return d.change(path, info.Kind, "set its time", func() error { return d.Writer.SetMTime(path, mtime) })
}

// flush puts a file and the names that lead to it on the disk. A device may delete its own copy as soon as it has an
// answer. The caller need not hold the mutex.
func (d *device) flush(file string) error {
	paths := []string{file}
	for file != "" {
		file, _ = merkle.SplitPath(file)
		paths = append(paths, file)
	}
	// What has gone meanwhile was moved or replaced by somebody who flushes it.
	return cmp.Or(slices.DeleteFunc(d.Folder.Root.SyncEach(paths), folder.Absent)...)
}
