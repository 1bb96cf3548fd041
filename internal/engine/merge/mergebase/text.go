package mergebase

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"time"

	"resonate/internal/engine/merge/basestore"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/text/structured"
	"resonate/pkg/text/textmerge"
)

// Text returns the content of a base: inMemory if that is not nil, else from the store or the history. Any
// goroutine may call it. It waits until the store is open.
func (k *Manager) Text(path string, base *merkle.Entry, inMemory []byte) ([]byte, error) {
	if inMemory != nil {
		return inMemory, nil
	}
	if base.Size == 0 {
		return []byte{}, nil
	}
	if k.enabled {
		_ = k.openOnce() // a pass may not have needed the store so far; if this fails, the history may have the text
	}
	if text, err := k.Store.Get(base.Content); err == nil {
		return text, nil
	}
	for _, kept := range k.history.KeptVersions(path, keptBases) {
		if text, err := k.ReadText(kept.File, base.Content, base.Size); err == nil {
			return text, nil
		}
	}
	return nil, fmt.Errorf("the merge base is no longer available: %w", basestore.ErrAbsent)
}

// AnyText returns a small text that a path has now or has had, or nil.
func (k *Manager) AnyText(path string, content merkle.Hash, size int64) []byte {
	if size > basestore.MaxText {
		return nil
	}
	text, err := k.ReadText(path, content, size)
	if errors.Is(err, catalog.ErrChanged) {
		if k.Enabled() {
			_ = k.openOnce() // StartNextJob reports an error
		}
		text, err = k.Text(path, &merkle.Entry{Attributes: merkle.Attributes{Content: content, Size: size}}, k.InMemory(content))
	}
	if err != nil {
		return nil
	}
	return text
}

// ReadText reads a file in the folder. It fails unless the file has this content and is text. Any goroutine may call
// it.
func (k *Manager) ReadText(path string, content merkle.Hash, size int64) ([]byte, error) {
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

// A Merged is the result of a merge: a temporary file, or none if the result equals the local file. The caller removes
// the file, also after an error.
type Merged struct {
	Attrs  merkle.Attributes
	Temp   string
	Disk   index.Disk
	Blocks merkle.BlockList
	Text   []byte
	Theirs []byte // what the peer's version holds
}

// Merge merges the file at a path, which attrs describes, with the peer's version v in the temporary file theirs.
// common is their base, and fresh its text if that is in memory. Merge runs outside the loop.
func (k *Manager) Merge(path string, attrs *merkle.Attributes, v *merkle.Entry, theirs string, common *merkle.Entry, fresh []byte) (m Merged, err error) {
	base, err := k.Text(path, common, fresh)
	if err != nil {
		return m, err
	}
	mine, err := k.ReadText(path, attrs.Content, attrs.Size)
	if err != nil {
		return m, err
	}
	other, err := k.ReadText(theirs, v.Content, v.Size)
	if err != nil {
		return m, err
	}
	text, err := structured.Merge(path, base, mine, other)
	if err != nil {
		return m, err
	}
	m.Text, m.Theirs = text, other
	m.Attrs = reconcile.MergeMetadata(&common.Attributes, attrs, &v.Attributes)
	if m.Blocks, _, err = merkle.Split(bytes.NewReader(text), nil); err != nil {
		return m, err
	}
	m.Attrs.Size, m.Attrs.Content = int64(len(text)), m.Blocks.Root()
	if m.Attrs.Content == attrs.Content {
		return m, nil
	}
	if m.Blocks == nil {
		m.Blocks = merkle.BlockList{}
	}
	m.Attrs.MTime = max(time.Now().UnixNano(), v.MTime, attrs.MTime)
	m.Temp = k.folder.TempName() + folder.Partial
	m.Disk, _, err = k.folder.WriteWhole(m.Temp, &merkle.Entry{Attributes: m.Attrs}, text)
	return m, err
}
