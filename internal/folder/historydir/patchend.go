package historydir

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"resonate/internal/folder"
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

func (n patchNote) file() string    { return folder.PatchDir + "/" + n.name }
func (n patchNote) open() string    { return n.file() + openEnding }
func (n patchNote) patched() string { return folder.TmpDir + "/" + n.name + patchedEnding }

// IsPatched reports by its name whether a temporary file belongs to a patch. Only MakePatch may remove it.
func IsPatched(temp string) bool { return strings.HasSuffix(temp, patchedEnding) }

func (h *History) newNote(p *Patch, e *merkle.Entry) patchNote {
	return patchNote{
		name: path.Base(h.folder.TempName()), path: p.spare.path, kept: p.spare.file,
		old: fileState{p.old.Inode, p.old.Size, p.old.MTime}, new: fileState{p.spare.info.Inode, e.Size, e.MTime},
	}
}

func (h *History) writeNote(n patchNote) error {
	if err := h.root.MkdirAll("patch.note", folder.PatchDir, 0o700); err != nil {
		return err
	}
	f, err := h.root.Create("patch.note", n.file(), 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, noteLayout, n.path, n.kept, n.old.inode, n.old.size, n.old.mtime, n.new.inode, n.new.size, n.new.mtime)
	return errors.Join(err, f.Sync(), f.Close())
}

// readNotes returns the notes of all unfinished patches. It removes a note that a crash has truncated: that patch had
// not begun.
func (h *History) readNotes() (notes []patchNote, _ error) {
	entries, err := h.root.ReadDir(folder.PatchDir)
	if err != nil {
		return nil, folder.IgnoreMissing(err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name, openEnding) {
			continue
		}
		n := patchNote{name: e.Name}
		text, err := folder.ReadSmall(h.root, n.file())
		if err != nil {
			return nil, err
		}
		_, err = fmt.Sscanf(text, noteLayout, &n.path, &n.kept, &n.old.inode, &n.old.size, &n.old.mtime, &n.new.inode, &n.new.size, &n.new.mtime)
		if err == nil && folder.Allowed(n.path) == nil && n.kept != "" && isDifference(differencePath(n.kept)) {
			notes = append(notes, n)
		} else if err := h.root.Remove("patch.end", n.file()); err != nil {
			return nil, err
		}
	}
	return notes, nil
}

// recoverPatches finishes the patches of an earlier run. It fails only if a temporary file remains that the history
// needs.
func (h *History) recoverPatches() error {
	notes, err := h.readNotes()
	for _, n := range notes {
		if failed := h.settlePatched(n); failed != nil {
			err = errors.Join(err, fmt.Errorf("finish the patch of %s: %w", n.path, failed))
		} else if failed := h.settleSpare(n); failed != nil {
			h.log.Warn("a version is not back in the history yet", "path", n.path, "cause", failed)
		}
	}
	return err
}

// lock locks h.thinning, and retries finishing any unfinished patches. The lock is held even after an error,
// but then no version may be replaced.
func (h *History) lock() error {
	h.thinning.Lock()
	notes, err := h.readNotes()
	for _, n := range notes {
		err = errors.Join(err, h.endPatch(n))
	}
	return err
}

// isPatching reports whether an unfinished patch has taken the version kept, or may have.
func (h *History) isPatching(kept string) bool {
	notes, err := h.readNotes()
	return err != nil || slices.ContainsFunc(notes, func(n patchNote) bool { return n.kept == kept })
}

// endPatch makes sure that the history has a whole version again, at whatever step the patch stopped.
func (h *History) endPatch(n patchNote) error {
	defer h.Totals.changed(n.kept)
	if err := h.settlePatched(n); err != nil {
		return err
	}
	return h.settleSpare(n)
}

// settleSpare returns a spare that was not swapped into the folder to the history, and removes the note.
func (h *History) settleSpare(n patchNote) (err error) {
	if h.exists(n.open()) {
		err = h.restoreSpare(n)
	}
	if err == nil && h.exists(n.kept) {
		err = folder.IgnoreMissing(h.root.Remove("patch.undone", differencePath(n.kept)))
	}
	if err != nil {
		return err
	}
	return folder.IgnoreMissing(h.root.Remove("patch.end", n.file()))
}

// exists reports whether file exists, or may exist.
func (h *History) exists(file string) bool {
	_, err := h.root.Lstat(file)
	return !folder.Absent(err)
}

// settlePatched handles the temporary file of a patch, if that still exists: the patched spare, or the file that the
// swap displaced.
func (h *History) settlePatched(n patchNote) error {
	info, err := h.root.Lstat(n.patched())
	switch {
	case err != nil:
		return folder.IgnoreMissing(err)
	case info.Inode == n.new.inode:
		return h.reclaimPatched(n)
	case stateOf(info) == n.old:
		return h.Keep(n.patched(), n.path)
	}
	// Somebody wrote to it at the instant of the swap. So it is a user's file, and the history gets the new version
	// instead.
	if err := h.keepCopy(n.path); err != nil {
		h.log.Warn("earlier versions in the history may be incomplete", "path", n.path, "cause", err)
	}
	return nil
}

// keepCopy puts a copy of the file at p into the history.
func (h *History) keepCopy(p string) error {
	temp := h.folder.TempName() + folder.Partial
	if _, err := h.folder.CopyFile(p, temp); err != nil {
		return err
	}
	if err := h.Keep(temp, p); err != nil {
		return errors.Join(err, h.root.Remove("patch.end", temp))
	}
	return nil
}

// reclaimPatched takes a patched spare back from the temporary files. It may have been in the folder for an instant. If
// somebody has opened it there, it goes to the history as it is.
func (h *History) reclaimPatched(n patchNote) error {
	defer h.root.PauseSyncs()()
	f, err := h.root.Lease("patch.undo", n.patched())
	if err != nil {
		h.log.Debug("cannot undo a patch", "path", n.path, "cause", err)
		return h.Keep(n.patched(), n.path)
	}
	defer f.Close()
	if info, err := safefs.Fstat(f.File); err != nil || stateOf(info) != n.new || info.Links != 1 {
		return h.Keep(n.patched(), n.path)
	}
	return h.root.Move("patch.undo", n.patched(), n.open())
}

// restoreSpare undoes a patch from the difference, and returns the spare to its place in the history.
func (h *History) restoreSpare(n patchNote) error {
	difference, err := h.root.OpenFile(differencePath(n.kept))
	if err == nil {
		defer difference.Close()
		err = errors.Join(h.root.SyncDir(path.Dir(n.kept)), h.root.SyncDir(folder.TmpDir), h.root.SyncDir(folder.PatchDir))
	}
	if err == nil {
		err = h.undo(n.open(), difference)
	}
	if folder.Absent(err) || errors.Is(err, errBadDifference) { // the history was modified by hand
		return h.Keep(n.open(), "lost+found/"+n.name)
	}
	if err == nil {
		err = h.root.Move("patch.back", n.open(), n.kept)
	}
	if err != nil {
		return err
	}
	return h.root.SyncDir(path.Dir(n.kept))
}

// undo restores a partly or fully patched file to the version that difference encodes.
func (h *History) undo(file string, difference *os.File) error {
	info, err := safefs.Fstat(difference)
	if err != nil {
		return err
	}
	x, err := readDifference(difference, info.Size)
	if err != nil {
		return err
	}
	f, err := h.root.Reopen("patch.undo", file)
	if err != nil {
		return err
	}
	if err = f.Truncate(x.list.Size()); err == nil { // first: the disk may be full
		err = h.overwrite("patch.restore", f, x.list, func(i int, _ int64, data []byte) (bool, error) {
			return x.readHeld(difference, x.list[i], data)
		})
	}
	if err == nil {
		err = errors.Join(h.folder.CopyAttributes(f, difference, info), h.root.FchmodMTime(f, info.Mode, info.MTime), f.Sync())
	}
	return errors.Join(err, f.Close())
}
