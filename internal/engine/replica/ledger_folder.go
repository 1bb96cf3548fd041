package replica

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"resonate/internal/engine/safety/reread"
	"resonate/internal/folder"
	"resonate/pkg/appfiles"
	"resonate/pkg/fs/pathwatch"
)

// This file checks that the folder is still in place. An unmounted disk leaves an empty directory, which would look
// like the deletion of all files. So the replica stops when the folder's marker file is gone. The rest of the file
// answers small questions about this run and its disk.

// markerInterval is how often the loop checks that the folder is still there. It also checks after an event on the
// marker, and before it publishes deletions, rewrites or moves.
const markerInterval = 4 * time.Second

// markerWatches detect changes to three of resonate's own paths, so that the periodic checks need not read them each
// time.
type markerWatches struct{ marker, tmp, generation pathwatch.Watch }

// hasChanged reports whether a path in the folder may have changed since w was last asked.
func (ld *ledger) hasChanged(w *pathwatch.Watch, path string) bool {
	return w.Changed(filepath.Join(ld.root.Name(), path))
}

// checkMarkerIfChanged calls checkMarker if the marker or the temporary directory may have changed.
func (ld *ledger) checkMarkerIfChanged() {
	marker, tmp := ld.hasChanged(&ld.watches.marker, folder.MarkerPath), ld.hasChanged(&ld.watches.tmp, folder.TmpDir)
	if marker || tmp {
		ld.checkMarker()
	}
}

// checkMarker reports whether the folder is still in place. If it was unmounted or replaced, has lost its marker, or
// now belongs to another node, checkMarker stops the replica, so that the missing files do not count as deleted.
func (ld *ledger) checkMarker() bool {
	err := ld.root.InPlace()
	if err == nil {
		err = ld.folder.StillOurs()
	}
	switch {
	case err == nil:
		_ = ld.root.Pin(folder.TmpDir) // on failure it is looked up each time, or its user reports the error
		return true
	case ld.ctx.Err() != nil:
	case errors.Is(err, folder.ErrOthersFolder):
		ld.stop(&stopError{fmt.Sprintf("folder %s was reset with -fresh while this daemon was running, and now belongs to another node. Restart the daemon", ld.root.Name()), err})
	default:
		ld.stop(&stopError{fmt.Sprintf("folder %s: its marker is gone (%v): was a disk unmounted, or the folder "+
			"emptied or replaced? Nothing is deleted on the other machines. Mount the disk or put the folder back, and start it again", ld.root.Name(), err), err})
	}
	return false
}

// A stopError wraps ErrStopped and a cause, and has its own message.
type stopError struct {
	text  string
	cause error
}

func (e *stopError) Error() string   { return e.text }
func (e *stopError) Unwrap() []error { return []error{ErrStopped, e.cause} }

// endsSoon reports whether the node runs only for one pass or command. It then has to sync only what its first scan
// finds.
func (ld *ledger) endsSoon() bool { return ld.o.OnePass || ld.folder.Portable }

// IsDatabase reports whether the file at path is an SQLite database.
func (ld *ledger) IsDatabase(path string) bool { return appfiles.IsDatabase(ld.root.Open)(path) }

// looksBinary reports whether the file at a path has a zero byte near its start.
func (ld *ledger) looksBinary(path string) bool {
	f, err := ld.root.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	begin := make([]byte, 8000)
	n, _ := f.Read(begin)
	return slices.Contains(begin[:n], 0)
}

// busyWriting reports whether a program has the file open for writing.
func (ld *ledger) busyWriting(path string) bool {
	busy, err := ld.root.BusyWriting(path)
	return busy && err == nil
}

// ctimesShowWrites reports whether this file system has stable inode numbers and fine timestamps. A scan can then
// detect each write to the files of a moved directory without reading them.
func (ld *ledger) ctimesShowWrites() bool { return ld.folder.Volume.StableIDs() && !ld.tick.IsCoarse() }

// uncertain reports whether a failed flush to disk may have damaged files that have not been read again yet.
func (ld *ledger) uncertain() bool {
	return ld.rereads.unsynced || ld.reread.Len(reread.FailedSync) > 0
}
