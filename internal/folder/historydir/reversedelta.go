package historydir

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// The history keeps the newest version of a large file whole, and each earlier one as a difference to the next newer
// one. So a small edit takes little space in the long run. A version enters the history by a rename, and becomes a
// difference later.

const (
	// MinDeltaSize is the smallest file size, in bytes, for which versions are stored as differences.
	MinDeltaSize = 1 << 20
	// CompactAfter is how long a version stays whole. Until then, a failed put may take it back.
	CompactAfter = time.Minute
)

// FinishPatches completes the versions in the history that an interrupted patch has left.
func (h *History) FinishPatches() error {
	defer h.thinning.Unlock()
	return h.lock()
}

// thinPath removes those of the versions of a path that drop lists with their present mtimes. It also replaces whole
// versions of large files by differences, where that saves half of their space.
//
// A difference first gets the blocks that it has taken from versions that go. Then those are removed, the oldest first.
// So each version can be restored after a crash at any step.
func (h *History) thinPath(ctx context.Context, files []string, drop map[string]int64, now time.Time) error {
	var gone []stored
	var newer string          // the next version that stays
	var list merkle.BlockList // its blocks, if they were read
	for i, file := range slices.Backward(files) {
		if mtime, goes := drop[wholePath(file)]; goes && newer != "" {
			if info, err := h.root.Lstat(file); err == nil && info.MTime == mtime { // else a program has written to it here
				gone = append(gone, stored{File: file, Size: info.Size})
				continue
			}
		}
		base, known, isWhole := newer, list, !isDifference(file)
		newer, list = file, nil
		settled := now.Add(-CompactAfter)
		switch {
		case base == "", !isWhole && base == files[i+1]:
			continue
		case isWhole && (h.unlike[file] || !h.isStable(file, settled) || !h.isStable(base, settled)):
			continue
		case !isWhole && !h.isStable(base, now): // it cannot do without the versions in between
			gone = slices.DeleteFunc(gone, func(v stored) bool { return v.File < base })
			continue
		}
		x, err := h.indexOf(ctx, file)
		if err == nil && known == nil {
			var next blockIndex
			next, err = h.indexOf(ctx, base)
			known = next.list
		}
		if err != nil {
			return err
		}
		held, bytes := missingBlocks(x.list, known, nil)
		if list = x.list; isWhole && bytes > list.Size()/2 {
			h.unlike[file] = true
			continue
		}
		if err := h.rebase(ctx, files[i:], x, held, base); err != nil {
			return err
		}
		files[i], newer = differencePath(file), differencePath(file)
	}
	for _, v := range slices.Backward(gone) {
		if err := h.remove(v); err != nil {
			return err
		}
	}
	return nil
}

// isStable reports whether a file in the history is a difference, or a large file that was kept by a time and is no
// longer being written.
func (h *History) isStable(file string, by time.Time) bool {
	if isDifference(file) {
		return true
	}
	info, err := h.root.Lstat(file)
	if err != nil || info.Size < MinDeltaSize || info.Links > 1 || KeptTime(file).After(by) {
		return false
	}
	busy, err := h.root.BusyWriting(file)
	return err == nil && !busy
}

// rebase replaces the version files[0], whose index is x, with its difference to base: the blocks marked in held.
func (h *History) rebase(ctx context.Context, files []string, x blockIndex, held []bool, base string) error {
	err := h.lock()
	defer h.thinning.Unlock()
	defer h.Totals.changed(files[0])
	if err == nil {
		err = h.putDifference(ctx, "history.thin", files, x, held)
	}
	if err == nil { // the difference and its base must be durable before any version is removed
		err = h.root.SyncPaths(slices.Values([]string{differencePath(files[0]), base}))
	}
	if err != nil || isDifference(files[0]) {
		return err
	}
	return h.root.Remove("history.thin", files[0])
}

// putDifference writes a difference with the blocks marked in held beside the version files[0], whose index is x. It
// replaces an existing difference.
func (h *History) putDifference(ctx context.Context, l safefs.Label, files []string, x blockIndex, held []bool) error {
	c, err := h.openChain(ctx, files, x, held)
	if err != nil {
		return err
	}
	defer c.close()
	temp, to := h.folder.TempName()+folder.Partial, differencePath(files[0])
	if err = h.writeLike(l, temp, files[0], c, held); err == nil {
		if err = h.root.Move(l, temp, to); err == nil {
			return nil
		}
	}
	if errors.Is(err, fs.ErrExist) {
		err = h.root.Exchange(l, temp, to)
	}
	_ = h.root.Remove(l, temp) // if this fails, the next start removes it
	return err
}

// writeLike writes a difference, with the attributes and the mtime of the file like, which it will replace.
func (h *History) writeLike(l safefs.Label, temp, like string, c *chain, held []bool) error {
	from, err := h.root.OpenFile(like)
	if err != nil {
		return err
	}
	defer from.Close()
	info, err := safefs.Fstat(from)
	if err != nil {
		return err
	}
	to, err := h.root.Create(l, temp, 0o600)
	if err != nil {
		return err
	}
	err = writeDifference(to, c.list, held, c.read)
	return errors.Join(err, h.folder.CopyAttributes(to, from, info), h.root.FchmodMTime(to, info.Mode, info.MTime), to.Sync(), to.Close())
}
