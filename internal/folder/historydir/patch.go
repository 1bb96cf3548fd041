package historydir

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"

	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A patch makes a small edit of a large file cost only what was edited, even without clones. The history has to keep
// one version whole, because a user may destroy the file in the folder at any time. A patch makes the new version from
// that spare:
//
//  1. The spare's own version becomes a difference. That contains all blocks that the patch overwrites.
//  2. The spare leaves the history, under a write lease, and is patched in place.
//  3. It is swapped into the folder, like any temporary file.
//  4. The displaced file becomes the next spare, and the base of the difference.
//
// So two inodes take turns, and nothing is written to the one in the folder. A patch that does not reach its swap is
// undone from the difference (patchend.go).

// patchedPart defines a small edit: a patch writes at most 1/patchedPart of the file, and replaces at most as much.
const patchedPart = 4

// A Patch is the plan to make a new version of a large file from its spare.
type Patch struct {
	spare   *spare
	old     index.Disk       // of the file in the folder
	list    merkle.BlockList // of the new version
	inSpare []bool           // which of these blocks the spare has at the same offset
	inOld   []bool           // which of them the file in the folder has at the same offset
	held    []bool           // which blocks of the spare its difference contains
}

// Has reports whether a block of the new version need not be fetched.
func (p *Patch) Has(block int) bool { return p.inSpare[block] || p.inOld[block] }

// PlanPatch returns a patch that gives the file at p the blocks of list, or nil if it has to be written whole. old and
// base describe the current file.
func (h *History) PlanPatch(ctx context.Context, p string, old index.Disk, base, list merkle.BlockList) *Patch {
	size := list.Size()
	inOld, moved := inPlace(list, base)
	if min(size, old.Size) < MinDeltaSize || moved > size/patchedPart {
		return nil
	}
	s, err := h.findSpare(ctx, p, size)
	if err != nil {
		h.log.Debug("no patch", "path", p, "cause", err)
		return nil
	}
	inSpare, written := inPlace(list, s.list)
	// The spare's difference also gets the blocks that the patch overwrites. So base or list can be its newer version.
	stays, _ := inPlace(s.list, list)
	held, replaced := missingBlocks(s.list, base, stays)
	if max(written, replaced) > size/patchedPart {
		return nil
	}
	return &Patch{spare: s, old: old, list: list, inSpare: inSpare, inOld: inOld, held: held}
}

// inPlace returns which blocks of list other has at the same offsets, and the total size of the rest.
func inPlace(list, other merkle.BlockList) (same []bool, rest int64) {
	same = folder.BlocksWithin(list, list.Unmoved(other))
	for i, b := range list {
		if !same[i] {
			rest += int64(b.Size)
		}
	}
	return same, rest
}

// Follows reports whether info describes the file that the patch was planned for, unchanged and without hard links.
func (p *Patch) Follows(info safefs.Info) bool {
	return folder.SameDisk(p.old, info) && p.old.CTime == info.CTime && info.Links == 1
}

// MakePatch carries out a patch. The file fetched has the missing blocks at their offsets, and e has the metadata. swap
// is called with the patched file and its record. It may swap that with a file that the patch Follows, and must then
// move the displaced file to the history. Otherwise it must leave the file alone, and MakePatch undoes the patch.
//
// MakePatch waits for the disk, and for goroutines that read or replace differences.
func (h *History) MakePatch(ctx context.Context, p *Patch, fetched string, e *merkle.Entry, swap func(temp string, disk index.Disk) error) error {
	h.thinning.RLock()
	defer h.thinning.RUnlock()
	n := h.newNote(p, e)
	disk, err := h.patchSpare(ctx, p, n, fetched, e)
	if err == nil {
		err = swap(n.patched(), disk)
	}
	return errors.Join(err, h.endPatch(n))
}

// patchSpare takes the spare out of the history, and turns it into a temporary file with the new version, synced to
// disk.
func (h *History) patchSpare(ctx context.Context, p *Patch, n patchNote, fetched string, e *merkle.Entry) (disk index.Disk, err error) {
	if err := h.writeNote(n); err != nil {
		return disk, err
	}
	if err := h.putDifference(ctx, "patch.difference", []string{n.kept}, indexOfWhole(p.spare.list), p.held); err != nil {
		return disk, err
	}
	f, err := h.takeSpare(p.spare, n)
	if err != nil {
		return disk, err
	}
	if err = h.syncBefore(n); err == nil {
		err = h.writeBlocks(ctx, f.File, p, fetched)
	}
	if err == nil {
		disk, err = h.folder.FinishFile(f.File, e)
	}
	if err == nil && disk.MTime != e.MTime { // the note could not distinguish it from a modified file
		err = fmt.Errorf("the disk rounds the time of %s", n.open())
	}
	if err == nil {
		err = h.root.At("patch.sync")
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return disk, err
	}
	return disk, h.root.Move("patch.whole", n.open(), n.patched())
}

// takeSpare moves a spare out of the history, where nobody can open it any more, and returns it under a lease.
func (h *History) takeSpare(s *spare, n patchNote) (safefs.Leased, error) {
	defer h.root.PauseSyncs()()
	f, err := h.root.Lease("patch.lease", s.file)
	if err != nil {
		return f, err
	}
	info, err := safefs.Fstat(f.File)
	if err == nil && info != s.info {
		err = errSpareChanged
	}
	if err == nil {
		err = h.root.Move("patch.take", s.file, n.open())
	}
	if err == nil && f.Awaited() { // somebody is opening the archived version
		err = errors.Join(safefs.ErrInUse, h.root.Move("patch.back", n.open(), s.file))
	}
	if err != nil {
		return f, errors.Join(err, f.Close())
	}
	return f, nil
}

// syncBefore flushes what must be durable before the spare is modified: the file in the folder, which will be the base
// of the difference, and the renames that took the spare out of the folder and the history.
func (h *History) syncBefore(n patchNote) error {
	if err := h.root.At("patch.begin"); err != nil {
		return err
	}
	base, err := h.root.OpenFile(n.path)
	if err != nil {
		return err
	}
	if err := errors.Join(base.Sync(), base.Close()); err != nil {
		h.spares.failed.Store(true) // a later fsync of that file would not report the error
		return err
	}
	return errors.Join(h.root.SyncDir(path.Dir(n.path)), h.root.SyncDir(path.Dir(n.kept)), h.root.SyncDir(folder.PatchDir))
}

// writeBlocks writes the new version's content into the spare, and sets the owner that a new file would have.
func (h *History) writeBlocks(ctx context.Context, to *os.File, p *Patch, fetched string) error {
	from, err := h.root.OpenFile(fetched)
	if err != nil {
		return err
	}
	defer from.Close()
	old, err := h.root.OpenFile(p.spare.path)
	if err != nil {
		return err
	}
	defer old.Close()
	err = h.overwrite("patch.write", to, p.list, func(i int, offset int64, data []byte) (bool, error) {
		source := from
		switch {
		case p.inSpare[i]:
			return false, nil
		case p.inOld[i]:
			source = old
		}
		err := cmp.Or(ctx.Err(), readPadded(source, data, offset))
		if err == nil && merkle.HashBlock(data) != p.list[i].Hash {
			err = fmt.Errorf("%s has changed", source.Name())
		}
		return true, err
	})
	if err == nil {
		err = to.Truncate(p.list.Size())
	}
	if err != nil {
		return err
	}
	fresh, err := safefs.Fstat(from)
	if had := p.spare.info; err != nil || fresh.UID == had.UID && fresh.GID == had.GID {
		return err
	}
	return safefs.Fchown(to, fresh.UID, fresh.GID)
}

// overwrite writes those blocks of a list to a file for which read fills data and returns true. It writes only the
// pages that differ, so holes stay.
func (h *History) overwrite(l safefs.Label, f *os.File, list merkle.BlockList, read func(i int, offset int64, data []byte) (bool, error)) error {
	want, have := make([]byte, merkle.MaxBlock), make([]byte, merkle.MaxBlock)
	offset, holes := int64(0), folder.HolesOf(f, list)
	for i, b := range list {
		if holes[i] {
			offset += int64(b.Size)
			continue
		}
		writes, err := read(i, offset, want[:b.Size])
		if writes && err == nil {
			err = cmp.Or(h.root.At(l), readPadded(f, have[:b.Size], offset))
		}
		if writes && err == nil {
			err = writeChanged(f, want[:b.Size], have[:b.Size], offset)
		}
		if err != nil {
			return err
		}
		offset += int64(b.Size)
	}
	return nil
}

// readPadded fills data from an offset of a file, padding with zeros after its end.
func readPadded(f *os.File, data []byte, offset int64) error {
	n, err := f.ReadAt(data, offset)
	if clear(data[n:]); err == io.EOF {
		return nil
	}
	return err
}

// page is the unit in which a patch compares and writes, in bytes. Nearly all file systems allocate in this unit.
const page = 4 << 10

// writeChanged writes the pages in which want differs from have, the file's current content at offset.
func writeChanged(f *os.File, want, have []byte, offset int64) error {
	for start, at := 0, 0; at < len(want); {
		end := min(len(want), at+page-int((offset+int64(at))%page))
		same := bytes.Equal(want[at:end], have[at:end])
		if !same {
			at = end
		}
		if start < at && (same || at == len(want)) {
			if _, err := f.WriteAt(want[start:at], offset+int64(start)); err != nil {
				return err
			}
		}
		if same {
			start, at = end, end
		}
	}
	return nil
}
