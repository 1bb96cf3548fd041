package folder

import (
	"errors"
	"fmt"
	"os"
	"path"
	"strings"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// During a patch, the history lacks the whole version that its differences are based on. A note records where that is.
// The note is made durable before anything else happens, and is removed when the history has a whole version again. The
// same code finishes a patch that succeeded, failed, or was interrupted by a crash. It never writes to a file in the
// folder.

// A patchNote records an unfinished patch. docs/formats.md describes the format.
type patchNote struct {
	name     string    // in PatchDir
	path     string    // in the folder
	kept     string    // the spare's former path in the history
	old, new fileState // the file in the folder; the spare once it is patched
}

// A fileState identifies a file, and shows whether it has been modified.
type fileState struct {
	inode       uint64
	size, mtime int64
}

func stateOf(info safefs.Info) fileState { return fileState{info.Inode, info.Size, info.MTime} }

const (
	noteLayout    = "resonate patch 1\n%q\n%q\n%d %d %d\n%d %d %d\n"
	openEnding    = ".open"    // of the spare while it is being written to
	patchedEnding = ".patched" // of the temporary file that it then becomes
)

func (n patchNote) file() string    { return PatchDir + "/" + n.name }
func (n patchNote) open() string    { return n.file() + openEnding }
func (n patchNote) patched() string { return TmpDir + "/" + n.name + patchedEnding }

// IsPatched reports by its name whether a temporary file belongs to a patch. Only MakePatch may remove it.
func IsPatched(temp string) bool { return strings.HasSuffix(temp, patchedEnding) }

func (fo *Folder) newNote(p *Patch, e *merkle.Entry) patchNote {
	return patchNote{
		name: path.Base(fo.TempName()), path: p.spare.path, kept: p.spare.file,
		old: fileState{p.old.Inode, p.old.Size, p.old.MTime}, new: fileState{p.spare.info.Inode, e.Size, e.MTime},
	}
}

func (fo *Folder) writeNote(n patchNote) error {
	if err := fo.Root.MkdirAll("patch.note", PatchDir, 0o700); err != nil {
		return err
	}
	f, err := fo.Root.Create("patch.note", n.file(), 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, noteLayout, n.path, n.kept, n.old.inode, n.old.size, n.old.mtime, n.new.inode, n.new.size, n.new.mtime)
	return errors.Join(err, f.Sync(), f.Close())
}

// readNotes returns the notes of all unfinished patches. It removes a note that a crash has truncated: that patch had
// not begun.
func (fo *Folder) readNotes() (notes []patchNote, _ error) {
	entries, err := fo.Root.ReadDir(PatchDir)
	if err != nil {
		return nil, IgnoreMissing(err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name, openEnding) {
			continue
		}
		n := patchNote{name: e.Name}
		text, err := readSmall(fo.Root, n.file())
		if err != nil {
			return nil, err
		}
		_, err = fmt.Sscanf(text, noteLayout, &n.path, &n.kept, &n.old.inode, &n.old.size, &n.old.mtime, &n.new.inode, &n.new.size, &n.new.mtime)
		if err == nil && Allowed(n.path) == nil && n.kept != "" && isDifference(differencePath(n.kept)) {
			notes = append(notes, n)
		} else if err := fo.Root.Remove("patch.end", n.file()); err != nil {
			return nil, err
		}
	}
	return notes, nil
}

// recoverPatches finishes the patches of an earlier run. It fails only if a temporary file remains that the history
// needs.
func (fo *Folder) recoverPatches() error {
	notes, err := fo.readNotes()
	for _, n := range notes {
		if failed := fo.settlePatched(n); failed != nil {
			err = errors.Join(err, fmt.Errorf("finish the patch of %s: %w", n.path, failed))
		} else if failed := fo.settleSpare(n); failed != nil {
			fo.o.Log.Warn("a version is not back in the history yet", "path", n.path, "cause", failed)
		}
	}
	return err
}

// lockHistory locks fo.thinning, and retries finishing any unfinished patches. The lock is held even after an error,
// but then no version may be removed or replaced.
func (fo *Folder) lockHistory() error {
	fo.thinning.Lock()
	notes, err := fo.readNotes()
	for _, n := range notes {
		err = errors.Join(err, fo.endPatch(n))
	}
	return err
}

// endPatch makes sure that the history has a whole version again, at whatever step the patch stopped.
func (fo *Folder) endPatch(n patchNote) error {
	defer fo.HistoryTotals.changed(n.kept)
	if err := fo.settlePatched(n); err != nil {
		return err
	}
	return fo.settleSpare(n)
}

// settleSpare returns a spare that was not swapped into the folder to the history, and removes the note.
func (fo *Folder) settleSpare(n patchNote) (err error) {
	if fo.exists(n.open()) {
		err = fo.restoreSpare(n)
	}
	if err == nil && fo.exists(n.kept) {
		err = IgnoreMissing(fo.Root.Remove("patch.undone", differencePath(n.kept)))
	}
	if err != nil {
		return err
	}
	return IgnoreMissing(fo.Root.Remove("patch.end", n.file()))
}

// exists reports whether file exists, or may exist.
func (fo *Folder) exists(file string) bool {
	_, err := fo.Root.Lstat(file)
	return !Absent(err)
}

// settlePatched handles the temporary file of a patch, if that still exists: the patched spare, or the file that the
// swap displaced.
func (fo *Folder) settlePatched(n patchNote) error {
	info, err := fo.Root.Lstat(n.patched())
	switch {
	case err != nil:
		return IgnoreMissing(err)
	case info.Inode == n.new.inode:
		return fo.reclaimPatched(n)
	case stateOf(info) == n.old:
		return fo.Keep(n.patched(), n.path)
	}
	// Somebody wrote to it at the instant of the swap. So it is a user's file, and the history gets the new version
	// instead.
	if err := fo.keepCopy(n.path); err != nil {
		fo.o.Log.Warn("earlier versions in the history may be incomplete", "path", n.path, "cause", err)
	}
	return nil
}

// keepCopy puts a copy of the file at p into the history.
func (fo *Folder) keepCopy(p string) error {
	temp := fo.TempName() + Partial
	if _, err := fo.CopyFile(p, temp); err != nil {
		return err
	}
	if err := fo.Keep(temp, p); err != nil {
		return errors.Join(err, fo.Root.Remove("patch.end", temp))
	}
	return nil
}

// reclaimPatched takes a patched spare back from the temporary files. It may have been in the folder for an instant. If
// somebody has opened it there, it goes to the history as it is.
func (fo *Folder) reclaimPatched(n patchNote) error {
	defer fo.Root.PauseSyncs()()
	f, err := fo.Root.Lease("patch.undo", n.patched())
	if err != nil {
		fo.o.Log.Debug("cannot undo a patch", "path", n.path, "cause", err)
		return fo.Keep(n.patched(), n.path)
	}
	defer f.Close()
	if info, err := safefs.Fstat(f.File); err != nil || stateOf(info) != n.new || info.Links != 1 {
		return fo.Keep(n.patched(), n.path)
	}
	return fo.Root.Move("patch.undo", n.patched(), n.open())
}

// restoreSpare undoes a patch from the difference, and returns the spare to its place in the history.
func (fo *Folder) restoreSpare(n patchNote) error {
	difference, err := fo.Root.OpenFile(differencePath(n.kept))
	if err == nil {
		defer difference.Close()
		err = errors.Join(fo.Root.SyncDir(path.Dir(n.kept)), fo.Root.SyncDir(TmpDir), fo.Root.SyncDir(PatchDir))
	}
	if err == nil {
		err = fo.undo(n.open(), difference)
	}
	if Absent(err) || errors.Is(err, errBadDifference) { // the history was modified by hand
		return fo.Keep(n.open(), "lost+found/"+n.name)
	}
	if err == nil {
		err = fo.Root.Move("patch.back", n.open(), n.kept)
	}
	if err != nil {
		return err
	}
	return fo.Root.SyncDir(path.Dir(n.kept))
}

// undo restores a partly or fully patched file to the version that difference encodes.
func (fo *Folder) undo(file string, difference *os.File) error {
	info, err := safefs.Fstat(difference)
	if err != nil {
		return err
	}
	x, err := readDifference(difference, info.Size)
	if err != nil {
		return err
	}
	f, err := fo.Root.Reopen("patch.undo", file)
	if err != nil {
		return err
	}
	if err = f.Truncate(x.list.Size()); err == nil { // first: the disk may be full
		err = fo.overwrite("patch.restore", f, x.list, func(i int, _ int64, data []byte) (bool, error) {
			return x.readHeld(difference, x.list[i], data)
		})
	}
	if err == nil {
		err = errors.Join(fo.CopyAttributes(f, difference, info), fo.Root.FchmodMTime(f, info.Mode, info.MTime), f.Sync())
	}
	return errors.Join(err, f.Close())
}
