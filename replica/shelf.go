package replica

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
)

// This disk may be unable to store an agreed name. The file system either refuses the name, or treats it as another
// that exists (FOO and foo, or the two forms of an accented letter). The node shelves such an entry. It agrees on the
// entry like any other, so that all trees become equal. It does not create the file, notes that in the record, and
// tells the user. The content lies on the shelf. From there the node serves it to peers, and puts it in place once the
// name is free. Each node decides for itself which of two colliding names is on its disk. A node never publishes a
// change of a shelved path, because a file that is not on disk cannot change.

// refusedName, in a record's list of refused names, says that this disk cannot store the path itself.
const refusedName = "name"

// shelving is the loop's state of what is agreed and cannot be on this disk.
type shelving struct {
	folds     bool                 // the file system takes different names for one
	refuses   bool                 // it refuses some names
	doubted   map[string]bool      // names that it may refuse although they look plain
	onShelf   map[merkle.Hash]bool // contents
	cluttered bool                 // perhaps some of them are not needed any more
}

func (s *shelving) init() {
	s.doubted = make(map[string]bool)
	s.onShelf = make(map[merkle.Hash]bool)
}

// learnNames probes how the file system treats names, and whether it grants leases. If a probe fails, it assumes that
// the file system behaves well.
func (r *Replica) learnNames() {
	if err := r.root.TryLeases("lease.probe", folder.TmpDir); err != nil {
		r.log.Debug("cannot determine whether this file system supports leases", "dir", r.root.Name(), "cause", err)
	}
	folds, err := r.root.FoldsNames("shelf.probe", folder.TmpDir)
	if err != nil {
		r.log.Warn("cannot determine how this file system compares names", "dir", r.root.Name(), "cause", err)
	}
	if r.folds = folds; folds {
		r.root.ExactNames(folder.StateDir)
		r.log.Info("this file system ignores case or Unicode normalization in names", "dir", r.root.Name())
	}
	for _, name := range []string{"a:b", "a\x01", "a.", "\u00e9", "\xff", strings.Repeat("n", 255)} {
		r.refuses = r.refuses || r.refusal(name) != nil
	}
}

// exactNames returns a function that tells whether the file at a path has exactly that spelling. Any goroutine may call
// the function. It is nil if the file system never folds names.
func (r *Replica) exactNames() func(path string) bool {
	if !r.folds {
		return nil
	}
	return func(path string) bool {
		var other *beneath.OtherSpelling
		_, err := r.root.Lstat(path)
		return !errors.As(err, &other)
	}
}

// openShelf lists the contents on the shelf. After an unclean boot it checks each against the hash in its name.
func (r *Replica) openShelf() error {
	entries, err := r.root.ReadDir(folder.ShelfDir)
	if folder.Absent(err) {
		return nil
	}
	var buf []byte
	for _, e := range entries {
		b, _ := hex.DecodeString(e.Name)
		if len(b) != len(merkle.Hash{}) {
			continue
		}
		hash := merkle.Hash(b)
		if r.unclean {
			var found merkle.Hash
			if found, buf, err = r.contentOf(onShelf(hash), buf); err != nil || found != hash {
				r.temps.RemoveOrRetry("shelf.remove", onShelf(hash))
				continue
			}
		}
		r.onShelf[hash], r.cluttered = true, true
	}
	return nil
}

// isShelved tells whether what is agreed of a path cannot be on this disk.
func (r *Replica) isShelved(path string) bool {
	rec := r.catalog.Record(path)
	return rec != nil && rec.Disk().Kind == 0 && saysShelved(rec.Disk())
}

func saysShelved(d index.Disk) bool { return slices.Contains(refusedNames(d), refusedName) }

// nameRefused tells whether an error may be about a name.
func nameRefused(err error) bool {
	return errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.EILSEQ) || errors.Is(err, syscall.ENAMETOOLONG)
}

// refusal tries to create a file with the name. It returns the error if the file system refuses the name.
func (r *Replica) refusal(name string) error {
	at := folder.TmpDir + "/" + name
	f, err := r.root.Create("shelf.probe", at, 0o600)
	if err != nil {
		if nameRefused(err) {
			return err
		}
		return nil // the name need not be the cause
	}
	_ = f.Close() // nothing was written
	if r.folds {
		entries, _ := r.root.ReadDir(folder.TmpDir)
		if !slices.ContainsFunc(entries, func(e beneath.Entry) bool { return e.Name == name }) {
			err = errOtherwise
		}
	}
	r.temps.RemoveOrRetry("shelf.probe", at)
	return err
}

// plainName tells whether every file system accepts the name.
func plainName(name string) bool {
	plain := func(c rune) bool {
		return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.ContainsRune("-_. ", c)
	}
	return len(name) <= 100 && !strings.HasSuffix(name, ".") && !strings.HasSuffix(name, " ") &&
		!strings.ContainsFunc(name, func(c rune) bool { return !plain(c) })
}

// doubtName notes that a path could not be put in place, perhaps because of its name. It returns false if that was
// noted before.
func (r *Replica) doubtName(path string) (news bool) {
	for name := range strings.SplitSeq(path, "/") {
		news = news || !r.doubted[name]
		r.doubted[name] = true
	}
	r.refuses = true
	return news
}

// errOtherwise tells that a name is not kept as it was given.
var errOtherwise = errors.New("the file system would change its spelling")

// An obstacle is why a path cannot be on this disk.
type obstacle struct {
	path string // it, or a directory above it
	twin string // what stands in its way; "": the name is refused
	err  error  // why the name is refused
}

// isOffDisk tells whether nothing stands at a path: nothing is recorded there, or its removal is being undone.
func (r *Replica) isOffDisk(path string) bool {
	h := r.at(path).held
	return r.catalog.CurrentDisk(path).Kind == 0 || h != nil && h.reinstated && h.attrs == nil
}

// obstacle returns what keeps an absent path off this disk, or nil if it finds nothing.
func (r *Replica) obstacle(path string) *obstacle {
	if !r.folds && !r.refuses {
		return nil
	}
	var other *beneath.OtherSpelling
	if _, err := r.root.Lstat(path); errors.As(err, &other) && r.isOffDisk(other.Asked) {
		return &obstacle{path: other.Asked, twin: other.Found}
	}
	if !r.refuses {
		return nil
	}
	for end := 0; end < len(path); {
		start := end
		if end = len(path); start > 0 {
			start++
		}
		if i := strings.IndexByte(path[start:], '/'); i >= 0 {
			end = start + i
		}
		if r.catalog.CurrentDisk(path[:end]).Kind != 0 {
			continue
		}
		name := path[start:end]
		if plainName(name) && !r.doubted[name] {
			continue
		}
		if err := r.refusal(name); err != nil {
			return &obstacle{path: path[:end], err: err}
		}
	}
	return nil
}

// shelve makes e agreed, although this disk cannot store its name.
func (r *Replica) shelve(in *incoming, e *merkle.Entry) error {
	o := r.obstacle(in.path)
	if o == nil { // it has just gone
		return errChangedHere
	}
	if e.Kind == merkle.File && e.Size > 0 && e.Content == in.theirs.Content && !r.onShelf[e.Content] && in.temp != "" {
		if err := r.putOnShelf(in, e.Content); err != nil {
			return err
		}
	}
	mine := r.tree.Get(in.path)
	rec := r.catalog.EnsureRecord(in.path)
	switch {
	case in.fetched != nil && in.fetched.Root() == e.Content:
		rec.SetBlocks(in.fetched)
	case mine == nil || mine.Content != e.Content:
		rec.SetBlocks(nil)
	}
	rec.SetDisk(index.Disk{Refused: refusedName + "\x00"})
	rec.Acquit()
	rec.Ignored, rec.Behind = false, false
	r.touch(in.path)
	r.paths.shelve(in.path, o.twin)
	r.cluttered = true
	r.tellShelved(in.path, o)
	in.hint = 0
	r.finish(in, e)
	return nil
}

// putOnShelf takes the content of in, which was fetched, to the shelf.
func (r *Replica) putOnShelf(in *incoming, content merkle.Hash) error {
	err := r.root.MkdirAll("shelf.mkdir", folder.ShelfDir, 0o700)
	if err == nil {
		err = r.root.Move("shelf.put", in.temp, onShelf(content))
	}
	if errors.Is(err, fs.ErrExist) {
		r.temps.RemoveOrRetry("apply.unneeded", in.temp)
		err = nil
	}
	if err != nil {
		return err
	}
	in.temp = ""
	r.onShelf[content] = true
	return nil
}

// onShelf returns where a content lies on the shelf.
func onShelf(content merkle.Hash) string { return path.Join(folder.ShelfDir, content.String()) }

// shelvedRemedy is what a user can do about what is shelved.
const shelvedRemedy = "rename it, or leave it: peers still receive it"

// tellShelved reports to the user the topmost path that this disk cannot store.
func (r *Replica) tellShelved(at string, o *obstacle) {
	if at != o.path {
		r.paths.setRefusal(at, nil)
	}
	cause := fmt.Sprintf("not stored here: %s and %s are the same name on this file system", o.path, o.twin)
	if o.twin == "" {
		cause = "not stored here: this file system does not allow the name: " + o.err.Error()
	}
	r.tellPartly(o.path, cause, shelvedRemedy)
}

// whyShelved returns why a path cannot be here.
func (r *Replica) whyShelved(path string) string {
	if o := r.obstacle(path); o != nil && o.twin != "" {
		return fmt.Sprintf("%s and %s are the same name on this file system", o.path, o.twin)
	}
	return "this file system does not allow the name"
}

// unshelve notes that a path is not shelved any more: it is on disk now, or deleted.
func (r *Replica) unshelve(path string) {
	if r.at(path).is(shelvedName) {
		r.paths.unmark(path, shelvedName)
		r.cluttered = true
	}
}

// noteVacated notes that the file at a path is gone, or that a directory there is now agreed. Shelved entries that
// collided with it, or that lie in it, may now be put in place.
func (r *Replica) noteVacated(path string) {
	if r.paths.count(shelvedName) > 0 {
		r.paths.mark(path, vacated)
		r.loop.WakeIn(0)
	}
}

// foundOtherwise follows up a look that found nothing at path and failed with err. An event names a file as the program
// spelled it. So the file may exist under another spelling, or be gone.
func (r *Replica) foundOtherwise(path string, err error, scan bool) {
	r.noteVacated(path)
	var other *beneath.OtherSpelling
	switch {
	case scan || !r.folds:
	case errors.As(err, &other):
		r.look(other.Respelled(path), false)
	case r.catalog.CurrentDisk(path).Kind == 0:
		dir, _ := merkle.SplitPath(path)
		r.foundGoneLike(dir)
	}
}

// foundOtherSpellingsGone looks for what new names have replaced. A rename to FOO replaces foo, and no event tells
// that.
func (r *Replica) foundOtherSpellingsGone(paths []string) {
	if !r.folds {
		return
	}
	listed := make(map[string]bool)
	for _, path := range paths {
		if dir, _ := merkle.SplitPath(path); !listed[dir] && !folder.IsOurs(path) && r.catalog.CurrentDisk(path).Kind == 0 {
			listed[dir] = true
			r.foundGoneLike(dir)
		}
	}
}

// foundGoneLike lists a directory once, and looks at each recorded path in it that is gone.
func (r *Replica) foundGoneLike(dir string) {
	entries, err := r.root.ReadDir(cmp.Or(dir, "."))
	if err != nil {
		return // another look finds that
	}
	there := make(map[string]bool, len(entries))
	for _, e := range entries {
		there[e.Name] = true
	}
	var gone []string
	for name := range r.tree.Children(dir) {
		if path := merkle.Join(dir, name); !there[name] && r.catalog.CurrentDisk(path).Kind != 0 {
			gone = append(gone, path)
		}
	}
	for _, path := range gone {
		r.look(path, false)
	}
}

// relocateShelved follows a move from path to there. It schedules a new try for a shelved entry that has moved, and for
// the entries that collided with path.
func (r *Replica) relocateShelved(path, there string) {
	r.noteVacated(path)
	if r.isShelved(path) {
		r.dropDisk(path)
		r.paths.mark(there, unshelving)
		r.loop.WakeIn(0)
	}
}

// retryShelved queues the shelved entries whose obstacle may be gone.
func (r *Replica) retryShelved() {
	if r.paths.count(vacated) > 0 {
		for path, p := range r.paths.with(shelvedName) {
			if dir, _ := merkle.SplitPath(path); r.at(p.twin).is(vacated) || dir != "" && r.at(dir).is(vacated) {
				r.paths.mark(path, unshelving)
			}
		}
		r.paths.unmarkAll(vacated)
	}
	for _, path := range r.paths.sorted(unshelving) {
		if len(r.at(path).incoming) == 0 { // else it waits for the queued versions, which may change nothing
			r.paths.unmark(path, unshelving)
			r.fetchAbsent(path)
		}
	}
}

// unshelveTwins queues the shelved entries for which in has made room. The peers get their acknowledgements of in when
// these are in place, too.
func unshelveTwins(r *Replica, in *incoming) {
	if !r.at(in.path).is(vacated) {
		return
	}
	for _, path := range r.paths.sorted(shelvedName) {
		if p := r.at(path); p.twin == in.path && len(p.incoming) == 0 {
			r.fetchAbsent(path)
			if own := r.at(path).first(); own != nil {
				own.acks = slices.Clone(shareAcks(in.acks, 1))
			}
		}
	}
}

// clearShelf removes the contents that this node no longer needs from the shelf. The node that wrote such a content has
// it, or the version that displaced it.
func (r *Replica) clearShelf() {
	if !r.cluttered || !r.scanned || r.paths.count(inbound) > 0 {
		return
	}
	r.cluttered = false
	if len(r.onShelf) == 0 {
		return
	}
	needed := make(map[merkle.Hash]bool)
	for path, e := range r.tree.All("") {
		if e.Live() && e.Kind == merkle.File && r.catalog.CurrentDisk(path).Kind == 0 {
			needed[e.Content] = true
		}
	}
	for content := range r.onShelf {
		if !needed[content] {
			delete(r.onShelf, content)
			r.temps.RemoveOrRetry("shelf.remove", onShelf(content))
		}
	}
}

// contentAt returns where the content agreed of a path is on this disk, and whether it is.
func (r *Replica) contentAt(path string, e *merkle.Entry) (string, bool) {
	if r.onShelf[e.Content] && r.catalog.CurrentDisk(path).Kind == 0 {
		return onShelf(e.Content), true
	}
	return path, r.catalog.CurrentDisk(path).Kind == merkle.File
}
