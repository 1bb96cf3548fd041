package replication

import (
	"context"
	"slices"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder/ignore"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file lists, for reports to the user, what this node does not store, and which changes of its peers a send-only
// node has not applied.

// A MissingSummary sums up what this node does not store.
type MissingSummary struct {
	Ignored, NotDownloaded int      // files and symbolic links
	NotSelected            int      // a part of Ignored
	Refused                []string // the topmost paths that this disk cannot store
}

// Census sums up what this node lacks of the whole tree. The loop must not call it.
func (t *Tracker) Census(ctx context.Context) (sum MissingSummary, err error) {
	refused := func(why syncproto.MissingReason) bool { return why == syncproto.LackName || why == syncproto.LackLink }
	count := func(path string, e *merkle.Entry) {
		switch why := t.Lack(path, e); {
		case isExcluded(why) && !e.IsDir():
			sum.Ignored++
			if why == syncproto.LackUnselected {
				sum.NotSelected++
			}
		case why == syncproto.LackNotDownloaded:
			sum.NotDownloaded++
		case refused(why):
			if dir, _ := merkle.SplitPath(path); dir == "" || t.catalog.Presence(dir) != catalog.Unstorable {
				sum.Refused = append(sum.Refused, path)
			}
		}
	}
	more := true
	err = t.loop.Do(ctx, func() { more = !t.catalog.HoldsAll() })
	for part := (merkle.Listing{}); more && err == nil; {
		more, err = t.catalog.ListPage(ctx, &part, pageSize, count)
	}
	return sum, err
}

// An UnappliedChange is a peer's change that this send-only node does not apply.
type UnappliedChange struct {
	Path        string
	Here, There bool // whether the path exists on that side; both, if the peer cannot say
}

// compareTime is how long Untaken waits for a comparison of the trees. That of a busy peer may never be up to date.
const compareTime = 10 * time.Second

// Untaken lists, on a send-only node, the paths at which a peer's folder differs now. more counts further ones. It
// leaves out paths of which only the versions differ, such as a file that the peer has created and deleted again. The
// loop must not call it.
func (t *Tracker) Untaken(ctx context.Context, p *session.Peer) (list []UnappliedChange, more int, err error) {
	// The peer sends its current root first, but only if the query names a path. Any path will do.
	if _, err := t.entries(ctx, p, []string{ignore.Name}); err != nil {
		return nil, 0, err
	}
	comparing, cancel := context.WithTimeout(ctx, compareTime)
	defer cancel()
	_ = t.loop.Await(comparing, func() bool { return !t.connected(p) || t.sessions.CompareNow(p) })
	var paths []string
	if err := t.loop.Do(ctx, func() { paths, more = p.Untaken() }); err != nil {
		return nil, 0, err
	}
	for some := range slices.Chunk(paths, queriedAtOnce) {
		theirs, err := t.entries(ctx, p, some)
		if err == nil {
			list, err = loop.Call(ctx, t.loop, func() ([]UnappliedChange, error) { return append(list, t.differing(some, theirs)...), nil })
		}
		if err != nil {
			return nil, 0, err
		}
	}
	return list, more, nil
}

// queriedAtOnce is how many paths always fit one message, however long they are.
const queriedAtOnce = syncproto.MaxFrame/syncproto.MaxPath - 1

// entries asks a peer what it has at some paths. It returns nil for the store.
func (t *Tracker) entries(ctx context.Context, p *session.Peer, paths []string) ([]syncproto.Queried, error) {
	if p.IsStore {
		return nil, nil
	}
	a, err := t.ask(ctx, p, func(id uint64) syncproto.Message { return &syncproto.EntryQuery{ID: id, Paths: paths} })
	if err != nil {
		return nil, err
	}
	return a.Entries, nil
}

// differing returns the paths at which this node differs from theirs, a peer's answers. A path without an answer counts
// as differing.
func (t *Tracker) differing(paths []string, theirs []syncproto.Queried) (list []UnappliedChange) {
	for i, path := range paths {
		switch mine := t.describe(path); {
		case i >= len(theirs):
			list = append(list, UnappliedChange{path, true, true})
		case mine.Attributes != theirs[i].Attributes:
			list = append(list, UnappliedChange{path, !mine.Attributes.IsZero(), !theirs[i].Attributes.IsZero()})
		}
	}
	return list
}
