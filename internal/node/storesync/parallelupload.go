package storesync

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"resonate/internal/folder/ignore"
	"resonate/merkle"
	"resonate/pkg/timers"
)

// This file keeps a long download from delaying this machine's changes (see preempt.go). A play reads the index and a
// view, so no head can be written or read while it runs. But packs can be uploaded in parallel, and the play is
// interrupted when a head has to be written.

// shortPlay is how long presenting heads to the replica may delay Store.Flush, the last upload before the machine stops
// or sleeps.
const shortPlay = 250 * time.Millisecond

// mayWriteEarly reports whether this machine may write a head before it has played the others. It must not if the store
// has changes that the replica has lost, as after the restore of a backup. mine is what the replica has seen.
func (s *Store) mayWriteEarly(mine merkle.Vector) bool {
	own := s.own()
	if own == nil || s.stopped() != nil || !mine.Covers(seen(own.head)) {
		return false
	}
	for _, h := range s.signed() {
		if seen(h).Of(s.self) > mine.Of(s.self) {
			return false
		}
	}
	for path := range own.tree.Differences(&s.mirror) {
		if e := own.tree.Get(path); e != nil && !s.supersedes(path, e) && !mine.Covers(e.Version.Vector) {
			return false
		}
	}
	return true
}

// newRules returns the ignore files that the play brings to the replica. They have to be applied before an upload,
// because they may exclude files of this machine.
func (p *replay) newRules(differing []string) map[string]*merkle.Entry {
	rules := make(map[string]*merkle.Entry)
	for _, path := range differing {
		if _, name := merkle.SplitPath(path); name == ignore.Name && p.tree.Get(path).Live() && p.differsAt(path) {
			rules[path] = p.tree.Get(path)
		}
	}
	return rules
}

// uploadAlongside runs in parallel with the play, and continues an unfinished upload. It returns when the play is to be
// interrupted, or ctx has ended. While it runs, it owns the state of the Store, except for the index of blocks and the
// decoded snapshots, which the play reads.
func (p *replay) uploadAlongside(ctx context.Context) {
	s := p.s
	for !p.mayInterrupt(ctx) {
		if timers.Sleep(ctx, shortPlay) != nil {
			return
		}
	}
	if s.isFlushing() || s.unfinished && s.rewrite.at.IsZero() && s.uploadAhead(ctx) {
		return
	}
	for {
		select {
		case <-s.interrupt:
			s.urgent = true
		case <-s.rewrite.timer():
		case <-ctx.Done():
		case <-time.After(s.o.Poll):
			if !s.hasNewChanges(ctx) && !(s.downloads.busy() && (s.reread.isDue() || s.hasNewHeads(ctx))) {
				continue
			}
		}
		return
	}
}

// hasReadLong reports whether the plays of this round have run for longer than most plays need.
func (s *Store) hasReadLong() bool {
	return time.Since(s.readingSince) >= max(s.o.Quiet/5, time.Second)
}

// mayInterrupt reports whether the play may be interrupted for an upload: it has run for its minimum time, and the
// replica has applied the ignore files that it brings. A call of Store.Flush shortens the time, and waits for those
// files only before this machine's first upload.
func (p *replay) mayInterrupt(ctx context.Context) bool {
	s := p.s
	switch isFirstUpload := len(s.own().head.Segments) == 0; {
	case s.isFlushing() && (!isFirstUpload || len(p.rules) == 0):
		return time.Since(s.readingSince) >= shortPlay
	case !s.hasReadLong():
		return false
	case len(p.rules) > 0:
		_, _ = s.exportLatest(ctx) // if this fails, the next call tries again
		maps.DeleteFunc(p.rules, s.supersedes)
	}
	return len(p.rules) == 0
}

func (s *Store) hasNewHeads(ctx context.Context) bool {
	listed, _, err := listHeads(ctx, s.o.Backend)
	if err == nil {
		s.update(func(status *Status) { status.Listed = time.Now() })
	}
	return err == nil && !slices.Equal(listed, s.listed)
}

// uploadAhead continues an unfinished upload for one time slice. It reports whether a write should follow: because
// there are new packs or block lists for a head, or because of an error, which the write then handles.
func (s *Store) uploadAhead(ctx context.Context) bool {
	paths := slices.DeleteFunc(s.withoutIgnored(s.due), func(path string) bool { return !hasContent(s.mirror.Get(path)) })
	defer s.showUpload(paths)()
	err := s.newUpload(s.bulk, s.listsAhead).slice(ctx, paths)
	maps.DeleteFunc(s.listsAhead, func(content merkle.Hash, _ merkle.BlockList) bool { return s.list(content) != nil })
	return err != nil || len(s.bulk.stored)+len(s.listsAhead) > 0
}

// read presents the heads that are due to the replica, and then verifies the packs that are reported as damaged. If it
// is interrupted, it sets s.interrupted and returns nil. During a Flush it does not resume an interrupted play.
func (s *Store) read(ctx context.Context, retry bool) (err error) {
	if !s.interrupted || !s.isFlushing() {
		if err = s.playAll(ctx, retry); err == nil {
			err = s.verifySuspects(ctx)
		}
		if s.interrupted = errors.Is(err, errInterrupted); s.interrupted {
			err = context.Cause(ctx)
		}
	}
	if !s.interrupted || s.isFlushing() {
		s.endDownloads()
	}
	return err
}
