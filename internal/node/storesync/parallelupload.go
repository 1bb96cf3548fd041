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

// A play reads the index and a view, so no head can be written or read while it runs. But packs can be uploaded beside
// it, and it is interrupted when a head is due.

// shortPlay is how long the plays may delay a Flush.
const shortPlay = 250 * time.Millisecond

// mayWriteEarly reports whether this machine may write a head before it has read the others. It may not if the store
// has changes that it has lost, as by the restore of a backup. mine is what the replica has seen.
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

// newRules returns the rule files that the play brings. They may keep files of this machine out of the store.
func (p *replay) newRules(differing []string) map[string]*merkle.Entry {
	rules := make(map[string]*merkle.Entry)
	for _, path := range differing {
		if _, name := merkle.SplitPath(path); name == ignore.Name && p.tree.Get(path).Live() && p.differsAt(path) {
			rules[path] = p.tree.Get(path)
		}
	}
	return rules
}

// accompany uploads beside the play. It returns when the play is to be interrupted, or ctx has ended. Meanwhile it owns
// the state of the Store, except for the index and the views.
func (p *replay) accompany(ctx context.Context) {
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

// hasReadLong reports whether the plays have had the time that most of them need.
func (s *Store) hasReadLong() bool {
	return time.Since(s.readingSince) >= max(s.o.Quiet/5, time.Second)
}

// mayInterrupt reports whether the plays have had their time, and the new rules have arrived.
func (p *replay) mayInterrupt(ctx context.Context) bool {
	s := p.s
	switch isFirstUpload := len(s.own().head.Segments) == 0; {
	case s.isFlushing() && (!isFirstUpload || len(p.rules) == 0):
		return time.Since(s.readingSince) >= shortPlay
	case !s.hasReadLong():
		return false
	case len(p.rules) > 0:
		_, _ = s.exportLatest(ctx) // else the next call tries again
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

// uploadAhead continues a long upload for the next write, and reports whether that is due. A failure is left to it.
func (s *Store) uploadAhead(ctx context.Context) bool {
	paths := slices.DeleteFunc(s.withoutIgnored(s.due), func(path string) bool { return !hasContent(s.mirror.Get(path)) })
	defer s.showUpload(paths)()
	err := s.newUpload(s.bulk, s.listsAhead).slice(ctx, paths)
	maps.DeleteFunc(s.listsAhead, func(content merkle.Hash, _ merkle.BlockList) bool { return s.list(content) != nil })
	return err != nil || len(s.bulk.stored)+len(s.listsAhead) > 0
}

// read plays what is due. If that is interrupted, it sets s.interrupted and returns nil.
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
