package replica

import (
	"log/slog"

	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/catalog"
)

// The small plain files of a new directory are a bundle. They have no state of their own, here or at a peer: the
// directory's announcement, its intent and its value in the index carry them, all in the encoding of merkle.Bundle.
// A file gets a state and a stored record of its own when something happens to it alone. publish_newdir.go makes bundles,
// Package session sends them, and receive_bundle.go receives them.

// A bundled is a bundle with what the loop has at hand of its files.
type bundled struct {
	*index.Bundle
	paths    []string
	contents [][]byte
}

func newBundled(files int) *bundled {
	return &bundled{index.NewBundle(files), make([]string, 0, files), make([][]byte, 0, files)}
}

// add is index.Bundle.Add, for a file with its path and its bytes.
func (b *bundled) add(path string, f merkle.BundledFile, d index.Disk, blocks merkle.BlockList, data []byte) bool {
	if !b.Add(f, d, blocks) {
		return false
	}
	b.paths, b.contents = append(b.paths, path), append(b.contents, data)
	return true
}

// agreeBundle makes the files of a bundle agreed, and records them. Nothing is known of their paths yet. It calls each
// before the tree has a file; the next call overwrites the entry. how names the step in the log.
func (r *Replica) agreeBundle(dir string, b *bundled, how string, each func(path string, e *merkle.Entry)) {
	logs := r.log.Enabled(r.ctx, slog.LevelDebug)
	var e merkle.Entry
	for i, path := range b.paths {
		e = b.Files[i].Entry()
		disk := b.Disk(i)
		each(path, &e)
		r.bases.Keep(path, e.Content, b.contents[i])
		r.enter(path, &e)
		var rec catalog.Record
		rec.SetDisk(disk)
		r.catalog.PackRecord(path, rec)
		r.reportRefused(path, disk)
		r.marks.RecordChanged(path)
		if !r.plainlyMatches(path, disk, &e) {
			r.paths.mark(path, justRecorded)
		}
		if logs {
			r.log.Debug(how, "path", path, "kind", e.Kind.String())
		}
	}
	r.worked += len(b.paths)
	r.bases.CountNew(len(b.paths), r.sessions.LastChange)
	r.catalog.AddBundle(dir, b.Bundle)
	r.markChanged(dir)
}
