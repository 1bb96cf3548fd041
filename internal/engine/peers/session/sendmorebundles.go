package session

import (
	"resonate/merkle"
)

// This file sends a new directory that is too large for one bundle (sendbundle.go).
//
// The files of a new directory that do not fit its first bundle are queued one by one, so that they keep their place
// among later changes. When a run of them is at the head of the queue, the directory is announced again, with the run
// as a further bundle.

// minFurther is the fewest files for which a large new directory is announced again, to carry them as another bundle.
const minFurther = 8

// announceFurther queues new files of one directory, in the order of their names, and marks them so that they may be
// sent as additional bundles of that directory.
func (a *outbox) announceFurther(paths []string) {
	for _, path := range paths {
		queued := len(a.out)
		if a.Announce(path, true); len(a.out) > queued {
			a.out[queued].further = true
		}
	}
}

// takesFurther reports whether a peer may be sent more than one bundle for a large new directory. The store may not,
// and neither may a peer that wants notices, because a mount needs a state for each file.
func (p *Peer) takesFurther() bool { return !p.IsStore && !p.wantsNotices }

// addFurther announces the files at the head of the queue as an additional bundle of their directory, and returns how
// many they are. It returns 0 if the head is to be announced by itself.
func (r *announceRound) addFurther() int {
	p := r.p
	if !p.out[0].further || !p.takesFurther() {
		return 0
	}
	dir, _ := merkle.SplitPath(p.out[0].path)
	files, contents := r.furtherBundle(dir)
	if len(files) < minFurther || p.IsQueued(dir) || !r.s.tree.Get(dir).IsDir() { // dir must not be sent early
		return 0
	}
	a := r.addVersion(dir, false) // counting what is below it would hash the whole directory again
	if a == nil {
		return 0
	}
	a.Files, a.Contents = files, contents
	r.countBundle(a, p.out[0].path)
	for range files {
		p.dequeue()
	}
	return len(files)
}

// furtherBundle returns as many files from the head of the queue as fit a further bundle of dir, and their contents. It
// leaves them in the queue.
func (r *announceRound) furtherBundle(dir string) (files merkle.Bundle, contents [][]byte) {
	room, bundler := r.bundleRoom(dir), r.s.tree.Bundler()
	for _, item := range r.p.out[:min(len(r.p.out), merkle.MaxBundle)] {
		above, _ := merkle.SplitPath(item.path)
		f, fits := bundler.File(item.path)
		if !item.further || above != dir || !fits || len(files) > 0 && f.Name <= files[len(files)-1].Name {
			break
		}
		data, available := r.contentOf(item.path, &f)
		if room -= int(f.Size) + bundledCost; !available || room < 0 || r.p.editAt(item.path) >= 0 {
			break
		}
		files, contents = append(files, f), append(contents, data)
	}
	return files, contents
}
