package replica

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
)

// Names that share an inode have their versions each for itself, and these come in one by one: for a moment, what was set through one
// name is not what is agreed of another, and a conflict copy may rest on an inode that was set otherwise meanwhile. So whatever is
// recorded anew is compared with what is agreed, and where they still differ when the path has come to rest, the agreed is put in
// again: metadata where they are, a file of its own where others share the inode and say otherwise, another name of a file where all
// names are agreed to be one.

// attempts are those to have what an entry says.
type attempts struct {
	entry merkle.Hash
	put   bool // it was put in again
	n     int  // how often nothing came of it
}

// maxAttempts is how often that is tried while somebody is at work there.
const maxAttempts = 20

// asAgreed tells whether what is recorded of a path has the metadata that an entry says, as far as they could be set here.
func (r *Replica) asAgreed(d index.Disk, e *merkle.Entry) bool {
	const everywhere = 0o1777 // setuid and setgid go by themselves when others change
	switch {
	case e.Kind != merkle.Symlink && (d.Mode^e.Mode)&everywhere != 0, e.Kind != merkle.Dir && d.MTime != e.MTime:
		return false
	case d.Looked == 0 || d.Refused != "":
		return true
	case e.Kind != merkle.Symlink && d.XattrHash != merkle.XattrHash(e.Xattrs):
		return false
	case !r.o.KeepOwner || e.Owner == "" || d.Owner == "":
		return true
	}
	uid, gid, err := r.folder.Owners.IDs(e.Owner)
	return err != nil || d.Owner == fmt.Sprintf("%d:%d", uid, gid)
}

// agreedFit returns what is agreed and recorded of path, if these are to be one.
func (r *Replica) agreedFit(path string) (*merkle.Entry, index.Disk, bool) {
	e, rec := r.tree.Get(path), r.records[path]
	if !e.Live() || rec == nil || rec.behind || rec.ignored || rec.suspect || rec.kind != e.Kind || r.at(path).held != nil {
		return nil, index.Disk{}, false
	}
	return e, rec.disk(), true
}

// noteUnfit notes which of what was recorded anew is not what is agreed.
func (r *Replica) noteUnfit(now time.Time) {
	if r.paths.count(recordedAnew) == 0 {
		return
	}
	r.compareAgreed(slices.Values(r.paths.sorted(recordedAnew)), now)
	if r.paths.count(misfit) > 0 {
		r.wakeIn(quietTime)
	}
	r.paths.unmarkAll(recordedAnew)
}

// compareAgreed notes at which of the paths another thing is recorded than is agreed.
func (r *Replica) compareAgreed(paths iter.Seq[string], now time.Time) {
	links := make(map[merkle.Hash]bool)
	for path := range paths {
		e, disk, ok := r.agreedFit(path)
		switch {
		case !ok:
			r.paths.setAttempts(path, attempts{})
			continue
		case !r.asAgreed(disk, e), r.leaves(path):
			r.noteUnfitAt(path, e, now)
		case e.Link.IsZero():
			r.paths.setAttempts(path, attempts{})
		}
		if e.Kind == merkle.File {
			r.noteInode(disk.Inode, path, e)
			for _, q := range r.strangers(path) {
				if r.leaves(q) {
					r.noteUnfitAt(q, r.tree.Get(q), now)
				}
			}
		}
		if !e.Link.IsZero() {
			links[e.Link] = true
		}
	}
	r.compareNames(links, now)
	maps.Copy(r.links, links)
}

// compareNames notes which names of files are to share an inode with others and do not.
func (r *Replica) compareNames(links map[merkle.Hash]bool, now time.Time) {
	for link := range links {
		for path, first := range r.firstNames(link) {
			switch {
			case r.diskAt(path).Inode != r.diskAt(first).Inode:
				r.noteUnfitAt(path, r.tree.Get(path), now)
			case r.at(path).refitAt.IsZero():
				r.paths.setAttempts(path, attempts{})
			}
		}
	}
}

func (r *Replica) noteUnfitAt(path string, e *merkle.Entry, now time.Time) {
	if r.attemptsAt(path, e).n < maxAttempts {
		r.paths.setRefitAt(path, now.Add(quietTime))
	}
}

// attemptsAt returns those that there were to have what e says at path.
func (r *Replica) attemptsAt(path string, e *merkle.Entry) attempts {
	t, entry := r.at(path).attempts, e.Hash()
	if t.entry != entry {
		return attempts{entry: entry}
	}
	return t
}

// firstNames returns for the names of files that share the given ID, and are here as agreed, the first name of the same file: all of
// them are to share an inode.
func (r *Replica) firstNames(link merkle.Hash) map[string]string {
	names := make(map[string]string)
	var firsts []string // one for each file: names of which different things are agreed are not one
	for _, path := range slices.Sorted(maps.Keys(r.linked[link])) {
		e, disk, ok := r.agreedFit(path)
		if !ok || e.Link != link || !r.asAgreed(disk, e) {
			continue
		}
		i := slices.IndexFunc(firsts, func(first string) bool { return sameFile(r.tree.Get(first), e) })
		if i < 0 {
			i, firsts = len(firsts), append(firsts, path)
		}
		names[path] = firsts[i]
	}
	return names
}

// refit puts in again what is agreed where something else was left, once nothing is under way there.
func (r *Replica) refit(now time.Time) {
	if !r.scanned {
		return
	}
	for path, p := range r.paths.with(misfit) {
		if wait := p.refitAt.Sub(now); wait > 0 {
			r.wakeIn(wait)
			continue
		}
		if r.at(path).held.rests() { // looked at again when it is undone
			r.paths.setRefitAt(path, time.Time{})
			continue
		}
		if r.anyNameChanges(path) {
			r.paths.setRefitAt(path, now.Add(quietTime))
			r.wakeIn(quietTime)
			continue
		}
		r.paths.setRefitAt(path, time.Time{})
		r.refitAt(path)
	}
	r.compareAtRest(now)
}

// compareAtRest looks once more at the names of files, when nothing is under way any more: what they were compared with may have been
// on its way itself.
func (r *Replica) compareAtRest(now time.Time) {
	if len(r.links) == 0 || r.busy(changing&^relinking) {
		return
	}
	if wait := quietTime - now.Sub(r.lastChange); wait > 0 {
		r.wakeIn(wait)
		return
	}
	links := r.links
	r.links = make(map[merkle.Hash]bool)
	for link := range links {
		for path := range r.linked[link] {
			r.lookSince(path)
		}
	}
	r.compareNames(links, now)
	r.wakeIn(0) // peers may be told the root now
}

// lookSince looks at one name of a file if the inode has changed since the last look. Of a change that was made by way of another name the kernel
// tells under that, and it may be another file, or gone, by the time that it is looked at.
func (r *Replica) lookSince(path string) {
	_, disk, ok := r.agreedFit(path)
	if !ok || disk.Kind != merkle.File {
		return
	}
	info, err := r.root.Lstat(path)
	ahead := info.CTime > time.Now().UnixNano() // the clock was set back: that would be so at each look
	// As of an event: it may have changed in the tick of the clock in which it was last looked at.
	if err != nil || !folder.SameDisk(disk, info) || !ahead && r.unread(disk, info, true) {
		r.look(path, false)
	}
}

// anyNameChanges tells whether something changes at path, or at another name of its file.
func (r *Replica) anyNameChanges(path string) bool {
	if r.at(path).is(unpublished) || len(r.at(path).incoming) > 0 {
		return true
	}
	e := r.tree.Get(path)
	if !e.Live() || e.Link.IsZero() {
		return false
	}
	for q := range r.linked[e.Link] {
		if other := r.tree.Get(q); other.Live() && other.Link == e.Link && (r.at(q).is(unpublished) || len(r.at(q).incoming) > 0) && r.at(q).held == nil {
			return true
		}
	}
	return false
}

// refitAt puts in again what is agreed at path.
func (r *Replica) refitAt(path string) {
	e, disk, ok := r.agreedFit(path)
	if !ok {
		return
	}
	first, tried := r.firstNames(e.Link)[path], r.attemptsAt(path, e)
	fit := r.asAgreed(disk, e) && !r.leaves(path)
	if fit && (first == "" || r.diskAt(first).Inode == disk.Inode) || !fit && tried.put || tried.n >= maxAttempts {
		return
	}
	info, err := r.root.Lstat(path)
	if err != nil || !folder.SameDisk(disk, info) || !r.attributesAsRecorded(path, info) {
		r.look(path, false) // it is recorded anew, or published; or it was as recorded after all
		r.tryAgain(path, e, 1)
		return
	}
	if fit {
		r.rejoin(path, first, e)
		return
	}
	tried.put = true
	r.paths.setAttempts(path, tried)
	r.log.Debug("put in again: not all was as agreed", "path", path)
	r.fetchFirst(path, nil)
}

// rejoin makes path another name of the file first.
func (r *Replica) rejoin(path, first string, e *merkle.Entry) {
	in := &incoming{path: path, theirs: e}
	linked, err := r.linkWith(in, e, first)
	if linked {
		if err = r.asRecorded(in); err == nil {
			err = r.putOver(&putting{in: in, entry: e}, r.diskAt(path))
		}
		if in.temp != "" {
			r.unneeded(in)
		}
	}
	if linked && err == nil {
		return
	}
	r.log.Debug("hard link cannot be made", "path", path, "to", first, "cause", err)
	if errors.Is(err, errNoLink) && !folder.Absent(err) {
		r.tryAgain(path, e, maxAttempts)
		return
	}
	r.look(first, false) // somebody is at work on one of them
	r.tryAgain(path, e, 1)
}

// tryAgain counts attempts at what e says of path, and has path come up again unless there were too many.
func (r *Replica) tryAgain(path string, e *merkle.Entry, n int) {
	tried := r.attemptsAt(path, e)
	tried.n += n
	r.paths.setAttempts(path, tried)
	if tried.n < maxAttempts {
		r.paths.setRefitAt(path, time.Now().Add(waitAgain))
	}
}
