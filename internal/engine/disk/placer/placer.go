// Package placer puts files, symlinks and directories in place in the folder, and takes them away, without losing what
// a user writes meanwhile. It knows nothing of peers, queues or locks.
//
// A caller describes a change as a Put. Prepare logs its intent. The caller then flushes that and the Content, at once
// or in the background. Commit changes the folder, checks the file that this displaces, and returns a Result, from
// which the caller updates its records. Keep then moves the displaced file to the history or to a conflict copy.
//
// No other package creates, renames or removes a user's path, except recovery at the start, and temps when it retries.
// A change that replaces nothing needs no Put (rename.go). MoveAway takes a path out of the folder: move away, check,
// move back. [Direct] acts on a user's behalf.
package placer

import (
	"errors"
	"log/slog"

	"resonate/internal/engine/disk/fsclock"
	"resonate/internal/engine/disk/metadata"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/intent"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// ErrOccupied reports that a new path exists already. A Placer also returns catalog.ErrChanged if a path is not as
// expected, and safefs.ErrInUse if a program has its file open for writing.
var ErrOccupied = errors.New("something else is there")

// Config has the dependencies of a Placer.
type Config struct {
	Folder   *folder.Folder
	History  *historydir.History
	Catalog  *catalog.Catalog
	Intents  *index.Intents
	Temps    *tempfiles.Manager
	Metadata *metadata.Rules
	Tick     *fsclock.Tick
	Log      *slog.Logger
}

// A Placer changes one folder. It belongs to the replica's loop.
type Placer struct {
	Config
	Direct Direct

	root *safefs.Root
	buf  []byte // for HasOtherContent

	gathered *[]index.Intent // during Together
}

// New returns the Placer of a folder.
func New(c Config) *Placer {
	return &Placer{Config: c, Direct: NewDirect(c.Folder, c.Temps), root: c.Folder.Root}
}

// Intend writes intents to the log, all or none.
func (pl *Placer) Intend(intents ...index.Intent) error {
	if pl.gathered != nil {
		*pl.gathered = append(*pl.gathered, intents...)
		return nil
	}
	if err := pl.root.At("apply.intent"); err != nil {
		return err
	}
	return pl.Intents.Append(intents...)
}

// Together logs all intents of prepare in one write, when that has returned. So prepare must not change the folder.
func (pl *Placer) Together(prepare func() error) error {
	var intents []index.Intent
	pl.gathered = &intents
	err := prepare()
	if pl.gathered = nil; err != nil || len(intents) == 0 {
		return err
	}
	return pl.Intend(intents...)
}

// InWritable runs op in the directory of path, and makes that writable meanwhile if needed. After a crash, an intent
// makes it read-only again.
func (pl *Placer) InWritable(path string, op func() error) error {
	var locked safefs.Info
	err := pl.Folder.InWritable(path, func(dir string, info safefs.Info) error {
		locked = info
		if e := pl.Catalog.Tree.Get(dir); e.IsDir() {
			return pl.Intend(intent.Writable(dir, e, folder.DiskOf(info)))
		}
		return nil
	}, op)
	if locked.Kind != 0 {
		dir, _ := merkle.SplitPath(path)
		pl.ReadBackMode(dir, locked)
	}
	return err
}

// ReadBackMode updates the record of a directory whose mode this node has set. was describes it before. If the record
// differed from that, a user's change is still to be found.
func (pl *Placer) ReadBackMode(dir string, was safefs.Info) {
	rec := pl.Catalog.Record(dir)
	if rec == nil || !folder.SameDisk(rec.Disk(), was) {
		return
	}
	if disk := rec.Disk(); pl.Folder.ReadBack(dir, folder.AspectMode, &disk) == nil && disk.Mode != rec.Mode {
		rec.Mode = disk.Mode
		pl.Catalog.RecordChanged(dir)
	}
}

// mayDisplace returns safefs.ErrInUse where a program's handle would make the rename fail. The rename would find that
// too, but only after a flush and its retries, during which the loop does nothing else.
func (pl *Placer) mayDisplace(path string) error {
	if safefs.HandlesBlock && pl.root.InUse(path) {
		return safefs.ErrInUse
	}
	return nil
}

func (pl *Placer) isBusy(path string) bool {
	busy, err := pl.root.BusyWriting(path)
	return busy && err == nil
}

// MayHideChange reports whether a moved file may have other content, although info matches its record: it may have been
// written within one tick, or be another file.
func (pl *Placer) MayHideChange(was index.Disk, info safefs.Info) bool {
	return pl.Tick.Racy(was) || was.Kind == merkle.File && pl.Folder.SameMoved(was, folder.DiskOf(info)) != samefile.Yes
}

// maxCompared is the size in bytes of the largest file that is read to find a write which its times do not show.
const maxCompared = 1 << 20

// HasOtherContent reports whether a file is small, and its content is not want.
func (pl *Placer) HasOtherContent(path string, size int64, want merkle.Hash) bool {
	if size > maxCompared {
		return false
	}
	content, buf, err := pl.Folder.ContentOf(path, pl.buf)
	pl.buf = buf
	return err == nil && content != want
}
