package placer

import (
	"fmt"
	"strings"
	"syscall"

	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/errkind"
)

// A Content is a complete temporary file or symlink that waits to be put in place. Its holder owns the file until it
// commits it, discards it, or hands it on with Take. The zero Content has no file.
type Content struct {
	temp   string
	disk   index.Disk
	blocks merkle.BlockList
	linked bool
	dated  bool // it has been given the present time, if it is to have that
}

// Written returns the Content of a file that this node has written. disk describes temp.
func Written(temp string, disk index.Disk, blocks merkle.BlockList) Content {
	return Content{temp: temp, disk: disk, blocks: blocks}
}

// Linked is Written for a hard link to a file in the folder.
func Linked(temp string, disk index.Disk, blocks merkle.BlockList) Content {
	return Content{temp: temp, disk: disk, blocks: blocks, linked: true}
}

// Ready reports whether there is a file.
func (c *Content) Ready() bool { return c.temp != "" }

// Temp returns the path of the file, or "".
func (c *Content) Temp() string { return c.temp }

// Disk describes the file as it was written.
func (c *Content) Disk() index.Disk { return c.disk }

// Blocks returns the blocks of the file, or nil if they are not known.
func (c *Content) Blocks() merkle.BlockList { return c.blocks }

// IsLink reports whether the file is another name of one in the folder.
func (c *Content) IsLink() bool { return c.linked }

// Take returns the Content, and leaves c without a file. The caller now owns the file, or knows that it is gone.
func (c *Content) Take() Content {
	taken := *c
	*c = Content{}
	return taken
}

// ToFlush returns what to flush before the file is renamed. A symlink cannot be opened, so it is its directory.
func (c *Content) ToFlush() []string {
	switch {
	case !c.Ready():
		return nil
	case c.disk.Kind == merkle.Symlink:
		dir, _ := merkle.SplitPath(c.temp)
		return []string{dir}
	}
	return []string{c.temp}
}

// Discard removes the file of c, if there is one. If that is the last name of a user's hard-linked file, it goes to the
// history of path instead. A patched file belongs to the history, which takes it back.
func (pl *Placer) Discard(c *Content, path string) {
	taken := c.Take()
	if !taken.Ready() || historydir.IsPatched(taken.temp) {
		return
	}
	if taken.linked {
		if info, err := pl.root.Lstat(taken.temp); err == nil && info.Links == 1 {
			pl.Temps.ArchiveOrRetry(taken.temp, path)
			return
		}
	}
	pl.Temps.RemoveOrRetry("apply.unneeded", taken.temp)
}

// IsOutdated reports whether the file of c is gone, or was changed through another name.
func (pl *Placer) IsOutdated(c *Content) bool {
	info, err := pl.root.Lstat(c.temp)
	return err != nil || !folder.SameDisk(pl.Folder.AfterMove(c.disk, info), info) || pl.hasOtherMetadata(c, info)
}

// hasOtherMetadata reports whether the file of c, which info describes, has other metadata than it was given.
func (pl *Placer) hasOtherMetadata(c *Content, info safefs.Info) bool {
	a, err := pl.Folder.AttributesAt(c.temp)
	return err != nil || info.Mode != c.disk.Mode || merkle.XattrHash(a.Xattrs) != c.disk.XattrHash || a.Owner != c.disk.Owner
}

// Copy copies the file of c to temp, with its attributes. Any goroutine may call it.
func (pl *Placer) Copy(c Content, temp string) (Content, error) {
	disk, err := pl.Folder.CopyTemp(c.temp, temp, c.disk)
	if err != nil {
		return Content{}, err
	}
	return Written(temp, disk, c.blocks), nil
}

// complete makes the symlink of e, unless c has a file: a fetched one, or one from an earlier try.
func (pl *Placer) complete(c *Content, path string, e *merkle.Entry) error {
	switch {
	case c.Ready():
		return nil
	case e.Kind == merkle.File:
		return fmt.Errorf("%s: content is missing", path)
	}
	temp := pl.Folder.TempName()
	disk, err := pl.Folder.WriteLink(temp, e)
	if errkind.Is(err, syscall.ENOSPC, syscall.EROFS) { // in a pool, the path may be on another disk
		pl.Temps.RemoveOrRetry("apply.unneeded", temp)
		dir, _ := merkle.SplitPath(path)
		temp = pl.Folder.TempIn(dir)
		disk, err = pl.Folder.WriteLink(temp, e)
	}
	if err != nil {
		pl.Temps.RemoveOrRetry("apply.unneeded", temp)
		return err
	}
	*c = Written(temp, disk, nil)
	return nil
}

// inherit gives the file of c the owner, the date and the rights that it is to have at path. The date is set only once,
// so that the intent which was flushed remains true.
func (pl *Placer) inherit(c *Content, path string, e *merkle.Entry, mayReplace bool) error {
	if !c.Ready() || c.linked {
		return nil
	}
	arrival := pl.Folder.ArrivalAt(path, mayReplace)
	arrival.Dated, c.dated = pl.Folder.DatesArrivals.Load() && !c.dated, true
	if pl.Folder.Adapt(arrival, c.temp, &c.disk); e.Kind != merkle.File {
		return nil
	}
	return pl.Metadata.InheritAhead(c.temp, path, e, &c.disk)
}

// dropPartialSuffix renames the file before a swap, so that the displaced one does not look like a partial download.
func (pl *Placer) dropPartialSuffix(c *Content) error {
	whole, was := strings.CutSuffix(c.temp, folder.Partial)
	if !was {
		return nil
	}
	err := pl.root.Move("fetch.whole", c.temp, whole)
	if err == nil {
		c.temp = whole
	}
	return err
}
