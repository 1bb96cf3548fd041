package placer

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"resonate/internal/engine/disk/metadata"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/intent"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A Result says what a commit has done, also if it has failed.
type Result struct {
	Disk      index.Disk  // what the put has left at the path; zero: nothing
	Info      safefs.Info // its stat, right after a rename
	Linked    bool        // it is another name of a file in the folder
	Displaced Displaced   // the file that was there

	// What a user's change has caused.
	Rescan    bool   // the path is not as recorded
	Rewritten bool   // and its times do not show that
	Beside    string // the conflict copy of what could not return to the path; "": none
}

// Commit changes the folder. If a user has changed the path, the user's file stays or returns, and Commit fails. A file
// that is put in place leaves the Content.
func (p *Prepared) Commit() (Result, error) {
	switch p.Does {
	case Create:
		return p.create()
	case Swap:
		return p.swap()
	case Remove:
		return p.remove()
	case SetMetadata:
		return p.setMetadata()
	case MakeDir:
		disk, err := p.pl.MakeDir(p.Path, p.Entry)
		return Result{Disk: disk}, err
	case RemoveDir:
		return Result{}, p.removeDir()
	}
	return Result{}, nil
}

func (p *Prepared) create() (Result, error) {
	var now safefs.Info
	err := p.pl.InWritable(p.Path, func() (err error) {
		now, err = p.pl.root.MoveAndStat("apply.new", p.Content.temp, p.Path)
		return err
	})
	if errors.Is(err, fs.ErrExist) {
		err = ErrOccupied
	}
	if err != nil {
		return Result{}, err
	}
	placed := p.Content.Take()
	return Result{Disk: placed.disk, Info: now, Linked: placed.linked}, nil
}

func (p *Prepared) swap() (res Result, err error) {
	pl, temp := p.pl, p.Content.temp
	var now safefs.Info
	err = pl.InWritable(p.Path, func() (err error) {
		expected := func(old safefs.Info) bool { return folder.SameDisk(p.Expect, old) }
		_, now, err = p.pl.root.ExchangeIf("apply.swap", temp, p.Path, expected)
		return err
	})
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, safefs.ErrOtherInode) {
		return Result{Rescan: true}, catalog.ErrChanged
	}
	if err != nil {
		return res, err
	}
	if res.Rewritten, err = p.checkDisplaced(temp); err != nil {
		var undoErr error
		res.Rescan = true
		res.Beside, undoErr = p.undoSwap()
		return res, errors.Join(err, undoErr)
	}
	placed := p.Content.Take()
	return Result{Disk: placed.disk, Info: now, Linked: placed.linked, Displaced: p.displaced(temp)}, nil
}

// undoSwap undoes a swap that displaced a file which this node had not seen. If a program has replaced or written to
// the new file meanwhile, that stays, and the displaced one becomes the conflict copy beside.
func (p *Prepared) undoSwap() (beside string, err error) {
	pl, c, temp := p.pl, p.Content, p.Content.temp
	if err := pl.swapAgain(temp, p.Path); err != nil {
		c.Take()
		if folder.Absent(err) { // the user has removed the new file
			return pl.moveBack(removeLabels.Back, temp, p.Path), err
		}
		return pl.keepBeside(temp, p.Path), err
	}
	info, err := pl.root.Lstat(temp)
	switch {
	case err != nil:
	case folder.ChangedSince(pl.Folder.AfterMove(c.disk, info), info) || pl.isBusy(temp) || p.differsUnseen(info):
		c.Take()
		err = pl.swapAgain(temp, p.Path)
		beside = pl.keepBeside(temp, p.Path)
	case pl.hasOtherMetadata(c, info): // it is of no use for the next try
		pl.Discard(c, p.Path)
	}
	return beside, err
}

// swapAgain swaps temp and path. On a case-insensitive disk, a user may have just saved under another spelling.
func (pl *Placer) swapAgain(temp, path string) error {
	return pl.InWritable(path, func() error {
		err := pl.root.Exchange("apply.swap", temp, path)
		if other, ok := errors.AsType[*safefs.OtherSpelling](err); ok {
			return pl.root.Exchange("apply.swap", temp, other.Respelled(path))
		}
		return err
	})
}

// differsUnseen reports whether a small file that was briefly in place differs from its entry, although info matches.
func (p *Prepared) differsUnseen(info safefs.Info) bool {
	c := p.Content
	uncertain := p.pl.Tick.Within(time.Now().UnixNano(), c.disk.MTime) || p.pl.MayHideChange(c.disk, info)
	return p.Entry.Kind == merkle.File && uncertain && p.pl.HasOtherContent(c.temp, c.disk.Size, p.Entry.Content)
}

// checkDisplaced checks that a displaced file is the expected one, and that no program has it open for writing.
func (p *Prepared) checkDisplaced(temp string) (rewritten bool, err error) {
	busy := p.pl.isBusy(temp) // first: a program that writes and closes between the two checks would escape both
	info, err := p.pl.root.Lstat(temp)
	switch {
	case err != nil:
		return false, err
	case !folder.SameDisk(p.pl.Folder.AfterMove(p.Expect, info), info):
		return false, catalog.ErrChanged
	case p.HasOld && p.pl.MayHideChange(p.Expect, info) && p.pl.HasOtherContent(temp, p.Expect.Size, p.Old):
		return true, catalog.ErrChanged
	case busy:
		return false, safefs.ErrInUse
	}
	return false, nil
}

var removeLabels = AwayLabels{Away: "apply.away", Back: "apply.back"}

func (p *Prepared) remove() (Result, error) {
	rewritten := false
	res, err := p.pl.MoveAway(removeLabels, p.Path, p.Away, func() (err error) {
		rewritten, err = p.checkDisplaced(p.Away)
		return err
	})
	if res.Rewritten = rewritten; err == nil {
		res.Displaced = p.displaced(p.Away)
	}
	return res, err
}

var applyLabels = metadata.Labels{Labels: folder.ApplyLabels, MTime: "apply.mtime"}

func (p *Prepared) setMetadata() (Result, error) {
	res := Result{Disk: p.Expect}
	err := metadata.Put(p.pl.Folder, applyLabels, p.Path, p.goal.Entry, p.attributes, &res.Disk)
	p.goal.NoteIn(&res.Disk)
	if err != nil || p.Entry.IsDir() {
		return res, err
	}
	info, err := p.pl.root.Lstat(p.Path)
	if err != nil {
		return res, err
	}
	if res.Rescan = folder.ChangedSince(res.Disk, info); res.Rescan { // a program has written to it since the last scan
		return res, catalog.ErrChanged
	}
	res.Disk = folder.WithAttributes(folder.DiskOf(info), res.Disk)
	return res, nil
}

// MakeDir creates the directory of e unless there is one, and sets its attributes: it may have inherited an ACL. It
// returns the record of the directory, also if that fails. The caller has logged an intent.
func (pl *Placer) MakeDir(path string, e *merkle.Entry) (index.Disk, error) {
	goal := pl.Metadata.Limit(path, e, index.Disk{})
	err := pl.AddDir("apply.mkdir", path, pl.Folder.ModeFor(&goal.Attributes))
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return index.Disk{}, err
	}
	info, err := pl.root.Lstat(path)
	if err == nil && info.Kind != safefs.Dir {
		err = ErrOccupied
	}
	if err != nil {
		return index.Disk{}, err
	}
	disk := folder.DiskOf(info)
	err = pl.Folder.PutAttributes(folder.ApplyLabels, path, goal.Entry, &disk)
	goal.NoteIn(&disk)
	return disk, err
}

func (p *Prepared) removeDir() error {
	if !p.Entry.Live() {
		return p.pl.RemoveDir(p.Path)
	}
	if err := p.pl.Intend(intent.ClearDir(p.Change)); err != nil {
		return err
	}
	if err := p.pl.RemoveDir(p.Path); err != nil {
		return fmt.Errorf("%s: a directory with unsynced files is in the way: %w", p.Path, err)
	}
	return nil
}

// DefaultDirMode is the mode of a directory whose own is not known.
const DefaultDirMode = 0o755

// RemoveDir removes an empty directory, and notes its mode in the history unless that is the default.
func (pl *Placer) RemoveDir(path string) error {
	err := pl.InWritable(path, func() error { return pl.root.RemoveDir("apply.rmdir", path) })
	if was := pl.Catalog.CurrentDisk(path); err == nil && was.Kind == merkle.Dir && was.Mode&0o1777 != DefaultDirMode {
		if err := pl.History.KeepMode(path, was.Mode); err != nil {
			pl.Log.Warn("the mode of a deleted directory is not in the history", "path", path, "cause", err)
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
