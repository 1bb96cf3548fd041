// Package mergebase keeps the old versions of small text files, so that concurrent edits can be merged.
//
// A merge needs the base: the version from which both sides were made. So a node keeps the content of each small text
// file from the moment in which it is synced. Most contents pass through memory anyway, and the others are read at
// once. They are packed into the store (package basestore) a moment later. After the start, the node reads those that
// the store lacks, the most recently changed last. In a rush of new files, such as a first sync, long texts are read
// when it is over. A node that runs only for a moment stores the rest before it exits (finish.go).
//
// A path's record lists its earlier versions, among which the base of a change is found (versions.go).
package mergebase

import (
	"bytes"
	"cmp"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"resonate/internal/engine/merge/basestore"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/state/pathset"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/text/textmerge"
)

// A Host is what a Manager needs of its replica. All methods are called on the loop.
type Host interface {
	pathview.Source
	// HasMembers reports whether the node knows other members.
	HasMembers() bool
	// HasPeers reports whether one of them is connected.
	HasPeers() bool
	// Serving reports whether a peer may be fetching contents from this node.
	Serving(now time.Time) bool
}

// A Manager keeps the merge bases of one folder. It belongs to the replica's loop, except where a method says
// otherwise.
type Manager struct {
	Store  *basestore.Store // safe for concurrent use
	Urgent bool             // a user waits for the node to end

	enabled bool // the node's policy and mode need texts: for merges, or to find stale saves
	self    merkle.NodeID
	folder  *folder.Folder
	history *historydir.History
	catalog *catalog.Catalog
	tree    *merkle.Tree
	loop    *loop.Loop
	host    Host
	log     *slog.Logger

	openOnce func() error // opens the store, or waits for the worker that does

	opening bool                 // the store is about to be opened, or was
	working bool                 // a worker is opening, listing, reading or packing
	awaited int                  // callers of Await: nothing is postponed for them
	fresh   basestore.FreshTexts // in memory, and not in the store yet
	rush    basestore.BulkDetector
	queue   pathset.Set // paths whose contents may have to be read and kept
	listing bool        // list runs, or has run
	listed  []string    // the paths that list has found, in the order to keep them

	noTexts, olderNoTexts map[[8]byte]bool // contents that are not text, by the start of their hashes

	completeAt merkle.Hash // the root of the tree for which an earlier pass has stored all bases, or zero

	branched   map[string]bool // paths whose records list earlier versions
	deleted    []string        // those of them that were deleted, the oldest first
	othersKnow merkle.Stamp    // peers may know this node's versions up to here; none was connected since
}

// New returns the Manager of a folder. Unless enabled is true, it keeps no contents.
func New(enabled bool, f *folder.Folder, h *historydir.History, cat *catalog.Catalog, l *loop.Loop, host Host, log *slog.Logger) *Manager {
	store := &basestore.Store{Dir: filepath.Join(f.State, "bases")}
	return &Manager{
		Store: store, openOnce: sync.OnceValue(store.Open), enabled: enabled,
		self: f.Marker.Node, folder: f, history: h, catalog: cat, tree: &cat.Tree, loop: l, host: host, log: log,
		noTexts: make(map[[8]byte]bool), branched: make(map[string]bool),
	}
}

// Enabled reports whether this node needs bases.
func (k *Manager) Enabled() bool { return k.enabled && k.host.HasMembers() }

// IsQueued reports whether the content of a path is queued to be read.
func (k *Manager) IsQueued(path string) bool { return k.queue.Has(path) }

// IsBinary reports whether a content was found not to be text.
func (k *Manager) IsBinary(content merkle.Hash) bool {
	return k.noTexts[[8]byte(content[:])] || k.olderNoTexts[[8]byte(content[:])]
}

// InMemory returns a text that is not in the store yet, or nil.
func (k *Manager) InMemory(content merkle.Hash) []byte { return k.fresh.Get(content) }

// Stored returns a text from memory or the store. During the first scan it may have to wait until that is open.
func (k *Manager) Stored(content merkle.Hash) ([]byte, error) {
	if text := k.InMemory(content); text != nil {
		return text, nil
	}
	if k.Enabled() {
		if err := k.openOnce(); err != nil {
			return nil, err
		}
	}
	return k.Store.Get(content)
}

// CountNew notes that n new paths were synced at the given time. Many of them are a rush.
func (k *Manager) CountNew(n int, at time.Time) { k.rush.Add(n, at) }

// Working reports whether a worker of the Manager is running.
func (k *Manager) Working() bool { return k.working }

// Hold keeps StartNextJob from starting further work, or allows it again. It is for tests.
func (k *Manager) Hold(hold bool) { k.working = hold }

// Done reports whether the folder was listed, and all its texts are in the store.
func (k *Manager) Done() bool {
	return k.listing && !k.working && k.fresh.Len()+k.queue.Len()+len(k.listed) == 0
}

// Shrink frees memory that is no longer used.
func (k *Manager) Shrink() {
	if len(k.listed) == 0 {
		k.listed = nil
	}
}

// Limits of one step of the work.
const (
	FilesPerStep = 64      // files read at a time
	textsPerStep = 1024    // texts packed at a time
	keepBytes    = 1 << 20 // bytes read or packed at a time
	keptBases    = 2       // how many of the newest versions in the history are searched for a base
)

// mayBeBase reports, from an entry alone, whether its content may be worth keeping.
func mayBeBase(e *merkle.Entry) bool {
	return e.Live() && e.Kind == merkle.File && e.Size > 0 && e.Size <= basestore.MaxText
}

// wants reports whether this node may merge the file at path. A carried folder leaves that to the authors, except in a
// git directory.
func (k *Manager) wants(path string) bool {
	if !k.folder.Portable {
		return true
	}
	_, inGit := reconcile.GitFile(path)
	return inGit
}

// Keep keeps a copy of a content of a path that the caller has in memory anyway.
func (k *Manager) Keep(path string, h merkle.Hash, data []byte) {
	if k.isNewText(path, h, data) {
		k.fresh.Add(path, h, bytes.Clone(data), time.Now())
	}
}

// Adopt is Keep without the copy, for data that nobody changes and that is not part of a larger buffer.
func (k *Manager) Adopt(path string, h merkle.Hash, data []byte) {
	if k.isNewText(path, h, data) {
		k.fresh.Add(path, h, data, time.Now())
	}
}

// isNewText reports whether a content is to be added to those in memory. It remembers one that is no text.
func (k *Manager) isNewText(path string, h merkle.Hash, data []byte) bool {
	if !k.Enabled() || !k.wants(path) || len(data) == 0 || len(data) > basestore.MaxText || k.fresh.Full() || k.fresh.Use(path, h) {
		return false
	}
	if textmerge.Check(data) != nil {
		k.noteNoText(h)
		return false
	}
	return k.Urgent || k.rush.Admit(len(data), time.Now()) || k.tree.Get(path).Live()
}

// noteNoText remembers that a content is no text.
func (k *Manager) noteNoText(h merkle.Hash) {
	if len(k.noTexts) >= basestore.DefaultMaxTexts {
		k.olderNoTexts, k.noTexts = k.noTexts, make(map[[8]byte]bool) // a conflict may then try a merge that fails
	}
	k.noTexts[[8]byte(h[:])] = true
}

// KeepLater queues the synced content of a path to be read and kept.
func (k *Manager) KeepLater(path string, e *merkle.Entry) {
	switch {
	case !mayBeBase(e), !k.wants(path):
	case k.fresh.Use(path, e.Content) || k.IsBinary(e.Content) || k.Store.Has(e.Content):
	case !k.listing && (!k.Enabled() || k.queue.Len() > FilesPerStep): // list will find it
	case k.queue.Len() >= keptListing || k.fresh.Full():
		k.queue.Clear()
		k.listing, k.listed = false, nil // the whole tree is listed again
	default:
		k.queue.Add(path)
	}
}

// StartNextJob starts the next step of the work in a worker, unless one is running. The loop calls it in each turn.
func (k *Manager) StartNextJob(now time.Time) {
	k.forgetDeleted()
	if !k.Enabled() || k.working {
		return
	}
	unkept, unlisted := k.queue.Len(), !k.listing || len(k.listed) > 0
	if unkept+k.fresh.Len() == 0 && !unlisted {
		return
	}
	if !k.opening {
		k.opening, k.working = true, true
		k.loop.Go(k.open)
		return
	}
	if !k.Store.Opened() {
		return
	}
	if k.awaited > 0 {
		now = now.Add(basestore.Delay) // by then all texts are due, and a rush is over
	}
	rush, young := k.rush.Lasts(now), k.fresh.Due(now)
	switch {
	case unkept > 0 && rush <= 0 && !k.fresh.Crowded():
		k.read(k.nextFiles(false))
	case k.fresh.Len() > 0 && young <= 0 && (rush <= 0 || k.Urgent || k.fresh.Crowded()):
		k.pack(k.fresh.Take(textsPerStep, keepBytes, now, k.mayNeedBase), nil)
	case rush > 0:
		k.loop.WakeIn(rush)
	case !unlisted || !k.catalog.Scanned() || k.awaited == 0 && k.host.Serving(now): // do not slow a first sync down
		k.loop.WakeIn(cmp.Or(young, basestore.Delay))
	case !k.listing:
		k.listing, k.working = true, true
		k.loop.Go(k.list)
	default:
		k.pack(nil, k.nextFiles(true))
	}
}

// mayNeedBase reports whether a content that a path has had can still be the base of a merge. If all contents of a file
// that changes all the time were stored, they would displace those of all other files.
func (k *Manager) mayNeedBase(path string, content merkle.Hash) bool {
	has := func(e *merkle.Entry) bool { return e.Content == content }
	if e := k.tree.Get(path); !e.Live() || has(e) { // it may have moved with its directory
		return true
	}
	if rec := k.catalog.Record(path); rec != nil && slices.ContainsFunc(rec.Before(), has) {
		return true
	}
	return slices.ContainsFunc(k.host.Paths().Versions(path), func(e *merkle.Entry) bool { return e.Content == content })
}

// read starts a worker that reads newly synced files into memory.
func (k *Manager) read(files []file) {
	k.working = true
	k.loop.Go(func() {
		texts := k.readTexts(files)
		k.loop.Post(func() {
			k.working = false
			for i, f := range files {
				k.Adopt(f.path, f.content, texts[i])
			}
		})
	})
}

// pack starts a worker that stores texts, and the contents of those files that are text.
func (k *Manager) pack(texts []basestore.Text, files []file) {
	k.working = true
	k.loop.Go(func() {
		all, end := slices.Clone(texts), k.folder.Turn.Last()
		for i, data := range k.readTexts(files) {
			if data != nil {
				all = append(all, basestore.Text{Hash: files[i].content, Data: data})
			}
		}
		err := k.Store.Put(all)
		end()
		k.loop.Post(func() {
			if k.working = false; err != nil {
				k.log.Debug("cannot store merge bases", "cause", err)
			}
			k.fresh.Drop(texts)
		})
	})
}

// OpenBeside opens the store of an earlier run while load runs, which needs only one processor. The loop must not have
// begun. StartNextJob reports an error. After a pass that has stored all bases, the next one opens it only for a
// change.
func (k *Manager) OpenBeside(load func() error) error {
	if k.Urgent && k.readComplete() {
		err := load()
		k.listing = err == nil && k.tree.Root().State == k.completeAt
		return err
	}
	var opening sync.WaitGroup
	defer opening.Wait()
	if _, err := os.Stat(k.Store.Dir); err == nil && k.enabled {
		opening.Go(func() { _ = k.openOnce() })
	}
	return load()
}

// open opens the store.
func (k *Manager) open() {
	err := k.openOnce()
	k.loop.Post(func() {
		if k.working = false; err != nil {
			k.log.Warn("merge bases are not stored: concurrent changes of a file will create conflict copies", "cause", err)
		}
		k.loop.WakeIn(0)
	})
}

// Close closes the store.
func (k *Manager) Close() {
	if err := k.Store.Close(); err != nil {
		k.log.Debug("close the store of merge bases", "cause", err)
	}
}

// A file is a synced file whose content may have to be kept.
type file struct {
	path    string
	content merkle.Hash
	size    int64
}

// nextFiles takes the next files to be read: from those that list has found, or else from the queue.
func (k *Manager) nextFiles(listed bool) (files []file) {
	size := int64(0)
	take := func(path string) bool {
		e := k.tree.Get(path)
		if mayBeBase(e) && k.wants(path) && !k.IsBinary(e.Content) && k.catalog.CurrentDisk(path).Kind == merkle.File &&
			!k.host.Paths().Flags(path).Any(pathview.Changed|pathview.Held) && !k.fresh.Use(path, e.Content) {
			files = append(files, file{path, e.Content, e.Size})
			size += e.Size
		}
		return len(files) < FilesPerStep && size < keepBytes
	}
	if !listed {
		for path := range k.queue.Drain() {
			if !take(path) {
				break
			}
		}
		return files
	}
	for len(k.listed) > 0 {
		path := k.listed[0]
		if k.listed = k.listed[1:]; !take(path) {
			return files
		}
	}
	k.listed = nil
	return files
}

// readTexts returns the content of each file; nil if it is no text, has changed, or is in the store already.
func (k *Manager) readTexts(files []file) [][]byte {
	texts := make([][]byte, len(files))
	for i, f := range files {
		if k.Store.Has(f.content) || k.loop.Context().Err() != nil {
			continue
		}
		switch data, err := k.ReadText(f.path, f.content, f.size); {
		case err == nil:
			texts[i] = data
		case errors.Is(err, textmerge.ErrBinary):
			k.loop.Post(func() { k.noteNoText(f.content) })
		}
	}
	return texts
}
