package storeclient

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/internal/network/members"
)

// removalWarning fetches what the store has, and says what may still be lost with it.
func (c *Client) removalWarning(ctx context.Context) (warning string) {
	ctx, cancel := context.WithTimeout(ctx, lastTime)
	defer cancel()
	s, err := c.rounds()
	if err != nil {
		return ""
	}
	unfetched, err := s.Unfetched(ctx)
	if err != nil && !c.c.Replica.Members().Forgotten(c.id()) { // the objects of a removed store may be deleted by now
		return "it could not be read to the end, and may have work of " + c.authors() + "; run resonate sync first. "
	}
	for _, p := range problemsOf(unfetched) {
		warning += p.String() + ". "
	}
	return warning
}

// authors says whose work may be only in the store.
func (c *Client) authors() string {
	if slices.ContainsFunc(c.c.Replica.Members().List(), func(m members.Member) bool { return m.Forgotten && !m.Store }) {
		return "a removed machine"
	}
	return "another machine"
}

// warnOnce fails with the removalWarning, unless the user has seen it before.
func (c *Client) warnOnce(ctx context.Context) error {
	warning := c.removalWarning(ctx)
	dir := filepath.Join(c.dir, roundsDir)
	if warning == "" || statefile.StoreWarned.Text(dir) == warning {
		return nil
	}
	refusal := fmt.Errorf("the store was not removed: %sTo remove it anyway, ask again", warning)
	return errors.Join(refusal, statefile.StoreWarned.Write(dir, []byte(warning)))
}

// Remove forgets the store as a member, tells the other machines through it if it can, and deletes this node's keys.
func (c *Client) Remove(ctx context.Context) error {
	id := c.id()
	if id.IsZero() && !c.InUse() {
		return errNone
	}
	if err := c.warnOnce(ctx); err != nil {
		return err
	}
	err := c.c.Replica.ChangeMembers(ctx, func(set *members.Set) error {
		_, err := set.Forget(id, time.Now())
		return err
	})
	if err != nil && !errors.Is(err, members.ErrForgotten) && !errors.Is(err, members.ErrUnknown) {
		return fmt.Errorf("remove the store from the members: %w", err)
	}
	c.AnnounceRemoval(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.halt()
	// The keys go last: a new store must not find the records of this one.
	err = os.RemoveAll(filepath.Join(c.dir, roundsDir))
	if err == nil {
		err = os.RemoveAll(c.dir)
	}
	if err != nil {
		return fmt.Errorf("delete the store's keys: %w", err)
	}
	c.current.Store(nil)
	return nil
}
