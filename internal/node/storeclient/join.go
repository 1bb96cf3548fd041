package storeclient

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/network/members"
	"resonate/internal/node/storesync"
	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/merkle"
)

// memberName is the name of every store among the members.
const memberName = "store"

var errHasStore = errors.New("the folder already has a store, and can have only one: see resonate store; to replace it, run resonate store remove first")

// A target is a store that a user has named, with an open backend.
type target struct {
	backend.Backend
	access     // without keys until the store is unlocked
	phrase     format.Phrase
	phraseless bool // the user has given none, so the node must have the keys already
}

// close closes the backend, which may have been replaced since open.
func (t *target) close() { t.Close() }

// open checks what a user has entered. Close the result after use.
func (c *Client) open(given control.StoreAccess, withPhrase bool) (t *target, err error) {
	if c.c.Refusal != nil {
		return nil, c.c.Refusal
	}
	t = &target{phraseless: !withPhrase}
	t.address, err = backend.ParseAddress(given.Address)
	switch inHome := strings.HasPrefix(filepath.ToSlash(given.Address), "~/"); {
	case err != nil:
	case t.address.Kind == backend.Directory && !filepath.IsAbs(given.Address) && !inHome:
		err = errors.New("the store's directory must be an absolute path, or start with ~/")
	case t.address.Kind == backend.Directory && isInside(t.address.Path, c.c.Folder):
		err = errors.New("the store's directory must be outside the folder")
	case t.address.Kind == backend.S3 && (given.AccessKey == "" || given.SecretKey == ""):
		err = errors.New("an S3 store needs an access key and a secret key")
	case withPhrase:
		t.phrase, err = format.FindPhrase(given.Phrase)
	}
	if err != nil {
		return nil, kindError{err.Error(), control.ErrBadArgument}
	}
	if t.address.Kind == backend.S3 {
		t.credentials = backend.Credentials{AccessKey: given.AccessKey, SecretKey: given.SecretKey}
	}
	t.Backend, err = c.connect(t.address, t.credentials)
	return t, err
}

// isInside reports whether path, which need not exist, is the directory top or below it.
func isInside(path, top string) bool {
	wanted, err := os.Stat(top)
	if err != nil {
		return false
	}
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if real, err := filepath.EvalSymlinks(path); err == nil {
			path = real
		}
		if info, err := os.Stat(path); err == nil && os.SameFile(info, wanted) {
			return true
		}
	}
	return false
}

// Prepare tries the address of a new store, and returns a new recovery phrase.
func (c *Client) Prepare(ctx context.Context, given control.StoreAccess) (string, error) {
	t, err := c.open(given, false)
	if err != nil {
		return "", err
	}
	defer t.close()
	if !c.id().IsZero() {
		return "", errHasStore
	}
	if err := c.probe(ctx, t); err != nil {
		return "", fmt.Errorf("create a store at %s: %w", t.address, err)
	}
	return format.NewPhrase().Text(), nil
}

// Create creates a store, and begins to use it.
func (c *Client) Create(ctx context.Context, given control.StoreAccess) error {
	t, err := c.open(given, true)
	if err != nil {
		return err
	}
	defer t.close()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.id().IsZero() {
		return errHasStore
	}
	folder, _, err := c.folderID(ctx)
	if err == nil {
		err = c.probe(ctx, t)
	}
	if err == nil {
		t.keys, err = format.Create(ctx, t, t.phrase, folder)
	}
	if err != nil {
		return fmt.Errorf("create a store at %s: %w", t.address, err)
	}
	return c.adopt(ctx, t)
}

// folderID returns the folder's ID, and whether that is final.
func (c *Client) folderID(ctx context.Context) (id [16]byte, shared bool, err error) {
	status, err := c.c.Replica.Status(ctx)
	if err == nil {
		_, err = hex.Decode(id[:], []byte(status.Folder.ID))
	}
	return id, status.Folder.Shared, err
}

// A Decider says whether a folder that was never shared may be merged with the tree in a store, which peek reads.
type Decider func(peek func() (*merkle.Tree, error)) (bool, error)

// Join begins to use an existing store, unless decide says no. If the node already uses that store, Join replaces its
// address and credentials, and needs no phrase.
func (c *Client) Join(ctx context.Context, given control.StoreAccess, decide Decider) error {
	t, err := c.open(given, given.Phrase != "")
	if err != nil {
		return err
	}
	defer t.close()
	if t.keys, err = c.unlock(ctx, t); err == nil {
		err = c.checkListing(ctx, t)
	}
	if err != nil {
		return fmt.Errorf("join the store at %s: %w", t.address, explain(t.address, err))
	}
	shared, err := c.mayJoin(ctx, t.keys)
	if err != nil {
		return err
	}
	if !shared {
		if yes, err := decide(func() (*merkle.Tree, error) { return storesync.Peek(ctx, t, t.keys) }); !yes || err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, err := c.mayJoin(ctx, t.keys); err != nil { // the user may have taken long
		return err
	}
	if err := c.c.Replica.YieldTo(ctx, t.keys.Member.ID()); err != nil {
		return err
	}
	return c.adopt(ctx, t)
}

// unlock reads a store's keys. If this node uses the store, and that has lost its key, unlock writes it again.
func (c *Client) unlock(ctx context.Context, t *target) (*format.Keys, error) {
	if t.phraseless {
		return c.recognize(ctx, t)
	}
	keys, err := format.Unlock(ctx, t, t.phrase)
	lost := errors.Is(err, backend.ErrNoStore) || errors.Is(err, format.ErrWrongPhrase) || format.Damaged(err)
	if u := c.current.Load(); lost && u != nil && u.access != nil {
		if keys, err := u.keys.Restore(ctx, t, t.phrase); keys != nil || err != nil {
			return keys, err
		}
	}
	return keys, err
}

// recognize returns this node's keys, if they are those of the target. Where the phrase may help, its error is a
// control.ErrBadArgument.
func (c *Client) recognize(ctx context.Context, t *target) (*format.Keys, error) {
	u := c.current.Load()
	if u == nil || u.access == nil {
		return nil, kindError{"the recovery phrase is needed: this folder does not have the store's key", control.ErrBadArgument}
	}
	err := u.keys.Present(ctx, t)
	if errors.Is(err, backend.ErrNoStore) || errors.Is(err, format.ErrOtherStore) {
		return nil, kindError{"this folder's store was not found there: check the address; " +
			"if the store has lost its key, the recovery phrase repairs that", control.ErrBadArgument}
	}
	return u.keys, err
}

// mayJoin checks that a store fits the folder, and reports whether the folder is already shared.
func (c *Client) mayJoin(ctx context.Context, keys *format.Keys) (shared bool, err error) {
	folder, shared, err := c.folderID(ctx)
	switch id := keys.Member.ID(); {
	case err != nil:
	case c.c.Replica.Members().Forgotten(id):
		err = errors.New("this store was removed from the folder, which is permanent: create a new one at another address; " +
			"to read its files, join it from a new folder")
	case !c.id().IsZero() && c.id() != id:
		err = errHasStore
	case folder != keys.Folder:
		if c.c.RefuseFusion != nil {
			err = c.c.RefuseFusion(keys.Member)
		}
		if err == nil && shared {
			err = errors.New("this one is already shared")
		}
		if err != nil {
			err = fmt.Errorf("the store belongs to another folder: %v; join with an empty folder, "+
				"or first take this one out of its folder with resonate remove", err)
		}
	}
	return shared, err
}

// adopt has the store and this node admit each other, saves the keys, and begins the rounds. If it is interrupted, Join
// completes it. The caller holds the mutex.
func (c *Client) adopt(ctx context.Context, t *target) error {
	err := c.c.Replica.ChangeMembers(ctx, func(set *members.Set) error {
		if t.phraseless {
			return nil
		}
		return admitBoth(set, members.New(t.phrase.MemberKey()), members.FitName(c.c.Replica.Name()), time.Now())
	})
	if err != nil {
		return fmt.Errorf("make the store a member: %w", err)
	}
	if err := t.save(c.c.Replica.State()); err != nil {
		return err
	}
	c.halt()
	if old := c.current.Load(); old != nil && old.access != nil && old.address != t.address {
		c.leave(ctx, old.access)
	}
	c.current.Store(&use{access: &t.access})
	c.c.Log.Info("using a store", "address", t.address.String())
	_, err = c.begin()
	return err
}

// leave tells the machines that still use an address that this node has moved on. The rounds must not be running.
func (c *Client) leave(ctx context.Context, old *access) {
	ctx, cancel := context.WithTimeout(ctx, lastTime)
	defer cancel()
	b, err := c.connect(old.address, old.credentials)
	if err == nil {
		defer b.Close()
		err = storesync.Leave(ctx, b, old.keys, c.c.Replica.Node(), filepath.Join(c.dir, roundsDir))
	}
	if err != nil { // it is often gone by now, which the other machines report by themselves
		c.c.Log.Info("left no notice at the store's old address", "address", old.address.String(), "cause", err)
	}
}

// admitBoth adds to a node's set its admission of the store, and the store's profile and admission of the node, which
// has that name.
func admitBoth(node, asStore *members.Set, name string, now time.Time) error {
	if _, err := node.Admit(asStore.Key(), memberName, now); err != nil {
		return err
	}
	err := merge(asStore, node) // so that the store repeats no statement
	if err == nil {
		_, err = asStore.StoreProfile(memberName, now)
	}
	if err == nil {
		_, err = asStore.Admit(node.Key(), name, now)
	}
	if err != nil {
		return err
	}
	return merge(node, asStore)
}

func merge(into, from *members.Set) error {
	statements, err := members.Decode(from.Encode())
	if err == nil {
		_, err = into.Merge(statements)
	}
	return err
}
