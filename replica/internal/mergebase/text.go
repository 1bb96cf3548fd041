package mergebase

import (
	"fmt"
	"io"

	"resonate/bases"
	"resonate/merkle"
	"resonate/replica/internal/catalog"
	"resonate/textmerge"
	"resonate/transfer"
)

// Text returns the content of a base: inMemory if that is not nil, else from the store or the history. Any
// goroutine may call it.
func (k *Keeper) Text(path string, base *merkle.Entry, inMemory []byte) ([]byte, error) {
	if inMemory != nil {
		return inMemory, nil
	}
	if base.Size == 0 {
		return []byte{}, nil
	}
	if text, err := k.Store.Get(base.Content); err == nil {
		return text, nil
	}
	err := fmt.Errorf("the merge base is no longer available: %w", bases.ErrAbsent)
	for _, kept := range k.folder.KeptVersions(path, keptBases) {
		if text, readErr := k.ReadText(kept.File, base.Content, base.Size); readErr == nil {
			return text, nil
		}
	}
	return nil, err
}

// ReadText reads a file in the folder. It fails unless the file has this content and is text. Any goroutine may call
// it.
func (k *Keeper) ReadText(path string, content merkle.Hash, size int64) ([]byte, error) {
	f, err := k.folder.Root.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size != size || size > textmerge.MaxBytes {
		return nil, fmt.Errorf("%s: %w", path, catalog.ErrChanged)
	}
	data := make([]byte, size)
	if _, err := io.ReadFull(f, data); err != nil {
		return nil, err
	}
	if transfer.BlocksIn(data).Root() != content {
		return nil, fmt.Errorf("%s: %w", path, catalog.ErrChanged)
	}
	return data, textmerge.Check(data) // after the hash: the result is remembered for this content
}
