package storesync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/merkle"
)

// This file implements "resonate store check", which downloads and verifies the whole store. It records the damage that
// it finds, and damage.go describes how that is repaired.

// A Report is the result of Check.
type Report struct {
	Heads, Segments, Packs int   // how many objects were read
	Files                  int   // in the largest tree
	Bytes                  int64 // of the packs, as stored
	Problems               []Problem
}

const remedyRepair = "machines that have the data upload it again when they next run; then check again"

// Check reads and verifies every object that a head refers to, and checks that the store has all blocks of each file.
// The next round repairs what it can. progress, which may be nil, is called with the bytes that are checked so far.
func (s *Store) Check(ctx context.Context, progress func(done, total int64)) (Report, error) {
	c := &check{s: s, report: new(Report), progress: progress, done: make(map[format.Name]bool)}
	// If ctx ends, call returns while the request may still be running or queued. Without the lock, that request would
	// write to the report while Check reads it.
	inUse := make(chan struct{}, 1)
	err := s.call(ctx, func(running context.Context) error {
		select {
		case inUse <- struct{}{}:
			defer func() { <-inUse }()
		default:
			return nil
		}
		running, cancel := context.WithCancel(running)
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		return s.maintain(running, c.run)
	})
	inUse <- struct{}{}
	return *c.report, err
}

// A check is the state of one call of Check. It can be interrupted to upload this machine's changes. It then runs
// again, and skips the objects that it has already read.
type check struct {
	s        *Store
	report   *Report
	progress func(done, total int64)
	total    int64
	done     map[format.Name]bool
}

func (c *check) run(ctx context.Context) error {
	s := c.s
	s.present = false
	clear(s.broken)
	if err := s.refresh(ctx); err != nil {
		return err
	}
	c.total, _ = s.packBytes()
	defer s.begin(checking, c.total)()
	s.advance(c.report.Bytes)
	defer s.reindex()
	views := s.offering()
	for _, node := range merkle.SortedNodes(views) {
		if err := c.readAll(ctx, views[node]); err != nil {
			return err
		}
	}
	s.reindex()
	for _, node := range merkle.SortedNodes(s.views) {
		c.checkFiles(s.views[node])
	}
	if c.report.Problems = append(c.report.Problems, s.headProblems()...); len(c.report.Problems) > 0 {
		s.retryAt = time.Time{}
		s.assess(ctx)
		s.Wake()
	}
	return nil
}

// readAll reads the objects of one machine's snapshot from the store.
func (c *check) readAll(ctx context.Context, v *view) error {
	r, writer := reader{c.s.o.Backend, c.s.o.Keys, nil}, v.head.Name.Node
	if !c.done[v.head.Name] {
		_, err := r.head(ctx, v.head.Name)
		if err := c.note(ctx, v.head.Name, err, &c.report.Heads); err != nil {
			return err
		}
	}
	for _, ref := range v.head.AllSegments() {
		if name := format.SegmentName(writer, ref.ID); !c.done[name] {
			_, err := r.segment(ctx, writer, ref)
			if err := c.note(ctx, name, err, &c.report.Segments); err != nil {
				return err
			}
		}
	}
	for _, p := range v.packs {
		if c.done[p.name] {
			continue
		}
		if c.s.interrupt.take() {
			return errInterrupted
		}
		_, err := r.pack(ctx, p)
		if err := c.note(ctx, p.name, err, &c.report.Packs); err != nil {
			return err
		}
		c.report.Bytes += p.size
		if c.s.advance(p.size); c.progress != nil {
			c.progress(c.report.Bytes, c.total)
		}
	}
	return nil
}

// note records the result of reading an object: it increments count, or adds a problem to the report. It returns an
// error only if the whole store has failed. A missing object is no problem if its writer has written a newer head since
// the listing.
func (c *check) note(ctx context.Context, name format.Name, err error, count *int) (failed error) {
	defer func() { c.done[name] = failed == nil }()
	if c.s.refusedAlone(ctx, err) != nil {
		c.report.Problems = append(c.report.Problems, Problem{err.Error(), remedyRefused})
		return nil
	}
	u, ok := errors.AsType[*unreadable](err)
	switch {
	case err == nil:
		*count++
		c.s.noteSound(name)
		return nil
	case !ok:
		return err
	case errors.Is(err, backend.ErrMissing):
		_, newest, err := listHeads(ctx, c.s.o.Backend)
		if err != nil || newest[name.Node].Number > c.s.newest[name.Node].Number { // its writer has a newer head
			return err
		}
	}
	c.s.noteDamage(u)
	c.report.Problems = append(c.report.Problems, Problem{err.Error(), remedyRepair})
	return nil
}

// checkFiles reports the files of a head whose contents cannot be read.
func (c *check) checkFiles(v *view) {
	c.report.Files = max(c.report.Files, v.tree.Root().Files)
	var missing int
	var example string
	for path, e := range v.tree.All("") {
		if !c.s.all(e, c.s.index.has) && !v.withheld[path] && !c.s.o.Replica.Ignores(path) {
			missing, example = missing+1, cmp.Or(example, path)
		}
	}
	if missing > 0 {
		cause := fmt.Sprintf("the store lacks the content of %s of %s", someFiles(missing, example), c.s.nameOf(v.head.Name.Node))
		c.report.Problems = append(c.report.Problems, Problem{cause, remedyRepair})
	}
}
