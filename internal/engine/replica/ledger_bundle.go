package replica

import (
	"log/slog"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// A tree of many small files would be slow to sync if each file had its own announcement, intent and index value. So
// the small plain files of a new directory form a bundle, or several if they are many. The directory's announcement,
// intent and index value carry them, encoded as a merkle.Bundle. A file gets its own state and stored record only when
// something happens to it alone.
//
// This file adds a bundle to the tree and the records. backlog_bundle.go explains incoming bundles.

// A bundled is a bundle with the paths and contents of its files.
type bundled struct {
	*index.Bundle
	paths    []string
	contents [][]byte
}

// add appends a file with its path and content. It returns false if index.Bundle.Add rejects the file.
func (b *bundled) add(path string, f merkle.BundledFile, d index.Disk, blocks merkle.BlockList, data []byte) bool {
	if !b.Add(f, d, blocks) {
		return false
	}
	b.paths, b.contents = append(b.paths, path), append(b.contents, data)
	return true
}

func newBundled(files int) *bundled {
	return &bundled{index.NewBundle(files), make([]string, 0, files), make([][]byte, 0, files)}
}

// enterBundle adds the files of a bundle to the tree and the records, and returns the bundle as the catalog keeps it.
// The paths must be new. The callback each is called before a file is added, and must not keep the entry, which is
// reused. how is the message for the debug log.
func (ld *ledger) enterBundle(dir string, b *bundled, how string, each func(path string, e *merkle.Entry)) *index.Bundle {
	logs := ld.log.Enabled(ld.ctx, slog.LevelDebug)
	var e merkle.Entry
	for i, path := range b.paths {
		e = b.Files[i].Entry()
		disk := b.Disk(i)
		each(path, &e)
		ld.bases.Adopt(path, e.Content, b.contents[i])
		ld.enter(path, &e)
		var rec catalog.Record
		rec.SetDisk(disk)
		ld.catalog.PackRecord(path, rec)
		ld.reportRefused(path, disk)
		ld.readOnly.RecordChanged(path)
		ld.noteContent(path)
		if !ld.plainlyMatches(path, disk, &e) {
			ld.paths.mark(path, justRecorded)
		}
		if logs {
			ld.log.Debug(how, "path", path, "kind", e.Kind.String())
		}
	}
	ld.worked += len(b.paths)
	ld.bases.CountNew(len(b.paths), ld.sessions.LastChange)
	kept := ld.catalog.AddBundle(dir, b.Bundle)
	ld.markChanged(dir)
	return kept
}
