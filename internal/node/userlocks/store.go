package userlocks

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/locking"
	"resonate/pkg/timers"
)

// A free lock outlives the daemon. The next one learns of it from the table. But it may start without a network, as on
// a trip, so long locks also have a file in the state directory.

const (
	// The first line of a file has the lock's ID, its kind, its expiry in seconds, and its first, home and next name.
	// Each further line has a claim: its ID, its token, and its name.
	lockFormat  = "%x %d %d %q %q %q\n"
	claimFormat = "%x %d %d %q\n"
	soleLine    = "exclusive\n" // the last line of such a lock

	longLock = 45 * time.Second // more than that of a command, less than the shortest -offline
)

// save writes the file of d, or removes it if the lock has ended. The caller holds the mutex.
func (ds *documents) save(d *document) {
	if !d.saved && (!ds.lists(d) || !d.free || d.stays || time.Until(d.until) < longLock) {
		return
	}
	file := statefile.HeldLocks.For(hex.EncodeToString(d.id[:len(family{})]))
	var err error
	if d.saved = ds.lists(d); !d.saved {
		err = file.Remove(ds.l.files.State())
	} else {
		err = file.Write(ds.l.files.State(), d.encode())
	}
	if err != nil {
		ds.l.log.Debug("cannot save a lock: after a restart it follows renames only if the voters are reachable", "cause", err)
	}
}

func (d *document) encode() []byte {
	text := fmt.Appendf(nil, lockFormat, d.id, d.first.Kind, d.until.Unix(), d.first.Path, d.home, d.next)
	for _, c := range d.claims {
		text = fmt.Appendf(text, claimFormat, c.id, c.token.Generation, c.token.Index, c.scope.Path)
	}
	if d.sole {
		text = append(text, soleLine...)
	}
	return text
}

// decodeDocument reads what encode wrote. It returns nil if a crash has cut that short.
func decodeDocument(text string) *document {
	d := &document{free: true, saved: true, moved: time.Now()}
	var id []byte
	var until int64
	head, rest, _ := strings.Cut(text, "\n")
	if _, err := fmt.Sscanf(head+"\n", lockFormat, &id, &d.first.Kind, &until, &d.first.Path, &d.home, &d.next); err != nil || len(id) != len(d.id) {
		return nil
	}
	d.id, d.until = locking.RequestID(id), time.Unix(until, 0)
	for line := range strings.Lines(rest) {
		d.sole = line == soleLine
		c := claim{scope: d.first}
		if _, err := fmt.Sscanf(line, claimFormat, &id, &c.token.Generation, &c.token.Index, &c.scope.Path); err == nil && len(id) == len(c.id) {
			c.id = locking.RequestID(id)
			d.claims = append(d.claims, c)
		}
	}
	if len(d.claims) == 0 {
		return nil
	}
	return d
}

// load reads the locks of an earlier run.
func (ds *documents) load() {
	state := ds.l.files.State()
	ds.mu.Lock()
	defer ds.mu.Unlock()
	for _, file := range statefile.HeldLocks.List(state) { // without them, the table still has the locks
		d := decodeDocument(file.Text(state))
		if d == nil || time.Now().After(d.until) {
			_ = file.Remove(state) // or the next start does
			continue
		}
		ds.all[familyOf(d.id)] = d
		ds.changed(d)
	}
}

// checkInterval is how often the locks of an earlier run are checked. The lock service does not report their end.
const checkInterval = 5 * time.Second

// resume takes over the locks of an earlier run. It returns when they have all ended, or ctx has.
func (ds *documents) resume(ctx context.Context) {
	var earlier []*document
	ds.any(func(d *document) bool {
		if d.saved {
			earlier = append(earlier, d)
			ds.wake(d)
		}
		return false
	})
	listed := false
	var pause timers.Backoff
	for !listed || len(earlier) > 0 {
		if timers.Sleep(ctx, pause.Next(followRetry, checkInterval)) != nil {
			return
		}
		if !listed && ds.l.lockService.Guaranteed() {
			claims, err := ds.l.lockService.Claims(ctx, locking.Scope{Kind: locking.Tree})
			earlier, listed = append(earlier, ds.adopt(claims)...), err == nil
		}
		earlier = slices.DeleteFunc(earlier, func(d *document) bool { return ds.hasEnded(ctx, d) })
	}
}

// adopt records this node's free locks among claims, and returns those that were unknown.
func (ds *documents) adopt(claims []locking.Claim) (adopted []*document) {
	slices.SortFunc(claims, func(a, b locking.Claim) int { return a.Token.Compare(b.Token) })
	ds.mu.Lock()
	defer ds.mu.Unlock()
	for _, c := range claims {
		if !c.Held || c.Session != (locking.Session{Node: ds.l.self}) || len(c.Scopes) != 1 {
			continue
		}
		if since, _ := locking.UnstampOwner(c.Owner); !since.Before(ds.begun) { // a request of this run, which may not be answered yet
			continue
		}
		s, d := c.Scopes[0], ds.all[familyOf(c.Request)]
		switch {
		case d == nil:
			d = &document{id: c.Request, first: s, home: s.Path, free: true, until: time.Now().Add(c.Remaining), moved: time.Now()}
			ds.all[familyOf(d.id)], adopted = d, append(adopted, d)
		case slices.Contains(adopted, d):
			d.next = s.Path
		default:
			continue
		}
		d.claims = append(d.claims, claim{c.Request, s, c.Token})
		ds.changed(d)
		ds.wake(d)
	}
	return adopted
}

// hasEnded reports whether a lock of an earlier run has ended, and forgets it then.
func (ds *documents) hasEnded(ctx context.Context, d *document) bool {
	ds.mu.Lock()
	listed, state := ds.lists(d), *d
	ds.mu.Unlock()
	if !listed {
		return true
	}
	last, guaranteed := state.claims[len(state.claims)-1], ds.l.lockService.Guaranteed()
	ended := !guaranteed && time.Now().After(state.until)
	if guaranteed && !ds.l.lockService.Check(last.scope, last.token) {
		c, _, err := ds.l.lockService.Claim(ctx, last.id)
		ended = err == nil && c == nil && slices.Contains(ds.requests(state.id), last.id)
	}
	if ended {
		ds.abandon(state.id)
	}
	return ended
}
