package filemanager

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/patterns"
	"resonate/internal/ui/traystate"
)

// lockHours is how long a lock from the menu lasts: a day's work.
const lockHours = 8

// An entry is an entry of the menu.
type entry struct {
	Action  string `json:"action"` // "": it only informs
	Label   string `json:"label"`
	Several bool   `json:"several"` // it also applies to several files at once
}

var (
	versionsEntry = entry{"versions", "Earlier Versions…", false}
	conflictEntry = entry{"conflict", "Resolve the Conflict…", false}
	problemEntry  = entry{"problem", "Show the Problem…", false}
	lockEntry     = entry{"lock", fmt.Sprintf("Lock for %d Hours", lockHours), true}
	unlockEntry   = entry{"unlock", "Unlock", true}
	pinEntry      = entry{"pin", "Always Keep on This Machine", true}
	unpinEntry    = entry{"unpin", "Free When Space Is Needed", true}
	inPinnedEntry = entry{"", "Kept with Its Directory", true}
	keepEntry     = entry{"keep", "Keep All of It on This Machine", true}
	freeEntry     = entry{"free", "Free Its Space on This Machine", true}
)

// A look is what is shown for a name. The zero look is nothing.
type look struct {
	state             control.PathState
	lock, keep, space entry // zero: none
}

// lookOf returns the look of a row of the directory dir.
func lookOf(dir string, row control.DirectoryRow, lazy, lockable bool) look {
	l, at := look{state: row.State}, path.Join(dir, row.Name)
	switch {
	case row.Lock != nil && isOwn(*row.Lock, at):
		l.lock = unlockEntry
	case row.Lock != nil:
		l.lock = entry{"", "Locked by " + display.Truncate(display.Owner(*row.Lock), 60), true}
	case lockable:
		l.lock = lockEntry
	}
	if row.Partly {
		l.keep = keepEntry
	}
	switch {
	case lazy && row.Pinned:
		l.space = unpinEntry
	case lazy && row.InPinned:
		l.space = inPinnedEntry
	case lazy:
		l.space = pinEntry
	case row.Directory && at != "":
		l.space = freeEntry
	}
	return l
}

// isOwn reports whether the menu may release a lock: it was taken here for exactly this path, and no running program or
// script depends on it. Those of scripts have no session.
func isOwn(l control.Lock, at string) bool {
	return l.Mine && l.State == "held" && l.Session && !l.Delegated && l.Program == "" && l.Resource.Path == at
}

func (l look) emblem() string {
	switch l.state {
	case "":
		return ""
	case control.PathConflict:
		return "emblem-resonate-problem"
	}
	return "emblem-resonate-" + string(l.state)
}

func (l look) menu() []entry {
	list := []entry{}
	switch l.state {
	case "":
		return list
	case control.PathConflict:
		list = append(list, conflictEntry)
	case control.PathProblem:
		list = append(list, problemEntry)
	}
	for _, e := range []entry{versionsEntry, l.lock, l.keep, l.space} {
		if e != (entry{}) {
			list = append(list, e)
		}
	}
	return list
}

// A target is a selected file or directory.
type target struct {
	*daemon
	file string // absolute
	rel  string // in the folder
}

// act carries out an entry of the menu. It stops at the first file for which that fails, and tells the user.
func (s *server) act(ctx context.Context, r request) {
	defer s.refresh()
	for _, uri := range r.URIs {
		t, err := s.find(uri)
		if err == nil {
			err = s.do(ctx, r.Action, t)
		}
		if err != nil {
			text := control.ErrorText(err)
			if advice := failure.Advice(err); advice != "" {
				text += "; " + advice
			}
			s.Notify(ctx, "That did not work for "+display.Name(filepath.Base(t.file)), display.Text(text))
			return
		}
	}
}

// find returns the file at a URI, in the innermost folder that has it.
func (s *server) find(uri string) (t target, err error) {
	file, _ := pathOf(uri)
	t.file = filepath.Join(locate.RealPath(filepath.Dir(file)), filepath.Base(file)) // it may be a symlink itself
	for _, f := range s.allFolders() {
		d := f.daemon.Load()
		if rel, ok := d.inFolder(t.file); ok && (t.daemon == nil || len(rel) < len(t.rel)) {
			t.daemon, t.rel = d, rel
		}
	}
	if t.daemon == nil {
		return t, errors.New("it is not in a folder that is being synced")
	}
	return t, nil
}

func (s *server) do(ctx context.Context, action string, t target) (err error) {
	switch action {
	case versionsEntry.Action:
		err = s.OpenPage(ctx, t.historyPlace())
	case conflictEntry.Action:
		err = s.OpenPage(ctx, traystate.Place(t.path, "conflicts"))
	case problemEntry.Action:
		err = s.OpenPage(ctx, traystate.Place(t.path, "files")) // the problems are above each tab
	case lockEntry.Action:
		err = t.lock(ctx, s.User)
	case unlockEntry.Action:
		err = t.unlock(ctx)
	case pinEntry.Action:
		_, err = control.Pin(ctx, t.client, []string{t.rel})
	case unpinEntry.Action:
		_, err = control.Unpin(ctx, t.client, []string{t.rel})
	case keepEntry.Action:
		err = t.client.Select(ctx, control.SelectionChange{Add: []string{t.rel}})
	case freeEntry.Action:
		err = t.free(ctx)
	default:
		err = fmt.Errorf("this resonate does not know the action %q: restart the file manager", action)
	}
	return err
}

// historyPlace returns the address of the target's versions on the web page. The page also uses the path in a form.
func (t target) historyPlace() string {
	return traystate.Place(t.path, "history") + strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape(t.rel))
}

func (t target) lock(ctx context.Context, user string) error {
	info, err := os.Lstat(t.file)
	if err != nil {
		return err
	}
	_, err = t.client.Lock(ctx, control.LockRequest{
		Resource: control.Resource{Path: t.rel, Below: info.IsDir()}, TTL: lockHours * time.Hour, Session: true, Owner: user,
	})
	if held, ok := errors.AsType[*control.HeldError](err); ok {
		return errors.New(display.LockedBy(held, time.Now()))
	}
	return err
}

func (t target) unlock(ctx context.Context) error {
	locks, err := t.client.Locks(ctx, control.Resource{Path: t.rel, Below: true})
	for _, l := range locks {
		if err == nil && isOwn(l, t.rel) {
			err = t.client.Unlock(ctx, l.ID)
		}
	}
	return err
}

// free unselects a directory. It fails if that is still on the disk when the daemon has done what it can.
func (t target) free(ctx context.Context) error {
	if t.rel == "" {
		return errors.New("the whole folder cannot be freed: choose directories in it")
	}
	if err := t.client.Select(ctx, control.SelectionChange{Remove: []string{t.rel}}); err != nil {
		return err
	}
	selection, err := patterns.AwaitFreed(ctx, t.client)
	for _, r := range selection.Remaining {
		if r.Path == t.rel {
			return errors.New("it is unselected, but is still on this disk: " + r.Cause)
		}
	}
	return err
}
