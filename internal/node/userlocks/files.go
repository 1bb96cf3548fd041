package userlocks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/pkg/timers"
)

// Files gives scripts access to the folder's files. It is safe for concurrent use.
type Files struct {
	locks *Locker
	files *replica.Replica
}

var _ control.Files = (*Files)(nil)

// Files returns the folder's files, which scripts change under these locks.
func (l *Locker) Files() *Files { return &Files{l, l.files} }

// Put implements control.Files. It makes content the newest version of a path. It receives the content before it locks
// anything, so that a slow or aborted upload blocks nobody.
func (f *Files) Put(ctx context.Context, q control.FilePut, content io.Reader) (v control.FileVersion, created bool, err error) {
	if err := replica.ScriptPath(q.Path); err != nil {
		return v, false, err
	}
	got, err := f.files.Receive(ctx, content)
	if err != nil {
		return v, false, ended(err)
	}
	defer got.Discard()
	scope := locking.Scope{Kind: locking.OnePath, Path: q.Path}
	err = f.under(ctx, []locking.Scope{scope}, q.Wait, func(tokens map[string]locking.Token) (err error) {
		if f.files.Withheld(ctx, q.Path) {
			return fmt.Errorf("%s: %w", q.Path, replica.ErrWithheld)
		}
		v, created, err = f.files.PutReceived(ctx, got, q, tokens[q.Path])
		return err
	})
	return v, created, err
}

// under calls change while holding the locks of the sorted scopes. It retries if they are lost before anything was
// changed.
func (f *Files) under(ctx context.Context, scopes []locking.Scope, wait time.Duration, change func(tokens map[string]locking.Token) error) error {
	for end := time.Now().Add(wait); ; {
		tokens, done, err := f.hold(ctx, scopes, time.Until(end))
		if err != nil {
			return err
		}
		err = change(tokens)
		done()
		if errors.Is(err, replica.ErrLockLost) && !errors.Is(err, control.ErrTimeout) {
			if time.Now().Before(end) {
				continue // nothing was done yet
			}
			err = fmt.Errorf("%w: %w", control.ErrNoMajority, err)
		}
		return ended(err)
	}
}

// Open implements control.Files. It opens the synced version of a path.
func (f *Files) Open(ctx context.Context, path string) (*control.OpenFile, error) {
	file, err := f.files.OpenSynced(ctx, path)
	return file, ended(err)
}

// ended wraps the error of a stopped replica in context.Canceled, like other errors during shutdown.
func ended(err error) error {
	if errors.Is(err, replica.ErrStopped) {
		return fmt.Errorf("%w: %w", context.Canceled, err)
	}
	return err
}

const (
	leaseTimeout      = 8 * time.Second // wait for the lock service; a leader may take 6 s to redial a node
	leasePollInterval = 100 * time.Millisecond
)

// hold holds the locks of the sorted scopes until done is called, using this node's delegations or requesting one. A
// put thus behaves like an edit in the folder: another node's explicit lock blocks it, and this node's does not. It
// returns the token of each path.
func (f *Files) hold(ctx context.Context, scopes []locking.Scope, wait time.Duration) (tokens map[string]locking.Token, done func(), err error) {
	d := f.locks.lockService
	tokens = make(map[string]locking.Token, len(scopes))
	for end := time.Now().Add(wait); ; {
		if f.useAll(scopes, tokens) {
			return tokens, func() { d.EndUse(scopes...) }, nil
		}
		asked := scopes
		if len(locking.SplitScopes(scopes)) > 1 {
			asked = []locking.Scope{locking.Around(scopes)}
		}
		a := f.ask(ctx, asked, max(time.Until(end), control.MinFileWait))
		if a.Err == nil {
			for _, s := range scopes {
				tokens[s.Path] = a.Grant.Token
			}
			return tokens, func() { d.EndUse(asked...) }, nil
		}
		var refused *lockservice.RefusedError
		if errors.As(a.Err, &refused) && endedEarly(refused) && time.Now().Before(end) {
			if err := timers.Sleep(ctx, leasePollInterval); err != nil {
				return nil, nil, err
			}
			continue
		}
		return nil, nil, f.locks.explain(ctx, control.LockRequest{Resource: blockedOf(scopes, refused)}, a.Err)
	}
}

// useAll uses the delegations that this node has, if they cover all scopes.
func (f *Files) useAll(scopes []locking.Scope, tokens map[string]locking.Token) bool {
	for i, s := range scopes {
		token, ok := f.locks.lockService.Use(s)
		if !ok {
			f.locks.lockService.EndUse(scopes[:i]...)
			return false
		}
		tokens[s.Path] = token
	}
	return true
}

// blockedOf returns the path that another claim blocks, or else the first path.
func blockedOf(scopes []locking.Scope, refused *lockservice.RefusedError) control.Resource {
	for _, s := range scopes {
		if refused != nil && refused.Blocker != nil && slices.ContainsFunc(refused.Blocker.Scopes, s.Overlaps) {
			return control.Resource{Path: s.Path}
		}
	}
	return control.Resource{Path: scopes[0].Path}
}

// endedEarly reports whether a request ended early without a real refusal: the table changed, the grant came and
// expired while this node was unreachable, or someone ended the request.
func endedEarly(r *lockservice.RefusedError) bool {
	return r.Reason == locking.NoSession || r.Cause != locking.TimedOut && (r.Reason == locking.Over || r.Reason == locking.Freed)
}

// ask requests a delegation that covers the sorted scopes, and waits for it.
func (f *Files) ask(ctx context.Context, scopes []locking.Scope, wait time.Duration) lockservice.RequestUpdate {
	d := f.locks.lockService
	answered := make(chan lockservice.RequestUpdate, 1)
	id, err := d.Ask(scopes, min(wait, locking.MaxWait), func(a lockservice.RequestUpdate) {
		if a.Over() {
			answered <- a
		}
	})
	if err != nil {
		return lockservice.RequestUpdate{Err: err}
	}
	tick := time.NewTicker(leasePollInterval)
	defer tick.Stop()
	guaranteed, end := time.Now(), time.Now().Add(wait+leaseTimeout)
	for err == nil {
		select {
		case a := <-answered:
			return a
		case <-ctx.Done():
			err = context.Cause(ctx)
		case now := <-tick.C:
			if d.Guaranteed() {
				guaranteed = now
			}
			if now.Sub(guaranteed) > leaseTimeout || now.After(end) {
				err = lockservice.ErrNoLeader
			}
		}
	}
	if !d.Cancel(id) {
		if a := <-answered; a.Grant != nil {
			d.EndUse(scopes...)
		}
	}
	return lockservice.RequestUpdate{Err: err}
}

// PutAll implements control.Files. It makes several changes atomically.
func (f *Files) PutAll(ctx context.Context, wanted []control.FileChange, wait time.Duration, read func()) (versions []control.FileVersion, err error) {
	changes := make([]*replica.ScriptChange, len(wanted))
	var scopes []locking.Scope
	for i, w := range wanted {
		if err := replica.ScriptPath(w.Path); err != nil {
			return nil, err
		}
		changes[i] = &replica.ScriptChange{FilePut: w.FilePut}
		scopes = append(scopes, locking.Scope{Kind: locking.OnePath, Path: w.Path})
		if w.Delete {
			continue
		}
		got, err := f.files.Receive(ctx, bytes.NewReader(w.Content))
		if err != nil {
			return nil, ended(err)
		}
		defer got.Discard()
		changes[i].File, wanted[i].Content = got, nil
	}
	read()
	slices.SortFunc(scopes, locking.Scope.Compare)
	err = f.under(ctx, scopes, wait, func(tokens map[string]locking.Token) (err error) {
		for _, c := range changes {
			c.Token = tokens[c.Path]
		}
		versions, err = f.files.PutTogether(ctx, changes)
		return err
	})
	return versions, err
}
