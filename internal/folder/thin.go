package folder

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"time"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// The history keeps the newest version of a large file whole, and each earlier one as a difference to the next newer
// one. So a small edit takes little space in the long run. A version enters the history by a rename, and is thinned
// later.

const (
	// MinDeltaSize is the smallest file size, in bytes, for which versions are stored as differences.
	MinDeltaSize = 8 << 20
	// CompactAfter is how long a version stays whole. Until then, a failed put may take it back.
	CompactAfter = time.Minute
)

// FinishPatches completes the versions in the history that an interrupted patch has left.
func (fo *Folder) FinishPatches() error {
	defer fo.thinning.Unlock()
	return fo.lockHistory()
}

// CompactHistory replaces whole versions of large files by differences, where that saves half of their space.
func (fo *Folder) CompactHistory(ctx context.Context, now time.Time) (failed error) {
	failed = fo.FinishPatches()
	_, err := fo.HistoryTotals.check(ctx)
	for _, m := range fo.HistoryTotals.mirrors((*mirrorTotals).needsThinning) {
		done, err := fo.thinMirror(ctx, m.dir, now)
		if failed = errors.Join(failed, err); done && err == nil {
			fo.HistoryTotals.thinned(m.dir, m.newestLarge)
		}
	}
	return errors.Join(err, failed)
}

// thinMirror thins the versions of the names in dir. done is false if some have to wait.
func (fo *Folder) thinMirror(ctx context.Context, dir string, now time.Time) (done bool, failed error) {
	done = true
	w := spaceWalk{fo: fo, visit: func(versions []stored) {
		whole := slices.DeleteFunc(versions, func(v stored) bool { return !v.isLargeAndWhole() })
		if len(whole) < 2 {
			return
		}
		done = done && !slices.ContainsFunc(whole, func(v stored) bool { return v.link == nil && !fo.canThin(v.File, now) })
		failed = errors.Join(failed, IgnoreMissing(fo.thinPath(ctx, whole[0].File, now))) // a patch may take one
	}}
	err := w.walkMirror(ctx, dir)
	return done, errors.Join(err, failed)
}

// isLargeAndWhole reports whether v could become a difference. It cannot inside a directory that was archived whole.
func (v stored) isLargeAndWhole() bool {
	return v.Size >= MinDeltaSize && !isDifference(v.File) && KeptTime(path.Base(v.File)).Equal(v.Time)
}

// thinPath thins all versions of the same path as file. It reads each whole version once, newest first.
func (fo *Folder) thinPath(ctx context.Context, file string, now time.Time) error {
	files, err := fo.versions(file)
	if err != nil {
		return err
	}
	var newer merkle.BlockList // of the version after files[i], if that was read
	for i := len(files) - 2; i >= 0; i-- {
		known := newer
		newer = nil
		if isDifference(files[i]) || !fo.canThin(files[i], now) || !fo.canThin(files[i+1], now) || fo.unlike[files[i]] {
			continue
		}
		if known == nil {
			x, err := fo.indexOf(ctx, files[i+1])
			if err != nil {
				return err
			}
			known = x.list
		}
		x, err := fo.indexOf(ctx, files[i])
		if err != nil {
			return err
		}
		newer = x.list
		if _, bytes := missingBlocks(x.list, known, nil); bytes > x.list.Size()/2 {
			fo.unlike[files[i]] = true
			continue
		}
		if err := fo.rebase(ctx, files[i:], x, known); err != nil {
			return err
		}
		files[i] = differencePath(files[i])
	}
	return nil
}

// canThin reports whether a file in the history is a difference, or a large file that is no longer being written.
func (fo *Folder) canThin(file string, now time.Time) bool {
	if isDifference(file) {
		return true
	}
	_, at, _ := parseKept(path.Base(file))
	info, err := fo.Root.Lstat(file)
	if err != nil || info.Size < MinDeltaSize || info.Links > 1 || now.Sub(at) < CompactAfter {
		return false
	}
	busy, err := fo.Root.BusyWriting(file)
	return err == nil && !busy
}

// rebase replaces the version files[0], whose index is x, with its difference to a version that has the blocks newer.
func (fo *Folder) rebase(ctx context.Context, files []string, x blockIndex, newer merkle.BlockList) error {
	err := fo.lockHistory()
	defer fo.thinning.Unlock()
	defer fo.HistoryTotals.changed(files[0])
	if err == nil {
		held, _ := missingBlocks(x.list, newer, nil)
		err = fo.putDifference(ctx, "history.thin", files, x, held)
	}
	if err == nil {
		// Make the difference and its base durable before removing the whole version.
		err = fo.Root.SyncPaths(slices.Values(append([]string{differencePath(files[0])}, files[1:]...)))
	}
	if err != nil || isDifference(files[0]) {
		return err
	}
	return fo.Root.Remove("history.thin", files[0])
}

// putDifference writes a difference with the blocks marked in held beside the version files[0], whose index is x. It
// replaces an existing difference.
func (fo *Folder) putDifference(ctx context.Context, l safefs.Label, files []string, x blockIndex, held []bool) error {
	c, err := fo.openChain(ctx, files, x, held)
	if err != nil {
		return err
	}
	defer c.close()
	temp, to := fo.TempName()+Partial, differencePath(files[0])
	if err = fo.writeLike(l, temp, files[0], c, held); err == nil {
		if err = fo.Root.Move(l, temp, to); err == nil {
			return nil
		}
	}
	if errors.Is(err, fs.ErrExist) {
		err = fo.Root.Exchange(l, temp, to)
	}
	_ = fo.Root.Remove(l, temp) // if this fails, the next start removes it
	return err
}

// writeLike writes a difference, with the attributes and the mtime of the file like, which it will replace.
func (fo *Folder) writeLike(l safefs.Label, temp, like string, c *chain, held []bool) error {
	from, err := fo.Root.OpenFile(like)
	if err != nil {
		return err
	}
	defer from.Close()
	info, err := safefs.Fstat(from)
	if err != nil {
		return err
	}
	to, err := fo.Root.Create(l, temp, 0o600)
	if err != nil {
		return err
	}
	err = writeDifference(to, c.list, held, c.read)
	return errors.Join(err, fo.CopyAttributes(to, from, info), fo.Root.FchmodMTime(to, info.Mode, info.MTime), to.Sync(), to.Close())
}

// bridge makes sure that no difference depends on file, which is about to be removed from the history.
func (fo *Folder) bridge(ctx context.Context, file string) error {
	files, err := fo.versions(file)
	i := slices.Index(files, file)
	if err != nil || i < 1 || !isDifference(files[i-1]) {
		return IgnoreMissing(err)
	}
	x, err := fo.indexOf(ctx, files[i-1])
	if err != nil {
		return err
	}
	var newer merkle.BlockList // empty if file is whole: the older difference then gets all its blocks
	if isDifference(file) {
		gone, err := fo.indexOf(ctx, file)
		if err != nil {
			return err
		}
		newer = slices.DeleteFunc(gone.list, func(b merkle.Block) bool { _, held := gone.at[b.Hash]; return held })
	}
	return fo.rebase(ctx, files[i-1:], x, newer)
}
