package locker

import (
	"cmp"
	"context"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"time"

	"resonate/control"
	"resonate/fusefs"
	"resonate/locking"
	"resonate/merkle"
)

// Locks implements control.Locker. It lists the locks that overlap r.
func (l *Locker) Locks(ctx context.Context, r control.Resource) ([]control.Lock, error) {
	scopes := []locking.Scope{{Kind: locking.Tree}, {Kind: locking.Name}} // all paths, and all names
	if r != (control.Resource{}) {
		scopes = []locking.Scope{scopeOf(r)}
	}
	out := append([]control.Lock{}, l.inMount(r)...)
	for _, s := range scopes {
		claims, err := l.desk.Claims(ctx, s)
		if err != nil {
			return nil, control.ErrNoMajority
		}
		waiting := make(map[control.Resource]int)
		for _, c := range claims {
			lock := l.lockOf(c)
			if !c.Held {
				waiting[lock.Resource]++
				lock.Position = waiting[lock.Resource]
			}
			out = append(out, lock)
		}
	}
	slices.SortStableFunc(out, func(a, b control.Lock) int {
		return cmp.Or(strings.Compare(a.Resource.String(), b.Resource.String()), strings.Compare(a.State, b.State))
	})
	return out, nil
}

// UseMount makes Locks include the locks that programs hold in a mount.
func (l *Locker) UseMount(view fusefs.View) { l.mount.Store(&view) }

// inMount lists the locks that programs hold in this node's mount and that overlap r, or all if r is zero. The cluster
// knows only the file locks that this node holds on their behalf.
func (l *Locker) inMount(r control.Resource) (out []control.Lock) {
	view := l.mount.Load()
	if view == nil {
		return nil
	}
	for _, p := range (*view).Locks() {
		s := locking.Scope{Kind: locking.OnePath, Path: p.Path}
		if r != (control.Resource{}) && !s.Overlaps(scopeOf(r)) {
			continue
		}
		mode := "shared"
		if p.Exclusive {
			mode = "exclusive"
		}
		out = append(out, control.Lock{
			Resource: resourceOf(s), Mode: mode, Node: merkle.NodeID(l.self).String(), Host: l.host, Mine: true, Owner: p.Program, Why: "in the mount", Since: p.Since,
			State: "held",
		})
	}
	return out
}

// lockOf converts a claim to its API form.
func (l *Locker) lockOf(c locking.Claim) control.Lock {
	since, owner := unstamped(c.Owner)
	lock := control.Lock{
		ID: hex.EncodeToString(c.Request[:]), Mode: c.Mode.String(), Permits: int(c.Permits), Token: control.Token(c.Token),
		Node: merkle.NodeID(c.Session.Node).String(), Host: c.Host, Mine: c.Session.Node == l.self, Owner: owner, Why: c.Why, Since: since,
		Session: c.Session.Epoch != 0, State: "held", Delegated: c.Delegation,
	}
	if c.Mode == locking.Permits {
		lock.Mode = "permit"
	}
	if len(c.Scopes) > 0 {
		lock.Resource = resourceOf(c.Scopes[0])
	}
	end := since.Add(c.Remaining)
	if !c.Held {
		lock.State, end = "waiting", since.Add(c.Wait)
	}
	if !since.IsZero() && (!c.Held || c.TTL > 0 && time.Now().Before(end)) { // unknown for a delegation
		lock.Expires = &end
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if o := l.own[c.Request]; o != nil && c.Held {
		return o.lock
	}
	return lock
}

func scopeOf(r control.Resource) locking.Scope {
	switch {
	case r.Name != "":
		return locking.Scope{Kind: locking.Name, Path: r.Name}
	case r.Below:
		return locking.Scope{Kind: locking.Tree, Path: r.Path}
	}
	return locking.Scope{Kind: locking.OnePath, Path: r.Path}
}

func resourceOf(s locking.Scope) control.Resource {
	if s.Kind == locking.Name {
		return control.Resource{Name: s.Path}
	}
	return control.Resource{Path: s.Path, Below: s.Kind == locking.Tree}
}

// cut truncates a text to the table's limit.
func cut(s string) string {
	if len(s) <= locking.MaxText {
		return s
	}
	return strings.ToValidUTF8(s[:locking.MaxText], "")
}

// stamped prefixes the owner with the time of the request. The table has no clock, and users want to see a lock's age.
func stamped(at time.Time, owner string) string {
	return cut(strconv.FormatInt(at.UnixMilli(), 36) + " " + owner)
}

func unstamped(s string) (time.Time, string) {
	stamp, owner, _ := strings.Cut(s, " ")
	ms, err := strconv.ParseInt(stamp, 36, 64)
	if err != nil {
		return time.Time{}, s
	}
	return time.UnixMilli(ms), owner
}
