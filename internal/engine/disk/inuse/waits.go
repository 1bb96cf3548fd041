package inuse

import (
	"slices"
	"time"

	"resonate/internal/engine/state/problems"
	"resonate/merkle"
)

// Not every system reports a close, so a waiting version is polled.
const (
	quiet = 2 * time.Second // how long it is retried often, and not reported
	often = 20 * time.Millisecond
	pause = time.Second
)

// A scan of a file that keeps changing must not clear the problem, so it has its own owner.
const owner problems.Owner = "in use"

type wait struct {
	Reason
	version  merkle.Vector
	since    time.Time
	checked  time.Time // when the reason was last found to hold
	reported bool
	wasOpen  bool // a program here has had that very file open, whatever the reason is by now
}

// A Host is the replica.
type Host interface {
	IsOpen(file string) bool
	// Awaits reports whether a version of path is queued, or the tree lacks the given one.
	Awaits(path string, version merkle.Vector) bool
}

// Waits lists the waiting paths, and reports them as problems. A wait outlasts its version, which a later one may
// replace, and the session, which is short for a store or a pass. It belongs to the replica's loop.
type Waits struct {
	host     Host
	problems *problems.Set
	byPath   map[string]*wait
}

// NewWaits returns an empty list.
func NewWaits(h Host, p *problems.Set) *Waits {
	return &Waits{host: h, problems: p, byPath: make(map[string]*wait)}
}

// Note records that a version of path has to wait, and returns when to try it again. All reported paths get the same
// time, so that the files of a database arrive together.
func (ws *Waits) Note(path string, version merkle.Vector, why Reason, now time.Time) (retry time.Time) {
	w := ws.byPath[path]
	if w == nil {
		w = &wait{since: now}
		ws.byPath[path] = w
	}
	w.Reason, w.version, w.checked = why, version, now
	w.wasOpen = w.wasOpen || why.Peer == "" && why.File == path
	if w.reported = now.Sub(w.since) >= quiet; !w.reported {
		return now.Add(often)
	}
	cause, remedy := why.explain(path)
	ws.problems.Report(owner, path, cause, remedy)
	return now.Add(pause - now.Sub(now.Truncate(pause)))
}

// Len returns how many paths wait.
func (ws *Waits) Len() int { return len(ws.byPath) }

// Reported returns what path waits for, if that has lasted long enough to be a problem.
func (ws *Waits) Reported(path string) (Reason, bool) {
	if w := ws.byPath[path]; w != nil && w.reported {
		return w.Reason, true
	}
	return Reason{}, false
}

// Lasts reports whether the wait of path is reported, or is for a file that another path is reported to wait for.
func (ws *Waits) Lasts(path string) bool {
	w := ws.byPath[path]
	return w != nil && (w.reported || slices.Contains(ws.Files(), w.File))
}

// Files returns the open files for which reported paths wait, sorted.
func (ws *Waits) Files() (files []string) {
	for _, w := range ws.byPath {
		if w.reported && w.Peer == "" {
			files = append(files, w.File)
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}

// ForPrograms returns the reported paths whose versions wait for a program on this machine, sorted.
func (ws *Waits) ForPrograms() (paths []string) {
	for path, w := range ws.byPath {
		if w.reported && w.Peer == "" {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

// Since returns since when a version of path waits for a program that has that very file open, or had until just now.
func (ws *Waits) Since(path string) (since time.Time, waits bool) {
	if w := ws.byPath[path]; w != nil && w.wasOpen {
		return w.since, true
	}
	return time.Time{}, false
}

// EndIfClosed ends the wait of path if its file is no longer open, and reports whether it did.
func (ws *Waits) EndIfClosed(path string) bool {
	w := ws.byPath[path]
	if w == nil || w.Peer != "" || ws.host.IsOpen(w.File) {
		return false
	}
	ws.end(path)
	return true
}

// Expire ends the waits that are over.
func (ws *Waits) Expire(now time.Time) {
	for path, w := range ws.byPath {
		switch {
		case !ws.host.Awaits(path, w.version):
			ws.end(path)
		case now.Sub(w.checked) < 2*pause: // its version is still being retried
		case w.Peer == "" && ws.host.IsOpen(w.File):
			ws.Note(path, w.version, w.Reason, now)
		default:
			ws.end(path)
		}
	}
}

func (ws *Waits) end(path string) {
	delete(ws.byPath, path)
	ws.problems.Clear(owner, path)
}
