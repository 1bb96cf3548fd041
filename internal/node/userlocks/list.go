package userlocks

import (
	"cmp"
	"context"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"resonate/fusefs"
	"resonate/internal/control"
	"resonate/locking"
	"resonate/merkle"
)

// Locks implements control.Locker. It lists the locks that overlap r.
func (l *Locker) Locks(ctx context.Context, r control.Resource) ([]control.Lock, error) {
	scopes := []locking.Scope{{Kind: locking.Tree}, {Kind: locking.Name}} // all paths, and all names
	if r != (control.Resource{}) {
		scopes = l.documents.withNewNames(ctx, scopeOf(r))
	}
	out := append([]control.Lock{}, l.inMount(r)...)
	for _, s := range scopes {
		claims, err := l.lockService.Claims(ctx, s)
		if err != nil {
			return nil, control.ErrNoMajority
		}
		waiting := make(map[control.Resource]int)
		for _, c := range claims {
			if c.OfProgram() && c.Session.Node == l.self { // the mount knows each of its programs
				continue
			}
			lock := l.lockOf(c)
			if lock.State == "waiting" {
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
// knows only one program for each file, and only once its lock has lasted a moment.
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
			Resource: resourceOf(s), Mode: mode, Node: merkle.NodeID(l.self).String(), Host: l.host(), Mine: true, State: "held",
			Owner: p.User + fusefs.OwnerSeparator + p.Program, Program: p.Program, User: p.User, Why: locking.WhyProgram, Since: p.Since,
		})
	}
	return out
}

// whyOverdue explains a delegation that blocks requests.
const whyOverdue = "a cached lock that is not released; if that machine is asleep or offline, it expires after -session"

// lockOf converts a claim to its API form.
func (l *Locker) lockOf(c locking.Claim) control.Lock {
	since, owner := locking.UnstampOwner(c.Owner)
	lock := control.Lock{
		ID: hex.EncodeToString(c.Request[:]), Mode: c.Mode.String(), Permits: int(c.Permits), Token: control.Token(c.Token),
		Node: merkle.NodeID(c.Session.Node).String(), Host: c.Host, Mine: c.Session.Node == l.self, Owner: owner, Why: c.Why, Since: since,
		Session: c.Session.Epoch != 0, State: "held", Delegated: c.Delegation && !c.OfProgram(), Overdue: c.Overdue,
	}
	if c.Overdue {
		lock.Why = whyOverdue
	}
	if c.OfProgram() {
		lock.User, lock.Program, _ = strings.Cut(owner, fusefs.OwnerSeparator)
		c.Held = c.Held || c.Delegation // it is requested only while the node holds the file under another claim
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
	original := l.documents.original(c.Request)
	l.mu.Lock()
	defer l.mu.Unlock()
	if o := l.own[original]; o != nil && c.Held {
		lock = o.lock
	}
	lock.TTLSeconds = c.TTL.Seconds()
	return l.documents.describe(lock, &c)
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
