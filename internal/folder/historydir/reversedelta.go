package historydir

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/historyname"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// The history keeps the newest version of a large file whole, and each earlier one as a difference to the next newer
// one. So a small edit takes little space in the long run. A version enters the history by a rename, and is thinned
// later.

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

// Compact replaces whole versions of large files by differences, where that saves half of their space.
func (h *History) Compact(ctx context.Context, now time.Time) (failed error) {
	failed = h.FinishPatches()
	_, err := h.Totals.check(ctx)
	for _, m := range h.Totals.mirrors((*mirrorTotals).needsThinning) {
		done, err := h.thinMirror(ctx, m.dir, now)
		if failed = errors.Join(failed, err); done && err == nil {
			h.Totals.thinned(m.dir, m.newestLarge)
		}
	}
	return errors.Join(err, failed)
}

// thinMirror thins the versions in the mirror dir. done is false if some have to wait.
func (h *History) thinMirror(ctx context.Context, dir string, now time.Time) (done bool, failed error) {
	done = true
	w := spaceWalk{h: h, visit: func(versions []stored) {
		whole := slices.DeleteFunc(versions, func(v stored) bool { return !v.isLargeAndWhole() })
		if len(whole) < 2 {
			return
		}
		done = done && !slices.ContainsFunc(whole, func(v stored) bool { return v.link == nil && !h.canThin(v.File, now) })
		failed = errors.Join(failed, folder.IgnoreMissing(h.thinPath(ctx, whole[0].File, now))) // a patch may take one
	}}
	err := w.walkMirror(ctx, dir)
	return done, errors.Join(err, failed)
}

// isLargeAndWhole reports whether v could become a difference. It cannot inside a directory that was archived whole.
func (v stored) isLargeAndWhole() bool {
	return v.Size >= MinDeltaSize && !isDifference(v.File) && isDifference(differencePath(v.File))
}

// thinPath thins all versions of the same path as file. It reads each whole version once, newest first.
func (h *History) thinPath(ctx context.Context, file string, now time.Time) error {
	files, err := h.versions(file)
	if err != nil {
		return err
	}
	var newer merkle.BlockList // of the version after files[i], if that was read
	for i := len(files) - 2; i >= 0; i-- {
		known := newer
		newer = nil
		if isDifference(files[i]) || !h.canThin(files[i], now) || !h.canThin(files[i+1], now) || h.unlike[files[i]] {
			continue
		}
		if known == nil {
			x, err := h.indexOf(ctx, files[i+1])
			if err != nil {
				return err
			}
			known = x.list
		}
		x, err := h.indexOf(ctx, files[i])
		if err != nil {
			return err
		}
		newer = x.list
		if _, bytes := missingBlocks(x.list, known, nil); bytes > x.list.Size()/2 {
			h.unlike[files[i]] = true
			continue
		}
		if err := h.rebase(ctx, files[i:], x, known); err != nil {
			return err
		}
		files[i] = differencePath(files[i])
	}
	return nil
}

// canThin reports whether a file in the history is a difference, or a large file that is no longer being written.
func (h *History) canThin(file string, now time.Time) bool {
	if isDifference(file) {
		return true
	}
	_, at, _ := historyname.Parse(path.Base(file))
	info, err := h.root.Lstat(file)
	if err != nil || info.Size < MinDeltaSize || info.Links > 1 || now.Sub(at) < CompactAfter {
		return false
	}
	busy, err := h.root.BusyWriting(file)
	return err == nil && !busy
}

// rebase replaces the version files[0], whose index is x, with its difference to a version that has the blocks newer.
func (h *History) rebase(ctx context.Context, files []string, x blockIndex, newer merkle.BlockList) error {
	err := h.lock()
	defer h.thinning.Unlock()
	defer h.Totals.changed(files[0])
	if err == nil {
		held, _ := missingBlocks(x.list, newer, nil)
		err = h.putDifference(ctx, "history.thin", files, x, held)
	}
	if err == nil {
		// Make the difference and its base durable before removing the whole version.
		err = h.root.SyncPaths(slices.Values(append([]string{differencePath(files[0])}, files[1:]...)))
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

// bridge makes sure that no difference depends on file, which is about to be removed from the history.
func (h *History) bridge(ctx context.Context, file string) error {
	files, err := h.versions(file)
	i := slices.Index(files, file)
	if err != nil || i < 1 || !isDifference(files[i-1]) {
		return folder.IgnoreMissing(err)
	}
	x, err := h.indexOf(ctx, files[i-1])
	if err != nil {
		return err
	}
	var newer merkle.BlockList // empty if file is whole: the older difference then gets all its blocks
	if isDifference(file) {
		gone, err := h.indexOf(ctx, file)
		if err != nil {
			return err
		}
		newer = slices.DeleteFunc(gone.list, func(b merkle.Block) bool { _, held := gone.at[b.Hash]; return held })
	}
	return h.rebase(ctx, files[i-1:], x, newer)
}
