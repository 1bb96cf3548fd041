package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/disk/reader"
	"resonate/merkle"
)

// This file implements adoption. A new node may already have the same files as its peer, for example from a copy. If it
// published them, every node would have to merge two versions of each file. So it reads a directory after the peer has
// announced that directory, and records each equal file under the peer's version, as if it had received it. Nothing on
// the disk changes. A file that differs, or is not announced in time, is published as usual.
//
// planner_adopt.go makes the peer's versions wait until the local files are read, and scan_adopt.go orders the reads.

// adoptFound records a newly found path under the first incoming version at that path if the two are equal, so that
// nothing is published or downloaded. It reports whether it did.
func (av *approvals) adoptFound(c *change) bool {
	at, dir := av.at(c.path), dirOf(c.path)
	in := at.first()
	if in == nil || c.attrs == nil || c.links > 1 || at.is(onHold|beingRebased) || av.planner.leader(in) == nil {
		return false
	}
	equal := merkle.SameEntry(in.theirs, &merkle.Entry{Attributes: *c.attrs, Version: in.theirs.Version})
	if !equal || dir != "" && av.tree.Kind(dir) != merkle.Dir || !av.planner.wouldCreate(in) {
		return false
	}
	av.recordAsFound(c)
	av.audit.Adopted(c.path, in.theirs, idOf(in.announcer()))
	av.setSyncedSilently(c.path, in.theirs)
	av.sessions.AnnounceAdopted(c.path, &in.theirs.Version, in.from)
	av.resume(c.path)
	return true
}

// adoptBundles records the files of a newly read subtree under the peer's versions (adopts them), if they equal the
// files in the peer's bundles. plain has the sorted indexes into t.Results of the candidates. It returns the indexes of
// those that were not adopted.
func (av *approvals) adoptBundles(t *subtree, plain []int) (left []int) {
	if !av.scanner.isReadForAdoption(t) {
		return plain
	}
	end := 0
	for _, p := range t.portions {
		end += p.count
		n, _ := slices.BinarySearch(plain, end)
		left, plain = append(left, av.adoptBundle(t, p.path, plain[:n])...), plain[n:]
	}
	return left
}

// adoptBundle records the files of dir that equal those in the peer's bundle under the peer's versions, and returns the
// other jobs. jobs has indexes into t.Results, in the order of the files' names.
func (av *approvals) adoptBundle(t *subtree, dir string, jobs []int) (left []int) {
	in := av.at(dir).first()
	if in == nil || in.bundle == nil || av.planner.leader(in) == nil || av.tree.Kind(dir) != merkle.Dir {
		return jobs
	}
	theirs, b := in.bundle, newBundled(len(jobs))
	var accepted *merkle.Version
	add := func(path string, res *reader.Result) bool {
		at, announced := theirs.files.Find(path[len(dir)+1:])
		if !announced || !av.isIdle(path, 0) || av.tree.Kind(path) != 0 {
			return false
		}
		f := theirs.files[at]
		attrs, disk := av.scanner.contentRead(res)
		equal := attrs.FitsBundle() && attrs.Content == f.Content && attrs.Mode == f.Mode && attrs.MTime == f.MTime
		if !equal || f.Version != accepted && !av.planner.wouldCreate(theirs.version(path)) {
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
		// The peer's next announcements may have waited for this one, so the wait for them starts again.
		av.planner.leader(in).NoteLed(time.Now())
		av.enterBundle(dir, b, "adopted", func(path string, e *merkle.Entry) {
			av.audit.Adopted(path, e, idOf(theirs.from[0]))
			av.sessions.AnnounceAdopted(path, &e.Version, theirs.from)
		})
	}
	return left
}
