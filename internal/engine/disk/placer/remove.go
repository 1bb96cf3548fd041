package placer

import (
	"errors"
	"io/fs"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// AwayLabels are the fault labels of MoveAway.
type AwayLabels struct{ Away, Back safefs.Label }

// MoveAway takes a file or directory out of the folder if it is unchanged. No check beforehand can exclude a write
// in the same instant. So it renames path to away, where nobody opens it, and calls check. If that fails, what was
// moved returns to its path, or else becomes a conflict copy: a user's write never ends only in the history. The caller
// has logged an intent that names away.
func (pl *Placer) MoveAway(l AwayLabels, path, away string, check func() error) (Result, error) {
	err := pl.InWritable(path, func() error { return pl.root.Move(l.Away, path, away) })
	if errors.Is(err, fs.ErrNotExist) {
		return Result{Rescan: true}, catalog.ErrChanged
	}
	if err != nil {
		return Result{}, err
	}
	if err := check(); err != nil {
		return Result{Rescan: true, Beside: pl.moveBack(l.Back, away, path)}, err
	}
	return Result{}, nil
}

// moveBack returns away to path. If it cannot, it returns the conflict copy that it makes instead.
func (pl *Placer) moveBack(l safefs.Label, away, path string) (beside string) {
	if pl.InWritable(path, func() error { return pl.root.Move(l, away, path) }) == nil {
		return ""
	}
	return pl.keepBeside(away, path)
}

// keepBeside makes a conflict copy of temp, which a user wrote at path, and returns its name.
func (pl *Placer) keepBeside(temp, path string) string {
	beside := reconcile.OwnCopyPath(path, pl.Folder.Marker.Node, pl.Catalog.Stamps.Spend())
	if pl.InWritable(beside, func() error { return pl.root.Move("apply.beside", temp, beside) }) != nil {
		pl.Temps.ReturnOrRetry(temp, beside)
	}
	return beside
}

// Return makes a conflict copy of a version of path in the history, and returns its name. A program that has the file
// open goes on writing there.
func (pl *Placer) Return(kept, path string) string {
	defer pl.History.Taken(kept)
	return pl.keepBeside(kept, path)
}

// A Displaced is a file that a commit has taken from its path, and checked. The zero Displaced is none.
type Displaced struct {
	Temp     string // where it is until Keep
	Path     string
	CopyPath string           // as in its Put
	Disk     index.Disk       // as it was expected
	Spare    merkle.BlockList // its blocks, if a later patch can start from it; the caller sets them
}

func (p *Prepared) displaced(temp string) Displaced {
	return Displaced{Temp: temp, Path: p.Path, CopyPath: p.CopyPath, Disk: p.Expect}
}

// Keep makes a displaced file its conflict copy, and returns the stat of that. If it is to have none, or that fails, it
// goes to the history.
func (pl *Placer) Keep(d Displaced) (info safefs.Info, copied bool) {
	if d.CopyPath == "" {
		if d.Spare == nil || pl.History.KeepSpare(d.Temp, d.Path, d.Disk, d.Spare) != nil {
			pl.Temps.ArchiveOrRetry(d.Temp, d.Path)
		}
		return info, false
	}
	err := pl.InWritable(d.CopyPath, func() (err error) {
		info, err = pl.root.MoveAndStat("apply.copy", d.Temp, d.CopyPath)
		return err
	})
	if err != nil { // the copy exists, or cannot be created
		pl.Log.Warn("cannot create a conflict copy: the version is kept in the history", "path", d.CopyPath, "cause", err)
		pl.Temps.ArchiveOrRetry(d.Temp, d.Path)
	}
	return info, err == nil
}
