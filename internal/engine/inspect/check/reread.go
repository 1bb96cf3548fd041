package check

import (
	"io"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/merkle"
)

// A Reread is a file that is read again after a failed write, with the result.
type Reread struct {
	Item
	Data []byte // the synced content of a small file, from the page cache
	Good bool   // the disk has the synced content
}

// Read reads the file from the disk itself. If the content is wrong there, it reads a short file from memory too.
func (it *Reread) Read(dir *folder.Folder) {
	f, err := dir.Root.OpenFile(it.Path)
	if err != nil {
		it.Err = err
		return
	}
	defer f.Close()
	if it.Info, it.Err = dir.Fstat(f); it.Err != nil {
		return
	}
	if !folder.SameDisk(it.Disk, it.Info) {
		it.Err = catalog.ErrChanged
		return
	}
	err = dir.Root.At("commit.reread")
	if err == nil {
		it.Content, _, err = merkle.Split(folder.PastCache(f), nil)
	}
	if it.Good = err == nil && it.Content.Root() == it.Entry.Content; it.Good || it.Entry.Size > merkle.MinBlock {
		return
	}
	data := make([]byte, it.Entry.Size)
	if again, err := dir.Root.OpenFile(it.Path); err == nil {
		defer again.Close()
		if _, err := io.ReadFull(again, data); err == nil && transfer.BlocksIn(data).Root() == it.Entry.Content {
			it.Data = data
		}
	}
}
