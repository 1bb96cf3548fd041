package copies

import (
	"context"
	"errors"
	"slices"
	"time"

	"resonate/merkle"
	"resonate/replica/internal/session"
	"resonate/syncproto"
)

// A node that is about to remove files from its disk needs more than a Verdict: it asks about each file, and about what
// it ignores itself too.

// An Inventory is what a peer has said about a directory.
type Inventory struct {
	Entries []merkle.Hash // for each path that was asked for, the ContentHash of its entry; zero: it has none
	lacking map[string]syncproto.Lack
}

const (
	inventoryPatience = 30 * time.Second // for each answer
	mostLacking       = 1 << 16
)

var (
	errOldRelease = errors.New("it runs an earlier release, which cannot confirm that files are on its disk")
	errScanning   = errors.New("it is still scanning its folder")
	errLacksMany  = errors.New("it lacks too many of the files")
)

// Inventory asks a peer which versions it knows of some paths in dir, and after that, what it does not store there. So
// it has stored a version that it knew and does not lack, or a later one. The loop must not call it.
func (c *Checker) Inventory(ctx context.Context, p *session.Peer, dir string, paths []string) (inv Inventory, _ error) {
	if !p.AnswersCopyQueries {
		return inv, errOldRelease
	}
	for some := range slices.Chunk(paths, queriedAtOnce) {
		a, err := c.askInTime(ctx, p, func(id uint64) syncproto.Message { return &syncproto.EntryQuery{ID: id, Paths: some} })
		if err != nil {
			return inv, err
		}
		hashes := make([]merkle.Hash, len(some))
		for i := range min(len(some), len(a.Entries)) {
			hashes[i] = a.Entries[i].Attributes
		}
		inv.Entries = append(inv.Entries, hashes...)
	}
	inv.lacking = make(map[string]syncproto.Lack)
	for after := ""; ; {
		a, err := c.askInTime(ctx, p, func(id uint64) syncproto.Message { return &syncproto.CopyQuery{ID: id, Path: dir, After: after} })
		if err != nil {
			return inv, err
		}
		for _, l := range a.Lacking {
			inv.lacking[l.Path] = l.Why
		}
		switch {
		case a.Scanning:
			return inv, errScanning
		case a.Next == "":
			return inv, nil
		case a.Next == after || len(inv.lacking) > mostLacking:
			return inv, errLacksMany
		}
		after = a.Next
	}
}

func (c *Checker) askInTime(ctx context.Context, p *session.Peer, query func(uint64) syncproto.Message) (*syncproto.CopyAnswer, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, inventoryPatience, errSilent)
	defer cancel()
	return c.ask(ctx, p, query)
}

// Lacks returns why the peer does not store a path, or "" if it does.
func (inv Inventory) Lacks(path string) string {
	for ; path != ""; path, _ = merkle.SplitPath(path) {
		if why, lacks := inv.lacking[path]; lacks {
			return explain(syncproto.Lacking{Path: path, Why: why})
		}
	}
	return ""
}

// Complete reports whether the peer stores everything in the directory.
func (inv Inventory) Complete() bool { return len(inv.lacking) == 0 }
