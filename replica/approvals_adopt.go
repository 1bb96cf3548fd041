package replica

import (
	"slices"
	"time"

	"resonate/merkle"
	"resonate/replica/internal/core/disk/reader"
)

// A new node may have the same files as its peer. If it published them, every node would have to join two versions of
// each. So it reads a directory when the peer has announced it, and records the equal files as if it had received
// them. Nothing on the disk changes. What differs, or is not announced in time, is published as usual.

// adoptFound records a new path under the version that waits for it, if the two are equal.
func (r *Replica) adoptFound(c *change) bool {
	at, dir := r.at(c.path), dirOf(c.path)
	in := at.first()
	if in == nil || c.attrs == nil || c.links > 1 || at.is(onHold|beingRebased) || r.leader(in) == nil {
		return false
	}
	equal := merkle.SameEntry(in.theirs, &merkle.Entry{Attributes: *c.attrs, Version: in.theirs.Version})
	if !equal || dir != "" && r.tree.Kind(dir) != merkle.Dir || !r.wouldCreate(in) {
		return false
	}
	r.recordAsFound(c)
	r.audit.Adopted(c.path, in.theirs, idOf(in.announcer()))
	r.setSyncedSilently(c.path, in.theirs)
	r.sessions.AnnounceAdopted(c.path, &in.theirs.Version, in.from)
	r.resume(c.path)
	return true
}

// adoptBundles is adoptFound for the files of a subtree that came in bundles. It returns the other jobs of plain.
func (r *Replica) adoptBundles(t *subtree, plain []int) (left []int) {
	if !r.isReadForAdoption(t) {
		return plain
	}
	end := 0
	for _, p := range t.portions {
		end += p.count
		n, _ := slices.BinarySearch(plain, end)
		left, plain = append(left, r.adoptBundle(t, p.path, plain[:n])...), plain[n:]
	}
	return left
}

// adoptBundle is adoptBundles for one directory. The jobs are sorted by name.
func (r *Replica) adoptBundle(t *subtree, dir string, jobs []int) (left []int) {
	in := r.at(dir).first()
	if in == nil || in.bundle == nil || r.leader(in) == nil || r.tree.Kind(dir) != merkle.Dir {
		return jobs
	}
	theirs, b := in.bundle, newBundled(len(jobs))
	var accepted *merkle.Version
	add := func(path string, res *reader.Result) bool {
		at, announced := theirs.files.Find(path[len(dir)+1:])
		if !announced || !r.isIdle(path, 0) || r.tree.Kind(path) != 0 {
			return false
		}
		f := theirs.files[at]
		attrs, disk := r.contentRead(res)
		equal := attrs.FitsBundle() && attrs.Content == f.Content && attrs.Mode == f.Mode && attrs.MTime == f.MTime
		if !equal || f.Version != accepted && !r.wouldCreate(theirs.version(path)) {
			return false
		}
		accepted = f.Version
		return b.add(path, f, disk, res.Blocks, res.Data)
	}
	for _, i := range jobs {
		if !add(t.Results[i].Path, &t.Results[i]) {
			left = append(left, i)
		}
	}
	if len(b.Files) > 0 {
		r.leader(in).NoteLed(time.Now()) // its next announcements may wait for this one
		r.enterBundle(dir, b, "adopted", func(path string, e *merkle.Entry) {
			r.audit.Adopted(path, e, idOf(theirs.from[0]))
			r.sessions.AnnounceAdopted(path, &e.Version, theirs.from)
		})
	}
	return left
}
