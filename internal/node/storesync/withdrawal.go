package storesync

import (
	"context"
	"errors"
	"slices"
	"time"

	"resonate/internal/engine/replica"
	"resonate/merkle"
)

// While a folder is removed with rm -r, its first deletions may be uploaded like any others. This file restores those
// files in the store before the Store stops, so that the other machines keep them. Package wipeguard describes the
// whole.

// withdrawalTime limits the last write of a folder that was removed.
const withdrawalTime = 30 * time.Second

// withdraw writes a head that undoes the deletions which were uploaded while the folder was being removed. It does
// nothing after a normal stop. The replica has stopped by then, so the head is derived from the last one.
func (s *Store) withdraw(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawalTime)
	defer cancel()
	w := s.o.Replica.Withdrawal(ctx)
	if w == nil {
		return
	}
	err := s.refresh(ctx) // the stop may have interrupted the write of a head
	if errors.Is(err, replica.ErrStopped) {
		err = nil // another machine has a new head, whose members the replica can no longer take
	}
	if err == nil && s.own() != nil && s.stopped() == nil {
		err = s.writeWithdrawal(ctx, w)
	}
	if err != nil {
		s.o.Log.Error("the folder was moved or removed, and the store may still have deletions that were a part of that", "cause", err,
			"remedy", "start the moved folder, or run resonate restore on another machine")
	}
}

func (s *Store) writeWithdrawal(ctx context.Context, w *replica.Withdrawal) error {
	own, c := s.own(), &change{lists: make(map[merkle.Hash]merkle.BlockList)}
	for _, path := range slices.Collect(own.tree.Differences(&s.mirror)) {
		if e := own.tree.Get(path); e != nil {
			s.mirror.Put(path, e)
		} else {
			s.mirror.Remove(path)
		}
	}
	uploaded := make(map[string]*merkle.Entry) // these are used where the store never got a file's last version
	for _, r := range own.earlier {
		if r.Deleted && !r.Until.Before(w.Began) {
			uploaded[r.Path] = r.Entry
		}
	}
	for path, e := range w.Versions {
		if stored := uploaded[path]; stored != nil && !s.all(e, s.index.offers) {
			e = &merkle.Entry{Attributes: stored.Attributes, Version: e.Version}
		}
		if own.tree.Kind(path) == merkle.Tombstone && s.all(e, s.index.offers) {
			s.mirror.Put(path, e)
			c.paths = append(c.paths, path)
		}
	}
	if len(c.paths) == 0 {
		return nil
	}
	s.notOffered(c.paths, c.lists) // this adds the block lists to c.lists
	h := new(*own.head)
	h.Root, h.Time = s.mirror.Root().State, time.Now()
	return s.commit(ctx, h, c, own.standIns, own.withheld)
}
