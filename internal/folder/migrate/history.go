package migrate

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"slices"
	"time"

	"resonate/internal/folder/historyname"
	"resonate/pkg/fs/safefs"
)

// Up to 0.7, mirrors and the contents of deleted directories had the same names in the history as in the folder.

const historyLabel = "migrate.history"

// A History says where the history of a folder is.
type History struct {
	Root     *safefs.Root
	Dir      string // the history, in Root
	DoneFile string // in Root: it has the ID of the node that has converted all of the history
	Node     string
	Portable bool
}

// Convert gives everything in the history its name from package historyname. The caller has finished all patches, whose
// notes name files in the history. It goes on after a failure, and the next call tries again.
//
// Once it is done, it reads only DoneFile. An earlier release can add to that history only as another node, or on a
// portable disk. There Convert also lists the top of the history, where any such addition has an old name.
func (h History) Convert() error {
	done := h.isDone()
	if done && !h.Portable {
		return nil
	}
	c := conversion{root: h.Root, thorough: !done}
	if err := c.convertIn(h.Dir); err != nil || done {
		return err
	}
	if c.hasRenamed {
		if err := h.Root.SyncPaths(slices.Values([]string{h.Dir})); err != nil {
			return err
		}
	}
	if err := h.Root.Remove(historyLabel, h.DoneFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	_, err := h.Root.WriteFile(historyLabel, h.DoneFile, []byte(h.Node+"\n"), 0o600, time.Now().UnixNano())
	return err
}

func (h History) isDone() bool {
	f, err := h.Root.OpenFile(h.DoneFile)
	if err != nil {
		return false
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(f, 256))
	return string(text) == h.Node+"\n"
}

// A conversion renames a mirror after its contents, so one that has its new name is finished.
type conversion struct {
	root       *safefs.Root
	thorough   bool // it looks into those too
	hasRenamed bool // or may have
}

func (c *conversion) convertIn(mirror string) error {
	entries, failed := c.root.ReadDir(mirror)
	for _, e := range entries {
		dir := mirror + "/" + e.Name
		if c.root.KindAt(dir, e) != safefs.Dir {
			continue
		}
		var err error
		switch _, _, isTree := historyname.Parse(e.Name); {
		case isTree:
			err = historyname.RenameContents(c.root, historyLabel, dir)
		case historyname.Mirrored(e.Name) == e.Name:
			err = cmp.Or(c.convertIn(dir), c.merge(dir, mirror+"/"+historyname.Mirror(e.Name)))
		case c.thorough:
			err = c.convertIn(dir)
		}
		c.hasRenamed, failed = true, cmp.Or(failed, err)
	}
	return failed
}

// merge renames from to to. If both are directories, as after both releases have used a disk, it moves the contents.
func (c *conversion) merge(from, to string) error {
	if from == to {
		return nil
	}
	if err := c.root.Move(historyLabel, from, to); !errors.Is(err, fs.ErrExist) {
		return err
	}
	entries, err := c.root.ReadDir(from)
	for _, e := range entries {
		err = cmp.Or(err, c.merge(from+"/"+e.Name, to+"/"+e.Name))
	}
	if err != nil {
		return err
	}
	return c.root.RemoveDir(historyLabel, from)
}
