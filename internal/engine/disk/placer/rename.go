package placer

import (
	"errors"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file has the changes that need no Put, because they replace nothing. They also work in read-only directories.

// Rename renames a path. It fails if the new name is taken.
func (pl *Placer) Rename(l safefs.Label, from, to string) error {
	return pl.inBothWritable(from, to, func() error { return pl.root.Move(l, from, to) })
}

// ApplyMove is Rename for a peer's move. It goes by way of a temporary name if one is given, as it must where the disk
// takes both names for the same. The caller has logged an intent.
func (pl *Placer) ApplyMove(from, to, through string) error {
	if through == "" {
		return pl.Rename("apply.rename", from, to)
	}
	return pl.inBothWritable(from, to, func() error {
		if err := pl.root.Move("apply.respell", from, through); err != nil {
			return err
		}
		if err := pl.root.Move("apply.rename", through, to); err != nil {
			return errors.Join(err, pl.root.Move("apply.back", through, from))
		}
		return nil
	})
}

func (pl *Placer) inBothWritable(a, b string, op func() error) error {
	dirA, _ := merkle.SplitPath(a)
	if dirB, _ := merkle.SplitPath(b); dirA == dirB {
		return pl.InWritable(a, op)
	}
	return pl.InWritable(a, func() error { return pl.InWritable(b, op) })
}

// Add renames a temporary file or directory into the folder. It fails if path is taken.
func (pl *Placer) Add(l safefs.Label, temp, path string) error {
	return pl.InWritable(path, func() error { return pl.root.Move(l, temp, path) })
}

// AddAndStat is Add, and also returns the stat of the file.
func (pl *Placer) AddAndStat(l safefs.Label, temp, path string) (now safefs.Info, err error) {
	err = pl.InWritable(path, func() (err error) {
		now, err = pl.root.MoveAndStat(l, temp, path)
		return err
	})
	return now, err
}

// AddDir creates a directory that has no version yet.
func (pl *Placer) AddDir(l safefs.Label, path string, mode uint32) error {
	err := pl.InWritable(path, func() error { return pl.root.Mkdir(l, path, mode) })
	if err == nil {
		pl.Folder.Adapt(pl.Folder.ArrivalAt(path, false), path, nil)
	}
	return err
}

// ToHistory moves a path to the history.
func (pl *Placer) ToHistory(path string) error {
	return pl.InWritable(path, func() error { return pl.Direct.ToHistory(path) })
}

// RemoveEmpty removes a directory if it is empty. Unlike RemoveDir, it leaves no trace in the history.
func (pl *Placer) RemoveEmpty(l safefs.Label, dir string) error {
	return pl.InWritable(dir, func() error { return pl.Direct.RemoveEmpty(l, dir) })
}

// TakeBack undoes a commit that has put a file at path. The file that it displaced returns from kept, unless that is
// "". The new file gets the temporary name that away returns.
func (pl *Placer) TakeBack(path, kept string, away func() string) error {
	return pl.InWritable(path, func() error {
		if kept == "" {
			return pl.root.Move("put.again", path, away())
		}
		if err := pl.root.Exchange("put.back", kept, path); err != nil {
			return err
		}
		return pl.root.Move("put.again", kept, away())
	})
}
