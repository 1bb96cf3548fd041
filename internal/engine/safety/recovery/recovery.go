// Package recovery finishes, at the start, what the last run had begun and not committed to the index.
//
// The index is committed only from time to time, so after a crash it is behind the folder. Without recovery, a peer's
// version that was just applied would look like a local edit, and a displaced file could be lost among the temporary
// ones. So each change is first logged as an intent, and Run compares the intents with the disk:
//
//  1. It undoes the uploads of scripts that nobody can know of (puts.go).
//  2. It loads the state that was logged before a message revealed it (log.go).
//  3. It completes or undoes each remaining intent, with one function for each kind (intent.go).
//  4. It examines each temporary file before removing it (temporary.go).
//
// After a kill, the folder is at least as new as the log. After a power loss (Config.Unclean) it may be older, so
// logged state is used only if the disk confirms it (powerloss.go). Package lostversions has the other rules for that
// case.
//
// A user may have changed any file since the crash. Recovery deletes no content that a user may have written: it moves
// that back, to a conflict copy, or to the history.
package recovery

import (
	"fmt"
	"log/slog"
	"slices"

	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/auditlog"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/intent"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A Host is what recovery needs of its replica.
type Host interface {
	// Moved and Removed change the tree as a move or a recursive deletion has changed the disk.
	Moved(from, to string, by reconcile.Author, note *merkle.Entry)
	Removed(path string, by reconcile.Author) (entries int)
	// MatchesRecords reports whether the directory at holds exactly what is recorded below dir.
	MatchesRecords(dir, at string) bool
	// KeepsMTime reports whether d has the mtime of e, as far as this disk can store it.
	KeepsMTime(d index.Disk, e *merkle.Entry) bool
	// InWritable runs change while the directory of a path is writable.
	InWritable(path string, change func() error) error
	// ResumeBatch queues the files that a peer has sent to be applied together, and that are not applied yet. It
	// returns the temporary files that they use.
	ResumeBatch(intents []index.Intent) map[string]bool
}

// Records changes the record and the entry of one path, with all that the replica derives from them.
type Records interface {
	// Load replaces the indexed state of a path by the logged one.
	Load(path string, rec index.Record)
	// SetDisk records what is on disk at a path, and DropDisk that nothing is.
	SetDisk(path string, d index.Disk, blocks merkle.BlockList)
	DropDisk(path string)
	// RecordOtherNames copies the record of a path to its hard links. before is the record that it had.
	RecordOtherNames(path string, before index.Disk)
	// PutEntry puts an entry into the tree. Published does that for a change that this node has published.
	PutEntry(path string, e *merkle.Entry)
	Published(path string, e *merkle.Entry)
}

// Config has the dependencies of a recovery.
type Config struct {
	Unclean  bool        // the machine has lost power, or has crashed
	Deletion merkle.Hash // the value of index.Record.Unwanted that stands for a deletion
	Folder   *folder.Folder
	History  *historydir.History
	Catalog  *catalog.Catalog
	Journal  *auditlog.Writer
	Temps    *tempfiles.Manager
	Parts    *transfer.PartialDownloads
	Sessions *session.Manager
	Crash    *lostversions.Tracker
	Host     Host
	Records  Records
	Log      *slog.Logger
}

// A run is one recovery.
type run struct {
	Config
	self  merkle.NodeID
	root  *safefs.Root
	place placer.Direct
	tree  *merkle.Tree
}

// Run recovers from the intents that the last run has left. Call it before the replica's loop runs.
func Run(c Config, intents []index.Intent) error {
	r := &run{Config: c, self: c.Folder.Marker.Node, root: c.Folder.Root, place: placer.NewDirect(c.Folder, c.Temps), tree: &c.Catalog.Tree}
	return r.recover(r.undoPuts(intents))
}

// recover replays the log, recovers each intent in order, and then clears the temporary directory.
func (r *run) recover(intents []index.Intent) error {
	intents = r.withoutVoid(intents)
	r.returnEvicted(intents)
	announced := r.replay(intents)
	if r.Unclean {
		r.recoverUndone(intents)
	}
	incoming := r.Host.ResumeBatch(intents)
	held := holdingFiles(r.root)
	lastWith := make(map[string]int) // a swap that has waited for an fsync has two intents with one temporary file
	for n, i := range intents {
		lastWith[i.Temp] = n
	}
	for n, i := range intents {
		var err error
		if last, ok := announced[i.Path]; ok && last > n && intent.KindOf(i) != intent.KindBatchPart { // its outcome is logged
			if lastWith[i.Temp] == n {
				err = r.recoverLeft(i)
			}
		} else if err = r.endSwap(i, held); err != nil {
			err = fmt.Errorf("finish the swap of %s: %w", i.Path, err)
		} else {
			err = r.recoverIntent(i, intents[n+1:])
		}
		if err != nil {
			return err
		}
	}
	if r.Unclean {
		r.replayProved(intents)
		r.Crash.Recovered()
	}
	return r.clearTemporary(incoming)
}

// withoutVoid drops the intents of scripts' changes that were undone.
func (r *run) withoutVoid(intents []index.Intent) []index.Intent {
	void := make(map[merkle.Stamp]bool)
	for _, i := range intents {
		if intent.KindOf(i) == intent.KindVoid {
			void[intent.VoidStamp(i)] = true
		}
	}
	if len(void) == 0 {
		return intents
	}
	return slices.DeleteFunc(intents, func(i index.Intent) bool {
		return i.Entry != nil && i.Entry.Version.Author == r.self && void[i.Entry.Version.Stamp]
	})
}
