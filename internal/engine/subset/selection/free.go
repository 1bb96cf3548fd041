package selection

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"resonate/internal/engine/peers/replication"
	"resonate/internal/engine/peers/session"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file finds out which files of the unselected directories may be removed.

// A round takes each remaining directory as far as it can. It runs on a worker.
type round struct {
	*Manager
	ctx        context.Context
	generation int
	peers      []*session.Peer

	dirs     []*directory
	progress bool   // something has changed, so another round may get further
	buffer   []byte // for reading files
}

// A directory is one that is being freed, as a round has found it.
type directory struct {
	path    string
	done    bool     // nothing is left to remove
	files   []*file  // and links; only those that are as synced
	subdirs []string // and itself, each after those in it

	covered bool   // a peer knows the versions of all files, and stores at least one
	lacks   string // why a file is not confirmed

	unsent            bool
	changed, occupied []string // files that are not as synced; files that could not be removed
}

type file struct {
	path   string
	info   safefs.Info
	entry  *merkle.Entry
	stored bool // a peer has confirmed that
}

// keepReason says why a directory is still on the disk.
type keepReason struct {
	cause      string
	awaitsPeer bool
}

// errVoid ends a round because the choice has changed.
var errVoid = errors.New("the selection has changed")

// pageSize is how many paths are examined in one turn of the loop.
const pageSize = 4096

// do runs f on the loop, unless the choice has changed.
func (r *round) do(f func() error) error {
	return r.Loop.Try(r.ctx, func() error {
		if r.generation != r.Manager.generation {
			return errVoid
		}
		return f()
	})
}

func (r *round) run() error {
	if err := r.Host.AwaitFound(r.ctx); err != nil {
		return err
	}
	if err := r.finishUpgrade(); err != nil {
		return err
	}
	if err := r.do(r.begin); err != nil {
		return err
	}
	for _, d := range r.dirs {
		if err := r.examine(d); err != nil {
			return err
		}
	}
	if err := r.removeAll(); err != nil {
		return err
	}
	return r.finishMoves()
}

// begin lists the directories that are being freed.
func (r *round) begin() error {
	for _, path := range r.rules.Freeing() {
		r.dirs = append(r.dirs, &directory{path: path, unsent: r.Host.Unsent(path)})
	}
	return nil
}

// examine compares a directory with the records, and asks the peers about the files that match.
func (r *round) examine(d *directory) error {
	if d.unsent || r.SendOnly {
		return nil
	}
	if info, err := r.root.Lstat(d.path); folder.Absent(err) || err == nil && info.Kind != safefs.Dir {
		d.done = true
		return nil
	}
	var found []*file
	r.list(d, d.path, &found)
	for some := range slices.Chunk(found, pageSize) {
		if err := r.do(func() error { r.compare(d, some); return nil }); err != nil {
			return err
		}
	}
	d.covered = len(d.files) == 0
	for _, p := range r.peers {
		if slices.ContainsFunc(d.files, func(f *file) bool { return !f.stored }) || !d.covered {
			r.ask(d, p)
		}
	}
	return r.ctx.Err()
}

// list adds the files below dir to found, and its directories to d. It leaves out what is ignored.
func (r *round) list(d *directory, dir string, found *[]*file) {
	stats, err := r.root.StatDir(dir)
	if err != nil || r.ctx.Err() != nil {
		d.occupied = append(d.occupied, dir)
		return
	}
	for _, s := range stats {
		switch path, isDir := merkle.Join(dir, s.Name), s.Info.Kind == safefs.Dir; {
		case s.Err != nil, r.rules.Ignored(path, isDir), isDir && !r.rules.Holds(s.Info.Device):
		case isDir:
			r.list(d, path, found)
		default:
			*found = append(*found, &file{path: path, info: s.Info})
		}
	}
	d.subdirs = append(d.subdirs, dir)
}

// compare sorts files into those that look like their synced versions, and the others.
func (r *round) compare(d *directory, files []*file) {
	for _, f := range files {
		f.entry = r.tree.Get(f.path)
		if disk := r.Catalog.CurrentDisk(f.path); f.entry.Live() && disk.Kind == f.entry.Kind && folder.SameDisk(disk, f.info) {
			d.files = append(d.files, f)
		} else {
			d.changed = append(d.changed, f.path)
		}
	}
}

// ask notes which files a peer stores.
func (r *round) ask(d *directory, p *session.Peer) {
	files := make([]replication.File, len(d.files))
	for i, f := range d.files {
		files[i] = replication.File{Path: f.path, Entry: f.entry}
	}
	answers, err := r.Replication.Prove(r.ctx, p, r.root, files)
	if err != nil {
		d.lacks = p.Label() + ": " + err.Error()
		return
	}
	knowsAll, storesSome := true, false
	for i, f := range d.files {
		knowsAll = knowsAll && answers[i].Knows
		switch {
		case answers[i].Stores():
			f.stored, storesSome = true, true
		case f.stored, slices.Contains(d.changed, f.path):
		case answers[i].Differs && r.isRewritten(f):
			d.changed = append(d.changed, f.path)
		default:
			d.lacks = p.Label() + ": " + answers[i].Explain(f.path)
		}
	}
	d.covered = d.covered || knowsAll && storesSome
}

// isRewritten reports whether a file has another content than its size and mtime suggest.
func (r *round) isRewritten(f *file) bool {
	same, err := r.hasSyncedContent(f)
	return err == nil && !same
}

// result says why each directory remains. err is the error that has ended the round, or nil.
func (r *round) result(err error) map[string]keepReason {
	left := make(map[string]keepReason)
	if err != nil {
		for _, path := range r.rules.Freeing() {
			left[path] = keepReason{cause: err.Error()}
		}
		return left
	}
	for _, d := range r.dirs {
		if !d.done {
			left[d.path] = r.whyHere(d)
		}
	}
	return left
}

func (r *round) whyHere(d *directory) keepReason {
	unconfirmed := slices.ContainsFunc(d.files, func(f *file) bool { return !f.stored })
	switch {
	case r.SendOnly:
		return keepReason{cause: "the folder is send-only, so it could not download the files again"}
	case d.unsent:
		return keepReason{cause: "it has changes that are not sent yet", awaitsPeer: true}
	case len(d.changed) > 0:
		return keepReason{cause: "it has files that differ from the synced ones: " + examples(d.changed), awaitsPeer: true}
	case unconfirmed && len(r.peers) == 0:
		return keepReason{cause: "no machine that stores its files is connected", awaitsPeer: true}
	case unconfirmed || !d.covered:
		return keepReason{cause: "no connected machine stores all its files (" + d.lacks + ")", awaitsPeer: true}
	}
	return keepReason{cause: "some files are in use, are hard links, or cannot be removed: " + examples(d.occupied)}
}

// examples names one of some paths, and counts the others.
func examples(paths []string) string {
	if len(paths) == 1 {
		return paths[0]
	}
	return fmt.Sprintf("%s and %d more", slices.Min(paths), len(paths)-1)
}
