package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"resonate/bases"
	"resonate/control"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/conflicts"
	"resonate/replica/internal/fresh"
	"resonate/textmerge"
	"resonate/transfer"
)

// A merge needs the base: the version from which both sides were made. So this node keeps the agreed contents of small
// text files, from the moment in which they are agreed. Most pass through memory anyway, and the others are read at
// once. They are packed into the store a moment later. After the start, the node reads those that the store lacks, the
// most recently changed last. Only a rush of new files, such as a first sync, makes packing and reading wait. A path's
// record tells which base a change was made from.

const (
	keepFiles   = 64      // files read or packed at a time
	keepBytes   = 1 << 20 // bytes read or packed at a time
	keptBases   = 2       // how many of the newest versions in the history are searched for a base
	listStep    = 4096    // paths that are listed in one turn of the loop
	keptListing = 2 * bases.DefaultMaxTexts
)

// keeping is the loop's state of what is to be kept.
type keeping struct {
	bases      *bases.Store
	opening    bool        // the store is about to be opened, or was
	fresh      fresh.Texts // not in the store yet
	rush       fresh.Rush
	merging    int64                // the sum of the sizes of the texts that are being merged
	noTexts    map[merkle.Hash]bool // contents found not to be text, which no node keeps
	listed     []string             // the paths that listBases found, in the order to keep them
	listing    bool                 // listBases runs, or has run
	reading    bool
	branched   map[string]bool // paths whose records have earlier versions
	othersKnow merkle.Stamp    // peers may know this node's versions up to here; none was connected since
}

func (k *keeping) init(state string) {
	k.bases = &bases.Store{Dir: filepath.Join(state, "bases")}
	k.noTexts = make(map[merkle.Hash]bool)
	k.branched = make(map[string]bool)
}

// merges tells whether this node ever needs bases.
func (r *Replica) merges() bool {
	return r.o.Policy == reconcile.KeepMerged && r.o.Mode == Both && len(r.members) > 0
}

// mayBeBase tells from an entry alone whether its content may be worth keeping.
func mayBeBase(e *merkle.Entry) bool {
	return e.Live() && e.Kind == merkle.File && e.Size > 0 && e.Size <= bases.MaxText
}

// keepFresh keeps a content of a path that is in memory anyway.
func (r *Replica) keepFresh(path string, h merkle.Hash, data []byte) {
	if !r.merges() || len(data) == 0 || len(data) > bases.MaxText || r.fresh.Full() || r.fresh.Use(path, h) {
		return
	}
	if textmerge.Check(data) != nil {
		r.noteNoText(h)
		return
	}
	r.fresh.Add(path, h, data, time.Now())
}

// noteNoText remembers that a content is no text.
func (r *Replica) noteNoText(h merkle.Hash) {
	if len(r.noTexts) >= bases.DefaultMaxTexts {
		clear(r.noTexts) // a conflict may then ask in vain for a merge
	}
	r.noTexts[h] = true
}

// keepLater marks the agreed content at path to be read and kept.
func (r *Replica) keepLater(path string, e *merkle.Entry) {
	switch {
	case !mayBeBase(e):
	case r.fresh.Use(path, e.Content) || r.noTexts[e.Content]: // it was in memory
	case !r.listing && (!r.merges() || r.paths.count(baseUnkept) > keepFiles): // listBases will find it
	case r.paths.count(baseUnkept) >= keptListing || r.fresh.Full():
		r.paths.unmarkAll(baseUnkept)
		r.listing, r.listed = false, nil // all are looked through again
	default:
		r.paths.mark(path, baseUnkept)
	}
}

// noteBefore remembers the agreed version that a local change is about to replace. It skips a version that no peer ever
// had: that is no peer's base, and would only displace one that is.
func (r *Replica) noteBefore(path string, old, now *merkle.Entry) {
	if len(r.members) == 0 || !old.Live() || old.Kind != merkle.File || merkle.SameContent(old, now) {
		return
	}
	if len(r.peers) == 0 && old.Version.Author == r.self && old.Version.Stamp > r.othersKnow {
		return
	}
	rec := r.catalog.EnsureRecord(path)
	rec.SetBefore(reconcile.Before(rec.Before(), old, r.catalog.Horizon(), index.MaxBefore))
	r.branched[path] = true
	r.touch(path)
}

// dropBefore forgets the earlier versions of entries that all members have seen.
func (r *Replica) dropBefore(horizon merkle.Vector) {
	for path := range r.branched {
		rec, e := r.catalog.Record(path), r.tree.Get(path)
		if rec != nil && e != nil && !horizon.Covers(e.Version.Vector) {
			continue
		}
		delete(r.branched, path)
		if _, isCopy := reconcile.ParseCopy(path); isCopy {
			continue // the user's merge tool may still ask for the base
		}
		if rec != nil && rec.Before() != nil {
			rec.SetBefore(nil)
			r.catalog.MarkDirty(path) // if a kill brings them back, they are dropped again
			r.catalog.CommitLater()
		}
	}
}

// baseOf returns the common base of the local change at path and theirs, or nil if none is known.
func (r *Replica) baseOf(path string, theirs *merkle.Entry) *merkle.Entry {
	before := r.catalog.EnsureRecord(path).Before()
	return reconcile.Base(append(before[:len(before):len(before)], r.tree.Get(path)), theirs)
}

// noteBase remembers the common base of a conflict copy and the file at path, if it is known.
func (r *Replica) noteBase(copyPath, path string, loser *merkle.Entry) {
	rec, mine := r.catalog.Record(copyPath), r.tree.Get(path)
	if rec == nil || rec.Before() != nil || !mine.Live() {
		return
	}
	before := append(slices.Clone(r.catalog.EnsureRecord(path).Before()), mine)
	// a version that has seen the loser cannot be the base
	before = slices.DeleteFunc(before, func(e *merkle.Entry) bool {
		return e.Version.Vector.Covers(loser.Version.Vector) || merkle.SameContent(e, loser)
	})
	if base := reconcile.Base(before, loser); base != nil {
		rec.SetBefore([]*merkle.Entry{base})
		r.touch(copyPath)
	}
}

// ConflictBase implements control.Resolver.
func (r *Replica) ConflictBase(ctx context.Context, path string, w io.Writer) error {
	c, err := r.conflicts.Find(ctx, path)
	if err == nil {
		err = conflicts.OneCopy(c)
	}
	if err != nil {
		return err
	}
	var base *merkle.Entry
	var inMemory []byte
	if err := r.loop.Do(ctx, func() {
		if rec := r.catalog.Record(c.Copies[0].Path); rec != nil && len(rec.Before()) > 0 {
			base = rec.Before()[0]
			inMemory = r.fresh.Get(base.Content)
		}
	}); err != nil {
		return err
	}
	if base == nil {
		return fmt.Errorf("what %s was made of is not known: %w", path, control.ErrNotFound)
	}
	text, err := r.baseText(c.Path, base, inMemory)
	if errors.Is(err, bases.ErrAbsent) {
		return fmt.Errorf("%s: %w: %w", path, err, control.ErrNotFound)
	}
	if err == nil {
		_, err = w.Write(text)
	}
	return err
}

// keepBases takes the next step in keeping contents: one at a time, beside the loop.
func (r *Replica) keepBases(now time.Time) {
	if !r.merges() || r.reading {
		return
	}
	if !r.opening {
		r.opening, r.reading = true, true
		r.loop.Go(r.openBases)
		return
	}
	unkept, unlisted := r.paths.count(baseUnkept), !r.listing || len(r.listed) > 0
	if unkept+r.fresh.Len() == 0 && !unlisted || !r.bases.Opened() {
		return
	}
	rush, young := r.rush.Lasts(now), r.fresh.Due(now)
	switch {
	case unkept > 0 && rush <= 0 && !r.fresh.Crowded():
		r.readBases(r.nextUnkept(false))
	case rush > 0:
		r.loop.WakeIn(rush)
	case r.fresh.Len() > 0 && young <= 0:
		r.packBases(r.fresh.Take(keepFiles, keepBytes, now, func(path string, h merkle.Hash) bool {
			return mayNeedBase(r, path, h)
		}), nil)
	case !unlisted || !r.scanned || r.fetchedFrom(now): // do not slow a first sync down
		r.loop.WakeIn(cmp.Or(young, fresh.Delay))
	case !r.listing:
		r.listing, r.reading = true, true
		r.loop.Go(r.listBases)
	default:
		r.packBases(nil, r.nextUnkept(true))
	}
}

// mayNeedBase tells whether a content that a path has had can still be the base of a merge. If all contents of a file
// that changes all the time were stored, they would displace those of all other files.
func mayNeedBase(r *Replica, path string, content merkle.Hash) bool {
	has := func(e *merkle.Entry) bool { return e.Content == content }
	if e := r.tree.Get(path); !e.Live() || has(e) { // it may have moved with its directory
		return true
	}
	if rec := r.catalog.Record(path); rec != nil && slices.ContainsFunc(rec.Before(), has) {
		return true
	}
	return slices.ContainsFunc(r.at(path).incoming, func(in *incoming) bool { return has(in.theirs) })
}

// readBases has files read into memory that have just been agreed.
func (r *Replica) readBases(files []unkept) {
	r.reading = true
	r.loop.Go(func() {
		texts := r.readTexts(files)
		r.loop.Post(func() {
			r.reading = false
			for i, f := range files {
				r.keepFresh(f.path, f.content, texts[i])
			}
		})
	})
}

// packBases has texts from memory stored, and those of some files that are texts.
func (r *Replica) packBases(texts []bases.Text, files []unkept) {
	r.reading = true
	r.loop.Go(func() {
		all, end := slices.Clone(texts), r.folder.Turn.Last()
		for i, data := range r.readTexts(files) {
			if data != nil {
				all = append(all, bases.Text{Hash: files[i].content, Data: data})
			}
		}
		err := r.bases.Put(all)
		end()
		r.loop.Post(func() {
			if r.reading = false; err != nil {
				r.log.Debug("contents cannot be kept for merges", "cause", err)
			}
			r.fresh.Drop(texts)
		})
	})
}

// fetchedFrom tells whether a peer is working through announcements, and may be fetching content. A stuck peer does not
// count.
func (r *Replica) fetchedFrom(now time.Time) bool {
	for _, p := range r.peers {
		if len(p.out)+len(p.unacked) > 0 && (now.Sub(p.dealt) < 4*fresh.Delay || now.Sub(p.since) < 4*fresh.Delay) {
			return true
		}
	}
	return false
}

// openBases opens the store.
func (r *Replica) openBases() {
	err := r.bases.Open()
	r.loop.Post(func() {
		if r.reading = false; err != nil {
			r.log.Warn("no contents are kept for merges: changes of one file at once make conflict copies", "cause", err)
		}
		r.loop.WakeIn(0)
	})
}

// closeBases ends writing.
func (r *Replica) closeBases() {
	if err := r.bases.Close(); err != nil {
		r.log.Debug("close what is kept for merges", "cause", err)
	}
}

// An unkept is a file that may have to be kept.
type unkept struct {
	path    string
	content merkle.Hash
	size    int64
}

// nextUnkept takes the next files that are to be read: those that listBases has found, or else the marked ones.
func (r *Replica) nextUnkept(listed bool) (files []unkept) {
	size := int64(0)
	take := func(path string) bool {
		e := r.tree.Get(path)
		if mayBeBase(e) && r.catalog.CurrentDisk(path).Kind == merkle.File && !r.at(path).is(changedHere|onHold) &&
			!r.fresh.Use(path, e.Content) {
			files = append(files, unkept{path, e.Content, e.Size})
			size += e.Size
		}
		return len(files) < keepFiles && size < keepBytes
	}
	if !listed {
		for path := range r.paths.with(baseUnkept) {
			if r.paths.unmark(path, baseUnkept); !take(path) {
				break
			}
		}
		return files
	}
	for len(r.listed) > 0 {
		path := r.listed[0]
		if r.listed = r.listed[1:]; !take(path) {
			return files
		}
	}
	r.listed = nil
	return files
}

// readTexts returns the content of each file; nil if it is no text, has changed, or is in the store already.
func (r *Replica) readTexts(files []unkept) [][]byte {
	texts := make([][]byte, len(files))
	for i, f := range files {
		if r.bases.Has(f.content) || r.ctx.Err() != nil {
			continue
		}
		switch data, err := r.readText(f.path, f.content, f.size); {
		case err == nil:
			texts[i] = data
		case errors.Is(err, textmerge.ErrBinary):
			r.loop.Post(func() { r.noteNoText(f.content) })
		}
	}
	return texts
}

// readText reads a file below the root. It fails unless the file has this content and is text.
func (r *Replica) readText(path string, content merkle.Hash, size int64) ([]byte, error) {
	f, err := r.root.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size != size || size > textmerge.MaxBytes {
		return nil, fmt.Errorf("%s: %w", path, errChangedHere)
	}
	data := make([]byte, size)
	if _, err := io.ReadFull(f, data); err != nil {
		return nil, err
	}
	if transfer.BlocksIn(data).Root() != content {
		return nil, fmt.Errorf("%s: %w", path, errChangedHere)
	}
	return data, textmerge.Check(data) // after the hash: the result is remembered for this content
}

// listBases finds the files whose contents are to be kept, as many as the store has room for. It lists the most
// recently changed last.
func (r *Replica) listBases() {
	type candidate struct {
		unkept
		stamp merkle.Stamp
	}
	var found []candidate
	newest := func() {
		slices.SortFunc(found, func(a, b candidate) int { return cmp.Compare(b.stamp, a.stamp) })
		found = found[:min(len(found), bases.DefaultMaxTexts)]
	}
	part := merkle.Listing{}
	for more := true; more; {
		err := r.loop.Do(r.ctx, func() {
			n := 0
			more = false
			for path, e := range r.tree.List(part) {
				if n++; n > listStep {
					more = true
					break
				}
				part.After = path
				if mayBeBase(e) && !r.bases.Has(e.Content) {
					found = append(found, candidate{unkept{path, e.Content, e.Size}, e.Version.Origin().Stamp})
				}
			}
		})
		if err != nil {
			return
		}
		if len(found) > keptListing {
			newest()
		}
	}
	newest()
	var listed []string
	for size := int64(0); len(listed) < len(found) && size+found[len(listed)].size <= bases.DefaultMaxSize; {
		size += found[len(listed)].size
		listed = append(listed, found[len(listed)].path)
	}
	slices.Reverse(listed)
	r.loop.Post(func() {
		r.listed, r.reading = listed, false
		r.loop.WakeIn(0)
	})
}

// baseText returns the content of a base: inMemory if that is not nil, else from the store or the history. Any
// goroutine may call it.
func (r *Replica) baseText(path string, base *merkle.Entry, inMemory []byte) ([]byte, error) {
	if inMemory != nil {
		return inMemory, nil
	}
	if base.Size == 0 {
		return []byte{}, nil
	}
	if text, err := r.bases.Get(base.Content); err == nil {
		return text, nil
	}
	err := fmt.Errorf("what both were made of is not known any more: %w", bases.ErrAbsent)
	for _, k := range r.folder.KeptVersions(path, keptBases) {
		if text, readErr := r.readText(k.File, base.Content, base.Size); readErr == nil {
			return text, nil
		}
	}
	return nil, err
}
