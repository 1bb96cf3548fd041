package control

import (
	"context"
	"strings"
	"time"
)

// A DirectoryView has the states of a directory and of the names in it.
type DirectoryView struct {
	Rows []DirectoryRow `json:"rows"` // in no order
	// NoLocks is set if locks are unavailable, so that no row shows one.
	NoLocks bool `json:"no_locks,omitempty"`
}

// A DirectoryRow is the state of one name. That of a directory covers all that is below it, except for locks.
type DirectoryRow struct {
	Name      string    `json:"name"` // "": the directory itself
	State     PathState `json:"state"`
	Directory bool      `json:"directory,omitempty"`
	Partly    bool      `json:"partly,omitempty"`    // it is a directory that is not selected in full
	Pinned    bool      `json:"pinned,omitempty"`    // it has a pin of its own
	InPinned  bool      `json:"in_pinned,omitempty"` // a directory above it has one
	Lock      *Lock     `json:"lock,omitempty"`      // one that covers it; that of another machine if there is one
}

// A PathState sums up a path.
type PathState string

// The states. If several apply, a path has the last.
const (
	PathSynced    PathState = "synced"    // it is here, and has reached another machine or the store
	PathElsewhere PathState = "elsewhere" // it is not downloaded
	PathSyncing   PathState = "syncing"   // it is on its way, or only on this machine
	PathLocked    PathState = "locked"    // another machine has locked it
	PathProblem   PathState = "problem"   // it cannot be synced, or needs approval
	PathConflict  PathState = "conflict"
)

// A wireView is a DirectoryView in JSON. A MarshalJSON method of each row would be several times slower.
type wireView struct {
	DirectoryView
	Exact map[int][]byte `json:"names_base64,omitempty"` // the names that are not UTF-8, by the index of their row
}

// ViewDirectory calls [Daemon.Directory].
func ViewDirectory(ctx context.Context, c *Client, path string) (DirectoryView, error) {
	v, err := callDirectory(ctx, c, path)
	for i := range v.Rows {
		if name, ok := v.Exact[i]; ok {
			v.Rows[i].Name = string(name)
		}
	}
	return v.DirectoryView, err
}

// locksTime is how long the view of a directory waits for the list of locks.
const locksTime = 2 * time.Second

func (s *server) directory(ctx context.Context, dir string) (wireView, error) {
	v, err := s.Directory(ctx, dir)
	if err == nil && !v.NoLocks {
		ctx, cancel := context.WithTimeout(ctx, locksTime)
		defer cancel()
		locks, err := s.Locks(ctx, Resource{Path: dir, Below: true})
		v.NoLocks = err != nil
		v.addLocks(dir, locks)
	}
	v.Rows = notNil(v.Rows)
	out := wireView{v, make(map[int][]byte)}
	for i, row := range v.Rows {
		if name := exactBytes(row.Name); name != nil {
			out.Exact[i] = name
		}
	}
	return out, err
}

// addLocks gives the rows of dir the locks of users and programs.
func (v DirectoryView) addLocks(dir string, locks []Lock) {
	var whole *Lock // covers all rows
	byName := make(map[string]*Lock)
	for i, l := range locks {
		path := l.Resource.Path
		switch {
		case l.State != "held" || l.Delegated || l.Resource.Name != "":
		case l.Resource.Below && (path == "" || strings.HasPrefix(dir+"/", path+"/")):
			whole = foreignFirst(whole, &locks[i])
		case path == dir:
			byName[""] = foreignFirst(byName[""], &locks[i])
		case dir == "" || strings.HasPrefix(path, dir+"/"):
			name := strings.TrimPrefix(path, dir+"/") // one that is deeper matches no row
			byName[name] = foreignFirst(byName[name], &locks[i])
		}
	}
	for i := range v.Rows {
		row := &v.Rows[i]
		row.Lock = foreignFirst(byName[row.Name], whole)
		if row.Lock != nil && !row.Lock.Mine && row.State != PathProblem && row.State != PathConflict {
			row.State = PathLocked
		}
	}
}

// foreignFirst returns a, unless that is nil or only b belongs to another machine.
func foreignFirst(a, b *Lock) *Lock {
	if a == nil || a.Mine && b != nil && !b.Mine {
		return b
	}
	return a
}
