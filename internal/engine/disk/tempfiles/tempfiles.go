// Package tempfiles disposes of the temporary files of a folder, and retries what fails.
//
// A temporary file either holds only what this node has written, and is removed. Or it is a user's file that a swap has
// displaced, and is archived: moved to the history. Or it has a user's write that no version has, and returns to the
// folder. If that fails, as on a full disk, the file stays where it is, and is tried again each second.
package tempfiles

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"time"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/errkind"
)

// copyLimit is the default of Manager.CopyLimit.
const copyLimit = 32 << 20

// A Host is what a Manager needs of its replica. The loop calls its methods.
type Host interface {
	// Unprotect gives a displaced file its write bits back, if it has lost them to another node's lock.
	Unprotect(temp string)
	// Failed reports why a file has to be retried, or with nil that none is left to retry.
	Failed(cause error)
}

// A Manager has the temporary files of one folder that await another try. It belongs to the replica's loop, except
// where a method says otherwise.
type Manager struct {
	// CopyLimit is the size in bytes up to which the caller copies a file that cannot be renamed. A worker copies
	// larger ones. Tests lower it.
	CopyLimit int64

	folder  *folder.Folder
	history *historydir.History
	root    *safefs.Root
	loop    *loop.Loop
	host    Host

	strays map[string]stray // by temporary file
	beside *archiving       // during ArchiveBeside
}

// New returns the Manager of a folder.
func New(f *folder.Folder, h *historydir.History, l *loop.Loop, host Host) *Manager {
	return &Manager{CopyLimit: copyLimit, folder: f, history: h, root: f.Root, loop: l, host: host, strays: make(map[string]stray)}
}

// IsPending reports whether a temporary file awaits another try.
func (m *Manager) IsPending(temp string) bool {
	_, ok := m.strays[temp]
	return ok
}

// RetryNext is Retry for the next call of RetryDue, and reports no cause.
func (m *Manager) RetryNext(temp, path string) { m.strays[temp] = stray{path: path} }

// A stray is a temporary file that could not be removed or archived.
type stray struct {
	tree bool   // it is a directory, which is to be removed
	path string // the path that it was displaced from, for the history; "": it is to be removed
	back bool   // it is to be renamed to path instead
	next time.Time
}

// retryInterval is how often a stray is tried again.
const retryInterval = time.Second

// RemoveOrRetry removes a temporary file that never held a user's data.
func (m *Manager) RemoveOrRetry(l safefs.Label, temp string) {
	if err := m.root.Remove(l, temp); err != nil && !folder.Absent(err) {
		m.Retry(temp, "", err)
	}
}

// RemoveTreeOrRetry is RemoveOrRetry for a directory, with all that is in it.
func (m *Manager) RemoveTreeOrRetry(temp string) {
	if err := m.folder.RemoveTree(temp); err != nil && !folder.Absent(err) {
		m.Retry(temp, "", err)
		m.strays[temp] = stray{tree: true, next: m.strays[temp].next}
	}
}

// ArchiveOrRetry moves a file that was displaced from path to the history. If that fails, it stays a temporary file
// until the history can take it.
func (m *Manager) ArchiveOrRetry(temp, path string) {
	m.host.Unprotect(temp)
	if m.beside != nil {
		m.handOver(m.beside, &displaced{temp: temp, path: path})
	} else if err := m.Archive(temp, path); err != nil {
		m.Retry(temp, path, err)
	}
}

// ReturnOrRetry renames a file with a user's write to the new name to. If that directory is gone or forbids it, the
// file gets that name at the top of the folder.
func (m *Manager) ReturnOrRetry(temp, to string) {
	err := m.root.Move("apply.beside", temp, to)
	if dir, name := merkle.SplitPath(to); dir != "" && (folder.Absent(err) || errors.Is(err, fs.ErrPermission)) {
		err = m.root.Move("apply.beside", temp, name)
	}
	switch {
	case err == nil, folder.Absent(err):
	case errkind.Is(err, syscall.EXDEV, syscall.ENAMETOOLONG): // no retry can help
		m.ArchiveOrRetry(temp, to)
	default:
		m.Retry(temp, to, fmt.Errorf("return a changed file to the folder: %w", err))
		m.strays[temp] = stray{path: to, back: true, next: m.strays[temp].next}
	}
}

// Retry schedules another try for a temporary file, and reports the cause. path is where the file was displaced from,
// or "" if it is to be removed.
func (m *Manager) Retry(temp, path string, cause error) {
	m.strays[temp] = stray{path: path, next: time.Now().Add(retryInterval)}
	m.host.Failed(cause)
	m.loop.WakeIn(retryInterval)
}

// RetryDue tries again what is due. The loop calls it in each turn.
func (m *Manager) RetryDue(now time.Time) {
	for temp, l := range m.strays {
		if wait := l.next.Sub(now); wait > 0 {
			m.loop.WakeIn(wait)
			continue
		}
		delete(m.strays, temp)
		if l.back {
			m.ReturnOrRetry(temp, l.path)
		} else if l.tree {
			m.RemoveTreeOrRetry(temp)
		} else if l.path == "" {
			m.RemoveOrRetry("leftover.remove", temp)
		} else if _, err := m.root.Lstat(temp); !folder.Absent(err) {
			m.ArchiveOrRetry(temp, l.path)
		}
		if len(m.strays) == 0 {
			m.host.Failed(nil)
		}
	}
}

// Recover disposes of a temporary file that an earlier run has left in a user's directory. It may be a displaced file.
func (m *Manager) Recover(path string) {
	_, name := merkle.SplitPath(path)
	switch {
	case m.folder.OfThisRun(name): // still in use
	case strings.HasSuffix(name, folder.Partial):
		m.RemoveOrRetry("recover.remove", path)
	default:
		m.ArchiveOrRetry(path, "lost+found/"+name)
	}
}

// PrepareHistory creates the directory in the history for the files of dir. Any goroutine may call it.
func (m *Manager) PrepareHistory(dir string) {
	_ = m.root.MkdirAll("history.ahead", historydir.MirrorPath(dir), 0o700) // Archive tries again, and reports it
}

// Archive moves the file at from to the history of the path p. Any goroutine may call it.
func (m *Manager) Archive(from, p string) error {
	err := m.history.Keep(from, p)
	if !errkind.Is(err, syscall.EXDEV) || strings.HasPrefix(from, folder.TmpDir+"/") {
		return err
	}
	info, err := m.root.Lstat(from) // it cannot be renamed into the history, so it is copied
	if err != nil {
		return err
	}
	if info.Size <= m.CopyLimit {
		return m.copyToHistory(from, p)
	}
	m.loop.Go(func() {
		if err := m.copyToHistory(from, p); err != nil {
			m.loop.Post(func() { m.Retry(from, p, err) })
		}
	})
	return nil
}

// copyToHistory copies a file to the history, and removes it. It fails if the file changes meanwhile.
func (m *Manager) copyToHistory(from, p string) error {
	before, err := m.root.Lstat(from)
	if err != nil {
		return err
	}
	temp := m.folder.TempName()
	if _, err = m.folder.CopyFile(from, temp+folder.Partial); err != nil {
		return err
	}
	if after, statErr := m.root.Lstat(from); statErr != nil || !m.isCopy(temp+folder.Partial, from, before, after) {
		err = errors.Join(statErr, catalog.ErrChanged) // a program is still writing to it
	} else {
		err = m.Archive(temp+folder.Partial, p)
	}
	if err != nil {
		return errors.Join(err, m.root.Remove("apart.remove", temp+folder.Partial))
	}
	return m.root.Remove("apart.remove", from)
}

// isCopy reports whether temp has the content of the file from, which before and after describe around the copying.
// FUSE may show the ctime and the links of a moved file late. If only those differ, the contents decide.
func (m *Manager) isCopy(temp, from string, before, after safefs.Info) bool {
	if before == after {
		return true
	}
	if before.CTime, before.Links = after.CTime, after.Links; before != after {
		return false
	}
	if after.Kind != safefs.File { // a symlink cannot be written to
		return true
	}
	copied, buf, copyErr := m.folder.ContentOf(temp, nil)
	original, _, err := m.folder.ContentOf(from, buf)
	now, statErr := m.root.Lstat(from)
	return errors.Join(copyErr, err, statErr) == nil && copied == original && now == after
}
