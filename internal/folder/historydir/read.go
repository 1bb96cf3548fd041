package historydir

import (
	"context"
	"io"
	"os"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/merkle"
)

// CopyKept copies a file from the history to temp.
func (h *History) CopyKept(ctx context.Context, k control.HistoryVersion, temp string) error {
	if k.Kind == merkle.Symlink.String() {
		return h.folder.CopyLink(k.File, temp)
	}
	from, err := h.openKept(&k)
	if err != nil {
		return err
	}
	defer from.Close()
	return h.folder.WriteCopy(from, temp, func(to *os.File) error {
		if isDifference(k.File) {
			return h.expand(ctx, to, k.File)
		}
		return folder.CopySparse(to, from)
	})
}

// openKept opens a file in the history. It updates k.File, because the version may have been thinned or patched since
// it was listed.
func (h *History) openKept(k *control.HistoryVersion) (*os.File, error) {
	f, err := h.root.OpenFile(k.File)
	if err == nil || !isDifference(differencePath(k.File)) {
		return f, err
	}
	_ = h.lock() // it waits for running patches; on error, the difference still exists
	defer h.thinning.Unlock()
	if k.File = wholePath(k.File); !h.exists(k.File) {
		k.File = differencePath(k.File)
	}
	return h.root.OpenFile(k.File)
}

// KeptAttributes returns the attributes of a file, link or directory in the history, without the hash of its content.
func (h *History) KeptAttributes(k control.HistoryVersion) (a merkle.Attributes, err error) {
	info, err := h.root.Lstat(k.File)
	if err != nil {
		return a, err
	}
	more, err := h.folder.AttributesAt(k.File)
	a = merkle.Attributes{Kind: folder.KindOf(info.Kind), Mode: info.Mode, MTime: info.MTime, Xattrs: more.Xattrs, Owner: more.Name}
	switch {
	case err == nil && a.Kind == merkle.Symlink:
		a.Target, err = h.root.Readlink(k.File)
	case a.Kind == merkle.File:
		a.Size = k.Size
	}
	return a, err
}

// ReadKept calls begin with the attributes of a version, and then writes its content to w. A slow w does not block
// patches.
func (h *History) ReadKept(ctx context.Context, k control.HistoryVersion, begin func(merkle.Attributes) error, w io.Writer) error {
	var from *os.File
	var err error
	if k.Kind == merkle.File.String() {
		if from, err = h.openKept(&k); err != nil {
			return err
		}
		defer from.Close()
	}
	a, err := h.KeptAttributes(k)
	if err == nil {
		err = begin(a)
	}
	switch {
	case err != nil || from == nil:
		return err
	case !isDifference(k.File):
		_, err = io.CopyN(w, h.folder.Reader(ctx, from, false), a.Size)
		return err
	}
	_ = h.lock() // as in expand
	c, err := h.openDifference(ctx, k.File)
	h.thinning.Unlock()
	if err != nil {
		return err
	}
	return c.writeTo(w)
}
