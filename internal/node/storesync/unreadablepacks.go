package storesync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/merkle"
)

// A pack that cannot be read need not be lost. It may be refused: the provider denies the download for a while. Or it
// may be late: a program that copies the store delivers it after its head. So a play skips the files in such a pack,
// and retries later.
//
// When another machine reports a pack as damaged (damage.go), that is called a complaint. This machine tries to read
// the pack before it uploads the blocks again, and ignores the complaint if it can.

// A refusedPack is the error for a pack that cannot be had now, although it may be sound.
type refusedPack struct {
	name format.Name
	err  error
}

func (r *refusedPack) Error() string { return r.err.Error() }
func (r *refusedPack) Unwrap() error { return r.err }

const remedyRefused = "only the files in such packs wait; check the provider's download limit, and that the objects " +
	"are readable and not archived"

// errWrongSize reports that a pack does not have the size that its writer's head states.
var errWrongSize = errors.New("the object is incomplete")

func wrongSizeError(p *pack, size int64) error {
	return fmt.Errorf("%v has %d bytes instead of %d: %w", p.name, size, p.size, errWrongSize)
}

func mayBeLate(_ format.Name, err error) bool {
	return errors.Is(err, backend.ErrMissing) || errors.Is(err, errWrongSize)
}

// isReadable reports whether the store can supply a block to the replica.
func (s *Store) isReadable(key merkle.Hash) bool {
	p := s.index.places[key].pack
	return p != nil && s.refused[p.name] == nil
}

// refusedAlone returns the failed download of a single pack that err describes, provided that the heads can still be
// listed. Otherwise the whole store is failing, and it returns nil.
func (s *Store) refusedAlone(ctx context.Context, err error) *refusedPack {
	r, ok := errors.AsType[*refusedPack](err)
	if !ok {
		return nil
	}
	if _, _, err := listHeads(ctx, s.o.Backend); err != nil {
		return nil
	}
	return r
}

// skipFailedPack handles the error of a play. If a single pack has caused it, skipFailedPack excludes that pack, so
// that the play can be repeated without it. Any other error is returned.
func (s *Store) skipFailedPack(ctx context.Context, err error) error {
	if r := s.refusedAlone(ctx, err); r != nil {
		s.refused[r.name] = r.err
		s.reread.plan(s.o.Poll)
		return nil
	}
	u, ok := errors.AsType[*unreadable](err)
	if !ok {
		return err
	}
	s.o.Log.Warn("cannot read a pack of the store", "cause", err)
	s.noteDamage(u)
	if s.reindex(); !mayBeLate(u.name, u) {
		return nil
	}
	s.reread.plan(s.o.Poll)
	_, err = s.survey(ctx) // it may not be the only one
	return err
}

// refusedError describes the packs that cannot be downloaded at present, or returns nil.
func (s *Store) refusedError() error {
	if len(s.refused) == 0 {
		return nil
	}
	first := slices.MinFunc(slices.Collect(maps.Keys(s.refused)), compareNames)
	return fmt.Errorf("cannot download some files: %w; %s", s.refused[first], remedyRefused)
}

// retryPacks makes the next plays request the packs again whose downloads have failed. If files were left out, it also
// lists the store's objects, to see whether missing or incomplete packs have arrived since.
func (s *Store) retryPacks(ctx context.Context) error {
	s.reread.at = time.Time{}
	if len(s.refused) > 0 {
		clear(s.refused)
		for _, v := range s.allViews() {
			v.tried = v.tried && v.applied && !v.partial
		}
	}
	failed := len(s.failed)
	if s.leftOut() > 0 {
		maps.DeleteFunc(s.failed, mayBeLate)
	}
	if len(s.failed) == failed {
		return nil
	}
	s.reread.plan(s.o.Poll)
	_, err := s.survey(ctx)
	return err
}

func (s *Store) loadSound() {
	if statefile.SoundPacks.LoadJSON(s.local.dir, &s.sound) != nil || s.sound == nil {
		s.sound = make(map[string]time.Time)
	}
}

// saveSound saves which packs this machine could read although others could not. A failure costs the next run only some
// downloads.
func (s *Store) saveSound() { _ = statefile.SoundPacks.WriteJSON(s.local.dir, s.sound) }

// complaints returns the packs that other machines could not read. It skips a machine's report of its own pack, which
// means that the pack is lost or about to be deleted.
func (s *Store) complaints() map[format.Name]bool {
	names := make(map[format.Name]bool)
	for _, h := range s.signed() {
		for _, n := range h.Damaged {
			if n.Kind == format.KindPack && h.Name.Node != s.self && h.Name.Node != n.Node {
				names[n] = true
			}
		}
	}
	return names
}

// refutes reports whether this machine has read a pack that h lists as damaged. A report that is repeated a day later
// counts again: the copy that the writer of h sees may stay bad.
func (s *Store) refutes(h *format.Head, n format.Name) bool {
	read, ok := s.sound[n.String()]
	return ok && h.Name.Node != n.Node && h.Time.Sub(read) < collectPolls*s.o.Poll
}

// noteSound notes that objects were read and verified. The caller updates the index.
func (s *Store) noteSound(names ...format.Name) {
	complaints, before := s.complaints(), len(s.sound)
	for _, n := range names {
		delete(s.failed, n)
		delete(s.damaged, n)
		if complaints[n] && s.sound[n.String()].IsZero() {
			s.sound[n.String()] = time.Now()
		}
	}
	if len(s.sound) > before {
		s.saveSound()
	}
}

// verifySuspects reads the packs that were reported as damaged, and whose blocks would be uploaded again only because
// of that report.
func (s *Store) verifySuspects(ctx context.Context) error {
	names, before := s.complaints(), len(s.sound)
	maps.DeleteFunc(s.sound, func(name string, _ time.Time) bool { n, _ := format.ParseName(name); return !names[n] })
	if len(s.sound) < before {
		s.saveSound()
	}
	for n := range s.damaged { // this includes the reports of the last run
		names[n] = n.Node != s.self
	}
	for _, n := range slices.SortedFunc(maps.Keys(names), compareNames) {
		if !names[n] || !s.isUntriedSoleSource(n) {
			continue
		}
		if s.hasReadLong() && s.interrupt.take() {
			s.urgent = true
			return errInterrupted
		}
		err := s.maintain(ctx, func(ctx context.Context) error {
			_, err := s.reader().pack(ctx, s.views[n.Node].packs[n.ID])
			return err
		})
		if u, ok := errors.AsType[*unreadable](err); ok {
			s.noteDamage(u)
		} else if err == nil {
			s.noteSound(n)
		} else if errors.Is(err, errInterrupted) {
			return err
		} else {
			return nil // the packs still count as damaged
		}
		s.reindex()
	}
	return nil
}

// isUntriedSoleSource reports whether n is a pack that this machine has not tried to read, and that has a block which
// is in no sound pack.
func (s *Store) isUntriedSoleSource(n format.Name) bool {
	v := s.views[n.Node]
	tried := s.failed[n] != nil || s.refused[n] != nil || !s.sound[n.String()].IsZero()
	if tried || n.Kind != format.KindPack || !v.names(n) || slices.Contains(v.head.Damaged, n) {
		return false
	}
	return slices.ContainsFunc(v.packs[n.ID].blocks, func(b merkle.Block) bool { return !s.index.offers(keyOf(b)) })
}
