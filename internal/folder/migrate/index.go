package migrate

import (
	"resonate/internal/folder/index"
	"resonate/pkg/fs/safefs"
)

// convertIndex gives each hold a reason, drops a guessed mismatch, and raises the format. That is one commit, because
// the reasons follow from the mismatch.
func convertIndex(p *Plan, x *index.Index, label safefs.Label) error {
	stored := x.Meta()
	if stored.IsCurrent() {
		return nil
	}
	var changes []index.Change
	err := x.Load(func(path string, rec index.Record) error {
		if lacksReason(rec) {
			changes = append(changes, index.Change{Path: path, Record: new(withReason(rec, stored)), KeepBlocks: true})
		}
		return nil
	})
	meta := withoutGuess(stored)
	if err != nil || p.portable && len(changes) == 0 && meta.Mismatch == stored.Mismatch {
		return err
	}
	if err := p.Root.At(label); err != nil {
		return err
	}
	if p.portable {
		return x.Commit(changes, &meta)
	}
	return x.CommitAsCurrent(changes, meta)
}

// Load is [index.Index.Load] for a reader that must not write. It passes on the records, and returns the meta record,
// as they are after the migration.
func Load(x *index.Index, each func(path string, rec index.Record) error) (index.Meta, error) {
	stored := x.Meta()
	return withoutGuess(stored), x.Load(func(path string, rec index.Record) error {
		if lacksReason(rec) {
			rec = withReason(rec, stored)
		}
		return each(path, rec)
	})
}

// lacksReason reports whether a record is held as 0.1 to 0.4 store that.
func lacksReason(rec index.Record) bool { return rec.Held && rec.Hold.Reason == 0 }

// withReason returns a copy of such a record with the reason of its hold.
func withReason(rec index.Record, stored index.Meta) index.Record {
	rec.Hold = index.Hold{Reason: index.HeldBurst}
	if stored.Mismatch.Kind != 0 {
		rec.Hold = index.Hold{Reason: index.HeldOldCopy, Reverting: rec.Suspect}
	}
	if rec.Entry != nil { // Load reuses its memory
		rec.Entry = new(*rec.Entry)
	}
	return rec
}

// The kinds of mismatches that 0.3 and 0.4 have guessed from the user's files alone.
const (
	guessedOldFiles    index.MismatchKind = 2
	guessedOverwritten index.MismatchKind = 6
	guessedRecreated   index.MismatchKind = 7
)

// withoutGuess returns meta without such a mismatch. What was held for it stays held.
func withoutGuess(meta index.Meta) index.Meta {
	switch meta.Mismatch.Kind {
	case guessedOldFiles, guessedOverwritten, guessedRecreated:
		meta.Mismatch = index.Mismatch{}
	}
	return meta
}
